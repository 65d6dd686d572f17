//! Encodes and decodes the *record* in which a durable protocol's state is stored.
//!
//! A record consists of the protocol's [format version](Durable::FORMAT) as a varint, followed by
//! the state, encoded with postcard.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::any::Any;

use super::RecoveryError;
use crate::cluster::Config;
use crate::contract::durable::assert_durable;
use crate::{Durable, Encoded, Peer};

/// The new record, `None` if the state is unchanged, or the reason why it cannot be stored.
pub(super) type Update = Result<Option<Vec<u8>>, String>;

/// The latest [`Durable::Stored`] value that was encoded and read back, if there is one.
#[derive(Default)]
pub(super) struct Verified {
    state: Option<Box<dyn Any + Send + Sync>>,
    /// Whether `state` is known to equal the machine whose `stored()` returned it. Equal types do
    /// not prove that, since `stored()` may return a modified copy.
    is_whole_machine: bool,
}

impl Verified {
    fn equals<T: Any + Eq>(&self, value: &T) -> bool {
        self.state.as_ref().and_then(|it| it.downcast_ref()) == Some(value)
    }
}

/// The functions that store and recover a protocol, for generic code without a [`Durable`] bound.
#[derive(Debug)]
pub struct Codec<X> {
    pub(super) update: fn(&X, &mut Verified) -> Update,
    pub(super) recover: fn(&mut X, &[u8]) -> Result<(), RecoveryError>,
}

impl<X> Codec<X> {
    /// The codec of a protocol.
    #[must_use]
    pub fn of<P: Peer>() -> Self
    where
        X: Durable<P>,
    {
        assert_durable::<P, X>();
        Self { update: update::<P, X>, recover: recover::<P, X> }
    }

    /// Encodes the state of `from`, and recovers `to` from that record.
    ///
    /// # Errors
    /// The reason why a node with the default settings could not store or recover this state.
    pub fn transfer(&self, from: &X, to: &mut X) -> Result<(), String> {
        let record = (self.update)(from, &mut Verified::default())?.unwrap_or_default();
        check_size(record.len() as u64, Config::default().max_protocol_state)?;
        (self.recover)(to, &record).map_err(|why| format!("it {why}"))
    }
}

impl<X> Clone for Codec<X> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<X> Copy for Codec<X> {}

pub(super) fn check_size(bytes: u64, limit: u64) -> Result<(), String> {
    if bytes > limit {
        return Err(format!(
            "it takes {bytes} bytes, and the limit is {limit}; store less, or restart with a higher `max_protocol_state`"
        ));
    }
    Ok(())
}

fn update<P: Peer, X: Durable<P>>(machine: &X, verified: &mut Verified) -> Update {
    // Avoid `stored()` if possible: cloning a collection takes much longer than comparing it.
    if verified.is_whole_machine && verified.equals(machine) {
        return Ok(None);
    }
    let state = machine.stored();
    // Compare the states, not their encodings. If serde skips a field, a change to that field
    // leaves the encoding unchanged, and the check below would never report the loss.
    if verified.equals(&state) {
        verified.is_whole_machine = verified.equals(machine);
        return Ok(None);
    }
    let record = postcard::to_allocvec(&(X::FORMAT, &state))
        .map_err(|why| format!("postcard cannot encode it ({why}); simplify its type"))?;
    if decode::<P, X>(&record).as_ref() != Ok(&state) {
        // Without this round trip, a lossy encoding would show only after a restart.
        Err("it would not be read back as it is; avoid serde's `skip` and `untagged`".into())
    } else {
        *verified = Verified { state: Some(Box::new(state)), is_whole_machine: false };
        Ok(Some(record))
    }
}

fn recover<P: Peer, X: Durable<P>>(machine: &mut X, record: &[u8]) -> Result<(), RecoveryError> {
    decode::<P, X>(record).map(|state| machine.recover(state))
}

fn decode<P: Peer, X: Durable<P>>(record: &[u8]) -> Result<X::Stored, RecoveryError> {
    let (format, bytes) = postcard::take_from_bytes(record).or(Err(RecoveryError::Undecodable))?;
    let encoded = Encoded { format, bytes };
    if format > X::FORMAT {
        Err(RecoveryError::LaterFormat(format))
    } else if format < X::FORMAT {
        X::migrate(encoded).ok_or(RecoveryError::NoMigration(format))
    } else {
        encoded.decode(format).ok_or(RecoveryError::Undecodable)
    }
}

#[cfg(test)]
mod tests {
    extern crate std;

    use core::cell::Cell;

    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::{Context, Never, Protocol, SocketPeer};

    std::thread_local!(static CLONES: Cell<u32> = const { Cell::new(0) });

    /// Stores a number that is `lead` ahead of the next ticket.
    #[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
    struct Tickets {
        next: u8,
        lead: u8,
        #[serde(skip)]
        skipped: bool,
    }

    impl Protocol<SocketPeer> for Tickets {
        type Message = Never;
        type Timer = Never;
        type Request = Never;
        type Notice = Never;
        const IS_DURABLE: bool = true;

        fn on_message(&mut self, _: &mut Context<'_, SocketPeer, Self>, _: SocketPeer, _: Never) {}
    }

    impl Durable<SocketPeer> for Tickets {
        type Stored = Self;

        fn stored(&self) -> Self {
            CLONES.set(CLONES.get() + 1);
            Self { next: self.next + self.lead, ..self.clone() }
        }

        fn recover(&mut self, stored: Self) {
            *self = stored;
        }
    }

    /// A machine that was stored, and then found unchanged.
    fn unchanged(lead: u8) -> (Tickets, Verified) {
        let machine = Tickets { lead, ..Tickets::default() };
        let mut verified = Verified::default();
        assert!(matches!(update(&machine, &mut verified), Ok(Some(_))));
        assert_eq!(update(&machine, &mut verified), Ok(None));
        (machine, verified)
    }

    #[test]
    fn a_machine_that_is_stored_whole_is_compared_without_a_clone() {
        let (mut machine, mut verified) = unchanged(0);
        CLONES.set(0);
        assert_eq!(update(&machine, &mut verified), Ok(None));
        assert_eq!(CLONES.get(), 0);
        machine.skipped = true;
        assert!(update(&machine, &mut verified).is_err());
    }

    #[test]
    fn a_change_is_stored_even_if_the_machine_then_equals_its_last_stored_state() {
        for lead in [0, 1] {
            let (mut machine, mut verified) = unchanged(lead);
            machine.next += 1;
            assert!(matches!(update(&machine, &mut verified), Ok(Some(_))), "lead {lead}");
        }
    }
}

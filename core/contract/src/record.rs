//! Encodes and decodes the *record* in which a durable protocol's state is stored.
//!
//! | part | encoding |
//! |---|---|
//! | `SIGNED` | five bytes |
//! | the signature of the state | eight bytes, little-endian |
//! | the protocol's [format version](Durable::FORMAT) | a varint |
//! | the state | postcard |
//!
//! Records of releases up to 0.1.7 have only the last two parts.

mod signature;

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::any::Any;

use serde::Serialize;

use crate::durable::assert_durable;
use crate::{Durable, Encoded, Peer};

/// Begins a record that has a signature. No varint of a format begins like this.
const SIGNED: [u8; 5] = [0xff; 5];

/// The default limit on the size of a stored state, in bytes.
pub const DEFAULT_MAX_STATE: u64 = 1 << 20;

/// Why a stored state cannot be used.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RecoveryError {
    /// The stored state has this [format](crate::Durable::FORMAT), which is later than the
    /// protocol's.
    #[error("has the later format {0}; run the program that has written it")]
    LaterFormat(u32),
    /// The stored state has this earlier format, and [`migrate`](crate::Durable::migrate) returned
    /// `None`.
    #[error("has the earlier format {0}; convert it in `Durable::migrate`")]
    NoMigration(u32),
    /// The stored state is damaged, or of another type.
    #[error("cannot be decoded; if its type has changed, raise `Durable::FORMAT`, and migrate it")]
    Undecodable,
}

/// How the state has changed, or the reason why it cannot be stored.
pub type Update = Result<Comparison, String>;

/// The result of comparing a protocol's state with its latest record.
#[derive(PartialEq, Debug)]
pub enum Comparison {
    /// The state is unchanged, and `==` was enough to show that.
    Equal,
    /// The state is unchanged, and had to be encoded to show that.
    SameRecord,
    /// The state has changed, and this is its new record.
    Changed(Vec<u8>),
}

impl Comparison {
    /// The new record, if the state has changed.
    pub fn into_record(self) -> Option<Vec<u8>> {
        if let Self::Changed(record) = self { Some(record) } else { None }
    }
}

/// The latest [`Durable::Stored`] value that was encoded and read back, if there is one.
#[derive(Default)]
pub struct Verified {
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
    /// Compares a machine's state with the verified state and its record.
    pub update: fn(&X, &mut Verified, &[u8]) -> Update,
    /// Recovers a machine from a record.
    pub recover: fn(&mut X, &[u8]) -> Result<(), RecoveryError>,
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
        let comparison = (self.update)(from, &mut Verified::default(), &[])?;
        let record = comparison.into_record().unwrap_or_default();
        check_size(size(&record), DEFAULT_MAX_STATE)?;
        (self.recover)(to, &record).map_err(|why| format!("it {why}"))
    }
}

impl<X> Clone for Codec<X> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<X> Copy for Codec<X> {}

/// The bytes of a record that count towards the limit.
pub fn size(record: &[u8]) -> u64 {
    split(record).1.len() as u64
}

/// Fails with advice if a state of this size exceeds the limit.
pub fn check_size(bytes: u64, limit: u64) -> Result<(), String> {
    if bytes > limit {
        return Err(format!(
            "it takes {bytes} bytes, and the limit is {limit}; store less, or restart with a higher `max_protocol_state`"
        ));
    }
    Ok(())
}

/// Compares the state of `machine` with the `verified` state, whose record is `former`.
fn update<P: Peer, X: Durable<P>>(machine: &X, verified: &mut Verified, former: &[u8]) -> Update {
    // Avoid `stored()` if possible: cloning a collection takes much longer than comparing it.
    if verified.is_whole_machine && verified.equals(machine) {
        return Ok(Comparison::Equal);
    }
    let state = machine.stored();
    let is_equal = verified.equals(&state);
    if is_equal && X::HAS_EXACT_EQ {
        verified.is_whole_machine = verified.equals(machine);
        return Ok(Comparison::Equal);
    }
    let record = encode(X::FORMAT, &state)?;
    // Both comparisons are needed. `==` may ignore a stored field. The record lacks the fields that
    // serde skips, and a change to such a field must be reported as lost.
    if is_equal && record == former {
        Ok(Comparison::SameRecord)
    } else if decode::<P, X>(split(&record).1).as_ref() != Ok(&state) {
        // Without this round trip, a lossy encoding would show only after a restart.
        Err("it would not be read back as it is; avoid serde's `skip` and `untagged`".into())
    } else {
        *verified = Verified { state: Some(Box::new(state)), is_whole_machine: false };
        Ok(Comparison::Changed(record))
    }
}

fn recover<P: Peer, X: Durable<P>>(machine: &mut X, record: &[u8]) -> Result<(), RecoveryError> {
    decode::<P, X>(record).map(|state| machine.recover(state))
}

fn encode<T: Serialize>(format: u32, state: &T) -> Result<Vec<u8>, String> {
    let signature = signature::of(state).ok_or("it cannot be serialised; simplify its type")?;
    postcard::to_allocvec(&(SIGNED, signature.to_le_bytes(), format, state))
        .map_err(|why| format!("postcard cannot encode it ({why}); simplify its type"))
}

/// The signature of a record, and the rest.
fn split(record: &[u8]) -> (Option<u64>, &[u8]) {
    match record.strip_prefix(&SIGNED).and_then(<[u8]>::split_first_chunk) {
        Some((signature, rest)) => (Some(u64::from_le_bytes(*signature)), rest),
        None => (None, record),
    }
}

fn decode<P: Peer, X: Durable<P>>(record: &[u8]) -> Result<X::Stored, RecoveryError> {
    let (signature, rest) = split(record);
    let (format, bytes) = postcard::take_from_bytes(rest).or(Err(RecoveryError::Undecodable))?;
    let encoded = Encoded { format, bytes };
    if format > X::FORMAT {
        Err(RecoveryError::LaterFormat(format))
    } else if format < X::FORMAT {
        X::migrate(encoded).ok_or(RecoveryError::NoMigration(format))
    } else {
        let is_intact = |state: &_| signature.is_none_or(|it| signature::matches(state, bytes, it));
        encoded.decode(format).filter(is_intact).ok_or(RecoveryError::Undecodable)
    }
}

#[cfg(test)]
mod tests {
    extern crate std;

    use core::cell::Cell;

    use proptest::prelude::*;
    use serde::Deserialize;

    use super::*;
    use crate::{Context, Never, Protocol, SocketPeer};

    std::thread_local!(static CLONES: Cell<u32> = const { Cell::new(0) });

    /// Stores a number that is `lead` ahead of the next ticket.
    #[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
    struct Tickets<const IS_EXACT: bool> {
        next: u8,
        lead: u8,
        #[serde(skip)]
        skipped: bool,
    }

    impl<const IS_EXACT: bool> Protocol<SocketPeer> for Tickets<IS_EXACT> {
        type Message = Never;
        type Timer = Never;
        type Request = Never;
        type Notice = Never;
        const IS_DURABLE: bool = true;

        fn on_message(&mut self, _: &mut Context<'_, SocketPeer, Self>, _: SocketPeer, _: Never) {}
    }

    impl<const IS_EXACT: bool> Durable<SocketPeer> for Tickets<IS_EXACT> {
        type Stored = Self;
        const HAS_EXACT_EQ: bool = IS_EXACT;

        fn stored(&self) -> Self {
            CLONES.set(CLONES.get() + 1);
            Self { next: self.next + self.lead, ..self.clone() }
        }

        fn recover(&mut self, stored: Self) {
            *self = stored;
        }
    }

    /// A machine that was stored, and then found unchanged.
    fn unchanged(lead: u8) -> (Tickets<true>, Verified) {
        let machine = Tickets { lead, ..Tickets::default() };
        let mut verified = Verified::default();
        assert!(matches!(update(&machine, &mut verified, &[]), Ok(Comparison::Changed(_))));
        assert_eq!(update(&machine, &mut verified, &[]), Ok(Comparison::Equal));
        (machine, verified)
    }

    #[test]
    fn by_default_both_the_state_and_its_record_must_be_unchanged() {
        let mut machine = Tickets::<false>::default();
        let mut verified = Verified::default();
        let record = encode(1, &machine).expect("it is simple");
        let changed = Ok(Comparison::Changed(record.clone()));
        assert_eq!(update(&machine, &mut verified, &record), changed, "the first commit");
        assert_eq!(update(&machine, &mut verified, &record), Ok(Comparison::SameRecord));
        assert_eq!(update(&machine, &mut verified, &[1, 7, 0]), changed);
        machine.skipped = true;
        assert!(update(&machine, &mut verified, &record).is_err());
    }

    #[test]
    fn a_record_needs_its_signature_or_none() {
        let read = |record: &[u8]| decode::<SocketPeer, Tickets<false>>(record).map(|it| it.next);
        let mut record = encode(1, &Tickets::<false>::default()).expect("it is simple");
        assert_eq!(read(&record), Ok(0));
        record[SIGNED.len()] ^= 1;
        assert_eq!(read(&record), Err(RecoveryError::Undecodable));
        assert_eq!(read(&[1, 7, 0]), Ok(7));
    }

    proptest! {
        #[test]
        fn any_record_is_read_or_refused(is_signed: bool, rest: Vec<u8>) {
            let record = [&SIGNED[..5 * usize::from(is_signed)], &rest].concat();
            let is_read = decode::<SocketPeer, Tickets<false>>(&record).is_ok();
            prop_assert!(!is_read || !is_signed && rest.len() <= 7);
        }
    }

    #[test]
    fn a_machine_that_is_stored_whole_is_compared_without_a_clone() {
        let (mut machine, mut verified) = unchanged(0);
        CLONES.set(0);
        assert_eq!(update(&machine, &mut verified, &[]), Ok(Comparison::Equal));
        assert_eq!(CLONES.get(), 0);
        machine.skipped = true;
        assert!(update(&machine, &mut verified, &[]).is_err());
    }

    #[test]
    fn a_change_is_stored_even_if_the_machine_then_equals_its_last_stored_state() {
        for lead in [0, 1] {
            let (mut machine, mut verified) = unchanged(lead);
            machine.next += 1;
            assert!(
                matches!(update(&machine, &mut verified, &[]), Ok(Comparison::Changed(_))),
                "lead {lead}"
            );
        }
    }
}

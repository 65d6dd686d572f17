//! The messages of a test of [reachability](crate::cluster::reachability).

use alloc::vec::Vec;
use core::time::Duration;

use rumormill_contract::SocketPeer;
use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use rumormill_protocols::driver::MAX_DATAGRAM;
use serde::{Deserialize, Serialize};

/// The most members that take part in a test.
pub(crate) const MAX_PARTICIPANTS: usize = 64;

/// A random number that identifies a test.
pub(crate) type TestId = u64;

#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Message {
    /// A long probe ends with `padding` bytes.
    Probe {
        test: TestId,
        round: u8,
        padding: usize,
    },
    /// Answers a short probe, and has its length.
    Echo {
        test: TestId,
        round: u8,
    },
    Control {
        test: TestId,
        route: Route,
        control: Control,
    },
}

/// How a control message travels. A *helper* forwards it between two members that may have no working link.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) enum Route {
    Direct,
    /// The receiver is the helper, and forwards the message to this member.
    To(SocketPeer),
    /// The sender is the helper, and has the message from this member.
    From(SocketPeer),
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Control {
    /// Asks the receiver to probe these participants.
    Start(Vec<SocketPeer>),
    Started,
    /// The sender takes part in another test.
    Busy,
    /// Asks for the `Report`.
    Fetch,
    /// Has an entry for each participant, which is `None` unless the sender has probed that participant.
    Report(Vec<Option<Tally>>),
}

/// What one participant has observed of another.
#[derive(Clone, Copy, PartialEq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Tally {
    /// The number of short probes that have arrived from the other participant.
    pub(crate) short: u8,
    /// The same for long probes.
    pub(crate) long: u8,
    /// The shortest round trip.
    pub(crate) rtt: Option<Duration>,
}

impl Wire for Message {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::Probe { test, round, padding } => {
                frame.value(&(0_u8, test, round));
                (0..*padding).for_each(|_| frame.byte(0));
            }
            Self::Echo { test, round } => frame.value(&(1_u8, test, round)),
            Self::Control { test, route, control } => {
                frame.value(&(2_u8, test, route));
                control.encode(frame);
            }
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let tag = frame.byte()?;
        let test = frame.value()?;
        match tag {
            0 => Ok(Self::Probe {
                test,
                round: frame.byte()?,
                padding: frame.tail(MAX_DATAGRAM)?.len(),
            }),
            1 => Ok(Self::Echo { test, round: frame.byte()? }),
            2 => {
                Ok(Self::Control { test, route: frame.value()?, control: Control::decode(frame)? })
            }
            tag => Err(Malformed::UnknownKind { tag }),
        }
    }
}

impl Wire for Control {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::Start(participants) => {
                frame.byte(0);
                frame.list(participants, |frame, it| frame.value(it));
            }
            Self::Started => frame.byte(1),
            Self::Busy => frame.byte(2),
            Self::Fetch => frame.byte(3),
            Self::Report(tallies) => {
                frame.byte(4);
                frame.list(tallies, |frame, it| frame.value(it));
            }
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        match frame.byte()? {
            0 => frame.list(MAX_PARTICIPANTS, |frame| frame.value()).map(Self::Start),
            1 => Ok(Self::Started),
            2 => Ok(Self::Busy),
            3 => Ok(Self::Fetch),
            4 => frame.list(MAX_PARTICIPANTS, |frame| frame.value()).map(Self::Report),
            tag => Err(Malformed::UnknownKind { tag }),
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use proptest::prelude::*;
    use rumormill_contract::wire::encode_message;

    use super::*;

    fn encoded(message: &Message) -> Bytes {
        let mut bytes = Vec::new();
        encode_message(message, &mut bytes);
        bytes.into()
    }

    proptest! {
        #[test]
        fn any_message_is_refused_or_reads_back(bytes in prop::collection::vec(0..5_u8, 0..16)) {
            if let Ok(message) = Message::decode(&mut Reader::new(&bytes.into())) {
                prop_assert_eq!(Message::decode(&mut Reader::new(&encoded(&message))), Ok(message));
            }
        }

        #[test]
        fn an_echo_is_no_longer_than_its_probe(test: TestId, round: u8) {
            let probe = encoded(&Message::Probe { test, round, padding: 0 });
            let echo = encoded(&Message::Echo { test, round });
            prop_assert!(echo.len() <= probe.len());
        }
    }
}

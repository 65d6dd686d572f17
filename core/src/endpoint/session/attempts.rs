//! The sessions on which this node tries to agree, and the datagrams that wait for them.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;

use crate::SocketPeer;

use super::MOST_PEERS;
use super::format::{Greeting, Name, Token};

/// For how many [`tick`](super::Sessions::tick)s a node tries to reach another one.
const TICKS: u8 = 16;

/// The most bytes of datagrams that wait.
const ROOM: usize = 4 << 20;

/// An attempt to agree on a session. It is remembered for its whole time, so that a node begins only one in that time.
#[derive(Debug)]
pub(super) struct Attempt {
    /// The token of the Hello.
    pub(super) token: Token,
    /// The Hello, or the Answer to the Challenge. It is repeated while the other node does not react.
    pub(super) greeting: Greeting,
    /// The session, when there is one.
    pub(super) session: Option<Name>,
    /// Whether a datagram of that session has arrived.
    pub(super) confirmed: bool,
    age: u8,
    waiting: Vec<Vec<u8>>,
}

#[derive(Debug, Default)]
pub(super) struct Attempts {
    to: BTreeMap<SocketPeer, Attempt>,
    bytes: usize,
}

impl Attempts {
    pub(super) fn is_empty(&self) -> bool {
        self.to.is_empty()
    }

    pub(super) fn get(&mut self, to: &SocketPeer) -> Option<&mut Attempt> {
        self.to.get_mut(to)
    }

    /// The attempt whose Hello had this token, and the node to which it was sent.
    pub(super) fn find(&mut self, token: &Token) -> Option<(SocketPeer, &mut Attempt)> {
        let found = self.to.iter_mut().find(|(_, attempt)| attempt.token == *token);
        found.map(|(&to, attempt)| (to, attempt))
    }

    /// Whether a new attempt to reach this node can begin.
    pub(super) fn can_begin(&self, to: &SocketPeer) -> bool {
        self.to.len() < MOST_PEERS && !self.to.contains_key(to)
    }

    /// Begins an attempt, or begins it again. The frames that wait for it remain.
    pub(super) fn begin(&mut self, to: SocketPeer, token: Token, greeting: Greeting) {
        let waiting = self.to.remove(&to).map(|attempt| attempt.waiting).unwrap_or_default();
        let (session, confirmed, age) = (None, false, 0);
        self.to.insert(to, Attempt { token, greeting, session, confirmed, age, waiting });
    }

    /// Lets a frame wait for a session. Returns false if there is no room, or no attempt.
    pub(super) fn wait(&mut self, to: &SocketPeer, frame: &[u8]) -> bool {
        let Some(attempt) = self.to.get_mut(to).filter(|attempt| attempt.session.is_none()) else {
            return false;
        };
        let has_room = self.bytes + frame.len() <= ROOM;
        if has_room {
            self.bytes += frame.len();
            attempt.waiting.push(frame.into());
        }
        has_room
    }

    /// The frames that have waited for this session, if there is one.
    pub(super) fn take_waiting(&mut self, to: &SocketPeer) -> Vec<Vec<u8>> {
        let Some(attempt) = self.to.get_mut(to).filter(|attempt| attempt.session.is_some()) else {
            return Vec::new();
        };
        let waiting = mem::take(&mut attempt.waiting);
        self.bytes -= waiting.iter().map(Vec::len).sum::<usize>();
        waiting
    }

    /// Repeats greetings after 1, 2, 4 and 8 ticks, and gives up after all of them. Returns the number of frames that
    /// have waited in vain.
    pub(super) fn tick(&mut self, mut repeat: impl FnMut(SocketPeer, &Greeting)) -> usize {
        let Self { to, bytes } = self;
        let mut lost = 0;
        to.retain(|&to, attempt| {
            attempt.age += 1;
            if attempt.age == TICKS {
                *bytes -= attempt.waiting.iter().map(Vec::len).sum::<usize>();
                lost += attempt.waiting.len();
                return false;
            }
            if attempt.age.is_power_of_two() && !attempt.confirmed {
                repeat(to, &attempt.greeting);
            }
            true
        });
        lost
    }

    /// The attempts to begin again when the keys change: those without a session, and as many of `others` as there is
    /// room for.
    pub(super) fn begin_again(&self, mut others: Vec<SocketPeer>) -> Vec<SocketPeer> {
        others.retain(|other| self.to.get(other).is_none_or(|attempt| attempt.session.is_some()));
        others.truncate(MOST_PEERS.saturating_sub(self.to.len()));
        let unfinished = self.to.iter().filter(|(_, attempt)| attempt.session.is_none());
        others.extend(unfinished.map(|(&to, _)| to));
        others
    }

    /// The number of frames that wait.
    pub(super) fn waiting(&self) -> usize {
        self.to.values().map(|attempt| attempt.waiting.len()).sum()
    }
}

//! Detects that this node and a member were out of contact for longer than broadcasts are kept for
//! retransmission. Either side may then have missed messages without being able to tell.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use rumormill_contract::SocketPeer;

/// Tracks when each member was last in contact. Times are milliseconds since 1970, because the wall
/// clock keeps running while the host is suspended.
pub(crate) struct Separations {
    me: SocketPeer,
    /// The minimum length of a separation that is reported, in milliseconds.
    long: u64,
    /// The members that were live at the last call of `see`.
    live: Arc<[SocketPeer]>,
    /// The time of the last call of `see`.
    seen: u64,
    /// When each other member was last live. An entry is dropped after `long`.
    absent: BTreeMap<SocketPeer, u64>,
    /// The members that were back from a long separation at the last call of `see`.
    pub(crate) returned: Vec<SocketPeer>,
    /// How many members have returned from a long separation.
    pub(crate) count: u64,
}

impl Separations {
    /// `offered` is how long messages are kept. Separations are reported from 90 % of this time, to
    /// allow for the time needed to detect the failure and to catch up.
    pub(super) fn new(me: SocketPeer, offered: Duration) -> Self {
        let long = (offered - offered / 10).as_millis() as u64;
        Self {
            me,
            long,
            live: Arc::default(),
            seen: 0,
            absent: BTreeMap::new(),
            returned: Vec::new(),
            count: 0,
        }
    }

    /// Records the members that are live now. Returns those that are back from a long separation.
    /// Only time during which both the member and this node were running counts as separation.
    pub(super) fn see(&mut self, live: &Arc<[SocketPeer]>, now: u64) -> Vec<SocketPeer> {
        self.returned.clear();
        let is_long_ago = |time: u64| now.saturating_sub(time) >= self.long;
        let before = mem::replace(&mut self.live, Arc::clone(live));
        let seen = mem::replace(&mut self.seen, now);
        self.absent.retain(|_, time| !is_long_ago(*time));
        if !is_long_ago(seen) {
            if Arc::ptr_eq(&before, live) {
                return Vec::new();
            }
            self.absent.extend(before.iter().filter(|it| **it != self.me).map(|it| (*it, seen)));
        }
        for &peer in live.iter().filter(|peer| **peer != self.me) {
            let both_run_since = peer.epoch().max(self.me.epoch()).0;
            if self.absent.remove(&peer).is_none() && is_long_ago(both_run_since) {
                self.returned.push(peer);
            }
        }
        self.count += self.returned.len() as u64;
        self.returned.clone()
    }
}

#[cfg(test)]
mod tests {
    use rumormill_contract::Epoch;

    use super::*;

    #[test]
    fn only_a_long_time_in_which_both_nodes_run_is_a_separation() {
        let started = |time| SocketPeer::new(([127, 0, 0, 1], time).into(), Epoch(time.into()));
        let [old, me, new] = [1, 1000, 1190].map(started);
        let mut separations = Separations::new(me, Duration::from_millis(100));
        let mut see = |live: &[_], now| separations.see(&live.into(), now);
        assert_eq!(see(&[me, old], 1010), [], "this node is new");
        assert_eq!(see(&[me], 1050), []);
        assert_eq!(see(&[me, old], 1099), [], "a short failure");
        assert_eq!(see(&[me], 1150), []);
        assert_eq!(see(&[me, old, new], 1200), [old]);
        assert_eq!(see(&[me, old, new], 1210), []);
        assert_eq!(see(&[me, old, new], 1300), [old, new], "this node was paused");
        assert_eq!(separations.count, 3);

        let unchanged = Arc::from([me, old]);
        let returned = [1310, 1390, 1470, 1560].map(|now| separations.see(&unchanged, now).len());
        assert_eq!(returned, [0, 0, 0, 1]);
    }
}

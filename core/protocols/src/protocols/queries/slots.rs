//! Limits a node's open queries, so that one silent member or slow handler cannot block the rest.
//!
//! A query calls a named *handler* on several members. It holds *slots* at the asking node until
//! its answers are read. A member is said to hold the slots of all queries that it has yet to
//! answer.
//!
//! There are two pools of slots: the *main pool* and a smaller *reserve*. A new query takes its
//! slots from the first pool whose condition holds for all members that it asks:
//!
//! ```text
//! the main pool, if each member holds less of this pool than is still free
//! the reserve,   if each member's part of the reserve, plus the slots of its handler,
//!                is less than the free part of the reserve
//! ```
//!
//! A silent member thus ties up at most half of either pool, because it then holds as much as is
//! free.
//!
//! The second condition also counts all slots that the member holds for the new query's handler. A
//! slow handler has many such slots in the main pool, so it gets nothing from the reserve. The
//! reserve stays free for the member's other handlers.

use rumormill_contract::Peer;
use rumormill_contract::subject::Subject;
use serde::{Deserialize, Serialize};

use crate::protocols::queries::{RESERVE_DIVISOR, Tally, slots_for};

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Slots<P: Peer> {
    /// The number of slots that one member can take from the main pool.
    limit: u64,
    /// The slots that are taken from each pool.
    taken: [u64; 2],
    by_member: Tally<(P, Pool)>,
    by_handler: Tally<(P, Subject)>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Pool {
    Main,
    Reserve,
}

/// The slots of one query.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Permit {
    pool: Pool,
    slots: u64,
}

impl<P: Peer> Slots<P> {
    pub(super) fn new(limit: u32) -> Self {
        let (taken, by_member, by_handler) = Default::default();
        Self { limit: limit.into(), taken, by_member, by_handler }
    }

    /// The pool from which a new query may take its slots. The query's own size does not matter, so
    /// short queries cannot starve a long one.
    pub(super) fn find(&self, name: &Subject, members: &[P]) -> Option<Pool> {
        [Pool::Main, Pool::Reserve].into_iter().find(|&pool| {
            let free = self.free(pool);
            free > 0 && members.iter().all(|member| self.held(pool, *member, name) < free)
        })
    }

    fn free(&self, pool: Pool) -> u64 {
        let size = match pool {
            Pool::Main => 2 * self.limit,
            Pool::Reserve => self.limit / RESERVE_DIVISOR,
        };
        size.saturating_sub(self.taken[pool as usize])
    }

    fn held(&self, pool: Pool, member: P, name: &Subject) -> u64 {
        let by_member = self.by_member.get(&(member, pool));
        match pool {
            // A member should get at most `limit` queries from both pools together, or it may
            // reject them as busy. Suppose that it holds m main and r reserve slots, and no other
            // member holds any. `find` then tests m + 2r < 2 * limit - m, which is m + r < limit.
            Pool::Main => by_member + 2 * self.by_member.get(&(member, Pool::Reserve)),
            Pool::Reserve => by_member + self.by_handler.get(&(member, name.clone())),
        }
    }

    pub(super) fn take(&mut self, name: &Subject, members: &[P], payload: &[u8]) -> Option<Permit> {
        let pool = self.find(name, members)?;
        let slots = slots_for(payload);
        self.taken[pool as usize] += slots;
        Some(Permit { pool, slots })
    }

    pub(super) fn release(&mut self, Permit { pool, slots }: Permit) {
        self.taken[pool as usize] -= slots;
    }

    /// Counts the slots of a query against a member that has yet to answer.
    pub(super) fn charge(&mut self, member: P, name: &Subject, Permit { pool, slots }: Permit) {
        self.by_member.add((member, pool), slots);
        self.by_handler.add((member, name.clone()), slots);
    }

    pub(super) fn refund(&mut self, member: P, name: &Subject, Permit { pool, slots }: Permit) {
        self.by_member.subtract((member, pool), slots);
        self.by_handler.subtract((member, name.clone()), slots);
    }
}

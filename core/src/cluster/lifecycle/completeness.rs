//! Decides whether the member list counts as complete while the node copies another member's list.
//!
//! A node that has joined still copies a list whenever anti-entropy finds a difference. Such a copy
//! takes seconds if a page is lost or its source stops, and an incomplete list holds back all
//! confirmations. Most copies only update existing entries, so they leave the list as complete as
//! it was.
//!
//! If the number of live members grows with a page, or in the step that starts a copy, two clusters
//! may be merging. The remaining pages may then hold many more members, so the list counts as
//! incomplete until the copy ends. A member that appears between two pages says nothing about the
//! list that is being copied.
//!
//! A flapping member starts such a copy whenever it returns, and rarely finishes it. So a node that has
//! had no outage keeps its list complete while only members return that it knows. It stays fresh, but
//! holds back its confirmations until the copy shows whether there are further members.

use rumormill_contract::SocketPeer;
use rumormill_protocols::protocols::membership::Membership;

#[derive(Default)]
pub(super) struct Completeness {
    /// The number of live members at the latest observation, unless the list may have been merging.
    live: Option<u32>,
    /// The number of entries at the latest observation, if the list counted as complete.
    known: Option<usize>,
    /// The page that the node awaited at the latest observation.
    page: Option<(SocketPeer, u32)>,
}

impl Completeness {
    /// Returns whether `list` counts as complete. Call this after each change of the list. A node
    /// `is_steady` if it has had no outage of late.
    pub(super) fn observe(
        &mut self,
        list: &Membership<SocketPeer>,
        has_joined: bool,
        is_steady: bool,
    ) -> bool {
        let is_between_pages = self.page.is_some() && self.page == list.awaited_page();
        let has_same_live = self.live.is_some_and(|it| list.size() <= it || is_between_pages);
        let has_same_known =
            self.known.is_some_and(|it| list.members().len() <= it || is_between_pages);
        let is_settled = list.is_complete() || has_joined && has_same_live;
        let is_complete = is_settled || has_joined && is_steady && has_same_known;
        self.live = is_settled.then_some(list.size());
        self.known = is_complete.then_some(list.members().len());
        self.page = list.awaited_page();
        is_complete
    }

    /// Whether members have appeared since the copy in progress began.
    pub(super) fn may_be_merging(&self) -> bool {
        self.live.is_none() && self.known.is_some()
    }
}

#[cfg(test)]
mod tests {
    use rumormill_contract::{Event, SocketPeer};
    use rumormill_protocols::driver::Host;
    use rumormill_protocols::protocols::membership::{self, Kind, Record, State};
    use rumormill_protocols::stacks::provider::Message::List;

    use crate::cluster::config::TICK;
    use crate::cluster::confirm::check_list;
    use crate::cluster::testing::{Fixture, peer};
    use crate::cluster::{Message, Requirement, SendError};

    const FIRST_PAGE: (u32, u32) = (0, 1);
    const SECOND_PAGE: (u32, u32) = (1, 2);
    const LAST_PAGE: (u32, u32) = (2, 0);

    /// Delivers a page of node 2's list, which holds `member`.
    fn receive(fixture: &mut Fixture, (at, next): (u32, u32), member: u16, state: State) {
        deliver(fixture, Kind::Piece { at, next }, member, state);
        assert_eq!(fixture.view.list().expect("it is a member").is_complete(), next == 0);
    }

    fn deliver(fixture: &mut Fixture, kind: Kind<SocketPeer>, member: u16, state: State) {
        let records = [Record::new(peer(member), 1, state)].into();
        let message = membership::Message { kind, digest: 1, records };
        let event = Event::Message { from: peer(2), message: Message::Neighbors(List(message)) };
        let Fixture { view, lifecycle, transport, .. } = fixture;
        Host::new(TICK, 0).step(view.now, &mut view.node, event).for_each(drop);
        lifecycle.observe(view, transport);
    }

    fn may_confirm(fixture: &mut Fixture) -> Result<(), SendError> {
        let cx = fixture.cx();
        check_list(cx.lifecycle, &Requirement::default(), &cx.view.members())
    }

    #[test]
    fn a_copy_of_known_members_leaves_the_node_confirming_and_fresh() {
        let mut fixture = Fixture::joined(1, &[2, 3]);
        receive(&mut fixture, FIRST_PAGE, 3, State::Alive);
        assert_eq!(may_confirm(&mut fixture), Ok(()));
        assert_eq!(fixture.cx().lifecycle.freshness(), Ok(()));
    }

    #[test]
    fn a_copy_that_reveals_a_member_holds_back_confirmations_until_it_ends() {
        let mut fixture = Fixture::joined(1, &[2, 3]);
        receive(&mut fixture, FIRST_PAGE, 4, State::Alive);
        assert_eq!(may_confirm(&mut fixture), Err(SendError::NotJoined));
        receive(&mut fixture, SECOND_PAGE, 3, State::Left);
        assert_eq!(may_confirm(&mut fixture), Err(SendError::NotJoined));
        receive(&mut fixture, LAST_PAGE, 5, State::Alive);
        assert_eq!(may_confirm(&mut fixture), Ok(()));
    }

    #[test]
    fn a_member_that_appears_between_two_pages_leaves_the_node_fresh() {
        let mut fixture = Fixture::joined(1, &[2, 3]);
        receive(&mut fixture, FIRST_PAGE, 3, State::Alive);
        deliver(&mut fixture, Kind::News, 4, State::Alive);
        assert_eq!(fixture.view.list().map(|it| it.size()), Some(4));
        assert_eq!(fixture.cx().lifecycle.freshness(), Ok(()));
    }

    #[test]
    fn a_joining_node_waits_for_the_end_of_any_copy() {
        let mut fixture = Fixture::started(1, &[2, 3]);
        receive(&mut fixture, FIRST_PAGE, 3, State::Alive);
        assert!(!fixture.lifecycle.machine.list.is_complete);
    }
}

//! One term of Raft's election, with its classic bugs.

use std::collections::BTreeSet;

use rumormill_contract::{Context, Durable, Never, Peer, Protocol, Ticks, wire_by_serde};
use rumormill_models::ClusterCheck;
use rumormill_models::check::CheckError;
use serde::{Deserialize, Serialize};

use super::{has_parts, refuted};

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Election<P: Peer> {
    /// The cluster size for a majority. If `None`, the majority is computed from the current view.
    size: Option<usize>,
    voted: Option<P>,
    votes: BTreeSet<P>,
    leads: bool,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Message {
    Ask,
    Vote,
}

wire_by_serde!(Message);

impl<P: Peer> Election<P> {
    fn new(size: Option<usize>) -> Self {
        Self { size, voted: None, votes: BTreeSet::new(), leads: false }
    }
}

impl<P: Peer> Durable<P> for Election<P> {
    type Stored = Option<P>;

    fn stored(&self) -> Option<P> {
        self.voted
    }

    fn recover(&mut self, voted: Option<P>) {
        self.voted = voted;
    }
}

impl<P: Peer> Protocol<P> for Election<P> {
    type Message = Message;
    type Timer = ();
    type Request = ();
    type Notice = Never;

    const IS_DURABLE: bool = true;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        if *self.voted.get_or_insert(context.me()) == context.me() {
            self.votes.insert(context.me());
            self.on_timer(context, ());
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        let size = self.size.unwrap_or(context.neighborhood().peers().len() + 1);
        self.leads = 2 * self.votes.len() > size;
        if !self.leads {
            context.send_to_all(Message::Ask);
            context.set_timer(Ticks(1000), ());
        }
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message) {
        if message == Message::Ask {
            if *self.voted.get_or_insert(from) == from {
                context.send(Message::Vote, &[from]);
            }
        } else if !self.votes.iter().any(|it| it.shares_place_with(&from)) {
            self.votes.insert(from);
        }
    }
}

fn election<P: Peer>(size: Option<usize>) -> ClusterCheck<P, Election<P>> {
    ClusterCheck::new(Election::new(size))
        .durable()
        .disk_loss(true)
        .requests([(0, ()), (1, ())])
        .always("one leader", |cluster| cluster.states().filter(|it| it.leads).count() < 2)
        .sometimes("a leader", |cluster| cluster.states().any(|it| it.leads))
}

#[test]
fn a_vote_must_be_stored() -> Result<(), CheckError> {
    let parts = ["✗ always: one leader", "crashes", "state.leads: false → true", ": Election {"];
    assert!(!refuted(election(Some(3)), &parts).contains("Host"));
    let summary = election(Some(3)).restarts(0).explore()?;
    has_parts(summary.to_string(), &["without: restarts, new addresses"]);
    let summary = election(Some(3)).disk_loss(false).cross_check(true).explore()?;
    let covered = [
        "✓ always: one leader\n✓ sometimes: a leader\n",
        "3 nodes with stored state, 2 requests, 3 messages in flight: ",
        "with: a cold start, false suspicions, unlimited loss, 1 duplicate, 1 restart, new addresses",
    ];
    has_parts(summary.to_string(), &covered);
    Ok(())
}

#[test]
fn a_majority_of_the_view_needs_a_warm_start_and_a_perfect_detector() -> Result<(), CheckError> {
    refuted(election(None), &["gets request (), with the view []"]);
    let check = || election(None).restarts(0);
    refuted(check().cold_start(false), &["gets request (), with the view []"]);
    refuted(check().false_suspicions(false), &["starts, with the view []"]);
    check().cold_start(false).false_suspicions(false).explore().map(drop)
}

#[test]
fn a_quorum_of_addresses_counts_a_moved_node_twice() -> Result<(), CheckError> {
    let check = |votes| {
        ClusterCheck::new(Election::new(Some(9)))
            .durable()
            .disk_loss(true)
            .nodes(2)
            .restarts(2)
            .request(0, ())
            .always("few votes", move |cluster| cluster.states().all(|it| it.votes.len() <= votes))
    };
    refuted(check(2), &["note: node 3' is node 1 at a new address"]);
    refuted(check(3), &["note: node 7'' is node 1 at a new address"]);
    check(2).new_addresses(false).explore().map(drop)
}

#[test]
fn complete_nodes_give_the_same_verdicts() -> Result<(), CheckError> {
    let check = |size| election(size).observe_for(std::time::Duration::from_secs(2));
    for size in [None, Some(3)] {
        let error = check(size).stress(0..2000).expect_err("two leaders");
        assert_eq!(error.property(), Some("one leader"));
        has_parts(error.to_string(), &["shrunk to:\n3 nodes"]);
    }
    let summary = check(Some(3)).disk_loss(false).stress(0..20)?;
    const STAYS: &str = " 0  restarts at a new address";
    assert!(!has_parts(summary.to_string(), &["20 runs"]).contains(STAYS));
    let summary = check(Some(3)).disk_loss(false).new_addresses(false).stress(0..20)?;
    has_parts(summary.to_string(), &[STAYS]);
    Ok(())
}

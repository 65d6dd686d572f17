//! Drives the [pruning](rumormill_protocols::protocols::pruning) protocol, on a node whose seeds are
//! [complete](Scheduler::CompleteSeeds). Its messages are encoded as membership messages, so every release
//! answers.
//!
//! | message | encoded as |
//! |---|---|
//! | `Ask` | a ping with a number from [`NUMBERS`] |
//! | `Answer` | the ack of that ping |

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::mem;
use core::net::SocketAddr;
use core::ops::Range;
use core::time::Duration;

use rumormill_contract::{Event, Peer, SocketPeer};
use rumormill_protocols::protocols::membership::{self, Kind, State};
use rumormill_protocols::protocols::pruning::{self, Message, Notice, Pruning, Request, Settings};
use rumormill_protocols::stacks::provider::Message::List;
use rumormill_protocols::stacks::standard::Message::Neighbors;

use super::WINDOW;
use crate::cluster::config::ticks;
use crate::cluster::context::Cx;
use crate::cluster::event::sink::WarningKey;
use crate::cluster::lifecycle::LifecycleView;
use crate::cluster::services::machine::ServiceMachine;
use crate::cluster::view::{MemberChange, NodeView};
use crate::cluster::{self, Config, Member, MemberState, Scheduler, Uncertainty, Warning};
use crate::transport::frame::{ANNOUNCEMENT, Frame};

/// The sequence numbers of the pings. They lie above those of the member list and of the roll call.
pub(crate) const NUMBERS: Range<u16> = ANNOUNCEMENT - 255..ANNOUNCEMENT;

/// How far the seeds may be out of date. In Kubernetes, CoreDNS caches its answers for 30 s, and the delay of the
/// EndpointSlices comes on top.
const LAG: Duration = Duration::from_secs(45);

/// With 5 % loss, a member then misses a round once in 10,000 times.
const RETRIES: u32 = 3;

pub(crate) struct Pruner {
    pub(super) protocol: ServiceMachine<Pruning<SocketPeer>>,
    /// The addresses in the latest list.
    listed: BTreeSet<SocketPeer>,
    /// Whether a member has changed since the last review.
    has_member_changed: bool,
}

impl Pruner {
    /// `None` unless the node is a member whose seeds are complete.
    pub(super) fn new(view: &NodeView, seed: u64) -> Option<Self> {
        let config = &view.config;
        let settings = Settings {
            period: ticks(config.probe_interval()),
            lag: periods(config, LAG),
            retries: RETRIES,
            window: WINDOW,
            numbers: NUMBERS.len() as u8,
        };
        let is_needed = config.scheduler == Some(Scheduler::CompleteSeeds) && view.list().is_some();
        is_needed.then(|| Self {
            protocol: ServiceMachine::new(Pruning::new(settings), send, seed),
            listed: BTreeSet::new(),
            has_member_changed: false,
        })
    }

    /// Looks for an answer in a message for the member list.
    pub(super) fn on_list_message(
        &mut self,
        cx: &mut Cx<'_>,
        from: SocketPeer,
        message: &membership::Message<SocketPeer>,
    ) {
        if let Kind::Ack { number, prober: None } = message.kind
            && NUMBERS.contains(&number)
        {
            let message = Message::Answer((number - NUMBERS.start) as u8);
            self.protocol.step(cx, Event::Message { from, message });
        }
    }

    pub(super) fn on_member(&mut self, cx: &mut Cx<'_>, change: &MemberChange) {
        self.has_member_changed = true;
        if let Some(membership::Notice::Failed { peer, .. }) = change.notice {
            self.request(cx, Request::Failed(peer));
        } else if let Some(change) = change.of_neighbors() {
            self.protocol.on_neighbor(cx, change);
        }
    }

    /// Tells the protocol which members are failed, and discards a list that the node has looked up before a pause.
    pub(super) fn review(&mut self, cx: &mut Cx<'_>) {
        if mem::take(&mut self.has_member_changed) {
            let members = cx.view.list().into_iter().flat_map(|list| list.members());
            let failed = members.filter(|it| it.state == State::Failed).map(|it| it.peer).collect();
            self.request(cx, Request::Review(failed));
        }
        if cx.lifecycle.has_resumed() {
            self.request(cx, Request::Resume);
        }
    }

    /// Takes the result of a lookup that has begun at the time `began`.
    pub(crate) fn on_seeds(&mut self, cx: &mut Cx<'_>, seeds: &[SocketAddr], began: Duration) {
        let delay = periods(&cx.view.config, cx.now.saturating_sub(began));
        self.listed = processes(cx, seeds);
        let list =
            pruning::List { addresses: self.listed.clone(), excused: excused(cx.lifecycle), delay };
        self.request(cx, Request::List(list));
    }

    /// The listed addresses that keep a node without a majority from forgetting members.
    pub(crate) fn silent_seeds(&self, lifecycle: LifecycleView<'_>) -> Vec<SocketAddr> {
        if !matches!(lifecycle.reviewed_uncertainty(), Some(Uncertainty::NoMajority { .. })) {
            return Vec::new();
        }
        let excused = excused(lifecycle);
        let required = self.listed.difference(&excused).map(|it| it.address());
        required.filter(|it| lifecycle.view.live_at(*it).is_none()).collect()
    }

    /// The live members that the lists keep omitting.
    pub(crate) fn omitted(&self, view: &NodeView) -> Vec<Member> {
        let is_live = |id: &SocketPeer| *id == view.id() || view.is_live(*id);
        self.protocol.machine.long_omitted().filter(is_live).map(|id| view.describe(id)).collect()
    }

    /// Reports the protocol's notices. Returns the members that the caller must forget.
    pub(crate) fn take_unlisted(&mut self, cx: &mut Cx<'_>) -> Vec<Member> {
        let mut unlisted = Vec::new();
        while let Some(notice) = self.protocol.host.poll_notice() {
            match notice {
                _ if cx.lifecycle.is_leaving() => {}
                Notice::LookUp => cx.events.push(cluster::Event::SeedsWanted),
                Notice::Forget(ids) => unlisted.extend(ids.iter().map(|id| cx.view.describe(*id))),
                Notice::Unlisted => {
                    let warning = Warning::MissingFromSeeds(cx.view.id().address());
                    cx.events.warn_about(cx.now, WarningKey::Seeds, warning);
                }
                Notice::Omitted(ids) => {
                    if let Some(id) = ids.first() {
                        let warning = Warning::IncompleteSeeds(cx.view.describe(*id));
                        cx.events.warn_about(cx.now, WarningKey::Seeds, warning);
                    }
                }
            }
        }
        // Another node may have forgotten a member since the latest review.
        unlisted.retain(|it| it.state == MemberState::Failed);
        unlisted
    }

    fn request(&mut self, cx: &mut Cx<'_>, request: Request<SocketPeer>) {
        self.protocol.step(cx, Event::Request(request));
    }
}

/// The seeds that stand for one process each.
///
/// A virtual seed is no process. A dual-stack name has each process in both families, so a family
/// counts only if some member advertises an address of it.
fn processes(cx: &Cx<'_>, seeds: &[SocketAddr]) -> BTreeSet<SocketPeer> {
    let members = cx.view.members();
    let families = cx.lifecycle.counted(&members).map(|it| it.address().is_ipv4());
    let families = BTreeSet::from_iter(families);
    let is_virtual = |seed: &SocketPeer| {
        cx.lifecycle.machine.seeds.backend(seed).is_some() && cx.view.at(seed.address()).is_none()
    };
    let seeds = seeds.iter().copied().map(SocketPeer::contact);
    seeds.filter(|it| families.contains(&it.address().is_ipv4()) && !is_virtual(it)).collect()
}

/// The addresses whose latest members have been forgotten.
fn excused(lifecycle: LifecycleView<'_>) -> BTreeSet<SocketPeer> {
    let has_left = |id| lifecycle.view.get(id).is_some_and(|it| it.state == MemberState::Left);
    lifecycle.machine.forgotten.iter().filter(|id| has_left(**id)).map(Peer::to_contact).collect()
}

/// A time in probe intervals, rounded up.
fn periods(config: &Config, time: Duration) -> u32 {
    time.as_nanos().div_ceil(config.probe_interval().as_nanos()).try_into().unwrap_or(u32::MAX)
}

fn send(cx: &mut Cx<'_>, to: &[SocketPeer], message: Message) {
    let Message::Ask(round) = message else { return };
    let kind = Kind::Ping { number: NUMBERS.start + u16::from(round), prober: None };
    let message = membership::Message { kind, digest: 0, records: Vec::new() };
    cx.send(to, Frame::Machine(Neighbors(List(message))));
}

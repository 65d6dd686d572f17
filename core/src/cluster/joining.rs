//! Joining: from the first copy of the member list until every member counts this node.
//!
//! ```text
//! copy the list of a seed
//! repeat at most twice
//!   announce this node to each live member, until it replies with its status
//!   wait until one of them has joined; or until all have the same list, and have a seed on it
//!   copy the list of the oldest that has joined; stop if no member is new
//! announce this node to the new members
//! ```
//!
//! A node announces itself to all that have joined before it takes its last copy. So of two nodes
//! that join at the same time, at least one finds the other. Members that stay silent for
//! [`TIMEOUT`] are skipped, since they may have crashed; they learn of the node by gossip.
//!
//! An announcement is a ping with a number that no probe has. Release f6fc386 acknowledges it as any
//! other ping, and a digest in the acknowledgement says that it has joined.
//!
//! A client does not announce itself. It asks for the status of a seed before it accepts its list.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use super::{Endpoint, NotReady, list_message};
use crate::SocketPeer;
use crate::protocols::membership::{Kind, Membership, Message, State};
use crate::stacks::provider::Provider;
use crate::transport::frame::Frame;
use crate::transport::frame::{ANNOUNCEMENT, Extension, Stage, Status};

/// How long a step waits for silent members, in probe intervals. Our choice: twenty attempts, and
/// time for a handshake at the longest round trip of a preset.
const TIMEOUT: u32 = 2;

/// The attempts in a probe interval.
const ATTEMPTS: u32 = 10;

/// The most announcements in an attempt. Our choice: their replies fit into a socket's buffer.
const BURST: usize = 512;

#[derive(Default)]
pub(super) struct Joining {
    step: Step,
    asked: BTreeMap<SocketPeer, Asked>,
    /// How many lists of nodes that have joined were copied.
    copies: u8,
    /// Whether no member was new since the latest of them.
    is_current: bool,
    /// Whether the node founds a cluster together with its seeds.
    is_cofounder: bool,
    next_attempt: Duration,
    /// For a client: whose list it accepts, and the best status of a seed.
    pub(super) trust: Trust,
    seed: Option<Status>,
}

/// The seeds whose member list a client accepts.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub(super) enum Trust {
    #[default]
    Joined,
    /// Those that have a member list, even if it may lack members.
    Complete,
    Any,
}

struct Asked {
    since: Duration,
    reply: Option<Status>,
}

#[derive(Clone, Copy, PartialEq, Default)]
enum Step {
    #[default]
    Seeking,
    Announcing,
    Copying {
        from: SocketPeer,
        until: Duration,
    },
    Done,
}

impl Joining {
    pub(super) fn is_done(&self) -> bool {
        self.step == Step::Done
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        (!matches!(self.step, Step::Seeking | Step::Done)).then_some(self.next_attempt)
    }

    /// The expected size of the cluster, according to the seed of a client.
    pub(super) fn expected_size(&self) -> Option<u32> {
        self.seed?.expected_size
    }

    /// Why the node has not joined yet.
    pub(super) fn obstacle(&self) -> NotReady {
        match self.replies().map(|(_, status)| status.stage).max() {
            Some(Stage::Stranded | Stage::Waiting) => NotReady::SeedNotJoined,
            Some(Stage::Founding) if self.seed.is_some() => NotReady::SeedJustStarted,
            _ => NotReady::Joining,
        }
    }

    fn replies(&self) -> impl Iterator<Item = (SocketPeer, Status)> {
        self.asked.iter().filter_map(|(member, asked)| Some((*member, asked.reply?)))
    }

    /// The oldest member whose list is that of a cluster.
    fn source(&self) -> Option<SocketPeer> {
        let joined = self.replies().filter(|(_, status)| status.stage >= Stage::Founding);
        joined.map(|(member, _)| member).min_by_key(SocketPeer::epoch)
    }
}

impl Endpoint {
    /// Handles what a membership message means for joining. Returns whether the machine gets it.
    pub(super) fn on_list_message(
        &mut self,
        from: SocketPeer,
        message: &mut Message<SocketPeer>,
    ) -> bool {
        match message.kind {
            Kind::Ping { number: ANNOUNCEMENT, prober: None } if self.list().is_some() => {
                message.kind = Kind::News;
                self.transport.paths.open(self.now, from);
                self.send_extension(&[from], Extension::Status(self.status()));
            }
            Kind::Ack { number: ANNOUNCEMENT, prober: None } => {
                let stage = if message.digest == 0 { Stage::Waiting } else { Stage::Joined };
                self.on_status(from, Status { stage, digest: message.digest, expected_size: None });
            }
            // The machine accepts no list without a digest.
            Kind::Piece { .. } if self.config.client && self.joining.trust == Trust::Any => {
                message.digest |= 1;
            }
            Kind::Piece { .. } if self.config.client && !self.accepts_list(from, message) => {
                if self.joining.asked.len() < BURST {
                    self.announce(&[from]);
                }
                return false;
            }
            Kind::Piece { next, .. } => self.on_piece(from, next == 0),
            Kind::News => {
                let departed = message.records.iter().filter(|record| record.state == State::Left);
                departed.for_each(|record| self.remembered.forget(record.peer));
            }
            _ => {}
        }
        true
    }

    pub(super) fn on_status(&mut self, from: SocketPeer, status: Status) {
        let Joining { asked, seed, next_attempt, .. } = &mut self.joining;
        let Some(Asked { reply, .. }) = asked.get_mut(&from) else { return };
        let is_progress = reply.is_none_or(|known| known.stage < status.stage);
        if is_progress || reply.is_some_and(|known| known.stage < Stage::Founding) {
            *reply = Some(status);
        }
        if self.config.client {
            *seed = seed.filter(|known| known.stage > status.stage).or(Some(status));
            if is_progress && status.stage == Stage::Joined {
                self.ask_for_list(from);
            }
        } else if is_progress && asked.values().all(|it| it.reply.is_some()) {
            *next_attempt = self.now;
        }
    }

    pub(super) fn continue_joining(&mut self) {
        if self.joining.is_done() || self.has_stopped_joining() {
            return;
        }
        if self.joining.step == Step::Seeking && self.has_found_cluster() {
            self.joining.step = if self.list().is_some() { Step::Announcing } else { Step::Done };
        }
        if self.joining.deadline().is_some_and(|deadline| deadline <= self.now) {
            self.joining.next_attempt = self.now + self.retry_interval();
            self.attempt();
        }
        if self.joining.is_done() {
            self.joining.asked.clear();
            self.on_joined();
        }
    }

    fn attempt(&mut self) {
        if let Step::Copying { from, until } = self.joining.step {
            if self.now < until {
                return self.ask_for_list(from);
            }
            self.joining.asked.entry(from).and_modify(|source| source.reply = None);
            self.joining.step = Step::Announcing;
        }
        let members = self.other_live_members();
        self.joining.asked.retain(|member, _| members.binary_search(member).is_ok());
        let is_pending = |it: &Asked| it.reply.is_none() && self.now < it.since + self.timeout();
        let pending = members.iter().filter(|it| self.joining.asked.get(it).is_none_or(is_pending));
        let pending: Vec<_> = pending.copied().take(BURST).collect();
        if !pending.is_empty() {
            self.joining.is_current = false;
            return self.announce(&pending);
        }

        self.joining.is_cofounder |= self.founds_with_others();
        match self.joining.source() {
            _ if self.joining.is_current || self.joining.copies >= 2 => {
                self.joining.step = Step::Done
            }
            Some(from) => {
                self.joining.step = Step::Copying { from, until: self.now + self.timeout() };
                self.ask_for_list(from);
            }
            None if self.is_founding() => self.joining.step = Step::Done,
            None => {
                // They may join meanwhile.
                self.joining.next_attempt += 2 * self.retry_interval();
                self.announce(&members[..members.len().min(BURST)]);
            }
        }
    }

    fn on_piece(&mut self, sender: SocketPeer, is_last: bool) {
        if !matches!(self.joining.step, Step::Copying { from, .. } if from == sender) {
            return;
        }
        if is_last {
            (self.joining.step, self.joining.next_attempt) = (Step::Announcing, self.now);
            self.joining.copies += 1;
            self.joining.is_current = true;
        } else {
            self.joining.step = Step::Copying { from: sender, until: self.now + self.timeout() };
            self.joining.next_attempt = self.now + self.retry_interval();
        }
    }

    /// Nodes that are each other's seeds have no founder.
    fn founds_with_others(&self) -> bool {
        let own = self.status();
        let agrees = |it: &Status| (it.stage, it.digest) == (Stage::Waiting, own.digest);
        agrees(&own)
            && !self.joining.asked.is_empty()
            && self.joining.asked.values().all(|it| it.reply.as_ref().is_some_and(agrees))
    }

    /// If a seed is silent, a node waits for the time in which it would have answered. So do those that
    /// have this node as their seed.
    fn may_cofound(&self) -> bool {
        self.has_reached_a_seed() && (self.has_reached_all_seeds() || !self.has_just_started())
    }

    fn is_founding(&self) -> bool {
        self.connectivity.is_founder() || self.joining.is_cofounder
    }

    fn status(&self) -> Status {
        let stage = if self.has_joined() && !(self.is_alone() && self.may_be_restarting()) {
            Stage::Joined
        } else if self.joining.is_done() {
            Stage::Announcing
        } else if self.is_founding() {
            Stage::Founding
        } else if self.joining.source().is_some() {
            Stage::Announcing
        } else if self.may_cofound() {
            Stage::Waiting
        } else {
            Stage::Stranded
        };
        let digest = self.list().map_or(0, Membership::digest);
        Status { stage, digest, expected_size: self.expected_size() }
    }

    fn accepts_list(&self, seed: SocketPeer, piece: &Message<SocketPeer>) -> bool {
        let has_joined = |(id, status): (_, Status)| id == seed && status.stage == Stage::Joined;
        self.joining.trust == Trust::Complete && piece.digest != 0
            || self.joining.is_done()
            || self.joining.replies().any(has_joined)
    }

    fn has_found_cluster(&mut self) -> bool {
        let me = self.id();
        if self.is_alone() || self.config.overlay.is_some() {
            return !self.is_alone();
        }
        self.has_member_list()
            && self
                .members()
                .iter()
                .any(|it| it.is_live() && it.id != me && self.check_settings(it))
    }

    /// In order. The neighbourhood may lag behind the list.
    fn other_live_members(&self) -> Vec<SocketPeer> {
        let members = self.members().into_iter().filter(|it| it.is_live() && it.id != self.id());
        members.map(|member| member.id).collect()
    }

    fn retry_interval(&self) -> Duration {
        self.config.probe_interval() / ATTEMPTS
    }

    fn timeout(&self) -> Duration {
        self.config.probe_interval() * TIMEOUT
    }

    fn announce(&mut self, to: &[SocketPeer]) {
        for member in to {
            self.joining.asked.entry(*member).or_insert(Asked { since: self.now, reply: None });
        }
        self.introduce(Kind::Ping { number: ANNOUNCEMENT, prober: None }, to);
    }

    pub(super) fn ask_for_list(&mut self, from: SocketPeer) {
        self.introduce(Kind::Ask { at: 0 }, &[from]);
    }

    /// Sends a message with the record of this node, unless it is a client.
    fn introduce(&mut self, kind: Kind<SocketPeer>, to: &[SocketPeer]) {
        let own = self.list().and_then(|list| list.member(&self.id()));
        let message = list_message(kind, own.map(|own| own.record(true)).into_iter().collect());
        self.transport.send(self.now, to, Frame::Machine(message));
    }

    /// The membership protocol. A client and an overlay have none.
    pub(super) fn list(&self) -> Option<&Membership<SocketPeer>> {
        if let Provider::List(list) = &self.node().protocol.neighbors { Some(list) } else { None }
    }
}

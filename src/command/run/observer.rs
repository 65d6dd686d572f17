//! What a node knows of its group and of the latest messages, for its operators.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use rumormill::node::{Handle, Sent, Stopped};
use rumormill::protocols::streams::{self, Stream};
use rumormill::protocols::{cyclon, membership, neighbor_management};
use rumormill::reach::Millionths;
use rumormill::rumor::Id;
use rumormill::stacks::standard::Notice;
use rumormill::stacks::{crowd, delivery, overlay, provider};
use rumormill::{Node, Peer, SocketPeer};
use serde::Serialize;
use tokio::time::{Instant, sleep_until};

use super::observed::Observed;
use super::prediction::Prediction;
use super::settings::Settings;
use crate::command::member::{Machine, is_unlisted, list};
use crate::command::monitor::feed::Feed;
use crate::command::monitor::now;
use crate::command::monitor::status::{Links, Member, Message, Obstacle, State};

/// How many of the latest messages are observed.
const MESSAGES: usize = 20;

/// How many members are remembered after they have failed or left.
const GONE: usize = 64;

/// A node that has received nothing for so many periods does not reach its group, whatever its list says: a large group
/// is taken for failed only member by member.
///
/// Our choice: in this time, even a node with stretched periods pings twice, and the others ping it, too.
const SILENCE: u32 = 16;

/// The shortest such time. Our choice: a busy host may pause a process for a second.
const SHORTEST_SILENCE: Duration = Duration::from_secs(5);

/// The members and the latest messages, as they were last seen.
pub(super) struct Observer {
    me: SocketPeer,
    feed: Feed,
    members: BTreeMap<SocketPeer, Member>,
    /// The live ones, in order.
    live: Arc<[SocketPeer]>,
    /// Whether no other member is live, and one has failed.
    is_deserted: bool,
    /// Whether the others cannot add this node to their lists.
    is_unlisted: bool,
    /// How many datagrams the node has accepted, and when this last grew.
    heard: (u64, Instant),
    messages: VecDeque<Observed>,
    /// The latest messages of this node of which all members are asked.
    proven: VecDeque<Arc<Sent>>,
    prediction: Prediction,
    pause: Duration,
    due: Instant,
}

/// What the machine shows at one moment.
pub(super) struct Sight {
    /// All members, if the node has a list of them.
    list: Option<Vec<membership::Member<SocketPeer>>>,
    is_unlisted: bool,
    links: HashMap<SocketPeer, Links>,
    /// For each observed message: the members that receive it from this node, and whether they have it.
    receivers: Vec<Vec<(SocketPeer, bool)>>,
}

/// The event of a member with another state.
#[derive(Serialize)]
struct Changed<'a> {
    event: &'static str,
    peer: &'a str,
    state: State,
}

impl Observer {
    /// An observer that looks at the node in each upkeep period.
    pub(super) fn new(settings: &Settings, me: SocketPeer, feed: Feed) -> Self {
        let pause = settings.upkeep();
        Self {
            me,
            feed,
            members: BTreeMap::from([(me, Member::new(me))]),
            live: [me].into(),
            is_deserted: false,
            is_unlisted: false,
            heard: (0, Instant::now()),
            messages: VecDeque::new(),
            proven: VecDeque::new(),
            prediction: Prediction::new(&settings.ways),
            pause,
            due: Instant::now() + pause,
        }
    }

    /// Waits until the node must be looked at again.
    pub(super) async fn is_due(&self) {
        sleep_until(self.due).await;
    }

    /// Looks at the node as soon as possible.
    pub(super) fn hurry(&mut self) {
        self.due = Instant::now();
    }

    pub(super) fn members(&self) -> &BTreeMap<SocketPeer, Member> {
        &self.members
    }

    /// Why the node does not reach its group. The first node of a group is one alone, unless others have failed.
    pub(super) fn obstacle(&self, is_first: bool) -> Option<Obstacle> {
        if self.is_unlisted {
            Some(Obstacle::Unlisted)
        } else if self.members.values().any(|member| member.links.neighbor) {
            let (_, heard) = self.heard;
            let is_silent = heard.elapsed() >= (SILENCE * self.pause).max(SHORTEST_SILENCE);
            is_silent.then_some(Obstacle::Silence)
        } else if self.is_deserted {
            Some(Obstacle::Deserted)
        } else {
            (!is_first).then_some(Obstacle::Joining)
        }
    }

    fn hear(&mut self, accepted: u64) {
        if accepted > self.heard.0 {
            self.heard = (accepted, Instant::now());
        }
    }

    pub(super) fn messages(&self) -> Vec<Message> {
        let now = now();
        self.messages.iter().map(|message| message.message(&self.prediction, now)).collect()
    }

    /// The reach of this message is proven among all members.
    pub(super) fn follow(&mut self, sent: Arc<Sent>) {
        self.proven.truncate(MESSAGES - 1);
        self.proven.push_front(sent);
    }

    /// How many members have a message, and how many are asked, if they are asked one by one. The message of a lone node
    /// is not proven to those that join later.
    fn proof(&self, id: &Id<SocketPeer>) -> Option<(u32, u32)> {
        let proven = || self.proven.iter().find(|sent| sent.number() == id.sequence);
        let reach = (id.origin == self.me).then(proven)??.reach();
        (reach.doubt == Millionths::ZERO && reach.of > 1).then_some((reach.have, reach.of))
    }

    /// Takes what it needs from a notice of the node.
    pub(super) fn note(&mut self, notice: &Notice<SocketPeer>) -> serde_json::Result<()> {
        use neighbor_management::Notice::{Failed, Left};
        match notice {
            Notice::Delivery(delivery::Notice::Broadcast(streams::Notice::Delivered(rumor))) => {
                self.messages.truncate(MESSAGES - 1);
                let is_own = rumor.id.origin == self.me;
                self.messages.push_front(Observed::new(rumor, is_own, now()));
            }
            Notice::Neighbors(provider::Notice::Overlay(crowd::Notice::Overlay(notice))) => {
                match notice {
                    overlay::Notice::Neighbors(Failed(peer))
                    | overlay::Notice::Shuffle(cyclon::Notice::Failed(peer)) => {
                        return self.change(*peer, State::Failed);
                    }
                    overlay::Notice::Neighbors(Left(peer)) => {
                        return self.change(*peer, State::Left);
                    }
                    _ => {}
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Looks at the node.
    pub(super) async fn look(&mut self, node: &Handle<Machine>) -> Result<(), Stopped> {
        let messages: Vec<_> = self.messages.iter().map(|message| message.id).collect();
        let sight = node.look(move |node| Sight::of(node, &messages)).await?;
        self.see(sight);
        self.hear(node.counters().incoming.accepted);
        self.due = Instant::now() + self.pause;
        Ok(())
    }

    /// Takes what the machine shows.
    pub(super) fn see(&mut self, Sight { list, is_unlisted, links, receivers }: Sight) {
        self.is_unlisted = is_unlisted;
        let knows_all = list.is_some();
        match list {
            Some(list) => self.see_list(&list, &links),
            None => {
                // Serialising text into memory cannot fail.
                let _always = self.see_neighbors(&links);
            }
        }
        self.count_live();
        let (now, live) = (now(), knows_all.then(|| Arc::clone(&self.live)));
        let proofs: Vec<_> = self.messages.iter().map(|message| self.proof(&message.id)).collect();
        for ((message, proof), receivers) in self.messages.iter_mut().zip(proofs).zip(receivers) {
            message.see(live.as_ref(), &receivers, proof, now);
        }
    }

    fn count_live(&mut self) {
        let live = || self.members.iter().filter(|(_, member)| member.state.is_live());
        if !live().map(|(peer, _)| peer).eq(self.live.iter()) {
            self.live = live().map(|(&peer, _)| peer).collect();
        }
        // Failed members are forgotten after some time, which does not bring them back.
        let has_failed = self.members.values().any(|member| member.state == State::Failed);
        self.is_deserted = self.live.len() == 1 && (self.is_deserted || has_failed);
    }

    fn see_list(
        &mut self,
        list: &[membership::Member<SocketPeer>],
        links: &HashMap<SocketPeer, Links>,
    ) {
        let mut before = std::mem::take(&mut self.members);
        for known in list {
            let mut now = listed(known);
            if let Some(earlier) = before.remove(&known.peer)
                && (earlier.state, earlier.incarnation, &earlier.name, &earlier.tags)
                    == (now.state, now.incarnation, &now.name, &now.tags)
            {
                now.changed = earlier.changed;
            }
            now.links = links.get(&known.peer).copied().unwrap_or_default();
            self.members.insert(known.peer, now);
        }
    }

    fn see_neighbors(&mut self, links: &HashMap<SocketPeer, Links>) -> serde_json::Result<()> {
        // The overlay exchanges neighbours, so a node that is no neighbour any more may be well.
        let me = self.me;
        self.members.retain(|peer, member| {
            *peer == me || member.state != State::Alive || links.contains_key(peer)
        });
        for (&peer, &links) in links {
            self.change(peer, State::Alive)?;
            if let Some(member) = self.members.get_mut(&peer) {
                member.links = links;
            }
        }
        Ok(())
    }

    /// A member has this state. Others learn it if it had another one.
    fn change(&mut self, peer: SocketPeer, state: State) -> serde_json::Result<()> {
        if peer.is_contact() || self.members.get(&peer).is_some_and(|known| known.state == state) {
            return Ok(());
        }
        self.members.retain(|earlier, _| !peer.supersedes(earlier));
        let mut member = Member::new(peer);
        member.state = state;
        self.feed.add(|| Changed { event: "member", peer: &member.peer, state })?;
        self.members.insert(peer, member);
        self.forget_one();
        Ok(())
    }

    /// Forgets the member that has been gone for longest, if there are too many.
    fn forget_one(&mut self) {
        let gone = self.members.iter().filter(|(_, member)| member.state != State::Alive);
        if gone.clone().count() > GONE {
            let longest = gone.min_by_key(|(_, member)| member.changed).map(|(&peer, _)| peer);
            longest.map(|peer| self.members.remove(&peer));
        }
    }
}

fn listed(known: &membership::Member<SocketPeer>) -> Member {
    let tags = known.profile.tags().map(|(key, value)| (key.into(), value.into()));
    Member {
        name: known.profile.name().into(),
        incarnation: Some(known.incarnation.into()),
        state: known.state.into(),
        tags: tags.collect(),
        ..Member::new(known.peer)
    }
}

impl Sight {
    pub(super) fn of(node: &Node<SocketPeer, Machine>, messages: &[Id<SocketPeer>]) -> Self {
        let neighbors = node.neighborhood.peers().iter().filter(|peer| !peer.is_contact());
        let neighbor = Links { neighbor: true, ..Links::default() };
        let mut links: HashMap<_, _> = neighbors.map(|&peer| (peer, neighbor)).collect();
        let streams = node.protocol.delivery.streams.streams();
        for stream in streams {
            if let Some(source) = stream.supply.source.and_then(|peer| links.get_mut(&peer)) {
                source.source = true;
            }
            for subscriber in &stream.subscribers {
                if let Some(links) = links.get_mut(&subscriber.peer) {
                    links.subscriber = true;
                }
            }
        }
        let by_origin: HashMap<_, _> =
            streams.iter().map(|stream| (stream.origin, stream)).collect();
        let receivers = |id: &Id<_>| {
            let stream = by_origin.get(&id.origin);
            stream.map(|stream| receivers(stream, id.sequence)).unwrap_or_default()
        };
        let list = list(node).map(<[_]>::to_vec);
        Self {
            list,
            is_unlisted: is_unlisted(node),
            links,
            receivers: messages.iter().map(receivers).collect(),
        }
    }
}

/// The nodes that receive the stream from this one, except for its origin, and whether they have this message.
fn receivers(stream: &Stream<SocketPeer>, sequence: u64) -> Vec<(SocketPeer, bool)> {
    let others = stream.subscribers.iter().filter(|subscriber| subscriber.peer != stream.origin);
    others.map(|it| (it.peer, complete_before(stream, it.acknowledged) > sequence)).collect()
}

/// The messages below this number are complete in the parts before `part`.
fn complete_before(stream: &Stream<SocketPeer>, part: u64) -> u64 {
    match stream.part(part) {
        Some(part) => part.sequence,
        None if part >= stream.next => stream.sequence.unwrap_or_default(),
        // It is far behind.
        None => 0,
    }
}

#[cfg(test)]
mod tests {
    use anyhow::Result;
    use rumormill::Epoch;
    use tokio::time::sleep;

    use super::*;

    /// The clock jumps while nothing else happens.
    #[tokio::test(start_paused = true)]
    async fn a_node_that_receives_nothing_does_not_reach_its_group() -> Result<()> {
        let [me, other] =
            [1, 2].map(|port| SocketPeer::new(([127, 0, 0, 1], port).into(), Epoch(1)));
        let settings = Settings::visiting(me.address(), &[], None, None, None, false)?;
        let mut observer = Observer::new(&settings, me, Feed::default());
        assert_eq!(
            [true, false].map(|is_first| observer.obstacle(is_first)),
            [None, Some(Obstacle::Joining)]
        );
        let neighbor = Links { neighbor: true, ..Links::default() };
        let links = HashMap::from([(other, neighbor)]);
        observer.see(Sight { list: None, is_unlisted: false, links, receivers: Vec::new() });
        for accepted in [1, 2] {
            observer.hear(accepted);
            assert_eq!(observer.obstacle(false), None);
            sleep(SILENCE * observer.pause).await;
            observer.hear(accepted);
            assert_eq!(
                [true, false].map(|is_first| observer.obstacle(is_first)),
                [Some(Obstacle::Silence); 2]
            );
        }
        Ok(())
    }
}

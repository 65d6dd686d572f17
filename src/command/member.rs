//! The machine of `rumormill run`, `rumormill search` and `rumormill cluster`.

use std::num::NonZeroU16;
use std::time::Duration;

use clap::ValueEnum;
use rumormill::node::{Handle, Stopped};
use rumormill::protocols::averaging::counts_within;
use rumormill::protocols::membership::guest::Guest;
use rumormill::protocols::membership::{self, Membership, Profile};
use rumormill::protocols::rendezvous::Rendezvous;
use rumormill::protocols::search::{self, Search};
use rumormill::protocols::{cyclon, reach, streams};
use rumormill::reach::Millionths;
use rumormill::stacks::census::{self, Census};
use rumormill::stacks::crowd::Crowd;
use rumormill::stacks::delivery::Delivery;
use rumormill::stacks::overlay::{self, Overlay};
use rumormill::stacks::provider::Provider;
use rumormill::stacks::standard::Standard;
use rumormill::wire::MAX_OVERHEAD;
use rumormill::{MAX_FANOUT, Neighborhood, Node, Peer, SocketPeer, Ticks};
use serde::{Deserialize, Serialize};

/// The machine of a node on sockets.
pub(super) type Machine = Standard<SocketPeer>;

/// The most bytes that the stacks add to the messages of their layers.
const STACK_OVERHEAD: usize = 4;

/// The smallest datagram limit: a short payload and some identities of nodes fit.
pub(super) const MIN_DATAGRAM: usize = 233;

/// The longest message in bytes.
pub(super) const MAX_PAYLOAD: u32 = 1 << 20;

/// The bytes of messages that a node stores, so that others can request them: enough for eight of the longest.
const STORE: usize = 8 << 20;

/// The most origins that a node remembers. Guests do not get the last fifth of the places.
const ORIGINS: u16 = 1250;

/// After how many periods without a message an origin may be forgotten.
///
/// Our choice: half an hour of default periods.
const FORGET_AFTER: u16 = 3600;

/// The most parts of messages that are under way to a node from each origin.
///
/// Our choice: some hundred KiB, which the buffer of a socket holds.
const CREDIT: u16 = 256;

/// For how long short messages are collected before they are sent.
///
/// Our choice: hardly noticed by a person who types.
pub(super) const TICK: Ticks = Ticks(10);

/// The most other members on a list.
///
/// Our choice: a new member copies such a list within a second on a local network.
pub(super) const MOST_MEMBERS: u32 = 5000;

/// The greatest number of neighbours in an overlay.
pub(super) const MAX_VIEW: u32 = 250;

/// The most messages whose reach is followed at the same time.
const FOLLOWED: u32 = 1000;

/// How many neighbours of a node have answered.
pub(super) async fn known(node: &Handle<Machine>) -> Result<usize, Stopped> {
    let has_answered = |peer: &&SocketPeer| !peer.is_contact();
    node.look(move |node| node.neighborhood.peers().iter().filter(has_answered).count()).await
}

/// The list of members, if the node has one.
pub(super) fn list(node: &Node<SocketPeer, Machine>) -> Option<&[membership::Member<SocketPeer>]> {
    match &node.protocol.neighbors {
        Provider::List(membership) => Some(membership.members()),
        Provider::Overlay(_) | Provider::Guest(_) => None,
    }
}

/// Whether the node has the whole list.
pub(super) fn has_copied(node: &Node<SocketPeer, Machine>) -> bool {
    match &node.protocol.neighbors {
        Provider::List(membership) => membership.is_complete(),
        Provider::Guest(guest) => guest.is_complete(),
        Provider::Overlay(_) => false,
    }
}

/// Whether the others cannot list the node, since they see it at another address.
pub(super) fn is_unlisted(node: &Node<SocketPeer, Machine>) -> bool {
    matches!(&node.protocol.neighbors, Provider::List(membership) if membership.is_unlisted())
}

/// What a guest has copied, once it has the whole list.
pub(super) fn copied_list(node: &Node<SocketPeer, Machine>) -> Option<Guest<SocketPeer>> {
    match &node.protocol.neighbors {
        Provider::Guest(guest) if guest.is_complete() => Some(guest.clone()),
        _ => None,
    }
}

/// How many messages of this node another node has received, too.
pub(super) fn copied(node: &Node<SocketPeer, Machine>) -> u64 {
    let Some(own) = node.protocol.delivery.streams.streams().first() else { return 0 };
    let first_kept = own.part(own.copied).map(|part| part.sequence);
    first_kept.or(own.sequence).unwrap_or_default()
}

/// The number of the next message of each origin.
pub(super) fn next_messages(node: &Node<SocketPeer, Machine>) -> Vec<(SocketPeer, u64)> {
    let streams = node.protocol.delivery.streams.streams().iter();
    streams.filter_map(|stream| Some((stream.origin, stream.sequence?))).collect()
}

/// The settings of the machine.
pub(super) struct Ways {
    pub(super) neighbors: Neighbors,
    /// The c of the fanout ln N + c, in 64ths.
    pub(super) margin: i16,
    /// The period in which a node takes care of its neighbours.
    pub(super) upkeep: Ticks,
    /// The period in which nodes compare which messages they have.
    pub(super) period: Ticks,
    /// For how many periods the others wait for a node that does not keep up, and a node searches for a missing
    /// message.
    pub(super) hot: NonZeroU16,
    /// The largest datagram in bytes.
    pub(super) max_datagram: usize,
}

/// How a node gets its neighbours.
pub(super) enum Neighbors {
    /// It is on the list of all members, and has this list. All members are its neighbours.
    List(Preset, Profile),
    /// It copies the list, and is no member.
    Guest,
    /// They are a random part of the group.
    Overlay(Part),
}

/// The settings of an overlay.
#[derive(Clone, Copy)]
pub(super) struct Part {
    /// The approximate number of nodes, used until the group has counted itself.
    pub(super) size: u32,
    /// The maximum number of nodes.
    pub(super) most: u32,
    /// The number of neighbours.
    pub(super) view: u32,
    /// The value that the node supplies to the averages of the group, in millionths. `None`: the node is not counted.
    pub(super) value: Option<i64>,
}

/// The network between the members.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Preset {
    /// All nodes on one host: a failure is detected soonest
    OneHost,
    /// A local network
    #[default]
    Local,
    /// Several places, with round trips of up to a second
    Wide,
}

impl Preset {
    pub(super) fn settings(self) -> membership::Settings {
        match self {
            Self::OneHost => membership::Settings::one_host(),
            Self::Local => membership::Settings::local_network(),
            Self::Wide => membership::Settings::wide_area(),
        }
    }
}

impl Ways {
    /// The machine of a node that joins through these contacts.
    pub(super) fn machine(
        &self,
        me: SocketPeer,
        contacts: Vec<SocketPeer>,
    ) -> Node<SocketPeer, Machine> {
        let provider = match &self.neighbors {
            Neighbors::List(preset, profile) => {
                let settings = self.membership(*preset);
                Provider::List(Membership::new(settings, profile.clone(), contacts))
            }
            Neighbors::Guest => Provider::Guest(Guest::new(self.upkeep, contacts)),
            Neighbors::Overlay(part) => Provider::Overlay(self.crowd(part, contacts)),
        };
        let delivery = Delivery::new(self.broadcast(), self.reach());
        let machine = Standard::new(provider, delivery, Search::new(self.search()));
        Node::new(Neighborhood::new(me, self.view()), machine)
    }

    /// The greatest number of neighbours.
    pub(super) fn view(&self) -> u32 {
        match self.neighbors {
            Neighbors::List(..) | Neighbors::Guest => MOST_MEMBERS,
            Neighbors::Overlay(Part { view, .. }) => view,
        }
    }

    /// The longest profile of a node in bytes.
    pub(super) fn longest_profile(&self) -> usize {
        self.membership(Preset::default()).longest_profile()
    }

    /// The settings of the list. All times are in proportion to the period.
    pub(super) fn membership(&self, preset: Preset) -> membership::Settings {
        let usual = preset.settings();
        let scaled = |time: Ticks| {
            let time = u64::from(time.0) * u64::from(self.upkeep.0) / u64::from(usual.period.0);
            Ticks(u32::try_from(time).unwrap_or(u32::MAX).max(1))
        };
        membership::Settings {
            period: self.upkeep,
            time_out: scaled(usual.time_out),
            beat: scaled(usual.beat),
            max_message: self.max_message() as u32,
            ..usual
        }
    }

    fn crowd(&self, part: &Part, contacts: Vec<SocketPeer>) -> Crowd<SocketPeer> {
        let settings = self.census(part.most);
        let census = match part.value {
            Some(value) => Census::new(settings, value),
            None => Census::aside(settings),
        };
        let rendezvous = Rendezvous::new(self.upkeep, contacts.iter().copied());
        Crowd::new(part.size, Overlay::new(self.overlay(part.view), contacts), census, rendezvous)
    }

    /// For how long a source waits for a node that accepts no messages.
    pub(super) fn patience(&self) -> Duration {
        Duration::from_millis(u64::from(self.period.0) * u64::from(self.broadcast().patience))
    }

    /// For how long the messages of a silent origin are offered to nodes that lack them.
    pub(super) fn offered_for(&self) -> Duration {
        Duration::from_millis(u64::from(self.period.0) * u64::from(FORGET_AFTER / 2))
    }

    /// The limits of searches.
    pub(super) fn search(&self) -> search::Settings {
        search::Settings::over(self.view().min(MAX_VIEW), self.upkeep)
    }

    /// The settings of the count of a group with at most so many nodes.
    pub(super) fn census(&self, most: u32) -> census::Settings {
        let mut settings = census::Settings::every(self.upkeep, most);
        let counts = &mut settings.averaging.counts;
        *counts = counts_within(self.max_message()).min(*counts);
        settings
    }

    /// The settings of the overlay. A shuffle fits into a datagram.
    fn overlay(&self, view: u32) -> overlay::Settings {
        let mut settings = overlay::Settings::keeping(view, self.upkeep);
        let length = &mut settings.shuffle.length;
        *length = cyclon::entries_within(self.max_message()).min(*length);
        settings
    }

    /// The maximum length of a message of a layer in bytes.
    fn max_message(&self) -> usize {
        self.max_datagram - MAX_OVERHEAD - STACK_OVERHEAD
    }

    /// The settings of broadcast. The store has a limit in parts, each of which fills a datagram. A guest has no place
    /// for the messages of others, so it receives none.
    fn broadcast(&self) -> streams::Settings {
        let is_guest = matches!(self.neighbors, Neighbors::Guest);
        let mut settings = streams::Settings {
            margin: self.margin,
            tick: TICK,
            period: self.period,
            patience: u8::try_from(self.hot.get()).unwrap_or(u8::MAX),
            max_message: self.max_message() as u32,
            max_payload: MAX_PAYLOAD,
            store: 0,
            credit: CREDIT,
            subscribers: MAX_FANOUT as u8,
            streams: 0,
            for_neighbors: 0,
            forget_after: Some(FORGET_AFTER),
            young: 0,
        };
        settings.store = (STORE / settings.part()) as u32;
        settings.streams =
            if is_guest { 1 } else { u32::from(ORIGINS).min(settings.store / 2) as u16 };
        settings.for_neighbors = settings.streams / 5;
        settings
    }

    /// The settings of the proof that messages have arrived.
    fn reach(&self) -> reach::Settings {
        reach::Settings {
            tick: TICK,
            period: self.period,
            at_once: 256,
            asked: u32::MAX,
            messages: FOLLOWED,
            origins: ORIGINS,
            silence: Millionths::ZERO,
            keys: u32::MAX,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv6Addr, SocketAddr};

    use rumormill::Epoch;
    use rumormill::protocols::cyclon::Entry;
    use rumormill::stacks::standard::Message;
    use rumormill::stacks::{crowd, provider};
    use rumormill::wire::{DEFAULT_MAX_DATAGRAM, Header, Label, MAX_LABEL, encode_frame};

    use super::*;

    fn ways(max_datagram: usize) -> Ways {
        Ways {
            neighbors: Neighbors::Guest,
            margin: 4 * 64,
            upkeep: Ticks(1000),
            period: Ticks(500),
            hot: const { NonZeroU16::new(10).unwrap() },
            max_datagram,
        }
    }

    fn longest_shuffle(length: u8) -> usize {
        let last = SocketAddr::from((Ipv6Addr::from_bits(u128::MAX), u16::MAX));
        let entry = Entry { peer: SocketPeer::new(last, Epoch::LAST), age: u8::MAX };
        let entries = std::iter::repeat_n(entry, length.into()).collect();
        let shuffle = cyclon::Message::Shuffle { number: u16::MAX, entries };
        let label = Label::new(&"x".repeat(MAX_LABEL)).expect("a long label");
        let header = Header { label, from: Epoch::LAST, to: Epoch::LAST };
        let shuffle = crowd::Message::Overlay(overlay::Message::Shuffle(shuffle));
        let mut frame = Vec::new();
        let message = Message::Neighbors(provider::Message::Overlay(shuffle));
        encode_frame(&header, &message, &mut frame);
        frame.len()
    }

    #[test]
    fn shuffles_fit_into_the_smallest_datagrams_and_have_their_full_length_in_usual_ones() {
        let length = |max_datagram| ways(max_datagram).overlay(20).shuffle.length;
        for max_datagram in MIN_DATAGRAM..=DEFAULT_MAX_DATAGRAM {
            assert!(longest_shuffle(length(max_datagram)) <= max_datagram, "{max_datagram}");
        }
        assert!(length(MIN_DATAGRAM) > 1);
        assert_eq!(length(DEFAULT_MAX_DATAGRAM), 8);
    }

    #[test]
    fn the_smallest_datagrams_hold_the_messages_of_the_list_and_usual_ones_the_longest_profiles() {
        let settings = |max_datagram| ways(max_datagram).membership(Preset::Local);
        assert!(settings(MIN_DATAGRAM).max_message as usize >= membership::MIN_MESSAGE);
        assert_eq!(settings(DEFAULT_MAX_DATAGRAM).longest_profile(), membership::MAX_PROFILE);
    }

    #[test]
    fn the_times_of_the_list_follow_its_period() {
        let ways = Ways { upkeep: Ticks(50), ..ways(DEFAULT_MAX_DATAGRAM) };
        let settings = ways.membership(Preset::Local);
        assert_eq!((settings.time_out, settings.beat), (Ticks(25), Ticks(10)));
    }
}

//! Builds the protocol stack from a [`Config`], and derives the settings of each layer.
//!
//! An *overlay* is a cluster whose nodes know only a few neighbours (a *partial view*) instead of
//! all members. A *client* uses a cluster without becoming a member.

use alloc::vec::Vec;
use core::time::Duration;

use rumormill_contract::reach::Millionths;
use rumormill_contract::util::budget;
use rumormill_contract::wire::{DEFAULT_MAX_DATAGRAM, MAX_OVERHEAD};
use rumormill_contract::{Epoch, MAX_FANOUT, Neighborhood, Node, Peer, Ticks};
use rumormill_protocols::protocols::averaging::counts_within;
use rumormill_protocols::protocols::currency::{self, synchronization};
use rumormill_protocols::protocols::lifecycle::{self, Role, Trust, history};
use rumormill_protocols::protocols::membership::guest::Guest;
use rumormill_protocols::protocols::membership::{self, Membership, Profile};
use rumormill_protocols::protocols::rendezvous::Rendezvous;
use rumormill_protocols::protocols::search::{self, Search};
use rumormill_protocols::protocols::{
    collecting, cyclon, gauges, map, queries, reach, streams, topics,
};
use rumormill_protocols::stacks::delivery::Delivery;
use rumormill_protocols::stacks::overlay::{self, Overlay};
use rumormill_protocols::stacks::partial_view::PartialView;
use rumormill_protocols::stacks::provider::Provider;
use rumormill_protocols::stacks::size_estimator::{self, SizeEstimator};
use rumormill_protocols::stacks::standard::Standard;

use super::{Config, ConfigError, MAX_MEMBERS, OverlayConfig, Preset, RETENTION, millionths};

/// The length of a tick, the time unit of the protocols.
pub(crate) const TICK: Duration = Duration::from_millis(1);

/// How long short messages are batched, and acknowledgements delayed. The delay is too short to
/// notice in interactive use.
pub(crate) const BATCHING_DELAY: Duration = Duration::from_millis(10);

/// The maximum number of bytes that the protocol stacks add to a layer's message.
const STACK_OVERHEAD: usize = 4;

/// The broadcast store keeps messages for retransmission. It may grow by this factor while some
/// member still lacks them. By default, the store then holds 24 messages of the maximum size.
const STORE_FACTOR: u32 = 3;

/// The largest cluster for which an overlay's size estimate keeps its stated confidence.
const LARGEST_OVERLAY: u32 = 1_000_000;

impl Preset {
    pub(super) fn membership(self) -> membership::Settings {
        match self {
            Self::OneHost => membership::Settings::one_host(),
            Self::Local => membership::Settings::local_network(),
            Self::Wide => membership::Settings::wide_area(),
        }
    }
}

/// The most broadcast data of one origin that is in flight on a long path, in bytes.
const LONG_PATH_CREDIT: usize = 2 << 20;

/// Builds the protocol stack of a node without its paths and services, for simulations and
/// benchmarks.
///
/// # Errors
/// If a setting is [invalid](Config::validate).
pub fn standard_stack<P: Peer>(
    config: &Config,
    me: P,
    seeds: impl IntoIterator<Item = P>,
) -> Result<Node<P, Standard<P>>, ConfigError> {
    config.validate()?;
    Ok(config.node_with(config.profile()?, config.streams(), me, seeds))
}

/// These methods expose the settings of each layer, for simulations, benchmarks and stacks of your
/// own. A tick is a millisecond.
/// The settings that a [`Config`] gives to the machines. They are a trait that the facade does not export, so that
/// they are no part of the public API.
pub trait MachineSettings {
    /// The settings of membership.
    fn membership(&self) -> membership::Settings;

    /// The settings of broadcast.
    fn streams(&self) -> streams::Settings;

    /// The settings of confirmations.
    fn reach(&self) -> reach::Settings;

    /// The settings of the map. Replicas compare digests only in every second gossip interval. This
    /// keeps the total traffic of an idle node at five datagrams a second.
    fn map(&self) -> map::Settings;

    /// The settings of topics.
    fn topics(&self) -> topics::Settings;

    /// The settings of queries.
    fn queries(&self) -> queries::Settings;

    /// The settings of gauges. When statistics are collected, a member that does not answer is
    /// bypassed after a little more than a probe interval.
    fn gauges(&self) -> gauges::Settings;

    /// The settings of search.
    fn search(&self) -> search::Settings;

    /// The settings of the size estimator of an overlay.
    fn census(&self) -> size_estimator::Settings;
}

impl MachineSettings for Config {
    fn membership(&self) -> membership::Settings {
        let preset = self.preset.membership();
        let period = self.probe_ticks();
        let scaled = |time: Ticks| {
            let time = u64::from(time.0) * u64::from(period.0) / u64::from(preset.period.0);
            ticks(Duration::from_millis(time))
        };
        membership::Settings {
            period,
            time_out: scaled(preset.time_out),
            beat: scaled(preset.beat),
            // The upper half of the probe sequence numbers is reserved for roll calls, which probe
            // members outside of the membership protocol.
            numbers: 1 << 15,
            // Even with a shortened retention, a departure stays on record for the default time, so
            // that stale gossip cannot bring the member back.
            remember: self.retained_intervals().max(RETENTION).try_into().unwrap_or(u16::MAX),
            max_message: self.max_message() as u32,
            ..preset
        }
    }

    fn streams(&self) -> streams::Settings {
        let period = ticks(self.gossip_interval);
        let excess = if self.short_segments {
            self.max_datagram.saturating_sub(DEFAULT_MAX_DATAGRAM)
        } else {
            0
        };
        let mut settings = streams::Settings {
            margin: libm::ceil(self.fanout_margin * 64.0) as i16,
            tick: ticks(BATCHING_DELAY),
            period,
            patience: self.stall_timeout_in(period),
            max_message: (self.max_message() - excess) as u32,
            max_payload: self.limits().message as u32,
            store: 0,
            credit: self.limits().credit,
            subscribers: MAX_FANOUT as u8,
            streams: 1,
            for_neighbors: 0,
            forget_after: Some(self.limits.forget_after),
            young: 0,
        };
        let factor = if self.overlay.is_some() { 1 } else { STORE_FACTOR };
        settings.store = factor * (self.limits.store / settings.part()) as u32;
        let segments =
            self.budget().cap(budget::STORE, usize::MAX) / (self.max_datagram - excess).max(1);
        let is_small = segments < settings.store as usize;
        if is_small {
            settings.store = segments as u32;
        }
        // A stream is the sequence of broadcasts from one sender, its origin. A client normally
        // tracks only its own stream. In an overlay, however, clients are neighbours of other
        // nodes, and need slots for other streams too.
        if !self.client || self.overlay.is_some() {
            // Each tracked origin takes a stream slot. Normally a fifth of the slots is reserved
            // for neighbours. A small store has few slots, so it reserves half of them.
            let (slots, reserve) =
                if is_small { (settings.store * 3 / 4, 2) } else { (settings.store / 2, 5) };
            settings.streams = u32::from(self.limits().origins).min(slots) as u16;
            settings.for_neighbors = settings.streams / reserve;
        }
        settings
    }

    fn reach(&self) -> reach::Settings {
        reach::Settings {
            tick: ticks(BATCHING_DELAY),
            period: ticks(self.gossip_interval),
            at_once: 256,
            asked: u32::MAX,
            messages: self.limits().confirmations_with_reserve(),
            origins: self.limits().origins,
            silence: Millionths::ZERO,
            keys: u32::MAX,
        }
    }

    fn map(&self) -> map::Settings {
        let period = ticks(self.gossip_interval.saturating_mul(2));
        let mut settings = map::Settings::every(period);
        if let Some(overlay) = self.overlay {
            let fanout = libm::log(overlay.initial_size.into()) + self.fanout_margin;
            settings.spread = map::Spread::Rumor { fanout: (libm::ceil(fanout) as u8).max(1) };
        }
        settings.timeout = self.stall_timeout_in(period);
        settings.batch = self.limits().batch;
        settings.children = self.map_fanout;
        settings.capacity = self.budget().cap(budget::MAP, self.map_capacity);
        settings.intervals = self.budget().cap(budget::INTERVALS, settings.intervals);
        settings.tombstones = self.limits().tombstones;
        settings.retention = ticks(self.limits.retention);
        settings
    }

    fn topics(&self) -> topics::Settings {
        let mut settings = topics::Settings::every(ticks(self.gossip_interval));
        settings.patience = self.stall_timeout_in(settings.period);
        for size in [&mut settings.window, &mut settings.backlog, &mut settings.capacity] {
            *size >>= self.limits.shrink_services;
        }
        settings.fanout = (settings.fanout >> self.limits.shrink_services).max(1);
        settings.window = self.budget().cap(budget::BACKLOG, settings.window);
        settings.backlog = self.budget().cap(budget::BACKLOG, settings.backlog);
        settings.capacity = self.budget().cap(budget::INBOX, settings.capacity);
        settings.total = self.subscription_capacity >> self.limits.shrink_services;
        settings.allowance =
            self.budget().cap(budget::ALLOWANCE, self.lag_allowance >> self.limits.shrink_services);
        settings
    }

    fn queries(&self) -> queries::Settings {
        let mut settings =
            queries::Settings::every(ticks(BATCHING_DELAY), ticks(self.gossip_interval));
        for count in [&mut settings.burst, &mut settings.queries] {
            *count >>= self.limits.shrink_services;
        }
        for size in [&mut settings.budget, &mut settings.store] {
            *size = self.budget().cap(budget::QUEUE, *size >> self.limits.shrink_services);
        }
        settings.queries = self.budget().cap(budget::REQUESTS, settings.queries);
        settings
    }

    fn gauges(&self) -> gauges::Settings {
        gauges::Settings::every(ticks(self.probe_interval() / 4))
    }

    fn search(&self) -> search::Settings {
        let mut settings = search::Settings::over(
            self.view().min(*OverlayConfig::VIEWS.end()),
            self.probe_ticks(),
        );
        settings.carried = self.budget().cap(budget::REQUESTS, settings.carried);
        settings
    }

    fn census(&self) -> size_estimator::Settings {
        let mut settings = size_estimator::Settings::every(self.probe_ticks(), LARGEST_OVERLAY);
        let counts = &mut settings.averaging.counts;
        *counts = counts_within(self.max_message()).min(*counts);
        settings
    }
}

impl Config {
    pub(crate) fn node_with<P: Peer>(
        &self,
        profile: Profile,
        streams: streams::Settings,
        me: P,
        seeds: impl IntoIterator<Item = P>,
    ) -> Node<P, Standard<P>> {
        let provider = match self.overlay {
            Some(overlay) => {
                Provider::Overlay(self.overlay_stack(overlay, seeds.into_iter().collect()))
            }
            None if self.client => Provider::Guest(Guest::new(self.probe_ticks(), seeds)),
            None => Provider::List(Membership::new(self.membership(), profile, seeds)),
        };
        let mut delivery = Delivery::new(streams, self.reach());
        if self.overlay.is_none() {
            let cache = self.streams().store / STORE_FACTOR;
            delivery.streams = delivery.streams.with_stability(cache).steady(self.skip_lagging);
        }
        let machine = Standard::new(provider, delivery, Search::new(self.search()));
        Node::new(Neighborhood::new(me, self.view()), machine)
    }

    /// The settings of broadcast, with enough credit for long paths. The transport limits how much
    /// of that credit is used.
    pub(crate) fn streams_on_paths(&self) -> streams::Settings {
        let mut settings = self.streams();
        let may_widen = self.overlay.is_none() && !self.budget().is_limited();
        if may_widen && settings.credit == streams::BASIC_CREDIT {
            let segments = LONG_PATH_CREDIT / settings.part().max(DEFAULT_MAX_DATAGRAM);
            settings.credit = settings.credit.max(segments as u16);
        }
        settings
    }

    /// The settings for joining and leaving the cluster.
    pub(crate) fn lifecycle(&self, trust: Trust, epoch: Epoch) -> lifecycle::Settings {
        let period = self.probe_interval();
        let backoff = u32::from(self.membership().pause);
        lifecycle::Settings {
            role: match self.overlay {
                Some(_) => Role::Overlay,
                None if self.client => Role::Client(trust),
                None => Role::Member,
            },
            name: self.name.clone(),
            expected_size: self.expected_size,
            started: epoch.0,
            startup: ticks(period * (backoff + 1)),
            founding: Some(lifecycle::FOUNDING_INTERVALS),
            seed_retry: ticks(period * backoff.saturating_sub(1)),
            // The search for members known before a restart is long enough for several attempts,
            // but shorter than the default join timeout.
            search: ticks(Duration::from_secs(5)),
            // This retention equals the time for which a failed member stays on the member list.
            retention: ticks(period * self.membership().remember.into()),
            // Together, the attempts leave time for a handshake at the longest round trip of any
            // preset.
            retry: ticks(period / 10),
            attempts: 20,
            flush_delay: ticks(2 * BATCHING_DELAY),
            // A leaving node *flushes*: it asks the members to acknowledge its messages. Frequent
            // retries allow several attempts even if the timeout for leaving is short.
            flush_retry: ticks(Duration::from_millis(100)),
            flush_attempts: 5,
            // A leaving node may need handshakes to announce its departure. Even a distant node
            // answers within this time, allowing for a lost datagram.
            linger: ticks(Duration::from_millis(400)),
        }
    }

    /// The settings that decide whether the replica of the map is current.
    pub(crate) fn currency(&self) -> currency::Settings {
        let interval = self.gossip_interval;
        let round = interval.min(Duration::from_millis(500)) / 2;
        let retry = interval / 2;
        let rounds = |time: Duration| time.as_nanos().div_ceil(round.as_nanos()).min(60_000) as u16;
        currency::Settings {
            synchronization: synchronization::Settings {
                retry: ticks(self.probe_interval() / 10),
                period: self.probe_ticks(),
                timeout: ticks(self.stall_timeout),
            },
            round: ticks(round),
            // A slow writer polls within four intervals, which excuses its writes. One round is added,
            // since a debt can arise just before the end of a round.
            grace: rounds((interval * 4).max(Duration::from_secs(2))) + 1,
            // A poll declares writes due that are two intervals old. They get a further second by default.
            grace_after_poll: 5,
            // A node exchanges about one digest in each interval.
            search: rounds(interval * 20),
            retry: ticks(retry),
            reviews: 10,
            surveys: 8,
            // A guess. Each writer adds a datagram to each survey of a member.
            recent_writers: 4,
            // A value of the maximum size takes two minutes at 70 kbit/s.
            stalled_surveys: (Duration::from_secs(120).as_nanos() / retry.as_nanos()) as u32 + 1,
        }
    }

    /// The settings for updates that linger.
    pub(crate) fn collecting(&self) -> collecting::Settings {
        collecting::Settings {
            linger: ticks(self.linger),
            // A batch of this many short updates fills dozens of datagrams, so more company saves nothing.
            capacity: 512,
            // Batches are light, so few hops matter more than few copies. Two hops reach 90 members.
            fanout: self.map_fanout.saturating_mul(self.map_fanout),
        }
    }

    /// The settings for skipping the broadcasts that were sent before the node joined. All rounds
    /// of requests together take one probe interval.
    pub(crate) fn history(&self) -> history::Settings {
        let retry = ticks(self.probe_interval() / 10);
        history::Settings { retry, rounds: 10, origins: self.limits().origins }
    }

    /// The stall timeout as a number of periods, rounded up, and at most 255.
    fn stall_timeout_in(&self, period: Ticks) -> u8 {
        self.stall_timeout.as_millis().div_ceil(period.0.into()).try_into().unwrap_or(u8::MAX)
    }

    /// How long a sender's messages remain on offer to other nodes after it has stopped sending.
    pub(crate) fn retention(&self) -> Duration {
        self.gossip_interval * u32::from(self.limits.forget_after / 2)
    }

    fn overlay_stack<P: Peer>(&self, overlay: OverlayConfig, seeds: Vec<P>) -> PartialView<P> {
        let census = match self.client {
            true => SizeEstimator::aside(self.census()),
            false => SizeEstimator::new(self.census(), millionths(self.value)),
        };
        let rendezvous = Rendezvous::new(self.probe_ticks(), seeds.iter().copied());
        let view = Overlay::new(self.partial_view(overlay.view), seeds);
        PartialView::new(overlay.initial_size, view, census, rendezvous)
    }

    /// The settings of the partial view, with shuffles shortened to fit into a datagram.
    fn partial_view(&self, view: u32) -> overlay::Settings {
        let mut settings = overlay::Settings::keeping(view, self.probe_ticks());
        let length = &mut settings.shuffle.length;
        *length = cyclon::entries_within(self.max_message()).min(*length);
        settings
    }

    fn view(&self) -> u32 {
        self.overlay.map_or(MAX_MEMBERS, |overlay| overlay.view)
    }

    fn probe_ticks(&self) -> Ticks {
        ticks(self.probe_interval())
    }

    /// The longest message of a layer, in bytes.
    fn max_message(&self) -> usize {
        self.max_datagram.saturating_sub(MAX_OVERHEAD + STACK_OVERHEAD)
    }
}

pub(crate) fn ticks(time: Duration) -> Ticks {
    Ticks(time.as_millis().try_into().unwrap_or(u32::MAX).max(1))
}

#[cfg(test)]
mod tests {
    use core::net::{Ipv6Addr, SocketAddr};

    use rumormill_contract::wire::{DEFAULT_MAX_DATAGRAM, Header, Label, MAX_LABEL, encode_frame};
    use rumormill_contract::{Epoch, SocketPeer};
    use rumormill_protocols::protocols::cyclon::Entry;
    use rumormill_protocols::stacks::standard::Message;
    use rumormill_protocols::stacks::{partial_view, provider};

    use super::*;

    const MIN_DATAGRAM: usize = *Config::DATAGRAMS.start();

    fn config(max_datagram: usize) -> Config {
        Config { max_datagram, ..Config::default() }
    }

    fn longest_shuffle(length: u8) -> usize {
        let last = SocketAddr::from((Ipv6Addr::from_bits(u128::MAX), u16::MAX));
        let entry = Entry { peer: SocketPeer::new(last, Epoch::LAST), age: u8::MAX };
        let entries = core::iter::repeat_n(entry, length.into()).collect();
        let shuffle = cyclon::Message::Shuffle { number: u16::MAX, entries };
        let label = Label::new(&"x".repeat(MAX_LABEL)).expect("a long label");
        let header = Header { label, from: Epoch::LAST, to: Epoch::LAST };
        let shuffle = partial_view::Message::Overlay(overlay::Message::Shuffle(shuffle));
        let mut frame = Vec::new();
        let message = Message::Neighbors(provider::Message::Overlay(shuffle.into()));
        encode_frame(&header, &message, &mut frame);
        frame.len()
    }

    #[test]
    fn shuffles_fit_into_the_smallest_datagrams_and_have_their_full_length_in_usual_ones() {
        let length = |max_datagram| config(max_datagram).partial_view(20).shuffle.length;
        for max_datagram in MIN_DATAGRAM..=DEFAULT_MAX_DATAGRAM {
            assert!(longest_shuffle(length(max_datagram)) <= max_datagram, "{max_datagram}");
        }
        assert!(length(MIN_DATAGRAM) > 1);
        assert_eq!(length(DEFAULT_MAX_DATAGRAM), 8);
    }

    #[test]
    fn the_smallest_datagrams_hold_the_messages_of_the_list_and_usual_ones_the_longest_profiles() {
        let settings = |max_datagram| config(max_datagram).membership();
        assert!(settings(MIN_DATAGRAM).max_message as usize >= membership::MIN_MESSAGE);
        assert_eq!(settings(DEFAULT_MAX_DATAGRAM).longest_profile(), membership::MAX_PROFILE);
    }

    #[test]
    fn the_times_of_the_list_follow_its_period() {
        let config = Config { probe_interval: Some(50 * TICK), ..Config::default() };
        let settings = config.membership();
        assert_eq!((settings.time_out, settings.beat), (Ticks(25), Ticks(10)));
    }
}

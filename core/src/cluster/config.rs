//! The settings of a node, and their validation.

pub mod duration;
pub mod layers;
mod limits;

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::ops::RangeInclusive;
use core::time::Duration;

use rumormill_contract::MAX_MEMBERS;
use rumormill_contract::record::DEFAULT_MAX_STATE;
use rumormill_contract::util::budget::{self, MemoryBudget};
use rumormill_contract::wire::{DEFAULT_MAX_DATAGRAM, Label, LabelTooLong};
use rumormill_protocols::driver::MAX_DATAGRAM;
use rumormill_protocols::protocols::fanout::FANOUT;
use rumormill_protocols::protocols::membership::{BadProfile, Profile};
use rumormill_protocols::protocols::topics::{ALLOWANCE, TOTAL};
use serde::{Deserialize, Serialize};

use super::{Encryption, ForwardSecrecy, release};
use crate::cluster::config::layers::MachineSettings;

pub(super) use layers::{TICK, ticks};
pub use limits::Limits;

/// The longest message, in bytes.
pub const MAX_MESSAGE: usize = 1 << 20;

/// The default [retention](Config::member_retention), in probe intervals.
const RETENTION: u32 = 7200;

/// The default retention under a [scheduler](Config::scheduler).
const SCHEDULED_RETENTION: Duration = Duration::from_secs(120);

/// The allowed retentions, in probe intervals. A retention must exceed the longest suspicion
/// timeout of any preset, which is 40 intervals. It must also fit into the member list's 16-bit
/// counter.
const RETENTIONS: RangeInclusive<u32> = 60..=65_535;

/// The tag that carries [`Config::value`], unless it is 0.
pub(super) const VALUE_TAG: &str = "value";

/// The tag that carries a [`Config::max_datagram`] above the default. A node of 0.1.7 reports a
/// mismatch if this tag is missing.
const MAX_DATAGRAM_TAG: &str = "max-datagram";

/// The settings of a node. The defaults are those of `rumormill run`.
///
/// `label`, `max_datagram` and the presence of `overlay` must be the same on all nodes: the
/// handshake fails otherwise, and names the setting. Everything else may differ. However, the node with the
/// smallest `map_capacity` is the first to run out of space, the shortest `member_retention` applies to the
/// whole cluster, and `encryption` and `forward_secrecy` must be changed in stages.
///
/// With serde, every field is optional, and a duration is a text such as `"500ms"` or `"1.5s"`.
///
/// ```
/// # use rumormill_core as rumormill;
/// use rumormill::cluster::{Config, Preset};
///
/// let mut config = Config::from(Preset::Wide);
/// config.label = "shop".into();
/// assert!(config.validate().is_ok());
/// ```
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Config {
    /// The name of the cluster, at most 32 bytes. Default: `rumormill`.
    pub label: String,
    /// The label of another cluster, whose stored map this node may take over. The node keeps the
    /// entries, stores them under its own label, and drops the remembered members. Use this to
    /// start a separate cluster from a copied data directory. Default: none.
    ///
    /// The setting has no effect once the map has the node's own label. The states of durable
    /// protocols stay as they are.
    pub adopt_data_from: Option<String>,
    /// How a node that has a key uses it. Default: it requires encryption.
    pub encryption: Encryption,
    /// Whether a node that has a key uses the Noise key exchange. Default: with each peer that offers it.
    pub forward_secrecy: ForwardSecrecy,
    /// The name of this node on the member list. Default: none.
    pub name: String,
    /// The tags of this node. Together with the name they take at most 200 bytes.
    ///
    /// The node uses the bytes that remain to announce its release and its zone, so keep name, tags
    /// and zone within 160 bytes. A member that announces no release takes part in every service,
    /// but goes without large batches, relaying and MTU discovery.
    ///
    /// Tags spread by the gossip of the failure detector, so they do not suit values that change
    /// often. If each of 100 members changes a tag every 5 s, a node sends twelve times the payload
    /// of all changes, and a change takes up to 11 s
    /// (`cargo bench -p rumormill-benches --bench announce`).
    pub tags: BTreeMap<String, String>,
    /// The availability zone, rack or site of this node: up to 63 letters, digits, `-`, `_` and
    /// `.`. Default: none.
    ///
    /// Broadcasts, topics and the map send only one copy of their bulk traffic into each other zone.
    /// Nodes without a zone count as one zone. Zones are announced on the member list, so an overlay
    /// has none. The zone always fits there if name, tags and zone together take at most 160 bytes.
    pub zone: String,
    /// What this node contributes to the cluster's [`Aggregate`](super::Aggregate). Default: 0.
    pub value: f64,
    /// The kind of network, which sets the timeouts of failure detection.
    pub preset: Preset,
    /// How often the node probes a member. The preset's other timeouts scale with it. Default: that
    /// of the preset. In an overlay, a node with a longer interval than the others gets no size
    /// estimate.
    ///
    /// The following times hold for the default preset. On average, a crashed member is probed
    /// within one interval. Among `n` members, it is declared failed 5 + ⌊log₄ `n`⌋ intervals after
    /// that probe. A member that pauses for less than 4 + ⌊log₄ `n`⌋ intervals is not declared
    /// failed. So a longer interval tolerates longer pauses, but detects crashes later.
    ///
    /// When many members fail at once, detection takes 10 to 20 intervals among 512 members, and
    /// about 10 more for each further 512. It takes up to 40 intervals when about half of the
    /// members fail, and up to 60 on a node that hears from no member at all. A node that joins
    /// meanwhile copies a list with the crashed members, and has to detect them, too.
    #[serde(with = "duration::optional")]
    pub probe_interval: Option<Duration>,
    /// How often the node compares message digests with a neighbour. Default: 500 ms.
    #[serde(with = "duration")]
    pub gossip_interval: Duration,
    /// How long a sender waits for a member that does not answer or read. A receiver also looks for
    /// a missing message for this long. The time is rounded up to whole gossip intervals, and
    /// capped at 255 of them. Default: 5 s.
    #[serde(with = "duration")]
    pub stall_timeout: Duration,
    /// A node's first broadcast is flooded with a fanout of `ln N + fanout_margin`, where `N` is
    /// the cluster size. Default: 4.
    pub fanout_margin: f64,
    /// The largest datagram in bytes. Encryption adds another 32 bytes. Default: 1200. The tokio
    /// adapter's `Cluster` uses a larger default over TCP. Bulk data may travel in larger datagrams;
    /// see [`mtu_discovery`](Self::mtu_discovery).
    pub max_datagram: usize,
    /// How many members the cluster should have. A confirmation by all members then needs a member
    /// list of at least this size. A confirmation by the live members needs a majority of this
    /// size. A client uses its seed's setting. Default: none.
    pub expected_size: Option<u32>,
    /// How long failed and departed members stay on the member list: 60 to 65,535 probe intervals.
    /// Default: 7,200, or two minutes with a [`scheduler`](Self::scheduler).
    ///
    /// A value below the default has two further effects. The retention timer runs only while the
    /// node sees a majority. When the timer expires, the member is
    /// [forgotten](super::Endpoint::forget) on all nodes.
    ///
    /// With any value, failed members expire only on a node whose live members are a majority: of
    /// its list, or of the most members that were live at once. So the smaller side of a partition
    /// never takes itself for the cluster, unless members start on that side.
    /// [`Scheduler::PartialSeeds`] is the exception. Members are dropped earlier if the list is
    /// full, and new members need their slots.
    ///
    /// A node that joins learns how long ago each member failed or left, so members expire at about
    /// the same time on all nodes. Two timers begin anew at a restart: that of a shortened
    /// retention, and that of the members which only the data directory remembers.
    ///
    /// Nodes keep probing the failed members on their lists, so a partition heals by itself. Once
    /// both sides have dropped each other, it heals only if they share a seed.
    #[serde(with = "duration::optional")]
    pub member_retention: Option<Duration>,
    /// Declares that a scheduler replaces crashed members under new names. Each member that joins under
    /// a new name then makes the cluster [forget](super::Endpoint::forget) one failed member, provided
    /// that a majority answers the new member. Give all members the same value. Default: a failed
    /// member counts until its retention ends.
    ///
    /// **The premise is that a replaced member is really gone.** If it was only cut off, it misses
    /// messages that were confirmed as having reached all members. It rejoins when it is reachable
    /// again.
    ///
    /// - The new member may join before the failure is declared. It never replaces a member from
    ///   which it has heard since its join.
    /// - The majority includes the new member, and refers to `expected_size` if that is larger than
    ///   the member list. One partition therefore leaves at most one side with a majority, unless
    ///   members join on the smaller side.
    /// - A member that restarts under its name, or takes the address of another member, replaces
    ///   only the earlier process.
    ///
    /// **A fast crash loop can cost a small cluster its majority.** A new member acts only once it
    /// has joined, which takes about two probe intervals, and the crash is detected, which takes
    /// about ten. If the new member crashes sooner, both count as failed. So let the scheduler wait
    /// 15 probe intervals before it starts a replacement. If it cannot, set
    /// [`scheduler`](Self::scheduler).
    pub replace_crashed: bool,
    /// Declares that a scheduler starts and stops the members, and that none returns with its disk. The
    /// cluster then recovers by itself when crashed members have taken its majority away. Give all members
    /// the same value. Default: none.
    ///
    /// Either value implies [`replace_crashed`](Self::replace_crashed), and changes the default of
    /// [`member_retention`](Self::member_retention) to two minutes, or to 60 probe intervals if that is
    /// longer. The setting has no effect on a client, or in an overlay.
    pub scheduler: Option<Scheduler>,
    /// Keep a partial view instead of the member list. Names, tags and confirmations need the list.
    pub overlay: Option<OverlayConfig>,
    /// Use the cluster briefly without becoming a member. A client copies the member list once, can
    /// send and search, and is not counted. A member keeps paths to at most 10,000 peers, so after
    /// thousands of clients within 30 s, a new client waits until an idle path expires.
    pub client: bool,
    /// The size in bytes beyond which the [map](super::map) refuses writes. An entry counts with its
    /// key, its value and 160 bytes, which is about the memory that it takes. It should be the same on
    /// all nodes. There is no quota for a writer or a prefix. Default: 512 MiB.
    ///
    /// At its capacity, the map still accepts deletes, and writes that do not enlarge it. Each
    /// writer checks only its own replica, so concurrent writes can take the map over its capacity.
    /// A replica therefore accepts the writes of other nodes until it is 25 % above its capacity.
    /// Beyond that, the replica is stale, with the cause `full`. It warns, keeps its old versions,
    /// and does not acknowledge the writes that it lacks.
    pub map_capacity: u64,
    /// Start without the broadcasts that were sent before the node had joined. They are neither
    /// delivered nor reported as missed, and no confirmation counts the node for them. A message that
    /// is sent once the node is [ready](super::Endpoint::readiness) is never
    /// skipped. Default: the node gets the earlier messages that are still stored.
    ///
    /// The node asks the members which messages are old. It delivers a sender's old messages anyway
    /// if the replies are lost, or if the clocks say that the sender has started after this node. A
    /// node without seeds waits six probe intervals for a member to ask, unless its expected size
    /// is 1. If it stays alone, it skips nothing.
    pub skip_history: bool,
    /// Let this node's broadcasts skip a minority of lagging members. These members get the
    /// messages that are still stored, and [`Missed`](super::Event::Missed) for the rest. The setting
    /// has no effect in an overlay. Default: the slowest member that keeps reading sets the pace.
    ///
    /// Shortly before 4 MiB of its messages are outstanding, the node skips the members that lack
    /// the most. It waits for them again once they have those messages. The stores hold about the
    /// latest 4 to 10 MiB. A node that sends at full speed goes at the pace of the faster half, so
    /// even a slightly slower member can miss messages.
    ///
    /// The node skips less than half of the cluster, so it never drops the only copy of a message.
    /// A confirmation never counts a skipped member for a message that the member lacks.
    pub skip_lagging: bool,
    /// A memory budget in bytes. An [`Endpoint`](super::Endpoint) sizes its buffers, its queues and
    /// its replica of the map to fit into it. The minimum is 128,000, which suffices for ten
    /// members and one busy sender at a time. To use all services at once, allow 256,000 for every
    /// ten members. Default: none.
    ///
    /// With a limit of up to 256,000, the node accepts broadcasts of 4,000 bytes, other messages of
    /// 8,000 bytes, and a map of 8,000 bytes. These sizes grow in proportion to a higher limit. The
    /// node misses data that does not fit, [reports](super::Warning::DoesNotFit) the loss, and
    /// never acknowledges that data. `docs/embed/platforms.md` lists the other limits, and the memory
    /// that is not counted.
    pub memory_limit: Option<usize>,
    /// How many bytes a subscriber of this node's [topics](super::topics) may fall behind the other
    /// subscribers before the node waits for it. For all subscribers together, the node keeps at
    /// most four times this amount. With a `memory_limit`, the allowance is at most a 128th of that
    /// limit. Default: 8 MiB.
    ///
    /// Publications that may be dropped have a separate allowance of the same size. A subscription
    /// of this node may also fall this far behind the node's other subscriptions.
    ///
    /// A publisher grants the allowance only while at least half of its other recent subscribers
    /// keep up, on whatever topic. It does so at its next gossip interval, so the other subscribers
    /// can wait for that long. Each node uses its own setting.
    pub lag_allowance: u64,
    /// The limit on the unread messages of all subscriptions, in bytes, at least 1 MiB. A payload
    /// counts once, however many subscriptions hold it. Default: 128 MiB.
    ///
    /// From seven eighths of the limit on, subscriptions pause their publishers sooner, and stalled
    /// subscriptions miss new messages. Messages that are in flight when a pause begins are accepted
    /// even beyond the limit.
    ///
    /// The last eighth is a reserve, of which each subscription gets an equal share. While only the
    /// reserve is left, the node grants its subscriptions no lag allowance, and a stalled
    /// subscription with `Overflow::Drop` shrinks to its share.
    pub subscription_capacity: u64,
    /// The maximum size of each [durable](rumormill_contract::Durable) protocol's stored state, from 1 KiB to 256 MiB. The node warns at
    /// three quarters of it, and stops a protocol that exceeds it. Each commit writes the whole state.
    /// Default: 1 MiB.
    pub max_protocol_state: u64,
    /// The names of the [hosted protocols](super::hosting) on which readiness depends. The node is not ready once one of
    /// them has stopped. Default: none.
    pub required_protocols: Vec<String>,
    /// The interval between batches of publications to ten or more subscribers, up to 1 s. Messages
    /// are delayed by at most this long, so that they can be relayed together. Zero turns pacing
    /// off. Default: 10 ms.
    ///
    /// Pacing begins after four batches in quick succession, and also delays this node's own
    /// subscriptions. Confirmed messages and messages over 16 KiB are never paced. An occasional
    /// message on another topic waits only if one subscription matches both that message and the
    /// paced stream.
    #[serde(with = "duration")]
    pub pacing_interval: Duration,
    /// How long this node's broadcasts and writes to the map may wait for those of other members, so that
    /// they share datagrams. At most one `gossip_interval`. Default: zero, which sends them at once.
    ///
    /// Set this if many members each send a little, such as their load every second. 100 ms is a good
    /// start. A confirmed message or write does not wait, and neither does a node that sends more than
    /// 4 KiB in a gossip interval. The setting has no effect on topics, with a `memory_limit`, on a
    /// client, or in an overlay.
    ///
    /// Nodes may have different values, and the promises of broadcast and the map stay the same.
    /// However, an unconfirmed write of a `Cluster` returns at once, without waiting for another
    /// member or the disk. A crash can therefore lose that write.
    ///
    /// - A confirmed message, write or publication takes the node's lingering updates with it, and
    ///   so does a departure. Only earlier updates of the same kind are acknowledged, so a write
    ///   can still arrive after a confirmed message. If the order matters, confirm the write first.
    /// - Broadcasts and writes each have the quota of 4 KiB, in which an update counts 32 bytes
    ///   more than its length. After exceeding it, they linger again once they have stayed below it
    ///   for 20 intervals.
    /// - A query, a tag or an unconfirmed publication can overtake an update.
    /// - One member, the *collector*, gathers the updates. If it crashes, updates are about a
    ///   second late. If it is overloaded, they are up to 5 s late. Any member can become the
    ///   collector.
    /// - Members with a `memory_limit` get each update singly.
    /// - The metrics count a message as unconfirmed for some seconds after it has arrived, since
    ///   members acknowledge no single broadcast that lingers.
    #[serde(with = "duration")]
    pub linger: Duration,
    /// Whether the node discovers the MTU of each path with bulk data, and then sends that data in
    /// datagrams of up to 9,000 bytes. Both ends must take part. Default (`None`): on for a `Cluster`
    /// on a UDP socket under Linux, and off otherwise.
    ///
    /// If you turn this on for an [`Endpoint`](super::Endpoint), receive into a buffer of at least
    /// 9,000 bytes, and obey [`Transmit::dont_fragment`](rumormill_protocols::driver::Transmit::dont_fragment).
    ///
    /// The setting has no effect with a `memory_limit`, in an overlay, or if `max_datagram` is below
    /// its default.
    pub mtu_discovery: Option<bool>,
    #[doc(hidden)]
    #[serde(skip)]
    pub limits: Limits,
    /// To how many members a node sends the bulk writes of the map. The batches of updates that linger have
    /// the square of this fanout. Like `limits`, only for the stress test.
    #[doc(hidden)]
    #[serde(skip)]
    pub map_fanout: u8,
    /// Cuts broadcasts into segments for the default datagram size, even if `max_datagram` is
    /// larger. The retransmission store has one slot per segment, and larger segments would leave
    /// it fewer slots for messages and origins. The TCP driver sets this on all nodes.
    #[doc(hidden)]
    #[serde(skip)]
    pub short_segments: bool,
    /// Keeps `scheduler` from implying `replace_crashed`. The agent sets this for an explicit `false`.
    #[doc(hidden)]
    #[serde(skip)]
    pub keeps_crashed: bool,
}

/// The network between the nodes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Preset {
    /// All nodes on one host: a probe every 500 ms.
    OneHost,
    /// A local network: a probe every second.
    #[default]
    Local,
    /// Round trips of up to a second: a probe every two seconds.
    Wide,
}

/// What the seeds say about the processes that a [scheduler](Config::scheduler) runs.
///
/// With either value, a node still needs a majority of [`Config::expected_size`]. For reads, members
/// that have left are subtracted from that size. With `PartialSeeds`, a forgotten member is
/// subtracted only by the nodes that have started since it was forgotten.
///
/// A fast crash loop still costs a small cluster its majority while the loop lasts. Three healthy
/// members tolerate one crash every 10 s, but not one every 5 s.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Scheduler {
    /// The seeds list the advertised address of every process, and are at most 45 s out of date. A
    /// headless Service with `publishNotReadyAddresses` is such a list.
    ///
    /// A node forgets a failed member that the list lacks, once more than half of the list has answered
    /// that node since the failure. The driver of an [`Endpoint`](super::Endpoint) must answer
    /// [`Event::SeedsWanted`](super::Event::SeedsWanted).
    ///
    /// The members that answer must also be a majority of the cluster, or the whole list. The
    /// addresses of members that were forgotten earlier need not answer. A lost majority is then
    /// back within 120 s.
    ///
    /// **A lost majority stays lost while a listed process is silent**, since that looks exactly
    /// like a partition. The node's diagnostics name its address as a silent seed. A dead pod that
    /// stays listed is forgotten only under a majority: by its retention, or by a replacement.
    ///
    /// Two sides of a partition can still each have a majority if processes join on the smaller
    /// side, if the scheduler drops a process that still runs, or if a list is more than 45 s out
    /// of date. The node guards against incomplete lists as follows, which does not replace the
    /// premise:
    ///
    /// - It forgets a member only if it had known that member for 45 s when the lookup began. It
    ///   ignores a lookup that takes more than 45 s.
    /// - It forgets nobody if any lookup fails or is empty. That includes one name in a file, one
    ///   target of SRV records, and SRV records that came only over UDP.
    /// - It distrusts a list that lacks its own address, or that lacks a member which has been live
    ///   for 45 s. It then forgets nobody by the seeds until the lists have been complete for 45 s,
    ///   or that member has failed or left. It warns if the omission lasts for 45 s.
    ///
    /// A virtual seed does not count as a process. Neither do addresses of a family that no member
    /// advertises, so a dual-stack name works if all members advertise the same family. While a
    /// failed member remains, about one node of the cluster looks up the seeds in each probe
    /// interval.
    CompleteSeeds,
    /// The seeds may lack processes. The retention then runs even without a majority, so **a partition
    /// that outlasts the retention can leave two sides with a majority**.
    ///
    /// A paused node counts no time. A lone node counts time only if its `expected_size` is 1.
    ///
    /// A lost majority is back within the retention and a minute. Two sides later merge through a
    /// shared seed, and keep their writes and deletes.
    PartialSeeds,
}

/// The settings of a partial view.
///
/// An overlay estimates the cluster's size and the aggregate of the members' values by gossip, and
/// renews both about every fifty probe intervals. Its gauges appear only in each node's own status
/// and metrics.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct OverlayConfig {
    /// The number of neighbours. Default: 20.
    pub view: u32,
    /// The size that the node assumes until it has an estimate. Default: 1000.
    pub initial_size: u32,
}

/// An invalid setting.
#[derive(Clone, PartialEq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// A number or a duration is out of range.
    #[error("`{setting}` is out of range; choose {allowed}")]
    #[non_exhaustive]
    OutOfRange {
        /// The field of [`Config`].
        setting: &'static str,
        /// The allowed range.
        allowed: &'static str,
    },
    /// The label is too long.
    #[error(transparent)]
    Label(#[from] LabelTooLong),
    /// The name or a tag cannot be encoded.
    #[error(transparent)]
    Profile(#[from] BadProfile),
    /// The name or a tag contains a control character.
    #[error("{0:?} has a control character, such as a tab or a line break; remove it")]
    ControlCharacter(String),
    /// The node sets the tag with this key itself.
    #[error("the tag `{0}` is reserved; use the setting of that name, or another key")]
    ReservedTag(String),
    /// Name and tags do not fit into a datagram.
    #[error("name, tags and value take {length} bytes; at most {limit} fit with this max_datagram")]
    #[non_exhaustive]
    ProfileTooLong {
        /// The combined length of name and tags, in bytes.
        length: usize,
        /// The limit in bytes.
        limit: usize,
    },
    /// Name and tags leave no space for the zone.
    #[error(
        "the zone does not fit beside name and tags; shorten them or the zone by {excess} bytes"
    )]
    #[non_exhaustive]
    NoSpaceForZone {
        /// The bytes that are missing.
        excess: usize,
    },
}

impl Default for Config {
    fn default() -> Self {
        Preset::default().into()
    }
}

impl From<Preset> for Config {
    fn from(preset: Preset) -> Self {
        Self {
            label: "rumormill".into(),
            adopt_data_from: None,
            encryption: Encryption::Require,
            forward_secrecy: ForwardSecrecy::default(),
            name: String::new(),
            tags: BTreeMap::new(),
            zone: String::new(),
            value: 0.0,
            preset,
            probe_interval: None,
            gossip_interval: Duration::from_millis(500),
            stall_timeout: Duration::from_secs(5),
            fanout_margin: 4.0,
            max_datagram: DEFAULT_MAX_DATAGRAM,
            expected_size: None,
            member_retention: None,
            replace_crashed: false,
            scheduler: None,
            overlay: None,
            client: false,
            map_capacity: 512 << 20,
            skip_history: false,
            skip_lagging: false,
            memory_limit: None,
            lag_allowance: ALLOWANCE,
            subscription_capacity: TOTAL,
            max_protocol_state: DEFAULT_MAX_STATE,
            required_protocols: Vec::new(),
            pacing_interval: layers::BATCHING_DELAY,
            linger: Duration::ZERO,
            mtu_discovery: None,
            limits: Limits::default(),
            map_fanout: FANOUT as u8,
            short_segments: false,
            keeps_crashed: false,
        }
    }
}

impl OverlayConfig {
    /// The range of [`view`](Self::view).
    pub const VIEWS: RangeInclusive<u32> = 1..=250;
}

impl Default for OverlayConfig {
    fn default() -> Self {
        Self { view: 20, initial_size: 1000 }
    }
}

impl Config {
    /// The range of [`max_datagram`](Self::max_datagram). A datagram of the minimum size still
    /// holds a membership message.
    pub const DATAGRAMS: RangeInclusive<usize> = 233..=MAX_DATAGRAM;

    /// The range of [`value`](Self::value). Values are stored as millionths in an `i64`.
    pub const VALUES: RangeInclusive<f64> = -1e12..=1e12;

    /// Checks all settings. A node does this when it starts.
    ///
    /// # Errors
    /// The first invalid setting.
    pub fn validate(&self) -> Result<(), ConfigError> {
        let is_interval = |interval| (TICK..=TICK * u32::MAX).contains(&interval);
        let overlay = self.overlay.unwrap_or_default();
        let is_plain = |it: char| it.is_ascii_alphanumeric() || "-_.".contains(it);
        for (setting, is_valid, allowed) in [
            (
                "zone",
                self.zone.len() <= 63 && self.zone.chars().all(is_plain),
                "up to 63 letters, digits, `-`, `_` and `.`",
            ),
            (
                "adopt_data_from",
                self.adopt_data_from.as_ref() != Some(&self.label),
                "any label but the node's own",
            ),
            ("value", Self::VALUES.contains(&self.value), "-1e12 to 1e12"),
            ("probe_interval", is_interval(self.probe_interval()), "1 ms to 49 days"),
            ("gossip_interval", is_interval(self.gossip_interval), "1 ms to 49 days"),
            ("stall_timeout", self.stall_timeout >= TICK, "at least 1 ms"),
            ("pacing_interval", self.pacing_interval <= Duration::from_secs(1), "0 to 1 s"),
            (
                "linger",
                self.linger <= self.gossip_interval,
                "at most one gossip_interval, which is 500 ms by default",
            ),
            ("subscription_capacity", self.subscription_capacity >= 1 << 20, "at least 1 MiB"),
            ("fanout_margin", self.fanout_margin.abs() <= 32.0, "-32 to 32"),
            ("max_datagram", Self::DATAGRAMS.contains(&self.max_datagram), "233 to 65507 bytes"),
            (
                "expected_size",
                self.expected_size.is_none_or(|it| (1..=MAX_MEMBERS).contains(&it)),
                "1 to 5000",
            ),
            (
                "member_retention",
                RETENTIONS.contains(&self.retained_intervals()),
                "60 to 65535 probe intervals, which is 1m to 18h with the preset local",
            ),
            (
                "memory_limit",
                self.memory_limit
                    .is_none_or(|it| it >= budget::SMALLEST && it / 100 >= self.max_datagram),
                "at least 128000 bytes, and 100 times max_datagram",
            ),
            (
                "max_protocol_state",
                (1 << 10..=256 << 20).contains(&self.max_protocol_state),
                "1 KiB to 256 MiB",
            ),
            ("overlay.view", OverlayConfig::VIEWS.contains(&overlay.view), "1 to 250"),
            ("overlay.initial_size", overlay.initial_size > 0, "at least 1"),
        ] {
            if !is_valid {
                return Err(ConfigError::OutOfRange { setting, allowed });
            }
        }
        Label::new(&self.label)?;
        release::announce(self.profile()?, self).map(drop)
    }

    /// The probe interval in effect.
    #[must_use]
    pub fn probe_interval(&self) -> Duration {
        self.probe_interval.unwrap_or_else(|| TICK * self.preset.membership().period.0)
    }

    /// Whether `replace_crashed` is set or implied.
    #[doc(hidden)]
    #[must_use]
    pub fn replaces_crashed(&self) -> bool {
        self.replace_crashed || self.scheduler.is_some() && !self.keeps_crashed
    }

    /// The `member_retention` that is set or implied.
    #[doc(hidden)]
    #[must_use]
    pub fn chosen_retention(&self) -> Option<Duration> {
        let intervals = |count: &u32| self.probe_interval().saturating_mul(*count);
        let implied = |_| {
            SCHEDULED_RETENTION.clamp(intervals(RETENTIONS.start()), intervals(RETENTIONS.end()))
        };
        self.member_retention.or_else(|| self.scheduler.map(implied))
    }

    pub(super) fn budget(&self) -> MemoryBudget {
        MemoryBudget(self.memory_limit)
    }

    pub(super) fn discovers_mtu(&self) -> bool {
        self.mtu_discovery == Some(true)
            && self.memory_limit.is_none()
            && self.overlay.is_none()
            && self.max_datagram >= DEFAULT_MAX_DATAGRAM
    }

    /// The limits in effect.
    #[inline]
    pub(super) fn limits(&self) -> Limits {
        if self.budget().is_limited() { self.limits.within(self.budget()) } else { self.limits }
    }

    /// The retention of members in probe intervals, if it is shorter than the default.
    pub(super) fn shortened_retention(&self) -> Option<u32> {
        Some(self.retained_intervals())
            .filter(|it| *it < RETENTION && self.overlay.is_none() && !self.client)
    }

    fn retained_intervals(&self) -> u32 {
        let interval = self.probe_interval().as_nanos().max(1);
        self.chosen_retention()
            .map_or(RETENTION, |it| (it.as_nanos() / interval).try_into().unwrap_or(u32::MAX))
    }

    /// The [`profile`](Self::profile) with the release tag.
    pub(super) fn announced_profile(&self) -> Result<Profile, ConfigError> {
        self.validate()?;
        release::announce(self.profile()?, self)
    }

    /// The name and tags with which this node appears on the member list. The profile is empty in
    /// an overlay, which has no member list.
    pub(super) fn profile(&self) -> Result<Profile, ConfigError> {
        if self.overlay.is_some() {
            return Ok(Profile::default());
        }
        let mut texts = self.tags.keys().chain(self.tags.values()).chain([&self.name]);
        if let Some(text) = texts.find(|text| text.contains(char::is_control)) {
            return Err(ConfigError::ControlCharacter(text.clone()));
        }
        let value = from_millionths(millionths(self.value));
        let mut tags = self.tags.clone();
        for (key, is_needed, text) in [
            (VALUE_TAG, value != 0.0, value.to_string()),
            (
                MAX_DATAGRAM_TAG,
                self.max_datagram > DEFAULT_MAX_DATAGRAM,
                self.max_datagram.to_string(),
            ),
        ] {
            if tags.contains_key(key) {
                return Err(ConfigError::ReservedTag(key.into()));
            }
            tags.extend(is_needed.then(|| (key.into(), text)));
        }
        let profile = Profile::new(&self.name, tags.iter().map(|(key, value)| (&**key, &**value)))?;
        let length = profile.length();
        let limit = self.membership().longest_profile();
        if length > limit {
            return Err(ConfigError::ProfileTooLong { length, limit });
        }
        Ok(profile)
    }
}

/// A value in the fixed-point form of the protocols.
pub(super) fn millionths(value: f64) -> i64 {
    libm::round(value * 1e6) as i64
}

pub(super) fn from_millionths(value: i64) -> f64 {
    value as f64 / 1e6
}

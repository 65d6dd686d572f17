//! Declares the node's settings as command-line flags, from which the environment variables are derived. Each flag has
//! the name of its key in the library's `Settings`.
//!
//! `-h` shows the first paragraph of each flag's help, unless the flag sets `hide_short_help`. That
//! paragraph must fit on one line.

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use clap::builder::TypedValueParser;
use rumormill_tokio::cluster::settings::parse;
use rumormill_tokio::cluster::settings::read::seconds;
use rumormill_tokio::cluster::{Encryption, ForwardSecrecy, Preset, Scheduler, Transport};
use serde::Serialize;

use crate::command::support::certificates::HEADING as TLS;
use crate::command::support::parse::{transports, variants};

const CLUSTER: &str = "Cluster";
const NODE: &str = "This node";
const ENCRYPTION: &str = "Encryption";
const NETWORK: &str = "Network and timing";
const OVERLAY: &str = "Partial view";

/// The flags of the node's settings.
#[derive(Default, Args, Serialize)]
pub(super) struct NodeFlags {
    /// The address on which to listen [default: 127.0.0.1:0]
    ///
    /// Port 0 chooses a free port.
    #[arg(long, value_name = "IP:PORT", value_parser = parse::address)]
    #[arg(help_heading = CLUSTER)]
    bind: Option<SocketAddr>,
    /// The address by which other nodes reach this one
    ///
    /// An IP address or a host name with or without a port, an interface, or a subnet. A host name is resolved at the start.
    ///
    /// The default is the address of --bind. If that is a wildcard, the node chooses the address with a route to the seeds, or the host's only address.
    ///
    /// If several addresses fit, the node waits up to ten seconds for the names of its seeds to resolve. It prefers an
    /// address that leads to the seeds, then one that is not link-local, and then IPv4. If the choice is still
    /// ambiguous, the node does not start.
    ///
    /// A name is an interface if the host has an address on such an interface. Otherwise it is a host name, which must
    /// have one usable address. Its loopback addresses count only for a node that listens on the loopback.
    ///
    /// A node that has chosen its address moves to another one if the host loses that address. It also moves if it has
    /// met no member, and only another address has a route to its seeds, as after a start before DHCP. Without seeds,
    /// name the interface instead. With --json or --record, the agent exits instead of moving.
    #[arg(long, value_name = "ADDRESS", help_heading = CLUSTER)]
    advertise: Option<String>,
    /// A seed: a node through which to join; may be repeated
    ///
    /// An address or a host name, or dnssrv+NAME for SRV records (needs the feature `srv`). A seed without a port takes the port of --bind. --peer is another name for this flag.
    ///
    /// file:/PATH names a file with one seed in each line. The node notices when that file changes.
    ///
    /// In that file, # begins a comment. If the file is missing, empty or malformed, the node warns, and keeps the
    /// previous seeds. --check-config does not read the file.
    ///
    /// dnssrv+NAME@IP:PORT selects a DNS server. Every target is a seed, whatever its priority. The node repeats the
    /// lookup at least once a minute. It asks over TCP, since an answer over UDP may be shortened, and falls back to
    /// UDP after three seconds.
    ///
    /// A seed may be a virtual address, such as that of a load balancer. The node then talks to the member that answers
    /// there at that member's advertised address, so firewalls must let replies from that address pass.
    #[arg(long, alias = "peer", value_name = "HOST:PORT", value_parser = parse::seed)]
    #[arg(help_heading = CLUSTER)]
    join: Vec<String>,
    /// The name of the cluster [default: rumormill]
    ///
    /// At most 32 bytes. Messages of other clusters are ignored.
    #[arg(long, value_name = "NAME", help_heading = CLUSTER)]
    label: Option<String>,
    /// The number of members that the cluster should have, up to 5000
    ///
    /// The node refuses confirmed messages and writes until it sees a majority of this number.
    ///
    /// A confirmation with --all needs at least this many members on the member list.
    #[arg(long, value_name = "NODES", value_parser = parse::members)]
    #[arg(help_heading = CLUSTER)]
    expected_size: Option<u32>,
    /// Declare that a scheduler starts and stops the members, and that none returns with its disk
    ///
    /// The cluster then recovers by itself when crashed members have taken its majority away. Set this on all members.
    ///
    /// Either value implies --replace-crashed and a --member-retention of 2m, unless these are set.
    ///
    /// With complete-seeds, the list must never be more than 45 s out of date. No member is forgotten by the list while
    /// a lookup fails, while SRV records come only over UDP, or while the list lacks a live member. `status` names the
    /// cause.
    #[arg(long, value_name = "SEEDS", value_parser = schedulers())]
    #[arg(help_heading = CLUSTER, hide_short_help = true)]
    scheduler: Option<Scheduler>,
    /// How long a failed member stays on the member list, such as 5m [default: 7200 probe intervals]
    ///
    /// Confirmations with --all wait for a failed member as long as it is listed.
    ///
    /// The time must be from 60 to 65535 probe intervals. The setting does not apply with --overlay.
    ///
    /// If the time is shorter than the default, the timer runs only while this node sees a majority. When that timer expires, all nodes forget the member.
    #[arg(long, value_name = "TIME", value_parser = parse::duration)]
    #[arg(help_heading = CLUSTER, hide_short_help = true)]
    #[serde(serialize_with = "seconds")]
    member_retention: Option<Duration>,
    /// Declare that a scheduler replaces crashed members under new names
    ///
    /// Each member that joins under a new name then makes the cluster forget one failed member, provided that a majority answers the new member.
    ///
    /// Set this on all members, and only if a replaced member never returns.
    #[arg(long, help_heading = CLUSTER, hide_short_help = true)]
    replace_crashed: bool,

    /// The name in the member list; with the tags, at most 200 bytes
    #[arg(long, help_heading = NODE)]
    name: Option<String>,
    /// A tag in the member list, such as role=web; may be repeated
    #[arg(long, value_name = "KEY=VALUE", help_heading = NODE)]
    tag: Vec<String>,
    /// The availability zone, rack or site, such as eu-west-1a
    ///
    /// Bulk traffic of broadcasts, topics and the map enters each other zone once. The name has at most 63 characters.
    ///
    /// A name consists of letters, digits, -, _ and dots. All nodes without a zone count as one zone. An overlay has no
    /// zones.
    ///
    /// A new node copies the map from its own zone, if a member there offers a copy within one probe interval.
    /// Occasional broadcasts ignore zones.
    #[arg(long, value_name = "NAME", help_heading = NODE)]
    zone: Option<String>,
    /// This node's input to the cluster-wide mean, minimum and maximum, from -1e12 to 1e12 [default: 0]
    #[arg(long, value_name = "NUMBER", allow_hyphen_values = true, value_parser = parse::value)]
    #[arg(help_heading = NODE, hide_short_help = true)]
    value: Option<f64>,
    /// Store the map and the members here
    ///
    /// A restart then loses nothing, and needs no seed. The directory is created if necessary.
    ///
    /// To rejoin without a seed, each node needs a name or a fixed address, and at least one member needs a fixed
    /// address. A node that finds the directory of another node keeps the map, but drops the remembered members.
    ///
    /// The node does not start if another node uses the directory, or if the map is damaged or belongs to another
    /// --label. While a commit hangs, the node accepts writes until 32,768 further keys have changed.
    ///
    /// map.redb may be a symbolic link into a directory that the node can write. Give each node its own target. The
    /// node does not follow a link that changes while it runs.
    #[arg(long, value_name = "DIR", help_heading = NODE)]
    data_dir: Option<PathBuf>,
    /// Permit a start without --data-dir; stopping all nodes then erases the map
    ///
    /// A node needs --data-dir or this flag if other hosts can reach --bind. --scheduler and --overlay imply this flag.
    ///
    /// A data directory is still used if it is given.
    #[arg(long, help_heading = NODE)]
    in_memory: bool,
    /// Take over a --data-dir that was copied from the cluster with this label
    ///
    /// The node keeps the map, stores it under its own --label, and drops the remembered members. The two labels must differ.
    ///
    /// At later starts, the setting has no effect.
    #[arg(long, value_name = "LABEL", help_heading = NODE, hide_short_help = true)]
    adopt_data_from: Option<String>,
    /// The size beyond which the map refuses writes, such as 64MiB or 2GB [default: 512MiB]
    ///
    /// An entry takes its key, its value and 160 bytes. The size should be the same on all nodes.
    #[arg(long, value_name = "SIZE", value_parser = parse::size)]
    #[arg(help_heading = NODE, hide_short_help = true)]
    map_capacity: Option<u64>,
    /// How far a subscriber may lag before publications of this node wait for it [default: 8MiB]
    #[arg(long, value_name = "SIZE", value_parser = parse::size_or_zero)]
    #[arg(help_heading = NODE, hide_short_help = true)]
    lag_allowance: Option<u64>,
    /// How much memory the unread messages of all subscriptions may take, at least 1MiB [default: 128MiB]
    #[arg(long, value_name = "SIZE", value_parser = parse::size)]
    #[arg(help_heading = NODE, hide_short_help = true)]
    subscription_capacity: Option<u64>,
    /// How long a stream of publications to ten or more subscribers waits to form a batch, up to 1s; 0 turns that off [default: 10ms]
    #[arg(long, value_name = "TIME", value_parser = parse::pacing)]
    #[arg(help_heading = NODE, hide_short_help = true)]
    #[serde(serialize_with = "seconds")]
    pacing_interval: Option<Duration>,
    /// How long this node's broadcasts and map writes may wait for those of other members, up to --gossip-interval [default: 0]
    ///
    /// Set it if many members each send a little, such as their load every second. Their updates then share datagrams. 100ms is a good start.
    #[arg(long, value_name = "TIME", value_parser = parse::duration_or_zero)]
    #[arg(help_heading = NODE, hide_short_help = true)]
    #[serde(serialize_with = "seconds")]
    linger: Option<Duration>,
    /// Skip the broadcasts that were sent before this node joined
    ///
    /// By default, a new node receives the earlier broadcasts that other members still store.
    ///
    /// With this flag, the node neither prints nor confirms those broadcasts.
    #[arg(long, help_heading = NODE, hide_short_help = true)]
    skip_history: bool,
    /// Let this node's broadcasts skip a minority of lagging members
    ///
    /// By default, the slowest member that keeps reading sets the pace, and misses nothing.
    ///
    /// With this flag, a lagging member gets the messages that are still stored, and reports the rest as missed. The flag has no effect with --overlay.
    #[arg(long, help_heading = NODE, hide_short_help = true)]
    skip_lagging: bool,

    /// Encrypt with the key in this file, from `rumormill keygen`
    ///
    /// All nodes need the same key. Of several keys, the first encrypts, and all are accepted.
    ///
    /// The default is the keys in the environment variable RUMORMILL_KEY.
    #[arg(long, value_name = "FILE", help_heading = ENCRYPTION)]
    key_file: Option<PathBuf>,
    /// Permit a start without a key; any host can then read and write
    ///
    /// A node needs a key, certificates or this flag if other hosts can reach --bind, or if it has handlers.
    ///
    /// A key or certificates are still used if they are given.
    #[arg(long, help_heading = ENCRYPTION)]
    insecure: bool,
    /// How a node with a key uses it [default: require]
    ///
    /// To encrypt a running cluster, go through the stages in order. Finish each stage on all nodes before you begin the next.
    ///
    /// A key rotation needs at least prefer. Handlers need require, or --insecure.
    #[arg(long, value_name = "STAGE", value_parser = stages())]
    #[arg(help_heading = ENCRYPTION, hide_short_help = true)]
    encryption: Option<Encryption>,
    /// Whether a node with a key uses the Noise key exchange [default: prefer]
    ///
    /// With forward secrecy, a leaked cluster key cannot decrypt traffic that was recorded earlier.
    #[arg(long, value_name = "MODE", value_parser = secrecy_modes())]
    #[arg(help_heading = ENCRYPTION, hide_short_help = true)]
    forward_secrecy: Option<ForwardSecrecy>,

    /// Use mutual TLS over TCP, with the certificate and its intermediate CAs in this PEM file
    ///
    /// Mutual TLS also needs --tls-key, --tls-ca and --tls-name. The files are read again when they change.
    ///
    /// The certificate needs the extended key usages serverAuth and clientAuth. That of a client, such as `send --via`,
    /// needs only clientAuth. A node whose certificate has expired or is revoked is not ready.
    #[arg(long, value_name = "FILE", help_heading = TLS, hide_short_help = true)]
    tls_cert: Option<PathBuf>,
    /// The PEM file with the private key of the certificate
    ///
    /// The key is in the format PKCS#8, PKCS#1 or SEC1, without a passphrase. It may be P-256, P-384, Ed25519, or RSA
    /// with 2048 to 4096 bits; the key of a CA may have 8192 bits. P-521 and RSA-PSS are not supported. An
    /// elliptic-curve key must name its curve, for which LibreSSL needs `-pkeyopt ec_param_enc:named_curve`.
    ///
    /// Give the file the mode 0600. Its group may read it if the node does not run as its owner, or if root owns it
    /// with the mode 0440.
    #[arg(long, value_name = "FILE", help_heading = TLS, hide_short_help = true)]
    tls_key: Option<PathBuf>,
    /// The PEM file with the certificates of the trusted CAs
    #[arg(long, value_name = "FILE", help_heading = TLS, hide_short_help = true)]
    tls_ca: Option<PathBuf>,
    /// The DNS name or SPIFFE URI that every certificate needs; may be repeated
    ///
    /// Any one of the names suffices. Wildcards do not match.
    #[arg(long, value_name = "NAME", help_heading = TLS, hide_short_help = true)]
    tls_name: Vec<String>,
    /// The revocation lists: one from each root and intermediate CA
    ///
    /// If the file lacks the list of a CA, the node warns, and keeps an earlier list of that CA in memory. Without an
    /// earlier list, the node refuses the certificates of that CA, and does not start if its own is among them.
    ///
    /// If an intermediate CA is not in --tls-ca, only the nodes with a certificate from that CA warn that its list is
    /// missing.
    ///
    /// These rules also hold for each partition of a list that is divided by distribution points, but a node warns only
    /// of a partition that it has seen before. If partitions replace a complete list, the node keeps that list for the
    /// certificates that no partition covers, and warns until it restarts.
    #[arg(long, value_name = "FILE", help_heading = TLS, hide_short_help = true)]
    tls_crl: Option<PathBuf>,

    /// The transport between nodes; must be the same on all nodes [default: udp]
    #[arg(long, value_name = "PROTOCOL", value_parser = transports())]
    #[arg(help_heading = NETWORK, hide_short_help = true)]
    transport: Option<Transport>,
    /// The timing [default: local]
    ///
    /// A preset sets the probe interval and the timeouts of failure detection, and may differ between nodes.
    #[arg(long, value_name = "NETWORK", value_parser = presets())]
    #[arg(help_heading = NETWORK)]
    preset: Option<Preset>,
    /// How often to probe a member [default: 1s, or as in --preset]
    ///
    /// With --overlay, the node probes all its neighbours at this interval. It cannot estimate the cluster size if other nodes probe more often.
    #[arg(long, value_name = "TIME", value_parser = parse::interval)]
    #[arg(help_heading = NETWORK)]
    #[serde(serialize_with = "seconds")]
    probe_interval: Option<Duration>,
    /// How often to compare digests with a neighbour [default: 500ms]
    #[arg(long, value_name = "TIME", value_parser = parse::interval)]
    #[arg(help_heading = NETWORK)]
    #[serde(serialize_with = "seconds")]
    gossip_interval: Option<Duration>,
    /// How long to wait for a stalled member [default: 10 gossip intervals]
    ///
    /// A sender waits this long for a member that does not answer or read. A receiver waits this long for a missing message.
    ///
    /// The time is rounded up to whole gossip intervals. The maximum is 255 intervals.
    #[arg(long, value_name = "TIME", value_parser = parse::interval)]
    #[arg(help_heading = NETWORK)]
    #[serde(serialize_with = "seconds")]
    stall_timeout: Option<Duration>,
    /// The c in the fanout ln N + c with which a node's first message is flooded, from -32 to 32 [default: 4]
    #[arg(long, value_name = "PEERS", value_parser = parse::margin)]
    #[arg(help_heading = NETWORK, hide_short_help = true)]
    fanout_margin: Option<f64>,
    /// The maximum datagram size in bytes, from 233 to 65507; must be the same on all nodes [default: 1200, over TCP 16000]
    #[arg(long, value_name = "BYTES", value_parser = parse::max_datagram)]
    #[arg(help_heading = NETWORK, hide_short_help = true)]
    max_datagram: Option<usize>,
    /// Never exceed --max-datagram, even if the path to a member carries jumbo frames
    ///
    /// By default, a node over UDP on Linux discovers the MTU of each path that carries bulk data, and then sends that
    /// data in datagrams of up to 9,000 bytes. Both ends must take part, and the paths of a cluster may differ.
    ///
    /// Failure detection, handshakes and retransmissions never use large datagrams, so nothing is lost if an MTU
    /// shrinks.
    #[arg(long, help_heading = NETWORK, hide_short_help = true)]
    no_mtu_discovery: bool,

    /// Keep a partial view (CYCLON) instead of the full member list, for more than 5000 nodes
    ///
    /// Set it on all nodes or on none.
    ///
    /// Give each node several seeds. Message loss can split an overlay, and its parts find each other again only
    /// through a seed, or through one of the 64 failed peers that each node retries. A seed handles 64 joins at a time.
    ///
    /// A broadcast waits only for each node's children in its tree, for at most --stall-timeout, and each node stores 8
    /// MiB of messages. A member can therefore miss messages, which it reports.
    #[arg(long, help_heading = OVERLAY, hide_short_help = true)]
    overlay: bool,
    /// With --overlay: the cluster size to assume until there is an estimate [default: 1000]
    ///
    /// A larger value costs messages; a smaller one makes it less certain that all nodes get a message.
    #[arg(long, value_name = "NODES", value_parser = parse::positive)]
    #[arg(help_heading = OVERLAY, hide_short_help = true)]
    size: Option<NonZeroU32>,
    /// With --overlay: the number of neighbours in the view, from 1 to 250 [default: 20]
    #[arg(long, value_name = "NODES", value_parser = parse::view)]
    #[arg(help_heading = OVERLAY, hide_short_help = true)]
    view: Option<u32>,
}

fn presets() -> impl TypedValueParser<Value = Preset> {
    variants([
        ("one-host", "All nodes on one host: a probe every 500 ms"),
        ("local", "A local network: a probe every second"),
        ("wide", "Round trips of up to a second: a probe every two seconds"),
    ])
}

fn schedulers() -> impl TypedValueParser<Value = Scheduler> {
    variants([
        (
            "complete-seeds",
            "--join lists every process; failed members that it lacks are forgotten",
        ),
        (
            "partial-seeds",
            "The retention runs without a majority; a longer partition can leave two majorities",
        ),
    ])
}

fn stages() -> impl TypedValueParser<Value = Encryption> {
    variants([
        ("allow", "Contact others in plaintext, and accept both"),
        ("prefer", "Contact others with encryption, and accept both"),
        ("require", "Encrypt, and refuse plaintext"),
    ])
}

fn secrecy_modes() -> impl TypedValueParser<Value = ForwardSecrecy> {
    variants([
        ("off", "Never; a handshake takes one round trip instead of two"),
        ("prefer", "With each peer that offers it"),
        ("require", "Refuse peers that do not offer it"),
    ])
}

#[cfg(test)]
mod tests {
    use rumormill_tokio::cluster::Settings;

    use super::super::source::keys_of;
    use super::*;

    #[test]
    fn each_key_of_the_library_has_a_flag_and_each_flag_a_key() {
        assert_eq!(keys_of::<NodeFlags>(), keys_of::<Settings>());
    }
}

//! The settings of a node as a configuration file has them. The agent reads its own file with the same type.

mod error;
pub mod parse;
pub mod read;

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::Duration;

use rumormill_core::cluster::{Config, Encryption, ForwardSecrecy, Preset, Scheduler};
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use self::error::SettingsError;
use crate::cluster::Transport;
#[cfg(feature = "tls")]
use crate::cluster::tls::TlsConfig;

/// The default stall timeout, in gossip intervals.
const STALL_INTERVALS: u16 = 10;

/// The longest stall timeout that the protocols can count, in gossip intervals.
pub const MAX_STALL_INTERVALS: u16 = 255;

/// The keys whose values `Debug` hides. Each names a file with a secret, and users paste the secret there by mistake.
const SECRET_FILES: [&str; 3] = ["key_file", "tls_cert", "tls_key"];

/// The settings of a node, as a section of your configuration file. Pass them to
/// [`ClusterBuilder::settings`](super::ClusterBuilder::settings).
///
/// The keys are those of the agent's `node.toml`, without the keys for HTTP, logs, diagnostics, search and handlers.
/// The manual's page `docs/reference/settings.md` has their defaults and limits. Every key is optional. A time is a text such as
/// `"500ms"`, and a size is a number of bytes or a text such as `"64MiB"`.
///
/// An unknown key is an error. Do not use `#[serde(flatten)]` on this type, since serde then hides unknown keys from it.
///
/// The library reads none of the agent's environment variables, not even `RUMORMILL_KEY`.
///
/// ```
/// # use rumormill_tokio as rumormill;
/// use rumormill::cluster::{Cluster, Settings};
///
/// let settings: Settings = serde_json::from_str(
///     r#"{
///         "bind": "0.0.0.0:7101",
///         "join": ["seed.example"],
///         "key_file": "/etc/shop/group.key",
///         "data_dir": "/var/lib/shop"
///     }"#,
/// )?;
/// let node = Cluster::builder().settings(settings).tag("role", "web");
/// node.validate()?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Settings {
    /// The address on which to [listen](super::ClusterBuilder::bind). The default is the builder's, not the agent's.
    #[serde(deserialize_with = "read::address")]
    pub bind: Option<SocketAddr>,
    /// The address to [advertise](super::ClusterBuilder::advertise).
    pub advertise: Option<String>,
    /// The [seeds](super::ClusterBuilder::seed).
    #[serde(deserialize_with = "read::seeds")]
    pub join: Vec<String>,
    /// Sets [`Config::label`].
    pub label: Option<String>,
    /// Sets [`Config::expected_size`].
    #[serde(deserialize_with = "read::members")]
    pub expected_size: Option<u32>,
    /// Sets [`Config::scheduler`].
    pub scheduler: Option<Scheduler>,
    /// Sets [`Config::member_retention`].
    #[serde(deserialize_with = "read::duration", serialize_with = "read::seconds")]
    pub member_retention: Option<Duration>,
    /// Sets [`Config::replace_crashed`]. `false` also keeps `scheduler` from implying that setting.
    pub replace_crashed: Option<bool>,

    /// Sets [`Config::name`].
    pub name: Option<String>,
    /// The [tags](Config::tags), each written as `key=value`.
    #[serde(deserialize_with = "read::list")]
    pub tag: Vec<String>,
    /// Sets [`Config::zone`].
    pub zone: Option<String>,
    /// Sets [`Config::value`].
    #[serde(deserialize_with = "read::value")]
    pub value: Option<f64>,
    /// The [data directory](super::ClusterBuilder::data_dir).
    pub data_dir: Option<PathBuf>,
    /// Lets a node that other hosts can reach start without a data directory. **Stopping all nodes then erases the
    /// map.** `scheduler` and `overlay` imply this setting.
    pub in_memory: bool,
    /// Sets [`Config::adopt_data_from`].
    pub adopt_data_from: Option<String>,
    /// Sets [`Config::map_capacity`].
    #[serde(deserialize_with = "read::size")]
    pub map_capacity: Option<u64>,
    /// Sets [`Config::lag_allowance`].
    #[serde(deserialize_with = "read::size_or_zero")]
    pub lag_allowance: Option<u64>,
    /// Sets [`Config::subscription_capacity`].
    #[serde(deserialize_with = "read::size")]
    pub subscription_capacity: Option<u64>,
    /// Sets [`Config::pacing_interval`].
    #[serde(deserialize_with = "read::pacing", serialize_with = "read::seconds")]
    pub pacing_interval: Option<Duration>,
    /// Sets [`Config::linger`].
    #[serde(deserialize_with = "read::duration_or_zero", serialize_with = "read::seconds")]
    pub linger: Option<Duration>,
    /// Turns [`Config::skip_history`] on.
    pub skip_history: bool,
    /// Turns [`Config::skip_lagging`] on.
    pub skip_lagging: bool,

    /// The [key file](super::ClusterBuilder::key_file). Unlike the agent, the library does not read `RUMORMILL_KEY`.
    pub key_file: Option<PathBuf>,
    /// Lets the node start [without a key](super::ClusterBuilder::insecure).
    pub insecure: bool,
    /// Sets [`Config::encryption`]. The node then needs a key.
    pub encryption: Option<Encryption>,
    /// Sets [`Config::forward_secrecy`].
    pub forward_secrecy: Option<ForwardSecrecy>,

    /// The PEM file with the node's certificate for mutual TLS, which also needs `tls_key`, `tls_ca` and `tls_name`.
    /// Without the feature `tls`, a node with any of these keys does not start.
    pub tls_cert: Option<PathBuf>,
    /// The PEM file with the private key of the certificate.
    pub tls_key: Option<PathBuf>,
    /// The PEM file with the certificates of the trusted CAs.
    pub tls_ca: Option<PathBuf>,
    /// The DNS names or SPIFFE URIs, of which every certificate needs one.
    #[serde(deserialize_with = "read::list")]
    pub tls_name: Vec<String>,
    /// The PEM file with the revocation lists.
    pub tls_crl: Option<PathBuf>,

    /// The [transport](super::ClusterBuilder::transport).
    pub transport: Option<Transport>,
    /// Sets [`Config::preset`].
    pub preset: Option<Preset>,
    /// Sets the field `probe_interval` of [`Config`].
    #[serde(deserialize_with = "read::interval", serialize_with = "read::seconds")]
    pub probe_interval: Option<Duration>,
    /// Sets [`Config::gossip_interval`].
    #[serde(deserialize_with = "read::interval", serialize_with = "read::seconds")]
    pub gossip_interval: Option<Duration>,
    /// Sets [`Config::stall_timeout`], up to 255 gossip intervals. Default: ten gossip intervals.
    #[serde(deserialize_with = "read::interval", serialize_with = "read::seconds")]
    pub stall_timeout: Option<Duration>,
    /// Sets [`Config::fanout_margin`].
    #[serde(deserialize_with = "read::margin")]
    pub fanout_margin: Option<f64>,
    /// Sets [`Config::max_datagram`].
    #[serde(deserialize_with = "read::max_datagram")]
    pub max_datagram: Option<usize>,
    /// Turns [`Config::mtu_discovery`] off.
    pub no_mtu_discovery: bool,

    /// Turns [`Config::overlay`] on.
    pub overlay: bool,
    /// In an overlay: the [cluster size to assume](crate::cluster::OverlayConfig::initial_size) at the start.
    #[serde(deserialize_with = "read::positive")]
    pub size: Option<NonZeroU32>,
    /// In an overlay: the [number of neighbours](crate::cluster::OverlayConfig::view).
    #[serde(deserialize_with = "read::view")]
    pub view: Option<u32>,
}

// The builder stops at the first error of these checks. The agent calls them itself, to report all errors at once.
#[doc(hidden)]
impl Settings {
    /// Overrides the fields of `config` for which a key is set. Returns an error for each value that it has left out.
    #[must_use]
    pub fn configure(&self, config: &mut Config) -> Vec<SettingsError> {
        self.copy_to(config);
        let checked = [
            self.set_stall_timeout(config),
            self.set_linger(config),
            self.set_name(config),
            self.add_tags(config),
        ];
        checked.into_iter().filter_map(Result::err).collect()
    }

    /// Refuses the keys that promise an encryption which the node would not have.
    pub fn check_encryption(
        &self,
        config: &Config,
        has_key: bool,
        has_tls: bool,
    ) -> Result<(), SettingsError> {
        if self.encryption.is_some() && !has_key {
            return Err(SettingsError::EncryptionWithoutKey);
        }
        let refuses_plaintext = has_tls || has_key && config.encryption == Encryption::Require;
        if self.forward_secrecy == Some(ForwardSecrecy::Require) && !refuses_plaintext {
            return Err(SettingsError::SecrecyWithPlaintext);
        }
        Ok(())
    }

    /// Refuses to adopt a data directory if the node has none.
    pub fn check_adoption(&self, has_data_dir: bool) -> Result<(), SettingsError> {
        if self.adopt_data_from.is_some() && !has_data_dir {
            return Err(SettingsError::NothingToAdopt);
        }
        Ok(())
    }

    /// Whether a node with this `config` needs a data directory if other hosts can reach it.
    #[must_use]
    pub fn needs_data_dir(&self, config: &Config) -> bool {
        // A scheduler's members return without their disks. An overlay has no map, and a client is no member.
        let has_use_for_disk =
            config.scheduler.is_none() && config.overlay.is_none() && !config.client;
        has_use_for_disk && !self.in_memory
    }

    /// Whether any key of mutual TLS is set.
    #[must_use]
    pub fn wants_tls(&self) -> bool {
        let files = [&self.tls_cert, &self.tls_key, &self.tls_ca, &self.tls_crl];
        files.iter().any(|file| file.is_some()) || !self.tls_name.is_empty()
    }

    /// The files and the names for mutual TLS, if any of its keys is set.
    #[cfg(feature = "tls")]
    pub fn tls(&self) -> Result<Option<TlsConfig>, SettingsError> {
        if !self.wants_tls() {
            return Ok(None);
        }
        if self.transport == Some(Transport::Udp) {
            return Err(SettingsError::TlsOverUdp);
        }
        let (Some(certificate), Some(key), Some(ca), [name, others @ ..]) =
            (&self.tls_cert, &self.tls_key, &self.tls_ca, &self.tls_name[..])
        else {
            let missing = [
                self.tls_cert.is_none().then_some("tls_cert"),
                self.tls_key.is_none().then_some("tls_key"),
                self.tls_ca.is_none().then_some("tls_ca"),
                self.tls_name.is_empty().then_some("tls_name"),
            ];
            return Err(SettingsError::IncompleteTls(missing.into_iter().flatten().collect()));
        };
        let config = TlsConfig::new(certificate, key, ca, name);
        let config = others.iter().fold(config, TlsConfig::name);
        Ok(Some(self.tls_crl.iter().fold(config, TlsConfig::crl)))
    }
}

impl Settings {
    /// Copies the values that need no check beyond [`Config::validate`].
    fn copy_to(&self, config: &mut Config) {
        set(&mut config.label, &self.label);
        set(&mut config.zone, &self.zone);
        set(&mut config.value, &self.value);
        set(&mut config.map_capacity, &self.map_capacity);
        set(&mut config.lag_allowance, &self.lag_allowance);
        set(&mut config.subscription_capacity, &self.subscription_capacity);
        set(&mut config.pacing_interval, &self.pacing_interval);
        set(&mut config.encryption, &self.encryption);
        set(&mut config.forward_secrecy, &self.forward_secrecy);
        set(&mut config.preset, &self.preset);
        set(&mut config.gossip_interval, &self.gossip_interval);
        set(&mut config.fanout_margin, &self.fanout_margin);
        set(&mut config.max_datagram, &self.max_datagram);
        config.expected_size = self.expected_size.or(config.expected_size);
        config.scheduler = self.scheduler.or(config.scheduler);
        config.member_retention = self.member_retention.or(config.member_retention);
        config.adopt_data_from = self.adopt_data_from.clone().or(config.adopt_data_from.take());
        config.probe_interval = self.probe_interval.or(config.probe_interval);
        config.skip_history |= self.skip_history;
        config.skip_lagging |= self.skip_lagging;
        if let Some(replaces) = self.replace_crashed {
            config.replace_crashed = replaces;
            config.keeps_crashed = !replaces;
        }
        if self.no_mtu_discovery {
            config.mtu_discovery = Some(false);
        }
        if self.overlay {
            config.overlay.get_or_insert_default();
        }
        if let Some(overlay) = &mut config.overlay {
            set(&mut overlay.initial_size, &self.size.map(NonZeroU32::get));
            set(&mut overlay.view, &self.view);
        }
    }

    fn set_stall_timeout(&self, config: &mut Config) -> Result<(), SettingsError> {
        let intervals = |count: u16| config.gossip_interval.saturating_mul(count.into());
        let longest = intervals(MAX_STALL_INTERVALS);
        let is_default = config.stall_timeout == Config::default().stall_timeout;
        config.stall_timeout = match self.stall_timeout {
            Some(time) if time > longest => return Err(SettingsError::StallTimeout(longest)),
            Some(time) => time,
            None if is_default && self.gossip_interval.is_some() => intervals(STALL_INTERVALS),
            None => config.stall_timeout,
        };
        Ok(())
    }

    fn set_linger(&self, config: &mut Config) -> Result<(), SettingsError> {
        if self.linger > Some(config.gossip_interval) {
            return Err(SettingsError::Linger(config.gossip_interval));
        }
        set(&mut config.linger, &self.linger);
        Ok(())
    }

    fn set_name(&self, config: &mut Config) -> Result<(), SettingsError> {
        if self.name.as_deref() == Some("") {
            return Err(SettingsError::EmptyName);
        }
        set(&mut config.name, &self.name);
        Ok(())
    }

    fn add_tags(&self, config: &mut Config) -> Result<(), SettingsError> {
        let mut tags = BTreeMap::new();
        for text in &self.tag {
            let (key, value) =
                parse::tag(text).map_err(|_| SettingsError::InvalidTag(text.clone()))?;
            if tags.insert(key.clone(), value).is_some() {
                return Err(SettingsError::RepeatedTag(key));
            }
        }
        config.tags.extend(tags);
        Ok(())
    }
}

fn set<T: Clone>(field: &mut T, given: &Option<T>) {
    if let Some(value) = given {
        field.clone_from(value);
    }
}

/// Shows the keys that are set, but not the values of `key_file`, `tls_cert` and `tls_key`.
impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = f.debug_struct("Settings");
        // A path that is not valid UTF-8 cannot be serialised.
        if let (Ok(Value::Object(values)), Ok(defaults)) =
            (serde_json::to_value(self), serde_json::to_value(Self::default()))
        {
            for (key, value) in values.iter().filter(|(key, value)| defaults[key] != **value) {
                if SECRET_FILES.contains(&key.as_str()) {
                    shown.field(key, &format_args!("<not shown>"));
                } else {
                    shown.field(key, &format_args!("{value}"));
                }
            }
        }
        shown.finish_non_exhaustive()
    }
}

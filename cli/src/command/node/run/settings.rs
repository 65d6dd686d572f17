//! The settings of a node. They come from command-line flags, environment variables and the
//! configuration file, in this order of precedence.

mod choices;
pub(super) mod effective;
mod file;
mod flags;
mod handlers;
mod readers;
mod renamed;
mod seed;
mod variables;

use std::collections::BTreeMap;
use std::env;
use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::{self, Path, PathBuf};

use anyhow::{Context, Error, Result, anyhow, bail, ensure};
use clap::Args;
use flags::Flags;
use renamed::Source;
use rumormill_agent::handlers::Handler;
use rumormill_contract::Bias;
use rumormill_contract::wire::Label;
use rumormill_tokio::KeyRing;
use rumormill_tokio::cluster::tls::Tls;
use rumormill_tokio::cluster::{
    Cluster, ClusterBuilder, Config, ConfigError, Encryption, ForwardSecrecy, OverlayConfig, Seed,
    Transport,
};
use serde_json::{Map, Value};

use super::errors::Errors;
use super::operation::{Operation, check_host};
use super::printer::Form;
use crate::command::support::certificates::{self, MutualTls};
use crate::command::support::output::log_warn;
use crate::command::support::tags::by_key;
use crate::command::support::{keys, logs, parse};

/// The default stall timeout, in gossip intervals.
const STALL_INTERVALS: u16 = 10;

/// The longest stall timeout that the protocols can count, in gossip intervals.
const MAX_STALL_INTERVALS: u16 = 255;

/// Run the agent: a member of a cluster, which the other subcommands talk to
///
/// The agent also broadcasts each line of its standard input, and prints the broadcasts that it receives.
///
/// Each setting has an environment variable, such as RUMORMILL_DATA_DIR; commas separate the items of a list.
///
/// A flag overrides its variable, and a variable overrides the file. A TIME has a unit, as in 500ms, 10s or 2m.
#[derive(Clone, Args)]
#[command(after_help = "These are the everyday flags; --help explains all.", after_long_help = "")]
pub(crate) struct Arguments {
    /// Read settings from a TOML file
    ///
    /// The keys of the file are the flags under the headings below, with _ instead of -. A flag that may be repeated takes a list.
    ///
    /// Each `[[handler]]` table names a program that handles queries, topics, keys or membership events.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Validate the settings and the files that they name, and exit
    #[arg(long)]
    pub(super) check_config: bool,
    /// With --check-config: print the effective settings without secrets, as a configuration file
    ///
    /// --json prints them as JSON.
    #[arg(long, requires = "check_config", hide_short_help = true)]
    pub(super) print: bool,
    /// Print each event, such as a message, as a JSON line
    #[arg(long, conflicts_with = "json")]
    events: bool,
    /// Print one JSON document to standard output, which is complete when the node shuts down
    #[arg(long, hide_short_help = true)]
    pub(super) json: bool,
    #[command(flatten)]
    flags: Source,
}

/// The given settings, under their current names.
struct Given {
    flags: Flags,
    /// The settings of the file, overridden by the environment variables.
    base: Flags,
    file: Flags,
}

impl Arguments {
    pub(super) fn form(&self, settings: &Settings) -> Form {
        match (self.json, self.events) {
            (true, _) => Form::Document,
            (_, true) => Form::Events,
            _ if settings.prints_messages => Form::Text,
            _ => Form::Quiet,
        }
    }

    /// Starts the log without reading the settings file, so that an error in the settings can be
    /// logged. The format comes from `--log-format` or its variable.
    pub(super) fn begin_log(&self) -> Result<()> {
        let mut variables = Source::default();
        let _invalid = variables::apply(&mut variables);
        let log_format = self.flags.current.log_format.or(variables.current.log_format);
        Operation { log_format, ..Operation::default() }.begin_log()
    }

    /// All settings that the user has given, from any source. The keys are those of the
    /// configuration file.
    pub(super) fn given(&self) -> Result<Map<String, Value>> {
        let Given { flags, base, .. } = self.read()?;
        let mut given = base.given()?;
        given.extend(flags.given()?);
        Ok(given)
    }

    /// The values in the configuration file that have no effect, because a flag or a variable gives
    /// a different value.
    pub(super) fn overridden(&self) -> Result<Map<String, Value>> {
        let mut in_file = self.read()?.file.given()?;
        let given = self.given()?;
        in_file.retain(|name, value| given.get(name) != Some(value));
        Ok(in_file)
    }

    /// The directory of the file, as an absolute path.
    fn directory(&self) -> Result<PathBuf> {
        let file = self.path()?.map(path::absolute).transpose()?.unwrap_or_default();
        Ok(file.parent().map(Into::into).unwrap_or_default())
    }

    /// The path of the file.
    fn path(&self) -> Result<Option<PathBuf>> {
        let (None, Some(path)) = (&self.config, env::var_os(variables::CONFIG)) else {
            return Ok(self.config.clone());
        };
        let path = PathBuf::from(path);
        ensure!(path.exists(), "cannot use {}: {path:?} does not exist", variables::CONFIG);
        Ok(Some(path))
    }

    /// Reads the flags, the configuration file and the environment variables.
    fn read(&self) -> Result<Given> {
        self.flags.check(|key| format!("--{}", key.replace('_', "-")))?;
        let file = self.file()?;
        let mut variables = Source::default();
        variables::apply(&mut variables)?;
        variables.check(variables::of_setting)?;

        let interval = renamed::effective_gossip_interval([&self.flags, &variables, &file]);
        let file = file.translate(interval);
        let mut base = Source::from(file.clone());
        variables::apply(&mut base)?;
        let flags = self.flags.clone().translate(interval);
        Ok(Given { flags, base: base.translate(interval), file })
    }

    fn file(&self) -> Result<Source> {
        let Some(path) = self.path()? else { return Ok(Source::default()) };
        let file = file::read(&path)?;
        file.check(|key| format!("`{key}`"))
            .with_context(|| format!("cannot use {}", path.display()))?;
        Ok(file)
    }
}

/// Warns about environment variables that have the `RUMORMILL_` prefix, but match no setting.
pub(super) fn report_ignored_variables() {
    let names = variables::ignored();
    if !names.is_empty() {
        log_warn(format_args!("not a setting, and ignored: {}", names.join(", ")));
    }
}

/// Adds hints to a validation error, which list the environment variables that are set. Errors refer
/// to a setting by its flag, but the cause may be the value of a variable, or its misspelt name.
pub(super) fn naming_variables(error: Error) -> Error {
    let hints = [
        ("also check the variables that are set", variables::present()),
        ("these variables are not settings, and were ignored", variables::ignored()),
    ];
    let hints = hints.into_iter().filter(|(_, names)| !names.is_empty());
    hints.fold(error, |error, (hint, names)| anyhow!("{error:#}\n{hint}: {}", names.join(", ")))
}

/// The settings of a node.
pub(super) struct Settings {
    pub(super) bind: SocketAddr,
    pub(super) advertise: Option<String>,
    pub(super) join: Vec<Seed>,
    pub(super) transport: Transport,
    pub(super) tls: Option<Tls>,
    /// The files with the private keys of TLS and HTTPS.
    pub(super) private_keys: [Option<PathBuf>; 2],
    pub(super) config: Config,
    pub(super) keys: Option<KeyRing>,
    /// Where a member stores its keys when they are changed.
    pub(super) key_file: Option<PathBuf>,
    /// Whether the node may run without a key or certificates.
    pub(super) insecure: bool,
    pub(super) data_dir: Option<PathBuf>,
    /// Whether the node may run without a data directory.
    pub(super) in_memory: bool,
    /// Whether the user has chosen the label.
    pub(super) has_label: bool,
    /// The flags that were given, but have no effect.
    pub(super) idle: Vec<&'static str>,
    /// The seed of the random number generator, not a seed node.
    pub(super) seed: Option<u64>,
    pub(super) loss: Bias,
    pub(super) record: Option<PathBuf>,
    pub(super) record_limit: Option<u64>,
    pub(super) share: Option<PathBuf>,
    pub(super) share_list: Option<PathBuf>,
    pub(super) prints_messages: bool,
    pub(super) operation: Operation,
    pub(super) handlers: Vec<Handler>,
}

impl Settings {
    /// The settings. The error has a line for each invalid setting. A running node passes
    /// `tls_in_use`, which supplies the revocation lists that have disappeared from their file.
    pub(super) fn of(arguments: &Arguments, tls_in_use: Option<&Tls>) -> Result<Self> {
        let mut errors = Errors::default();
        let settings = Self::noting(arguments, tls_in_use, &mut errors)?;
        errors.conclude(settings)
    }

    /// Reads the settings. Each invalid value is recorded in `errors` and replaced by its default.
    /// Fails only if a source of settings cannot be read.
    pub(super) fn noting(
        arguments: &Arguments,
        tls_in_use: Option<&Tls>,
        errors: &mut Errors,
    ) -> Result<Self> {
        let Given { flags, base, .. } = arguments.read()?;
        Self::merged(&flags, base, &arguments.directory()?, tls_in_use, errors)
    }

    /// A builder for a node with these settings.
    pub(super) fn builder(&self) -> ClusterBuilder {
        let mut builder = addressed(self.bind, self.advertise.as_deref())
            .config(self.config.clone())
            .transport(self.transport)
            .max_datagram(self.config.max_datagram)
            .seeds(&self.join)
            .inject_loss(self.loss);
        if let Some(tls) = &self.tls {
            builder = builder.tls(tls.clone());
        }
        if let Some(keys) = &self.keys {
            builder = builder.keys(keys.clone());
        }
        if let Some(path) = &self.key_file {
            builder = builder.key_file(path);
        }
        if self.insecure {
            builder = builder.insecure();
        }
        if let Some(directory) = &self.data_dir {
            builder = builder.data_dir(directory);
        }
        if let Some(seed) = self.seed {
            builder = builder.rng_seed(seed);
        }
        if let Some(bytes) = self.record_limit {
            builder = builder.record_limit(bytes.try_into().unwrap_or(usize::MAX));
        }
        if self.record.is_some() { builder.record("a node of `rumormill run`") } else { builder }
    }

    pub(super) fn is_encrypted(&self) -> bool {
        self.keys.is_some() || self.tls.is_some()
    }

    /// Whether the node keeps a partial view.
    pub(super) fn is_overlay(&self) -> bool {
        self.config.overlay.is_some()
    }

    /// Merges the flags with the settings file, which lies in `directory`. A flag overrides the
    /// file.
    fn merged(
        flags: &Flags,
        file: Flags,
        directory: &Path,
        tls_in_use: Option<&Tls>,
        errors: &mut Errors,
    ) -> Result<Self> {
        let transport = flags.transport.or(file.transport);
        let mutual = mutual_tls(flags, &file);
        let tls = load_tls(&mutual, transport, tls_in_use);
        let has_tls = !matches!(tls, Ok(None));
        let transport = if has_tls { Transport::Tcp } else { transport.unwrap_or_default() };
        let config = config(flags, &file, transport, errors);
        let join = if flags.join.is_empty() { file.join } else { flags.join.clone() };
        let bind = flags.bind.or(file.bind).unwrap_or(([127, 0, 0, 1], 0).into());
        let join =
            Vec::from_iter(join.iter().filter_map(|seed| errors.note(seed.on(bind).map(Some))));
        let advertise = flags.advertise.clone().or(file.advertise);
        let seeds = join.iter().map(|seed| seed.check(bind).map_err(Into::into));
        // `choices` reports a missing key, with the flags of the command.
        let addresses = addressed(bind, advertise.as_deref()).insecure().validate();
        for checked in seeds.chain([addresses]) {
            // Reword the library's advice so that it names the `--bind` flag.
            errors
                .note(checked.map_err(|it| anyhow!(it.to_string().replace(" bind ", " --bind "))));
        }
        let idle: &[(&'static str, bool)] = match config.overlay.is_some() {
            true => &[
                ("--name", flags.name.is_some() || file.name.is_some()),
                ("--tag", !config.tags.is_empty()),
                ("--zone", !config.zone.is_empty()),
            ],
            false => &[
                ("--size", flags.size.or(file.size).is_some()),
                ("--view", flags.view.or(file.view).is_some()),
            ],
        };
        let idle = idle.iter().filter(|(_, is_given)| *is_given).map(|(flag, _)| *flag).collect();
        let http_host =
            if flags.http_host.is_empty() { file.http_host } else { flags.http_host.clone() };
        for name in &http_host {
            errors.note(check_host(name));
        }
        let http = flags.http.as_ref().or(file.http.as_ref()).map(parse::resolve).transpose();
        let https_key = flags.http_tls_key.clone().or(file.http_tls_key);
        let https = certificates::https(
            flags.http_tls_cert.clone().or(file.http_tls_cert),
            https_key.clone(),
        );
        let log_level = flags.log_level.as_deref().or(file.log_level.as_deref());
        let log_level = log_level.map(|level| logs::read(level, "--log-level")).transpose();
        let log_format = flags.log_format.or(file.log_format);
        // A flag that is not given reads as `false`.
        let print_messages = flags.print_messages.filter(|it| *it).or(file.print_messages);
        let data_dir = flags.data_dir.clone().or(file.data_dir);
        errors.note(data_dir.as_deref().map_or(Ok(()), check_data_dir));
        errors.note(check_adoption(&config, data_dir.as_deref()));
        let handlers = handlers::read(&file.handler, directory, config.overlay.is_some(), errors);
        let keys = keys::load(flags.key_file.as_deref().or(file.key_file.as_deref()));
        let has_no_key = matches!(keys, Ok(None));
        if has_no_key && flags.encryption.or(file.encryption).is_some() {
            errors.note::<()>(Err(anyhow!(
                "--encryption needs a key; give it with --key-file or in RUMORMILL_KEY"
            )));
        }
        let accepts_plaintext =
            !has_tls && (has_no_key || config.encryption != Encryption::Require);
        if accepts_plaintext && config.forward_secrecy == ForwardSecrecy::Require {
            errors.note::<()>(Err(anyhow!(
                "--forward-secrecy require needs a key, and --encryption require"
            )));
        }
        let settings = Self {
            bind,
            advertise,
            join,
            transport,
            tls: errors.note(tls),
            private_keys: [mutual.tls_key, https_key],
            config,
            keys: errors.note(keys),
            key_file: flags.key_file.clone().or(file.key_file),
            insecure: flags.insecure || file.insecure,
            data_dir,
            in_memory: flags.in_memory || file.in_memory,
            has_label: flags.label.is_some() || file.label.is_some(),
            idle,
            seed: flags.seed.or(file.seed),
            loss: Bias::new(flags.loss.or(file.loss).unwrap_or(0), 100)?,
            record: flags.record.clone().or(file.record),
            record_limit: flags.record_limit.or(file.record_limit),
            share: flags.share.clone().or(file.share),
            share_list: flags.share_list.clone().or(file.share_list),
            prints_messages: print_messages.unwrap_or(log_format.is_none()),
            operation: Operation {
                http: errors.note(http).and_then(|addresses| addresses.first().copied()),
                http_token_file: flags.http_token_file.clone().or(file.http_token_file),
                http_read_token_file: flags
                    .http_read_token_file
                    .clone()
                    .or(file.http_read_token_file),
                http_require_token: flags.http_require_token || file.http_require_token,
                http_host,
                https: errors.note(https),
                log_format,
                log_level: errors.note(log_level),
            },
            handlers,
        };
        errors.note(choices::check_key(&settings, has_tls || !has_no_key));
        errors.note(choices::check_stage(&settings));
        errors.note(choices::check_storage(&settings));
        Ok(settings)
    }
}

fn mutual_tls(flags: &Flags, file: &Flags) -> MutualTls {
    MutualTls {
        tls_cert: flags.tls_cert.clone().or(file.tls_cert.clone()),
        tls_key: flags.tls_key.clone().or(file.tls_key.clone()),
        tls_ca: flags.tls_ca.clone().or(file.tls_ca.clone()),
        tls_crl: flags.tls_crl.clone().or(file.tls_crl.clone()),
        tls_name: if flags.tls_name.is_empty() { file } else { flags }.tls_name.clone(),
    }
}

fn load_tls(
    mutual: &MutualTls,
    transport: Option<Transport>,
    in_use: Option<&Tls>,
) -> Result<Option<Tls>> {
    let load = |config| match in_use {
        Some(tls) => tls.load_replacement(config),
        None => Tls::load(config),
    };
    Ok(mutual.config(transport)?.map(load).transpose()?)
}

fn addressed(bind: SocketAddr, advertise: Option<&str>) -> ClusterBuilder {
    advertise.into_iter().fold(Cluster::builder().bind(bind), ClusterBuilder::advertise)
}

/// The library's defaults, overridden by the file and then by the flags.
fn config(flags: &Flags, file: &Flags, transport: Transport, errors: &mut Errors) -> Config {
    let mut config = Config::from(flags.preset.or(file.preset).unwrap_or_default());
    let mut overlay = OverlayConfig::default();
    overlay.view = flags.view.or(file.view).unwrap_or(overlay.view);
    overlay.initial_size = flags.size.or(file.size).map_or(overlay.initial_size, NonZeroU32::get);
    config.overlay = (flags.overlay || file.overlay).then_some(overlay);
    errors.note(set_timing(&mut config, flags, file));
    config.fanout_margin =
        flags.fanout_margin.or(file.fanout_margin).unwrap_or(config.fanout_margin);
    config.max_datagram =
        flags.max_datagram.or(file.max_datagram).unwrap_or(transport.default_max_datagram());
    config.encryption = flags.encryption.or(file.encryption).unwrap_or_default();
    config.forward_secrecy = flags.forward_secrecy.or(file.forward_secrecy).unwrap_or_default();
    config.expected_size = flags.expected_size.or(file.expected_size);
    config.member_retention = flags.member_retention.or(file.member_retention);
    config.scheduler = flags.scheduler.or(file.scheduler);
    // A flag that is not given reads as `false`. Only the file and the variable can turn a switch off.
    let replace_crashed = flags.replace_crashed.filter(|it| *it).or(file.replace_crashed);
    config.replace_crashed = replace_crashed == Some(true);
    config.keeps_crashed = replace_crashed == Some(false);
    config.map_capacity = flags.map_capacity.or(file.map_capacity).unwrap_or(config.map_capacity);
    config.pacing_interval =
        flags.pacing_interval.or(file.pacing_interval).unwrap_or(config.pacing_interval);
    config.lag_allowance =
        flags.lag_allowance.or(file.lag_allowance).unwrap_or(config.lag_allowance);
    config.subscription_capacity = flags
        .subscription_capacity
        .or(file.subscription_capacity)
        .unwrap_or(config.subscription_capacity);
    config.mtu_discovery = (flags.no_mtu_discovery || file.no_mtu_discovery).then_some(false);
    config.skip_history = flags.skip_history || file.skip_history;
    config.skip_lagging = flags.skip_lagging || file.skip_lagging;
    config.value = flags.value.or(file.value).unwrap_or(config.value);
    config.name = errors.note(name(flags.name.as_deref().or(file.name.as_deref())));
    config.zone = flags.zone.clone().or(file.zone.clone()).unwrap_or_default();
    config.tags = errors.note(tags(if flags.tag.is_empty() { &file.tag } else { &flags.tag }));
    errors.note(config.validate().map_err(|error| match error {
        ConfigError::ReservedTag(key) if key != "rumormill" => {
            anyhow!("the tag `{key}` has another flag: use --{key}")
        }
        error => error.into(),
    }));
    // `validate` reports only its first error. Set and check the label afterwards, so that a bad
    // label is reported in addition.
    config.label = flags.label.clone().or(file.label.clone()).unwrap_or(config.label);
    errors.note(Label::new(&config.label).map_err(Into::into));
    config.adopt_data_from = flags.adopt_data_from.clone().or(file.adopt_data_from.clone());
    config
}

fn set_timing(config: &mut Config, flags: &Flags, file: &Flags) -> Result<()> {
    config.probe_interval = flags.probe_interval.or(file.probe_interval);
    config.gossip_interval =
        flags.gossip_interval.or(file.gossip_interval).unwrap_or(config.gossip_interval);

    let intervals = |count: u16| config.gossip_interval * count.into();
    config.stall_timeout =
        flags.stall_timeout.or(file.stall_timeout).unwrap_or(intervals(STALL_INTERVALS));
    let longest = intervals(MAX_STALL_INTERVALS);
    ensure!(
        config.stall_timeout <= longest,
        "--stall-timeout exceeds {MAX_STALL_INTERVALS} gossip intervals; give at most {longest:?}, or a longer --gossip-interval"
    );

    let linger = flags.linger.or(file.linger).unwrap_or(config.linger);
    let longest = config.gossip_interval;
    ensure!(
        linger <= longest,
        "--linger exceeds the gossip interval; give at most {longest:?}, or a longer --gossip-interval"
    );
    config.linger = linger;
    Ok(())
}

/// Checks that there is a directory to adopt, and another label that keeps the two clusters apart.
fn check_adoption(config: &Config, data_dir: Option<&Path>) -> Result<()> {
    if config.adopt_data_from.is_some() && data_dir.is_none() {
        bail!("--adopt-data-from needs the copied directory; give it with --data-dir");
    }
    if config.adopt_data_from.as_ref() == Some(&config.label) {
        bail!("--adopt-data-from names this node's own cluster; give the node another --label");
    }
    Ok(())
}

/// Checks that the path can be a directory. The store is not opened, since a running node may have
/// locked it.
fn check_data_dir(path: &Path) -> Result<()> {
    let existing = path.ancestors().find(|it| it.exists()).unwrap_or(path);
    if path.as_os_str().is_empty() || existing.exists() && !existing.is_dir() {
        bail!("`{}` in --data-dir is not a directory; choose another path", existing.display());
    }
    Ok(())
}

fn name(name: Option<&str>) -> Result<String> {
    if name == Some("") {
        bail!("the name is empty; leave --name out if the node needs none");
    }
    Ok(name.unwrap_or_default().into())
}

fn tags(tags: &[String]) -> Result<BTreeMap<String, String>> {
    let split =
        |tag: &String| parse::tag(tag).map_err(|advice| anyhow!("{tag:?} is not a tag; {advice}"));
    by_key(&tags.iter().map(split).collect::<Result<Vec<_>>>()?)
}

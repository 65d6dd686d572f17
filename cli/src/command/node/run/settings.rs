//! The settings of the agent. They come from command-line flags, environment variables and the
//! configuration file, in this order of precedence.
//!
//! The library's [`Settings`](cluster::Settings) holds the keys of the node, and decides what they mean. This module
//! adds the agent's own keys, loads the files that the settings name, and reports all errors at once.

mod agent;
mod arguments;
mod choices;
pub(super) mod effective;
mod file;
mod flags;
mod handlers;
mod renamed;
mod source;
mod variables;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use agent::AgentSettings;
use anyhow::{Error, Result, anyhow, bail, ensure};
pub(crate) use arguments::Arguments;
use rumormill_agent::handlers::Handler;
use rumormill_contract::Bias;
use rumormill_contract::wire::Label;
use rumormill_tokio::KeyRing;
use rumormill_tokio::cluster::tls::Tls;
use rumormill_tokio::cluster::{
    self, Cluster, ClusterBuilder, Config, ConfigError, Seed, SettingsError, Transport,
};

use super::errors::Errors;
use super::operation::{Operation, check_host};
use crate::command::support::output::log_warn;
use crate::command::support::parse::flag;
use crate::command::support::{certificates, keys, logs, parse};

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

/// The settings of the agent, with the files that they name loaded.
pub(super) struct Settings {
    /// What the builder gets. The fields from `bind` to `config` are the values that follow from it.
    pub(super) node: cluster::Settings,
    pub(super) bind: SocketAddr,
    pub(super) join: Vec<Seed>,
    pub(super) transport: Transport,
    pub(super) config: Config,
    pub(super) tls: Option<Tls>,
    pub(super) keys: Option<KeyRing>,
    /// The file with the private key of HTTPS.
    pub(super) http_tls_key: Option<PathBuf>,
    /// The seed of the random number generator, not a seed node.
    seed: Option<u64>,
    loss: Bias,
    pub(super) record: Option<PathBuf>,
    record_limit: Option<u64>,
    pub(super) share: Option<PathBuf>,
    pub(super) share_list: Option<PathBuf>,
    prints_messages: bool,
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
        let (mut node, agent) = arguments.read()?;
        let bind = *node.bind.get_or_insert((Ipv4Addr::LOCALHOST, 0).into());
        let transport =
            if node.wants_tls() { Transport::Tcp } else { node.transport.unwrap_or_default() };
        let config = config(&node, transport, errors);
        let join = seeds(&node, bind, errors);
        let operation = operation(&agent, errors);
        errors.note(node.data_dir.as_deref().map_or(Ok(()), check_data_dir));
        errors.note(check_adoption(&node, &config));
        let is_overlay = config.overlay.is_some();
        let handlers = handlers::read(&agent.handler, &arguments.directory()?, is_overlay, errors);

        let keys = keys::load(node.key_file.as_deref());
        // A key that cannot be loaded has its own error, and is not reported as missing, too.
        let has_key = !matches!(keys, Ok(None));
        errors.note(node.check_encryption(&config, has_key, node.wants_tls()).map_err(with_flags));
        let settings = Self {
            bind,
            join,
            transport,
            config,
            tls: errors.note(load_tls(&node, tls_in_use)),
            keys: errors.note(keys),
            node,
            http_tls_key: agent.http_tls_key,
            seed: agent.seed,
            loss: Bias::new(agent.loss.unwrap_or(0), 100)?,
            record: agent.record,
            record_limit: agent.record_limit,
            share: agent.share,
            share_list: agent.share_list,
            prints_messages: agent.print_messages.unwrap_or(agent.log_format.is_none()),
            operation,
            handlers,
        };
        errors.note(choices::check_key(&settings, has_key || settings.node.wants_tls()));
        errors.note(choices::check_stage(&settings));
        errors.note(choices::check_storage(&settings));
        Ok(settings)
    }

    /// A builder for a node with these settings.
    pub(super) fn builder(&self) -> ClusterBuilder {
        let mut builder = Cluster::builder().settings(self.node.clone()).inject_loss(self.loss);
        if let Some(tls) = &self.tls {
            builder = builder.tls(tls.clone());
        }
        if let Some(keys) = &self.keys {
            builder = builder.keys(keys.clone());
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

    /// The flags that were given, but have no effect.
    pub(super) fn idle(&self) -> Vec<&'static str> {
        let flags: &[(&str, bool)] = match self.is_overlay() {
            true => &[
                ("--name", self.node.name.is_some()),
                ("--tag", !self.config.tags.is_empty()),
                ("--zone", !self.config.zone.is_empty()),
            ],
            false => &[("--size", self.node.size.is_some()), ("--view", self.node.view.is_some())],
        };
        flags.iter().filter(|(_, is_given)| *is_given).map(|(flag, _)| *flag).collect()
    }

    /// Takes over the name, the value, the keys and the stage of encryption from a node, in which they may have changed.
    pub(super) fn keep_changes_of(&mut self, cluster: &Cluster) {
        self.config = cluster.config();
        self.keys = cluster.key_ring();
        self.node.name = Some(self.config.name.clone()).filter(|name| !name.is_empty());
        self.node.value = Some(self.config.value);
        self.node.encryption = self.keys.is_some().then_some(self.config.encryption);
    }

    /// Takes over the tags of a node.
    pub(super) fn keep_tags_of(&mut self, cluster: &Cluster) {
        self.config.tags = cluster.config().tags;
        let tags = self.config.tags.iter();
        self.node.tag = tags.map(|(key, value)| format!("{key}={value}")).collect();
    }
}

/// The library's error, in the terms of the command.
fn with_flags(error: SettingsError) -> Error {
    let message = error.describe(flag);
    match error {
        SettingsError::EncryptionWithoutKey => anyhow!("{message} or in RUMORMILL_KEY"),
        _ => anyhow!(message),
    }
}

/// The library's defaults, overridden by the valid settings.
fn config(node: &cluster::Settings, transport: Transport, errors: &mut Errors) -> Config {
    let mut config = Config::default();
    config.max_datagram = transport.default_max_datagram();
    for error in node.configure(&mut config) {
        errors.note::<()>(Err(with_flags(error)));
    }
    // `validate` reports only its first error. The label and the adoption are checked separately, so that their
    // errors are reported in addition.
    let mut rest = config.clone();
    rest.label = Config::default().label;
    rest.adopt_data_from = None;
    errors.note(rest.validate().map_err(|error| match error {
        ConfigError::ReservedTag(key) if key != "rumormill" => {
            anyhow!("the tag `{key}` has another flag: use --{key}")
        }
        error => error.into(),
    }));
    errors.note(Label::new(&config.label).map_err(Into::into));
    config
}

/// The well-formed seeds. Also checks that a socket on `bind` can use them, and the address to advertise.
fn seeds(node: &cluster::Settings, bind: SocketAddr, errors: &mut Errors) -> Vec<Seed> {
    let port = Some(bind.port()).filter(|port| *port != 0);
    let parse = |text: &String| {
        Seed::parse_with_port(text, port).map(Some).map_err(|advice| {
            anyhow!("cannot join through {text}: {advice}, or give --bind a fixed port")
        })
    };
    let seeds = Vec::from_iter(node.join.iter().filter_map(|text| errors.note(parse(text))));

    // `choices` reports a missing key, with the flags of the command.
    let bound = Cluster::builder().bind(bind).insecure();
    let advertised = node.advertise.iter().fold(bound, ClusterBuilder::advertise).validate();
    let reachable = seeds.iter().map(|seed| seed.check(bind).map_err(Into::into));
    for checked in reachable.chain([advertised]) {
        // Reword the library's advice so that it names the `--bind` flag.
        errors.note(checked.map_err(|it| anyhow!(it.to_string().replace(" bind ", " --bind "))));
    }
    seeds
}

fn operation(agent: &AgentSettings, errors: &mut Errors) -> Operation {
    for name in &agent.http_host {
        errors.note(check_host(name));
    }
    let http = agent.http.as_ref().map(parse::resolve).transpose();
    let https = certificates::https(agent.http_tls_cert.clone(), agent.http_tls_key.clone());
    let log_level = agent.log_level.as_deref().map(|level| logs::read(level, "--log-level"));
    Operation {
        http: errors.note(http).and_then(|addresses| addresses.first().copied()),
        http_token_file: agent.http_token_file.clone(),
        http_read_token_file: agent.http_read_token_file.clone(),
        http_require_token: agent.http_require_token,
        http_host: agent.http_host.clone(),
        https: errors.note(https),
        log_format: agent.log_format,
        log_level: errors.note(log_level.transpose()),
    }
}

fn load_tls(node: &cluster::Settings, in_use: Option<&Tls>) -> Result<Option<Tls>> {
    let load = |config| match in_use {
        Some(tls) => tls.load_replacement(config),
        None => Tls::load(config),
    };
    Ok(node.tls().map_err(with_flags)?.map(load).transpose()?)
}

/// Checks that there is a directory to adopt, and another label that keeps the two clusters apart.
fn check_adoption(node: &cluster::Settings, config: &Config) -> Result<()> {
    node.check_adoption(node.data_dir.is_some()).map_err(with_flags)?;
    ensure!(
        config.adopt_data_from.as_ref() != Some(&config.label),
        "--adopt-data-from names this node's own cluster; give the node another --label"
    );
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

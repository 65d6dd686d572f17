//! The node of `rumormill search` and `rumormill send --via`: a client, which is not counted as a member.

use std::env;
use std::path::Path;

use anyhow::{Error, Result, anyhow};
use clap::builder::{BoolishValueParser, TypedValueParser};
use clap::{Args, Command};
use rumormill_agent::protocol::confirmation::TRUST;
use rumormill_tokio::cluster::tls::Tls;
use rumormill_tokio::cluster::{
    Cluster, ClusterBuilder, Config, JoinError, NotReady, Seed, Transport,
};

use super::certificates::MutualTls;
use super::{keys, parse};

// How a client reaches its cluster.
#[derive(Args)]
pub(crate) struct TransportFlags {
    /// With --via: the transport of the cluster [default: udp]
    #[arg(long, value_name = "PROTOCOL", value_parser = parse::transports(), requires = "via")]
    transport: Option<Transport>,
    /// With --via: permit a cluster on other hosts that has no key [default: the environment variable RUMORMILL_INSECURE]
    #[arg(long, requires = "via")]
    insecure: bool,
    #[command(flatten)]
    tls: MutualTls,
}

/// The default settings of a client.
pub(crate) fn config(label: Option<&str>) -> Config {
    let mut config = Config::default();
    config.client = true;
    config.label = label.map_or(config.label, Into::into);
    config
}

/// A builder for a client. The key file is only read, never written.
pub(crate) fn builder(
    config: &Config,
    via: &[Seed],
    key_file: Option<&Path>,
    flags: &TransportFlags,
) -> Result<ClusterBuilder> {
    let mut builder = Cluster::builder()
        .config(config.clone())
        .seeds(via)
        .transport(flags.transport.unwrap_or_default());
    if let Some(tls) = flags.tls.config(flags.transport)? {
        builder = builder.tls(Tls::load(tls.client_only())?);
    }
    if flags.insecure || is_insecure_by_variable()? {
        builder = builder.insecure();
    }
    Ok(keys::load(key_file)?.into_iter().fold(builder, ClusterBuilder::keys))
}

/// Reads the variable of `--insecure` as the agent does.
fn is_insecure_by_variable() -> Result<bool> {
    let Some(value) = env::var_os("RUMORMILL_INSECURE") else { return Ok(false) };
    let parsed = BoolishValueParser::new().parse_ref(&Command::new("client"), None, &value);
    parsed.map_err(|_| {
        anyhow!("cannot use RUMORMILL_INSECURE: {value:?} is invalid; give true or false")
    })
}

/// Explains why a client could not join. If no seed has answered, calls `advice` with the list of
/// seeds, to obtain a message that names the flags to check.
pub(crate) fn explain(error: JoinError, advice: impl Fn(String) -> String) -> Error {
    if let JoinError::NoKey(_) = error {
        return anyhow!(
            "the client has no key; give it the cluster's key with --key-file. If the cluster has none, add --insecure"
        );
    }
    let JoinError::NotJoined { seeds, reason, connection_error, .. } = error else {
        return error.into();
    };
    let seeds = seeds.join(" or ");
    match reason {
        NotReady::Mismatch(..) | NotReady::PartialMismatch(..) => {
            anyhow!("cannot join through {seeds}: {reason}; check --via, --label and --key-file")
        }
        NotReady::SeedNotJoined => {
            anyhow!(
                "cannot send through {seeds}: {reason}, send through another member, or {TRUST}"
            )
        }
        NotReady::SeedJustStarted => {
            anyhow!("cannot send through {seeds}: {reason}; wait longer with --within, or {TRUST}")
        }
        _ => match connection_error {
            Some(cause) => anyhow!("{} ({cause})", advice(seeds)),
            None => anyhow!(advice(seeds)),
        },
    }
}

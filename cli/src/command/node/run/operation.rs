//! The operational interfaces of a node: its log, its control socket, and HTTP.

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::{env, fs};

use anyhow::{Context, Result, bail, ensure};
use rumormill_agent as agent;
use rumormill_agent::{HttpListener, HttpOptions, Token, Tokens};
use rumormill_tokio::check_secrecy;
use rumormill_tokio::cluster::Seed;
use rumormill_tokio::cluster::tls::ServerCertificate;
use tracing_subscriber::filter::{LevelFilter, Targets};

use super::warnings;
use crate::command::support::{logs, text};
use crate::usage::without_keys;

/// The environment variables with the tokens.
const TOKEN: &str = "RUMORMILL_HTTP_TOKEN";
const READ_TOKEN: &str = "RUMORMILL_HTTP_READ_TOKEN";
/// The maximum size of a token file in bytes.
const LARGEST_FILE: u64 = 1 << 10;

/// The settings of logging and HTTP.
#[derive(Clone, Default)]
pub(super) struct Operation {
    /// Where to serve HTTP.
    pub(super) http: Option<SocketAddr>,
    pub(super) http_token_file: Option<PathBuf>,
    pub(super) http_read_token_file: Option<PathBuf>,
    pub(super) http_require_token: bool,
    /// Additional host names of the server.
    pub(super) http_host: Vec<String>,
    pub(super) https: Option<ServerCertificate>,
    pub(super) log_format: Option<logs::Form>,
    pub(super) log_level: Option<Targets>,
}

impl Operation {
    /// Starts the log. The library's warnings are muted, because the command prints them with its
    /// own advice.
    pub(super) fn begin_log(&self) -> Result<()> {
        logs::begin_with(
            self.log_format,
            self.log_level.clone(),
            self.usual_level(),
            warnings::LOG_EVENTS,
        )
    }

    /// The log filter from the settings, or the default filter. The environment is not consulted
    /// here.
    pub(super) fn filter(&self) -> Targets {
        self.log_level.clone().unwrap_or_else(|| logs::all_from(self.usual_level()))
    }

    /// Binds the HTTP server, if one is configured.
    pub(super) async fn bind_http(&self, tokens: Tokens) -> Result<Option<HttpListener>> {
        let Some(address) = self.http else { return Ok(None) };
        let mut options = self.http_host.iter().fold(HttpOptions::new(address), HttpOptions::host);
        if let Some(token) = tokens.full {
            options = options.token(token);
        }
        if let Some(token) = tokens.read {
            options = options.read_token(token);
        }
        if let Some(certificate) = &self.https {
            options = options.tls(certificate.clone());
        }
        if self.http_require_token {
            options = options.require_token();
        }
        Ok(Some(options.bind().await.context("--http")?))
    }

    /// Reads the tokens, and checks that they suffice.
    pub(super) fn tokens(&self) -> Result<Tokens> {
        let tokens = Tokens {
            full: read_token(self.http_token_file.as_deref(), TOKEN)?,
            read: read_token(self.http_read_token_file.as_deref(), READ_TOKEN)?,
        };
        ensure!(!tokens.are_equal(), "{} (--http-read-token-file)", agent::HttpError::EqualTokens);
        let Some(address) = self.http.filter(|_| tokens == Tokens::default()) else {
            return Ok(tokens);
        };
        ensure!(
            !self.http_require_token,
            "--http-require-token needs a token; give one with --http-token-file FILE or in {TOKEN}"
        );
        ensure!(
            address.ip().is_loopback(),
            "other hosts can reach --http; give a token with --http-token-file FILE or in {TOKEN}, or serve at \
             127.0.0.1. `(umask 077; openssl rand -hex 32 > token)` creates such a file"
        );
        Ok(tokens)
    }

    fn usual_level(&self) -> LevelFilter {
        if self.log_format.is_some() { LevelFilter::INFO } else { LevelFilter::WARN }
    }
}

/// Reads a token from its file, or else from its environment variable.
fn read_token(file: Option<&Path>, variable: &str) -> Result<Option<Token>> {
    let (token, source) = if let Some(path) = file {
        let source = without_keys(&path.to_string_lossy());
        check_secrecy(path, &fs::metadata(path).with_context(|| format!("cannot read {source}"))?)?;
        (text::read(path, LARGEST_FILE)?, source)
    } else if let Some(token) = env::var_os(variable) {
        (token.to_string_lossy().into(), variable.into())
    } else {
        return Ok(None);
    };
    token.parse().map(Some).with_context(|| format!("the token in {source} is invalid"))
}

/// Serves the control socket. A failure is only a warning, since the node works without it.
#[cfg(unix)]
pub(super) fn serve_control_socket(
    cluster: &rumormill_tokio::Cluster,
    settings: &Operation,
) -> Option<agent::ControlSocket> {
    let effect =
        "the subcommands `members`, `status`, `send`, `events` and `kv` cannot reach this node";
    let served = match (settings.http, &settings.https) {
        (Some(_), Some(certificate)) => {
            agent::serve_control_socket_with_https(cluster, certificate)
        }
        _ => agent::serve_control_socket(cluster),
    };
    served
        .context(effect)
        .map_err(|error| crate::command::support::output::log_warn(format_args!("{error:#}")))
        .ok()
}

/// Validates a value of `--http-host`.
pub(super) fn check_host(name: &str) -> Result<()> {
    let is_address = name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    if !is_address && !matches!(format!("{name}:80").parse(), Ok(Seed::Name(_))) {
        bail!(
            "`{name}` in --http-host is not a host name; give one without scheme, port and path, such as \
             node-1.example.org"
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_is_opened_under_a_host_name() {
        for name in ["node-1.example.org", "Node", "10.0.0.1", "::1", "[::1]"] {
            assert!(check_host(name).is_ok(), "{name}");
        }
        for wrong in ["", "http://foo/", "foo/", "foo:8080", "a b"] {
            assert!(check_host(wrong).is_err(), "{wrong}");
        }
    }
}

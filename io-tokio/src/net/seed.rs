//! Parses *seeds*, the addresses or DNS names through which a node joins its cluster.

use std::fmt::{self, Display};
use std::net::{IpAddr, SocketAddr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::str::FromStr;

use serde::de::{self, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use super::addresses::{AddressError, check_seed};
use super::srv;

/// A member to join through: an IP address or a host name, and a port. Or the name of SRV records.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(into = "String")]
#[non_exhaustive]
pub enum Seed {
    /// An address. Brackets are optional around an IPv4 address.
    Address(SocketAddr),
    /// A host name, a colon and a port. Each of its addresses is a seed, and it is resolved again at least once a minute.
    Name(String),
    /// `dnssrv+NAME`, or `dnssrv+NAME@IP:PORT` to ask a particular DNS server. Each target of the name's SRV
    /// records is a seed, and they are resolved again at least once a minute. Needs the feature `srv`.
    Srv(String),
    /// A file with one address or host name in each line, written as `file:` and an absolute path. A `#` begins a
    /// comment. The node notices a change within a second. If the file is missing, empty or malformed, the node warns,
    /// and keeps the file's previous seeds. If a name in it does not resolve, the node warns, and joins through the rest.
    File(PathBuf),
}

/// The error of parsing a [`Seed`]. Its message says how to correct the input.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub struct InvalidSeed(String);

impl Seed {
    /// Parses a seed of a node that listens on `port`. A host without a port takes that one. Pass `None` if the
    /// node's port is not fixed.
    ///
    /// # Errors
    /// If the text is not a seed.
    pub fn parse_with_port(text: &str, port: Option<u16>) -> Result<Self, InvalidSeed> {
        match (bare_host(text), port) {
            (Some(host), Some(port)) => format!("{host}:{port}").parse(),
            _ => text.parse(),
        }
    }

    /// Checks that a socket on `bind` can reach the seed, as far as that is known without DNS.
    ///
    /// # Errors
    /// If the seed is an address that it cannot reach.
    pub fn check(&self, bind: SocketAddr) -> Result<(), AddressError> {
        match self {
            Self::Address(address) => check_seed(*address, bind),
            Self::Name(_) | Self::Srv(_) | Self::File(_) => Ok(()),
        }
    }
}

impl FromStr for Seed {
    type Err = InvalidSeed;

    fn from_str(text: &str) -> Result<Self, InvalidSeed> {
        seed(text).map_err(InvalidSeed)
    }
}

fn seed(text: &str) -> Result<Seed, String> {
    if let Some(address) = text.parse().ok().or_else(|| bracketed_ipv4(text)) {
        return Ok(Seed::Address(address));
    }
    if let Some(query) = text.strip_prefix(srv::PREFIX) {
        if !cfg!(feature = "srv") {
            return Err(
                "this build cannot look up SRV records; build rumormill with the feature `srv`"
                    .into(),
            );
        }
        return srv::Query::parse(query).map(|_| Seed::Srv(text.into()));
    }
    // A host may be named `file`.
    if let Some(path) = text.strip_prefix("file:").filter(|it| it.parse::<u16>().is_err()) {
        return match Path::new(path).is_absolute() {
            true => Ok(Seed::File(path.into())),
            false => Err("give an absolute path, such as file:/etc/rumormill/seeds".into()),
        };
    }
    if let Some((scheme, _)) = text.split_once("://") {
        return Err(format!(
            "leave out `{scheme}://`; give a host and a port, such as node-1:7101"
        ));
    }
    let port = text.strip_prefix(':').unwrap_or(text);
    if port.parse::<u16>().is_ok() {
        return Err(format!("add the host before the port, such as localhost:{port}"));
    }
    match text.rsplit_once(':') {
        Some((host, port)) if is_name(host) => match port.parse::<u16>() {
            Ok(1..) => Ok(Seed::Name(text.into())),
            _ => Err(format!("give a port from 1 to 65535, such as {host}:7101")),
        },
        None if is_name(text) && text.starts_with('_') => {
            Err(format!("for SRV records, write {}{text}", srv::PREFIX))
        }
        None if is_name(text) => Err(format!("add the port, such as {text}:7101")),
        _ => Err(missing(text).unwrap_or_else(|| {
            "give an IP address or a host name, and a port, such as 127.0.0.1:7101 or node-1:7101".into()
        })),
    }
}

/// The text as it stands before a port, if it is only a host.
fn bare_host(text: &str) -> Option<String> {
    let unbracketed = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    match unbracketed.unwrap_or(text).parse::<IpAddr>() {
        Ok(ip) => apparent_port(text).is_none().then(|| format!("[{ip}]")),
        Err(_) => (is_name(text) && !text.starts_with('_')).then(|| text.into()),
    }
}

/// Splits an IPv6 address without brackets whose last group may be meant as the port.
fn apparent_port(text: &str) -> Option<(&str, &str)> {
    text.rsplit_once(':').filter(|(ip, port)| {
        ip.parse::<IpAddr>().is_ok() && port.parse::<u16>().is_ok_and(|it| it >= 1024)
    })
}

/// Parses an IPv4 address in brackets, such as `[10.0.0.1]:7101`. This lets a configuration
/// template use `[$IP]:7101` for both IPv4 and IPv6.
fn bracketed_ipv4(text: &str) -> Option<SocketAddr> {
    let (ip, port) = text.strip_prefix('[')?.split_once("]:")?;
    format!("{ip}:{port}").parse::<SocketAddrV4>().ok().map(Into::into)
}

/// Whether this can be a host name. A numeric last label is rejected, since it suggests a malformed
/// IP address.
pub(super) fn is_name(host: &str) -> bool {
    let is_of_name = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.');
    let last = host.trim_end_matches('.').rsplit('.').next().unwrap_or_default();
    host.chars().all(is_of_name) && last.chars().any(|c| !c.is_ascii_digit())
}

/// Parses within a visitor, so that an error points to the seed's line instead of the whole list.
impl<'de> Deserialize<'de> for Seed {
    fn deserialize<D: Deserializer<'de>>(file: D) -> Result<Self, D::Error> {
        struct Text;

        impl Visitor<'_> for Text {
            type Value = Seed;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an address or a host name, and a port")
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<Seed, E> {
                seed(text).map_err(E::custom)
            }
        }

        file.deserialize_str(Text)
    }
}

impl From<Seed> for String {
    fn from(seed: Seed) -> Self {
        seed.to_string()
    }
}

impl Display for Seed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address) => address.fmt(f),
            Self::Name(name) | Self::Srv(name) => name.fmt(f),
            Self::File(path) => write!(f, "file:{}", path.display()),
        }
    }
}

/// Advice on how to complete an IP address that lacks its port or brackets.
fn missing(text: &str) -> Option<String> {
    match text.parse() {
        Ok(IpAddr::V4(_)) => Some(format!("add the port, such as {text}:7101")),
        Ok(IpAddr::V6(_)) => {
            let (ip, port) = apparent_port(text).unwrap_or((text, "7101"));
            Some(format!("add brackets and the port, such as [{ip}]:{port}"))
        }
        Err(_) if text.contains('%') => {
            Some("give the interface by its number, such as [fe80::1%2]:7101".into())
        }
        Err(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_is_an_address_or_a_name_with_a_port() {
        let address = Seed::Address(([127, 0, 0, 1], 7101).into());
        assert_eq!(seed("[127.0.0.1]:7101"), Ok(address.clone()));
        assert_eq!(seed("127.0.0.1:7101"), Ok(address));
        for name in ["localhost:7101", "node-1.example.org.:1", "büro:65535", "file:7101"] {
            assert_eq!(seed(name), Ok(Seed::Name(name.into())));
        }
        for (wrong, advice) in [
            ("home", "add the port, such as home:7101"),
            ("home:0", "give a port from 1 to 65535, such as home:7101"),
            ("home:http", "give a port"),
            ("file:seeds", "give an absolute path"),
            ("_gossip._udp.home", "write dnssrv+_gossip._udp.home"),
            ("127.0.0.1", "add the port, such as 127.0.0.1:7101"),
            ("10.0.0.300:7101", "give an IP address or a host name"),
            ("127.0.0.1:70000", "give an IP address or a host name"),
            ("::1", "add brackets"),
            ("http://home:7101", "leave out `http://`"),
            (":7101", "add the host before the port, such as localhost:7101"),
            ("7101", "add the host before the port, such as localhost:7101"),
        ] {
            let error = seed(wrong).expect_err(wrong);
            assert!(error.contains(advice), "{wrong}: {error}");
        }
    }

    #[test]
    fn a_host_without_a_port_takes_the_fixed_one() {
        for (text, whole) in [
            ("home", "home:7"),
            ("home:8", "home:8"),
            ("10.0.0.1", "10.0.0.1:7"),
            ("fd00::5", "[fd00::5]:7"),
            ("[fd00::5:7102]", "[fd00::5:7102]:7"),
        ] {
            assert_eq!(Seed::parse_with_port(text, Some(7)), whole.parse());
        }
        for wrong in ["fd00::5:7102", "_gossip._udp.home", "7101", "10.0.0.300", ""] {
            assert!(Seed::parse_with_port(wrong, Some(7)).is_err(), "{wrong}");
        }
        assert!(Seed::parse_with_port("home", None).is_err());
    }

    #[test]
    fn srv_records_need_their_feature() {
        let text = "dnssrv+_gossip._udp.home";
        match seed(text) {
            Ok(read) => assert!(cfg!(feature = "srv") && read == Seed::Srv(text.into())),
            Err(error) => assert!(!cfg!(feature = "srv") && error.contains("the feature `srv`")),
        }
    }

    proptest::proptest! {
        #[test]
        fn any_text_is_refused_or_reads_back(text in "(file:)?[a-f0-9.:%/\\[\\]ü-]{0,12}(:[0-9]{1,5})?") {
            for read in [None, Some(7)].into_iter().flat_map(|port| Seed::parse_with_port(&text, port)) {
                assert_eq!(seed(&read.to_string()), Ok(read));
            }
        }
    }
}

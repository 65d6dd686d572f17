//! Seeds from DNS SRV records (RFC 2782), for schedulers that assign ports.
//!
//! Such a seed is written `dnssrv+NAME`, as in Thanos and Loki. `@IP:PORT` may follow, to ask that DNS
//! server instead of the system's.

#[cfg(feature = "srv")]
mod lookup;

use std::net::{IpAddr, SocketAddr};

#[cfg(feature = "srv")]
pub(super) use self::lookup::lookup;
use super::seed::is_name;

/// The beginning of a seed that names SRV records.
pub(super) const PREFIX: &str = "dnssrv+";

const DNS_PORT: u16 = 53;

/// The SRV records to ask for, and whom to ask.
#[derive(PartialEq, Debug)]
pub(super) struct Query<'a> {
    name: &'a str,
    /// `None` selects the system's DNS servers.
    server: Option<SocketAddr>,
}

impl<'a> Query<'a> {
    /// Parses the text after the [`PREFIX`]. An error says how to correct it.
    pub(super) fn parse(text: &'a str) -> Result<Self, String> {
        let (name, server) = match text.split_once('@') {
            Some((name, server)) => (name, Some(parse_server(server)?)),
            None => (text, None),
        };
        match name.split_once(':') {
            Some((name, _)) if is_name(name) => Err(format!(
                "leave out the port, since the SRV records have the ports: {PREFIX}{name}"
            )),
            _ if is_name(name) => Ok(Self { name, server }),
            _ => Err(format!(
                "give the name of the records, such as {PREFIX}_gossip._udp.example.org"
            )),
        }
    }
}

fn parse_server(text: &str) -> Result<SocketAddr, String> {
    let with_default_port = || text.parse().ok().map(|ip: IpAddr| SocketAddr::new(ip, DNS_PORT));
    let server = text.parse().ok().or_else(with_default_port).filter(|it| it.port() != 0);
    server.ok_or_else(|| {
        "give the IP address of a DNS server after the `@`, such as @127.0.0.1:8600".into()
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_malformed_query_is_refused_with_advice() {
        for (text, advice) in [
            ("", "give the name"),
            ("@10.0.0.1", "give the name"),
            ("10.0.0.1", "give the name"),
            ("web.service.consul:7101", "leave out the port"),
            ("web.service.consul@consul", "give the IP address"),
            ("web.service.consul@10.0.0.1:0", "give the IP address"),
        ] {
            let error = Query::parse(text).expect_err(text);
            assert!(error.starts_with(advice), "{text}: {error}");
        }
    }

    proptest! {
        #[test]
        fn a_query_is_read_as_it_was_written(
            name in "(_?[a-z][a-z0-9-]{0,5}\\.){0,3}[a-z]{1,5}\\.?",
            ip: IpAddr,
            port in 1_u16..,
        ) {
            for (suffix, server) in [
                (String::new(), None),
                (format!("@{ip}"), Some(SocketAddr::new(ip, 53))),
                (format!("@{}", SocketAddr::new(ip, port)), Some(SocketAddr::new(ip, port))),
            ] {
                let text = format!("{name}{suffix}");
                prop_assert_eq!(Query::parse(&text), Ok(Query { name: &name, server }));
            }
        }
    }
}

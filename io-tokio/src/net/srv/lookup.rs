//! Looks up SRV records, and the addresses of their targets.
//!
//! Only an answer over TCP is complete. Consul shortens an answer to one datagram, and by default does not set
//! the flag that would make a resolver ask again over TCP. An answer over UDP still serves for joining.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use hickory_resolver::TokioResolver;
use hickory_resolver::config::{NameServerConfig, ProtocolConfig, ResolverConfig, ResolverOpts};
use hickory_resolver::lookup::Lookup;
use hickory_resolver::net::NetError;
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::proto::rr::{Name, RData};
use hickory_resolver::system_conf::read_system_conf;
use tokio::time::timeout;

use super::Query;
use crate::net::found::{Found, SeedFault};

/// How long the answer over TCP may take. A firewall that drops TCP must not use up the timeout of a join.
const TCP_TIMEOUT: Duration = Duration::from_secs(3);

/// The addresses of all targets. Priorities and weights are ignored, since a node contacts every seed.
pub(in crate::net) async fn lookup(query: &str) -> Found {
    try_lookup(query).await.unwrap_or_else(|error| Found::nothing(SeedFault::Lookup, error))
}

async fn try_lookup(query: &str) -> io::Result<Found> {
    let Query { name, server } = Query::parse(query).map_err(io::Error::other)?;
    let (config, options) = settings(server)?;
    let over_tcp = resolver(only_tcp(config.clone()), options.clone())?;
    let cause = match timeout(TCP_TIMEOUT, over_tcp.srv_lookup(name)).await {
        Ok(Ok(answer)) => return resolve_targets(&over_tcp, &answer).await,
        Ok(Err(error)) if error.is_no_records_found() => {
            return Err(explain(&error, "SRV records"));
        }
        Ok(Err(error)) => error.to_string(),
        Err(_) => "timed out".into(),
    };
    let over_udp = resolver(config, options)?;
    let answer = over_udp.srv_lookup(name).await.map_err(|it| explain(&it, "SRV records"))?;
    let mut found = resolve_targets(&over_udp, &answer).await?;
    let doubt = io::Error::other(format!(
        "the DNS server has not answered over TCP ({cause}), and its answer over UDP may lack records; let this \
         node reach its TCP port"
    ));
    found.merge(Found::nothing(SeedFault::UdpOnly, doubt));
    Ok(found)
}

/// Each lookup reads the settings anew, so it sees the current `resolv.conf`.
fn settings(server: Option<SocketAddr>) -> io::Result<(ResolverConfig, ResolverOpts)> {
    let Some(server) = server else { return read_system_conf().map_err(io::Error::other) };
    let mut config = NameServerConfig::udp_and_tcp(server.ip());
    config.connections.iter_mut().for_each(|it| it.port = server.port());
    Ok((ResolverConfig::from_name_servers(vec![config]), ResolverOpts::default()))
}

fn only_tcp(mut config: ResolverConfig) -> ResolverConfig {
    for server in &mut config.name_servers {
        server.connections.retain(|it| matches!(it.protocol, ProtocolConfig::Tcp));
    }
    config
}

/// Each lookup has new resolvers, so no cache outlives it.
fn resolver(config: ResolverConfig, options: ResolverOpts) -> io::Result<TokioResolver> {
    let builder = TokioResolver::builder_with_config(config, TokioRuntimeProvider::default());
    builder.with_options(options).build().map_err(io::Error::other)
}

async fn resolve_targets(resolver: &TokioResolver, answer: &Lookup) -> io::Result<Found> {
    let mut lookups = Vec::new();
    for (target, ports) in targets(answer) {
        let attached = attached_addresses(answer, &target);
        let lookup = resolve_target(resolver.clone(), target, attached, ports);
        lookups.push(async { Found::from(lookup.await) });
    }
    if lookups.is_empty() {
        return Err(io::Error::other("its SRV records name no target"));
    }
    Ok(Found::gather(lookups).await)
}

/// The ports of each target. The target `.` means that the service is not offered.
fn targets(answer: &Lookup) -> BTreeMap<Name, BTreeSet<u16>> {
    let mut targets = BTreeMap::<_, BTreeSet<_>>::new();
    for record in answer.answers() {
        if let RData::SRV(srv) = &record.data
            && !srv.target.is_root()
            && srv.port != 0
        {
            targets.entry(srv.target.clone()).or_default().insert(srv.port);
        }
    }
    targets
}

/// The addresses of a target that the server has sent along with the SRV records.
fn attached_addresses(answer: &Lookup, target: &Name) -> Vec<IpAddr> {
    let records = answer.additionals().iter().filter(|it| it.name == *target);
    records.filter_map(|it| it.data.ip_addr()).collect()
}

/// Combines the target's addresses with its ports. Asks for the addresses only if `ips` is empty.
async fn resolve_target(
    resolver: TokioResolver,
    target: Name,
    mut ips: Vec<IpAddr>,
    ports: BTreeSet<u16>,
) -> io::Result<Vec<SocketAddr>> {
    if ips.is_empty() {
        let found = resolver.lookup_ip(target.clone()).await;
        ips.extend(
            found.map_err(|it| explain(&it, &format!("address for the target {target}")))?.iter(),
        );
    }
    Ok(ips.iter().flat_map(|&ip| ports.iter().map(move |&port| (ip, port).into())).collect())
}

fn explain(error: &NetError, wanted: &str) -> io::Error {
    io::Error::other(match error.is_no_records_found() {
        true => format!("the DNS server has no {wanted}"),
        false => format!("the DNS server has sent no {wanted} ({error}); check that it runs"),
    })
}

//! Looks up SRV records, and the addresses of their targets.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr};

use hickory_resolver::TokioResolver;
use hickory_resolver::config::{NameServerConfig, ResolverConfig};
use hickory_resolver::lookup::Lookup;
use hickory_resolver::net::NetError;
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::proto::rr::{Name, RData};
use tokio::task::JoinSet;

use super::Query;

/// The most targets that are looked up at a time. Each lookup takes two sockets.
const CONCURRENCY: usize = 16;

/// The addresses of all targets. Priorities and weights are ignored, since a node contacts every seed.
/// A target without an address is left out, unless no target has one.
pub(in crate::net) async fn lookup(query: Query<'_>) -> io::Result<Vec<SocketAddr>> {
    let resolver = resolver(query.server).map_err(io::Error::other)?;
    let answer = resolver.srv_lookup(query.name).await.map_err(|it| explain(&it, "SRV records"))?;
    let mut targets = targets(&answer).into_iter();
    let mut lookups = JoinSet::new();
    let mut addresses = Vec::new();
    let mut failure = io::Error::other("its SRV records name no target");
    loop {
        for (target, ports) in targets.by_ref().take(CONCURRENCY - lookups.len()) {
            let attached = attached_addresses(&answer, &target);
            lookups.spawn(resolve_target(resolver.clone(), target, attached, ports));
        }
        match lookups.join_next().await.transpose()? {
            Some(Ok(found)) => addresses.extend(found),
            Some(Err(error)) => failure = error,
            None if addresses.is_empty() => return Err(failure),
            None => return Ok(addresses),
        }
    }
}

/// Each lookup has a new resolver, so it sees the current records and the current `resolv.conf`.
fn resolver(server: Option<SocketAddr>) -> Result<TokioResolver, NetError> {
    let Some(server) = server else { return TokioResolver::builder_tokio()?.build() };
    let mut config = NameServerConfig::udp_and_tcp(server.ip());
    config.connections.iter_mut().for_each(|it| it.port = server.port());
    let config = ResolverConfig::from_name_servers(vec![config]);
    TokioResolver::builder_with_config(config, TokioRuntimeProvider::default()).build()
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

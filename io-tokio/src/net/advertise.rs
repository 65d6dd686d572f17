//! Chooses the address that a node advertises.

mod host_name;

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

use rumormill_contract::util::text::printable;

pub use self::host_name::AdvertisedNameError;
use super::network::{Interface, Network};
use super::seed::{Seed, is_name};

/// The user's rule for the advertised address. All variants without a port use the socket's port.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) enum Advertise {
    /// No rule: the bind address, or the host's address that leads to the seeds.
    #[default]
    Any,
    Address(SocketAddr),
    Ip(IpAddr),
    Subnet(IpAddr, u32),
    /// An interface, or a host name if the host has no such interface.
    Interface(String),
    /// A host name and a port.
    Name(String, u16),
}

/// Why a node has no address to advertise. Its message lists the candidates.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AdvertiseError {
    advertise: Advertise,
    bind: IpAddr,
    is_ambiguous: bool,
    candidates: Vec<Interface>,
}

impl Advertise {
    /// The IP address to advertise, or `None` if it must be chosen from the host's addresses.
    pub(crate) fn fixed(&self, bind: SocketAddr) -> Option<IpAddr> {
        match *self {
            Self::Address(address) => Some(address.ip()),
            Self::Ip(ip) => Some(ip),
            Self::Any if !bind.ip().is_unspecified() => Some(bind.ip()),
            _ => None,
        }
    }

    /// The address of a node with this IP address, whose socket has this port.
    pub(crate) fn with(&self, ip: IpAddr, port: u16) -> SocketAddr {
        if let Self::Address(address) = *self { address } else { SocketAddr::new(ip, port) }
    }

    /// Whether the choice may depend on the routes to the seeds.
    pub(crate) fn needs_routes(&self, bind: SocketAddr, host: &[Interface]) -> bool {
        host.iter().filter(|it| self.admits(bind.ip(), it) && !it.ip.is_loopback()).count() != 1
    }

    /// Chooses among the host's addresses that match the rule. Four preferences narrow the choice,
    /// in this order:
    ///
    /// 1. addresses in `routes`, the local addresses from which the seeds are reached
    /// 2. non-loopback addresses
    /// 3. addresses that are not link-local, such as the second address of a task on Fargate
    /// 4. IPv4 addresses
    ///
    /// It is an error unless exactly one address remains.
    pub(crate) fn choose(
        &self,
        bind: SocketAddr,
        host: &[Interface],
        routes: &[IpAddr],
    ) -> Result<IpAddr, AdvertiseError> {
        let mut candidates = Vec::from_iter(host.iter().filter(|it| self.admits(bind.ip(), it)));
        prefer(&mut candidates, |it| routes.contains(&it.ip));
        prefer(&mut candidates, |it| !it.ip.is_loopback());
        prefer(&mut candidates, |it| !matches!(it.ip, IpAddr::V4(ip) if ip.is_link_local()));
        prefer(&mut candidates, |it| it.ip.is_ipv4());
        // Do not fall back to loopback just because it is the only address: the network may not be
        // up yet.
        candidates
            .retain(|it| *self != Self::Any || !it.ip.is_loopback() || routes.contains(&it.ip));
        if let [only] = candidates[..] {
            return Ok(only.ip);
        }
        let is_ambiguous = !candidates.is_empty();
        let candidates =
            if is_ambiguous { candidates.into_iter().cloned().collect() } else { host.into() };
        Err(AdvertiseError { advertise: self.clone(), bind: bind.ip(), is_ambiguous, candidates })
    }

    /// Whether a host address matches the rule and is covered by `bind`. IPv6 link-local addresses
    /// are excluded, because they need a scope id and node identities carry none.
    fn admits(&self, bind: IpAddr, Interface { name, ip }: &Interface) -> bool {
        let is_bound = match bind.is_unspecified() {
            true => bind.is_ipv6() || ip.is_ipv4(),
            false => bind.to_canonical() == *ip,
        };
        let matches = match self {
            Self::Subnet(network, prefix) => common_prefix(*network, *ip) >= Some(*prefix),
            Self::Interface(interface) => interface == name,
            _ => true,
        };
        is_bound && matches && !matches!(ip, IpAddr::V6(ip) if ip.is_unicast_link_local())
    }
}

/// The local addresses from which the host reaches these peers.
///
/// Skips loopback peers with the node's own port. Such a peer is the node itself, since many hosts
/// resolve their own name to a loopback address.
pub(crate) fn routes(network: &Network, bind: SocketAddr, peers: &[SocketAddr]) -> Vec<IpAddr> {
    let others = peers.iter().filter(|it| !it.ip().is_loopback() || it.port() != bind.port());
    others.filter_map(|peer| Some(network.route_to(*peer).ok()?.ip().to_canonical())).collect()
}

/// Keeps only the preferred candidates, if there are any.
fn prefer<T>(candidates: &mut Vec<T>, is_preferred: impl Fn(&T) -> bool) {
    if candidates.iter().any(&is_preferred) {
        candidates.retain(is_preferred);
    }
}

/// The number of equal leading bits, if both are of one family.
fn common_prefix(a: IpAddr, b: IpAddr) -> Option<u32> {
    match (a, b) {
        (IpAddr::V4(a), IpAddr::V4(b)) => Some((a.to_bits() ^ b.to_bits()).leading_zeros()),
        (IpAddr::V6(a), IpAddr::V6(b)) => Some((a.to_bits() ^ b.to_bits()).leading_zeros()),
        _ => None,
    }
}

impl FromStr for Advertise {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let unbracketed = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        if let Ok(Seed::Address(address)) = text.parse() {
            Ok(Self::Address(address))
        } else if let Ok(ip) = unbracketed.unwrap_or(text).parse() {
            Ok(Self::Ip(ip))
        } else if let Some((ip, prefix)) = text.split_once('/') {
            let ip = ip.parse().map_err(drop)?;
            let prefix = prefix.parse().map_err(drop)?;
            (common_prefix(ip, ip) >= Some(prefix)).then_some(Self::Subnet(ip, prefix)).ok_or(())
        } else if let Some((host, port)) = text.split_once(':') {
            let port = port.parse().map_err(drop)?;
            (is_name(host) && port != 0).then(|| Self::Name(host.into(), port)).ok_or(())
        } else {
            let is_interface = text.starts_with(char::is_alphabetic);
            (is_interface || is_name(text)).then(|| Self::Interface(text.into())).ok_or(())
        }
    }
}

impl fmt::Display for AdvertiseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { advertise, bind, is_ambiguous, candidates } = self;
        let scope = match advertise {
            Advertise::Subnet(network, prefix) => format!("the subnet {network}/{prefix}"),
            Advertise::Interface(name) => format!("the interface {}", printable(name)),
            _ => "this host".into(),
        };
        let listed = list(candidates);
        match is_ambiguous {
            true => write!(
                f,
                "the node must advertise one address, and {scope} has several: {listed}; choose it, its interface or \
                 its subnet"
            ),
            false => write!(
                f,
                "the node must advertise an address, and finds none for {scope} that others can reach through a socket \
                 on {bind}; the host has {listed}"
            ),
        }
    }
}

impl std::error::Error for AdvertiseError {}

fn list(host: &[Interface]) -> String {
    let listed = Vec::from_iter(host.iter().map(|it| format!("{} ({})", it.ip, it.name)));
    if listed.is_empty() { "none".into() } else { listed.join(", ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOST: [(&str, &str); 6] = [
        ("lo", "127.0.0.1"),
        ("eth0", "10.0.0.3"),
        ("eth0", "fd00::3"),
        ("eth0", "fe80::3"),
        ("eth1", "192.168.1.3"),
        ("wg0", "fd01::3"),
    ];

    fn choose(advertise: &str, bind: &str, host: &[(&str, &str)], routes: &[&str]) -> String {
        let ip = |text: &str| text.parse::<IpAddr>().expect("an address");
        let host =
            Vec::from_iter(host.iter().map(|it| Interface { name: it.0.into(), ip: ip(it.1) }));
        let routes = Vec::from_iter(routes.iter().map(|it| ip(it)));
        let chosen = advertise.parse::<Advertise>().unwrap_or_default().choose(
            (ip(bind), 1).into(),
            &host,
            &routes,
        );
        chosen.map_or_else(|error| error.to_string(), |ip| ip.to_string())
    }

    #[test]
    fn the_address_is_the_only_one_that_matches_and_leads_to_the_seeds() {
        for (advertise, bind, routes, expected) in [
            ("", "0.0.0.0", &["192.168.1.3"][..], "192.168.1.3"),
            ("", "0.0.0.0", &["127.0.0.1"], "127.0.0.1"),
            ("", "0.0.0.0", &["127.0.0.1", "10.0.0.3"], "10.0.0.3"),
            ("", "::", &["fd00::3"], "fd00::3"),
            ("", "::", &["fd00::3", "10.0.0.3"], "10.0.0.3"),
            ("eth0", "::", &[], "10.0.0.3"),
            ("eth0", "::", &["fd00::3"], "fd00::3"),
            ("eth0", "0.0.0.0", &["192.168.1.3"], "10.0.0.3"),
            ("lo", "0.0.0.0", &[], "127.0.0.1"),
            ("192.168.0.0/16", "0.0.0.0", &[], "192.168.1.3"),
            ("fd01::/16", "::", &[], "fd01::3"),
        ] {
            assert_eq!(
                choose(advertise, bind, &HOST, routes),
                expected,
                "{advertise} {bind} {routes:?}"
            );
        }
        assert_eq!(choose("", "0.0.0.0", &HOST[..4], &[]), "10.0.0.3");
    }

    #[test]
    fn a_link_local_address_is_chosen_only_for_want_of_another_or_for_its_route() {
        let task = [("eth0", "169.254.172.2"), ("eth1", "fd00::5"), ("eth1", "10.0.193.5")];
        assert_eq!(choose("", "0.0.0.0", &task, &[]), "10.0.193.5");
        assert_eq!(choose("", "::", &task[..2], &[]), "fd00::5");
        assert_eq!(choose("", "0.0.0.0", &task[..1], &[]), "169.254.172.2");
        assert_eq!(choose("", "0.0.0.0", &task, &["169.254.172.2"]), "169.254.172.2");
    }

    #[test]
    fn an_error_lists_the_candidates() {
        for routes in [&[][..], &["10.0.0.3", "192.168.1.3"]] {
            let error = choose("", "0.0.0.0", &HOST, routes);
            assert!(
                error.contains("several: 10.0.0.3 (eth0), 192.168.1.3 (eth1); choose"),
                "{error}"
            );
        }
        for (advertise, bind, host) in [
            ("", "0.0.0.0", &HOST[..1]),
            ("eth9", "0.0.0.0", &HOST),
            ("wg0", "0.0.0.0", &HOST),
            ("eth0", "127.0.0.1", &HOST),
            ("fe80::/10", "::", &HOST),
        ] {
            let error = choose(advertise, bind, host, &[]);
            assert!(
                error.contains("finds none") && error.contains("the host has 127.0.0.1 (lo)"),
                "{error}"
            );
        }
    }

    #[test]
    fn a_mistyped_address_is_no_interface() {
        for text in ["", "10.0.0.300", "10.0.0.0/33", "::/129", "eth0/8", "host:0", ":7101"] {
            assert_eq!(text.parse::<Advertise>(), Err(()), "{text}");
        }
    }

    proptest::proptest! {
        #[test]
        fn a_subnet_contains_its_own_address(text in r"[0-9]{1,3}(\.[0-9]{1,3}){3}/[0-9]{1,3}|[0-9a-f:]{2,9}/[0-9]{1,3}") {
            if let Ok(advertise @ Advertise::Subnet(ip, _)) = text.parse() {
                let is_link_local = matches!(ip, IpAddr::V6(ip) if ip.is_unicast_link_local());
                let admitted = advertise.admits([0; 16].into(), &Interface { name: String::new(), ip });
                assert_eq!(admitted, !is_link_local);
            }
        }
    }
}

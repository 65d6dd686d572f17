//! Chooses and checks the addresses of a node: where it listens, what it advertises, and its seeds.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use super::ClusterBuilder;
use crate::cluster::resolver::Resolver;
use crate::cluster::{JoinError, Seed};
use crate::net::addresses::{check_advertised, check_advertised_ip};
use crate::net::advertise::{Advertise, routes};

/// A bind address that allows every address of the host.
pub(super) const ANYWHERE: SocketAddr = SocketAddr::new(IpAddr::V6(Ipv6Addr::UNSPECIFIED), 0);

impl ClusterBuilder {
    /// The address to bind, and the IP address to advertise.
    pub(super) async fn locate(
        &self,
        advertise: &Advertise,
        resolver: &mut Resolver,
        resolves_first: bool,
    ) -> Result<(SocketAddr, IpAddr), JoinError> {
        let given = self.parsed_bind()?;
        let needs_seeds = |bind| {
            advertise.fixed(bind).is_none()
                && self.network.interfaces().is_ok_and(|host| advertise.needs_routes(bind, &host))
        };
        let limit = self.effective_timeout();
        let found = match given {
            Some(bind) if needs_seeds(bind) => resolver.find_route(bind, limit).await,
            _ if resolves_first => resolver.find_any(given, limit).await,
            _ => Ok(()),
        };
        // Without `resolves_first`, ignore a failed lookup. If the node then cannot pick an address, `choose` gives
        // a better error, which lists the host's addresses.
        if let (Err((name, error)), true) = (found, resolves_first) {
            return Err(JoinError::Resolve(name, error));
        }
        let seeds = resolver.addresses(given);
        let bind = match (given, advertise) {
            (Some(bind), _) => bind,
            (None, Advertise::Subnet(..) | Advertise::Interface(_)) => {
                (self.choose(advertise, ANYWHERE, &seeds)?, 0).into()
            }
            (None, _) => self.default_bind(&seeds)?,
        };
        self.check_addresses(advertise, bind)?;
        Ok((bind, self.choose(advertise, bind, &seeds)?))
    }

    /// Chooses the IP address to advertise.
    fn choose(
        &self,
        advertise: &Advertise,
        bind: SocketAddr,
        seeds: &[SocketAddr],
    ) -> Result<IpAddr, JoinError> {
        if let Some(ip) = advertise.fixed(bind) {
            return Ok(ip);
        }
        let host = self.network.interfaces().map_err(JoinError::Interfaces)?;
        Ok(advertise.choose(bind, &host, &routes(&self.network, bind, seeds))?)
    }

    pub(super) fn parsed_advertise(&self) -> Result<Advertise, JoinError> {
        let parse =
            |text: &String| text.parse().map_err(|()| JoinError::InvalidAdvertise(text.clone()));
        self.advertise.as_ref().map_or(Ok(Advertise::Any), parse)
    }

    pub(super) async fn resolved_advertise(&self) -> Result<Advertise, JoinError> {
        let advertise = self.parsed_advertise()?;
        Ok(advertise.resolve(&self.network, self.parsed_bind()?).await?)
    }

    pub(super) fn parsed_seeds(&self) -> Result<Vec<Seed>, JoinError> {
        parse_seeds(&self.seeds, self.fixed_port()?)
    }

    fn fixed_port(&self) -> Result<Option<u16>, JoinError> {
        Ok(self.parsed_bind()?.map(|bind| bind.port()).filter(|port| *port != 0))
    }

    pub(super) fn resolver(&self) -> Result<Resolver, JoinError> {
        Ok(Resolver::new(self.parsed_seeds()?, self.fixed_port()?, self.network.clone()))
    }

    pub(super) fn check_addresses(
        &self,
        advertise: &Advertise,
        bind: SocketAddr,
    ) -> Result<(), JoinError> {
        let mut seeds = self.parsed_seeds()?;
        if self.may_switch_family {
            seeds.retain(|it| !matches!(it, Seed::Address(it) if it.is_ipv4() != bind.is_ipv4()));
        }
        seeds.iter().try_for_each(|seed| seed.check(bind))?;
        match *advertise {
            Advertise::Address(address) => Ok(check_advertised(address, bind)?),
            Advertise::Ip(ip) => Ok(check_advertised_ip(ip, bind)?),
            _ => Ok(()),
        }
    }

    /// The local address from which the host reaches the first routable seed.
    fn default_bind(&self, seeds: &[SocketAddr]) -> Result<SocketAddr, JoinError> {
        let route = |seed: &SocketAddr| {
            self.network.route_to(*seed).map_err(|why| JoinError::Resolve(seed.to_string(), why))
        };
        seeds.iter().map(route).reduce(Result::or).unwrap_or(Ok((Ipv4Addr::LOCALHOST, 0).into()))
    }

    pub(super) fn parsed_bind(&self) -> Result<Option<SocketAddr>, JoinError> {
        let parse =
            |text: &String| text.parse().map_err(|_| JoinError::InvalidAddress(text.clone()));
        self.bind.as_ref().map(parse).transpose()
    }
}

/// Parses the seeds of a node. A seed without a port takes `port`, if the node has a fixed one.
pub(in crate::cluster) fn parse_seeds(
    seeds: impl IntoIterator<Item: ToString>,
    port: Option<u16>,
) -> Result<Vec<Seed>, JoinError> {
    let parse = |text: String| {
        Seed::parse_with_port(&text, port).map_err(|why| JoinError::InvalidSeed(text, why))
    };
    seeds.into_iter().map(|seed| parse(seed.to_string())).collect()
}

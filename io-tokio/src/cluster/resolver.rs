//! Periodically resolves the host names of seeds.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::shared::{Shared, State};
use crate::net::addresses::check_seed;
use crate::net::network::Network;
use crate::net::seed::Seed;

/// The initial backoff between lookups. It doubles after each one.
const FIRST_PAUSE: Duration = Duration::from_secs(1);

/// The maximum backoff, so that a changed address is noticed within a minute.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// How long a starting node waits for further lookups once one seed has an address.
const GRACE: Duration = Duration::from_secs(1);

/// The seeds of a node: literal addresses, and host names with their latest addresses.
pub(super) struct Resolver {
    network: Network,
    addresses: Vec<SocketAddr>,
    names: Vec<Name>,
}

struct Name {
    text: String,
    /// The result of the latest successful lookup.
    addresses: Vec<SocketAddr>,
    /// Why the latest lookup failed.
    error: Option<io::Error>,
}

impl Resolver {
    pub(super) fn new(seeds: Vec<Seed>, network: Network) -> Self {
        let mut addresses = Vec::new();
        let mut names = Vec::new();
        for seed in seeds {
            match seed {
                Seed::Address(address) => addresses.push(address),
                Seed::Name(text) => names.push(Name { text, addresses: Vec::new(), error: None }),
            }
        }
        Self { network, addresses, names }
    }

    /// The known addresses that a socket on `bind` can reach. With `None`, all known addresses.
    pub(super) fn addresses(&self, bind: Option<SocketAddr>) -> Vec<SocketAddr> {
        let all = self.addresses.iter().chain(self.names.iter().flat_map(|name| &name.addresses));
        all.copied().filter(|&address| is_usable(address, bind)).collect()
    }

    /// Resolves the names until a seed has an address. After `limit`, returns the first name and its error.
    pub(super) async fn find_any(
        &mut self,
        bind: Option<SocketAddr>,
        limit: Duration,
    ) -> Result<(), (String, io::Error)> {
        let finding = async {
            while !self.names.is_empty() {
                self.resolve(bind, GRACE).await;
                if !self.addresses(bind).is_empty() {
                    return;
                }
                sleep(FIRST_PAUSE).await;
            }
        };
        if timeout(limit, finding).await.is_ok() || !self.addresses(bind).is_empty() {
            return Ok(());
        }
        let Name { text, error, .. } = self.names.swap_remove(0);
        Err((text, error.unwrap_or_else(|| io::ErrorKind::TimedOut.into())))
    }

    /// Installs this resolver's seeds in the node, and keeps their addresses current.
    pub(super) fn follow(mut self, shared: &Arc<Shared>) {
        let node = Arc::clone(shared);
        let bind = Some(shared.local_address);
        shared.update(|state, now| {
            self.apply(state, now, bind);
            state.seeds.resolver = JoinSet::new();
            if self.names.is_empty() || state.is_closed() {
                return;
            }
            let following = async move {
                let mut pause = FIRST_PAUSE;
                loop {
                    let before = self.addresses(bind);
                    self.resolve(bind, pause).await;
                    if self.addresses(bind) != before {
                        node.update(|state, now| self.apply(state, now, bind));
                    }
                    sleep(pause).await;
                    pause = LONGEST_PAUSE.min(2 * pause);
                }
            };
            state.seeds.resolver.spawn_on(following, &shared.runtime.handle);
        });
    }

    fn apply(&self, state: &mut State, now: Duration, bind: Option<SocketAddr>) {
        let usable = |name: &Name| {
            name.addresses.iter().copied().filter(|&it| is_usable(it, bind)).collect()
        };
        state.seeds.resolved =
            self.names.iter().map(|name| (name.text.clone(), usable(name))).collect();
        state.seeds.addresses = self.addresses(bind);
        state.endpoint.set_seeds(now, &state.seeds.addresses);
        if self.names.iter().any(|name| name.addresses.is_empty()) {
            state.endpoint.expect_seeds();
        }
    }

    /// Looks up all names concurrently. Once any seed has an address, waits at most `grace` for
    /// each further result.
    async fn resolve(&mut self, bind: Option<SocketAddr>, grace: Duration) {
        let mut lookups = JoinSet::new();
        for (index, name) in self.names.iter().enumerate() {
            let network = self.network.clone();
            let text = name.text.clone();
            lookups.spawn(async move { (index, network.resolve(text).await) });
        }
        loop {
            let limit = if self.addresses(bind).is_empty() { Duration::MAX } else { grace };
            let Ok(Some(Ok((index, found)))) = timeout(limit, lookups.join_next()).await else {
                return;
            };
            self.names[index].update(found, bind);
        }
    }
}

impl Name {
    /// A failed lookup keeps the previous addresses.
    fn update(&mut self, found: io::Result<Vec<SocketAddr>>, bind: Option<SocketAddr>) {
        let error = match found {
            Ok(mut addresses) if addresses.iter().any(|&address| is_usable(address, bind)) => {
                // IPv4 first.
                addresses.sort_unstable();
                addresses.dedup();
                self.addresses = addresses;
                self.error = None;
                return;
            }
            Ok(_) => io::Error::other("it has no address that the node's socket can reach"),
            Err(error) => error,
        };
        if self.error.is_none() {
            tracing::warn!("cannot join through {}: {error}; the node keeps trying", self.text);
        }
        self.error = Some(error);
    }
}

fn is_usable(address: SocketAddr, bind: Option<SocketAddr>) -> bool {
    bind.is_none_or(|bind| check_seed(address, bind).is_ok())
}

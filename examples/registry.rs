//! A service registry with feature flags. Two web servers register, a load balancer follows them,
//! and an operator turns on a flag. Run it with `cargo run --example registry`.

use std::collections::BTreeMap;
use std::error::Error;

use rumormill::cluster::map::{Change, Item, Watch};
use rumormill::cluster::{All, Cluster, ClusterBuilder};

/// The backends of a load balancer.
///
/// A node that is cut off takes all other members for failed, and hides their entries. The balancer
/// then keeps its last reliable list, since the backends are probably healthy.
struct Backends {
    watch: Watch,
    /// The entries as the node has them now.
    latest: BTreeMap<String, Item>,
    is_fresh: bool,
    /// The addresses to send requests to.
    list: Vec<String>,
}

impl Backends {
    fn of(balancer: &Cluster) -> Self {
        let watch = balancer.map().watch("services/web/").with_freshness();
        Self { watch, latest: BTreeMap::new(), is_fresh: false, list: Vec::new() }
    }

    /// Applies the next change of the registry.
    async fn update(&mut self) -> Result<(), Box<dyn Error>> {
        match self.watch.next().await.ok_or("the node has stopped")? {
            Change::Put(item) => _ = self.latest.insert(item.key().into(), item),
            Change::Delete(key) => _ = self.latest.remove(&key),
            Change::Stale(cause) => {
                println!("keeping {:?}: {cause}", self.list);
                self.is_fresh = false;
            }
            Change::Fresh => self.is_fresh = true,
            _ => {}
        }
        if self.is_fresh {
            let address = |item: &Item| String::from_utf8_lossy(&item.value()).into_owned();
            self.list = self.latest.values().map(address).collect();
        }
        Ok(())
    }

    async fn wait_for(&mut self, count: usize) -> Result<(), Box<dyn Error>> {
        while self.list.len() != count {
            self.update().await?;
        }
        println!("backends: {:?}", self.list);
        Ok(())
    }
}

async fn start_servers(node: ClusterBuilder) -> Result<Vec<Cluster>, Box<dyn Error>> {
    let mut servers = Vec::new();
    for (name, address) in [("web-1", "10.0.0.1:80"), ("web-2", "10.0.0.2:80")] {
        let server = node.clone().name(name).join().await?;
        // The entry is visible while this member lives.
        server.map().put(format!("services/web/{name}"), address).ephemeral().await?;
        servers.push(server);
    }
    Ok(servers)
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let balancer = Cluster::builder().name("balancer").join().await?;
    let mut backends = Backends::of(&balancer);
    let servers = start_servers(Cluster::builder().seed(balancer.address())).await?;
    backends.wait_for(2).await?;

    let flags = balancer.map().typed::<bool>();
    let outcome = flags.put("flags/dark-mode", &true).confirmed_by(All).await?;
    println!("{}", outcome.reach()); // 3 of 3 members have it
    for server in &servers {
        assert_eq!(server.map().typed::<bool>().get("flags/dark-mode")?, Some(true));
    }

    servers[0].leave().await?;
    backends.wait_for(1).await?;
    assert_eq!(backends.list, ["10.0.0.2:80"]);
    Ok(())
}

#[test]
fn the_balancer_follows_the_servers() -> Result<(), Box<dyn Error>> {
    main()
}

#[tokio::test(start_paused = true)]
async fn a_balancer_that_is_cut_off_keeps_its_list() -> Result<(), Box<dyn Error>> {
    let network = rumormill::cluster::MemoryNetwork::new(1);
    let node = Cluster::builder().network(&network);
    let balancer = node.clone().join().await?;
    let mut backends = Backends::of(&balancer);
    let servers = start_servers(node.seed(balancer.address())).await?;
    backends.wait_for(2).await?;

    network.partition([balancer.address()], servers.iter().map(Cluster::address));
    while !backends.latest.is_empty() {
        backends.update().await?;
    }
    assert_eq!(backends.list.len(), 2);
    network.heal();
    while !backends.is_fresh {
        backends.update().await?;
    }
    assert_eq!(backends.list.len(), 2);
    Ok(())
}

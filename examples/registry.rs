//! The cluster layer of a search service: a registry of the ready members, shared settings, notifications that
//! are sent once, a cluster-wide rate limit, and a graceful shutdown. Run it with `cargo run --example registry`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use rumormill::bytes::Bytes;
use rumormill::cluster::map::{PendingWrite, ValueWatch};
use rumormill::cluster::members::StateWatch;
use rumormill::cluster::placement::{Call, Options, ShardState};
use rumormill::cluster::{Cluster, ClusterBuilder, Live, Member};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::sleep;

type Error = Box<dyn std::error::Error + Send + Sync>;
type Ready = Vec<(Member, Searcher)>;

const PEER_TIMEOUT: Duration = Duration::from_secs(2);
const LOG_RETENTION: Duration = Duration::from_secs(600);

/// What each member publishes about itself.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
struct Searcher {
    grpc: SocketAddr,
    services: BTreeSet<String>,
    ready: bool,
}

#[derive(Default, Serialize, Deserialize)]
struct Settings {
    requests_per_second: u32,
}

#[derive(Clone)]
struct Layer {
    cluster: Cluster,
    own: Searcher,
    ready: watch::Receiver<Ready>,
}

impl Layer {
    /// Returns once the node has copied the settings, and has announced that it is ready.
    async fn start(builder: ClusterBuilder, own: Searcher) -> Result<Self, Error> {
        let cluster = builder.join().await?;
        let (list, ready) = watch::channel(Ready::new());
        cluster.spawn(follow_ready(cluster.member_state("search").watch(), list));
        let (latest, settings) = watch::channel(Settings::default());
        cluster.spawn(follow_settings(cluster.map().value("settings").watch(), latest));
        cluster.spawn(expire_log(cluster.weak_clone()));
        cluster.placement("limits").serve(Options::default().shards(64), move |_, state| {
            std::future::ready(Buckets::start(state, settings.clone()))
        })?;
        let layer = Self { cluster, own, ready };
        layer.set_ready(true).await?;
        Ok(layer)
    }

    fn set_ready(&self, ready: bool) -> PendingWrite {
        self.cluster.member_state("search").set(&Searcher { ready, ..self.own.clone() })
    }

    async fn set_settings(&self, settings: &Settings) -> Result<(), Error> {
        let write = self.cluster.map().value("settings").set(settings);
        write.confirmed_by(Live).timeout(PEER_TIMEOUT).await?.into_result()?;
        Ok(())
    }

    /// Alertmanager's rule: wait by rank, and notify unless the log has an entry. In a partition, each side notifies.
    async fn notify_once(&self, alert: &str, send: impl FnOnce()) -> Result<(), Error> {
        let id = self.cluster.id();
        let rank = self.ready.borrow().iter().take_while(|(member, _)| member.id() != id).count();
        sleep(PEER_TIMEOUT * rank as u32).await;
        let key = format!("log/{alert}");
        if self.cluster.map().get(&key).is_none() {
            send();
            self.cluster.map().put(key, id.to_string()).await?;
        }
        Ok(())
    }

    /// Takes one token of the tenant. Admits the request if the tenant's owner does not answer.
    async fn admit(&self, tenant: &str) -> bool {
        let call = self.cluster.placement("limits").call(tenant, "");
        call.timeout(Duration::from_millis(200)).await.map_or(true, |reply| reply == "yes")
    }

    /// Withdraws from the ready list, lets the open requests end, and leaves. The node leaves even if the withdrawal
    /// is not confirmed.
    async fn shutdown(&self, drain: impl Future<Output = ()>) -> Result<(), Error> {
        // Without `trust_member_list`, a node that sees no majority would refuse the write.
        let withdrawal = self.set_ready(false).confirmed_by(Live).trust_member_list();
        let outcome = withdrawal.timeout(PEER_TIMEOUT).await;
        drain.await;
        self.cluster.leave_within(Duration::from_secs(5)).await?;
        outcome?.into_result()?;
        Ok(())
    }
}

/// A node that is cut off takes the other members for failed. It keeps its last list, since they are probably healthy.
async fn follow_ready(mut view: StateWatch<Searcher>, list: watch::Sender<Ready>) {
    while let Some(snapshot) = view.next().await {
        if snapshot.freshness().is_ok() {
            let ready = snapshot.iter().filter(|(_, searcher)| searcher.ready);
            list.send_replace(ready.map(|(member, it)| (member.clone(), it.clone())).collect());
        }
    }
}

async fn follow_settings(mut values: ValueWatch<Settings>, latest: watch::Sender<Settings>) {
    while let Some(value) = values.next().await {
        match value {
            Ok(settings) => _ = latest.send_replace(settings.unwrap_or_default()),
            Err(error) => eprintln!("keeping the previous settings: {error}"),
        }
    }
}

/// An entry with a `ttl` would end with its writer. So the log has plain entries, and every member deletes the old ones.
async fn expire_log(cluster: Cluster) {
    loop {
        sleep(Duration::from_secs(60)).await;
        let horizon = cluster.now().saturating_sub(LOG_RETENTION);
        for item in cluster.map().list("log/").filter(|item| item.timestamp() < horizon) {
            if let Err(error) = cluster.map().delete(item.key()).local().await {
                eprintln!("{} stays until the next round: {error}", item.key());
            }
        }
    }
}

/// The tokens that the tenants of one shard have used in this second.
struct Buckets {
    used: BTreeMap<String, u32>,
    settings: watch::Receiver<Settings>,
}

impl Buckets {
    fn start(state: Option<Bytes>, settings: watch::Receiver<Settings>) -> Result<Self, Error> {
        let used = state.map(|it| serde_json::from_slice(&it)).transpose()?.unwrap_or_default();
        Ok(Self { used, settings })
    }
}

impl ShardState for Buckets {
    async fn call(&mut self, call: Call) -> Result<Bytes, Error> {
        let used = self.used.entry(String::from_utf8_lossy(&call.key).into()).or_default();
        *used += 1;
        let limit = self.settings.borrow().requests_per_second;
        Ok(if *used <= limit { "yes" } else { "no" }.into())
    }

    async fn stop(&mut self) -> Result<Bytes, Error> {
        Ok(serde_json::to_vec(&self.used)?.into())
    }

    async fn merge(&mut self, _: Bytes) -> Result<(), Error> {
        Ok(())
    }

    fn tick_interval(&self) -> Option<Duration> {
        Some(Duration::from_secs(1))
    }

    async fn on_tick(&mut self) {
        self.used.clear();
    }
}

// The layer ends here. The rest of the file runs it.

#[tokio::main]
async fn main() -> Result<(), Error> {
    let [a, b, c] = start_three(Cluster::builder()).await?;
    println!("ready: {:?}", names(&a));

    a.set_settings(&Settings { requests_per_second: 10 }).await?;
    println!("{} of 60 requests were admitted", admitted(&b).await);
    for layer in [&a, &b] {
        layer
            .notify_once("disk-full", || println!("{} notifies", layer.cluster.local_member()))
            .await?;
    }

    c.shutdown(async {}).await?;
    until_ready(&a, 2).await?;
    println!("ready: {:?}", names(&a));
    Ok(())
}

fn searcher() -> Searcher {
    Searcher { grpc: ([10, 0, 0, 1], 7280).into(), services: ["logs".into()].into(), ready: false }
}

async fn start_three(node: ClusterBuilder) -> Result<[Layer; 3], Error> {
    let a = Layer::start(node.clone().name("a"), searcher()).await?;
    let node = node.seed(a.cluster.address());
    let b = Layer::start(node.clone().name("b"), searcher()).await?;
    let c = Layer::start(node.name("c"), searcher()).await?;
    for layer in [&a, &b, &c] {
        until_ready(layer, 3).await?;
    }
    Ok([a, b, c])
}

async fn until_ready(layer: &Layer, count: usize) -> Result<(), Error> {
    layer.ready.clone().wait_for(|ready| ready.len() == count).await?;
    Ok(())
}

fn names(layer: &Layer) -> Vec<String> {
    layer.ready.borrow().iter().map(|(member, _)| member.name().into()).collect()
}

/// How many of 60 requests of one tenant are admitted.
async fn admitted(layer: &Layer) -> usize {
    let mut count = 0;
    for _ in 0..60 {
        count += usize::from(layer.admit("tenant").await);
    }
    count
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use rumormill::cluster::MemoryNetwork;
    use rumormill::cluster::testing::{FaultTest, TestFailure};

    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    #[test]
    fn the_layer_runs_on_sockets() -> Result<(), Error> {
        main()
    }

    #[tokio::test(start_paused = true)]
    async fn a_member_that_is_cut_off_keeps_its_list() -> Result<(), Error> {
        let network = MemoryNetwork::new(1);
        let [a, b, c] = start_three(Cluster::builder().network(&network)).await?;
        network.partition([a.cluster.address()], [b.cluster.address(), c.cluster.address()]);
        sleep(MINUTE).await;
        assert_eq!(names(&a), ["a", "b", "c"]);
        assert_eq!(names(&b), ["b", "c"]);
        network.heal();
        sleep(MINUTE).await;
        assert_eq!(names(&b), ["a", "b", "c"]);
        Ok(())
    }

    #[tokio::test(start_paused = true)]
    async fn a_member_is_off_the_list_while_it_drains() -> Result<(), Error> {
        let [a, _b, c] = start_three(Cluster::builder().network(&MemoryNetwork::new(1))).await?;
        c.shutdown(async { assert_eq!(names(&a), ["a", "b"]) }).await
    }

    #[tokio::test(start_paused = true)]
    async fn the_log_outlives_its_writer_and_then_expires() -> Result<(), Error> {
        let [a, b, _c] = start_three(Cluster::builder().network(&MemoryNetwork::new(1))).await?;
        let sent = Cell::new(0);
        let send = || sent.set(sent.get() + 1);
        a.notify_once("disk-full", send).await?;
        a.shutdown(async {}).await?;
        sleep(LOG_RETENTION - MINUTE).await;
        b.notify_once("disk-full", send).await?;
        assert_eq!(sent.get(), 1);
        sleep(3 * MINUTE).await;
        b.notify_once("disk-full", send).await?;
        assert_eq!(sent.get(), 2);
        Ok(())
    }

    /// After a minute of faults, every list has exactly the running processes, and the rate limit holds.
    #[tokio::main(flavor = "current_thread", start_paused = true)]
    async fn run(seed: u64) -> Result<(), TestFailure> {
        let start = |node: ClusterBuilder, index| {
            Layer::start(node.data_dir(format!("data-{index}")).expected_size(3), searcher())
        };
        let stop = async |layer: Layer| {
            let _may_be_unconfirmed = layer.shutdown(sleep(Duration::from_secs(1))).await;
        };
        let test = FaultTest::new(seed, start).on_stop(stop).run(async |cluster| {
            cluster.inject_faults(MINUTE).await?;
            sleep(MINUTE).await;
            let layers = cluster.nodes();
            let running = BTreeSet::from_iter(layers.iter().map(|it| it.cluster.id()));
            for layer in &layers {
                let listed = BTreeSet::from_iter(layer.ready.borrow().iter().map(|it| it.0.id()));
                assert_eq!(listed, running);
            }
            layers[0].set_settings(&Settings { requests_per_second: 10 }).await?;
            // The requests may span two ticks.
            let admitted = admitted(&layers[1]).await;
            assert!((10..=20).contains(&admitted), "{admitted} requests were admitted");
            Ok(())
        });
        test.await
    }

    #[test]
    fn the_layer_recovers_from_faults() -> Result<(), TestFailure> {
        (0..4).try_for_each(run)
    }

    #[test]
    #[ignore = "slow; `.ci/full slow` runs it"]
    fn the_layer_recovers_from_the_faults_of_200_seeds() -> Result<(), TestFailure> {
        (0..200).try_for_each(run)
    }
}

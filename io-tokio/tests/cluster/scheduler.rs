//! With the setting `scheduler`, a cluster regains its majority without an operator.

use std::net::SocketAddr;
use std::ops::RangeBounds;
use std::time::Duration;
use std::{env, fs, iter, process};

use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;
use rand::seq::SliceRandom;
use rumormill_tokio::cluster::Scheduler::{CompleteSeeds, PartialSeeds};
use rumormill_tokio::cluster::{
    Cluster, Config, Event, Events, ForgetRule, MemberState, MemoryNetwork, Outcome, Recipients,
    Requirement, Scheduler, Seed, Warning,
};
use tokio::time::sleep;

use crate::support::*;

const NAME: &str = "rumormill:7101";

/// A scheduler's pods, and the name that lists them.
struct Pods {
    network: MemoryNetwork,
    config: Config,
    running: Vec<Cluster>,
    /// Further addresses of the name, such as those of dead pods.
    also_listed: Vec<SocketAddr>,
    /// How far the name is out of date.
    lag: Duration,
    started: u16,
}

fn recipe(scheduler: Scheduler, size: usize) -> Config {
    config(|it| {
        it.scheduler = Some(scheduler);
        it.expected_size = Some(size.min(3) as u32);
    })
}

impl Pods {
    async fn new(config: Config, size: usize) -> Result<Self> {
        let mut pods = Self {
            network: MemoryNetwork::new(1),
            config,
            running: Vec::new(),
            also_listed: Vec::new(),
            lag: Duration::ZERO,
            started: 0,
        };
        pods.start(size).await?;
        sleep(secs(60)).await;
        Ok(pods)
    }

    async fn start(&mut self, count: usize) -> Result {
        for _ in 0..count {
            self.started += 1;
            let [high, low] = self.started.to_be_bytes();
            let pod = node(&self.network).config(self.config.clone()).seed(NAME);
            let pod = pod.name(format!("pod-{}", self.started));
            self.running
                .push(pod.bind(SocketAddr::from(([10, 0, high, low], 7101))).start().await?);
            self.publish();
        }
        Ok(())
    }

    async fn kill(&mut self, pods: impl RangeBounds<usize>) -> Result {
        for pod in self.running.drain(pods) {
            self.network.crash(pod.address()).await?;
        }
        self.publish();
        Ok(())
    }

    fn addresses(&self) -> Vec<SocketAddr> {
        self.running.iter().map(Cluster::address).collect()
    }

    fn publish(&self) {
        let listed = [self.addresses(), self.also_listed.clone()].concat();
        let (network, lag) = (self.network.clone(), self.lag);
        if lag.is_zero() {
            return network.set_name(NAME, listed);
        }
        tokio::spawn(async move {
            sleep(lag).await;
            network.set_name(NAME, listed);
        });
    }

    async fn assert_available(&self, case: &str) {
        for pod in &self.running {
            assert_eq!(pod.freshness(), Ok(()), "{case}");
            assert_eq!(pod.map().freshness(), Ok(()), "{case}");
            let outcome = pod.send("x").confirmed_by(Recipients::live()).await;
            assert!(matches!(outcome, Ok(Outcome::Met(_))), "{case}: {outcome:?}");
        }
    }

    /// Lets some seconds pass. Returns in how many of them the oldest pod refuses to confirm.
    async fn refusals(&self, seconds: u64) -> u64 {
        let mut refusals = 0;
        for _ in 0..seconds {
            sleep(secs(1)).await;
            refusals += u64::from(!confirms(&self.running[0]));
        }
        refusals
    }
}

fn confirms(pod: &Cluster) -> bool {
    pod.check_members(&Requirement::from(Recipients::live())).is_ok()
}

fn failed(pod: &Cluster) -> usize {
    pod.members().iter().filter(|it| it.state() == MemberState::Failed).count()
}

fn drain(events: &mut Events) -> Vec<Event> {
    iter::from_fn(|| events.try_next()).collect()
}

/// An event after which the dead pods are at least as many as the live ones.
#[derive(Clone, Copy, Debug)]
enum Incident {
    Deploy,
    Release,
    ScaleIn,
    Zone,
    Loop,
}

impl Incident {
    const ALL: [Self; 5] = [Self::Deploy, Self::Release, Self::ScaleIn, Self::Zone, Self::Loop];

    async fn strike(self, pods: &mut Pods) -> Result {
        let size = pods.running.len();
        match self {
            Self::Deploy | Self::ScaleIn => {
                pods.start(size).await?;
                sleep(secs(30)).await;
                if let Self::Deploy = self {
                    pods.kill(..size).await
                } else {
                    pods.kill(size..).await
                }
            }
            Self::Release => crash_loop(pods, size, 2, secs(20)).await,
            Self::Loop => crash_loop(pods, 1, 11, secs(5)).await,
            Self::Zone => {
                pods.start(2 * size).await?;
                sleep(secs(60)).await;
                pods.kill(2 * size..).await?;
                sleep(secs(30)).await;
                for pod in pods.running.split_off(size) {
                    pod.leave().await?;
                }
                pods.publish();
                Ok(())
            }
        }
    }
}

async fn crash_loop(pods: &mut Pods, count: usize, attempts: usize, pause: Duration) -> Result {
    let size = pods.running.len();
    for _ in 0..attempts {
        sleep(pause).await;
        pods.start(count).await?;
        sleep(millis(500)).await;
        pods.kill(size..).await?;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn with_complete_seeds_the_majority_returns_within_two_minutes() -> Result {
    for (size, lag, loss) in [(3, 0, 0.0), (3, 45, 0.05), (1, 45, 0.05)] {
        for incident in Incident::ALL {
            let mut pods = Pods::new(recipe(CompleteSeeds, size), size).await?;
            pods.lag = secs(lag);
            pods.network.set_loss(loss);
            incident.strike(&mut pods).await?;
            sleep(secs(120)).await;
            pods.assert_available(&format!("{incident:?} of {size}, with a lag of {lag} s")).await;
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn with_partial_seeds_the_majority_returns_a_minute_after_the_retention() -> Result {
    for size in [3, 1] {
        for incident in Incident::ALL {
            let mut pods = Pods::new(recipe(PartialSeeds, size), size).await?;
            incident.strike(&mut pods).await?;
            sleep(secs(180)).await;
            pods.assert_available(&format!("{incident:?} of {size}")).await;
        }
    }
    Ok(())
}

/// A recipe of single settings, and the two of `scheduler`.
fn recipes() -> [Config; 3] {
    let by_hand = config(|it| {
        it.expected_size = Some(3);
        it.replace_crashed = true;
        it.member_retention = Some(secs(120));
    });
    [by_hand, recipe(CompleteSeeds, 3), recipe(PartialSeeds, 3)]
}

async fn assert_no_recipe_is_worse(refusals: impl AsyncFn(&mut Pods) -> Result<u64>) -> Result {
    let mut seconds = Vec::new();
    for config in recipes() {
        seconds.push(refusals(&mut Pods::new(config, 3).await?).await?);
    }
    assert!(seconds.iter().all(|it| *it <= seconds[0]), "{seconds:?}");
    Ok(())
}

/// Compares the recipes for 20 minutes, in which one further pod keeps crashing.
async fn compare_in_crash_loop(life: u64, pause: u64) -> Result {
    let looping = async |pods: &mut Pods| {
        let mut refusals = 0;
        for _ in 0..1200 / (life + pause) {
            pods.start(1).await?;
            refusals += pods.refusals(life).await;
            pods.kill(3..).await?;
            refusals += pods.refusals(pause).await;
        }
        Ok(refusals)
    };
    assert_no_recipe_is_worse(looping).await
}

#[tokio::test(start_paused = true)]
async fn no_recipe_refuses_more_than_the_earlier_one_with_a_crash_every_ten_seconds() -> Result {
    compare_in_crash_loop(1, 9).await
}

#[tokio::test(start_paused = true)]
async fn no_recipe_refuses_more_than_the_earlier_one_in_a_slow_crash_loop() -> Result {
    compare_in_crash_loop(10, 20).await
}

#[tokio::test(start_paused = true)]
async fn no_recipe_refuses_more_than_the_earlier_one_while_lost_pods_stay_listed() -> Result {
    let losing = async |pods: &mut Pods| {
        let mut refusals = 0;
        for _ in 0..4 {
            pods.also_listed.push(pods.running[0].address());
            pods.kill(..1).await?;
            refusals += pods.refusals(300).await;
            pods.start(1).await?;
            refusals += pods.refusals(300).await;
        }
        Ok(refusals)
    };
    assert_no_recipe_is_worse(losing).await
}

/// Three of six pods crash, and the name resolves to `list` for 100 s. No retention ends in that time.
async fn halved(list: impl FnOnce(&Pods) -> Vec<SocketAddr>) -> Result<Pods> {
    let mut pods = Pods::new(recipe(CompleteSeeds, 3), 6).await?;
    pods.kill(3..).await?;
    pods.network.set_name(NAME, list(&pods));
    sleep(secs(100)).await;
    Ok(pods)
}

#[tokio::test(start_paused = true)]
async fn seeds_that_were_kept_from_before_a_failed_lookup_forget_nobody() -> Result {
    let mut pods = Pods::new(recipe(CompleteSeeds, 3), 3).await?;
    sleep(secs(60)).await;
    pods.lag = secs(3600);
    pods.start(3).await?;
    sleep(secs(1)).await;
    pods.network.set_name(NAME, []);
    sleep(secs(40)).await;
    pods.kill(3..).await?;
    sleep(secs(200)).await;
    assert!(pods.running.iter().all(|it| failed(it) == 3 && !confirms(it)));

    pods.network.set_name(NAME, pods.addresses());
    sleep(secs(20)).await;
    pods.assert_available("the name resolves again").await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_list_of_which_only_half_runs_forgets_nobody() -> Result {
    let pending = [1, 2, 3].map(|it| SocketAddr::from(([10, 9, 0, it], 7101)));
    let pods = halved(|pods| [pods.addresses(), pending.into()].concat()).await?;
    assert!(pods.running.iter().all(|it| failed(it) == 3));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_dual_stack_name_counts_each_pod_once() -> Result {
    let twins = [1, 2, 3].map(|it| SocketAddr::from(([0xfd00, 0, 0, 0, 0, 0, 0, it], 7101)));
    let pods = halved(|pods| [pods.addresses(), twins.into()].concat()).await?;
    pods.assert_available("dual stack").await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_list_that_lacks_a_live_member_forgets_nobody_until_it_has_been_complete_for_the_lag()
-> Result {
    let pods = halved(|pods| pods.addresses()[1..].into()).await?;
    let omitted = &pods.running[0];
    for pod in &pods.running {
        let names_it = |event: &Event| match event {
            Event::Warning(Warning::MissingFromSeeds(own)) => *own == omitted.address(),
            Event::Warning(Warning::IncompleteSeeds(member)) => member.id() == omitted.id(),
            _ => false,
        };
        assert!(drain(&mut pod.observe_members()).iter().any(names_it));
        assert!(
            matches!(&pod.diagnostics().members_missing_from_seeds()[..], [it] if it.id() == omitted.id())
        );
    }
    pods.publish();
    sleep(secs(44)).await;
    assert!(pods.running.iter().all(|it| failed(it) == 3 && !confirms(it)));
    assert!(pods.running.iter().all(|it| it.diagnostics().members_missing_from_seeds().is_empty()));
    sleep(secs(30)).await;
    pods.assert_available("the list is complete").await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_list_that_has_noticed_crashes_first_delays_nothing_and_causes_no_warning() -> Result {
    let mut pods = Pods::new(recipe(CompleteSeeds, 3), 6).await?;
    pods.kill(3..).await?;
    // New seeds are looked up at once, while the crashed pods still count as live.
    for pod in &pods.running {
        pod.set_seeds([NAME])?;
    }
    sleep(secs(30)).await;
    pods.assert_available("the omitted members have failed").await;
    let is_warning = |it: &Event| matches!(it, Event::Warning(Warning::IncompleteSeeds(_)));
    assert!(!pods.running.iter().any(|it| drain(&mut it.observe_members()).iter().any(is_warning)));
    Ok(())
}

/// Consul answers with a random part of its records.
#[tokio::test(start_paused = true)]
async fn shortened_lists_give_the_smaller_side_of_a_partition_no_majority() -> Result {
    let pods = Pods::new(recipe(CompleteSeeds, 3), 7).await?;
    let mut all = pods.addresses();
    let mut random = Xoshiro256PlusPlus::seed_from_u64(1);
    for second in 0..240 {
        if second == 60 {
            pods.network.partition(pods.addresses()[..3].to_vec(), pods.addresses()[3..].to_vec());
        }
        all.shuffle(&mut random);
        pods.network.set_name(NAME, all[..3].to_vec());
        sleep(secs(1)).await;
        assert!(pods.running[0].members().iter().all(|it| it.state() != MemberState::Left));
    }
    assert!(!confirms(&pods.running[0]) && confirms(&pods.running[3]));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn few_nodes_ask_after_a_crash() -> Result {
    const SIZE: usize = 40;
    let mut datagrams = Vec::new();
    for scheduler in [PartialSeeds, CompleteSeeds] {
        let mut pods = Pods::new(recipe(scheduler, SIZE), SIZE).await?;
        let before = pods.network.sent();
        pods.kill(SIZE - 1..).await?;
        sleep(secs(30)).await;
        datagrams.push(pods.network.sent() - before);
        assert!(pods.running.iter().all(|it| failed(it) == usize::from(scheduler == PartialSeeds)));
    }
    assert!(datagrams[1] < datagrams[0] + 15 * SIZE as u64, "{datagrams:?}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn each_crash_is_reported_as_a_failure_before_the_member_is_forgotten() -> Result {
    for loss in [0.0, 0.05] {
        let mut pods = Pods::new(recipe(PartialSeeds, 3), 5).await?;
        pods.network.set_loss(loss);
        let mut streams = Vec::from_iter(pods.running[..4].iter().map(Cluster::observe_members));
        for _ in 0..20 {
            let crashed = pods.running[4].id();
            pods.kill(4..).await?;
            sleep(secs(1)).await;
            pods.start(1).await?;
            sleep(secs(30)).await;
            for events in &mut streams {
                let changes = drain(events).into_iter().filter_map(|event| match event {
                    Event::Failed(it) | Event::Left(it) if it.id() == crashed => Some(it.state()),
                    _ => None,
                });
                assert_eq!(Vec::from_iter(changes), [MemberState::Failed, MemberState::Left]);
            }
            let is_replacement =
                |it: &Event| matches!(it, Event::Forgot { rule: ForgetRule::Replaced, .. });
            assert!(drain(&mut pods.running[4].observe_members()).iter().any(is_replacement));
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn sides_that_have_forgotten_each_other_merge_and_keep_their_changes() -> Result {
    let pods = Pods::new(recipe(PartialSeeds, 3), 4).await?;
    let [one, _, other, _] = &pods.running[..] else { return Err("four pods".into()) };
    for key in ["deleted/one", "deleted/other"] {
        one.map().put(key, "old").await?;
    }
    sleep(secs(10)).await;
    pods.network.partition(pods.addresses()[..2].to_vec(), pods.addresses()[2..].to_vec());
    sleep(secs(100)).await;
    assert!(!confirms(one) && !confirms(other));
    sleep(secs(100)).await;
    pods.assert_available("both sides").await;
    for (pod, side) in [(one, "one"), (other, "other")] {
        pod.map().delete(format!("deleted/{side}")).await?;
        pod.map().put(format!("new/{side}"), "x").await?;
    }
    sleep(secs(100)).await;

    pods.network.heal();
    sleep(secs(60)).await;
    pods.assert_available("merged").await;
    for pod in &pods.running {
        assert_eq!(pod.members().iter().filter(|it| it.is_live()).count(), 4);
        let keys = Vec::from_iter(pod.map().list("").map(|it| it.key().to_string()));
        assert_eq!(keys, ["new/one", "new/other"]);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_lone_node_and_a_paused_node_count_no_time() -> Result {
    let mut lone = Pods::new(recipe(PartialSeeds, 3), 3).await?;
    lone.kill(1..).await?;
    sleep(secs(400)).await;
    assert_eq!(failed(&lone.running[0]), 2);

    let mut paused = Pods::new(recipe(PartialSeeds, 3), 4).await?;
    paused.kill(2..).await?;
    sleep(secs(40)).await;
    paused.addresses().into_iter().try_for_each(|it| paused.network.pause(it))?;
    sleep(secs(400)).await;
    paused.addresses().into_iter().try_for_each(|it| paused.network.resume(it))?;
    sleep(secs(40)).await;
    assert_eq!(failed(&paused.running[0]), 2);
    sleep(secs(100)).await;
    paused.assert_available("the retention has run after the pause").await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_expected_size_stays_a_floor() -> Result {
    for scheduler in [CompleteSeeds, PartialSeeds] {
        let mut config = recipe(scheduler, 5);
        config.expected_size = Some(5);
        let mut pods = Pods::new(config, 5).await?;
        pods.kill(2..).await?;
        sleep(secs(200)).await;
        assert!(pods.running.iter().all(|it| failed(it) == 0 && !confirms(it)), "{scheduler:?}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_file_supplies_the_seeds_and_a_bad_file_forgets_nobody() -> Result {
    let path = env::temp_dir().join(format!("rumormill-seeds-{}", process::id()));
    let seed = Seed::File(path.clone());
    let write = |pods: &[SocketAddr]| {
        fs::write(&path, String::from_iter(pods.iter().map(|it| format!("{it}\n"))))
    };
    let mut pods = Pods::new(recipe(CompleteSeeds, 3), 3).await?;
    let kept = pods.addresses();
    write(&kept)?;
    pods.running.iter().try_for_each(|it| it.set_seeds([seed.clone()]))?;
    pods.start(3).await?;
    sleep(secs(200)).await;
    pods.kill(3..).await?;

    for text in [Some(""), Some("10.0.0.1:7101\n10.0.0.2:\n"), None] {
        text.map_or_else(|| fs::remove_file(&path), |text| fs::write(&path, text))?;
        sleep(secs(40)).await;
        for pod in &pods.running {
            assert_eq!(pod.diagnostics().resolved_seeds()[&seed.to_string()], kept);
            assert_eq!(failed(pod), 3, "{text:?}");
        }
    }
    write(&kept)?;
    sleep(secs(20)).await;
    pods.assert_available("the file is back").await;

    write(&kept[..2])?;
    sleep(secs(2)).await;
    assert_eq!(pods.running[0].diagnostics().resolved_seeds()[&seed.to_string()], kept[..2]);
    Ok(fs::remove_file(&path)?)
}

#[tokio::test(start_paused = true)]
async fn a_data_directory_beside_a_scheduler_causes_a_warning() -> Result {
    let network = MemoryNetwork::new(1);
    network.simulate_disks();
    for (name, scheduler) in [("plain", None), ("scheduled", Some(PartialSeeds))] {
        let builder = node(&network).config(config(|it| it.scheduler = scheduler));
        let pod = builder.data_dir(name).start().await?;
        sleep(secs(1)).await;
        let events = drain(&mut pod.observe_members());
        let has_warned = events.contains(&Event::Warning(Warning::StorageUnderScheduler));
        assert_eq!(has_warned, scheduler.is_some());
    }
    Ok(())
}

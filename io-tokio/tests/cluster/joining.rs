//! Seeds, and settings that differ.

use rumormill_tokio::cluster::{
    ClusterBuilder, JoinError, MAX_MESSAGE, MemoryNetwork, NotReady, Outcome, OverlayConfig,
    Preset, Scheduler,
};
use rumormill_tokio::{Key, KeyRing};
use tokio::time::sleep;

use crate::support::*;

#[tokio::test(start_paused = true)]
async fn a_setting_that_must_agree_is_named_and_the_node_stays_out() -> Result {
    let network = MemoryNetwork::new(1);
    let keys = || KeyRing::new(Key::generate());
    let with = |change: fn(&mut _)| node(&network).config(config(change));
    for (setting, odd) in [
        ("max-datagram", with(|it| it.max_datagram = 1160)),
        ("max-datagram", with(|it| it.max_datagram = 9000)),
        ("overlay", with(|it| it.overlay = Some(OverlayConfig::default()))),
        ("label", with(|it| it.label = "other".into())),
        ("key", node(&network).keys(keys())),
    ] {
        for (seed, joiner) in [(odd.clone(), node(&network)), (node(&network), odd)] {
            let seed = seed.join().await?;
            let error = joiner.seed(seed.address()).join().await.expect_err(setting);
            assert!(error.to_string().contains(&format!("the setting `{setting}`")), "{error}");
            assert_eq!(seed.members().len(), 1);
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_settings_of_the_builder_override_its_config_in_either_order() -> Result {
    let network = MemoryNetwork::new(1);
    let given = config(|it| {
        it.label = "given".into();
        it.expected_size = Some(5);
        it.scheduler = Some(Scheduler::PartialSeeds);
        it.linger = secs(1) / 5;
    });
    let set = |builder: ClusterBuilder| {
        builder.label("shop").expected_size(3).scheduler(Scheduler::CompleteSeeds).linger(secs(0))
    };
    let plain = node(&network).config(given.clone());
    let overridden = ("shop", Some(3), Some(Scheduler::CompleteSeeds), secs(0));
    for (builder, expected) in [
        (plain.clone(), ("given", Some(5), Some(Scheduler::PartialSeeds), secs(1) / 5)),
        (set(plain), overridden),
        (set(node(&network)).config(given), overridden),
    ] {
        let it = builder.start().await?.config();
        assert_eq!((&*it.label, it.expected_size, it.scheduler, it.linger), expected);
    }
    assert!(node(&network).expected_size(0).validate().is_err());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn nodes_with_other_timing_work_together() -> Result {
    let network = MemoryNetwork::new(1);
    let fast = node(&network).config(Preset::OneHost).join().await?;
    let slow = config(|it| {
        (it.preset, it.gossip_interval, it.stall_timeout) = (Preset::Wide, secs(3), secs(60));
        it.fanout_margin = 1.0;
    });
    let slow = node(&network).config(slow).seed(fast.address()).join().await?;
    sleep(secs(60)).await;
    for (from, to) in [(&fast, &slow), (&slow, &fast)] {
        let mut events = to.events();
        for length in [1030, 1, MAX_MESSAGE] {
            assert_eq!(from.send(vec![7; length]).await?.reach().have, 2);
            assert_eq!(message(&mut events).await.1, vec![7; length]);
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_client_adopts_the_datagram_size_and_is_not_counted() -> Result {
    let network = MemoryNetwork::new(1);
    for size in [600, 9000] {
        let member = node(&network).config(config(|it| it.max_datagram = size)).join().await?;
        let client = node(&network).config(config(|it| it.client = true));
        let client = client.seed(member.address()).join().await?;
        let outcome = client.send(vec![1; MAX_MESSAGE]).await?;
        assert!(matches!(&outcome, Outcome::Met(reach) if reach.of == 1), "{outcome:?}");
        assert_eq!(message(&mut member.events()).await.1.len(), MAX_MESSAGE);
        assert_eq!(member.members().len(), 1);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn one_good_seed_is_enough() -> Result {
    let network = MemoryNetwork::new(1);
    let [good] = cluster(&network).await?;
    let foreign = node(&network).config(config(|it| it.label = "other".into())).join().await?;
    network.set_name("good.test:1", [good.address()]);
    let seeds = ["unknown.test:1", "127.0.0.1:9", "good.test:1"];
    let joined = node(&network).seed(foreign.address()).seeds(seeds).join().await?;
    assert!(joined.member(good.id()).is_some());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_started_node_follows_the_name_of_its_seed() -> Result {
    let network = MemoryNetwork::new(1);
    let early = node(&network).bind("127.0.0.1:1").seed("seed.test:1").start().await?;
    for alone in [Err(NotReady::NoSeedAddress), Ok(())] {
        sleep(secs(100)).await;
        assert_eq!(early.readiness(), alone);
        let [seed] = cluster(&network).await?;
        network.set_name("seed.test:1", [seed.address()]);
        until(|| early.readiness().is_ok() && early.member(seed.id()).is_some()).await;
        seed.leave().await?;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_its_only_seed_founds_a_cluster() -> Result {
    let network = MemoryNetwork::new(1);
    network.set_name("me.test:1", ["127.0.0.1:1".parse()?]);
    let founder = node(&network).bind("127.0.0.1:1").seed("me.test:1").join().await?;
    assert!(matches!(founder.send("alone").await?, Outcome::Met(_)));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn errors_say_what_to_do() -> Result {
    let network = MemoryNetwork::new(1);
    let [running] = cluster(&network).await?;
    let new = || node(&network);
    for (builder, advice) in [
        (new().seed("seed.test"), "add the port"),
        (new().seed("seed.test:1"), "cannot look up"),
        (new().seed("127.0.0.1:9"), "through 127.0.0.1:9: no seed answers"),
        (new().bind("127.0.0.1:0").seed("[::1]:9"), "bind an IPv6 address"),
        (new().bind("0.0.0.0:1"), "must advertise"),
        (new().bind("here"), "give an IP address"),
        (new().bind(running.address()), "is in use"),
        (new().tag("value", "1"), "reserved"),
        (new().name("x".repeat(201)), "at most 200"),
        (new().config(config(|it| it.client = true)), "needs a seed"),
    ] {
        let error = builder.join().await.expect_err(advice);
        assert!(error.to_string().contains(advice), "{error}");
    }
    assert!(matches!(new().key_file("no such file").join().await, Err(JoinError::KeyFile(_))));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_dead_seed_does_not_delay_a_client_and_adopting_causes_no_warning() -> Result {
    let network = MemoryNetwork::new(1);
    let seed = node(&network).config(config(|it| it.max_datagram = 1400)).join().await?;
    let client = node(&network).config(config(|it| it.client = true));
    let client =
        client.seed(seed.address()).seed("127.0.0.1:9").trust_seeds().join_timeout(secs(1) / 10);
    assert_eq!(client.join().await?.config().max_datagram, 1400);
    assert_eq!(seed.events().try_next(), None);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_whose_seeds_are_removed_founds_a_cluster() -> Result {
    let lone = node(&MemoryNetwork::new(1)).seed("127.0.0.1:9").start().await?;
    lone.set_seeds(None::<&str>)?;
    assert_eq!(lone.send("x").await?.reach().have, 1);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn dead_addresses_behind_a_name_do_not_delay_the_join() -> Result {
    for seed in 0..8 {
        let network = MemoryNetwork::new(seed);
        let [good] = cluster(&network).await?;
        let dead = (1..=5).map(|host| ([127, 0, 1, host], 1).into());
        network.set_name("seeds.test:1", dead.chain([good.address()]));
        let started = node(&network).bind("127.0.0.2:1").seed("seeds.test:1").start().await?;
        sleep(secs(1) / 10).await;
        assert_eq!(started.readiness(), Ok(()));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_client_tries_the_other_address_family() -> Result {
    let (dead, live) = ("192.0.2.50:7101".parse()?, "[2001:db8::1]:7101".parse()?);
    let network = MemoryNetwork::new(1);
    network.set_name("seed:7101", [dead, live]);
    let _seed =
        node(&network).config(config(|it| it.expected_size = Some(1))).bind(live).join().await?;
    for seeds in [vec!["seed:7101".into()], vec![dead.to_string(), live.to_string()]] {
        let client =
            node(&network).config(config(|it| it.client = true)).seeds(seeds).join().await?;
        assert_eq!(client.send("a").await?.reach().have, 1);
    }
    let client = node(&network).config(config(|it| it.client = true)).seeds([dead, live]);
    assert!(matches!(client.start().await, Err(JoinError::Address(_))), "it would try only one");
    Ok(())
}

//! The replicated map.

use std::collections::BTreeMap;

use bytes::Bytes;
use rumormill_tokio::cluster::map::{
    Change, InvalidEntry, MAX_KEY, MAX_VALUE, Map, Refusal, Watch, WriteError,
};
use rumormill_tokio::cluster::{
    All, Cluster, Event, MemoryNetwork, Outcome, OverlayConfig, Recipients, SendError, Warning,
};
use tokio::time::{Instant, sleep};

use crate::support::{Result, cluster, config, find, node, secs, until};

pub(crate) fn contents(map: &Map) -> BTreeMap<String, Bytes> {
    map.list("").map(|item| (item.key().into(), item.value())).collect()
}

pub(crate) async fn until_all_have(nodes: &[&Cluster], expected: &[(&str, &'static str)]) {
    let expected: BTreeMap<_, _> =
        expected.iter().map(|(key, value)| (key.to_string(), Bytes::from(*value))).collect();
    until(|| nodes.iter().all(|node| contents(&node.map()) == expected)).await;
}

/// The changes that are waiting, as `+key=value`, `-key`, and `|` for the end of the snapshot.
fn changes(watch: &mut Watch) -> String {
    let text = |change: Change| match change {
        Change::Put(item) => format!("+{}={}", item.key(), item.value().escape_ascii()),
        Change::Delete(key) => format!("-{key}"),
        _ => "|".into(),
    };
    std::iter::from_fn(|| watch.try_next()).map(text).collect::<Vec<_>>().join(" ")
}

#[tokio::test(start_paused = true)]
async fn a_confirmed_write_is_at_all_members_after_one_round_trip() -> Result {
    let nodes: [_; 5] = cluster(&MemoryNetwork::new(1)).await?;
    let begun = Instant::now();
    let outcome = nodes[2].map().put("flags/dark-mode", "on").confirmed_by(All).await?;
    assert!(matches!(outcome, Outcome::Met(reach) if reach.have == 5));
    assert!(begun.elapsed().as_millis() <= 4, "{:?}", begun.elapsed());
    assert!(nodes.iter().all(|node| node.map().get("flags/dark-mode") == Some("on".into())));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn members_relay_the_writes_of_a_large_cluster() -> Result {
    let network = MemoryNetwork::new(2);
    let nodes: [_; 40] = cluster(&network).await?;
    let begun = Instant::now();
    assert!(matches!(nodes[7].map().put("a", "1").confirmed_by(All).await?, Outcome::Met(_)));
    assert!(begun.elapsed().as_millis() <= 10, "{:?}", begun.elapsed());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn both_sides_of_a_partition_write_and_the_later_write_wins() -> Result {
    let network = MemoryNetwork::new(3);
    let [a, b, c] = cluster(&network).await?;
    for key in ["both", "deleted"] {
        let _ = a.map().put(key, "old").confirmed_by(All).await?;
    }
    network.partition([a.address()], [b.address(), c.address()]);
    b.map().put("both", "earlier").await?;
    b.map().delete("deleted").await?;
    c.map().put("right", "c").await?;
    sleep(secs(60)).await;
    a.map().put("left", "a").local().await?;
    let outcome = a.map().put("both", "later").confirmed_by(All).trust_member_list().await?;
    assert!(matches!(outcome, Outcome::Missed(reach) if (reach.have, reach.of) == (1, 3)));
    let refused = a.map().put("never", "x").confirmed_by(Recipients::live()).await;
    assert!(matches!(refused, Err(WriteError::Unconfirmable(SendError::Uncertain(_)))));
    network.heal();
    until_all_have(&[&a, &b, &c], &[("both", "later"), ("left", "a"), ("right", "c")]).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_write_is_confirmed_through_others_if_one_path_is_blocked() -> Result {
    let network = MemoryNetwork::new(4);
    let [a, b, _c] = cluster(&network).await?;
    network.partition([a.address()], [b.address()]);
    assert!(matches!(a.map().put("a", "1").confirmed_by(All).await?, Outcome::Met(_)));
    assert_eq!(b.map().get("a"), Some("1".into()));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_deleted_key_does_not_return_after_its_tombstone_is_purged() -> Result {
    let network = MemoryNetwork::new(5);
    let short = || node(&network).config(config(|it| it.limits.retention = secs(5)));
    let a = short().join().await?;
    let b = short().seed(a.address()).join().await?;
    let _ = a.map().put("gone", "x").confirmed_by(All).await?;
    network.partition([a.address()], [b.address()]);
    a.map().delete("gone").local().await?;
    b.map().put("kept", "y").local().await?;
    assert_eq!(a.map().status().tombstones, 1);
    sleep(secs(30)).await;
    assert_eq!(a.map().status().tombstones, 0);
    network.heal();
    until_all_have(&[&a, &b], &[("kept", "y")]).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_new_node_is_synchronised_when_it_has_all_keys_despite_loss() -> Result {
    let network = MemoryNetwork::new(6);
    let [a, _b] = cluster(&network).await?;
    a.map().synchronized().await?;
    for number in 0..3000 {
        a.map().put(format!("key-{number}"), vec![7; 100]).await?;
    }
    let _ = a.map().put("x".repeat(MAX_KEY), vec![1; MAX_VALUE]).confirmed_by(All).await?;
    network.set_loss(0.05);
    // Two new nodes agree with each other, which is not enough.
    let (c, d) = tokio::try_join!(
        node(&network).seed(a.address()).join(),
        node(&network).seed(a.address()).join()
    )?;
    for new in [c, d] {
        new.map().synchronized().await?;
        assert_eq!(contents(&new.map()), contents(&a.map()));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn the_only_holder_stays_until_a_new_node_has_caught_up() -> Result {
    let network = MemoryNetwork::new(16);
    let [writer, holder] = cluster(&network).await?;
    for number in 0..2000 {
        writer.map().put(format!("key-{number}"), vec![7; 1000]).await?;
    }
    writer.leave().await?;
    network.set_latency(secs(1) / 50, secs(0));
    let new = node(&network).seed(holder.address()).start().await?;
    until(|| new.map().status().keys > 0).await;
    assert!(new.map().status().catching_up);
    holder.leave().await?;
    let status = new.map().status();
    assert_eq!((status.keys, status.catching_up), (2000, false));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_restarted_seed_is_not_synchronised_before_the_others_have_found_it() -> Result {
    let network = MemoryNetwork::new(7);
    let [seed, b] = cluster(&network).await?;
    let _ = b.map().put("a", "1").confirmed_by(All).await?;
    seed.abort().await;
    sleep(secs(60)).await;
    let seed = node(&network).bind(seed.address()).join().await?;
    seed.map().synchronized().await?;
    assert_eq!(seed.map().get("a"), Some("1".into()));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_overlay_replicates_without_a_member_list() -> Result {
    let network = MemoryNetwork::new(8);
    let mut overlay = OverlayConfig::default();
    overlay.view = 5;
    let mut nodes = Vec::<Cluster>::new();
    for _ in 0..20 {
        let builder = node(&network).config(config(|it| it.overlay = Some(overlay)));
        nodes.push(builder.seeds(nodes.first().map(Cluster::address)).join().await?);
    }
    sleep(secs(30)).await;
    assert!(nodes.iter().all(|node| node.map().status().synchronized));
    assert!(matches!(
        nodes[3].map().put("a", "1").confirmed_by(All).at_least(3).await?,
        Outcome::Met(_)
    ));
    sleep(secs(1) / 20).await;
    assert!(nodes.iter().all(|node| node.map().get("a").is_some()));
    assert_eq!(nodes[3].map().put("b", "2").ephemeral().await, Err(WriteError::Overlay));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_slow_watcher_gets_the_latest_state_and_nothing_of_keys_that_came_and_went() -> Result {
    let [a] = cluster(&MemoryNetwork::new(9)).await?;
    let map = a.map();
    for key in ["f/b", "f/a", "f", "g/a"] {
        map.put(key, "0").await?;
    }
    let mut watch = map.watch("f/");
    assert!(matches!(watch.next().await, Some(Change::Put(item)) if item.key() == "f/a"));
    map.put("f/a", "1").await?;
    map.put("f/b", "1").await?;
    assert_eq!(changes(&mut watch), "+f/b=1 | +f/a=1");
    for value in ["2", "3"] {
        map.put("f/b", value).await?;
        map.put("f/c", value).await?;
        map.put("g/a", value).await?;
    }
    for key in ["f/c", "f/a", "f/never"] {
        map.delete(key).await?;
    }
    assert_eq!(changes(&mut watch), "+f/b=3 -f/a");
    let (end, left) = tokio::join!(watch.next(), a.leave());
    assert_eq!((end, left), (None, Ok(())));
    assert_eq!(map.put("f/a", "4").await, Err(WriteError::Closed));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_ephemeral_entry_is_hidden_while_its_owner_is_not_live() -> Result {
    let network = MemoryNetwork::new(10);
    let [a, b, c] = cluster(&network).await?;
    let mut watch = a.map().watch("");
    let _ = c.map().put("web/c", "up").ephemeral().confirmed_by(All).await?;
    assert_eq!(changes(&mut watch), "+web/c=up |");
    assert_eq!(a.map().item("web/c").and_then(|item| item.owner()), Some(c.id()));
    network.partition([c.address()], [a.address(), b.address()]);
    assert_eq!(watch.next().await, Some(Change::Delete("web/c".into())));
    assert_eq!((a.map().status().keys, a.map().status().hidden), (0, 1));
    assert_eq!(c.map().get("web/c"), Some("up".into()));
    network.heal();
    assert!(matches!(watch.next().await, Some(Change::Put(_))));
    assert_eq!(c.map().status().writes, 1);
    c.leave().await?;
    assert_eq!(watch.next().await, Some(Change::Delete("web/c".into())));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_ephemeral_entry_expires_and_an_owner_that_returns_puts_it_again() -> Result {
    let network = MemoryNetwork::new(11);
    let short = || node(&network).config(config(|it| it.limits.retention = secs(20)));
    let a = short().join().await?;
    let (b, c) = (short().seed(a.address()).join().await?, short().seed(a.address()).join().await?);
    let _ = a.map().put("a", "up").ephemeral().confirmed_by(All).await?;
    let _ = c.map().put("c", "up").ephemeral().confirmed_by(All).await?;
    network.partition([c.address()], [a.address(), b.address()]);
    sleep(secs(60)).await;
    assert_eq!(
        [&a, &c].map(|node| node.map().status().hidden),
        [0, 1],
        "only the majority lets entries expire"
    );
    network.heal();
    until_all_have(&[&a, &b, &c], &[("a", "up"), ("c", "up")]).await;
    assert_eq!([&a, &c].map(|node| node.map().status().writes), [1, 2]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_ttl_is_renewed_without_a_write_and_expires_everywhere_at_once() -> Result {
    let [a, b, c] = cluster(&MemoryNetwork::new(31)).await?;
    let mut watch = b.map().watch("");
    for value in ["1", "1", "1", "2", "2"] {
        a.map().put("k", value).ttl(secs(3)).await?;
        sleep(secs(2)).await;
        assert_eq!(c.map().get("k"), Some(value.into()));
    }
    assert_eq!((a.map().status().writes, &changes(&mut watch)[..]), (2, "+k=2 |"));
    assert_eq!(b.map().item("k").and_then(|item| item.owner()), Some(a.id()));
    sleep(secs(1) + secs(1) / 20).await;
    assert_eq!((&changes(&mut watch)[..], c.map().get("k")), ("-k", None));
    let _ = a.map().put("k", "2").ttl(secs(3)).confirmed_by(All).await?;
    assert_eq!(changes(&mut watch), "+k=2");
    until_all_have(&[&a, &b, &c], &[]).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_later_write_ends_a_ttl() -> Result {
    let [a, b] = cluster(&MemoryNetwork::new(32)).await?;
    for key in ["ephemeral", "longer", "permanent", "taken"] {
        let _ = a.map().put(key, "1").ttl(secs(3)).confirmed_by(All).await?;
    }
    a.map().put("ephemeral", "1").ephemeral().await?;
    a.map().put("longer", "1").ttl(secs(u64::MAX)).await?;
    a.map().put("permanent", "1").await?;
    b.map().put("taken", "1").await?;
    sleep(secs(10)).await;
    assert_eq!([&a, &b].map(|node| node.map().status().keys), [4, 4]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_expiry_in_a_partition_spares_the_write_that_a_delete_beats() -> Result {
    let network = MemoryNetwork::new(33);
    let [a, b, c] = cluster(&network).await?;
    for key in ["deleted", "expired", "taken"] {
        let _ = c.map().put(key, "c").ttl(secs(5)).confirmed_by(All).await?;
    }
    network.partition([c.address()], [a.address(), b.address()]);
    a.map().put("deleted", "a").await?;
    a.map().put("taken", "a").await?;
    sleep(secs(1)).await;
    c.map().delete("deleted").local().await?;
    c.map().put("taken", "c").ttl(secs(5)).await?;
    until_all_have(&[&c], &[]).await;
    network.heal();
    sleep(secs(60)).await;
    until_all_have(&[&a, &b, &c], &[("taken", "a")]).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_entry_that_is_put_again_after_a_long_partition_keeps_its_ttl() -> Result {
    let network = MemoryNetwork::new(34);
    let short = || node(&network).config(config(|it| it.limits.retention = secs(20)));
    let a = short().join().await?;
    let (b, c) = (short().seed(a.address()).join().await?, short().seed(a.address()).join().await?);
    let _ = c.map().put("c", "up").ttl(secs(150)).confirmed_by(All).await?;
    network.partition([c.address()], [a.address(), b.address()]);
    sleep(secs(60)).await;
    network.heal();
    sleep(secs(89)).await;
    assert_eq!((a.map().get("c"), c.map().status().writes), (Some("up".into()), 2));
    sleep(secs(2)).await;
    assert_eq!(a.map().get("c"), None);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn limits_are_refused_at_the_writer() -> Result {
    let network = MemoryNetwork::new(12);
    let a = node(&network).config(config(|it| it.map_capacity = 1000)).join().await?;
    let invalid = |why| Err(WriteError::Refused(Refusal::Invalid(why)));
    let map = a.map();
    assert_eq!(map.put("", "x").await, invalid(InvalidEntry::EmptyKey));
    assert_eq!(map.delete("a\nb").await, invalid(InvalidEntry::ControlCharacter));
    assert_eq!(
        map.put("x".repeat(MAX_KEY + 1), "x").await,
        invalid(InvalidEntry::KeyTooLong(MAX_KEY + 1))
    );
    assert_eq!(
        map.put("a", vec![0; MAX_VALUE + 1]).await,
        invalid(InvalidEntry::ValueTooLong(MAX_VALUE + 1))
    );
    map.put("a", vec![0; 839]).await?;
    assert!(matches!(
        map.put("b", "").await,
        Err(WriteError::Refused(Refusal::Full { used: 1000, .. }))
    ));
    map.put("a", vec![1; 839]).await?;
    map.delete("a").await?;
    map.put("b", "").await?;

    let client = node(&network)
        .config(config(|it| it.client = true))
        .seed(a.address())
        .trust_seeds()
        .join()
        .await?;
    assert_eq!(client.map().put("a", "1").await, Err(WriteError::Client));
    assert_eq!(client.map().synchronized().await, Err(WriteError::Client));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_full_replica_says_so_confirms_nothing_that_it_lacks_and_deletes_nothing() -> Result {
    let network = MemoryNetwork::new(13);
    let a = node(&network).join().await?;
    let small =
        node(&network).config(config(|it| it.map_capacity = 1000)).seed(a.address()).join().await?;
    let _ = a.map().put("a", "short").confirmed_by(All).await?;
    let outcome = a.map().put("a", vec![0; 5000]).confirmed_by(All).await?;
    assert!(matches!(outcome, Outcome::Open(reach) if reach.silent == [small.id()]));
    find(&mut small.events(), |event| (event == Event::Warning(Warning::MapFull)).then_some(()))
        .await;

    network.partition([a.address()], [small.address()]);
    small.map().put("b", "own").local().await?;
    sleep(secs(30)).await;
    network.heal();
    until(|| a.map().get("b").is_some()).await;
    sleep(secs(30)).await;
    assert_eq!(
        [&a, &small].map(|node| node.map().get("a").map(|it| it.len())),
        [Some(5000), Some(5)]
    );
    assert!(small.map().status().full);
    a.map().put("a", "fits").await?;
    until_all_have(&[&a, &small], &[("a", "fits"), ("b", "own")]).await;
    until(|| !small.map().status().full).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_that_leaves_flushes_its_writes_or_warns() -> Result {
    let network = MemoryNetwork::new(14);
    let [a, b, c] = cluster(&network).await?;
    network.set_loss(0.2);
    for number in 0..300 {
        a.map().put(format!("key-{number}"), vec![0; 1000]).local().await?;
    }
    a.leave().await?;
    assert_eq!([&b, &c].map(|node| node.map().status().keys), [300; 2]);

    network.partition([b.address()], [c.address()]);
    b.map().put("lost", "x").local().await?;
    let error = b.leave().await.expect_err("no member has the write");
    assert_eq!(a.unflushed(), None);
    let silent = error.at_risk().writes.as_ref().ok_or("no report")?;
    assert!(silent.iter().any(|member| member.id() == c.id()));
    find(&mut b.events(), |event| {
        matches!(event, Event::Warning(Warning::UnconfirmedWrites { have: 0, .. })).then_some(())
    })
    .await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_typed_view_reads_json_and_names_the_key_of_other_values() -> Result {
    let [a] = cluster(&MemoryNetwork::new(15)).await?;
    let ports = a.map().typed::<Vec<u16>>();
    ports.put("web", &vec![80, 443]).await?;
    assert_eq!(a.map().get("web"), Some("[80,443]".into()));
    assert_eq!((ports.get("web")?, ports.get("none")?), (Some(vec![80, 443]), None));
    a.map().put("db", "five").await?;
    assert!(ports.get("db").is_err_and(|error| error.to_string().contains("`db`")));
    assert_eq!(ports.list("").map(|(_, value)| value.is_ok()).collect::<Vec<_>>(), [false, true]);
    assert!(
        matches!(ports.watch("w").next().await, Some(Change::Put((_, Ok(ports)))) if ports.len() == 2)
    );
    let unkeyed = a.map().typed::<BTreeMap<[u8; 1], u8>>().put("x", &[([1], 1)].into()).await;
    assert!(matches!(unkeyed, Err(WriteError::Encode(_))));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_typed_watch_tells_the_owner_even_of_a_value_of_another_type() -> Result {
    let [a, b] = cluster(&MemoryNetwork::new(15)).await?;
    let mut watch = a.map().typed::<u16>().watch_items("");
    assert!(matches!(watch.next().await, Some(Change::EndOfSnapshot)));
    let mut next = async || match watch.next().await {
        Some(Change::Put(item)) => (item.owner, item.value.ok()),
        other => panic!("expected a put, not {other:?}"),
    };
    b.map().put("port", "80").ephemeral().await?;
    assert_eq!(next().await, (Some(b.id()), Some(80)));
    a.map().put("port", "80").ephemeral().await?;
    assert_eq!(next().await, (Some(a.id()), Some(80)));
    a.map().put("port", "http").ephemeral().await?;
    assert_eq!(next().await, (Some(a.id()), None));
    a.map().put("port", "443").await?;
    assert_eq!(next().await, (None, Some(443)));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_expired_entry_that_no_longer_fits_is_reported_and_put_again_when_it_does() -> Result {
    let network = MemoryNetwork::new(11);
    let small = |capacity| {
        node(&network)
            .config(config(|it| (it.limits.retention, it.map_capacity) = (secs(20), capacity)))
    };
    let a = small(1000).join().await?;
    let (b, c) =
        (small(1000).seed(a.address()).join().await?, small(1000).seed(a.address()).join().await?);
    let _ = c.map().put("c", vec![0; 400]).ephemeral().confirmed_by(All).await?;
    network.partition([c.address()], [a.address(), b.address()]);
    sleep(secs(60)).await;
    a.map().put("a", vec![0; 400]).await?;
    let mut events = c.events();
    network.heal();
    find(&mut events, |it| (it == Event::Warning(Warning::MapFull)).then_some(())).await;
    until(|| c.map().get("a").is_some()).await;
    a.map().delete("a").await?;
    until(|| a.map().get("c").is_some()).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn rng_seed_fixes_the_choices_of_the_map_whatever_the_entropy() -> Result {
    let run = async |entropy| {
        let (network, mut nodes) = (MemoryNetwork::new(entropy), Vec::<Cluster>::new());
        for seed in 0..5 {
            let builder = node(&network).rng_seed(seed).seeds(nodes.first().map(Cluster::address));
            nodes.push(builder.join().await?);
        }
        nodes[0].map().put("k", "v").await?;
        sleep(secs(60)).await;
        Result::Ok(Vec::from_iter(nodes.iter().map(|it| it.metrics().counters.incoming.accepted)))
    };
    assert_eq!(run(1).await?, run(2).await?);
    Ok(())
}

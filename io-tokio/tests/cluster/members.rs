//! Membership events and readiness.

mod states;
mod watching;

use std::collections::BTreeSet;

use rumormill_tokio::cluster::{Event, Events, MemoryNetwork, NotReady, OverlayConfig, Warning};
use tokio::time::sleep;

use crate::support::*;

async fn change(events: &mut Events) -> String {
    let (kind, member) = find(events, |event| match event {
        Event::Joined(member) => Some(("joined", member)),
        Event::Updated(member) => Some(("updated", member)),
        Event::Suspected(member) => Some(("suspected", member)),
        Event::Failed(member) => Some(("failed", member)),
        Event::Recovered(member) => Some(("recovered", member)),
        _ => None,
    })
    .await;
    format!("{kind} {} {}", member.name(), member.tag("role").unwrap_or("-"))
}

#[tokio::test(start_paused = true)]
async fn events_follow_the_life_of_a_member() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b] = cluster(&network).await?;
    let mut events = a.observe_members();
    assert_eq!(change(&mut events).await, "joined n1 -");
    assert!(b.set_tag("role", "line\nbreak").is_err());
    b.set_tag("role", "db")?;
    assert_eq!(change(&mut events).await, "updated n1 db");

    network.partition([a.address()], [b.address()]);
    assert_eq!(change(&mut events).await, "suspected n1 db");
    assert_eq!(change(&mut events).await, "failed n1 db");
    assert_eq!(a.readiness(), Err(NotReady::Isolated));
    network.heal();
    assert_eq!(change(&mut events).await, "recovered n1 db");
    assert_eq!(a.readiness(), Ok(()));

    b.abort().await;
    let _b = node(&network).name("next").bind(b.address()).seed(a.address()).join().await?;
    assert_eq!(change(&mut events).await, "failed n1 db");
    assert_eq!(change(&mut events).await, "joined next -");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_long_separation_is_reported() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b] = cluster(&network).await?;
    for (minutes, separations) in [(10, 0), (16, 1)] {
        network.partition([a.address()], [b.address()]);
        sleep(secs(60 * minutes)).await;
        network.heal();
        sleep(secs(60)).await;
        assert_eq!(a.metrics().separations, separations);
    }
    let is_it =
        |event| matches!(event, Event::Warning(Warning::Separation(it)) if it.id() == b.id());
    find(&mut a.events(), |event| is_it(event).then_some(())).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_failed_member_that_was_replaced_does_not_isolate_a_founder() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b] = cluster(&network).await?;
    b.abort().await;
    until(|| a.readiness().is_err()).await;
    node(&network).name("n1").seed(a.address()).join().await?.leave().await?;
    until(|| a.members().iter().filter(|member| member.is_live()).count() == 1).await;
    Ok(a.readiness()?)
}

#[tokio::test(start_paused = true)]
async fn the_events_of_an_overlay_add_up_to_its_partial_view() -> Result {
    let network = MemoryNetwork::new(1);
    let mut overlay = OverlayConfig::default();
    overlay.view = 4;
    let builder = node(&network).config(config(|it| it.overlay = Some(overlay)));
    let mut nodes = vec![builder.clone().join().await?];
    for _ in 0..11 {
        nodes.push(builder.clone().seed(nodes[0].address()).join().await?);
    }
    let (mut events, mut view, mut removals) = (nodes[0].events(), BTreeSet::new(), 0);
    find(&mut events, |event| {
        match event {
            Event::Joined(member) => assert!(view.insert(member.id()) && view.len() <= 4),
            Event::Removed(member) => {
                assert!(view.remove(&member.id()));
                removals += 1;
            }
            _ => {}
        }
        (removals == 50).then_some(())
    })
    .await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn members_announce_their_release_beside_their_tags() -> Result {
    let [a, b] = cluster(&MemoryNetwork::new(1)).await?;
    b.set_tag("role", "web")?;
    until(|| a.member(b.id()).is_some_and(|it| it.tags().eq([("role", "web")]))).await;
    let member = a.member(b.id()).ok_or("it is listed")?;
    assert_eq!(member.release(), Some(env!("CARGO_PKG_VERSION")));
    assert_eq!(member.capabilities().map(Iterator::count), Some(16));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_warns_once_of_members_with_an_outdated_release() -> Result {
    let network = MemoryNetwork::new(1);
    let [a] = cluster(&network).await?;
    let mut events = a.events();
    let mut others = Vec::new();
    for release in ["0.1.7", "0.1.6", "0.1.5"] {
        let other = node(&network).name(release).tag("rumormill", format!("{release}/ffff"));
        others.push(other.seed(a.address()).join().await?);
        sleep(secs(5)).await;
    }
    let _outcome = others[0].send("the end").await?;

    let mut warnings = Vec::new();
    find(&mut events, |event| {
        if let Event::Warning(warning @ Warning::OutdatedRelease(_)) = &event {
            warnings.push(warning.to_string());
        }
        matches!(event, Event::Message { .. }).then_some(())
    })
    .await;
    let [warning] = &warnings[..] else { panic!("{warnings:?}") };
    assert!(
        warning.contains("runs rumormill 0.1.6") && warning.contains("0.1.7 first"),
        "{warning}"
    );
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_zone_outlasts_a_change_of_tags() -> Result {
    let a = node(&MemoryNetwork::new(1)).zone("eu-1").join().await?;
    a.set_tag("role", "web")?;
    until(|| a.member(a.id()).is_some_and(|it| it.tag("role").is_some())).await;
    assert_eq!(a.member(a.id()).ok_or("it is listed")?.zone(), Some("eu-1"));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_that_receives_but_cannot_send_is_not_ready() -> Result {
    let network = MemoryNetwork::new(1);
    let [mute, others @ ..] = cluster::<6>(&network).await?;
    others.iter().for_each(|other| network.block(mute.address(), other.address()));
    sleep(secs(17)).await;
    assert_eq!(mute.readiness(), Err(NotReady::Silence));
    for _ in 0..100 {
        sleep(secs(1)).await;
        assert!(mute.readiness().is_err() && others[0].readiness().is_ok());
    }
    network.heal();
    until(|| mute.readiness().is_ok()).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_member_that_was_listed_as_failed_joins_first() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b] = cluster(&network).await?;
    network.partition([a.address(), "127.0.0.2:1".parse()?], [b.address()]);
    until(|| a.readiness().is_err()).await;
    let late = node(&network).bind("127.0.0.2:1").seed(a.address()).join().await?;
    assert!(late.member(b.id()).is_some_and(|it| !it.is_live()));
    let mut events = late.events();
    network.heal();
    let first =
        find(&mut events, |event| format!("{event:?}").contains("n1").then_some(event)).await;
    assert!(matches!(first, Event::Joined(_)), "{first:?}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_member_is_reported_once_its_name_has_arrived() -> Result {
    let mut nameless = 0;
    for seed in 0..40 {
        let network = MemoryNetwork::new(seed);
        network.set_latency(secs(1) / 200, secs(1) / 200);
        let nodes = cluster::<6>(&network).await?;
        sleep(secs(10)).await;
        nodes[5].abort().await;
        sleep(secs(3)).await;
        network.set_loss(0.2);
        let late = node(&network).name("late").seed(nodes[0].address()).start().await?;
        until(|| {
            nameless += late.members().iter().filter(|it| it.name().is_empty()).count();
            late.readiness().is_ok()
        })
        .await;
        let (mut events, mut awaited) =
            (late.events(), BTreeSet::from(["n0", "n1", "n2", "n3", "n4"]));
        find(&mut events, |event| {
            let Event::Joined(member) = event else { return None };
            assert!(awaited.remove(member.name()) || member.name() == "n5", "{member}");
            awaited.is_empty().then_some(())
        })
        .await;
    }
    assert!(nameless > 0, "no gossip has overtaken a name");
    Ok(())
}

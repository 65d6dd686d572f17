//! Search, size, aggregates and recording.

use rumormill_contract::SocketPeer;
use rumormill_contract::trace::{Title, replay};
use rumormill_protocols::stacks::standard::Standard;
use rumormill_tokio::catalogue::Memory;
use rumormill_tokio::cluster::{Cluster, Event, MemoryNetwork, OverlayConfig};
use tokio::time::sleep;

use crate::support::*;

#[tokio::test(start_paused = true)]
async fn search_size_and_aggregate_work_with_a_list_and_with_an_overlay() -> Result {
    for overlay in [None, Some(OverlayConfig::default())] {
        let (network, mut nodes) = (MemoryNetwork::new(1), Vec::new());
        for number in 0..5 {
            let config = config(|it| (it.overlay, it.value) = (overlay, number.into()));
            let catalogue = Memory::of([&*format!("track {number}.flac")]);
            let builder = node(&network).config(config).catalogue(catalogue);
            nodes.push(builder.seeds(nodes.first().map(Cluster::address)).join().await?);
        }
        sleep(secs(150)).await;
        let mut search = nodes[0].search("FLAC 3")?;
        let hit = search.next().await.expect("a node has it");
        assert_eq!((hit.from.id(), hit.results), (nodes[3].id(), vec!["track 3.flac".into()]));
        assert_eq!(search.next().await, None);
        assert_eq!(nodes[3].diagnostics().catalogue_metrics().answered, 1);

        let aggregate = nodes[0].aggregate().expect("a round has ended");
        assert!(
            (aggregate.mean - 2.0).abs() < 0.01 && (aggregate.min, aggregate.max) == (0.0, 4.0)
        );
        nodes[0].sample_size();
        let sampled = |event| if let Event::SizeSampled(size) = event { Some(size) } else { None };
        for size in [nodes[0].size().expect("too"), find(&mut nodes[0].events(), sampled).await?] {
            assert!((size.low..=size.high).contains(&5) && size.high < 10, "{size:?}");
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_recording_replays() -> Result {
    let network = MemoryNetwork::new(1);
    let [seed] = cluster(&network).await?;
    let recorded = node(&network).record("a test").seed(seed.address()).join().await?;
    assert_eq!(recorded.send("x").await?.reach().have, 2);
    recorded.leave().await?;
    let trace = recorded.take_trace().expect("it records");
    let replayed = replay::<SocketPeer, Standard<_>>(Title::read(&trace)?.1)?;
    let counters = recorded.metrics().counters;
    let received = replayed.steps - 1 - counters.work.requests - counters.work.timers;
    // A datagram carries any number of messages for the machine, so they cannot be compared.
    assert!(received >= 3 && counters.work.unrecorded == 0, "{received}, {counters:?}");
    Ok(())
}

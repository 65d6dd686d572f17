//! `Endpoint::poll`.

use std::error::Error;
use std::iter;

use rumormill_core::cluster::endpoint::queues::Queues;
use rumormill_core::cluster::map::{Snapshot, Write};
use rumormill_core::cluster::{Config, Endpoint, Output, Recipients};

use super::mail::Mail;
use super::{MS, Nodes, joined};

#[test]
fn one_call_yields_the_output_of_all_services_in_turns() -> Result<(), Box<dyn Error>> {
    let (mut nodes, builder) =
        (joined(0, &Config::default()), Endpoint::builder().protocol("mail", 1, Mail));
    nodes.add(builder.clone());
    nodes.add(builder.storage(Snapshot::default()));
    let first = nodes.endpoints[1].subscribe(nodes.now, "news")?;
    nodes.endpoints[1].subscribe(nodes.now, "news")?;
    nodes.endpoints[1].add_handler("version")?;
    let watch = nodes.endpoints[1].map_watch("");
    nodes.endpoints[1].poll_watch(watch);
    nodes.wait(20_000 * MS);
    nodes.until(|nodes| nodes.endpoints[0].publish(nodes.now, "other", "").is_ok());
    nodes.read(1);

    // A source that has run empty is served again.
    for _ in 0..2 {
        let (now, [other, node]) = (nodes.now, &mut nodes.endpoints[..]) else { unreachable!() };
        for key in ["a", "b", "c"] {
            other.broadcast(now, "")?;
            other.publish(now, "news", "")?;
            other.map_write(now, &Write::put(key, ""))?;
            other.query(now, "version", "", &Recipients::all(), 5000 * MS)?;
            other.protocol_request::<Mail>(now, "mail", &key.into())?;
        }
        node.query(now, "unknown", "", &Recipients::all(), 5000 * MS)?;
        nodes.wait(1000 * MS);

        let (now, node) = (nodes.now, &mut nodes.endpoints[1]);
        let mut kinds = Vec::from_iter(iter::from_fn(|| node.poll(now)).map(|it| match it {
            Output::Delivery(id, _) if id == first => '1',
            Output::Delivery(..) => '2',
            Output::Commit(_) => 'c',
            Output::Event(_) => 'e',
            Output::Notices(name) if name == "mail" => 'n',
            Output::Query(_) => 'q',
            Output::Reply(..) => 'r',
            Output::Change(id, _) if id == watch => 'w',
            other => panic!("{other:?}"),
        }));
        [0..8, 8..14, 14..kinds.len()].into_iter().for_each(|round| kinds[round].sort_unstable());
        assert_eq!(String::from_iter(kinds), concat!("12cenqrw", "12eqrw", "12eqw"));
        node.commit_finished(now, Ok(()));
    }
    Ok(())
}

#[test]
fn the_output_of_a_stopped_node_ends_even_if_its_store_fails() {
    let mut nodes = joined(0, &Config::default());
    nodes.add(Endpoint::builder().storage(Snapshot::default()));
    let (now, node, mut commits) = (nodes.now, &mut nodes.endpoints[0], 0);
    node.abort();
    while commits < 10
        && let Some(output) = node.poll(now)
    {
        if let Output::Commit(_) = output {
            commits += 1;
            node.commit_finished(now, Err(&"the disk is full"));
        }
    }
    assert_eq!(commits, 1);
}

//! A sender names the member that holds it back.

use rumormill_core::cluster::endpoint::queues::Queues;

use super::*;

/// Three nodes with small queues, which a few messages fill.
fn three_nodes() -> Network {
    let mut config = Config::default();
    (config.limits.store, config.limits.message) = (64 << 10, 1000);
    (config.limits.backlog, config.limits.credit) = (16 << 10, 8);
    config.limits.shrink_services = 6;
    joined(3, &config)
}

fn bottlenecks(nodes: &Network) -> Vec<SocketAddr> {
    nodes.endpoints[0].metrics().held_back_by.iter().map(|id| id.address()).collect()
}

/// Node 0 sends as fast as it can for five seconds. Node 1 reads everything. Node 2 reads five
/// messages a second if `is_slow`, and otherwise everything.
fn stream(
    nodes: &mut Network,
    is_slow: bool,
    send: impl Fn(&mut Endpoint, Duration) -> bool,
    read: impl Fn(&mut Endpoint, Duration) -> bool,
) {
    for step in 0..500 {
        while send(&mut nodes.endpoints[0], nodes.now) {}
        nodes.step(10 * MS);
        while read(&mut nodes.endpoints[1], nodes.now) {}
        while !is_slow && read(&mut nodes.endpoints[2], nodes.now) {}
        if step % 20 == 0 {
            read(&mut nodes.endpoints[2], nodes.now);
        }
    }
}

#[test]
fn a_publisher_names_only_a_slow_subscriber_and_only_while_it_waits() {
    let mut nodes = three_nodes();
    let [id, _] =
        [1, 2].map(|it| nodes.endpoints[it].subscribe(nodes.now, "a.*").expect("it is valid"));
    let send = |node: &mut Endpoint, now| node.publish(now, "a.b", vec![0; 1000]).is_ok();
    let read = |node: &mut Endpoint, now| node.poll_subscription(now, id).is_some();
    stream(&mut nodes, false, send, read);
    assert_eq!((bottlenecks(&nodes), nodes.warnings(0)), (vec![], vec![]));

    stream(&mut nodes, true, send, read);
    assert_eq!(bottlenecks(&nodes), [address(2)]);
    let [Warning::SlowSubscriber { member, topic, .. }] = &nodes.warnings(0)[..] else {
        panic!("not one warning");
    };
    assert_eq!((member.address(), &topic[..]), (address(2), "a.b"));
    nodes.until(|nodes| bottlenecks(nodes).is_empty());
}

#[test]
fn an_origin_names_only_a_slow_receiver_and_only_while_it_waits() {
    let mut nodes = three_nodes();
    let send = |node: &mut Endpoint, now| node.broadcast(now, vec![0; 1000]).is_ok();
    let read = |node: &mut Endpoint, _| node.poll_event().is_some();
    stream(&mut nodes, false, send, read);
    assert_eq!((bottlenecks(&nodes), nodes.warnings(0)), (vec![], vec![]));

    stream(&mut nodes, true, send, read);
    assert_eq!(bottlenecks(&nodes), [address(2)]);
    let warnings = nodes.warnings(0);
    assert!(matches!(&warnings[..], [Warning::SlowReceiver(it)] if it.address() == address(2)));
    nodes.until(|nodes| bottlenecks(nodes).is_empty());
}

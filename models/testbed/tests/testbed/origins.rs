//! Every member of a large cluster can send. Only the broadcast layer of the default node runs here: whole
//! endpoints would need several times the memory.

use std::collections::VecDeque;

use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;
use rumormill_contract::{Effect, Effects, Event, FromRng, Neighborhood, Node};
use rumormill_core::cluster::Config;
use rumormill_core::cluster::config::layers::standard_stack;
use rumormill_protocols::protocols::streams::{Notice, Request, Streams, Timer};

/// Each member sends one message. Returns the number of deliveries to other members.
fn deliveries(size: u32) -> u32 {
    let node = standard_stack(&Config::default(), 0_u32, None).expect("it is valid");
    let streams = node.protocol.delivery.streams;
    let views = Neighborhood::complete(0..size);
    let mut nodes: Vec<Node<u32, Streams<u32>>> =
        views.map(|view| Node::new(view, streams.clone())).collect();
    let (mut random, mut effects) = (FromRng(Xoshiro256PlusPlus::seed_from_u64(1)), Effects::new());
    let mut delivered = 0;
    let mut run = |node, event| {
        let mut events = VecDeque::from([(node, event)]);
        while let Some((from, event)) = events.pop_front() {
            nodes[from as usize].handle(event, &mut random, &mut effects);
            for effect in effects.drain() {
                match effect {
                    Effect::Send { to, message } => {
                        events
                            .extend(to.iter().map(|to| {
                                (*to, Event::Message { from, message: message.clone() })
                            }));
                    }
                    Effect::Notify(Notice::Delivered(it)) => {
                        delivered += u32::from(it.id.origin != from)
                    }
                    Effect::Notify(Notice::Has { .. })
                    | Effect::Arm { .. }
                    | Effect::Disarm { .. } => {}
                    Effect::Notify(other) => panic!("node {from} reports {other:?}"),
                }
            }
        }
    };
    (0..size).for_each(|node| run(node, Event::Start));
    (0..size).for_each(|node| run(node, Event::Request(Request::Broadcast("hello".into()))));
    for timer in [[Timer::Tick, Timer::Period]; 6].concat() {
        (0..size).for_each(|node| run(node, Event::Timer(timer)));
    }
    delivered
}

#[test]
fn two_hundred_members_send_a_message_each() {
    assert_eq!(deliveries(200), 200 * 199);
}

#[test]
#[ignore = "it takes minutes and 3 GB; `.ci/full origins` runs it"]
fn two_thousand_members_send_a_message_each() {
    assert_eq!(deliveries(2000), 2000 * 1999);
}

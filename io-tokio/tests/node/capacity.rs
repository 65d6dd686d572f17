//! A request waits until the protocol has capacity for it. Inspecting the node and shutting it down
//! do not wait.

use std::time::Duration;

use rumormill_contract::{Context, Neighborhood, Never, Node, Peer, Protocol, Ticks};
use rumormill_tokio::driver::{Config, Handle, RequestError, spawn};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::support::{config, soon};

/// Serves two requests in a period.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Clerk {
    period: Ticks,
    served: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Period;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Notice {
    Served(u32),
    Refused(u32),
}

impl<P: Peer> Protocol<P> for Clerk {
    type Message = Never;
    type Timer = Period;
    type Request = u32;
    type Notice = Notice;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        context.set_timer(self.period, Period);
    }

    fn on_message(&mut self, _: &mut Context<'_, P, Self>, _: P, never: Never) {
        match never {}
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, Period: Period) {
        self.served = 0;
        context.set_timer(self.period, Period);
    }

    fn has_room(&self, _: &u32) -> bool {
        self.served < 2
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, number: u32) {
        if self.served < 2 {
            self.served += 1;
            context.notify(Notice::Served(number));
        } else {
            context.notify(Notice::Refused(number));
        }
    }
}

async fn clerk(period: Ticks) -> Handle<Clerk> {
    let machine = |me| Node::new(Neighborhood::of(me, []), Clerk { period, served: 0 });
    spawn(Config { requests: 2, ..config() }, machine).await.expect("it starts")
}

#[tokio::test(start_paused = true)]
async fn a_fast_application_waits_until_the_machine_has_capacity() {
    let mut node = clerk(Ticks(1000)).await;
    let mut notices = node.notices().expect("the first to take them");
    let ask = async {
        for number in 0..8 {
            node.request(number).await.expect("it runs");
        }
    };
    let listen = async {
        let mut times = Vec::new();
        for number in 0..8 {
            assert_eq!(notices.next().await, Some(Notice::Served(number)));
            times.push(Instant::now());
        }
        times
    };
    let ((), times) = tokio::join!(ask, listen);
    let (resolution, period) = (Duration::from_millis(1), Duration::from_secs(1));
    for pair in times[2..].chunks(2).collect::<Vec<_>>().windows(2) {
        assert!(pair[1][0] - pair[0][1] + resolution >= period, "{times:?}");
    }
}

#[tokio::test]
async fn a_request_without_capacity_delays_neither_questions_nor_the_end() {
    let mut node = clerk(Ticks(u32::MAX)).await;
    let mut notices = node.notices().expect("the first to take them");
    // Two requests are served, one waits for capacity, and two fill the queue.
    for number in 0..5 {
        soon(node.request(number)).await.expect("it runs");
    }
    assert_eq!(node.try_request(5), Err(RequestError::Busy));
    assert_eq!(soon(node.look(|node| node.protocol.served)).await, Ok(2));
    assert_eq!(node.counters().work.requests, 2);

    let finished = soon(node.shutdown()).await.expect("it ends by itself");
    assert_eq!(finished.counters.work.requests, 5);
    let served = (0..2).map(Notice::Served);
    for notice in served.chain((2..5).map(Notice::Refused)) {
        assert_eq!(notices.next().await, Some(notice));
    }
    assert_eq!(notices.next().await, None);
}

#[tokio::test]
async fn a_request_for_now_overtakes_only_those_without_capacity() {
    let mut node = clerk(Ticks(u32::MAX)).await;
    let mut notices = node.notices().expect("the first to take them");
    for number in 0..4 {
        soon(node.request(number)).await.expect("it runs");
    }
    soon(node.request_now(9)).await.expect("it runs");
    for notice in [Notice::Served(0), Notice::Served(1), Notice::Refused(9)] {
        assert_eq!(soon(notices.next()).await, Some(notice));
    }
    assert_eq!(node.queued_requests(), 1);
}

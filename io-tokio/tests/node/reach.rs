//! Confirmed sends through the low-level driver.

use std::time::Duration;

use rumormill_core::protocols::reach::{self, RecipientSet, Refusal};
use rumormill_core::protocols::streams;
use rumormill_core::reach::{OutOfRange, Outcome, Wanted};
use rumormill_core::stacks::delivery::{Delivery, Notice, Request};
use rumormill_core::{Neighborhood, Node, SocketPeer, Ticks};
use rumormill_tokio::{Handle, SendError};

use crate::support::{config, soon, start};

type Machine = Delivery<SocketPeer>;

const PERIOD: Ticks = Ticks(50);

fn machine() -> Machine {
    let streams = streams::Settings {
        margin: 128,
        tick: Ticks(5),
        period: PERIOD,
        patience: 8,
        max_message: 1000,
        max_payload: 10_000,
        store: 1000,
        credit: 100,
        subscribers: 32,
        streams: 100,
        for_neighbors: 0,
        forget_after: None,
        young: 0,
    };
    Delivery::new(streams, reach::Settings::asking_every(PERIOD))
}

async fn node(members: &[SocketPeer]) -> Handle<Machine> {
    let members = members.to_vec();
    start(config(), |me| Node::new(Neighborhood::of(me, members), machine())).await
}

fn requirement(share: f64, within: Duration) -> Wanted {
    Wanted { share, doubt: 0.0, within }
}

const LONG: Duration = Duration::from_secs(60);

#[tokio::test]
async fn the_reach_of_a_message_grows_until_the_requirement_is_met_and_other_notices_stay_in_the_queue()
 {
    let others = [node(&[]).await, node(&[]).await];
    let mut sender = node(&others.each_ref().map(Handle::peer)).await;
    let mut notices = sender.notices().expect("the first call returns them");
    let sent = sender.send("first".into(), RecipientSet::Members, requirement(1.0, LONG));
    let sent = soon(sent).await.expect("it can be proven");
    assert_eq!((sent.number(), sent.reach().of), (0, 3));
    assert!(soon(sent.at(0.5)).await);
    assert!(sent.reach().have >= 2);
    let Outcome::Met(reach) = soon(sent.outcome()).await else { panic!("it is not met") };
    assert_eq!((reach.have, reach.silent.len()), (3, 0));
    assert_eq!(sent.reach(), reach);

    // The application can follow a message itself.
    let goal = requirement(1.0, LONG).in_ticks(Duration::from_millis(1)).expect("a requirement");
    let request = Request::send(7, "second".into(), RecipientSet::Members, goal);
    sender.request(request).await.expect("it runs");
    let mut own = Vec::new();
    let met = loop {
        match soon(notices.next()).await.expect("it runs") {
            Notice::Reach(reach::Notice::Ended { ticket, outcome }) => break (ticket, outcome),
            Notice::Broadcast(streams::Notice::Delivered(rumor)) => own.push(rumor.payload),
            Notice::Reach(reach::Notice::Sent { ticket: 7, .. } | reach::Notice::Has { .. }) => {}
            other => panic!("{other:?}"),
        }
    };
    assert!(matches!(met, (7, Outcome::Met(_))), "{met:?}");
    assert_eq!(own, ["first", "second"]);
}

#[tokio::test]
async fn a_requirement_that_cannot_be_confirmed_is_refused_with_the_nearest_one() {
    let other = node(&[]).await;
    let sender = node(&[other.peer()]).await;
    let send = |among, requirement| soon(sender.send("hello".into(), among, requirement));
    let sample =
        send(RecipientSet::Sample(100), requirement(0.9, LONG)).await.expect_err("a small sample");
    let SendError::Infeasible { nearest } = sample else { panic!("{sample}") };
    assert!(nearest.share < 0.9 && nearest.within == LONG, "{nearest:?}");
    let none = send(RecipientSet::These(Vec::new()), requirement(1.0, LONG))
        .await
        .expect_err("no audience");
    assert_eq!(none, SendError::Refused(Refusal::NoAudience));
    let much = send(RecipientSet::Members, requirement(2.0, LONG)).await.expect_err("too much");
    assert_eq!(much, SendError::OutOfRange(OutOfRange::Share(2.0)));
}

#[tokio::test]
async fn without_answers_the_outcome_is_open_also_when_the_node_stops() {
    let gone = node(&[]).await;
    let sender = node(&[gone.peer()]).await;
    gone.shutdown().await.expect("it ends");
    let within =
        |time| soon(sender.send("hello".into(), RecipientSet::Members, requirement(1.0, time)));
    let short = within(Duration::from_millis(20)).await.expect("it can be proven");
    let Outcome::Open(reach) = soon(short.outcome()).await else { panic!("not open") };
    assert_eq!((reach.have, reach.of, reach.silent.len()), (1, 2, 1));
    assert!(short.at(0.5).await && !soon(short.at(1.0)).await);

    let long = within(LONG).await.expect("it can be proven");
    let late = sender.send("late".into(), RecipientSet::Members, requirement(1.0, LONG));
    sender.shutdown().await.expect("it ends");
    assert!(matches!(soon(long.outcome()).await, Outcome::Open(_)));
    assert!(!soon(long.at(1.0)).await);
    assert!(matches!(soon(late).await, Err(SendError::Stopped(_))));
}

//! The property that a protocol falls silent.

use rumormill_contract::{Context, Never, Peer, Protocol, Ticks, wire_by_serde};
use rumormill_models::ClusterCheck;
use rumormill_models::check::CheckError;
use serde::{Deserialize, Serialize};

use super::{has_parts, refuted};

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Habit {
    RelaysOnce,
    RelaysAlways,
    /// Relays three copies with a probability of 1/2, so the rumours multiply.
    Storms,
    /// Answers a rumour, and repeats the answer to the same process until that acknowledges it.
    Insists,
}

/// Relays a rumour, and sends heartbeats for ever.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Relay<P: Peer> {
    habit: Habit,
    knows: bool,
    owes: Option<P>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Message {
    Heartbeat,
    Rumour,
    Answer,
    Ack,
}

wire_by_serde!(Message);

impl<P: Peer> Protocol<P> for Relay<P> {
    type Message = Message;
    type Timer = ();
    type Request = ();
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        context.set_timer(Ticks(100), ());
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        context.set_timer(Ticks(100), ());
        match self.owes {
            Some(peer) => context.send(Message::Answer, &[peer]),
            None => context.send_to_neighbors(Message::Heartbeat, 1),
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        if self.habit == Habit::Storms {
            let copies = 3 * context.random(2);
            (0..copies).for_each(|_| context.send_to_all(Message::Rumour));
        } else if !self.knows || self.habit == Habit::RelaysAlways {
            context.send_to_neighbors(Message::Rumour, 1);
        }
        self.knows = true;
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message) {
        match message {
            Message::Heartbeat => {}
            Message::Rumour if self.habit == Habit::Insists => self.owes = Some(from),
            Message::Rumour => self.on_request(context, ()),
            Message::Answer => context.send(Message::Ack, &[from]),
            Message::Ack => self.owes = None,
        }
    }
}

fn check<P: Peer>(habit: Habit) -> ClusterCheck<P, Relay<P>> {
    let check =
        ClusterCheck::new(Relay { habit, knows: false, owes: None }).nodes(2).request(0, ());
    check.eventually_silent("it ends", |message| *message != Message::Heartbeat)
}

#[test]
fn a_relay_loop_is_refuted_and_heartbeats_are_not() -> Result<(), CheckError> {
    has_parts(check(Habit::RelaysOnce).explore()?.to_string(), &["✓ eventually silent: it ends"]);
    let text = refuted(check(Habit::RelaysAlways), &["✗ eventually silent: it ends", "for ever"]);
    assert!(text.matches("sends Rumour").count() >= 3);
    refuted(
        check(Habit::RelaysOnce).eventually_silent("all", |_| true),
        &["eventually silent: all"],
    );
    Ok(())
}

#[test]
fn a_storm_that_only_the_full_network_ends_is_named() -> Result<(), CheckError> {
    const NOTE: &str = "has dropped messages that `it ends` is about";
    has_parts(check(Habit::Storms).restarts(0).explore()?.to_string(), &[NOTE]);

    // The full network drops heartbeats here, but no node ever sends an answer.
    let calm = ClusterCheck::new(Relay { habit: Habit::RelaysOnce, knows: false, owes: None });
    let calm = calm.nodes(2).eventually_silent("it ends", |message| *message == Message::Answer);
    assert!(!calm.explore()?.to_string().contains(NOTE));
    Ok(())
}

#[test]
fn retransmissions_end_unless_their_receiver_has_crashed() -> Result<(), CheckError> {
    check(Habit::Insists).restarts(0).explore()?;
    refuted(check(Habit::Insists), &["node 0 crashes", "sends Answer to [n0]"]);
    Ok(())
}

#[test]
fn the_page_marks_the_cycle() {
    let html = check(Habit::RelaysAlways).explore().expect_err("it never ends").html();
    assert!(html.contains("<path class='cycle'") && html.contains(">Rumour</text>"));
}

#[test]
fn the_other_tools_do_not_claim_silence() -> Result<(), CheckError> {
    fn with_invariant<P: Peer>() -> ClusterCheck<P, Relay<P>> {
        check(Habit::RelaysOnce).always("any", |_| true)
    }
    let summaries = [with_invariant().sample(0..5)?, with_invariant().stress(0..1)?];
    for summary in summaries {
        assert!(!has_parts(summary.to_string(), &["not checked: it ends"]).contains("silent"));
    }
    assert_eq!(with_invariant().exact("it ends", 1), Err(CheckError::SilenceAsGoal("it ends")));
    Ok(())
}

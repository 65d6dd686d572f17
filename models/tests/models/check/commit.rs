//! Liveness beyond a small network: a two-phase commit among four nodes needs three messages in flight.

use rumormill_contract::{Context, Never, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::{Limits, PropertyKind};
use rumormill_models::check::CheckError;
use rumormill_models::{ClusterCheck, ClusterProperty, ClusterState};
use serde::{Deserialize, Serialize};

use super::convergence::advice::without_advice;
use super::{has_parts, refuted};

const COORDINATOR: ModelPeer = ModelPeer(0);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Bug {
    /// The coordinator answers each inquiry with an abort.
    Forgets,
    /// The coordinator reverses its decision at each timeout after a unanimous vote.
    Wavers,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Commit {
    bug: Option<Bug>,
    /// A bit for each participant that has voted, once the coordinator has asked.
    votes: Option<u8>,
    outcome: Option<bool>,
}

const UNANIMOUS: Option<u8> = Some(0b1110);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Message {
    Prepare,
    Yes,
    Inquiry,
    Outcome(bool),
}

impl Protocol<ModelPeer> for Commit {
    type Message = Message;
    type Timer = ();
    type Request = Never;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
        context.set_timer(Ticks(100), ());
    }

    fn on_timer(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        self.on_start(context);
        match self.outcome {
            None if context.me() != COORDINATOR => context.send(Message::Inquiry, &[COORDINATOR]),
            None if self.votes.is_none() => {
                self.votes = Some(0);
                context.send_to_all(Message::Prepare);
            }
            None => self.outcome = Some(false),
            Some(outcome) if self.bug == Some(Bug::Wavers) && self.votes == UNANIMOUS => {
                self.outcome = Some(!outcome)
            }
            Some(_) => {}
        }
    }

    fn on_message(
        &mut self,
        context: &mut Context<'_, ModelPeer, Self>,
        from: ModelPeer,
        message: Message,
    ) {
        match (message, self.outcome) {
            (Message::Prepare, None) => context.send(Message::Yes, &[from]),
            (Message::Outcome(outcome), None) => self.outcome = Some(outcome),
            (Message::Yes, None) => {
                self.votes = self.votes.map(|it| it | 1 << from.place());
                if self.votes == UNANIMOUS {
                    self.outcome = Some(true);
                    context.send_to_all(Message::Outcome(true));
                }
            }
            (Message::Inquiry, Some(outcome)) => {
                context.send(Message::Outcome(outcome && self.bug != Some(Bug::Forgets)), &[from]);
            }
            _ => {}
        }
    }
}

fn commit(bug: Option<Bug>) -> ClusterCheck<ModelPeer, Commit> {
    ClusterCheck::new(Commit { bug, votes: None, outcome: None }).nodes(4).restarts(0)
}

fn agree(all: &ClusterState<'_, ModelPeer, Commit>) -> bool {
    all.agree_on(|it| it.outcome) && all.states().all(|it| it.outcome.is_some())
}

#[test]
fn a_summary_says_which_part_of_a_run_is_bounded() -> Result<(), CheckError> {
    let summary = commit(None).eventually_always("all agree", agree).explore()?;
    let scope = "scope of `all agree`: runs that, from some moment with an empty network on, have at most 3 messages in flight";
    assert!(!has_parts(summary.to_string(), &[scope]).contains("note"));
    Ok(())
}

#[test]
fn bugs_that_need_three_messages_in_flight_are_found() -> Result<(), CheckError> {
    for bug in [Bug::Forgets, Bug::Wavers] {
        let faulty = commit(Some(bug)).limits(without_advice());
        let check = faulty.clone().eventually_always("all agree", agree);
        let text = refuted(check.clone(), &["✗ eventually always: all agree", "for ever"]);
        assert!(!text.contains("full network"));
        let parts = ["all agree (up to 2 messages in flight)", "`all agree` may fail with more"];
        has_parts(check.in_flight(2).explore()?.to_string(), &parts);

        let recurs = ClusterProperty::new("all agree", PropertyKind::AgainIfFair, agree);
        refuted(faulty.properties([recurs]), &["strong fairness: all agree"]);
    }
    Ok(())
}

#[test]
fn no_assumption_is_recommended_that_passes_only_with_a_low_limit() -> Result<(), CheckError> {
    let check = commit(Some(Bug::Forgets)).eventually_always("all agree", agree);
    let low = Limits { states: 20_000, ..Limits::default() };
    let lossless = check.clone().loss(false).limits(low).explore()?;
    has_parts(lossless.to_string(), &["up to 2 messages in flight"]);
    assert!(!refuted(check, &["no verdict within 20000 states"]).contains("help:"));
    Ok(())
}

#[test]
fn random_scheduling_does_not_excuse_these_bugs() -> Result<(), CheckError> {
    let check =
        |bug| commit(bug).limits(without_advice()).eventually_always_if_random("all agree", agree);
    refuted(
        check(Some(Bug::Forgets)),
        &["✗ eventually always, under random scheduling: all agree"],
    );
    refuted(check(Some(Bug::Wavers)), &["no run reaches a state in which the predicate is sure"]);
    check(None).explore().map(drop)
}

#[test]
fn a_predicate_that_panics_only_beyond_the_bound_fails_the_check() {
    let check = commit(None).eventually_always("fragile", |all| {
        assert!(all.states().all(|it| it.votes != UNANIMOUS));
        true
    });
    refuted(check, &["`fragile` has panicked"]);
}

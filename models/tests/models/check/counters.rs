//! Convergence of protocols whose counters grow.

use rumormill_contract::{Change, Context, Never, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::Limits;
use rumormill_models::ClusterCheck;
use rumormill_models::check::CheckError;
use serde::{Deserialize, Serialize};

use super::{has_parts, refuted};

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Variant {
    Correct,
    RefutesEchoes,
    /// Ignores reports of its death from this incarnation on.
    GivesUpAt(u32),
    PanicsAt(u32),
    /// Raises its incarnation in each period, until it has reached this one.
    BeatsUntil(u32),
}

/// Node 0 refutes reports of its death with a higher incarnation, as in SWIM.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Member {
    variant: Variant,
    is_subject: bool,
    incarnation: u32,
    is_dead: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum News {
    Alive(u32),
    Dead(u32),
}

type Cx<'a> = Context<'a, ModelPeer, Member>;

impl Protocol<ModelPeer> for Member {
    type Message = News;
    type Timer = ();
    type Request = Never;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Cx<'_>) {
        context.set_timer(Ticks(100), ());
    }

    fn on_timer(&mut self, context: &mut Cx<'_>, (): ()) {
        context.set_timer(Ticks(100), ());
        if matches!(self.variant, Variant::BeatsUntil(last) if self.is_subject && self.incarnation < last)
        {
            self.incarnation += 1;
        }
        let news = if self.is_dead { News::Dead } else { News::Alive };
        context.send_to_all(news(self.incarnation));
    }

    fn on_message(&mut self, _: &mut Cx<'_>, _: ModelPeer, news: News) {
        let is_about_me = |number| self.is_subject && number == self.incarnation;
        match news {
            News::Dead(number) if self.variant == Variant::GivesUpAt(number) => {}
            News::Dead(number) if is_about_me(number) => self.incarnation += 1,
            News::Alive(number)
                if is_about_me(number) && self.variant == Variant::RefutesEchoes =>
            {
                self.incarnation += 1;
            }
            News::Alive(number) if number > self.incarnation => {
                assert_ne!(self.variant, Variant::PanicsAt(number), "too old");
                self.incarnation = number;
                self.is_dead = false;
            }
            _ => {}
        }
    }

    fn on_neighbor(&mut self, _: &mut Cx<'_>, change: Change<ModelPeer>) {
        self.is_dead |= matches!(change, Change::Down(_)) && !self.is_subject;
    }
}

fn unbounded(variant: Variant) -> ClusterCheck<ModelPeer, Member> {
    let member =
        move |node| Member { variant, is_subject: node == 0, incarnation: 0, is_dead: false };
    let check = ClusterCheck::from_fn(member).nodes(2).restarts(0);
    check.eventually_always("both agree", |cluster| {
        cluster.agree_on(|it| (it.incarnation, it.is_dead))
    })
}

fn check(variant: Variant) -> ClusterCheck<ModelPeer, Member> {
    unbounded(variant).bound("at most 3", |it| it.incarnation <= 3)
}

#[test]
fn a_counter_that_only_mistakes_raise_converges_under_a_bound() -> Result<(), CheckError> {
    let summary = check(Variant::Correct).cross_check(true).explore()?.to_string();
    has_parts(
        summary,
        &["✓ eventually always: both agree", "the failure detector errs only while: at most 3"],
    );
    Ok(())
}

#[test]
fn an_endless_echo_is_reported_but_not_as_a_proof() {
    let check = check(Variant::RefutesEchoes);
    let error = check.explore().expect_err("it never settles");
    let CheckError::Unsettled(run) = &error else { panic!("{error}") };
    assert!(check.replay(run.trace()).expect("it replays").steps > 0);
    assert!(error.property().is_none() && error.html().contains("<svg"));
    let parts = ["Alive(4)", "within 1000 rounds", "`state.incarnation` keeps growing", "no proof"];
    has_parts(error.to_string(), &parts);
}

#[test]
fn cycles_and_panics_are_violations_on_both_sides_of_the_bound() {
    refuted(check(Variant::GivesUpAt(3)), &["both agree", "Dead(3)", "for ever"]);
    refuted(check(Variant::PanicsAt(4)), &["has panicked", "too old"]);
}

#[test]
fn a_run_that_needs_longer_passes_with_more_rounds() -> Result<(), CheckError> {
    let check =
        check(Variant::BeatsUntil(20)).false_suspicions(false).cold_start(false).in_flight(1);
    assert!(matches!(check.clone().max_rounds(10).explore(), Err(CheckError::Unsettled(_))));
    check.explore().map(drop)
}

#[test]
fn invariants_end_at_the_bound() -> Result<(), CheckError> {
    let at_most = |most| {
        check(Variant::Correct)
            .always("few", move |it| it.states().all(|it| it.incarnation <= most))
    };
    has_parts(at_most(3).explore()?.to_string(), &["✓ always: few", "`few` only while: at most 3"]);
    refuted(at_most(2), &["always: few"]);
    Ok(())
}

#[test]
fn a_search_that_does_not_end_names_the_growing_field() {
    let limits = Limits { states: 20_000, ..Limits::default() };
    for variant in [Variant::Correct, Variant::BeatsUntil(u32::MAX)] {
        let error = unbounded(variant).limits(limits).explore().expect_err("it is infinite");
        has_parts(
            error.to_string(),
            &["`state.incarnation` keeps growing", "`stress` and `simulate`"],
        );
    }
    let large = super::push::push().nodes(5).restarts(0).in_flight(3);
    let finite = large.limits(limits).explore().expect_err("it is too large");
    assert!(!has_parts(finite.to_string(), &["incomplete"]).contains("keeps growing"));
}

/// Node 0 sends a record in three fragments. The receiver of all three stores a version that is one too high.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Reassembler {
    version: u8,
    fragments: u8,
}

impl Protocol<ModelPeer> for Reassembler {
    /// The index of a fragment, or `None` for the periodic announcement of the version.
    type Message = Option<u8>;
    type Timer = ();
    type Request = ();
    type Notice = Never;

    fn on_request(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        self.version = 1;
        (0..3).for_each(|index| context.send_to_all(Some(index)));
        context.set_timer(Ticks(100), ());
    }

    fn on_timer(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        context.set_timer(Ticks(100), ());
        context.send_to_all(None);
    }

    fn on_message(&mut self, _: &mut Context<'_, ModelPeer, Self>, _: ModelPeer, part: Option<u8>) {
        match part {
            Some(index) => self.fragments |= 1 << index,
            None => self.version = 1,
        }
        if self.fragments == 0b111 {
            self.version = 2;
        }
    }
}

pub(super) fn reassembly() -> ClusterCheck<ModelPeer, Reassembler> {
    let check = ClusterCheck::new(Reassembler::default()).nodes(2).restarts(0).request(0, ());
    check.eventually_always("both agree", |cluster| cluster.agree_on(|it| it.version))
}

#[test]
fn a_bound_hides_no_bug_that_needs_three_messages_in_flight() -> Result<(), CheckError> {
    reassembly().in_flight(2).explore()?;
    refuted(reassembly(), &["version: 2"]);
    refuted(reassembly().bound("always holds", |it| it.version <= 100), &["version: 2"]);
    Ok(())
}

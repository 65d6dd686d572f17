//! An experiment on delivery confirmation by sampling. It measures how often the sender confirms a
//! broadcast before enough members really have the message.
//!
//! The sender asks a random sample of the members for acknowledgements, and concludes from them
//! whether the required share of the cluster has the message.
//!
//! The sender and the sampled members run the real confirmation protocol. The broadcast is
//! simplified, since only the order of deliveries matters. In each round, every member that has the
//! message sends it to one random member.
//!
//! Acknowledgements arrive at once, so the sender can decide after every single delivery. This
//! gives it the most chances to confirm too early, which is the worst case.

use std::collections::BTreeMap;

use bytes::Bytes;
use rumormill_contract::reach::{Goal, Millionths, Outcome as End};
use rumormill_contract::{Bias, Effect, Effects, Event, Neighborhood, Node, Randomness, Ticks};
use rumormill_engine::experiments::{Experiment, Measure, Outcome};
use rumormill_engine::simulate::{Source, seeded};
use rumormill_protocols::protocols::reach::{
    Confirmer, Message, Notice, RecipientSet, Request, Settings, Tick,
};

use crate::number;

/// One member broadcasts a message, and confirms its delivery with a random sample.
#[derive(Clone, Debug)]
pub struct Calibration {
    view: Neighborhood<u32>,
    crashed: u32,
    loss: Bias,
    goal: Goal,
}

/// The number of rounds after which the sender gives up.
const ROUNDS: u32 = 100;

impl Calibration {
    /// Creates the experiment for a cluster of `nodes` members, of which `crashed` have crashed.
    ///
    /// The message must reach the fraction `share` of all members. `doubt` is the accepted
    /// probability of a false confirmation.
    #[must_use]
    pub fn new(nodes: u32, crashed: u32, loss: Bias, (share, doubt): (Bias, Bias)) -> Self {
        let millionths = |bias| Millionths((number(bias) * 1e6).round() as u32);
        let goal =
            Goal { share: millionths(share), doubt: millionths(doubt), within: Ticks(ROUNDS) };
        let view = Neighborhood::complete(0..nodes).next();
        let view = view.unwrap_or_else(|| Neighborhood::new(0, 0));
        Self { view, crashed, loss, goal }
    }

    fn size(&self) -> u32 {
        self.view.peers().len() as u32 + 1
    }
}

/// The state of one run. Member 0 is the sender.
struct Run<'a> {
    setting: &'a Calibration,
    random: Source,
    sender: Node<u32, Confirmer<u32>>,
    /// The sampled members, without crashed ones.
    asked: BTreeMap<u32, Node<u32, Confirmer<u32>>>,
    effects: Effects<u32, Confirmer<u32>>,
    /// For each member, whether it has the message.
    has: Vec<bool>,
    /// The members that have the message, in the order in which they received it.
    informed: Vec<u32>,
    ack_requests: u64,
    /// Set when the sender reports its outcome: the number of members that had the message then,
    /// and whether the sender considered the requirement met.
    ended: Option<(u32, bool)>,
}

impl Run<'_> {
    fn arrives(&mut self) -> bool {
        !self.setting.loss.happens(&mut self.random)
    }

    /// Members with the greatest numbers have crashed.
    fn is_alive(&self, member: u32) -> bool {
        member < self.setting.size() - self.setting.crashed
    }

    /// Lets the sender handle an event, and carries out all effects at once.
    fn step_sender(&mut self, event: Event<u32, Confirmer<u32>>) {
        let mut events = vec![event];
        while let Some(event) = events.pop() {
            self.sender.handle(event, &mut self.random, &mut self.effects);
            let effects: Vec<_> = self.effects.iter().map(owned).collect();
            for effect in effects {
                match effect {
                    Output::Sent(to, message) => {
                        self.ack_requests += to.len() as u64;
                        to.into_iter().for_each(|to| self.send_to(to, message));
                    }
                    Output::Notice(Notice::Broadcast { .. }) => {
                        let has = Request::Has { origin: 0, first: 0, next: 1, key: None };
                        events.push(Event::Request(has));
                    }
                    Output::Notice(Notice::Sent { reach, .. }) => {
                        let alive = reach.silent.into_iter().filter(|&it| self.is_alive(it));
                        self.asked = alive.map(|me| (me, member(me))).collect();
                    }
                    Output::Notice(Notice::Ended { outcome, .. }) => {
                        let is_met = matches!(outcome, End::Met(_));
                        self.ended.get_or_insert((self.informed.len() as u32, is_met));
                    }
                    Output::Notice(_) | Output::Nothing => {}
                }
            }
        }
    }

    fn send_to(&mut self, to: u32, message: Message) {
        if self.arrives() {
            self.step_member(to, Event::Message { from: 0, message });
        }
    }

    /// A sampled member handles an event. Its acknowledgement arrives at once, or is lost.
    fn step_member(&mut self, at: u32, event: Event<u32, Confirmer<u32>>) {
        let Some(member) = self.asked.get_mut(&at) else { return };
        let mut effects = Effects::new();
        member.handle(event, &mut self.random, &mut effects);
        for effect in effects.drain() {
            if let Effect::Send { message, .. } = effect
                && self.arrives()
            {
                self.step_sender(Event::Message { from: at, message });
            }
        }
    }

    /// Each member that has the message sends it to a random other one.
    fn round(&mut self) {
        let others = self.setting.size() - 1;
        for index in 0..self.informed.len() {
            let from = self.informed[index];
            let to = self.random.below(others);
            let to = if to >= from { to + 1 } else { to };
            if !self.has[to as usize] && self.is_alive(to) && self.arrives() {
                self.has[to as usize] = true;
                self.informed.push(to);
                let has = Request::Has { origin: 0, first: 0, next: 1, key: None };
                self.step_member(to, Event::Request(has));
            }
            if self.ended.is_some() {
                return;
            }
        }
    }
}

/// An effect of the sender, copied out of the effect buffer.
enum Output {
    Sent(Vec<u32>, Message),
    Notice(Notice<u32>),
    Nothing,
}

fn owned(effect: Effect<'_, u32, Confirmer<u32>>) -> Output {
    match effect {
        Effect::Send { to, message } => Output::Sent(to.into_owned(), message),
        Effect::Notify(notice) => Output::Notice(notice),
        Effect::Arm { .. } | Effect::Disarm { .. } => Output::Nothing,
    }
}

fn settings(silence: Millionths) -> Settings {
    Settings {
        tick: Ticks(1),
        period: Ticks(1),
        at_once: u16::MAX,
        asked: u32::MAX,
        messages: 1,
        origins: 1,
        silence,
        keys: 1,
    }
}

fn member(me: u32) -> Node<u32, Confirmer<u32>> {
    Node::new(Neighborhood::new(me, 1), Confirmer::new(settings(Millionths::ZERO)))
}

impl Experiment for Calibration {
    fn measures(&self) -> Vec<Measure> {
        vec![
            Measure::event("met", "the sender confirms that the required share has the message"),
            Measure::event("false", "it confirms that although fewer members have it"),
            Measure::figure("asked", "nodes", "in the sample, without crashed ones"),
            Measure::figure(
                "questions",
                "messages",
                "acknowledgement requests, including repeated ones",
            ),
            Measure::figure(
                "reach",
                "share",
                "of all members that have the message at the outcome",
            ),
        ]
    }

    fn run(&self, seed: u64) -> Outcome {
        let size = self.size();
        let silence = u64::from(self.crashed) * 1_000_000 / u64::from(size);
        let sender = Confirmer::new(settings(Millionths(silence as u32)));
        let mut has = vec![false; size as usize];
        has[0] = true;
        let mut run = Run {
            setting: self,
            random: seeded(seed),
            sender: Node::new(self.view.clone(), sender),
            asked: BTreeMap::new(),
            effects: Effects::new(),
            has,
            informed: vec![0],
            ack_requests: 0,
            ended: None,
        };
        let (payload, among) = (Bytes::new(), RecipientSet::Members);
        let request = Request::Send { ticket: 0, payload, among, goal: self.goal };
        run.step_sender(Event::Request(request));
        for _ in 0..ROUNDS {
            run.step_sender(Event::Timer(Tick));
            if run.ended.is_some() {
                break;
            }
            run.round();
        }
        let (have, is_met) = run.ended.unwrap_or((run.informed.len() as u32, false));
        Outcome::default()
            .event("met", is_met)
            .event("false", is_met && have < self.goal.share.of(size))
            .figure("asked", run.asked.len() as f64)
            .figure("questions", run.ack_requests as f64)
            .figure("reach", f64::from(have) / f64::from(size))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// At the promised error rate of 5 %, we expect 100 false confirmations in 2,000 runs. The test
    /// fails at 133 or more, which happens by chance with a probability below 0.1 %. The seeds are
    /// fixed.
    #[test]
    fn confirmations_are_false_about_as_often_as_promised() {
        let of = |numerator| Bias::new(numerator, 100).expect("a probability");
        let requirement = (of(90), of(5));
        let group = Calibration::new(200, 0, Bias::NEVER, requirement);
        let runs: Vec<_> = (0..2000).map(|seed| group.run(seed)).collect();
        let sum = |name| runs.iter().filter_map(|run| run.get(name)).sum::<f64>();
        assert_eq!(sum("met"), 2000.0);
        assert!((50.0..133.0).contains(&sum("false")), "{}", sum("false"));
    }

    #[test]
    fn without_sampling_no_confirmation_is_false_and_crashed_members_are_missed() {
        let half = (Bias::new(1, 2).expect("a probability"), Bias::NEVER);
        let loss = Bias::new(1, 5).expect("a probability");
        for seed in 0..50 {
            let run = Calibration::new(50, 10, loss, half).run(seed);
            assert_eq!((run.get("met"), run.get("false")), (Some(1.0), Some(0.0)));
            let run = Calibration::new(50, 30, loss, half).run(seed);
            assert_eq!(run.get("met"), Some(0.0));
        }
    }
}

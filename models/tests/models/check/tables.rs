//! Random protocols that compare no peers. Renaming their messages, timers or nodes must change no result.

mod oracle;

use std::collections::BTreeSet;
use std::error::Error;
use std::sync::{Arc, Mutex};

use rumormill_contract::{Bias, Context, Never, Peer, Protocol, Randomness, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::exact::seeded;
use rumormill_models::ClusterCheck;
use rumormill_models::check::{CheckError, Delays, Topology};
use serde::{Deserialize, Serialize};

use super::assert_frequency;

type Outcome = Result<(), Box<dyn Error>>;

const NODES: u8 = 3;
const MESSAGES: u8 = 3;
const TIMERS: u8 = 2;
const VALUES: u32 = 5;

#[derive(Clone, Copy)]
enum Input {
    Start,
    Request,
    Timer(u8),
    Message(u8),
}

/// What a node does in one step.
#[derive(Default)]
struct Reaction {
    /// Pairs of a message and the position of its receiver in the view, modulo the view's size.
    sends: Vec<(u8, usize)>,
    cancels: Option<u8>,
    sets: Vec<(u8, Ticks)>,
}

/// The state of a node whose reactions are drawn from a seed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Table {
    seed: u32,
    role: u8,
    value: u8,
    /// How many more steps after the start may send a message or set a timer.
    fuel: u8,
}

impl Table {
    fn new(seed: u32, role: u8, fuel: u8) -> Self {
        Self { seed, role, value: role, fuel }
    }

    fn react(&mut self, input: Input) -> Reaction {
        let (kind, number) = match input {
            Input::Start => (0, 0),
            Input::Request => (1, 0),
            Input::Timer(timer) => (2, timer),
            Input::Message(message) => (3, message),
        };
        let situation = u32::from_be_bytes([0, self.value, kind, number]);
        let mut dice = seeded(u64::from(self.seed) << 32 | u64::from(situation));
        self.value = dice.below(VALUES) as u8;
        let cancels = (dice.below(4) == 0).then(|| dice.below(TIMERS.into()) as u8);
        if self.fuel == 0 {
            return Reaction { cancels, ..Reaction::default() };
        }
        let is_start = matches!(input, Input::Start);
        let messages = dice.below(if is_start { 2 } else { 3 });
        let send = |_| (dice.below(MESSAGES.into()) as u8, dice.below(2) as usize);
        let sends = Vec::from_iter((0..messages).map(send));
        let timers = dice.below(3);
        let set = |_| (dice.below(TIMERS.into()) as u8, Ticks(50 << dice.below(2)));
        let sets = Vec::from_iter((0..timers).map(set));
        let is_idle = sends.is_empty() && sets.is_empty();
        self.fuel -= u8::from(!is_start && !is_idle);
        Reaction { sends, cancels, sets }
    }
}

/// The names that a run gives to the messages, timers and nodes of the tables.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Names {
    reverses_messages: bool,
    reverses_timers: bool,
    reverses_nodes: bool,
}

fn renamed(name: u8, count: u8, is_reversed: bool) -> u8 {
    if is_reversed { count - 1 - name } else { name }
}

impl Names {
    fn message(self, message: u8) -> u8 {
        renamed(message, MESSAGES, self.reverses_messages)
    }

    fn timer(self, timer: u8) -> u8 {
        renamed(timer, TIMERS, self.reverses_timers)
    }

    fn node(self, node: u8) -> u8 {
        renamed(node, NODES, self.reverses_nodes)
    }
}

const RENAMINGS: [Names; 3] = [
    Names { reverses_messages: true, reverses_timers: false, reverses_nodes: false },
    Names { reverses_messages: false, reverses_timers: true, reverses_nodes: false },
    Names { reverses_messages: false, reverses_timers: false, reverses_nodes: true },
];

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Named {
    table: Table,
    names: Names,
}

impl Named {
    fn step<P: Peer>(&mut self, context: &mut Context<'_, P, Self>, input: Input) {
        let Reaction { sends, cancels, sets } = self.table.react(input);
        for (message, position) in sends {
            let peers = context.neighborhood().peers();
            let to = peers[position % peers.len()];
            context.send(self.names.message(message), &[to]);
        }
        if let Some(timer) = cancels {
            context.cancel_timer(self.names.timer(timer));
        }
        for (timer, duration) in sets {
            context.set_timer(duration, self.names.timer(timer));
        }
    }
}

impl<P: Peer> Protocol<P> for Named {
    type Message = u8;
    type Timer = u8;
    type Request = ();
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        self.step(context, Input::Start);
    }

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        self.step(context, Input::Request);
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, timer: u8) {
        self.step(context, Input::Timer(self.names.timer(timer)));
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, _: P, message: u8) {
        self.step(context, Input::Message(self.names.message(message)));
    }
}

/// The seed also chooses between complete and random views, the loss, the length of a round, and the
/// assumptions.
fn check<P: Peer>(seed: u32, fuel: u8, names: Names) -> ClusterCheck<P, Named> {
    let node = move |me| Named { table: Table::new(seed, names.node(me), fuel), names };
    let mut check = ClusterCheck::from_fn(node).nodes(NODES).request(names.node(0), ());
    if seed & 1 == 1 {
        check = check.topology(Topology::random(2), 2);
    }
    if seed & 2 == 2 {
        check = check.loss_rate(Bias::new(1, 4).expect("a probability"));
    }
    if seed & 4 == 4 {
        check = check.round_length(Ticks(60));
    }
    if seed % 3 == 1 {
        check = check.delays(Delays::Short);
    }
    let check = check.ordered_links(seed % 5 < 2);
    check.cold_start(false).false_suspicions(false).restarts(0).duplicates(0)
}

fn with_goal<P: Peer>(seed: u32, names: Names) -> ClusterCheck<P, Named> {
    check(seed, 2, names).sometimes("goal", |cluster| {
        let values = cluster.states().map(|it| it.table.role * it.table.value);
        values.sum::<u8>() % 7 == 6
    })
}

/// The exact distribution as text, and the probability of the goal.
fn distribution(check: &ClusterCheck<ModelPeer, Named>) -> Result<(String, f64), CheckError> {
    let answer = check.exact("goal", 4)?;
    let text = answer.to_string();
    assert!(answer.covers_all_orders(), "{text}");
    // The warning about durations names the timers.
    let (_, numbers) = text.split_once("rounds until").expect("a heading");
    Ok((numbers.into(), answer.ever().approximately().expect("a probability")))
}

#[test]
fn renaming_changes_no_distribution_and_simulations_agree() -> Outcome {
    let mut uncertain = 0;
    for seed in 0..24 {
        let (expected, probability) = distribution(&with_goal(seed, Names::default()))?;
        for names in RENAMINGS {
            assert_eq!(
                distribution(&with_goal(seed, names))?.0,
                expected,
                "seed {seed}, {names:?}"
            );
        }
        // The test of the frequency is only valid away from 0 and 1.
        if (0.1..0.9).contains(&probability) {
            assert_frequency(&with_goal(seed, Names::default()), NODES.into(), probability)?;
            uncertain += 1;
        }
    }
    assert!(uncertain >= 8, "only {uncertain} results depend on chance");
    Ok(())
}

/// All combinations of node states that `explore` reaches, each in the order of the roles. They decide every
/// verdict on safety.
fn reachable(check: ClusterCheck<ModelPeer, Named>) -> Result<BTreeSet<Vec<Table>>, CheckError> {
    let seen = Arc::new(Mutex::new(BTreeSet::new()));
    let shared = seen.clone();
    let check = check.always("observes", move |cluster| {
        let mut tables = Vec::from_iter(cluster.states().map(|it| it.table));
        tables.sort();
        shared.lock().expect("no panic").insert(tables);
        true
    });
    let summary = check.explore()?;
    assert!(summary.covers_unbounded_network() && summary.covers_all_orders());
    Ok(seen.lock().expect("no panic").clone())
}

#[test]
fn renaming_changes_no_reachable_state() -> Outcome {
    for seed in 0..8 {
        let reachable = |names| reachable(check(seed, 1, names).in_flight(20).loss(false));
        let expected = reachable(Names::default())?;
        for names in RENAMINGS {
            assert!(reachable(names)? == expected, "seed {seed}, {names:?}");
        }
    }
    Ok(())
}

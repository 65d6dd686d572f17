//! Random protocols whose reactions follow from a seed. All nodes run the same code, and none compares peers.

use rumormill_contract::{Context, Peer, Protocol, Randomness, Ticks, wire_by_serde};
use rumormill_engine::simulate::seeded;
use serde::{Deserialize, Serialize};

/// No run has more messages. With `Style::Races`, each of two nodes has two bursts of three, and four timers.
pub(super) const MAX_MESSAGES: f64 = 20.0;
const VALUES: u32 = 4;
const DURATIONS: [u32; 4] = [60, 100, 200, 250];
/// Two pairs of ranges that overlap. The second pair also crosses the end of the first round.
const RANGES: [[u32; 2]; 4] = [[0, 3], [2, 4], [98, 102], [100, 101]];
/// The timer that only sets itself again.
const IDLE_TIMER: u8 = 9;
/// A node gives no more notices than this, which is within the limit of an actor.
const MAX_NOTICES: usize = 4;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Style {
    /// Any input can change the state, send messages and set timers. Some messages are ignored, and some timers
    /// send without changing the state.
    Races,
    /// Each request sends a burst to all others, whose states depend on the order of arrival.
    Bursts,
    /// One message travels from node to node, by positions in the views.
    Token,
    /// Several timers from the start race with each other.
    Alarms,
}

impl Style {
    pub(super) const ALL: [Self; 4] = [Self::Races, Self::Bursts, Self::Token, Self::Alarms];

    /// Whether the distribution of the final states is the same with any latency.
    pub(super) fn ignores_latency(self) -> bool {
        matches!(self, Self::Token | Self::Alarms)
    }
}

/// The part of a node's state that the engines are compared on.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Observed {
    pub(super) value: u8,
    /// The number of reactions that have sent a message or set a timer. It is limited, so that each run ends.
    reactions: u8,
    /// The number of addresses from which a message has had an effect.
    addresses: usize,
    pub(super) largest_burst: u8,
    pub(super) notices: Vec<u8>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Random<P: Peer> {
    seed: u32,
    style: Style,
    /// Whether timers have random durations. A request then also sets two alarms.
    has_ranges: bool,
    senders: Vec<P>,
    pub(super) observed: Observed,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Message(u8);

wire_by_serde!(Message);

#[derive(Clone, Copy)]
enum Input {
    Start,
    Request(u8),
    Timer(u8),
    Message(u8),
}

type Cx<'a, P> = Context<'a, P, Random<P>>;

impl<P: Peer> Random<P> {
    pub(super) fn new(seed: u32, style: Style, has_ranges: bool) -> Self {
        Self { seed, style, has_ranges, senders: Vec::new(), observed: Observed::default() }
    }

    /// The source of the choices that define the reaction to this input in the present state.
    fn dice(&self, input: Input) -> impl Randomness + use<P> {
        let (kind, number) = match input {
            Input::Start => (0, 0),
            Input::Request(request) => (1, request),
            Input::Timer(timer) => (2, timer),
            Input::Message(message) => (3, message),
        };
        let situation = u32::from_be_bytes([0, self.observed.value, kind, number]);
        seeded(u64::from(self.seed) << 32 | u64::from(situation))
    }

    /// Returns whether the node may still send and set timers, and counts that reaction.
    fn take_reaction(&mut self, at_most: u8) -> bool {
        let has_one_left = self.observed.reactions < at_most;
        self.observed.reactions += u8::from(has_one_left);
        has_one_left
    }

    fn notify(&mut self, context: &mut Cx<'_, P>, notice: u8) {
        if self.observed.notices.len() < MAX_NOTICES {
            self.observed.notices.push(notice);
            context.notify(notice);
        }
    }

    fn note_sender(&mut self, from: P) {
        if !self.senders.iter().any(|it| it.shares_place_with(&from)) {
            self.senders.push(from);
            self.observed.addresses += 1;
        }
    }

    fn race(&mut self, context: &mut Cx<'_, P>, dice: &mut impl Randomness) {
        self.observed.value = dice.below(VALUES) as u8;
        if dice.below(4) == 0 {
            let notice = dice.below(2) as u8;
            (0..2).for_each(|_| self.notify(context, notice));
        }
        if !self.take_reaction(2) {
            return;
        }
        let burst = [0, 1, 1, 3][dice.below(4) as usize];
        self.observed.largest_burst = self.observed.largest_burst.max(burst);
        for _ in 0..burst {
            send_by_position(context, dice);
        }
        let timer = dice.below(2) as u8;
        match dice.below(5) {
            0 => self.set_timer(context, dice, timer),
            1 => context.cancel_timer(timer),
            _ => {}
        }
    }

    fn set_timer(&self, context: &mut Cx<'_, P>, dice: &mut impl Randomness, timer: u8) {
        let choice = dice.below(4) as usize;
        if self.has_ranges {
            let [min, max] = RANGES[choice].map(Ticks);
            context.set_timer_between(min, max, timer);
        } else {
            context.set_timer(Ticks(DURATIONS[choice]), timer);
        }
    }

    fn pass_token(&mut self, context: &mut Cx<'_, P>, dice: &mut impl Randomness) {
        self.observed.value = dice.below(VALUES) as u8;
        if self.take_reaction(2) {
            send_by_position(context, dice);
        }
    }
}

fn send_by_position<P: Peer>(context: &mut Cx<'_, P>, dice: &mut impl Randomness) {
    let message = Message(dice.below(3) as u8);
    let position = dice.below(2) as usize;
    let receiver = context.neighborhood().peers().iter().cycle().nth(position).copied();
    context.send(message, receiver.as_slice());
}

impl<P: Peer> Protocol<P> for Random<P> {
    type Message = Message;
    type Timer = u8;
    type Request = u8;
    type Notice = u8;

    fn on_start(&mut self, context: &mut Cx<'_, P>) {
        let dice = &mut self.dice(Input::Start);
        let timers = match self.style {
            Style::Races => dice.below(3),
            Style::Alarms => 2 + dice.below(2),
            Style::Bursts | Style::Token => 0,
        };
        for timer in 0..timers as u8 {
            self.set_timer(context, dice, timer);
        }
        if self.style != Style::Alarms && dice.below(3) == 0 {
            context.set_timer(Ticks(100), IDLE_TIMER);
        }
    }

    fn on_request(&mut self, context: &mut Cx<'_, P>, request: u8) {
        let dice = &mut self.dice(Input::Request(request));
        match self.style {
            Style::Races => self.race(context, dice),
            Style::Token => self.pass_token(context, dice),
            Style::Alarms if self.has_ranges => {
                [4, 5].into_iter().for_each(|timer| self.set_timer(context, dice, timer));
            }
            Style::Alarms => {}
            Style::Bursts => {
                let messages = if request == 0 { 2 + dice.below(2) as u8 } else { 1 };
                self.observed.largest_burst = messages * context.neighborhood().peers().len() as u8;
                (0..messages).for_each(|index| context.send_to_all(Message(3 * request + index)));
            }
        }
    }

    fn on_timer(&mut self, context: &mut Cx<'_, P>, timer: u8) {
        let dice = &mut self.dice(Input::Timer(timer));
        if timer == IDLE_TIMER {
            context.set_timer(Ticks(100), IDLE_TIMER);
        } else if self.style == Style::Alarms {
            self.notify(context, timer);
        } else {
            match dice.below(3) {
                0 => {}
                1 => send_by_position(context, dice),
                _ => self.race(context, dice),
            }
        }
    }

    fn on_message(&mut self, context: &mut Cx<'_, P>, from: P, Message(message): Message) {
        let dice = &mut self.dice(Input::Message(message));
        match self.style {
            Style::Races if dice.below(3) == 0 => {}
            Style::Races => {
                self.note_sender(from);
                self.race(context, dice);
            }
            Style::Bursts => self.observed.value = 1 + message,
            Style::Token => self.pass_token(context, dice),
            Style::Alarms => unreachable!("this style sends nothing"),
        }
    }
}

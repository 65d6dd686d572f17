//! Lists the enabled actions of a state for random runs, without computing their outcomes.
//!
//! These actions lead to the same states as the exhaustive search's `expand`. Unlike `expand`, this
//! list includes crashes during steps that send nothing. Such a crash is redundant, since it equals
//! a crash between steps. But only running the step would show that it sends nothing.

use super::Walk;
use crate::random::FaultKind;
use crate::world::nodes::machines::LocalSummary;
use crate::world::nodes::steps::Steps;
use crate::world::rules::Rules;
use crate::world::transitions::expand::distinct;
use crate::world::transitions::state::{Flight, State};
use crate::world::{Action, Engine, Fault, Kind, MessageHandle, Scheduler};

/// Who chooses an action.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Source {
    /// The scheduler, which fires timers, delivers messages and advances time. It also decides
    /// which messages survive when a node crashes within a step, or when the network overflows.
    Scheduler,
    /// The application, which makes the requests in `Setting::requests`.
    Application,
    Fault(FaultKind),
}

impl Engine {
    /// Whether the setting allows this kind of fault.
    pub(crate) fn allows(&self, fault: FaultKind) -> bool {
        let Rules { faults, partitions, restarts, latecomers, forgeries, .. } = &self.rules;
        match fault {
            FaultKind::Loss => faults.loss != Fault::Never,
            FaultKind::Duplication => faults.duplication != Fault::Never,
            FaultKind::Partition => *partitions > 0,
            FaultKind::Crash => faults.crash != Fault::Never,
            FaultKind::Restart => *restarts > 0,
            FaultKind::LateStart => !latecomers.is_empty(),
            FaultKind::Forgery => !forgeries.is_empty(),
        }
    }

    /// Whether any fault occurs by chance.
    pub(crate) fn has_random_faults(&self) -> bool {
        self.rules.faults.are_random()
    }
}

impl Walk {
    /// The actions that this source can choose now.
    pub(crate) fn possible(&self, source: Source) -> Vec<Action> {
        if self.stops() || self.is_interrupted() && source != Source::Scheduler {
            return Vec::new();
        }
        let steps = self.engine.steps();
        let now = Now { rules: &self.engine.rules, steps: &steps, state: &self.state };
        match source {
            Source::Scheduler => now.scheduled().into_iter().map(Action::whole).collect(),
            Source::Application => now.requests().map(Action::whole).collect(),
            Source::Fault(fault) => now.faults(fault),
        }
    }
}

/// A state with the context that resolves its interned values.
#[derive(Clone, Copy)]
struct Now<'a> {
    rules: &'a Rules,
    steps: &'a Steps,
    state: &'a State,
}

impl<'a> Now<'a> {
    fn machines(self) -> impl Iterator<Item = &'a LocalSummary> {
        self.state.locals.iter().map(move |&local| self.steps.summary(local))
    }

    fn is_alive(self, index: usize) -> bool {
        self.steps.summary(self.state.locals[index]).alive
    }

    fn in_flight(self) -> impl Iterator<Item = MessageHandle> {
        distinct(&self.state.flights).map(MessageHandle)
    }

    fn scheduled(self) -> Vec<Kind> {
        if !self.state.torn.is_empty() {
            let leaving = distinct(&self.state.torn).map(MessageHandle).map(Kind::Leave);
            return leaving.chain([Kind::LeaveNoMore]).collect();
        }
        if self.rules.is_overfull(self.state) {
            return self.in_flight().map(Kind::CrowdOut).collect();
        }
        self.timers().chain(self.in_flight().map(Kind::Deliver)).chain(self.time()).collect()
    }

    fn timers(self) -> impl Iterator<Item = Kind> {
        let Self { rules, steps, state } = self;
        let free = self.machines().filter(move |it| !rules.must_wait(steps, state, it.me.place()));
        free.flat_map(|LocalSummary { me, timers, .. }| {
            let due = (0..).zip(timers).filter(|(_, armed)| armed.is_due());
            due.map(|(index, armed)| Kind::Timer {
                node: me.place(),
                place: index,
                timer: armed.timer,
            })
        })
    }

    /// The action that advances time, if it is enabled. Time advances only while a timer is armed
    /// or a message is in flight. It cannot advance while a timer or message has reached its
    /// deadline.
    fn time(self) -> Option<Kind> {
        let flights = &self.state.flights;
        let kind = match self.rules.scheduler {
            Scheduler::Rounds => Kind::NextRound,
            Scheduler::Timed { .. } => Kind::Tick,
            _ => return None,
        };
        let must_arrive = |flight: &Flight| flight.ticks == 0;
        let is_held =
            flights.iter().any(must_arrive) || self.machines().any(LocalSummary::must_act);
        let is_awaited = !flights.is_empty() || self.machines().any(|it| !it.timers.is_empty());
        (is_awaited && !is_held).then_some(kind)
    }

    fn requests(self) -> impl Iterator<Item = Kind> {
        let open = (0..).zip(&self.rules.requests).filter(move |&(index, node)| {
            self.state.issued >> index & 1 == 0 && self.is_alive(node.index())
        });
        open.map(|(index, _)| Kind::Request(index))
    }

    fn late_starts(self) -> impl Iterator<Item = Kind> {
        self.machines().filter(|it| !it.started).map(|it| Kind::Start { node: it.me.place() })
    }

    fn restarts(self) -> impl Iterator<Item = Kind> {
        let can =
            move |it: &&LocalSummary| it.started && self.rules.next_life(self.state, it).is_some();
        self.machines().filter(can).map(|it| Kind::Start { node: it.me.place() })
    }

    fn forgeries(self) -> impl Iterator<Item = Kind> {
        let all = (0..).zip(&self.rules.forgeries);
        all.filter(move |(_, it)| self.is_alive(it.to.index())).map(|(index, _)| Kind::Forge(index))
    }

    fn faults(self, fault: FaultKind) -> Vec<Action> {
        let (faults, left) = (self.rules.faults, self.state.left);
        let kinds: Vec<Kind> = match fault {
            FaultKind::Loss if faults.loss.may_occur(left.losses) => {
                let uncut = self.in_flight().filter(|handle| !self.state.partition.cuts(handle.0));
                uncut.map(Kind::Lose).collect()
            }
            FaultKind::Duplication if faults.duplication.may_occur(left.duplications) => {
                self.in_flight().map(Kind::DeliverCopy).collect()
            }
            FaultKind::Partition => return self.partitions(),
            FaultKind::Crash if left.crashes > 0 => return self.crashes(),
            FaultKind::Restart => self.restarts().collect(),
            FaultKind::LateStart => self.late_starts().collect(),
            FaultKind::Forgery => self.forgeries().collect(),
            FaultKind::Loss | FaultKind::Duplication | FaultKind::Crash => Vec::new(),
        };
        kinds.into_iter().map(Action::whole).collect()
    }

    /// The actions in which a partition drops a message: either the current partition, or a new one
    /// that begins with this loss.
    fn partitions(self) -> Vec<Action> {
        let lost = |handle @ MessageHandle(flight)| {
            // For a lost message, `torn` means that a new partition begins with this loss.
            let torn = self.state.may_split_at(flight);
            let action = Action { kind: Kind::Lose(handle), torn };
            (torn || self.state.partition.cuts(flight)).then_some(action)
        };
        self.in_flight().filter_map(lost).collect()
    }

    /// The crashes between steps, and within each possible step.
    fn crashes(self) -> Vec<Action> {
        let Self { rules, steps, state } = self;
        let between = self.machines().filter(|it| it.alive);
        let between = between.map(|it| Action::whole(Kind::Crash { node: it.me.place() }));
        let received = || self.in_flight().filter(|it| rules.is_running(steps, state, it.0.to));
        let may_copy = rules.faults.duplication.may_occur(state.left.duplications);
        let within = (self.timers().chain(self.requests()).chain(self.forgeries()))
            .chain(self.late_starts().chain(self.restarts()))
            .chain(received().map(Kind::Deliver))
            .chain(received().filter(|_| may_copy).map(Kind::DeliverCopy));
        between.chain(within.map(|kind| Action { kind, torn: true })).collect()
    }
}

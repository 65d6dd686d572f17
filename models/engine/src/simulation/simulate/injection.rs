//! Carries out the scheduled faults of a simulation: crashes, restarts, churn and partitions.

use rumormill_contract::{Bias, Protocol};

use super::driver::Due;
use super::faults::{Churn, FaultEvent, Victims};
use super::rng::{below, part, some_of};
use super::{Fault, Observer, Simulation};

impl<X: Protocol<u32>> Simulation<X> {
    /// Injects a fault that is due at `time`.
    pub(super) fn inject(
        &mut self,
        time: u64,
        fault_event: FaultEvent,
        observer: &mut dyn Observer<X>,
    ) {
        match fault_event {
            FaultEvent::Crash(number) => self.crash(time, number, observer),
            FaultEvent::Separation(number) => {
                let sides = &self.faults.partitions[number as usize].sides;
                self.driver.partitions.begin(number, sides, self.group.born());
            }
            FaultEvent::Healing(number) => self.driver.partitions.heal(number),
            FaultEvent::ChurnPeriod(number) => self.churn(time, number),
            FaultEvent::Stop { churn, node } => {
                self.stop_by(node, Fault::ChurnStop(churn), observer);
            }
            FaultEvent::Start(fault) => self.start_newcomer(fault, observer),
        }
    }

    fn crash(&mut self, time: u64, number: u32, observer: &mut dyn Observer<X>) {
        let crash = &self.faults.crashes[number as usize];
        let restart_after = crash.restart_after;
        let victims = match &crash.who {
            Victims::These(list) => list.clone(),
            Victims::Share(share) => self.drawn(*share),
        };
        for node in victims {
            let stopped = self.stop_by(node, Fault::Crash(number), observer);
            if let Some(after) = restart_after.filter(|_| stopped) {
                self.enter(time.saturating_add(after), FaultEvent::Start(Fault::Restart(number)));
            }
        }
    }

    /// Chooses this fraction of the live nodes at random.
    fn drawn(&mut self, share: Bias) -> Vec<u32> {
        let alive = self.group.nodes().map(|node| node.me()).collect();
        some_of(alive, part(share, self.group.alive()), &mut self.fault_draws)
    }

    /// Draws and schedules the stops and starts of the churn period that begins at `time`.
    fn churn(&mut self, time: u64, number: u32) {
        let Churn { until, period, stops, starts, .. } = self.faults.churn[number as usize];
        let alive: Vec<u32> = self.group.nodes().map(|node| node.me()).collect();
        for node in alive {
            if stops.happens(&mut self.fault_draws) {
                let when = time.saturating_add(below(&mut self.fault_draws, period));
                self.enter(when, FaultEvent::Stop { churn: number, node });
            }
            if starts.happens(&mut self.fault_draws) {
                let when = time.saturating_add(below(&mut self.fault_draws, period));
                self.enter(when, FaultEvent::Start(Fault::ChurnStart(number)));
            }
        }
        let next = time.saturating_add(period);
        if next < until {
            self.enter(next, FaultEvent::ChurnPeriod(number));
        }
    }

    fn enter(&mut self, time: u64, fault_event: FaultEvent) {
        self.driver.queue.enter(time, Due::FaultEvent(fault_event));
    }

    /// Stops a node because of a fault. Returns whether it was alive.
    fn stop_by(&mut self, node: u32, fault: Fault, observer: &mut dyn Observer<X>) -> bool {
        let was_alive = self.stop(node, observer);
        if was_alive {
            self.driver.tally.count(fault);
        }
        was_alive
    }

    fn start_newcomer(&mut self, fault: Fault, observer: &mut dyn Observer<X>) {
        let Some(newcomer) = &mut self.newcomer else { return };
        let node = newcomer(self.group.born(), &self.group, &mut self.fault_draws);
        self.driver.tally.count(fault);
        self.admit(node, observer);
    }
}

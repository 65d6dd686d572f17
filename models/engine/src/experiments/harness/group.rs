//! A common interface for the ways in which experiments drive a cluster of nodes.

use rumormill_contract::{Bias, Node, Protocol};

use crate::simulate::{Clock, Loss, Moment, Observer, PER_TICK, Setting, Simulation};

/// A cluster of nodes that runs period by period. An experiment that uses only this trait works
/// both in lockstep and with unsynchronised clocks.
pub trait Group<X: Protocol<u32>> {
    /// Sends a request to a node now.
    fn request(&mut self, node: u32, request: X::Request, watch: Watch<'_, X>);

    /// Runs for a period.
    fn period(&mut self, watch: Watch<'_, X>);

    /// The number of messages that were sent so far, lost ones included; `None` if they are not
    /// counted.
    fn sent(&self) -> Option<u64>;
}

/// A callback for *notices*, the outputs of a protocol to its application. Its arguments are the
/// time in periods since the start, the node's number, and the notice.
pub type Watch<'a, X> = &'a mut dyn FnMut(f64, u32, <X as Protocol<u32>>::Notice);

/// Nodes with periods of equal length that are not synchronised.
pub struct Unsynchronised<X: Protocol<u32>> {
    simulation: Simulation<X>,
    /// The length of a period, in thousandths of a tick.
    period: u64,
    /// The number of periods that have passed.
    periods: u64,
}

impl<X: Protocol<u32>> Unsynchronised<X> {
    /// A cluster with periods of `period` ticks. A message takes a thousandth of a tick, and is
    /// lost with the probability `loss`.
    ///
    /// # Panics
    /// If `period` is 0, or if a node's peer number differs from its index in `nodes`.
    #[must_use]
    pub fn new(nodes: Vec<Node<u32, X>>, period: u32, loss: Bias, seed: u64) -> Self {
        let period = u64::from(period) * PER_TICK;
        let mut setting = Setting::new(nodes, Clock::Unsynchronised, period, 1);
        setting.network.loss = Loss::Independent(loss);
        let simulation = Simulation::new(setting, seed, &mut ());
        let simulation = simulation.expect("nodes numbered from 0, and a period that takes time");
        Self { simulation, period, periods: 0 }
    }
}

impl<X: Protocol<u32>> Group<X> for Unsynchronised<X> {
    fn request(&mut self, node: u32, request: X::Request, watch: Watch<'_, X>) {
        let mut listener = Listener::new(self.period, watch);
        let _all_are_alive = self.simulation.request(node, request, &mut listener);
    }

    fn period(&mut self, watch: Watch<'_, X>) {
        self.periods += 1;
        let mut listener = Listener::new(self.period, watch);
        self.simulation.run_until(self.periods * self.period, &mut listener);
    }

    fn sent(&self) -> Option<u64> {
        Some(self.simulation.tally().sent)
    }
}

/// Passes notices to a [`Watch`], with the time in periods.
pub(crate) struct Listener<'a, X: Protocol<u32>> {
    period: f64,
    watch: Watch<'a, X>,
}

impl<'a, X: Protocol<u32>> Listener<'a, X> {
    /// `period` is in thousandths of a tick.
    pub(crate) fn new(period: u64, watch: Watch<'a, X>) -> Self {
        Self { period: period as f64, watch }
    }
}

impl<X: Protocol<u32>> Observer<X> for Listener<'_, X> {
    fn on_notice(&mut self, at: &Moment<'_, X>, node: u32, notice: &X::Notice) {
        (self.watch)(at.time as f64 / self.period, node, notice.clone());
    }
}

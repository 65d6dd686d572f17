//! Runs further state machines beside the node's own, on the same view.
//!
//! Their messages travel on [paths](crate::transport::path), and may be longer than a datagram. A message to
//! this node itself arrives within the same call.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;

use super::Endpoint;
use super::config::TICK;
use crate::driver::Driver;
use crate::stacks::standard::Standard;
use crate::{Change, Context, Effect, Effects, Event, FromRng, Protocol, SocketPeer};

/// How a machine is wired to the node.
pub(super) trait Hosted: Protocol<SocketPeer> {
    fn parts(node: &mut Endpoint) -> Parts<'_, Self>;

    fn send(node: &mut Endpoint, to: &[SocketPeer], message: Self::Message);

    /// Handles a notice, or returns it if it is the reply to a request.
    fn on_notice(node: &mut Endpoint, notice: Self::Notice) -> Option<Self::Notice>;
}

pub(super) type Parts<'a, X> = (&'a mut Driver<Standard<SocketPeer>>, &'a mut X, &'a mut Host<X>);

/// What a machine needs to run.
pub(super) struct Host<X: Protocol<SocketPeer>> {
    pub(super) random: FromRng<Xoshiro256PlusPlus>,
    pub(super) timers: BTreeMap<X::Timer, Duration>,
    effects: Effects<SocketPeer, X>,
    loopback: VecDeque<X::Message>,
}

impl<X: Protocol<SocketPeer>> Host<X> {
    pub(super) fn new(seed: u64) -> Self {
        let (timers, effects, loopback) = Default::default();
        Self { random: FromRng(SeedableRng::seed_from_u64(seed)), timers, effects, loopback }
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.timers.values().min().copied()
    }

    /// Removes a timer that has expired.
    pub(super) fn pop_due(&mut self, now: Duration) -> Option<X::Timer> {
        self.timers.extract_if(.., |_, at| *at <= now).next().map(|(timer, _)| timer)
    }
}

impl Endpoint {
    /// Passes an event to a machine, and carries out its effects. Returns its reply, if there is one.
    pub(super) fn step<X: Hosted>(&mut self, event: Event<SocketPeer, X>) -> Option<X::Notice> {
        self.run::<X>(|machine, context| event.dispatch(machine, context))
    }

    pub(super) fn announce_change<X: Hosted>(&mut self, change: Change<SocketPeer>) {
        self.run::<X>(|machine, context| machine.on_neighbor(context, change));
    }

    pub(super) fn fire_timers<X: Hosted>(&mut self) {
        let now = self.now;
        while let Some(timer) = X::parts(self).2.pop_due(now) {
            self.step::<X>(Event::Timer(timer));
        }
    }

    fn run<X: Hosted>(
        &mut self,
        handler: impl FnOnce(&mut X, &mut Context<'_, SocketPeer, X>),
    ) -> Option<X::Notice> {
        let (reply, me) = (self.run_once::<X>(handler), self.id());
        while let Some(message) = X::parts(self).2.loopback.pop_front() {
            self.run_once::<X>(|machine, context| machine.on_message(context, me, message));
        }
        reply
    }

    fn run_once<X: Hosted>(
        &mut self,
        handler: impl FnOnce(&mut X, &mut Context<'_, SocketPeer, X>),
    ) -> Option<X::Notice> {
        let (driver, machine, host) = X::parts(self);
        driver.step_beside(&mut host.random, &mut host.effects, |it| handler(machine, it));
        self.carry_out::<X>()
    }

    fn carry_out<X: Hosted>(&mut self) -> Option<X::Notice> {
        let (me, now, mut reply) = (self.id(), self.now, None);
        let mut effects = mem::take(&mut X::parts(self).2.effects);
        for effect in effects.drain() {
            let host = X::parts(self).2;
            match effect {
                Effect::Send { to, message } if *to == [me] => host.loopback.push_back(message),
                Effect::Send { to, message } if to.contains(&me) => {
                    host.loopback.push_back(message.clone());
                    X::send(
                        self,
                        &Vec::from_iter(to.iter().copied().filter(|it| *it != me)),
                        message,
                    );
                }
                Effect::Send { to, message } => X::send(self, &to, message),
                Effect::Arm { timer, after } => _ = host.timers.insert(timer, now + TICK * after.0),
                Effect::Disarm { timer } => _ = host.timers.remove(&timer),
                Effect::Notify(notice) => reply = X::on_notice(self, notice).or(reply),
            }
        }
        X::parts(self).2.effects = effects;
        reply
    }
}

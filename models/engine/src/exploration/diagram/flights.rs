//! Pairs each send of a run with the arrival or the loss of its message.

use crate::ModelPeer;
use crate::world::{Acted, Cause, Envelope, RenderedEffect, RenderedStep};

/// The way of one message to one receiver.
#[derive(Clone, Copy)]
pub(super) struct Flight<'a> {
    pub(super) from: ModelPeer,
    pub(super) to: ModelPeer,
    pub(super) message: &'a str,
    /// The index of the step in which the message left its sender.
    pub(super) sent: usize,
    pub(super) fate: Fate,
}

/// What has become of a message. An index names the step in which that happened.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    Received(usize),
    /// The message was lost, or its receiver was not running.
    Lost(usize),
    /// The run ends before the message arrives.
    InFlight,
}

impl Flight<'_> {
    /// The index of the step in whose row the head of the arrow is drawn.
    pub(super) fn row(&self) -> usize {
        match self.fate {
            Fate::Received(step) | Fate::Lost(step) => step,
            Fate::InFlight => self.sent,
        }
    }

    /// If the sender is unknown, `from` is `None`.
    fn is(&self, from: Option<ModelPeer>, to: ModelPeer, message: &str) -> bool {
        self.to == to && self.message == message && from.is_none_or(|from| from == self.from)
    }
}

/// The flights of a run.
#[derive(Default)]
pub(super) struct Flights<'a> {
    /// The messages in flight, oldest first, each with whether a duplicate of it has arrived.
    pending: Vec<(Flight<'a>, bool)>,
    ended: Vec<Flight<'a>>,
}

impl<'a> Flights<'a> {
    /// Follows the step with this index. Returns the sender if the step decides whether a message of a
    /// crashing node gets out.
    pub(super) fn follow(&mut self, index: usize, step: &'a RenderedStep) -> Option<ModelPeer> {
        match step {
            RenderedStep::Acted(acted) => self.act(index, acted),
            RenderedStep::InVain(it)
            | RenderedStep::Lost(it)
            | RenderedStep::CutOff(it, _)
            | RenderedStep::CrowdedOut(it) => {
                let position = self.oldest(it.from, it.to, &it.message)?;
                self.end(position, Fate::Lost(index));
            }
            RenderedStep::Left(envelope) => {
                let position = self.latest(envelope)?;
                let (flight, _) = &mut self.pending[position];
                flight.sent = index;
                return Some(flight.from);
            }
            RenderedStep::NeverLeft(envelope) => {
                let position = self.latest(envelope)?;
                let (flight, _) = self.pending.remove(position);
                return Some(flight.from);
            }
            RenderedStep::Crashed { .. } | RenderedStep::NextRound | RenderedStep::Tick => {}
        }
        None
    }

    /// The flights that have ended, followed by those of which nothing has arrived.
    pub(super) fn finish(mut self) -> Vec<Flight<'a>> {
        let unseen = self.pending.iter().filter(|(_, has_arrived)| !has_arrived);
        self.ended.extend(unseen.map(|(flight, _)| flight));
        self.ended
    }

    fn act(&mut self, index: usize, acted: &'a Acted) {
        if let Some(Cause::Message(message)) = acted.steps.first().map(|first| &first.cause)
            && !acted.forged
            && let Some(position) = self.oldest(acted.from, acted.node, message)
        {
            let flight = self.end(position, Fate::Received(index));
            if acted.copied {
                self.pending.insert(position, (flight, true));
            }
        }
        for effect in acted.steps.iter().flat_map(|step| &step.effects) {
            let RenderedEffect::Send { to, message } = effect else { continue };
            let from = acted.node;
            let flight = |&to| Flight { from, to, message, sent: index, fate: Fate::InFlight };
            self.pending.extend(to.iter().map(|to| (flight(to), false)));
        }
    }

    /// Ends the pending flight at this position, and returns it as it was.
    fn end(&mut self, position: usize, fate: Fate) -> Flight<'a> {
        let (flight, _) = self.pending.remove(position);
        self.ended.push(Flight { fate, ..flight });
        flight
    }

    fn oldest(&self, from: Option<ModelPeer>, to: ModelPeer, message: &str) -> Option<usize> {
        self.pending.iter().position(|(flight, _)| flight.is(from, to, message))
    }

    fn latest(&self, Envelope { from, to, message }: &Envelope<String>) -> Option<usize> {
        self.pending.iter().rposition(|(flight, _)| flight.is(*from, *to, message))
    }
}

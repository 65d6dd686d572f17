//! One step of a node, as the user's step properties and observers see it.

use rumormill_contract::{Change, Effect, Event, Peer, Protocol};

use super::{Memory, Observed};

/// What has caused a step.
pub enum Cause<'a, P: Peer, X: Protocol<P>> {
    /// A handler has run for this event.
    Event(&'a Event<P, X>),
    /// The failure detector has reported this change.
    Change(Change<P>),
    /// A restarted node has read its disk.
    Recovery,
}

/// What an engine reports of a step.
pub struct Transition<'a, P: Peer, X: Protocol<P>> {
    me: P,
    cause: Cause<'a, P, X>,
    before: &'a X,
    after: &'a X,
    sends: Vec<(&'a [P], &'a X::Message)>,
    notices: Vec<&'a X::Notice>,
}

impl<'a, P: Peer, X: Protocol<P>> Transition<'a, P, X> {
    /// A step of `me` between two states. The effects are those of the protocol, or of a host `H` that wraps it.
    pub fn new<H: Protocol<P, Message = X::Message, Notice = X::Notice>>(
        me: P,
        cause: Cause<'a, P, X>,
        [before, after]: [&'a X; 2],
        effects: &'a [Effect<'_, P, H>],
    ) -> Self {
        let mut sends = Vec::new();
        let mut notices = Vec::new();
        for effect in effects {
            match effect {
                Effect::Send { to, message } => sends.push((&to[..], message)),
                Effect::Notify(notice) => notices.push(notice),
                Effect::Arm { .. } | Effect::Disarm { .. } => {}
            }
        }
        Self { me, cause, before, after, sends, notices }
    }

    /// The step from a node's state at its crash to the state that its next incarnation `me` has recovered.
    pub fn recovery(me: P, states: [&'a X; 2]) -> Self {
        Self::new::<X>(me, Cause::Recovery, states, &[])
    }
}

/// One step of one node, as a step property or an observer sees it.
///
/// A step is the handling of an [event](Self::event), or of a [change](Self::change) that the failure detector
/// reports. The [recovery](Self::is_recovery) of a durable node is a step, too.
pub struct Step<'a, P: Peer, X: Protocol<P>> {
    pub(super) transition: &'a Transition<'a, P, X>,
    pub(super) memory_before: &'a Memory,
    pub(super) memory_after: &'a Memory,
}

impl<'a, P: Peer, X: Protocol<P>> Step<'a, P, X> {
    /// The node that takes the step.
    pub fn me(&self) -> P {
        self.transition.me
    }

    /// The protocol's state before the step.
    pub fn before(&self) -> &'a X {
        self.transition.before
    }

    /// The protocol's state after the step.
    pub fn after(&self) -> &'a X {
        self.transition.after
    }

    /// The start, message, timer or request that the node handles; `None` for a change or a recovery.
    pub fn event(&self) -> Option<&'a Event<P, X>> {
        let Cause::Event(event) = self.transition.cause else { return None };
        Some(event)
    }

    /// The neighbour that has come or gone, if the step handles a report of the failure detector.
    pub fn change(&self) -> Option<Change<P>> {
        let Cause::Change(change) = self.transition.cause else { return None };
        Some(change)
    }

    /// Whether a restarted node reads its disk. The step then leads from the state at the crash to the recovered
    /// state, and precedes the start.
    pub fn is_recovery(&self) -> bool {
        matches!(self.transition.cause, Cause::Recovery)
    }

    /// Each message that the step sends, with its receiver. A message to several peers appears once for each.
    pub fn sent(&self) -> impl Iterator<Item = (P, &'a X::Message)> + Clone + use<'a, P, X> {
        let sends = self.transition.sends.iter();
        sends.flat_map(|&(to, message)| to.iter().map(move |peer| (*peer, message)))
    }

    /// The notices of the step, in their order.
    pub fn notices(&self) -> impl Iterator<Item = &'a X::Notice> + Clone + use<'a, P, X> {
        self.transition.notices.iter().copied()
    }

    /// The node's observer of type `T` before the step.
    ///
    /// # Panics
    /// If the check has no such observer. The check then fails with that reason.
    pub fn observed_before<T: Observed>(&self) -> &'a T {
        self.memory_before.get()
    }

    /// The node's observer of type `T` after the step. Observers are updated in the order in which they were added,
    /// so the update of one observer sees the new values of the earlier ones only.
    ///
    /// # Panics
    /// If the check has no such observer. The check then fails with that reason.
    pub fn observed_after<T: Observed>(&self) -> &'a T {
        self.memory_after.get()
    }
}

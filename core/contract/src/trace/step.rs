//! The contents of a trace section, which records one state machine, and their replay.
//!
//! Each step records the change to the node's *view* (its set of known peers), the input, the
//! random values that the machine drew (*draws*), and its outputs (*effects*). If a step panicked,
//! it has `None` in place of its effects, and the section stops there.
//!
//! ```text
//! the first state
//! Step(the change of the view), the input, the draws, Some(effects)    for each step
//! End(the SHA-256 of the last state)                                   unless a step has panicked
//! ```

use alloc::format;
use alloc::vec::Vec;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{ReplayError, Replayed, Section, SectionError};
use crate::neighborhood::Unchecked;
use crate::node::Input;
use crate::{Draw, Effects, Neighborhood, Protocol, Script, SocketPeer};

/// The version of this layout.
pub(super) const FORMAT: u8 = 1;

pub(super) type View = Neighborhood<SocketPeer>;

#[derive(Serialize, Deserialize)]
pub(super) enum Entry {
    Step(Option<ViewChange>),
    End([u8; 32]),
}

/// The difference between a view and the previous one. Recording whole views would quickly fill the
/// trace in a large cluster.
#[derive(Serialize, Deserialize)]
pub(super) struct ViewChange {
    me: SocketPeer,
    capacity: u32,
    removed: Vec<SocketPeer>,
    appended: Vec<SocketPeer>,
    failed: Vec<SocketPeer>,
}

impl ViewChange {
    pub(super) fn between(old: Option<&View>, new: &View) -> Self {
        let mut rest = new.peers().iter().copied().peekable();
        let removed = peers(old).filter(|peer| rest.next_if_eq(peer).is_none()).collect();
        let me = new.me();
        let capacity = new.capacity();
        let failed = new.failed().into();
        Self { me, capacity, removed, appended: rest.collect(), failed }
    }

    fn apply(self, old: Option<&View>) -> Option<View> {
        let Self { me, capacity, removed, appended, failed } = self;
        let mut removed = removed.into_iter().peekable();
        let peers =
            peers(old).filter(|peer| removed.next_if_eq(peer).is_none()).chain(appended).collect();
        Unchecked { me, capacity, peers, failed }.try_into().ok()
    }
}

fn peers(view: Option<&View>) -> impl Iterator<Item = SocketPeer> {
    view.into_iter().flat_map(View::peers).copied()
}

pub(super) fn digest(state: &impl Serialize) -> [u8; 32] {
    Sha256::digest(postcard::to_allocvec(state).unwrap_or_default()).into()
}

pub(super) fn replay<X: Protocol<SocketPeer>>(section: &Section) -> Result<Replayed, SectionError> {
    let steps = &mut &section.steps[..];
    let effects = &mut Effects::new();
    let mut done = Replayed { nodes: 1, ..Replayed::default() };
    let mut view = None;
    let mut machine: X = take(steps, 0)?;
    loop {
        let entry = done.steps;
        match take(steps, entry)? {
            Entry::Step(None) => {}
            Entry::Step(Some(change)) => view = change.apply(view.as_ref()),
            Entry::End(_) if !steps.is_empty() => return Err(ReplayError::Garbled { entry }.into()),
            Entry::End(recorded) if recorded == digest(&machine) => return Ok(done),
            Entry::End(_) => {
                let replayed = format!("{machine:?}");
                let machine = section.machine.clone();
                return Err(SectionError::State { machine, replayed });
            }
        }
        let view = view.as_ref().ok_or(ReplayError::Garbled { entry })?;
        let (input, draws, recorded): (Input<X>, Vec<Draw>, Option<_>) = take(steps, entry)?;
        let Some(recorded) = recorded else {
            input.handle(&mut machine, view, &mut Script::new(&draws), effects);
            return Err(SectionError::Panicked(entry));
        };
        done.compare(&draws, &recorded, effects, |random, effects| {
            input.clone().handle(&mut machine, view, random, effects)
        })
        .map_err(|difference| {
            let input = match input {
                Input::Event(event) => format!("{event:?}"),
                Input::Change(change) => format!("{change:?}"),
            };
            SectionError::Step { machine: section.machine.clone(), step: entry, input, difference }
        })?;
    }
}

fn take<T: DeserializeOwned>(bytes: &mut &[u8], entry: u64) -> Result<T, ReplayError> {
    let (value, rest) =
        postcard::take_from_bytes(bytes).map_err(|_| ReplayError::Garbled { entry })?;
    *bytes = rest;
    Ok(value)
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use crate::trace::{Budget, SectionRecorder, StepRecorder};
    use crate::{Context, Epoch, Never};

    /// Counts its requests, and sends each to the neighbours.
    #[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
    struct Relay(u8);

    impl Protocol<SocketPeer> for Relay {
        type Message = u8;
        type Timer = Never;
        type Request = u8;
        type Notice = Never;

        fn on_request(&mut self, context: &mut Context<'_, SocketPeer, Self>, value: u8) {
            self.0 += 1;
            context.send_to_all(value);
        }

        fn on_message(&mut self, _: &mut Context<'_, SocketPeer, Self>, _: SocketPeer, _: u8) {}
    }

    fn peer(port: u16) -> SocketPeer {
        SocketPeer::new(([192, 0, 2, 1], port).into(), Epoch(1))
    }

    /// A trace of nothing but a section with one step.
    fn trace() -> Vec<u8> {
        let (machine, mut trace) = (&mut Relay(0), Vec::new());
        let mut recorder =
            SectionRecorder::new(Section::hosted("a", 1), &Budget::new(1000), machine);
        let (view, input) = (View::of(peer(1), [peer(2)]), Input::Event(crate::Event::Request(7)));
        recorder.step(machine, &view, input, &mut Script::new(&[]), &mut Effects::new());
        Section::write_all(&[recorder.finish(machine)], &mut trace);
        trace
    }

    fn steps(trace: &[u8]) -> Option<u64> {
        Some(Section::read_all(trace).ok()?.pop()?.replay::<Relay>("1").ok()?.steps)
    }

    proptest! {
        #[test]
        fn any_view_is_restored_in_its_order(old in vec(1..9_u16, 0..8), new in vec(1..9_u16, 0..8)) {
            let [old, new] = [old, new].map(|ports| View::of(peer(9), ports.into_iter().map(peer)));
            let restored = ViewChange::between(Some(&old), &new).apply(Some(&old));
            prop_assert_eq!(restored.as_ref().map(View::peers), Some(new.peers()));
        }

        #[test]
        fn a_damaged_section_is_refused_or_replays_whole(at: prop::sample::Index, byte: u8) {
            let mut trace = trace();
            prop_assert_eq!((steps(&trace), steps(&trace[..at.index(trace.len())])), (Some(1), None));
            *at.get_mut(&mut trace) = byte;
            prop_assert!(matches!(steps(&trace), None | Some(1)));
        }
    }
}

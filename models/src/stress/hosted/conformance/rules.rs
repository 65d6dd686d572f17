//! Checks the event log of real nodes against the rules that the model checker assumes for hosted
//! (user-defined) protocols. The log is written by the test protocol in `spy.rs`.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_contract::{Change, Peer, SocketPeer};
use rumormill_engine::world::hosted::detector::{apply, change_of};

use super::spy::{Entry, Input};

/// A behaviour that the model allows, and that the tests expect to see on real nodes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Behaviour {
    StartWithoutRunningPeer,
    UpBeforeStart,
    UpOfStoppedPeer,
    UpAfterDown,
    UpOfLaterEpoch,
    DownOfRunningPeer,
    DownOfStoppedPeer,
    NewAddress,
    MessageToItself,
    MessageBeforeStart,
    MessageBeforeUp,
    MessageAfterDown,
    MessageOfEarlierEpoch,
    Loss,
    Duplicate,
    RequestAfterWaiting,
}

/// Replays the log. Returns the behaviours that occurred, or an error that names the first broken
/// rule.
pub(super) fn replay(log: &[Entry]) -> Result<BTreeSet<Behaviour>, String> {
    let mut model = Model::default();
    for entry in log {
        match entry {
            Entry::Step(me, view, input) => {
                model.step(*me, view, input).map_err(|rule| format!("{rule}: {entry:?}"))?;
            }
            Entry::Running(now) => {
                model.stopped.extend(model.running.difference(now));
                model.running.clone_from(now);
            }
            Entry::NoRoom => _ = model.seen.insert(Behaviour::RequestAfterWaiting),
        }
    }
    let has_moved = |old| !model.running.iter().any(|it| it.shares_place_with(old));
    model.note([(Behaviour::NewAddress, model.stopped.iter().any(has_moved))]);
    Ok(model.seen)
}

#[derive(Default)]
struct Model {
    /// For each started peer, the neighbours that it should have according to the model.
    views: BTreeMap<SocketPeer, Vec<SocketPeer>>,
    /// Contains `(a, b)` if `b` has ever been a neighbour of `a`.
    met: BTreeSet<(SocketPeer, SocketPeer)>,
    running: BTreeSet<SocketPeer>,
    stopped: BTreeSet<SocketPeer>,
    /// All messages, by sender, receiver and serial number.
    sent: BTreeMap<(SocketPeer, SocketPeer, u32), Sent>,
    seen: BTreeSet<Behaviour>,
}

#[derive(Clone, Copy)]
struct Sent {
    to_neighbor: bool,
    before_start: bool,
    has_arrived: bool,
}

type Verdict = Result<(), &'static str>;

fn require(holds: bool, rule: &'static str) -> Verdict {
    if holds { Ok(()) } else { Err(rule) }
}

impl Model {
    fn note<const N: usize>(&mut self, behaviours: [(Behaviour, bool); N]) {
        self.seen.extend(behaviours.into_iter().filter(|it| it.1).map(|it| it.0));
    }

    fn step(&mut self, me: SocketPeer, view: &[SocketPeer], input: &Input) -> Verdict {
        let is_start = matches!(input, Input::Start);
        require(is_start != self.views.contains_key(&me), "the start comes first, and once")?;
        match *input {
            Input::Start => {
                self.views.insert(me, Vec::new());
                view.iter().try_for_each(|peer| self.change(me, Change::Up(*peer), view))?;
                let is_missing = |it: &SocketPeer| !view.contains(it) && !it.shares_place_with(&me);
                self.note([(
                    Behaviour::StartWithoutRunningPeer,
                    self.running.iter().any(is_missing),
                )]);
            }
            Input::Change(change) => self.change(me, change, view)?,
            Input::Request { has_room } => require(has_room, "a request waits for room")?,
            Input::Received(from, serial) => self.receive(me, from, serial)?,
            Input::Sent(serial, ref all) => self.sent.extend(all.iter().map(|to| {
                let (to_neighbor, before_start) = (view.contains(to), !self.views.contains_key(to));
                ((me, *to, serial), Sent { to_neighbor, before_start, has_arrived: false })
            })),
        }
        require(self.views[&me] == view, "a view is the result of its changes")
    }

    /// A new neighbour takes the position that it has in the `observed` view.
    fn change(
        &mut self,
        me: SocketPeer,
        change: Change<SocketPeer>,
        observed: &[SocketPeer],
    ) -> Verdict {
        let (peer, view) = (change.peer(), self.views.entry(me).or_default());
        require(!peer.is_contact(), "a neighbour is a process")?;
        require(change_of(me, view, peer) == Some(change), "the model has each change")?;
        let predecessors = observed.iter().take_while(|it| **it != peer).count();
        apply(view, change, |view| predecessors.min(view.len()));
        let (is_new, has_stopped) = (self.met.insert((me, peer)), self.stopped.contains(&peer));
        let has_restarted = self.met.iter().any(|it| it.0 == me && peer.supersedes(&it.1));
        match change {
            Change::Up(_) => self.note([
                (Behaviour::UpBeforeStart, !self.views.contains_key(&peer)),
                (Behaviour::UpOfStoppedPeer, has_stopped),
                (Behaviour::UpAfterDown, !is_new),
                (Behaviour::UpOfLaterEpoch, has_restarted),
            ]),
            Change::Down(_) => self.note([
                (Behaviour::DownOfRunningPeer, self.running.contains(&peer)),
                (Behaviour::DownOfStoppedPeer, has_stopped),
            ]),
        }
        Ok(())
    }

    fn receive(&mut self, me: SocketPeer, from: SocketPeer, serial: u32) -> Verdict {
        let key = (from, me, serial);
        let sent = *self.sent.get(&key).ok_or("a message was sent to this very peer")?;
        self.sent.insert(key, Sent { has_arrived: true, ..sent });
        let earlier = self.sent.range((from, me, 0)..key).rev().map(|(_, it)| it);
        let (view, has_met) = (&self.views[&me], self.met.contains(&(me, from)));
        let behaviours = [
            (Behaviour::MessageToItself, from == me),
            (Behaviour::MessageBeforeStart, sent.before_start),
            (Behaviour::MessageBeforeUp, from != me && !has_met),
            (Behaviour::MessageAfterDown, has_met && !view.contains(&from)),
            (Behaviour::MessageOfEarlierEpoch, view.iter().any(|it| it.supersedes(&from))),
            (Behaviour::Duplicate, sent.has_arrived),
            (Behaviour::Loss, earlier.take_while(|it| !it.has_arrived).any(|it| it.to_neighbor)),
        ];
        self.note(behaviours);
        Ok(())
    }
}

//! Recording and deterministic replay of state machines.
//!
//! A trace contains one state machine, or several that ran together, with their steps in order:
//!
//! ```text
//! "rumormill trace", the version, the name of the machine, a description
//! Begin(state)                         for each machine; they are numbered from 0
//! Step { node, event, draws, effects } in the order in which they happened
//! End { node, state }                  for each machine
//! ```
//!
//! The encoding is postcard. A *draw* is a request for a random value, and an *effect* is an
//! output, such as a message to send. [`replay`] passes the events to the machine again, and
//! answers its draws with the recorded values. The draws, effects and end states must match the
//! recording byte for byte. A machine that reads a clock, the environment or any other external
//! state cannot be replayed.
//!
//! An `Endpoint` runs further state machines besides its main protocol
//! stack. These are its life cycle, its services, and the application's own (*hosted*) protocols.
//! Each is recorded in a separate *section* at the end of the trace. [`replay_protocol`] replays
//! the section of a hosted protocol.

mod recorder;
pub(crate) mod section;
mod step;

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

pub use self::recorder::{Budget, SectionRecorder, StepRecorder};
pub use self::section::{HOSTED, RELEASE, Section, SectionError, replay_protocol};
use crate::{Draw, Effect, Effects, Event, Node, Peer, Protocol, Randomness, Recorder, Script};

const MAGIC: &str = "rumormill trace";
const VERSION: u8 = 2;

/// The header of a trace.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Title {
    /// The name of the machine. The program that replays the trace finds the machine's type by it.
    pub machine: String,
    /// A human-readable description.
    pub about: String,
}

#[derive(Serialize, Deserialize)]
struct Preamble {
    magic: String,
    version: u8,
    title: Title,
}

/// One entry of a trace.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Record<'a, P: Peer, X: Protocol<P>> {
    /// The next machine, before its first step.
    Begin(Cow<'a, Node<P, X>>),
    /// A machine handled an event.
    Step {
        /// The number of the machine.
        node: u32,
        /// The event.
        event: Cow<'a, Event<P, X>>,
        /// The random draws, with their outcomes.
        draws: Cow<'a, [Draw]>,
        /// The effects.
        effects: Vec<Effect<'a, P, X>>,
    },
    /// A machine after its last step.
    End {
        /// The number of the machine.
        node: u32,
        /// The machine's final state.
        state: Cow<'a, Node<P, X>>,
    },
}

impl Title {
    /// Appends the title, which begins a trace, to `out`.
    pub fn write(&self, out: &mut Vec<u8>) {
        let title = self.clone();
        append(&Preamble { magic: MAGIC.into(), version: VERSION, title }, out);
    }

    /// Reads the title of a trace. Returns it with the entries, without any sections.
    ///
    /// # Errors
    /// If this is not a trace, or one of another version.
    pub fn read(trace: &[u8]) -> Result<(Self, &[u8]), ReplayError> {
        let preamble: Result<(Preamble, _), _> = postcard::take_from_bytes(trace);
        match preamble {
            Ok((Preamble { magic, version: VERSION, title }, rest)) if magic == MAGIC => {
                Ok((title, section::split(rest).0))
            }
            Ok((Preamble { magic, version, .. }, _)) if magic == MAGIC => {
                Err(ReplayError::Version { version })
            }
            _ => Err(ReplayError::NotATrace),
        }
    }
}

impl<P: Peer, X: Protocol<P>> Record<'_, P, X> {
    /// Appends the entry to `out`.
    pub fn write(&self, out: &mut Vec<u8>) {
        append(self, out);
    }
}

fn append<T: Serialize>(value: &T, out: &mut Vec<u8>) {
    out.extend_from_slice(&bytes_of(value));
}

fn bytes_of<T: Serialize>(value: &T) -> Vec<u8> {
    postcard::to_allocvec(value).expect("values of a protocol have lengths known before writing")
}

impl<P: Peer, X: Protocol<P>> Node<P, X> {
    /// Runs [`Node::handle`], and appends the step to `trace`. `node` is this machine's number in
    /// the trace.
    pub fn handle_recorded(
        &mut self,
        node: u32,
        event: Event<P, X>,
        random: &mut dyn Randomness,
        effects: &mut Effects<P, X>,
        trace: &mut Vec<u8>,
    ) {
        let mut draws = Vec::new();
        self.handle(event.clone(), &mut Recorder::new(random, &mut draws), effects);
        let effects = effects.iter().collect();
        let event = Cow::Owned(event);
        let draws = Cow::Owned(draws);
        Record::Step { node, event, draws, effects }.write(trace);
    }
}

/// What a successful replay contained.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Replayed {
    /// Machines.
    pub nodes: u64,
    /// Steps of all machines.
    pub steps: u64,
    /// Draws in all steps.
    pub draws: u64,
    /// Effects in all steps.
    pub effects: u64,
}

impl Replayed {
    /// Runs `step` with the recorded random draws, and checks that it produces the recorded
    /// effects. Updates the counts on success.
    fn compare<P: Peer, X: Protocol<P>>(
        &mut self,
        draws: &[Draw],
        recorded: &Vec<Effect<'_, P, X>>,
        effects: &mut Effects<P, X>,
        step: impl FnOnce(&mut dyn Randomness, &mut Effects<P, X>),
    ) -> Result<(), Difference> {
        let mut script = Script::new(draws);
        step(&mut script, effects);
        if !script.was_followed() {
            return Err(Difference::Draws { recorded: format!("{draws:?}") });
        }
        let replayed: Vec<_> = effects.iter().collect();
        if bytes_of(recorded) != bytes_of(&replayed) {
            let recorded = format!("{recorded:?}");
            let replayed = format!("{replayed:?}");
            return Err(Difference::Effects { recorded, replayed });
        }
        self.steps += 1;
        self.draws += draws.len() as u64;
        self.effects += replayed.len() as u64;
        Ok(())
    }
}

/// Why a trace was not replayed to its end.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ReplayError {
    /// The input is not a trace.
    #[error("this is not a trace of rumormill")]
    NotATrace,
    /// A trace of another version.
    #[error("the trace is of version {version}; this program replays version {VERSION}")]
    Version {
        /// The version of the trace.
        version: u8,
    },
    /// An entry is truncated, or belongs to another type of state machine.
    #[error("entry {entry} is cut short, or belongs to another kind of machine")]
    Garbled {
        /// The number of the entry, from 0.
        entry: u64,
    },
    /// An entry belongs to a machine that has not begun, or has ended.
    #[error("entry {entry} belongs to machine {node}, which is not running")]
    NotRunning {
        /// The number of the entry, from 0.
        entry: u64,
        /// The number of the machine.
        node: u32,
    },
    /// The trace ends before a machine does: the recording was interrupted.
    #[error("the trace ends before machine {node} does: its recording was interrupted")]
    Unfinished {
        /// The number of the machine.
        node: u32,
    },
    /// The trace contains no step.
    #[error("the trace contains no step")]
    Empty,
    /// The machine behaved differently.
    #[error("entry {entry}, machine {node}: {difference}")]
    Differs {
        /// The number of the entry, from 0.
        entry: u64,
        /// The number of the machine.
        node: u32,
        /// The difference.
        difference: Difference,
    },
}

/// How a machine differs from its trace.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Difference {
    /// The machine made different random draws.
    #[error("its random draws differ from the recorded {recorded}")]
    Draws {
        /// The draws of the trace.
        recorded: String,
    },
    /// The machine emitted different effects.
    #[error("it had the effects {replayed}, not {recorded}")]
    Effects {
        /// The effects of the trace.
        recorded: String,
        /// The effects of the replay.
        replayed: String,
    },
    /// The machine's final state differs.
    #[error("its final state is {replayed}, not {recorded}")]
    End {
        /// The state in the trace.
        recorded: String,
        /// The state of the replay.
        replayed: String,
    },
}

/// Replays the entries of a trace, which follow its [`Title`].
///
/// # Errors
/// If an entry is invalid, or the machine behaves differently; if a machine has no end; if there is
/// no step.
///
/// # Panics
/// If the machine panics. A damaged trace can cause that, since it can start the machine in an impossible state.
pub fn replay<P: Peer, X: Protocol<P>>(mut entries: &[u8]) -> Result<Replayed, ReplayError> {
    let mut replay =
        Replay { nodes: Vec::new(), effects: Effects::new(), done: Replayed::default() };
    let mut entry = 0;
    while !entries.is_empty() {
        let read: Result<(Record<'_, P, X>, _), _> = postcard::take_from_bytes(entries);
        let (record, rest) = read.map_err(|_| ReplayError::Garbled { entry })?;
        replay.take(entry, record)?;
        entries = rest;
        entry += 1;
    }
    replay.finish()
}

struct Replay<P: Peer, X: Protocol<P>> {
    /// The machines; `None` after their end.
    nodes: Vec<Option<Node<P, X>>>,
    effects: Effects<P, X>,
    done: Replayed,
}

impl<P: Peer, X: Protocol<P>> Replay<P, X> {
    fn take(&mut self, entry: u64, record: Record<'_, P, X>) -> Result<(), ReplayError> {
        let (node, outcome) = match record {
            Record::Begin(state) => {
                self.nodes.push(Some(state.into_owned()));
                return Ok(());
            }
            Record::Step { node, event, draws, effects } => {
                (node, self.step(node, event.into_owned(), &draws, &effects))
            }
            Record::End { node, state } => (node, self.end(node, &state)),
        };
        match outcome {
            Some(Ok(())) => Ok(()),
            Some(Err(difference)) => Err(ReplayError::Differs { entry, node, difference }),
            None => Err(ReplayError::NotRunning { entry, node }),
        }
    }

    /// Replays one step, and compares it with the recording. Returns `None` if the machine is not
    /// running.
    fn step(
        &mut self,
        node: u32,
        event: Event<P, X>,
        draws: &[Draw],
        recorded: &Vec<Effect<'_, P, X>>,
    ) -> Option<Result<(), Difference>> {
        let node = self.nodes.get_mut(node as usize)?.as_mut()?;
        Some(self.done.compare(draws, recorded, &mut self.effects, |random, effects| {
            node.handle(event, random, effects)
        }))
    }

    /// Compares a machine's final state with the recording. Returns `None` if the machine is not
    /// running.
    fn end(&mut self, node: u32, recorded: &Node<P, X>) -> Option<Result<(), Difference>> {
        let replayed = self.nodes.get_mut(node as usize)?.take()?;
        self.done.nodes += 1;
        if bytes_of(recorded) == bytes_of(&replayed) {
            return Some(Ok(()));
        }
        let recorded = format!("{recorded:?}");
        let replayed = format!("{replayed:?}");
        Some(Err(Difference::End { recorded, replayed }))
    }

    fn finish(self) -> Result<Replayed, ReplayError> {
        if let Some(node) = self.nodes.iter().position(Option::is_some) {
            return Err(ReplayError::Unfinished { node: node as u32 });
        }
        if self.done.steps == 0 { Err(ReplayError::Empty) } else { Ok(self.done) }
    }
}

//! The sections at the end of a trace. Each records one state machine that ran alongside the node's
//! main protocol stack, such as a service or a hosted protocol.
//!
//! ```text
//! "rumormill sections", a list of { machine, version, format, is_cut, steps as bytes }   in postcard
//! the length of all that                                                                 8 bytes, little-endian
//! ```
//!
//! This outer layout is the same in all releases. The [steps](super::step) inside a section can be
//! read only by the version of the state machine that recorded them.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{Difference, ReplayError, Replayed, Title, append, step};
use crate::{Protocol, SocketPeer};

const MAGIC: &str = "rumormill sections";

/// The version of the built-in machines.
pub const RELEASE: &str = env!("CARGO_PKG_VERSION");

/// Precedes the name of a hosted protocol.
pub const HOSTED: &str = "protocol ";

/// The steps of one machine.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Section {
    /// The name of the machine.
    pub machine: String,
    /// The version of the machine.
    pub version: String,
    /// The version of the layout of the steps.
    format: u8,
    /// Whether the recording stopped at its size limit. If even the initial state did not fit,
    /// `steps` is empty.
    pub(super) is_cut: bool,
    pub(super) steps: Bytes,
}

/// Why a hosted protocol was not replayed to its end.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SectionError {
    /// The trace has no protocol of the requested name. The field lists the names that it has.
    #[error("the trace has no protocol of this name; it has {0:?}")]
    Missing(Vec<String>),
    /// The recording reached its size limit. The field counts the steps before that, which replayed
    /// identically.
    #[error("only the first {} steps were recorded, and they are identical; raise the limit of the recording", .0.steps)]
    Cut(Replayed),
    /// A step differs.
    #[error("step {step} of the {machine} differs: in the replay of {input}, {difference}")]
    #[non_exhaustive]
    Step {
        /// The name of the machine.
        machine: String,
        /// The number of the step, from 0.
        step: u64,
        /// The input of the step.
        input: String,
        /// The difference.
        difference: Difference,
    },
    /// All steps have the same effects, but the final state differs. The trace has only its hash.
    #[error("the final state of the {machine} differs: in the replay it is {replayed}")]
    #[non_exhaustive]
    State {
        /// The name of the machine.
        machine: String,
        /// The state after the replay.
        replayed: String,
    },
    /// The trace was recorded with a different version of the state machine. The field is that
    /// version.
    #[error("it was recorded with version {0}; replay it with that version")]
    Version(String),
    /// Another release has written the section, in a layout that this release cannot read.
    #[error("another release of rumormill has recorded it; replay it with that release")]
    Format,
    /// The protocol panicked during the recording, but not during the replay. The field is the
    /// number of the step, counted from 0.
    #[error("step {0} has panicked when it was recorded, and does not now")]
    Panicked(u64),
    /// The trace is damaged.
    #[error(transparent)]
    Damaged(#[from] ReplayError),
}

/// Replays a hosted protocol from the whole trace of its node.
///
/// # Errors
/// If the trace does not contain this version of the protocol, the recording was cut short, or the
/// protocol behaves differently.
///
/// # Panics
/// If the protocol panics. A panic during the recording normally recurs in the replay.
pub fn replay_protocol<X: Protocol<SocketPeer>>(
    trace: &[u8],
    name: &str,
    version: u32,
) -> Result<Replayed, SectionError> {
    Title::read(trace)?;
    let Section { machine, version, .. } = Section::hosted(name, version);
    let sections = Section::read_all(trace)?;
    let names = sections.iter().filter_map(|it| it.machine.strip_prefix(HOSTED)).map(String::from);
    let section = sections.iter().find(|it| it.machine == machine);
    section.ok_or_else(|| SectionError::Missing(names.collect()))?.replay::<X>(&version)
}

impl Section {
    /// An empty section for a built-in machine of this name.
    pub fn built_in(machine: &str) -> Self {
        let machine = machine.into();
        let version = RELEASE.into();
        Self { machine, version, format: step::FORMAT, is_cut: false, steps: Bytes::new() }
    }

    /// An empty section for a hosted protocol of this name and version.
    pub fn hosted(name: &str, version: u32) -> Self {
        Self { version: version.to_string(), ..Self::built_in(&format!("{HOSTED}{name}")) }
    }

    /// Appends sections to the entries of a trace.
    pub fn write_all(sections: &[Self], trace: &mut Vec<u8>) {
        let before = trace.len();
        append(&(MAGIC, sections), trace);
        trace.extend(((trace.len() - before) as u64).to_le_bytes());
    }

    /// The sections of a trace.
    ///
    /// # Errors
    /// If they are damaged.
    pub fn read_all(trace: &[u8]) -> Result<Vec<Self>, ReplayError> {
        match split(trace).1.map(postcard::take_from_bytes) {
            None => Ok(Vec::new()),
            Some(Ok((sections, []))) => Ok(sections),
            Some(_) => Err(ReplayError::Garbled { entry: 0 }),
        }
    }

    /// Replays the steps on this version of the machine.
    ///
    /// # Errors
    /// If another version recorded the steps, or the machine behaves differently.
    pub fn replay<X: Protocol<SocketPeer>>(&self, version: &str) -> Result<Replayed, SectionError> {
        match () {
            () if self.version != version => Err(SectionError::Version(self.version.clone())),
            () if self.format != step::FORMAT => Err(SectionError::Format),
            () if !self.is_cut => step::replay::<X>(self),
            () if self.steps.is_empty() => Err(SectionError::Cut(Replayed::default())),
            () => Err(SectionError::Cut(step::replay::<X>(self)?)),
        }
    }
}

/// Splits a trace into the bytes before the sections, and the encoded list of sections, if any.
pub(super) fn split(trace: &[u8]) -> (&[u8], Option<&[u8]>) {
    let found = trace.split_last_chunk().and_then(|(rest, length)| {
        let length = usize::try_from(u64::from_le_bytes(*length)).ok()?;
        let (entries, sections) = rest.split_at(rest.len().checked_sub(length)?);
        let (magic, list): (&str, _) = postcard::take_from_bytes(sections).ok()?;
        (magic == MAGIC).then_some((entries, Some(list)))
    });
    found.unwrap_or((trace, None))
}

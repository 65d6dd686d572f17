//! Replays the additional sections of a trace. Each section records one state machine, such as the
//! map, that runs beside the node's main protocol stack.

use std::fmt;

use rumormill_contract::trace::{HOSTED, RELEASE, Replayed, Section, SectionError};
use rumormill_protocols::protocols::ages::Ages;
use rumormill_protocols::protocols::collecting::Collecting;
use rumormill_protocols::protocols::currency::Currency;
use rumormill_protocols::protocols::departure::Departure;
use rumormill_protocols::protocols::gauges::Gauges;
use rumormill_protocols::protocols::handover::Handover;
use rumormill_protocols::protocols::lifecycle::{History, Lifecycle};
use rumormill_protocols::protocols::map::Map;
use rumormill_protocols::protocols::pruning::Pruning;
use rumormill_protocols::protocols::queries::Queries;
use rumormill_protocols::protocols::replacement::Replacement;
use rumormill_protocols::protocols::topics::Topics;
use serde::Serialize;

use super::numbers::counted;
use super::output::{printable, shorten};
use super::panics;

type Replay = fn(&Section, &str) -> Result<Replayed, SectionError>;

const BUILT_IN: [(&str, Replay); 5] = [
    ("map", Section::replay::<Map<_>>),
    ("topics", Section::replay::<Topics<_>>),
    ("queries", Section::replay::<Queries<_>>),
    ("gauges", Section::replay::<Gauges<_>>),
    ("life cycle", Section::replay::<Lifecycle<_>>),
];

/// The sections whose absence is not an error. Release 0.1.2 recorded none of them, and a
/// `handover` section exists only for each placement that the node serves.
const OPTIONAL: [(&str, Replay); 8] = [
    ("handover", Section::replay::<Handover<_>>),
    ("currency", Section::replay::<Currency<_>>),
    ("history", Section::replay::<History<_>>),
    ("collecting", Section::replay::<Collecting<_>>),
    ("departure", Section::replay::<Departure<_>>),
    ("ages", Section::replay::<Ages<_>>),
    ("replacement", Section::replay::<Replacement<_>>),
    ("pruning", Section::replay::<Pruning<_>>),
];

/// Describes the parts of a node that are never recorded.
pub(crate) const UNRECORDED: &str =
    "retransmission, encryption, and the other parts that docs/reference/formats.md lists";

#[derive(Serialize)]
pub(crate) struct Report {
    machine: String,
    #[serde(flatten)]
    verdict: Verdict,
}

#[derive(Serialize)]
#[serde(tag = "verdict", rename_all = "lowercase")]
enum Verdict {
    Identical { steps: u64, cut: bool },
    Differs { difference: String },
    Skipped { reason: String },
    Missing,
}

/// Replays each section of a node's trace. Returns one report per section, including missing
/// sections.
pub(crate) fn replay(trace: &[u8]) -> Vec<Report> {
    let Ok(sections) = Section::read_all(trace) else {
        let verdict = Verdict::Differs { difference: "their list is damaged".into() };
        return vec![Report { machine: "the other machines".into(), verdict }];
    };
    let missing = BUILT_IN.iter().filter(|(name, _)| sections.iter().all(|it| it.machine != *name));
    let missing =
        missing.map(|(name, _)| Report { machine: (*name).into(), verdict: Verdict::Missing });
    sections.iter().map(report).chain(missing).collect()
}

fn report(section: &Section) -> Report {
    let verdict = panics::catch(|| judge(section))
        .unwrap_or_else(|panic| Verdict::Differs { difference: panic.to_string() });
    Report { machine: section.machine.clone(), verdict }
}

fn judge(section: &Section) -> Verdict {
    let Section { machine, version, .. } = section;
    let replayed = match BUILT_IN.iter().chain(&OPTIONAL).find(|(name, _)| name == machine) {
        Some((_, replay)) => replay(section, RELEASE),
        None if machine.starts_with(HOSTED) => {
            let reason = format!(
                "call `trace::replay_protocol` in a program that has its version {version}"
            );
            return Verdict::Skipped { reason };
        }
        None => Err(SectionError::Version(version.clone())),
    };
    match replayed {
        Ok(Replayed { steps, .. }) => Verdict::Identical { steps, cut: false },
        Err(SectionError::Cut(Replayed { nodes: 0, .. })) => Verdict::Skipped {
            reason: "its first state was too large for the limit of the recording".into(),
        },
        Err(SectionError::Cut(Replayed { steps, .. })) => Verdict::Identical { steps, cut: true },
        Err(it @ (SectionError::Version(_) | SectionError::Format)) => {
            Verdict::Skipped { reason: it.to_string() }
        }
        Err(it) => Verdict::Differs { difference: it.to_string() },
    }
}

/// The suffix of a verdict on a recording that reached its size limit.
pub(crate) const CUT: &str = ", until the limit of the recording";

impl Report {
    pub(crate) fn is_cut(&self) -> bool {
        matches!(self.verdict, Verdict::Identical { cut: true, .. })
    }

    /// Describes how the replay differs from the recording, prefixed with the state machine's name.
    /// `None` if no difference was found.
    pub(crate) fn difference(&self) -> Option<String> {
        let Verdict::Differs { difference } = &self.verdict else { return None };
        Some(format!("{}: {difference}", self.machine))
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let machine = printable(&self.machine);
        match &self.verdict {
            Verdict::Identical { steps, cut } => {
                let end = if *cut { CUT } else { "" };
                write!(
                    f,
                    "✓ {machine}, identical: {}{end}",
                    counted(*steps as usize, "step", "steps")
                )
            }
            Verdict::Differs { difference } => write!(f, "✗ {machine}, {}", shorten(difference)),
            Verdict::Skipped { reason } => {
                write!(f, "- {machine}, not compared: {}", printable(reason))
            }
            Verdict::Missing => write!(f, "- {machine}, not in the trace"),
        }
    }
}

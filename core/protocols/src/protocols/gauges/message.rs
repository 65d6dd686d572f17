//! The messages of [`gauges`](super), and their encoding.
//!
//! A *collection* is one request to aggregate a gauge. It travels down a tree of nodes: each parent
//! asks its children to cover a subset of the members, and merges their reports.

use alloc::vec::Vec;

use rumormill_contract::subject::Subject;
use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use rumormill_contract::{Peer, Ticks};
use serde::{Deserialize, Serialize};

use crate::protocols::gauges::{CollectionId, Group, Report};

/// The maximum number of members in a message. It exceeds the capacity of a member list.
const MAX_MEMBERS: usize = 1 << 13;

/// The messages that aggregate a gauge over a tree of nodes. `id` is the parent node's identifier
/// for the collection.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the variants explain their fields")]
pub enum Message<P> {
    /// Asks the child to aggregate the gauge `name` over `members`, by group, and to report within
    /// `timeout`.
    Collect { id: CollectionId, name: Subject, members: Vec<(P, Group)>, timeout: Ticks },
    /// The child's reply to `Collect`.
    Report { id: CollectionId, report: Report<P> },
    /// Asks whether the child is still working on the collection.
    Poll { id: CollectionId },
    /// Answers a poll: the child is still waiting for its own children.
    Working { id: CollectionId },
    /// Answers a poll: the child has no such collection, so the request or the report was lost.
    Unknown { id: CollectionId },
}

const COLLECT: u8 = 0;
const REPORT: u8 = 1;
const POLL: u8 = 2;
const WORKING: u8 = 3;
const UNKNOWN: u8 = 4;

impl<P: Peer> Wire for Message<P> {
    fn encode(&self, frame: &mut Writer<'_>) {
        match self {
            Self::Collect { id, name, members, timeout } => {
                frame.value(&(COLLECT, id, name, timeout));
                frame.list(members, |frame, member| frame.value(member));
            }
            Self::Report { id, report } => {
                frame.value(&(REPORT, id));
                frame.list(&Vec::from_iter(&report.groups), |frame, group| frame.value(group));
                frame.list(&report.silent, |frame, member| frame.value(member));
            }
            Self::Poll { id } => frame.value(&(POLL, id)),
            Self::Working { id } => frame.value(&(WORKING, id)),
            Self::Unknown { id } => frame.value(&(UNKNOWN, id)),
        }
    }

    fn decode(frame: &mut Reader<'_>) -> Result<Self, Malformed> {
        let (kind, id) = frame.value()?;
        Ok(match kind {
            COLLECT => Self::Collect {
                id,
                name: frame.value()?,
                timeout: frame.value()?,
                members: frame.list(MAX_MEMBERS, Reader::value)?,
            },
            REPORT => {
                let groups = frame.list(MAX_MEMBERS, Reader::value)?.into_iter().collect();
                let silent = frame.list(MAX_MEMBERS, Reader::value)?;
                Self::Report { id, report: Report { groups, silent } }
            }
            POLL => Self::Poll { id },
            WORKING => Self::Working { id },
            UNKNOWN => Self::Unknown { id },
            tag => return Err(Malformed::UnknownKind { tag }),
        })
    }
}

//! A query that has been validated, but not sent yet.
//!
//! Queries travel on *paths*, the reliable connections to each peer. A query with a long payload
//! may have to wait for space in a path's send queue.

use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;
use rumormill_contract::SocketPeer;
use rumormill_contract::rumor::PayloadTooLong;
use rumormill_contract::subject::Subject;
use rumormill_protocols::protocols::queries::MAX_PAYLOAD;

use super::CallError;
use crate::cluster::context::Cx;
use crate::cluster::services::error::{ServiceError, addressees, check_askable};
use crate::cluster::view::NodeView;
use crate::cluster::{Member, Recipients};

/// A payload of up to this many bytes is *short*, and never waits for a path. The number of open
/// queries to one member is limited, so all short payloads together fit into the path's queue.
pub(super) const SHORT: usize = 1024;

pub(crate) struct Ask {
    pub(super) name: Subject,
    pub(super) payload: Bytes,
    pub(super) members: Vec<SocketPeer>,
    /// The recipients that are not live or do not support queries. They are reported as silent
    /// without being asked.
    pub(super) failed: Vec<SocketPeer>,
    pub(super) deadline: Duration,
    /// Whether the query is an internal query of the placement service, which calls shards. The
    /// application does not see its replies.
    pub(super) is_diverted: bool,
}

impl Ask {
    pub(crate) fn query(
        cx: &Cx<'_>,
        name: &str,
        payload: Bytes,
        to: &Recipients,
        timeout: Duration,
    ) -> Result<Self, ServiceError> {
        let name = validate(name, &payload)?;
        let addressees = addressees(cx.lifecycle, to)?;
        let ids = addressees.iter().map(Member::id);
        let (members, failed) = ids.partition(|id| cx.view.is_live(*id));
        let deadline = cx.now.saturating_add(timeout);
        Ok(Self { name, payload, members, failed, deadline, is_diverted: false })
    }

    pub(crate) fn call(
        cx: &Cx<'_>,
        to: SocketPeer,
        name: &str,
        payload: Bytes,
        timeout: Duration,
    ) -> Result<Self, CallError> {
        let name = validate(name, &payload)?;
        check_askable(cx.lifecycle)?;
        Ok(Self { is_diverted: false, ..Self::diverted(cx, to, name, payload, timeout)? })
    }

    /// Builds an internal call of the placement service. Such a call is allowed even while the node
    /// is leaving.
    pub(crate) fn diverted(
        cx: &Cx<'_>,
        to: SocketPeer,
        name: Subject,
        payload: Bytes,
        timeout: Duration,
    ) -> Result<Self, CallError> {
        if !cx.view.is_live(to) {
            return Err(CallError::Unreachable);
        }
        let members = [to].into();
        let deadline = cx.now.saturating_add(timeout);
        Ok(Self { name, payload, members, failed: Vec::new(), deadline, is_diverted: true })
    }

    pub(super) fn is_long(&self) -> bool {
        self.payload.len() > SHORT
    }

    /// Whether the payload is long, and the paths to all recipients are full. One free path is
    /// enough, so that a lagging member does not delay the query to the other members.
    pub(super) fn needs_path(&self, view: &NodeView, is_full: impl Fn(SocketPeer) -> bool) -> bool {
        let mut others = self.members.iter().copied().filter(|id| *id != view.id()).peekable();
        self.is_long() && others.peek().is_some() && others.all(is_full)
    }
}

fn validate(name: &str, payload: &Bytes) -> Result<Subject, ServiceError> {
    let name = Subject::new(name)?;
    PayloadTooLong::check(payload, MAX_PAYLOAD as u32)?;
    Ok(name)
}

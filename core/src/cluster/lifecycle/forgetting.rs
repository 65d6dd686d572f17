//! Which members an operator declares not to return.

use alloc::boxed::Box;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::net::SocketAddr;

use super::Standing;
use crate::SocketPeer;
use crate::cluster::{Member, MemberState};

/// Why no member was forgotten.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ForgetError {
    /// No member has this name or address.
    #[error("no member has the name or address `{0}`; check the member list")]
    Unknown(String),
    /// The member is live.
    #[error("{0} has not failed; stop it, and try again when it counts as failed")]
    NotFailed(Box<Member>),
    /// The node is a client, runs in an overlay, or has left.
    #[error("the node keeps no member list; do this on a member of the cluster")]
    NoList,
}

impl Standing<'_> {
    /// The failed members with this name or address; none if they have left already.
    pub(crate) fn to_forget(self, member: &str) -> Result<Vec<Member>, ForgetError> {
        if self.is_leaving() || self.view.list().is_none() {
            return Err(ForgetError::NoList);
        }
        let address = member.parse::<SocketAddr>().ok().map(|it| SocketPeer::contact(it).address());
        let mut named = self.view.members();
        named.extend(self.absent(&named));
        named.retain(|it| {
            Some(it.address()) == address || !member.is_empty() && it.name() == member
        });
        let failed: Vec<_> = named.extract_if(.., |it| it.state == MemberState::Failed).collect();
        match named.iter().find(|it| it.is_live()) {
            _ if !failed.is_empty() => Ok(failed),
            Some(live) => Err(ForgetError::NotFailed(Box::new(live.clone()))),
            None if named.is_empty() => Err(ForgetError::Unknown(member.to_string())),
            None => Ok(failed),
        }
    }
}

//! Declares that a failed member will not return. All nodes then list it as having left.

use alloc::boxed::Box;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::net::SocketAddr;
use core::time::Duration;

use super::roster::neighbors;
use super::{Endpoint, Member, MemberState, list_message};
use crate::SocketPeer;
use crate::protocols::membership::{Kind, Record, State};
use crate::transport::frame::Frame;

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

impl Endpoint {
    /// Marks the failed members with this name or address as having left, on all nodes that this
    /// one reaches. Returns them; none if they have left already. One that is running rejoins by
    /// itself.
    ///
    /// # Errors
    /// If there is no such member, or only a live one.
    pub fn forget(&mut self, now: Duration, member: &str) -> Result<Vec<Member>, ForgetError> {
        self.advance(now);
        if self.is_leaving() || self.list().is_none() {
            return Err(ForgetError::NoList);
        }
        let address = member.parse::<SocketAddr>().ok().map(|it| SocketPeer::contact(it).address());
        let mut named = [self.members(), self.absent_members()].concat();
        named.retain(|it| {
            Some(it.address()) == address || !member.is_empty() && it.name() == member
        });
        let failed: Vec<_> = named.extract_if(.., |it| it.state == MemberState::Failed).collect();
        if failed.is_empty() {
            return match named.iter().find(|it| it.is_live()) {
                Some(live) => Err(ForgetError::NotFailed(Box::new(live.clone()))),
                None if named.is_empty() => Err(ForgetError::Unknown(member.to_string())),
                None => Ok(failed),
            };
        }
        failed.iter().for_each(|member| self.announce_departure(member));
        self.drain();
        self.connectivity.is_isolated = false;
        self.review();
        let left = |it: Member| Member {
            state: MemberState::Left,
            profile: it.profile,
            ..self.describe(it.id)
        };
        Ok(failed.into_iter().map(left).collect())
    }

    /// The machine treats this as the member's own announcement, and spreads it by gossip, too.
    pub(super) fn announce_departure(&mut self, member: &Member) {
        let others: Vec<_> = neighbors(self.node()).collect();
        let record = Record::new(member.id, member.incarnation.unwrap_or_default(), State::Left);
        let news = list_message(Kind::News, [record].into());
        self.transport.send(self.now, &others, Frame::Machine(news.clone()));
        self.pass_message(member.id, news);
        self.remembered.forget(member.id);
    }
}

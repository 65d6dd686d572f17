//! The member list, forgetting members, and the owners of keys over HTTP.

use std::net::SocketAddr;

use hyper::StatusCode;
use rumormill_tokio::cluster::placement::PlacementError;
use rumormill_tokio::cluster::{self, ForgetError};

use super::exchange::{Exchange, Failure};
use super::query::BadUrl;
use super::response::{Response, json, marked};
use crate::protocol::placement::Locate;
use crate::protocol::status::{Member, State};
use crate::service::placement::NoOwner;

impl Exchange {
    /// `GET /members`: the members with all of the given tags and one of the given states, sorted
    /// by address.
    pub(super) fn members(mut self) -> Result<Response, Failure> {
        let tags = self.query.tags()?;
        let mut states = Vec::new();
        for name in self.query.take_all("state") {
            let state = State::ALL.into_iter().find(|state| state.name() == name);
            let names = State::ALL.map(State::name).join(", ");
            states.push(state.ok_or(BadUrl::Choice("state", name, format!("one of {names}")))?);
        }
        let refuse_stale = self.query.refuse_stale()?;
        let stale = self.service.check_members(refuse_stale)?;
        let mut members = self.service.members();
        members.retain(|member| states.is_empty() || states.contains(&member.state));
        members.retain(|member| {
            tags.iter().all(|(key, value)| member.tag_or_zone(key) == Some(value))
        });
        members.sort_by_cached_key(|it| it.peer.split('#').next()?.parse::<SocketAddr>().ok());
        Ok(marked(json(&members), stale.as_ref()))
    }

    /// `DELETE /members/NAME`: forgets the failed members with this name or address.
    pub(super) fn forget(self, member: &str) -> Result<Response, Failure> {
        Ok(forgotten(&self.service.cluster.forget(member)?))
    }

    /// `DELETE /members?failed`: forgets all failed members. The parameter is required, so that a URL
    /// that has lost its name does not forget them all.
    pub(super) fn forget_failed(mut self) -> Result<Response, Failure> {
        let failed = self.query.flag("failed")?;
        let force = self.query.flag("force")?;
        if !failed {
            return Err(Failure::invalid(
                "use DELETE /members/NAME for one member, or DELETE /members?failed for all failed members",
            ));
        }
        Ok(forgotten(&self.service.cluster.forget_failed(force)?))
    }

    pub(super) fn owners(mut self, key: String) -> Result<Response, Failure> {
        let placement = self.query.take("placement")?;
        let count = self.query.take("count")?;
        let refuse_stale = self.query.refuse_stale()?;
        match self.service.owners(Locate { key, placement, count, refuse_stale }) {
            Ok(owners) => Ok(marked(json(&owners), owners.stale.as_ref())),
            Err(NoOwner::Stale(error)) => Err(error.into()),
            Err(NoOwner::Refused(PlacementError::Service(error))) => Err(error.into()),
            Err(error @ NoOwner::NoMember(..)) => {
                Err(Failure::new(StatusCode::NOT_FOUND, error.to_string()))
            }
            Err(error) => Err(Failure::invalid(error)),
        }
    }
}

fn forgotten(members: &[cluster::Member]) -> Response {
    json(&Vec::from_iter(members.iter().map(|it| Member::new(it, None))))
}

impl From<ForgetError> for Failure {
    fn from(error: ForgetError) -> Self {
        match error {
            ForgetError::Unknown(_) => Self::new(StatusCode::NOT_FOUND, error.to_string()),
            ForgetError::NotFailed(_) => Self::new(StatusCode::CONFLICT, error.to_string()),
            ForgetError::Uncertain(_) => {
                Self::new(StatusCode::CONFLICT, format!("{error} with the parameter `force`"))
            }
            ForgetError::NoList => Self::invalid(error),
            _ => Self::unavailable(error),
        }
    }
}

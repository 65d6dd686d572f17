//! The member list and the owners of keys over HTTP.

use std::net::SocketAddr;

use hyper::StatusCode;

use super::exchange::{Exchange, Failure};
use super::query::BadUrl;
use super::response::{Response, json, marked};
use crate::agent::protocol::placement::Locate;
use crate::agent::protocol::status::State;
use crate::agent::service::placement::NoOwner;
use crate::cluster::placement::PlacementError;

impl Exchange {
    /// `GET /members`: the members with all of the given tags and one of the given states, sorted
    /// by address.
    pub(super) fn members(mut self) -> Result<Response, Failure> {
        let tags = self.query.tags()?;
        let mut states = Vec::new();
        while let Some(name) = self.query.take::<String>("state")? {
            let state = State::ALL.into_iter().find(|state| state.name() == name);
            let names = State::ALL.map(State::name).join(", ");
            states.push(state.ok_or(BadUrl::Choice("state", name, format!("one of {names}")))?);
        }
        let refuse_stale = self.query.refuse_stale()?;
        self.query.finish()?;
        let stale = self.service.check_members(refuse_stale)?;
        let mut members = self.service.members();
        members.retain(|member| states.is_empty() || states.contains(&member.state));
        members.retain(|member| {
            tags.iter().all(|(key, value)| member.tag_or_zone(key) == Some(value))
        });
        members.sort_by_cached_key(|it| it.peer.split('#').next()?.parse::<SocketAddr>().ok());
        Ok(marked(json(&members), stale.as_ref()))
    }

    pub(super) fn owners(mut self, key: String) -> Result<Response, Failure> {
        let placement = self.query.take("placement")?;
        let count = self.query.take("count")?;
        let refuse_stale = self.query.refuse_stale()?;
        self.query.finish()?;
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

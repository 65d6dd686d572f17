//! Classifies the requests on the control socket for admission control.
//!
//! The server limits concurrent requests with several pools of *slots*, so that slow requests of
//! one kind cannot starve other kinds. The `Kind` of a request selects its pool; see
//! `service/slots.rs`.

use std::mem::discriminant;

use crate::protocol::confirmation::Confirmation;
use crate::protocol::request::Request;
use crate::service::slots::{Class, Kind, Operation};

/// Classifies a request. `bytes` is the length of the request's JSON line.
pub(super) fn kind(request: &Request, bytes: usize) -> Kind {
    use Request::*;
    let (class, name, selection) = match request {
        Members(_) | Status(_) | Owners(_) => return Kind::Immediate,
        Events(_) | Watch(_) | Subscribe(_) => return Kind::Stream,
        Get(_) | List(_) => (Class::Read, "", None),
        Send(_) => (Class::Broadcast, "", None),
        Publish(it) => (Class::Publication, it.topic.as_str(), None),
        Query(it) => (Class::Query, it.name.as_str(), Some(&it.to)),
        Stats(it) => (Class::Query, it.name.as_str(), Some(&it.of)),
        Keys(_) | Rotate(_) | Reachability(_) => (Class::Query, "", None),
        Put(_) | Delete(_) | DeletePrefix(_) | Import(_) => (Class::Write, "", None),
        Tags(_) | Gauges(_) | Forget(_) | ForgetFailed(_) => (Class::Write, "", None),
    };
    let is_one_step = match request {
        Publish(it) => it.messages.len() == 1,
        Put(it) => it.local || it.ephemeral || it.ttl_ms.is_some(),
        Delete(it) => it.local,
        _ => matches!(request, Send(_) | Tags(_) | Gauges(_)),
    };
    let asked = selection.map(|it| (it.all, &it.member, &it.tags));
    let confirming = requirement(request)
        .map(|it| (it.all, it.at_least, it.processed, it.share.to_bits(), it.stored, &it.tags));
    let awaited = (discriminant(request), name, asked, confirming);
    let is_atomic = is_one_step && confirming.is_none();
    Kind::Operation(Operation::new(class, awaited, bytes as u64, is_atomic).buffered())
}

fn requirement(request: &Request) -> Option<&Confirmation> {
    match request {
        Request::Send(it) => it.wanted.as_ref(),
        Request::Publish(it) => it.messages.iter().find_map(|it| it.wanted.as_ref()),
        Request::Put(it) => it.wanted.as_ref(),
        Request::Delete(it) => it.wanted.as_ref(),
        Request::DeletePrefix(it) => it.wanted.as_ref(),
        Request::Import(it) => it.wanted.as_ref(),
        _ => None,
    }
}

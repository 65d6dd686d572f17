//! Counts the messages that the layers of a node refused, such as unrequested answers.

use std::collections::BTreeMap;

use rumormill::SocketPeer;
use rumormill::protocols::{adoption, averaging, cyclon, neighbor_management, random_walk, search};
use rumormill::stacks::overlay::Notice;
use rumormill::stacks::{census, crowd, provider, standard};
use serde::Serialize;

/// The number of refused messages and parts of messages, by reason.
#[derive(Default, Debug, Serialize)]
#[serde(transparent)]
pub(super) struct Refusals {
    by_reason: BTreeMap<String, u64>,
}

impl Refusals {
    /// Counts the notice if it reports a refusal.
    pub(super) fn count(&mut self, notice: &standard::Notice<SocketPeer>) {
        if let Some(reason) = reason(notice) {
            *self.by_reason.entry(reason).or_default() += 1;
        }
    }

    pub(super) fn by_reason(&self) -> &BTreeMap<String, u64> {
        &self.by_reason
    }

    pub(super) fn total(&self) -> u64 {
        self.by_reason.values().sum()
    }

    /// The most frequent reason.
    pub(super) fn most_frequent(&self) -> Option<&str> {
        let most_frequent = self.by_reason.iter().max_by_key(|&(_, count)| count);
        most_frequent.map(|(reason, _)| reason.as_str())
    }
}

fn reason(notice: &standard::Notice<SocketPeer>) -> Option<String> {
    match notice {
        standard::Notice::Neighbors(provider::Notice::Overlay(notice)) => reason_of_crowd(notice),
        standard::Notice::Neighbors(provider::Notice::OtherProvider(_)) => {
            Some("only one side runs with --overlay".into())
        }
        standard::Notice::Search(search::Notice::Refused { refusal, .. }) => {
            Some(refusal.to_string())
        }
        _ => None,
    }
}

fn reason_of_crowd(notice: &crowd::Notice<SocketPeer>) -> Option<String> {
    match notice {
        crowd::Notice::Overlay(notice) => reason_of_overlay(notice),
        crowd::Notice::Census(census::Notice::Averaging(averaging::Notice::Refused {
            refusal,
            ..
        })) => Some(refusal.to_string()),
        crowd::Notice::Census(_) | crowd::Notice::AtMost(_) | crowd::Notice::SilentContact(_) => {
            None
        }
    }
}

fn reason_of_overlay(notice: &Notice<SocketPeer>) -> Option<String> {
    match notice {
        Notice::Neighbors(neighbor_management::Notice::Refused { refusal, .. }) => {
            Some(refusal.to_string())
        }
        Notice::Walk(random_walk::Notice::Refused { refusal, .. }) => Some(refusal.to_string()),
        Notice::Adoption(adoption::Notice::Refused { refusal, .. }) => Some(refusal.to_string()),
        Notice::Shuffle(cyclon::Notice::Refused { refusal, .. }) => Some(refusal.to_string()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_are_counted_by_reason_and_other_notices_are_not()
    -> Result<(), std::net::AddrParseError> {
        let from = SocketPeer::contact("127.0.0.1:7101".parse()?);
        let of_overlay = |notice| {
            let notice = provider::Notice::Overlay(crowd::Notice::Overlay(notice));
            standard::Notice::Neighbors(notice)
        };
        let refusal = cyclon::Refusal::Unasked;
        let unasked = || of_overlay(Notice::Shuffle(cyclon::Notice::Refused { from, refusal }));
        let mut refusals = Refusals::default();
        assert_eq!((refusals.total(), refusals.most_frequent()), (0, None));
        refusals.count(&of_overlay(Notice::Shuffle(cyclon::Notice::Failed(from))));
        refusals.count(&unasked());
        refusals.count(&unasked());
        let refusal = adoption::Refusal::Unasked;
        refusals.count(&of_overlay(Notice::Adoption(adoption::Notice::Refused { from, refusal })));
        let refusal = search::Refusal::Flooding;
        refusals.count(&standard::Notice::Search(search::Notice::Refused { from, refusal }));
        refusals.count(&standard::Notice::Search(search::Notice::Ended { tag: 1, servers: 0 }));
        assert_eq!(refusals.total(), 4);
        assert_eq!(refusals.most_frequent(), Some(&*cyclon::Refusal::Unasked.to_string()));
        Ok(())
    }
}

//! Divides a batch whose topics have different subscribers.
//!
//! The subscribers of a topic are its *audience*. Normally the batch is divided into one *part* per
//! audience. However, a subscription with a wildcard can match messages for several audiences, and
//! must receive them in the order of publication. These audiences are the subscription's *span*.
//! The subscribing member gets all messages of the span in one part.
//!
//! ```text
//! 1: function Divide(batch)
//! 2:   for each subscription s do span(s) ← the audiences of the messages that s matches
//! 3:   for each member do merge its overlapping spans      ▷ A member gets each message once
//! 4:   for each distinct span do send the span's messages, in order, to the members with that span
//! ```

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use rumormill_contract::Peer;

use crate::protocols::topics::batch::Parts;
use crate::protocols::topics::index::Class;
use crate::protocols::topics::{Batch, Topics};

/// A set of audiences, which are numbered in the order of their first messages.
type Span = BTreeSet<usize>;

impl<P: Peer> Topics<P> {
    /// Divides a batch into parts, each with its sorted recipients. The parts may be sent in any
    /// order.
    pub(super) fn divide(&self, batch: Batch) -> Parts<(Batch, Vec<P>)> {
        if self.has_one_audience(&batch) {
            let subscribers = self.matching(&batch.topic);
            return Vec::new().into_iter().chain(Some((batch, subscribers)));
        }
        let (audiences, spans) = self.find_spans(&batch);
        let part = |is_included: &dyn Fn(&usize) -> bool| {
            let messages = batch.records().zip(&audiences);
            Batch::copy_of(messages.filter(|it| is_included(it.1)).map(|it| it.0))
        };
        let recipients = group_members(spans);
        // Messages without subscribers must still be counted as published.
        let wanted = Span::from_iter(recipients.keys().flatten().copied());
        let unwanted = part(&|it| !wanted.contains(it)).map(|it| (it, Vec::new()));
        let parts = recipients
            .into_iter()
            .filter_map(|(span, members)| Some((part(&|it| span.contains(it))?, members)));
        Vec::from_iter(parts).into_iter().chain(unwanted)
    }

    /// Returns the audience of each message, and the member and span of each subscription (line 2).
    /// The subscriptions are visited only once for all topics that match the same patterns.
    fn find_spans(&self, batch: &Batch) -> (Vec<usize>, Vec<(P, Span)>) {
        let mut class = Class::new();
        let mut by_patterns = BTreeMap::new();
        let mut by_members = BTreeMap::new();
        let mut spans = BTreeMap::<_, Span>::new();
        let audiences = Vec::from_iter(batch.records().map(|(topic, _)| {
            self.remote.classify(topic, &mut class);
            if let Some(audience) = by_patterns.get(&class.patterns) {
                return *audience;
            }
            let mut members = Vec::new();
            let next = by_members.len();
            self.find_subscribers(topic, &mut members);
            let audience = *by_members.entry(members).or_insert(next);
            self.remote.visit(topic, &mut |it| _ = spans.entry(*it).or_default().insert(audience));
            by_patterns.insert(class.patterns.clone(), audience);
            audience
        }));
        (audiences, spans.into_iter().map(|((member, _), span)| (member, span)).collect())
    }
}

/// Merges the overlapping spans of each member (line 3). Returns the members of each merged span.
fn group_members<P: Peer>(spans: Vec<(P, Span)>) -> BTreeMap<Span, Vec<P>> {
    let mut merged = BTreeMap::<P, Vec<Span>>::new();
    for (member, mut span) in spans {
        let others = merged.entry(member).or_default();
        while let Some(position) = others.iter().position(|it| !it.is_disjoint(&span)) {
            span.append(&mut others.swap_remove(position));
        }
        others.push(span);
    }
    let mut members = BTreeMap::<Span, Vec<P>>::new();
    for (member, spans) in merged {
        spans.into_iter().for_each(|span| members.entry(span).or_default().push(member));
    }
    members
}

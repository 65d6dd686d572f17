//! Formats the section of `rumormill status` about a placement, which assigns shards of keys to
//! members.

use std::cmp::Reverse;

use rumormill_agent::protocol::placement::{Placement, Serving};

use super::named;
use crate::command::support::confirmation::some_of;
use crate::command::support::numbers::{bytes, count, counted};

pub(super) fn lines(name: &str, placement: &Placement) -> Vec<String> {
    let mut shares = Vec::from_iter(&placement.shares);
    // Draining members come first, and then the members with the most shards.
    shares.sort_by_key(|(_, it)| (it.weight > 0, Reverse(it.shards)));
    let shares = Vec::from_iter(shares.iter().map(|(member, it)| match it.weight {
        0 if it.damped => format!("{member} is damped after repeated failures"),
        0 => format!("{member} drains"),
        _ => format!("{member} owns {}", count(it.shards)),
    }));
    let shares = if shares.is_empty() { "no member".into() } else { some_of(&shares) };
    let shards = counted(placement.shards as usize, "shard", "shards");
    let mut lines = vec![format!("placement {name}: {shards}; {shares}")];
    if !placement.refused.is_empty() {
        lines.push(format!(
            "  refused: {}; each needs a name, and a tag placement.{name} like those of the others",
            named(&placement.refused)
        ));
    }
    lines.extend(placement.serving.iter().flat_map(serving));
    lines
}

fn serving(it: &Serving) -> impl Iterator<Item = String> {
    let [held, missing, misplaced, sending] =
        [it.held, it.missing, it.misplaced, it.sending].map(count);
    let [created, merged, sent, received] =
        [it.created, it.merged, it.sent, it.received].map(count);
    let [sent_bytes, received_bytes] = [it.sent_bytes, it.received_bytes].map(bytes);
    let lines = [
        format!(
            "  here: {held} held, {missing} awaited, {misplaced} to hand over, {sending} being sent"
        ),
        format!(
            "  so far: {sent} sent ({sent_bytes}), {received} received ({received_bytes}), \
             {created} started empty, {merged} merged"
        ),
    ];
    let obstacle = it.obstacle.iter().map(|it| format!("  starts no empty shard: {it}"));
    let large = Vec::from_iter(it.oversized.iter().map(|it| format!("shard {it}")));
    let large = (!large.is_empty()).then(|| format!("  too large to move: {}", some_of(&large)));
    lines.into_iter().chain(obstacle).chain(large)
}

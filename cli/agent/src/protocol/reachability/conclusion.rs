//! Puts the result of a test into sentences that say what to check.

use std::fmt::Display;

use rumormill_contract::util::text::printable;
use rumormill_tokio::cluster::reachability::Reachability;
use rumormill_tokio::cluster::reachability::Untested::{Busy, Failed, Silent};

use super::{Named, members};

/// The most members that one sentence names.
const NAMED: usize = 5;

/// The sentences, beginning with the gravest fault. `incomplete` explains the result's field of that name.
pub(super) fn of(result: &Reachability, incomplete: Option<String>) -> Vec<String> {
    let mut sentences = Vec::from_iter(own_fault(result));
    sentences.extend(incomplete);
    sentences.extend(result.findings.iter().map(ToString::to_string));
    sentences.extend(without_result(result));
    if result.findings.is_empty() {
        let position = if result.is_healthy() { 0 } else { sentences.len() };
        sentences.insert(position, verdict(result));
    }
    if let ([this_node], []) = (&result.members[..], &result.untested[..]) {
        let own = this_node.address();
        sentences.push(format!(
            "if other nodes try to reach this one, check that firewalls let them reach {own}"
        ));
    }
    let advice = "if such a seed runs, check its firewall";
    sentences.extend(naming("seeds that do not answer:", &result.silent_seeds, advice));
    if result.unsampled > 0 {
        sentences.push(format!(
            "this was a sample, and left out {} members; run it again for another",
            result.unsampled
        ));
    }
    sentences
}

/// Warns that the fault may lie on this node's side, unless a majority of the members has answered.
fn own_fault(result: &Reachability) -> Option<String> {
    let first = result.members.first()?;
    if result.reaches_nobody() {
        // The only member with a result is this node.
        let own = first.address();
        return Some(format!(
            "this node reaches no other member, so its own link may be at fault; check the firewall and the routes of {own}"
        ));
    }
    let zone = first.zone();
    let side = match zone.filter(|_| result.members.iter().all(|it| it.zone() == zone)) {
        Some(zone) => format!("zone {}", printable(zone)),
        None => "the tested members".into(),
    };
    lacks_majority(result).then(|| {
        format!("no majority of the members answers, so this side may be cut off; check the firewalls around {side}")
    })
}

fn lacks_majority(result: &Reachability) -> bool {
    let answered = result.members.len() + members(result, Busy).count();
    let silent = members(result, Silent).chain(members(result, Failed)).count();
    silent >= answered
}

/// A sentence for each reason why some members have no result.
fn without_result(result: &Reachability) -> impl Iterator<Item = String> {
    let if_silent = if result.reaches_nobody() {
        "they may be running"
    } else {
        "check the firewall, the process and the host of each"
    };
    // Without a majority, the node refuses to forget failed members.
    let if_failed = if result.reaches_nobody() || lacks_majority(result) {
        "they may be running"
    } else {
        "check firewalls first; restart a member that has crashed, or run `rumormill members forget --failed`"
    };
    let if_absent =
        "check firewalls first; start a member that is down, or run `rumormill members forget`";
    let if_busy = "try again in ten seconds";
    [
        naming("no answer from", members(result, Silent), if_silent),
        naming("listed as failed, and silent:", members(result, Failed), if_failed),
        naming("remembered, but absent:", result.absent.iter().map(Named::from), if_absent),
        naming("not tested, because another test is running:", members(result, Busy), if_busy),
    ]
    .into_iter()
    .flatten()
}

/// What a result without findings says about the tested links.
fn verdict(result: &Reachability) -> String {
    let tested = result.members.len();
    let unknown = result.links.iter().flatten().filter(|it| it.is_none()).count() - tested;
    let is_whole = result.untested.is_empty() && result.incomplete.is_none();
    match (tested, unknown) {
        (0 | 1, _) if is_whole => "there is no link to test".into(),
        (0 | 1, _) => "no link was tested".into(),
        (_, 0) if is_whole && result.unsampled == 0 => {
            format!("all {tested} members reach each other")
        }
        (_, 0) => format!("the {tested} tested members reach each other"),
        _ => format!(
            "no fault was found, but some of the {tested} members do not list each other yet"
        ),
    }
}

/// A sentence about these members or seeds. `None` if there are none.
fn naming(title: &str, all: impl IntoIterator<Item: Display>, advice: &str) -> Option<String> {
    let mut names = Vec::from_iter(all.into_iter().map(|it| it.to_string()));
    if names.len() > NAMED {
        let others = names.split_off(NAMED - 1).len();
        names.push(format!("and {others} others"));
    }
    (!names.is_empty()).then(|| format!("{title} {}; {advice}", names.join(", ")))
}

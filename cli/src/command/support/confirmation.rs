//! Formats the result of a delivery confirmation for the user: how many members have acknowledged a
//! message or a write, and which members have stayed silent.

use std::fmt;

use rumormill_agent::protocol::confirmation::{Kind, Proof};
use rumormill_agent::protocol::status::State;
use rumormill_contract::SocketPeer;
use rumormill_contract::reach::{Millionths, Reach};
use rumormill_contract::util::text::printable;

use super::numbers::{counted, seconds};
use super::output::quoted;

/// The maximum number of names that `some_of` lists.
const NAMED: usize = 8;

/// The outcome of a message or a write as a sentence.
pub(crate) fn describe(proof: &Proof) -> impl fmt::Display {
    fmt::from_fn(move |f| {
        let &Proof { have, of, doubt, .. } = proof;
        let doubt = Millionths((doubt * 1e6).round() as u32);
        let reach = Reach::<SocketPeer> { have, of, doubt, silent: Vec::new() };
        let verb = match proof {
            Proof { processed: true, .. } => "have processed it",
            Proof { stored: true, .. } => "have stored it",
            _ => "have it",
        };
        let reach = reach.to_string().replacen("have it", verb, 1);
        write!(f, "{reach} after {}", seconds(proof.seconds))?;
        let silent = some_of(&proof.silent);
        match proof.outcome {
            Kind::Met => {}
            Kind::Open => write!(f, ", and it may still spread; silent: {silent}")?,
            Kind::Missed if proof.no_data_dir => {
                write!(f, ", and too many others run without --data-dir; silent: {silent}")?;
            }
            Kind::Missed => write!(f, "; silent: {silent}{}", explain_miss(proof))?,
        }
        write!(f, "{}", uncounted(proof.failed))?;
        match &proof.store_error {
            Some(cause) => write!(f, "; this node cannot store the map: {}", printable(cause)),
            None => Ok(()),
        }
    })
}

/// Formats clauses that say what has become of each silent member, and what to do about failed ones.
fn explain_miss(proof: &Proof) -> String {
    let Some(states) = &proof.states else {
        return "; `rumormill members` shows which have failed or left".into();
    };
    let select = |is_wanted: fn(Option<State>) -> bool| -> Vec<String> {
        proof.silent.iter().filter(|it| is_wanted(states.get(*it).copied())).cloned().collect()
    };
    let live = select(|state| state.is_some_and(State::is_live));
    let left = select(|state| state == Some(State::Left));
    let unlisted = select(|state| state.is_none());
    let failed = select(|state| state == Some(State::Failed));
    [
        clause(
            &live,
            "is live, but has skipped it or not confirmed it",
            "are live, but have skipped it or not confirmed it",
        ),
        clause(&left, "has left", "have left"),
        clause(
            &unlisted,
            "has restarted or is no longer listed",
            "have restarted or are no longer listed",
        ),
        clause(&failed, "has failed", "have failed"),
        advise_on_failure(&failed),
    ]
    .concat()
}

/// Formats a clause with these members as its subject. Returns an empty string if there are none.
fn clause(members: &[String], singular: &str, plural: &str) -> String {
    match members {
        [] => String::new(),
        [only] => format!("; {only} {singular}"),
        all => format!("; {} {plural}", some_of(all)),
    }
}

fn advise_on_failure(members: &[String]) -> String {
    match members {
        [] => String::new(),
        [only] => {
            format!("; check its firewall, restart it, or run `rumormill members forget {}`", quoted(address(only)))
        }
        _ => "; check their firewalls, restart them, or run `rumormill members forget ADDRESS` for each".into(),
    }
}

/// Extracts the address from an entry of [`Proof::silent`], in which a name may follow it.
fn address(member: &str) -> &str {
    member.split(' ').next().unwrap_or(member)
}

/// Lists the first few names, followed by the number of the others.
pub(crate) fn some_of(names: &[String]) -> String {
    match names.split_at(names.len().min(NAMED)) {
        (all, []) => all.join(", "),
        (first, rest) => {
            format!("{} and {}", first.join(", "), counted(rest.len(), "other", "others"))
        }
    }
}

/// Formats a clause that says how many failed members were not counted. Returns an empty string if
/// there are none.
pub(crate) fn uncounted(failed: u32) -> String {
    match failed as usize {
        0 => String::new(),
        failed => {
            format!("; {} not counted", counted(failed, "failed member is", "failed members are"))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rumormill_contract::reach::Outcome;

    use super::*;

    fn proof(outcome: impl Fn(Reach<SocketPeer>) -> Outcome<SocketPeer>, have: u32) -> Proof {
        let member = |port| SocketPeer::contact(([127, 0, 0, 1], port).into());
        let silent = (have..30).map(|port| member(port as u16)).collect();
        let outcome = outcome(Reach { have, of: 30, doubt: Millionths::ZERO, silent });
        let name = |peer: &SocketPeer| peer.address().port().to_string();
        Proof::of((member(1), Some(0)), &outcome, Duration::from_millis(410), name)
    }

    #[test]
    fn a_miss_says_what_each_member_did_and_advises_to_forget_only_failed_ones() {
        let explain = |have, states: &[(&str, State)]| {
            let states = Some(states.iter().map(|&(name, state)| (name.into(), state)).collect());
            explain_miss(&Proof { states, ..proof(Outcome::Missed, have) })
        };
        assert_eq!(
            explain(29, &[("29", State::Suspected)]),
            "; 29 is live, but has skipped it or not confirmed it"
        );
        assert_eq!(
            explain(26, &[("26", State::Failed), ("27", State::Left), ("28", State::Left)]),
            "; 27, 28 have left; 29 has restarted or is no longer listed; 26 has failed; \
             check its firewall, restart it, or run `rumormill members forget 26`"
        );
    }

    #[test]
    fn an_outcome_is_a_sentence_that_names_the_silent_members() {
        let met = describe(&proof(Outcome::Met, 30)).to_string();
        assert_eq!(met, "30 of 30 members have it after 0.41 s");
        let missed = describe(&proof(Outcome::Missed, 28)).to_string();
        assert!(missed.contains("silent: 28, 29; `rumormill members` shows"));
        let reduced = describe(&Proof { failed: 2, ..proof(Outcome::Met, 30) }).to_string();
        assert!(reduced.ends_with("after 0.41 s; 2 failed members are not counted"));
        let processed =
            describe(&Proof { processed: true, ..proof(Outcome::Open, 29) }).to_string();
        assert!(processed.starts_with("29 of 30 members have processed it after"));
        let open = describe(&proof(Outcome::Open, 20)).to_string();
        assert!(
            open.ends_with("may still spread; silent: 20, 21, 22, 23, 24, 25, 26, 27 and 2 others")
        );
    }
}

//! Renders the legend that explains the terms in the HTML report of `rumormill check`.

use maud::{Markup, html};
use rumormill_engine::explore::PropertyKind;

use super::{anchor, mark, open_mark, run};

/// Each kind of property, what it claims of a predicate `p`, and its counterexample or witness.
const PROPERTY_KINDS: [(PropertyKind, &str, &str); 8] = [
    (
        PropertyKind::Always,
        "p holds in every reachable state.",
        "If it fails: a shortest run to a state in which p does not hold.",
    ),
    (
        PropertyKind::Sometimes,
        "p holds in some reachable state.",
        "If it holds: a shortest run to a state in which p holds.",
    ),
    (
        PropertyKind::PossibleFromEverywhere,
        "From every reachable state, some run leads to p (AG EF p).",
        "If it fails: a shortest run to a state from which no run leads to p.",
    ),
    (
        PropertyKind::AlmostSurelyIfFair,
        "p becomes true with probability 1 for every adversary and every strongly fair scheduler. \
         Strongly fair: a timer of a machine, or a message from one sender to it, that is ready \
         infinitely often is handled infinitely often.",
        "If it fails: a run to a state from which a strongly fair scheduler can avoid p for ever, \
         and one of the fair runs that follow.",
    ),
    (
        PropertyKind::AgainIfFair,
        "The same from every reachable state: whenever p becomes false, it becomes true again.",
        "If it fails: a run as in the row above. p may have been true on the way.",
    ),
    (
        PropertyKind::EventuallyAlways,
        "p becomes true and stays true, with probability 1 under the same schedulers.",
        "If it fails: a fair run in which p is false again and again.",
    ),
    (
        PropertyKind::AlmostSurely,
        "p becomes true with probability 1 for every scheduler and every adversary.",
        "If it fails: a run to a state from which an adversary can avoid p for ever, whatever is \
         drawn, and one of the runs that follow.",
    ),
    (
        PropertyKind::Surely,
        "p becomes true in every complete run, whatever happens and whatever is drawn (AF p).",
        "If it fails: a run that ends without p, or repeats for ever.",
    ),
];

/// The displayed name of [`PropertyKind::AtLeast`], without the probability that follows it.
const AT_LEAST: &str = "with probability at least";

/// The legend.
pub(super) fn legend() -> Markup {
    html! {
        section #legend {
            h2 { "How to read it" }
            p {
                "A suite is a small cluster of nodes that run one protocol, the network between them, \
                 and the faults that can happen. The check visited every reachable state, with every \
                 outcome of every random draw, every fault, and every order of messages and timers \
                 that the suite allows. The results are about this cluster, not about a larger one. \
                 Some suites limit the number of messages in flight. A message above the limit is \
                 lost, and what it would have caused was not checked."
            }
            p {
                (mark(true)) " holds, " (mark(false)) " does not hold, " (open_mark())
                " incomplete. "
                "A seeded bug is a bug inserted on purpose into a copy of the protocol’s source. A \
                 property must catch it, which proves that the property can fail. A property may \
                 name a bug that it catches in another suite, if its own suite also runs the \
                 function with that bug. "
                "A cross-check comes from stateright, another model checker. It must count the \
                 same states, and agree on each always and each sometimes. In some small suites, \
                 it also decides each surely. "
                (run::diagram_legend())
            }
            h3 { "Kinds of properties" }
            p { "What a property can claim about p, a condition on the states of a suite:" }
            dl.notions {
                @for (notion, claim, shown) in PROPERTY_KINDS {
                    dt id=(address(&notion.to_string())) { (notion) }
                    dd { (claim) " " span.shown { (shown) } }
                }
                dt id=(address(AT_LEAST)) { (AT_LEAST) " x" }
                dd {
                    "p becomes true with probability x or more for every scheduler and every adversary. "
                    span.shown { "The exact answers show the probability; a single run cannot." }
                }
            }
            h3 { "The exact answers" }
            p {
                "A suite is a Markov decision process. The scheduler chooses the order of events, and \
                 the adversary chooses the faults; draws and random faults have probabilities. "
                em { "Least" } " and " em { "greatest" }
                " are the extremes over all choices. " em { "Uniform" }
                " draws each choice at random, all with the same probability. Fractions are exact. \
                 A long fraction is shown by its first digits, not rounded, and in full in its \
                 tooltip. Digits before an ellipsis are certain, even if the fraction would take too \
                 long to compute. An expectation is infinite if the goal may never be reached."
            }
        }
    }
}

/// The name of a kind of property, linked to its definition.
pub(super) fn property_kind(name: &str) -> Markup {
    let is_explained = PROPERTY_KINDS.iter().any(|(notion, ..)| notion.to_string() == name);
    let row = if name.starts_with(AT_LEAST) { AT_LEAST } else { name };
    match is_explained || row == AT_LEAST {
        true => html! { a.notion href=(format!("#{}", address(row))) { (name) } },
        false => html! { span.notion { (name) } },
    }
}

fn address(notion: &str) -> String {
    format!("notion-{}", anchor(notion))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_notion_is_explained() {
        let others = [PropertyKind::Always, PropertyKind::AgainIfFair];
        for wanted in PropertyKind::OF_WHAT_IS_TO_COME.into_iter().chain(others) {
            assert!(PROPERTY_KINDS.iter().any(|(notion, ..)| *notion == wanted), "{wanted}");
        }
        let likely = rumormill_contract::Bias::new(1, 2).map(PropertyKind::AtLeast);
        let name = likely.map(|notion| notion.to_string()).unwrap_or_default();
        assert!(property_kind(&name).into_string().contains("href"), "{name}");
    }
}

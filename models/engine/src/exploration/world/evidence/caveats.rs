//! Notes for counterexamples that may be artefacts of the model, and not bugs of the protocol: the
//! bounded network dropped a message, or the scheduler starved a timer.

use std::collections::BTreeSet;

use super::render::{Cause, RenderedEffect, RenderedStep};

/// The hint that is printed after a cyclic counterexample that may rely on an unfair scheduler.
pub(crate) const USE_FAIRNESS: &str = "  help: this may be no bug of the protocol; check it as \
    `AlmostSurelyIfFair` or `AgainIfFair` in `World::builder(setting).fair()`";

/// A note on the messages that the full network drops, if it drops any.
pub(crate) fn dropped_messages(steps: &[RenderedStep]) -> Option<String> {
    let drops = (1..).zip(steps).filter(|(_, step)| matches!(step, RenderedStep::CrowdedOut(_)));
    let numbers: Vec<_> = drops.map(|(number, _): (usize, _)| number.to_string()).collect();
    let what = match numbers.len() {
        0 => return None,
        1 => "a message in step",
        _ => "messages in steps",
    };
    Some(format!("  note: the bound `in_flight` drops {what} {}", numbers.join(", ")))
}

/// Returns a note for each timer that the counterexample's cycle starves. The cycle begins at step
/// `back_to`. A timer is starved if it is armed at that point, and the cycle never fires, resets or
/// cancels it.
pub(crate) fn starved_timers(steps: &[RenderedStep], back_to: usize) -> Vec<String> {
    let mut armed = BTreeSet::new();
    for (index, step) in steps.iter().enumerate() {
        match step {
            RenderedStep::Crashed { node } => armed.retain(|(owner, _)| owner != node),
            RenderedStep::Acted(it) if it.torn => armed.retain(|(owner, _)| *owner != it.node),
            RenderedStep::Acted(it) => {
                for event in &it.steps {
                    if let Cause::Timer(timer) = &event.cause {
                        armed.remove(&(it.node, timer));
                    }
                    for effect in &event.effects {
                        match effect {
                            RenderedEffect::Arm { timer, .. } if index < back_to => {
                                armed.insert((it.node, timer));
                            }
                            RenderedEffect::Arm { timer, .. } | RenderedEffect::Disarm(timer) => {
                                armed.remove(&(it.node, timer));
                            }
                            RenderedEffect::Send { .. } | RenderedEffect::Notify(_) => {}
                        }
                    }
                }
            }
            _ => {}
        }
    }
    let note = |(node, timer)| format!("  note: the cycle starves {node}'s timer {timer}");
    armed.into_iter().map(note).collect()
}

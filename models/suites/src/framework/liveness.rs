//! Cross-checks a suite's liveness properties with the independent model checker stateright.
//!
//! This covers the `surely` properties, which must come true in every run. Each is checked on the
//! correct protocol, and on its copies with deliberate (*seeded*) bugs.

use std::time::Instant;

use rumormill_engine::erased::ErasedModel;
use rumormill_engine::explore::{Limits, PropertyKind};
use rumormill_engine::stateright::check_surely;

use super::report::{LIVENESS_SEARCH, Report, SecondOpinion, SuiteError};
use crate::{SeededBug, bugs};

/// Runs the cross-check. It passes if stateright reaches the same verdict as `report` on every
/// `surely` property, and also catches every bug that is seeded for such a property.
pub(crate) fn cross_check(
    model: &ErasedModel,
    seeded: &[SeededBug],
    report: &Report,
) -> Result<SecondOpinion, SuiteError> {
    let start = Instant::now();
    let mut states = 0;
    let mut agrees = true;
    let properties = model.claims().iter().enumerate();
    for (index, property) in properties.filter(|(_, it)| it.notion == PropertyKind::Surely) {
        let theirs = check_surely(model, index);
        states += theirs.states as u64;
        agrees &= theirs.verdicts == [(property.name, report.properties[index].holds)];
        for bug in seeded.iter().filter(|it| it.claim == property.name) {
            agrees &= catches(bug)?;
        }
    }
    Ok(SecondOpinion {
        search: LIVENESS_SEARCH,
        states,
        agrees,
        seconds: start.elapsed().as_secs_f64(),
    })
}

fn catches(seeded: &SeededBug) -> Result<bool, SuiteError> {
    bugs::with(seeded.bug, || {
        let model = (seeded.case)(Some(seeded.claim))?;
        // The bug is enabled only on this thread, but stateright searches on another thread. The
        // model caches the result of every handler call. Exploring it here first fills that cache
        // with the buggy results, which stateright then reads.
        model.explore(Limits::default(), &mut |_| {})?;
        Ok(check_surely(&model, 0).verdicts == [(seeded.claim, false)])
    })
}

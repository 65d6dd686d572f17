//! Accumulates the outcomes of many runs of an experiment.
//!
//! Runs may be spread over threads and hosts. A record keeps raw values and integer counts, so
//! merging records causes no rounding errors.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::experiments::{Kind, Measure, Outcome, Tally};

/// The measurements of many runs. Scalar measurements (*figures*) are kept per run. Curves and
/// histograms are kept as counts of each value. The result does not depend on the order in which
/// runs are added or records are merged.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(try_from = "Unchecked")]
pub struct Record {
    /// The numbers of the runs, ascending.
    runs: Vec<u64>,
    /// A column for each figure, with an entry for each run.
    figures: BTreeMap<String, Vec<Option<f64>>>,
    /// The tallies of each curve. A curve has one value per step of a run, and tally `i` counts the
    /// values of all runs at step `i`. A run that ended earlier contributes its last value.
    curves: BTreeMap<String, Vec<Tally>>,
    /// For each histogram, the values of all runs together.
    histograms: BTreeMap<String, Tally>,
}

/// Why records cannot be merged, or a file holds no valid record.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RecordError {
    /// The run with this number would be recorded twice.
    #[error("run {0} occurs twice")]
    Twice(u64),
    /// The length of a column differs from that of the list of runs, or a value is not finite.
    #[error("a column of figures has the wrong length, or a value that is not finite")]
    Column,
    /// The numbers of the runs do not ascend.
    #[error("the numbers of the runs do not ascend")]
    Order,
}

impl Record {
    /// Creates a record with no runs and an empty column for each measure. A measure thus appears
    /// in the record even if no run gives it a value.
    #[must_use]
    pub fn of(measures: &[Measure]) -> Self {
        let mut record = Self::default();
        for Measure { name, kind, .. } in measures {
            match kind {
                Kind::Figure | Kind::Event => {
                    record.figures.insert(name.clone(), Vec::new());
                }
                Kind::Curve { .. } => {
                    record.curves.insert(name.clone(), Vec::new());
                }
                Kind::Histogram => {
                    record.histograms.insert(name.clone(), Tally::default());
                }
            }
        }
        record
    }

    /// Adds the outcome of a run.
    ///
    /// # Errors
    /// When the record has the run already.
    pub fn add(&mut self, run: u64, outcome: &Outcome) -> Result<(), RecordError> {
        let Err(index) = self.runs.binary_search(&run) else {
            return Err(RecordError::Twice(run));
        };
        let before = self.runs.len();
        for name in outcome.figures.keys() {
            self.figures.entry((*name).into()).or_insert_with(|| vec![None; before]);
        }
        self.runs.insert(index, run);
        for (name, column) in &mut self.figures {
            column.insert(index, outcome.figures.get(&name[..]).copied());
        }
        for (name, values) in &outcome.curves {
            let once = values.iter().map(|&value| Tally::from_iter([value])).collect::<Vec<_>>();
            join(self.curves.entry((*name).into()).or_default(), &once);
        }
        for (name, tally) in &outcome.histograms {
            self.histograms.entry((*name).into()).or_default().absorb(tally);
        }
        Ok(())
    }

    /// Adds the runs of another record.
    ///
    /// # Errors
    /// When both records contain the same run. Nothing is added then.
    pub fn merge(&mut self, other: &Self) -> Result<(), RecordError> {
        if let Some(&run) = other.runs.iter().find(|run| self.runs.binary_search(run).is_ok()) {
            return Err(RecordError::Twice(run));
        }
        let (ours, theirs) = (self.runs.len(), other.runs.len());
        let joined: Vec<_> = self.runs.iter().chain(&other.runs).copied().collect();
        let mut order: Vec<_> = (0..joined.len()).collect();
        order.sort_by_key(|&index| joined[index]);
        let names: BTreeSet<_> = self.figures.keys().chain(other.figures.keys()).cloned().collect();
        let column = |record: &Self, name: &str, runs: usize| {
            record.figures.get(name).cloned().unwrap_or_else(|| vec![None; runs])
        };
        let figures = names.into_iter().map(|name| {
            let mut values = column(self, &name, ours);
            values.extend(column(other, &name, theirs));
            (name, order.iter().map(|&index| values[index]).collect())
        });
        self.figures = figures.collect();
        self.runs = order.iter().map(|&index| joined[index]).collect();
        for (name, points) in &other.curves {
            join(self.curves.entry(name.clone()).or_default(), points);
        }
        for (name, tally) in &other.histograms {
            self.histograms.entry(name.clone()).or_default().absorb(tally);
        }
        Ok(())
    }

    /// The numbers of the runs, ascending.
    #[must_use]
    pub fn runs(&self) -> &[u64] {
        &self.runs
    }

    /// The values of a figure, in the order of the runs. An entry is `None` if that run had no
    /// value. The slice is empty if there is no such figure.
    #[must_use]
    pub fn figure(&self, name: &str) -> &[Option<f64>] {
        self.figures.get(name).map_or(&[], Vec::as_slice)
    }

    /// The value counts of a figure.
    #[must_use]
    pub fn values(&self, name: &str) -> Tally {
        self.figure(name).iter().copied().flatten().collect()
    }

    /// The value counts of a curve at 0, 1, 2, …
    #[must_use]
    pub fn curve(&self, name: &str) -> &[Tally] {
        self.curves.get(name).map_or(&[], Vec::as_slice)
    }

    /// A histogram over all runs; `None` if it has no values.
    #[must_use]
    pub fn histogram(&self, name: &str) -> Option<&Tally> {
        self.histograms.get(name).filter(|tally| tally.total() > 0)
    }
}

/// Adds the tallies of `other` to those of `curve`, step by step. The shorter of the two is padded
/// with its last tally.
fn join(curve: &mut Vec<Tally>, other: &[Tally]) {
    let length = curve.len().max(other.len());
    if let Some(end) = curve.last().cloned() {
        curve.resize(length, end);
    }
    curve.resize(length, Tally::default());
    let ended = other.last().into_iter().cycle();
    for (ours, theirs) in curve.iter_mut().zip(other.iter().chain(ended)) {
        ours.absorb(theirs);
    }
}

/// A deserialised record before validation.
#[derive(Deserialize)]
struct Unchecked {
    runs: Vec<u64>,
    figures: BTreeMap<String, Vec<Option<f64>>>,
    curves: BTreeMap<String, Vec<Tally>>,
    histograms: BTreeMap<String, Tally>,
}

impl TryFrom<Unchecked> for Record {
    type Error = RecordError;

    fn try_from(unchecked: Unchecked) -> Result<Self, RecordError> {
        let Unchecked { runs, figures, curves, histograms } = unchecked;
        if !runs.is_sorted_by(|one, next| one < next) {
            return Err(RecordError::Order);
        }
        let is_finite = |value: &Option<f64>| value.is_none_or(f64::is_finite);
        let fits =
            |column: &Vec<Option<f64>>| column.len() == runs.len() && column.iter().all(is_finite);
        if !figures.values().all(fits) {
            return Err(RecordError::Column);
        }
        Ok(Self { runs, figures, curves, histograms })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs with figures that are missing here and there, and curves of different lengths.
    fn outcome(run: u64) -> Outcome {
        let length = 1 + run * 7 % 5;
        Outcome::default()
            .figure("always", 0.1 * run as f64)
            .figure("sometimes", run.is_multiple_of(3).then_some(1.0 / (run + 1) as f64))
            .event("even", run.is_multiple_of(2))
            .curve("curve", (0..length).map(|at| at as f64 / (run + 2) as f64).collect())
            .histogram("digits", [(run % 10) as f64, 0.5].into_iter().collect())
    }

    fn record(runs: impl IntoIterator<Item = u64>) -> Record {
        let mut record = Record::default();
        runs.into_iter().for_each(|run| record.add(run, &outcome(run)).expect("a new run"));
        record
    }

    #[test]
    fn the_order_of_runs_and_of_merges_makes_no_difference() {
        let whole = record(0..30);
        assert_eq!(record((0..30).rev()), whole);
        for parts in [2, 3, 7] {
            let part = |number: u64| record((0..30).filter(move |run| run % parts == number));
            let mut merged = Record::default();
            for number in (0..parts).rev() {
                merged.merge(&part(number)).expect("other runs");
            }
            assert_eq!(merged, whole);
        }
    }

    #[test]
    fn a_curve_that_has_ended_keeps_its_last_value() {
        let mut record = Record::default();
        let curve = |values: &[f64]| Outcome::default().curve("c", values.to_vec());
        record.add(0, &curve(&[1.0, 2.0])).expect("a new run");
        record.add(1, &curve(&[1.0, 3.0, 4.0])).expect("a new run");
        record.add(2, &curve(&[9.0])).expect("a new run");
        let means = record.curve("c").iter().map(|tally| tally.mean().expect("three values"));
        assert_eq!(means.collect::<Vec<_>>(), [11.0 / 3.0, 14.0 / 3.0, 5.0]);
        assert!(record.curve("c").iter().all(|tally| tally.total() == 3));
    }

    #[test]
    fn a_measure_without_a_value_has_an_empty_column() {
        let measures = [Measure::figure("never", "", ""), Measure::curve("flat", "", "", "")];
        let mut record = Record::of(&measures);
        (0..3).for_each(|run| record.add(run, &outcome(run)).expect("a new run"));
        assert_eq!(record.figure("never"), [None; 3]);
        assert_eq!((record.curve("flat").len(), record.figures.len()), (0, 4));
        assert!(record.figure("unknown").is_empty());
    }

    #[test]
    fn a_run_counts_once() {
        let mut some = record(0..3);
        assert_eq!(some.add(2, &outcome(2)), Err(RecordError::Twice(2)));
        assert_eq!(some.merge(&record([7, 1])), Err(RecordError::Twice(1)));
        assert_eq!(some, record(0..3), "nothing was added");
    }

    #[test]
    fn an_invalid_record_is_refused() {
        let unchecked = |runs: &[u64], column: &[Option<f64>]| Unchecked {
            runs: runs.to_vec(),
            figures: [("f".into(), column.to_vec())].into(),
            curves: BTreeMap::new(),
            histograms: BTreeMap::new(),
        };
        let read = |runs, column| Record::try_from(unchecked(runs, column)).err();
        assert_eq!(read(&[1, 4], &[None, Some(1.0)]), None);
        assert_eq!(read(&[4, 1], &[None, None]), Some(RecordError::Order));
        assert_eq!(read(&[1, 1], &[None, None]), Some(RecordError::Order));
        assert_eq!(read(&[1], &[]), Some(RecordError::Column));
        assert_eq!(read(&[1], &[Some(f64::NAN)]), Some(RecordError::Column));
    }
}

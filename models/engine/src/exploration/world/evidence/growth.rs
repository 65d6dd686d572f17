//! Finds the field of the nodes' state that keeps a search from ending.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fmt;

use super::difference::innermost_fields;
use super::listing::OBSERVED;
use crate::world::Engine;
use crate::world::nodes::machines::Machines;

/// The most states of single nodes that are examined.
const SAMPLE: usize = 4096;

/// A field that has had fewer sizes is not suspected. A set of all peers of a model stays below this.
const MIN_SIZES: usize = 9;

/// A field whose numbers or whose length have reached a new maximum in the later half of a search or a run.
///
/// New values alone show nothing, since a finite field keeps gaining them for a long time, too.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Growth {
    /// The path of the field, such as `state.term`.
    pub field: String,
    /// The number of its values in a sample.
    values: usize,
}

impl Growth {
    /// The growing field with the most values among all local states of a hosted world so far.
    pub(crate) fn of_all(machines: &dyn Machines) -> Option<Self> {
        Self::among(machines, &sample(machines))
    }

    /// Like [`of_all`](Self::of_all), for these local states, oldest first.
    pub(crate) fn among(machines: &dyn Machines, locals: &[u32]) -> Option<Self> {
        Self::find(machines, locals, OBSERVED)
    }

    /// Like [`among`](Self::among), for a world whose reports give this name to the application's state.
    fn find(machines: &dyn Machines, locals: &[u32], application: &str) -> Option<Self> {
        let mut fields = BTreeMap::<String, History>::new();
        for (index, local) in locals.iter().enumerate() {
            let is_late = 2 * index >= locals.len();
            let parts = machines.parts(*local);
            let mut values = innermost_fields("state", parts.protocol);
            if parts.shows_application() {
                values.extend(innermost_fields(application, parts.application));
            }
            for (field, value) in values {
                fields.entry(field).or_default().add(value, is_late);
            }
        }
        let growing = fields.into_iter().filter(|(_, history)| history.is_growing());
        let growths = growing.map(|(field, history)| Self { field, values: history.values.len() });
        growths.max_by_key(|it| it.values)
    }

    /// The end of a progress line. It examines the states only if the line is printed.
    pub(crate) fn suffix(find: impl Fn() -> Option<Self>) -> impl fmt::Display {
        fmt::from_fn(move |f| find().map_or(Ok(()), |growth| write!(f, "; {growth}")))
    }
}

/// Evenly spaced local states, oldest first.
fn sample(machines: &dyn Machines) -> Vec<u32> {
    let count = machines.locals();
    (0..count as u32).step_by(count.div_ceil(SAMPLE).max(1)).collect()
}

/// The values that a field has had, as text.
#[derive(Default)]
struct History {
    values: HashSet<String>,
    largest_numbers: Sizes,
    lengths: Sizes,
}

impl History {
    fn add(&mut self, value: String, is_late: bool) {
        // The name of a peer, such as `n3`, is no number.
        let words = value.split(|it: char| !it.is_alphanumeric());
        let largest_number = words.filter_map(|word| word.parse().ok()).max().unwrap_or(0);
        self.largest_numbers.add(largest_number, is_late);
        self.lengths.add(value.matches(',').count() as u128, is_late);
        self.values.insert(value);
    }

    fn is_growing(&self) -> bool {
        self.largest_numbers.is_growing() || self.lengths.is_growing()
    }
}

#[derive(Default)]
struct Sizes {
    all: BTreeSet<u128>,
    has_late_maximum: bool,
}

impl Sizes {
    fn add(&mut self, size: u128, is_late: bool) {
        let is_maximum = self.all.last().is_none_or(|maximum| size > *maximum);
        self.has_late_maximum |= is_maximum && is_late;
        self.all.insert(size);
    }

    fn is_growing(&self) -> bool {
        self.has_late_maximum && self.all.len() >= MIN_SIZES
    }
}

impl fmt::Display for Growth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` keeps growing, with at least {} values so far", self.field, self.values)
    }
}

impl Engine {
    /// The field that keeps growing in the searches of this world, if there is one.
    pub fn growth(&self) -> Option<Growth> {
        let machines = &self.steps().machines;
        Growth::find(machines, &sample(machines), self.application_name())
    }
}

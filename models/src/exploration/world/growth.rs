//! Finds the field of the nodes' state that keeps a search from ending.

use std::collections::{BTreeMap, HashSet};
use std::fmt;

use super::Engine;
use super::difference::innermost_fields;
use super::machines::Machines;

/// The most states of single nodes that are examined.
const SAMPLE: usize = 4096;

/// A field with fewer values is not suspected.
const MIN_VALUES: usize = 8;

/// A field that has gained values in the later half of a search or a run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Growth {
    /// The path of the field, such as `state.term`.
    pub(crate) field: String,
    /// The number of its values in a sample.
    values: usize,
}

impl Growth {
    /// The field with the most values among all local states so far, if that number still grows.
    pub(super) fn of_all(machines: &dyn Machines) -> Option<Self> {
        let count = machines.locals();
        let sample = (0..count as u32).step_by(count.div_ceil(SAMPLE).max(1));
        Self::among(machines, &Vec::from_iter(sample))
    }

    /// Like [`of_all`](Self::of_all), for these local states, oldest first.
    pub(super) fn among(machines: &dyn Machines, locals: &[u32]) -> Option<Self> {
        let mut fields = BTreeMap::<String, (HashSet<String>, bool)>::new();
        for (index, local) in locals.iter().enumerate() {
            for (field, value) in innermost_fields("state", machines.parts(*local).protocol) {
                let (values, is_growing) = fields.entry(field).or_default();
                *is_growing |= values.insert(value) && 2 * index >= locals.len();
            }
        }
        let growing = fields.into_iter().filter(|(_, (_, is_growing))| *is_growing);
        let growths = growing.map(|(field, (values, _))| Self { field, values: values.len() });
        growths.max_by_key(|it| it.values).filter(|it| it.values >= MIN_VALUES)
    }

    /// The end of a progress line. It examines the states only if the line is printed.
    pub(crate) fn suffix(find: impl Fn() -> Option<Self>) -> impl fmt::Display {
        fmt::from_fn(move |f| find().map_or(Ok(()), |growth| write!(f, "; {growth}")))
    }
}

impl fmt::Display for Growth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` keeps growing, with at least {} values so far", self.field, self.values)
    }
}

impl Engine {
    /// The field that keeps gaining values in the searches of this world, if there is one.
    pub(crate) fn growth(&self) -> Option<Growth> {
        Growth::of_all(&self.steps().machines)
    }
}

//! The parameters of experiments, and the values that a parameter sweep gives them.
//!
//! A *point* gives each parameter one value. A *grid* gives each parameter a list of values, and
//! has a point for every combination.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The maximum number of values of a parameter, and of points of a grid.
const MAX_POINTS: usize = 10_000;

/// Probabilities are multiples of a millionth.
pub const MILLION: u32 = 1_000_000;

/// A parameter of an experiment.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Parameter {
    /// The name of the parameter.
    pub name: &'static str,
    /// The meaning of the parameter, in a few words.
    pub about: &'static str,
    /// The default value.
    pub default: f64,
    /// The minimum value.
    pub least: f64,
    /// The maximum value.
    pub greatest: f64,
    /// Values must be multiples of `1 / parts`, so `Some(1)` allows only integers. `None` allows
    /// all numbers.
    pub parts: Option<u32>,
}

impl Parameter {
    /// An integer parameter.
    #[must_use]
    pub const fn whole(
        name: &'static str,
        about: &'static str,
        default: u32,
        (least, greatest): (u32, u32),
    ) -> Self {
        let (least, greatest) = (least as f64, greatest as f64);
        Self { name, about, default: default as f64, least, greatest, parts: Some(1) }
    }

    /// A parameter for a fraction between 0 and 1, with unlimited precision.
    #[must_use]
    pub const fn share(name: &'static str, about: &'static str, default: f64) -> Self {
        Self { name, about, default, least: 0.0, greatest: 1.0, parts: None }
    }

    /// A parameter for a probability from 0 to 1, with at most six decimal places.
    #[must_use]
    pub const fn probability(name: &'static str, about: &'static str, default: f64) -> Self {
        Self { parts: Some(MILLION), ..Self::share(name, about, default) }
    }

    /// Whether the value is allowed.
    #[must_use]
    pub fn allows(&self, value: f64) -> bool {
        let is_multiple =
            |parts: u32| (value * f64::from(parts)).round() / f64::from(parts) == value;
        (self.least..=self.greatest).contains(&value) && self.parts.is_none_or(is_multiple)
    }

    /// Describes the kind of number that the parameter takes, such as "a whole number".
    #[must_use]
    pub fn kind(&self) -> String {
        match self.parts {
            None => "a number".into(),
            Some(1) => "a whole number".into(),
            Some(parts) => format!("a multiple of {}", 1.0 / f64::from(parts)),
        }
    }
}

/// A value for each parameter.
#[derive(Clone, PartialEq, PartialOrd, Debug, Default, Serialize, Deserialize)]
pub struct Point(BTreeMap<String, f64>);

impl Point {
    /// Returns the point with the parameter `name` set to `value`.
    #[must_use]
    pub fn with(mut self, name: &str, value: f64) -> Self {
        self.0.insert(name.into(), value);
        self
    }

    /// The value of a parameter, if the point has one.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<f64> {
        self.0.get(name).copied()
    }

    /// All values with the names of their parameters.
    pub fn iter(&self) -> impl Iterator<Item = (&str, f64)> {
        self.0.iter().map(|(name, &value)| (&name[..], value))
    }
}

/// Formats the point as a heading, such as `fanout 2, nodes 1000`.
impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (name, value)) in self.iter().enumerate() {
            let comma = if index > 0 { ", " } else { "" };
            write!(f, "{comma}{name} {value}")?;
        }
        Ok(())
    }
}

/// The values of a parameter: a list of numbers and ranges without duplicates.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Values(Vec<f64>);

/// The error for a string that is not a list of values.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "`{0}` is not a list of at most 10000 values; examples are 100, or 1,2,4, or 2..6, or \
     0..0.5+0.1, or 100..10000x10"
)]
pub struct NotValues(String);

impl Values {
    /// The values.
    #[must_use]
    pub fn as_slice(&self) -> &[f64] {
        &self.0
    }
}

impl From<f64> for Values {
    fn from(value: f64) -> Self {
        Self(vec![value])
    }
}

/// Parses comma-separated numbers and inclusive ranges. `2..6` counts in steps of 1, `0..0.5+0.1`
/// in steps of 0.1, and `100..10000x10` multiplies by 10 in each step.
impl FromStr for Values {
    type Err = NotValues;

    fn from_str(text: &str) -> Result<Self, NotValues> {
        let mut values = Vec::new();
        for part in text.split(',') {
            match part.split_once("..") {
                None => values.push(number(part)),
                Some((from, rest)) => values.extend(range(from, rest)),
            }
        }
        let refused = || NotValues(text.into());
        let mut values: Vec<f64> = values.into_iter().collect::<Option<_>>().ok_or_else(refused)?;
        let mut named = BTreeSet::new();
        values.retain(|value| named.insert(value.to_bits()));
        let are_few = (1..=MAX_POINTS).contains(&values.len());
        are_few.then_some(Self(values)).ok_or_else(refused)
    }
}

/// Expands a range into its values. `from` is the text before the `..`, and `rest` is the text
/// after it. An invalid range yields a single `None`.
fn range(from: &str, rest: &str) -> Vec<Option<f64>> {
    let read = || -> Option<Vec<Option<f64>>> {
        let from = number(from)?;
        let (to, next): (_, Box<dyn Fn(i32) -> f64>) =
            if let Some((to, factor)) = rest.split_once('x') {
                let factor = number(factor).filter(|&factor| factor > 1.0 && from > 0.0)?;
                (to, Box::new(move |index| from * libm::pow(factor, index.into())))
            } else {
                let (to, step) = rest.split_once('+').unwrap_or((rest, "1"));
                let step = number(step).filter(|&step| step > 0.0)?;
                (to, Box::new(move |index| from + f64::from(index) * step))
            };
        let to = number(to).filter(|&to| to >= from)?;
        let values = (0..=MAX_POINTS as i32).map(|index| rounded(next(index)));
        Some(values.take_while(|&value| value <= to).map(Some).collect())
    };
    read().unwrap_or_else(|| vec![None])
}

/// Rounds to twelve digits after the point, so that ten steps of 0.1 add up to 1.
fn rounded(value: f64) -> f64 {
    const DIGITS: f64 = 1e12;
    if value.abs() < 1e3 { (value * DIGITS).round() / DIGITS } else { value }
}

fn number(text: &str) -> Option<f64> {
    text.parse().ok().filter(|value: &f64| value.is_finite())
}

/// All combinations of the values of several parameters.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Grid(BTreeMap<String, Values>);

impl Grid {
    /// Returns the grid with the parameter `name` ranging over `values`.
    #[must_use]
    pub fn with(mut self, name: &str, values: Values) -> Self {
        self.0.insert(name.into(), values);
        self
    }

    /// All combinations of the parameters' values, or `None` if there are more than ten thousand.
    /// The alphabetically last parameter varies fastest.
    #[must_use]
    pub fn points(&self) -> Option<Vec<Point>> {
        let mut points = vec![Point::default()];
        for (name, values) in &self.0 {
            if points.len().checked_mul(values.0.len())? > MAX_POINTS {
                return None;
            }
            let at_each =
                |point: Point| values.0.iter().map(move |&value| point.clone().with(name, value));
            points = points.into_iter().flat_map(at_each).collect();
        }
        Some(points)
    }

    /// The names of the parameters that have several values.
    pub fn varied(&self) -> impl Iterator<Item = &str> {
        let several = self.0.iter().filter(|(_, values)| values.0.len() > 1);
        several.map(|(name, _)| &name[..])
    }

    /// The values of each parameter.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Values)> {
        self.0.iter().map(|(name, values)| (&name[..], values))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_lists_and_ranges() {
        for (text, values) in [
            ("5", &[5.0][..]),
            ("1,2,4", &[1.0, 2.0, 4.0]),
            ("2..5", &[2.0, 3.0, 4.0, 5.0]),
            ("0..0.3+0.1", &[0.0, 0.1, 0.2, 0.3]),
            ("100..20000x10", &[100.0, 1000.0, 10_000.0]),
            ("1,3..4,0.5", &[1.0, 3.0, 4.0, 0.5]),
            ("4,3..5,4", &[4.0, 3.0, 5.0]),
        ] {
            assert_eq!(text.parse(), Ok(Values(values.to_vec())), "{text}");
        }
        for wrong in
            ["", ",", "a", "1,", "5..2", "1..2+0", "1..9x1", "0..9x2", "1..", "NaN", "0..1e9"]
        {
            assert!(wrong.parse::<Values>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_grid_has_all_combinations_and_a_limit() {
        let values = |text: &str| text.parse::<Values>().expect("values");
        let grid = Grid::default().with("b", values("1,2")).with("a", values("7,8,9"));
        let points: Vec<_> = grid.points().expect("six points");
        let shown: Vec<_> = points.iter().map(Point::to_string).collect();
        assert_eq!(shown, ["a 7, b 1", "a 7, b 2", "a 8, b 1", "a 8, b 2", "a 9, b 1", "a 9, b 2"]);
        assert_eq!(grid.varied().collect::<Vec<_>>(), ["a", "b"]);
        assert_eq!(grid.with("c", values("1..9999")).points(), None);
    }

    #[test]
    fn a_parameter_has_bounds() {
        let nodes = Parameter::whole("nodes", "", 100, (2, 1000));
        assert!(nodes.allows(2.0) && nodes.allows(1000.0));
        assert!(![1.0, 2.5, 1001.0, f64::NAN].into_iter().any(|value| nodes.allows(value)));
        assert!(Parameter::share("side", "", 0.0).allows(1.0 / 3.0));
    }

    #[test]
    fn a_value_that_would_be_rounded_is_refused() {
        let loss = Parameter::probability("loss", "", 0.0);
        let Values(fine) = "0..0.008+0.000001,0..1+0.001,0.123456".parse().expect("values");
        assert!(fine.into_iter().all(|value| loss.allows(value)));
        assert!(![0.123_456_7, 1e-7, 1.0 / 3.0].into_iter().any(|value| loss.allows(value)));
        assert_eq!(loss.kind(), "a multiple of 0.000001");
    }
}

//! Plots for papers, in SVG: curves with bands, points with error bars, histograms.
//!
//! The plots are made for print, with a light background and generic fonts. Each series has its own
//! dashes and markers, so it is recognisable in black and white. The SVG contains no script.

mod axis;
mod draw;

use crate::experiments::Tally;
pub use axis::Scale;

/// The maximum number of series in a plot.
pub const MOST_SERIES: usize = 6;

/// A plot.
#[derive(Clone, PartialEq, Debug)]
pub struct Plot {
    /// The title. Long ones are broken into lines.
    pub title: String,
    /// The line below the title.
    pub subtitle: String,
    /// The horizontal axis.
    pub x: Axis,
    /// The vertical axis.
    pub y: Axis,
    /// The series, in the order of drawing. A legend is drawn if there is more than one.
    pub series: Vec<Series>,
}

/// An axis.
#[derive(Clone, PartialEq, Debug)]
pub struct Axis {
    /// The label of the axis.
    pub label: String,
    /// The unit of the values; may be empty.
    pub unit: String,
    /// The scale of the axis. A logarithmic scale leaves out values that are not above 0.
    pub scale: Scale,
    /// Values that the range of the axis must cover, whatever the data.
    pub includes: Vec<f64>,
}

impl Axis {
    /// An axis with a linear scale.
    #[must_use]
    pub fn linear(label: impl Into<String>, unit: impl Into<String>) -> Self {
        let (label, unit) = (label.into(), unit.into());
        Self { label, unit, scale: Scale::Linear, includes: Vec::new() }
    }

    /// Returns the axis, extended to include these values whatever the data.
    #[must_use]
    pub fn including(mut self, values: impl IntoIterator<Item = f64>) -> Self {
        self.includes.extend(values);
        self
    }

    /// Returns the axis with this scale.
    #[must_use]
    pub fn scaled(mut self, scale: Scale) -> Self {
        self.scale = scale;
        self
    }
}

/// A series of values.
#[derive(Clone, PartialEq, Debug)]
pub struct Series {
    /// The name of the series in the legend.
    pub name: String,
    /// The data, and how they are drawn.
    pub shape: Shape,
}

/// The shape of a series.
#[derive(Clone, PartialEq, Debug)]
pub enum Shape {
    /// A line through the `middle` values, and a band from `low` to `high`.
    Curve(Vec<DataPoint>),
    /// Markers at the `middle` values, with error bars from `low` to `high` and a thin connecting
    /// line.
    Marks(Vec<DataPoint>),
    /// The bars of a histogram.
    Bars(Vec<Bar>),
}

/// A point in a plot, with its uncertainty.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct DataPoint {
    /// The value on the horizontal axis.
    pub x: f64,
    /// The value on the vertical axis.
    pub middle: f64,
    /// The lower end of the band or error bar.
    pub low: f64,
    /// The upper end of the band or error bar.
    pub high: f64,
}

/// A bar of a histogram.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Bar {
    /// The left edge of the bar.
    pub from: f64,
    /// The right edge of the bar.
    pub to: f64,
    /// The height of the bar.
    pub height: f64,
}

/// The maximum number of bars of a histogram. More would be too thin on a page.
const MAX_BARS: usize = 48;

/// Builds the bars of a histogram. A bar's height is the fraction of all values that fall into it.
/// If the values are integers within a small range, each integer gets its own bar. Otherwise, the
/// bars' width is a round number.
#[must_use]
pub fn bars(tally: &Tally) -> Vec<Bar> {
    let Some((least, greatest)) = tally.ends() else { return Vec::new() };
    let are_whole = tally.iter().all(|(value, _)| value.fract() == 0.0);
    let (width, begin) = if are_whole && greatest - least < MAX_BARS as f64 {
        (1.0, least - 0.5)
    } else {
        let target_count = libm::sqrt(tally.total() as f64).clamp(8.0, MAX_BARS as f64 / 2.0);
        let width = match axis::round_step((greatest - least) / target_count) {
            width if width > 0.0 => width,
            _ => 1.0,
        };
        (width, (least / width).floor() * width)
    };
    let count = ((greatest - begin) / width).floor() as usize + 1;
    let mut heights = vec![0; count];
    for (value, times) in tally.iter() {
        // Rounding errors must not move a value at the left end of a bar into the bar before.
        heights[(((value - begin) / width + 1e-9) as usize).min(count - 1)] += times;
    }
    let bar = |(index, &times): (usize, &u64)| Bar {
        from: begin + index as f64 * width,
        to: begin + (index + 1) as f64 * width,
        height: times as f64 / tally.total() as f64,
    };
    heights.iter().enumerate().map(bar).collect()
}

#[cfg(test)]
mod tests;

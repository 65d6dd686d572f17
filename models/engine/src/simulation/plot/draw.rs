//! Renders a plot as SVG.

use std::fmt::Write as _;

use super::axis::Ruler;
use super::{Axis, Bar, DataPoint, MOST_SERIES, Plot, Series, Shape};
use crate::markup::escape;

const WIDTH: f64 = 480.0;
const HEIGHT: f64 = 300.0;
const LEFT: f64 = 78.0;
const TOP: f64 = 58.0;
const RIGHT: f64 = 24.0;
const BOTTOM: f64 = 58.0;

/// The mean width of a letter in normal text, and in the title. The values are for DejaVu Sans, a
/// wide font that many systems use for `sans-serif`.
const LETTER: f64 = 7.1;
const TITLE_LETTER: f64 = 9.1;

/// The distance between two lines of the title.
const LINE: f64 = 20.0;

/// The look of a series. Colour, dashes and marker each suffice to tell it from the other series.
struct Style {
    colour: &'static str,
    dashes: &'static str,
    /// The SVG path of the marker, centred on the origin.
    mark: &'static str,
}

/// The colours of Okabe and Ito (2008), which are distinct for colour-blind readers, too. The
/// darkest come first.
const STYLES: [Style; MOST_SERIES] = [
    Style {
        colour: "#000000",
        dashes: "none",
        mark: "M-3.5 0a3.5 3.5 0 1 0 7 0a3.5 3.5 0 1 0 -7 0z",
    },
    Style { colour: "#0072b2", dashes: "8 3", mark: "M-3.2 -3.2h6.4v6.4h-6.4z" },
    Style { colour: "#d55e00", dashes: "2 3", mark: "M0 -4.4l4.2 7.4h-8.4z" },
    Style { colour: "#009e73", dashes: "9 3 2 3", mark: "M0 -4.8l4.4 4.8l-4.4 4.8l-4.4 -4.8z" },
    Style { colour: "#cc79a7", dashes: "14 4", mark: "M0 4.4l4.2 -7.4h-8.4z" },
    Style {
        colour: "#e69f00",
        dashes: "5 2 1 2 1 2",
        mark: "M-4 -1.3h2.7v-2.7h2.6v2.7h2.7v2.6h-2.7v2.7h-2.6v-2.7h-2.7z",
    },
];

impl Plot {
    /// The plot as an SVG document, with the first [`MOST_SERIES`] series.
    #[must_use]
    pub fn svg(&self) -> String {
        let series = &self.series[..self.series.len().min(MOST_SERIES)];
        // Inset the axis, so that the first and last markers stay inside the frame.
        let inset = if series.iter().any(Series::has_marks) { 14.0 } else { 0.0 };
        let across = (LEFT + inset, LEFT + WIDTH - inset);
        let x = self.x.ruler(series.iter().flat_map(Series::across), across);
        let y = self.y.ruler(series.iter().flat_map(Series::upwards), (TOP + HEIGHT, TOP));
        let mut drawing = Drawing { svg: String::new(), x, y };
        drawing.open(&self.title, &self.subtitle, legend_width(series));
        drawing.grid();
        for (series, style) in series.iter().zip(&STYLES) {
            drawing.series(series, style);
        }
        drawing.frame(&self.x, &self.y);
        if series.len() > 1 {
            drawing.legend(series);
        }
        drawing.svg.push_str("</svg>\n");
        drawing.svg
    }
}

impl Axis {
    fn ruler(&self, values: impl Iterator<Item = f64>, coordinates: (f64, f64)) -> Ruler {
        Ruler::new(self.scale, values.chain(self.includes.iter().copied()), coordinates)
    }

    fn caption(&self) -> String {
        let Self { label, unit, .. } = self;
        if unit.is_empty() || unit == label { label.clone() } else { format!("{label} ({unit})") }
    }
}

impl Series {
    fn has_marks(&self) -> bool {
        matches!(self.shape, Shape::Marks(_))
    }

    /// The values that the horizontal axis must include.
    fn across(&self) -> Vec<f64> {
        match &self.shape {
            Shape::Curve(data) | Shape::Marks(data) => data.iter().map(|point| point.x).collect(),
            Shape::Bars(bars) => bars.iter().flat_map(|bar| [bar.from, bar.to]).collect(),
        }
    }

    /// The values that the vertical axis must include.
    fn upwards(&self) -> Vec<f64> {
        match &self.shape {
            Shape::Curve(data) | Shape::Marks(data) => {
                data.iter().flat_map(|point| [point.low, point.middle, point.high]).collect()
            }
            // Some room above the highest bar.
            Shape::Bars(bars) => bars.iter().map(|bar| 1.04 * bar.height).chain([0.0]).collect(),
        }
    }
}

/// The width of the legend.
fn legend_width(series: &[Series]) -> f64 {
    let letters = series.iter().map(|series| series.name.chars().count()).max().unwrap_or(0);
    if series.len() > 1 { 52.0 + LETTER * letters as f64 } else { 0.0 }
}

/// Breaks a text at spaces into lines of at most this width. A longer word has a line of its own.
fn lines(text: &str, width: f64, letter: f64) -> Vec<String> {
    let most = (width / letter) as usize;
    let mut lines: Vec<String> = Vec::new();
    for word in text.split(' ') {
        match lines.last_mut() {
            Some(line) if line.chars().count() + 1 + word.chars().count() <= most => {
                line.push(' ');
                line.push_str(word);
            }
            _ => lines.push(word.into()),
        }
    }
    lines
}

struct Drawing {
    svg: String,
    x: Ruler,
    y: Ruler,
}

impl Drawing {
    fn open(&mut self, title: &str, subtitle: &str, legend: f64) {
        let titles = lines(title, WIDTH + legend, TITLE_LETTER);
        let subtitles = lines(subtitle, WIDTH + legend, LETTER);
        // The layout has room for one title line and one subtitle line. Further lines extend the
        // drawing upwards.
        let above = LINE * (titles.len() + subtitles.len() - 2) as f64;
        let width = (LEFT + WIDTH + RIGHT + legend).ceil();
        let (top, height) = (0.0 - above, TOP + HEIGHT + BOTTOM + above);
        let _ = write!(
            self.svg,
            "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 {top} {width} {height}' \
             width='{width}' height='{height}' font-family='sans-serif' font-size='13' \
             fill='#000' role='img'><title>{}: {}</title>\
             <rect y='{top}' width='{width}' height='{height}' fill='#fff'/>",
            escape(title),
            escape(subtitle),
        );
        let bold = " font-size='15' font-weight='bold'";
        let titles = titles.iter().map(|line| (line, bold));
        let all = titles.chain(subtitles.iter().map(|line| (line, "")));
        let mut y = top + 24.0;
        for (line, style) in all {
            let _ = write!(self.svg, "<text x='{LEFT}' y='{y}'{style}>{}</text>", escape(line));
            y += LINE;
        }
        self.svg.push('\n');
    }

    /// Grid lines at the ticks, behind all else.
    fn grid(&mut self) {
        let (right, bottom) = (LEFT + WIDTH, TOP + HEIGHT);
        for (x, _) in self.x.marks() {
            let _ = write!(self.svg, "<path d='M{x} {TOP}V{bottom}' stroke='#ddd'/>");
        }
        for (y, _) in self.y.marks() {
            let _ = write!(self.svg, "<path d='M{LEFT} {y}H{right}' stroke='#ddd'/>");
        }
        self.svg.push('\n');
    }

    /// The frame, the ticks with their numbers, and the labels of the axes.
    fn frame(&mut self, x_axis: &Axis, y_axis: &Axis) {
        let bottom = TOP + HEIGHT;
        let _ = write!(
            self.svg,
            "<rect x='{LEFT}' y='{TOP}' width='{WIDTH}' height='{HEIGHT}' fill='none' \
             stroke='#000'/>"
        );
        for (x, text) in self.x.marks() {
            let _ = write!(
                self.svg,
                "<path d='M{x} {bottom}v5' stroke='#000'/>\
                 <text x='{x}' y='{}' text-anchor='middle'>{text}</text>",
                bottom + 19.0,
            );
        }
        for (y, text) in self.y.marks() {
            let _ = write!(
                self.svg,
                "<path d='M{LEFT} {y}h-5' stroke='#000'/>\
                 <text x='{}' y='{}' text-anchor='end'>{text}</text>",
                LEFT - 9.0,
                y + 4.5,
            );
        }
        let (middle, centre) = (LEFT + WIDTH / 2.0, TOP + HEIGHT / 2.0);
        let _ = writeln!(
            self.svg,
            "<text x='{middle}' y='{}' text-anchor='middle'>{}</text>\
             <text transform='translate(18 {centre})rotate(-90)' text-anchor='middle'>{}</text>",
            bottom + 44.0,
            escape(&x_axis.caption()),
            escape(&y_axis.caption()),
        );
    }

    fn series(&mut self, series: &Series, style: &Style) {
        let _ = write!(self.svg, "<g><title>{}</title>", escape(&series.name));
        match &series.shape {
            Shape::Curve(data) => {
                self.band(data, style);
                self.line(data, style, 1.8);
            }
            Shape::Marks(data) => {
                self.line(data, style, 1.0);
                data.iter().for_each(|point| self.mark(point, style));
            }
            Shape::Bars(bars) => bars.iter().for_each(|bar| self.bar(bar)),
        }
        self.svg.push_str("</g>\n");
    }

    /// Draws the band of a curve, as a polygon along the low values and back along the high values.
    fn band(&mut self, data: &[DataPoint], style: &Style) {
        let ahead = data.iter().map(|point| (point.x, point.low));
        let back = data.iter().rev().map(|point| (point.x, point.high));
        let points = self.points(ahead.chain(back));
        let _ = write!(
            self.svg,
            "<polygon points='{points}' fill='{0}' fill-opacity='0.13' stroke='{0}' \
             stroke-opacity='0.45' stroke-width='0.6'/>",
            style.colour
        );
    }

    fn line(&mut self, data: &[DataPoint], style: &Style, width: f64) {
        let points = self.points(data.iter().map(|point| (point.x, point.middle)));
        let Style { colour, dashes, .. } = style;
        let _ = write!(
            self.svg,
            "<polyline points='{points}' fill='none' stroke='{colour}' stroke-width='{width}' \
             stroke-dasharray='{dashes}' stroke-linejoin='round'/>"
        );
    }

    fn mark(&mut self, point: &DataPoint, style: &Style) {
        let coordinates = (self.x.coordinate(point.x), self.y.coordinate(point.middle));
        let (Some(x), Some(y)) = coordinates else { return };
        let colour = style.colour;
        if let (Some(low), Some(high)) =
            (self.y.coordinate(point.low), self.y.coordinate(point.high))
        {
            let (left, right) = (x - 4.0, x + 4.0);
            let _ = write!(
                self.svg,
                "<path d='M{left} {low}H{right}M{left} {high}H{right}M{x} {low}V{high}' \
                 stroke='{colour}'/>"
            );
        }
        let _ = write!(
            self.svg,
            "<path transform='translate({x} {y})' d='{}' fill='{colour}' stroke='#fff' \
             stroke-width='0.8'/>",
            style.mark
        );
    }

    fn bar(&mut self, bar: &Bar) {
        let ends = (self.x.coordinate(bar.from), self.x.coordinate(bar.to));
        let heights = (self.y.coordinate(bar.height), self.y.coordinate(self.y.from()));
        let ((Some(left), Some(right)), (Some(top), Some(bottom))) = (ends, heights) else {
            return;
        };
        if bar.height > 0.0 {
            let _ = write!(
                self.svg,
                "<path d='M{left} {bottom}V{top}H{right}V{bottom}z' fill='#c9d3dc' stroke='#000' \
                 stroke-width='0.8'/>"
            );
        }
    }

    fn legend(&mut self, series: &[Series]) {
        let left = LEFT + WIDTH + 16.0;
        for (index, (series, style)) in series.iter().zip(&STYLES).enumerate() {
            let y = TOP + 10.0 + 20.0 * index as f64;
            let Style { colour, dashes, mark } = style;
            let _ = write!(
                self.svg,
                "<path d='M{left} {y}h30' stroke='{colour}' stroke-width='1.8' \
                 stroke-dasharray='{dashes}'/>"
            );
            if matches!(series.shape, Shape::Marks(_)) {
                let middle = left + 15.0;
                let _ = write!(
                    self.svg,
                    "<path transform='translate({middle} {y})' d='{mark}' fill='{colour}'/>"
                );
            }
            let _ = writeln!(
                self.svg,
                "<text x='{}' y='{}'>{}</text>",
                left + 37.0,
                y + 4.5,
                escape(&series.name),
            );
        }
    }

    fn points(&self, points: impl Iterator<Item = (f64, f64)>) -> String {
        let coordinates =
            points.filter_map(|(x, y)| Some((self.x.coordinate(x)?, self.y.coordinate(y)?)));
        let texts: Vec<_> = coordinates.map(|(x, y)| format!("{x},{y}")).collect();
        texts.join(" ")
    }
}

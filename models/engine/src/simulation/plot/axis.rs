//! The axes of a plot: maps values to coordinates, and chooses and labels the tick marks.

/// The scale of an axis.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Scale {
    /// Equal distances stand for equal differences.
    Linear,
    /// Equal distances stand for equal ratios.
    Logarithmic,
}

/// Maps the values of an axis to coordinates of the drawing.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Ruler {
    scale: Scale,
    from: f64,
    to: f64,
    /// The coordinates of the values `from` and `to`.
    coordinates: (f64, f64),
    /// The tick values and their labels.
    ticks: Vec<(f64, String)>,
}

/// The approximate number of ticks of an axis.
const MARKS: f64 = 6.0;

impl Ruler {
    /// Creates a ruler whose range covers all `values`, and which spans the two `coordinates`.
    pub(super) fn new(
        scale: Scale,
        values: impl IntoIterator<Item = f64>,
        coordinates: (f64, f64),
    ) -> Self {
        let is_possible =
            |value: &f64| value.is_finite() && (scale == Scale::Linear || *value > 0.0);
        let values: Vec<f64> = values.into_iter().filter(is_possible).collect();
        let ends = values.iter().fold(None, |ends: Option<(f64, f64)>, &value| {
            Some(ends.map_or((value, value), |(from, to)| (from.min(value), to.max(value))))
        });
        let (from, to) = ends.unwrap_or((1.0, 2.0));
        // If all values are integers, put ticks only at integers.
        let are_whole = to > from && values.iter().all(|value| value.fract() == 0.0);
        match scale {
            Scale::Linear => Self::linear(from, to, if are_whole { 1.0 } else { 0.0 }, coordinates),
            Scale::Logarithmic => Self::logarithmic(from, to, coordinates),
        }
    }

    fn linear(from: f64, to: f64, least_step: f64, coordinates: (f64, f64)) -> Self {
        let (from, to) = if to > from { (from, to) } else { (from - 0.5, to + 0.5) };
        let step = round_step((to - from) / MARKS).max(least_step);
        // Rounding errors must not add a tick.
        let (first, last) = ((from / step + 1e-9).floor() as i64, (to / step - 1e-9).ceil() as i64);
        let digits = (-libm::log10(step) - 1e-9).ceil().max(0.0) as usize;
        let ticks = (first..=last).map(|number| {
            let value = number as f64 * step;
            (value, with_digits(value, digits))
        });
        let (from, to) = (first as f64 * step, last as f64 * step);
        Self { scale: Scale::Linear, from, to, coordinates, ticks: ticks.collect() }
    }

    fn logarithmic(from: f64, to: f64, coordinates: (f64, f64)) -> Self {
        let decade = |value: f64| libm::pow(10.0, value);
        let (first, last) = (libm::log10(from).floor(), (libm::log10(to) - 1e-9).ceil());
        let last = last.max(first + 1.0);
        let within_decade: &[f64] = if last - first > 2.0 { &[1.0] } else { &[1.0, 2.0, 5.0] };
        let mut ticks = Vec::new();
        for power in first as i32..=last as i32 {
            for &part in within_decade {
                let value = part * decade(power.into());
                if value <= decade(last) * 1.000_001 {
                    ticks.push((value, of_decade(part, power)));
                }
            }
        }
        let (from, to) = (decade(first), decade(last));
        Self { scale: Scale::Logarithmic, from, to, coordinates, ticks }
    }

    /// The coordinate of a value; `None` if it has none on this scale.
    pub(super) fn coordinate(&self, value: f64) -> Option<f64> {
        let share = match self.scale {
            Scale::Linear => (value - self.from) / (self.to - self.from),
            Scale::Logarithmic => libm::log(value / self.from) / libm::log(self.to / self.from),
        };
        let (begin, end) = self.coordinates;
        let position = begin + share.clamp(0.0, 1.0) * (end - begin);
        // Round to a tenth of a pixel, since finer differences are invisible.
        share.is_finite().then(|| (position * 10.0).round() / 10.0)
    }

    /// The coordinates of the ticks, and their labels.
    pub(super) fn marks(&self) -> impl Iterator<Item = (f64, &str)> {
        self.ticks.iter().filter_map(|(value, text)| Some((self.coordinate(*value)?, &text[..])))
    }

    /// The value at the start of the axis.
    pub(super) fn from(&self) -> f64 {
        self.from
    }
}

/// Rounds `least` up to 1, 2 or 5 times a power of ten. Returns 0 if `least` is not positive.
pub(super) fn round_step(least: f64) -> f64 {
    if least.is_nan() || least <= 0.0 {
        return 0.0;
    }
    let power = libm::pow(10.0, (libm::log10(least) + 1e-9).floor());
    let steps = [1.0, 2.0, 5.0, 10.0].map(|part| part * power);
    steps.into_iter().find(|&step| step >= least * (1.0 - 1e-9)).unwrap_or(10.0 * power)
}

/// A number with `digits` digits after the point, and commas between thousands.
fn with_digits(value: f64, digits: usize) -> String {
    let text = format!("{:.digits$}", value.abs());
    let (whole, rest) = text.split_at(text.find('.').unwrap_or(text.len()));
    let mut grouped = String::new();
    for (index, digit) in whole.chars().enumerate() {
        if index > 0 && (whole.len() - index).is_multiple_of(3) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    let is_zero = text.chars().all(|c| c == '0' || c == '.');
    let sign = if value < 0.0 && !is_zero { "−" } else { "" };
    format!("{sign}{grouped}{rest}")
}

/// Formats `part * 10^power` as the label of a tick.
fn of_decade(part: f64, power: i32) -> String {
    match power {
        -3..=5 => with_digits(part * libm::pow(10.0, power.into()), (-power).max(0) as usize),
        _ if part == 1.0 => format!("10{}", raised(power)),
        _ => format!("{part}·10{}", raised(power)),
    }
}

/// A number in superscript digits.
fn raised(number: i32) -> String {
    const DIGITS: [char; 10] = ['⁰', '¹', '²', '³', '⁴', '⁵', '⁶', '⁷', '⁸', '⁹'];
    let raise = |c: char| c.to_digit(10).map_or('⁻', |digit| DIGITS[digit as usize]);
    number.to_string().chars().map(raise).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn marks(scale: Scale, from: f64, to: f64) -> Vec<String> {
        let ruler = Ruler::new(scale, [from, to], (0.0, 100.0));
        ruler.ticks.into_iter().map(|(_, text)| text).collect()
    }

    #[test]
    fn marks_are_round_numbers() {
        assert_eq!(marks(Scale::Linear, 0.0, 1.0), ["0", "1"]);
        let tenths = ["0.0", "0.2", "0.4", "0.6", "0.8", "1.0"];
        assert_eq!(marks(Scale::Linear, 0.01, 1.0), tenths);
        assert_eq!(marks(Scale::Linear, 0.0, 18.0), ["0", "5", "10", "15", "20"]);
        assert_eq!(marks(Scale::Linear, -3.0, 3.0), ["−3", "−2", "−1", "0", "1", "2", "3"]);
        assert_eq!(
            marks(Scale::Linear, 7.0, 7.0),
            ["6.4", "6.6", "6.8", "7.0", "7.2", "7.4", "7.6"]
        );
        let decades = ["100", "1,000", "10,000", "100,000", "10⁶"];
        assert_eq!(marks(Scale::Logarithmic, 100.0, 1e6), decades);
        let fine = ["0.010", "0.02", "0.05", "0.1", "0.2", "0.5", "1"];
        assert_eq!(marks(Scale::Logarithmic, 0.02, 1.0).len(), fine.len());
    }

    #[test]
    fn values_have_coordinates_between_the_ends() {
        let linear = Ruler::new(Scale::Linear, [0.0, 10.0], (50.0, 150.0));
        assert_eq!(
            [0.0, 5.0, 10.0, 99.0].map(|value| linear.coordinate(value)),
            [Some(50.0), Some(100.0), Some(150.0), Some(150.0)]
        );
        let upwards = Ruler::new(Scale::Logarithmic, [1.0, 100.0], (200.0, 0.0));
        assert_eq!(upwards.coordinate(10.0), Some(100.0));
        assert_eq!((upwards.coordinate(-1.0), linear.coordinate(f64::NAN)), (None, None));
    }

    #[test]
    fn an_axis_without_values_has_marks() {
        for scale in [Scale::Linear, Scale::Logarithmic] {
            let ruler = Ruler::new(scale, [f64::NAN], (0.0, 1.0));
            assert!(ruler.ticks.len() > 1 && ruler.ticks.len() < 20);
        }
    }
}

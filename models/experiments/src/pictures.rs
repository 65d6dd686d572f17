//! Plots the results of a *sweep*, which runs an experiment at many *points* (combinations of
//! parameter values). A *figure* is a single number per run, an *event* is a yes or no per run, and
//! a *curve* has a number for each step of a run.

use rumormill_engine::experiments::{Kind, Measure, PointResults, Results, Summary, Tally};
use rumormill_engine::plot::{Axis, DataPoint, MOST_SERIES, Plot, Scale, Series, Shape, bars};

use crate::find;

/// A plot with a name for its file.
#[derive(Clone, PartialEq, Debug)]
pub struct Picture {
    /// The name of the plotted measure, for use as a file name.
    pub name: String,
    /// The plot.
    pub plot: Plot,
}

/// Builds the plots of a parameter sweep. If the sweep has too many points for one plot, only the
/// first ones are shown.
///
/// - A curve is drawn with a band that contains 90 % of the runs. The theoretical curve is added if
///   there is one and the plot has room.
/// - A scalar measure is plotted against the varied parameter, with 95 % confidence intervals. If
///   no parameter varies, it is drawn as a histogram.
/// - A histogram combines the values of all runs.
#[must_use]
pub fn pictures(results: &Results) -> Vec<Picture> {
    let pictures = results.header.measures.iter().filter_map(|measure| {
        let plot = match &measure.kind {
            Kind::Curve { along } => curve(results, measure, along),
            Kind::Histogram => histogram(results, measure, |at| {
                at.record.histogram(&measure.name).cloned().unwrap_or_default()
            }),
            Kind::Figure | Kind::Event if results.header.parameters.varied().next().is_some() => {
                along_a_parameter(results, measure)
            }
            Kind::Figure => histogram(results, measure, |at| at.record.values(&measure.name)),
            Kind::Event => None,
        };
        plot.map(|plot| Picture { name: measure.name.clone(), plot })
    });
    pictures.collect()
}

fn curve(results: &Results, measure: &Measure, along: &str) -> Option<Plot> {
    let series = results.points.iter().take(MOST_SERIES).map(|at| {
        let points = at.record.curve(&measure.name).iter().zip(0..);
        let data = points.filter_map(|(tally, index)| {
            let summary = Summary::of(tally, &measure.kind)?;
            let (low, high) = (summary.low, summary.high);
            Some(DataPoint { x: f64::from(index), middle: summary.mean, low, high })
        });
        let name = match varied(results, at, None) {
            name if name.is_empty() => "measured".into(),
            name => name,
        };
        Series { name, shape: Shape::Curve(data.collect()) }
    });
    let mut series: Vec<_> = series.collect();
    // Add the theory's curves only if the plot can hold one for each measured curve.
    if results.points.len() * 2 <= MOST_SERIES {
        series.extend(results.points.iter().filter_map(|at| theory(results, at, measure)));
    }
    let x = Axis::linear(along, "").including([0.0]);
    let about = format!("{} (mean, and 90 % of the runs)", measure.about);
    let about = note_omitted(about, results.points.len());
    plot(results, about, x, vertical_axis(measure), series)
}

/// The theoretical curve, over the same range as the measured one.
fn theory(results: &Results, at: &PointResults, measure: &Measure) -> Option<Series> {
    let experiment = find(&results.header.experiment).ok()?.at(&at.point).ok()?;
    let last = at.record.curve(&measure.name).len().checked_sub(1)?;
    let theory = experiment.theory(&measure.name, last as u32)?;
    let data = (0..).map(f64::from).zip(theory.values);
    let data = data.map(|(x, value)| DataPoint { x, middle: value, low: value, high: value });
    let name = [varied(results, at, None), theory.name.into()];
    let name = name.into_iter().filter(|part: &String| !part.is_empty()).collect::<Vec<_>>();
    Some(Series { name: name.join(", "), shape: Shape::Curve(data.collect()) })
}

fn histogram(
    results: &Results,
    measure: &Measure,
    tally: impl Fn(&PointResults) -> Tally,
) -> Option<Plot> {
    let shapes = results.points.iter().map(|at| (at, bars(&tally(at))));
    let mut shapes: Vec<_> = shapes.filter(|(_, bars)| !bars.is_empty()).collect();
    let about = note_omitted(measure.about.clone(), shapes.len());
    shapes.truncate(MOST_SERIES);
    // Bars of several series would hide each other.
    let series: Vec<_> = match &shapes[..] {
        [(at, bars)] => {
            let name = varied(results, at, None);
            vec![Series { name, shape: Shape::Bars(bars.clone()) }]
        }
        several => several
            .iter()
            .map(|(at, bars)| {
                let data = bars.iter().map(|bar| {
                    let (x, height) = (f64::midpoint(bar.from, bar.to), bar.height);
                    DataPoint { x, middle: height, low: height, high: height }
                });
                Series { name: varied(results, at, None), shape: Shape::Marks(data.collect()) }
            })
            .collect(),
    };
    let x = Axis::linear(&measure.name, &measure.unit);
    let of = if measure.kind == Kind::Histogram { "share of all" } else { "share of the runs" };
    plot(results, about, x, Axis::linear(of, "").including([0.0]), series)
}

/// Plots a figure against the parameter with the most values, with one series for each combination
/// of the other parameters.
fn along_a_parameter(results: &Results, measure: &Measure) -> Option<Plot> {
    let along = results.header.parameters.varied().max_by_key(|name| value_count(results, name))?;
    let mut series: Vec<Series> = Vec::new();
    for at in &results.points {
        let (Some(x), Some(summary)) = (at.point.get(along), results.summary(at, measure)) else {
            continue;
        };
        let (low, high) = summary.interval.unwrap_or((summary.mean, summary.mean));
        let (data_point, name) =
            (DataPoint { x, middle: summary.mean, low, high }, varied(results, at, Some(along)));
        match series.iter_mut().find(|series| series.name == name) {
            Some(Series { shape: Shape::Marks(data), .. }) => data.push(data_point),
            _ => series.push(Series { name, shape: Shape::Marks(vec![data_point]) }),
        }
    }
    let about = format!("{} (mean, and its 95 % interval)", measure.about);
    let about = note_omitted(about, series.len());
    series.truncate(MOST_SERIES);
    let x = Axis::linear(along, "").scaled(scale(results, along));
    plot(results, about, x, vertical_axis(measure), series)
}

/// Notes in the subtitle if not all series fit into the plot.
fn note_omitted(about: String, series: usize) -> String {
    if series <= MOST_SERIES {
        about
    } else {
        format!("{about}; the first {MOST_SERIES} of {series}")
    }
}

/// The number of values of a parameter.
fn value_count(results: &Results, name: &str) -> usize {
    let mut parameters = results.header.parameters.iter();
    parameters.find(|(known, _)| *known == name).map_or(0, |(_, values)| values.as_slice().len())
}

/// Chooses the axis scale for a parameter. The scale is logarithmic if the parameter's values are
/// all positive and span a factor of at least 10.
fn scale(results: &Results, name: &str) -> Scale {
    let values: Tally = results.points.iter().filter_map(|at| at.point.get(name)).collect();
    match values.ends() {
        Some((least, greatest)) if least > 0.0 && greatest / least >= 10.0 => Scale::Logarithmic,
        _ => Scale::Linear,
    }
}

/// The vertical axis. For curves of shares and for events it goes from 0 to 1.
fn vertical_axis(measure: &Measure) -> Axis {
    let is_share = measure.unit == "share" && matches!(measure.kind, Kind::Curve { .. });
    match measure.kind {
        Kind::Event => Axis::linear(&measure.name, "share of the runs").including([0.0, 1.0]),
        _ if is_share => Axis::linear(&measure.name, &measure.unit).including([0.0, 1.0]),
        _ => Axis::linear(&measure.name, &measure.unit),
    }
}

/// Builds a series label such as `fanout 2, nodes 1000` for the point `at`. The label names only
/// parameters that vary in the sweep. It omits `but`, the parameter on the horizontal axis.
fn varied(results: &Results, at: &PointResults, but: Option<&str>) -> String {
    let names = results.header.parameters.varied().filter(|name| Some(*name) != but);
    let texts = names.filter_map(|name| Some(format!("{name} {}", at.point.get(name)?)));
    texts.collect::<Vec<_>>().join(", ")
}

/// The plot, unless it is empty.
fn plot(
    results: &Results,
    subtitle: String,
    x: Axis,
    y: Axis,
    series: Vec<Series>,
) -> Option<Plot> {
    let title = title(results);
    (!series.is_empty()).then_some(Plot { title, subtitle, x, y, series })
}

/// The title of a plot: the experiment's name, followed by its fixed parameters. Parameters with
/// the value 0 are omitted.
fn title(results: &Results) -> String {
    let mut title = results.header.experiment.clone();
    for (name, values) in results.header.parameters.iter() {
        if let &[value] = values.as_slice()
            && value != 0.0
        {
            title += &format!(", {name} {value}");
        }
    }
    title
}

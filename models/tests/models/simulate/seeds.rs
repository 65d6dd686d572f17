//! A seed always gives the same figures, so that an old sweep can be continued.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;

use rumormill_engine::experiments::{Shard, Values};
use rumormill_experiments::find;

/// An experiment, some of its parameters, a figure, and its values in the first three runs.
type Known = (&'static str, &'static [(&'static str, f64)], &'static str, [f64; 3]);

const LOSS: (&str, f64) = ("loss", 0.2);

const KNOWN: [Known; 10] = [
    (
        "push-pull",
        &[LOSS, ("crashed", 5.0)],
        "messages",
        [7.666666666666667, 7.711111111111111, 8.777777777777779],
    ),
    ("pull", &[LOSS], "messages", [18.22, 14.2, 14.26]),
    ("push-clocks", &[LOSS], "all", [10.6533, 7.1684, 9.18]),
    ("infect-and-die", &[LOSS, ("fanout", 3.0)], "messages", [2.34, 2.58, 2.4]),
    ("infect-and-die-binomial", &[LOSS, ("fanout", 3.0)], "messages", [2.04, 2.26, 1.94]),
    ("mongering", &[LOSS], "traffic", [2.62, 2.54, 2.28]),
    (
        "cyclon",
        &[("view", 10.0)],
        "deviation",
        [2.7640549922170505, 2.4413111231467406, 2.8635642126552705],
    ),
    (
        "cyclon-lockstep",
        &[("view", 10.0)],
        "deviation",
        [4.882622246293481, 4.907137658554118, 4.516635916254486],
    ),
    (
        "cyclon-clocks",
        &[("view", 10.0)],
        "deviation",
        [3.2924155266308657, 3.8987177379235853, 3.249615361854384],
    ),
    ("averaging", &[], "factor", [0.2897791317761102, 0.2714838657520385, 0.3005747996892493]),
];

#[test]
fn a_seed_gives_the_same_figures_as_in_earlier_versions() {
    for (name, parameters, figure, known) in KNOWN {
        let parameters = parameters.iter().chain(&[("nodes", 50.0)]);
        let asked: BTreeMap<String, Values> =
            parameters.map(|&(name, value)| (name.into(), value.into())).collect();
        let sweep = find(name).and_then(|named| named.sweep(&asked, 3, 1));
        let sweep = sweep.expect("parameters of the experiment");
        let results = sweep.run(Shard::WHOLE, NonZeroUsize::MIN, &mut |_| ());
        assert_eq!(results.points[0].record.figure(figure), known.map(Some), "{name}");
    }
}

//! Many runs of an experiment, on several threads.
//!
//! A *point* is one combination of parameter values, and a *grid* is the set of all such
//! combinations. A *sweep* makes the same number of runs at each point. The runs can be divided
//! into *shards*. Each shard can run in a separate process, and the results are merged afterwards.

use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use crate::experiments::{
    Experiment, Grid, Header, Measure, Outcome, Point, PointResults, Record, Results, Seeds, Shard,
};

/// A parameter sweep: an experiment at each point of a grid.
pub struct Sweep {
    header: Header,
    points: Vec<(Point, Box<dyn Experiment>)>,
}

/// The progress of a sweep.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Progress {
    /// The number of runs that are done.
    pub done: u64,
    /// The number of runs of this shard.
    pub of: u64,
}

/// The longest time between two reports of the progress.
const PACE: Duration = Duration::from_secs(1);

impl Sweep {
    /// A sweep with `runs` runs at each point of the grid. `at` makes the experiment for a point.
    ///
    /// # Errors
    /// The first error of `at`.
    pub fn new<E>(
        experiment: &str,
        parameters: Grid,
        runs: u64,
        seed: u64,
        at: impl Fn(&Point) -> Result<Box<dyn Experiment>, E>,
    ) -> Result<Self, E> {
        let points = parameters.points().unwrap_or_default();
        let points =
            points.into_iter().map(|point| at(&point).map(|experiment| (point, experiment)));
        let points = points.collect::<Result<Vec<_>, E>>()?;
        let measures = measures(points.iter().map(|(_, experiment)| &**experiment));
        let (experiment, version) = (experiment.into(), env!("CARGO_PKG_VERSION").into());
        let header = Header { experiment, version, seed, runs, parameters, measures };
        Ok(Self { header, points })
    }

    /// Runs a shard of the sweep. The results depend neither on the number of threads nor on the
    /// division into shards.
    ///
    /// `watch` is called after each run, and at least once a second.
    pub fn run(
        &self,
        shard: Shard,
        threads: NonZeroUsize,
        watch: &mut dyn FnMut(Progress),
    ) -> Results {
        let results = Mutex::new(self.begin(shard));
        self.resume(&results, threads, watch);
        results.into_inner().unwrap_or_else(PoisonError::into_inner)
    }

    /// The results of a shard before its first run.
    #[must_use]
    pub fn begin(&self, shard: Shard) -> Results {
        let at = |(point, _): &(Point, _)| PointResults {
            point: point.clone(),
            record: Record::of(&self.header.measures),
        };
        let points = self.points.iter().map(at).collect();
        Results { header: self.header.clone(), shard, points }
    }

    /// Makes the runs that `results` lacks, and adds them. `results` comes from
    /// [`begin`](Self::begin), or from an interrupted sweep. Another thread may lock it at any
    /// time, to save the completed runs.
    ///
    /// # Panics
    /// When the results are not a part of this sweep ([`Results::is_part`],
    /// [`Header::difference`]).
    pub fn resume(
        &self,
        results: &Mutex<Results>,
        threads: NonZeroUsize,
        watch: &mut dyn FnMut(Progress),
    ) {
        let (shard, done, mut progress) = {
            let results = lock(results);
            assert!(results.is_part() && self.header.difference(&results.header).is_none());
            let done: Vec<_> = results.points.iter().map(|at| at.record.runs().to_vec()).collect();
            (results.shard, done, Progress { done: results.done(), of: results.jobs() })
        };
        let runs = self.header.runs;
        let which = |index| ((shard.job(index) / runs) as usize, shard.job(index) % runs);
        let work = |index| {
            let (point, run) = which(index);
            let is_done = done[point].binary_search(&run).is_ok();
            (!is_done).then(|| self.outcome(point, run))
        };
        in_parallel(progress.of, threads, work, &mut |finished| {
            if let Some((index, outcome)) = finished {
                let (point, run) = which(index);
                let record = &mut lock(results).points[point].record;
                record.add(run, &outcome).expect("each run is done once");
                progress.done += 1;
            }
            watch(progress);
        });
    }

    fn outcome(&self, point: usize, run: u64) -> Outcome {
        let (parameters, experiment) = &self.points[point];
        let series = format!("{}: {parameters}", self.header.experiment);
        experiment.run(Seeds::of(self.header.seed, &series).of_run(run))
    }
}

/// The union of the measures at all points. Some measures exist only with certain parameters.
fn measures<'a>(experiments: impl Iterator<Item = &'a dyn Experiment>) -> Vec<Measure> {
    let mut all: Vec<Measure> = Vec::new();
    for measure in experiments.flat_map(Experiment::measures) {
        if !all.iter().any(|known| known.name == measure.name) {
            all.push(measure);
        }
    }
    all
}

fn lock(results: &Mutex<Results>) -> MutexGuard<'_, Results> {
    results.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs the jobs `0..jobs` on a pool of threads. `work` returns `None` for a job that it skips.
///
/// `report` is called on the current thread with each result as it arrives. If no result arrives
/// within `PACE`, it is called with `None`.
pub fn in_parallel<T: Send>(
    jobs: u64,
    threads: NonZeroUsize,
    work: impl Fn(u64) -> Option<T> + Sync,
    report: &mut dyn FnMut(Option<(u64, T)>),
) {
    let next = AtomicU64::new(0);
    let (sender, results) = mpsc::channel();
    thread::scope(|scope| {
        for _ in 0..jobs.min(threads.get() as u64) {
            let (sender, next, work) = (sender.clone(), &next, &work);
            scope.spawn(move || {
                loop {
                    let index = next.fetch_add(1, Ordering::Relaxed);
                    if index >= jobs {
                        return;
                    }
                    if let Some(result) = work(index)
                        && sender.send((index, result)).is_err()
                    {
                        return;
                    }
                }
            });
        }
        drop(sender);
        loop {
            match results.recv_timeout(PACE) {
                Ok(result) => report(Some(result)),
                Err(RecvTimeoutError::Timeout) => report(None),
                Err(RecvTimeoutError::Disconnected) => return,
            }
        }
    });
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use super::*;
    use crate::experiments::MergeError;

    /// An experiment with all kinds of measures that takes no time.
    struct Dice {
        sides: u64,
    }

    impl Experiment for Dice {
        fn measures(&self) -> Vec<Measure> {
            let mut measures = vec![Measure::figure("fall", "points", "the side that is up")];
            if self.sides > 6 {
                measures.push(Measure::figure("beyond", "points", "above 6"));
            }
            measures
        }

        fn run(&self, seed: u64) -> Outcome {
            let fall = (seed % self.sides) as f64;
            let curve = (0..seed % 5).map(|at| fall / (at + 1) as f64).collect();
            let outcome = Outcome::default().figure("fall", fall / 7.0).curve("curve", curve);
            let outcome = outcome.figure("beyond", (fall > 6.0).then_some(fall - 6.0));
            outcome.event("high", fall > 3.0).histogram("falls", [fall].into_iter().collect())
        }
    }

    fn sweep(sides: &str, runs: u64, seed: u64) -> Sweep {
        let grid = Grid::default().with("sides", sides.parse().expect("values"));
        let at = |point: &Point| {
            let sides = point.get("sides").unwrap_or(6.0) as u64;
            Ok::<_, Infallible>(Box::new(Dice { sides }) as Box<dyn Experiment>)
        };
        Sweep::new("dice", grid, runs, seed, at).unwrap_or_else(|never| match never {})
    }

    /// A way to corrupt the results of a shard.
    type Change = fn(&mut Results);

    fn on(threads: usize, sweep: &Sweep, shard: Shard) -> Results {
        sweep.run(shard, NonZeroUsize::new(threads).expect("a thread"), &mut |_| ())
    }

    fn shards(sweep: &Sweep, of: u64) -> Vec<Results> {
        (1..=of).map(|n| on(2, sweep, Shard::new(n, of).expect("a shard"))).collect()
    }

    #[test]
    fn threads_and_shards_make_no_difference() {
        let sweep = sweep("6,20", 25, 1);
        let whole = on(1, &sweep, Shard::WHOLE);
        assert_eq!(on(7, &sweep, Shard::WHOLE), whole);
        for of in [1, 2, 16, 60] {
            let mut parts = shards(&sweep, of);
            parts.reverse();
            assert_eq!(Results::merge(&parts), Ok(whole.clone()), "{of} shards");
        }
        assert_ne!(on(1, &self::sweep("6,20", 25, 2), Shard::WHOLE).points, whole.points);
    }

    #[test]
    fn a_larger_sweep_has_the_runs_of_a_smaller_one() {
        let small = on(2, &sweep("20", 10, 1), Shard::WHOLE);
        let large = on(2, &sweep("6,20,30", 25, 1), Shard::WHOLE);
        let figure = |results: &Results, index: usize| {
            results.points[index].record.figure("fall")[..10].to_vec()
        };
        assert_eq!(figure(&small, 0), figure(&large, 1));
    }

    #[test]
    fn only_all_shards_of_one_sweep_are_merged() {
        let sweep = sweep("6", 10, 1);
        let parts = shards(&sweep, 3);
        let merge = |parts: &[&Results]| {
            let parts: Vec<_> = parts.iter().map(|&part| part.clone()).collect();
            Results::merge(&parts)
        };
        let [one, two, three] = &parts[..] else { panic!("three shards") };
        let shard = |number| Shard::new(number, 3).expect("a shard");
        assert!(merge(&[one, two, three]).is_ok());
        assert_eq!(merge(&[]), Err(MergeError::Nothing));
        assert_eq!(merge(&[three, one]), Err(MergeError::Missing(vec![shard(2)])));
        assert_eq!(merge(&[one, two, two]), Err(MergeError::Twice(shard(2))));
        let halves = shards(&sweep, 2);
        let division = merge(&[one, &halves[1]]);
        assert!(matches!(division, Err(MergeError::Division(..))), "{division:?}");

        let changes: [(&str, Change); 6] = [
            ("experiment", |part| part.header.experiment = "cards".into()),
            ("version of the program", |part| part.header.version = "9".into()),
            ("seed", |part| part.header.seed = 2),
            ("number of runs", |part| part.header.runs = 9),
            ("list of parameters", |part| part.header.parameters = Grid::default()),
            ("list of measures", |part| part.header.measures.clear()),
        ];
        for (what, change) in changes {
            let mut other = two.clone();
            change(&mut other);
            let different = MergeError::Different(shard(1), shard(2), what);
            assert_eq!(merge(&[one, &other, three]), Err(different));
        }
    }

    /// Simulates an interrupted sweep, which has finished the runs below 17 at the first point and
    /// below 10 at the second.
    #[test]
    fn a_sweep_that_is_resumed_has_the_same_results() {
        let sweep = sweep("6,20", 25, 1);
        for shard in [Shard::WHOLE, Shard::new(2, 3).expect("a shard")] {
            let whole = on(2, &sweep, shard);
            let mut begun = sweep.begin(shard);
            for (index, (begun, whole)) in begun.points.iter_mut().zip(&whole.points).enumerate() {
                let before = if index == 0 { 17 } else { 10 };
                let runs = whole.record.runs().iter().filter(|&&run| run < before);
                runs.for_each(|&run| {
                    begun.record.add(run, &sweep.outcome(index, run)).expect("a new run");
                });
            }
            assert!(begun.is_part() && !begun.is_complete());
            let (before, mut progress) = (begun.done(), Vec::new());
            let begun = Mutex::new(begun);
            sweep.resume(&begun, NonZeroUsize::MIN, &mut |Progress { done, .. }| {
                progress.push(done)
            });
            assert!(progress[0] > before && progress.last() == Some(&whole.done()));
            assert_eq!(begun.into_inner().expect("no panic"), whole);
        }
    }

    #[test]
    fn a_measure_of_some_points_is_a_measure_of_the_sweep() {
        let results = on(1, &sweep("6,20", 25, 1), Shard::WHOLE);
        let names: Vec<_> = results.figures().map(|measure| &measure.name[..]).collect();
        assert_eq!(names, ["fall", "beyond"]);
        assert_eq!(results.points[0].record.figure("beyond"), [None; 25]);
        assert_eq!(results.summary(&results.points[0], &results.header.measures[1]), None);
        assert!(results.summary(&results.points[1], &results.header.measures[1]).is_some());
    }

    #[test]
    fn a_shard_holds_its_own_runs_and_no_others() {
        let parts = shards(&sweep("6,20", 10, 1), 3);
        let changes: [Change; 4] = [
            |part| part.points[0].record = Record::default(),
            |part| drop(part.points.pop()),
            |part| part.points.swap(0, 1),
            |part| part.points[1].record.add(8, &Outcome::default()).expect("a new run"),
        ];
        for change in changes {
            let mut broken = parts.clone();
            change(&mut broken[1]);
            let refused = Results::merge(&broken);
            assert_eq!(refused, Err(MergeError::Incomplete(parts[1].shard)));
        }
    }
}

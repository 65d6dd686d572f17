//! Cross-checks the exact probabilities and expectations of some suites with Monte Carlo runs. Each
//! 99.9 % confidence interval must contain the exact value.

use rumormill_engine::exact::Effort;
use rumormill_engine::explore::Limits;
use rumormill_suites::{ExactReport, Questions, Sampling, catalogue};

fn report(suite: &str, runs: u32, seed: u64) -> ExactReport {
    let sampling = Some(Sampling { runs, seed });
    let questions = Questions { effort: Effort::default(), rounds: 4, sampling };
    let found = catalogue().into_iter().find(|found| found.name == suite);
    let asked = found.expect("a suite").ask(questions, Limits::default(), &mut |_| {}, None);
    asked.unwrap_or_else(|error| panic!("{suite}: {error}"))
}

/// Each of up to 100 intervals misses with probability 0.1 %. If the random seed is changed, this
/// test may therefore fail by chance, with a probability of at most 10 %.
#[test]
#[ignore = "slow; `.ci/run slow` runs it"]
fn every_interval_contains_the_exact_answer() {
    let suites = [
        ("reference-anonymous-3", "push gossip in rounds"),
        ("reference-senders-4", "the same, with senders"),
        ("reference-symmetric-7", "classes of states, and intervals for answers"),
        ("reference-lossy-3", "whatever is lost is lost"),
        ("push-chance-3", "losses by chance"),
        ("push-finite-3", "the goal may be missed"),
        ("lockstep-push-4", "all at once"),
        ("lockstep-pull-4", "all at once, in two waves"),
        ("lockstep-push-pull-4", "all at once, both ways"),
        ("renyi-erdos-3", "requests at any time"),
        (
            "renyi-erdos-coin-3",
            "a coin for each fanout, and the first draws before the first state",
        ),
        ("renyi-erdos-lossy-3", "budgets of losses and copies; a crash, also within a step"),
        ("reach-sample-4", "a claim that may be false"),
    ];
    let mut estimates = 0;
    for (suite, about) in suites {
        let report = report(suite, 2000, 1);
        let sampled: Vec<_> = report.sampled().collect();
        println!("{suite} ({about}): {sampled:#?}");
        assert!(!sampled.is_empty(), "{suite}: nothing was compared");
        assert!(sampled.iter().all(|sampled| sampled.contains_exact), "{suite} ({about})");
        assert!(report.is_plausible());
        estimates += sampled.len();
    }
    assert!(estimates <= 100, "{estimates} intervals");
}

#[test]
fn the_same_seed_gives_the_same_runs() {
    let runs = |seed| {
        let report = report("renyi-erdos-lossy-3", 200, seed);
        report.sampled().copied().collect::<Vec<_>>()
    };
    assert_eq!(runs(7), runs(7));
    assert_ne!(runs(7), runs(8));
}

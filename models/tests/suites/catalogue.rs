//! Runs the model-checking suites of the built-in protocols.
//!
//! Every property must have its expected result, and our checker must agree with stateright. Every
//! deliberately inserted (*seeded*) bug must be caught, and every counterexample must replay.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use rumormill_engine::explore::Limits;
use rumormill_suites::{BUGS, Report, Suite, catalogue};

fn explain(report: &Report) -> String {
    let mut text = format!(
        "{}: {} states, {} transitions, {:.2} s, {} handled, {} crowded out\n",
        report.suite,
        report.states,
        report.transitions,
        report.seconds,
        report.handled,
        report.crowded_out
    );
    for property in &report.properties {
        text += &format!("  {} {}: {}\n", property.notion, property.claim, property.holds);
        if !property.holds {
            text += &format!("{:#?}\n", property.evidence.as_ref().map(|run| &run.story));
        }
    }
    for opinion in &report.second_opinions {
        text += &format!("  {opinion:?}\n");
    }
    for bug in &report.bugs {
        text += &format!("  {}: {}\n", bug.bug, bug.caught);
    }
    text
}

/// Runs the suites on all cores.
fn run(suites: &[Suite]) -> Vec<Report> {
    let next = AtomicUsize::new(0);
    let run_next = || {
        let suite = suites.get(next.fetch_add(1, Ordering::Relaxed))?;
        let report = suite.run(Limits::default(), &mut |_| {});
        Some(report.unwrap_or_else(|error| panic!("{}: {error}", suite.name)))
    };
    let worker = || std::iter::from_fn(run_next).collect::<Vec<_>>();
    thread::scope(|scope| {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(worker)).collect();
        workers.into_iter().flat_map(|worker| worker.join().expect("every suite runs")).collect()
    })
}

/// The slow suites, which together take half of the time of `rumormill check`. Each of their
/// properties is also checked by a quick suite.
const SLOW: [&str; 13] = [
    "cyclon-prompt-symmetric-5",
    "cyclon-rounds-4",
    "map-cloned-3",
    "map-late-2",
    "map-relayed-3",
    "map-restored-2",
    "map-rumor-3",
    "membership-alarm-4",
    "neighbors-adversary-2",
    "reference-senders-6",
    "reference-symmetric-8",
    "standard-overlay-join-3",
    "streams-relayed-3",
];

/// The suites of `rumormill check`: the slow ones, and the quick ones.
fn default_suites() -> (Vec<Suite>, Vec<Suite>) {
    let suites = catalogue().into_iter().filter(|suite| !suite.only_when_named);
    suites.partition(|suite| SLOW.contains(&&*suite.name))
}

/// Checks that the suites pass, and that each property catches some seeded bug.
fn check(suites: &[Suite]) -> Vec<Report> {
    let reports = run(suites);
    reports.iter().for_each(|report| println!("{}", explain(report)));
    let failed: Vec<_> = reports.iter().filter(|report| !report.holds()).collect();
    assert!(failed.is_empty(), "failed: {failed:#?}");
    assert_eq!(reports.len(), suites.len());
    for report in &reports {
        for property in &report.properties {
            assert!(property.catches.is_some(), "{}: {}", report.suite, property.claim);
        }
    }
    reports
}

/// Runs one quick suite for each protocol. The first word of a suite's name identifies its
/// protocol.
#[test]
fn the_first_suite_of_each_protocol_holds() {
    let (mut suites, mut protocols) = (default_suites().1, BTreeSet::new());
    suites.retain(|suite| protocols.insert(first_word(&suite.name).to_owned()));
    assert!(check(&suites).len() >= 30);
}

#[test]
#[ignore = "slow; `.ci/run slow` runs it"]
fn the_quick_suites_hold_and_every_property_catches_a_bug_in_them() {
    let (slow, quick) = default_suites();
    let reports = check(&quick);
    let properties = |suite: &Suite| suite.properties().expect("a world that can be built");
    let claimed: BTreeSet<_> = slow.iter().chain(&quick).flat_map(properties).collect();
    let bugs = reports.iter().flat_map(|report| &report.bugs);
    let catching: BTreeSet<_> = bugs.map(|bug| bug.property).collect();
    assert_eq!(claimed, catching, "properties without a seeded bug that they catch");
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn all_suites_hold_and_every_property_catches_the_bug_that_it_names() {
    let (slow, quick) = default_suites();
    assert_eq!(slow.len(), SLOW.len());
    let reports = check(&Vec::from_iter(slow.into_iter().chain(quick)));
    for report in &reports {
        for property in &report.properties {
            let catch = property.catches.as_ref().expect("it is checked");
            let shown = reports.iter().filter(|other| other.suite == catch.suite);
            let bugs = shown.flat_map(|shown| &shown.bugs);
            let names_it = bugs.filter(|it| it.bug == catch.bug && it.claim == property.claim);
            assert_eq!(names_it.count(), 1, "{}: {catch:?}", report.suite);
        }
    }
}

/// The claims of the suite that are credited with no seeded bug of these suites.
fn uncredited(suite: &Suite, catalogue: &[Suite]) -> Vec<&'static str> {
    let credits = suite.credits(catalogue).expect("a world that can be run");
    credits.into_iter().filter(|(_, catch)| catch.is_none()).map(|(claim, _)| claim).collect()
}

/// Covers the large suites too, since it explores none.
#[test]
fn every_property_has_a_seeded_bug_in_code_that_its_suite_runs() {
    let all = catalogue();
    let claims = all.iter().flat_map(|suite| {
        uncredited(suite, &all).into_iter().map(|claim| format!("{}: {claim}", suite.name))
    });
    let missing = Vec::from_iter(claims);
    assert!(missing.is_empty(), "add a seeded bug that these properties catch: {missing:#?}");
}

/// In each case, the second suite has a seeded bug for a claim that the first suite makes, too.
#[test]
fn a_bug_of_another_suite_counts_only_in_code_that_the_suite_runs() {
    let is_credited = |names: [&str; 2], claim: &str| {
        let pair = names.map(|name| catalogue().into_iter().find(|suite| suite.name == name));
        let pair = pair.map(|suite| suite.expect("a suite of that name"));
        let has_bug = |suite: &Suite| {
            let credits = suite.credits(&pair).expect("a world that can be run");
            credits.into_iter().find(|(it, _)| *it == claim).expect("a claim of both").1.is_some()
        };
        assert!(has_bug(&pair[1]), "{names:?}");
        has_bug(&pair[0])
    };
    let broadcast = "nothing is delivered that was not broadcast";
    assert!(is_credited(["renyi-erdos-forgetting-3", "renyi-erdos-3"], broadcast));
    assert!(!is_credited(["renyi-erdos-forgetting-3", "push-3"], broadcast), "another protocol");
    // The bug is in anti-entropy, which `map-routed-6` switches off.
    let kept = "a replica loses a write that it has seen only to one that wins";
    assert!(is_credited(["map-restart-2", "map-wiped-2"], kept));
    assert!(!is_credited(["map-routed-6", "map-wiped-2"], kept), "another function");
}

/// Protocols that need no seeded bug, because they only return a number that they were given.
const TRIVIAL: [&str; 2] = ["fixed_size.rs", "system_size.rs"];

/// Fails if a new protocol has no seeded bug. Without one, nothing shows that its suites can fail.
#[test]
fn every_protocol_has_a_seeded_bug() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../suites/machines/protocols");
    let files = std::fs::read_dir(folder).expect("the protocols of the core");
    let files = files.map(|file| file.expect("an entry").file_name().into_string());
    let files: Vec<String> = files.map(|name| name.expect("a name of ASCII")).collect();
    let protocols = || files.iter().filter(|name| name.ends_with(".rs"));
    assert!(protocols().count() > TRIVIAL.len());
    for name in protocols().filter(|name| !TRIVIAL.contains(&name.as_str())) {
        let has_bug = BUGS.iter().any(|bug| bug.file == format!("protocols/{name}"));
        assert!(
            has_bug,
            "add a suite for {name} to models/suites/src/protocols, and its bugs to bugs/list/"
        );
    }
}

/// The state machines that a node runs outside its main protocol stack. Each entry names the file
/// that defines a machine's requests, and the suite files that must make those requests.
const HOSTED: [(&str, &[&str]); 17] = [
    ("ages.rs", &["ages.rs"]),
    ("collecting.rs", &["collecting.rs"]),
    ("currency/interface.rs", &["currency.rs", "currency/host.rs"]),
    ("currency/synchronization.rs", &["currency/synchronization.rs"]),
    ("departure.rs", &["departure.rs"]),
    ("gauges/settings.rs", &["gauges.rs"]),
    ("handover/interface.rs", &["handover/host.rs"]),
    ("key_rotation/messages.rs", &["key_rotation.rs"]),
    ("lifecycle/history.rs", &["lifecycle/history.rs"]),
    ("lifecycle/interface.rs", &["lifecycle/host.rs", "lifecycle/list.rs"]),
    ("map/settings.rs", &["map.rs", "map/host.rs"]),
    ("negotiation.rs", &["negotiation.rs"]),
    ("pruning.rs", &["pruning.rs"]),
    ("queries/settings.rs", &["queries.rs"]),
    ("replacement.rs", &["replacement.rs"]),
    ("roll_call.rs", &["roll_call.rs"]),
    ("topics/settings.rs", &["topics/user.rs"]),
];

/// Catches a new request that no suite makes. This test only searches the sources; a seeded bug
/// must show that the request has an effect.
#[test]
fn every_request_of_a_hosted_machine_occurs_in_its_suites() {
    let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../suites");
    let read = |file| std::fs::read_to_string(format!("{root}/{file}")).expect("a source file");
    for (machine, suites) in HOSTED {
        let source = read(format!("machines/protocols/{machine}"));
        let suites =
            String::from_iter(suites.iter().map(|file| read(format!("src/protocols/{file}"))));
        let made = BTreeSet::from_iter(suites.split("Request::").map(first_word));
        let lines = source.lines().skip_while(|line| !line.starts_with("pub enum Request"));
        let variants =
            lines.take_while(|line| *line != "}").filter_map(|line| line.strip_prefix("    "));
        let variants = Vec::from_iter(variants.map(first_word).filter(|word| !word.is_empty()));
        let missing = Vec::from_iter(variants.iter().filter(|it| !made.contains(**it)));
        assert!(
            !variants.is_empty() && missing.is_empty(),
            "no suite sends {missing:?} of {machine}"
        );
    }
}

fn first_word(text: &str) -> &str {
    text.split(|it: char| !it.is_alphanumeric()).next().unwrap_or_default()
}

fn check_named(names: &[&str]) -> Vec<Report> {
    let suites = Vec::from_iter(catalogue().into_iter().filter(|it| names.contains(&&*it.name)));
    assert_eq!(suites.len(), names.len());
    check(&suites)
}

#[test]
fn stateright_decides_dissemination_and_catches_a_bug_in_each_broadcast_protocol() {
    let names = [
        "renyi-erdos-3",
        "push-3",
        "pull-3",
        "streams-flooded-2",
        "standard-list-3",
        "mongering-asked-4",
    ];
    for report in check_named(&names) {
        let liveness = &report.second_opinions[2];
        let compared = report.compared(liveness);
        assert!(liveness.states > 0 && compared.contains("\"surely\", seeded bug `"), "{compared}");
    }
}

#[test]
fn a_report_names_only_what_stateright_has_compared() {
    for (name, compared) in [
        ("membership-crash-2", "the number of states only"),
        (
            "push-finite-3",
            "the number of states and the properties (3 \"always\", 1 \"sometimes\")",
        ),
    ] {
        let report = &check_named(&[name])[0];
        let texts = Vec::from_iter(report.second_opinions.iter().map(|it| report.compared(it)));
        assert_eq!(texts, [compared; 2]);
    }
}

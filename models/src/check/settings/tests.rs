//! Holds the table against the methods of a check, the results of the engines, and the manual.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use rumormill_contract::{Context, Never, Ticks, wire_by_serde};
use serde::{Deserialize, Serialize};

use super::*;
use crate::check::Topology;

const ENGINES: [(Engine, &str); 8] = [
    (Engine::Explore, "`explore`"),
    (Engine::Sample, "`sample`"),
    (Engine::Stateright, "`stateright_model`"),
    (Engine::Browse, "`browse`"),
    (Engine::Exact, "`exact`"),
    (Engine::Lockstep, "`simulate`"),
    (Engine::Unsynchronised, "`simulate`, unsynchronised"),
    (Engine::Stress, "`stress`"),
];

/// The methods that add requests, properties and observers, and so set nothing.
const NO_SETTINGS: [&str; 13] = [
    "request",
    "requests",
    "call",
    "calls",
    "always",
    "every_step",
    "observe",
    "sometimes",
    "eventually_always",
    "eventually_always_if_random",
    "eventually_silent",
    "linearizable",
    "properties",
];

fn read(path: impl AsRef<Path>) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).expect("a readable file")
}

/// The names of the public methods in this source that take `self` by value.
fn builder_methods(source: &str) -> Vec<String> {
    let name = |rest: &str| {
        let (name, parameters) = rest.split_once('(')?;
        let receiver = parameters.trim_start().trim_start_matches("mut ");
        let name = name.split('<').next()?;
        receiver.starts_with("self").then(|| name.into())
    };
    source.split("pub fn ").skip(1).filter_map(name).collect()
}

#[test]
fn each_setting_has_a_row() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/check");
    let entries = fs::read_dir(folder).expect("the sources").map(|it| it.expect("an entry").path());
    let files = entries.filter(|path| path.is_file()).chain(["src/check.rs".into()]);
    let mut methods = BTreeSet::from_iter(files.flat_map(|path| builder_methods(&read(path))));
    methods.retain(|name| !NO_SETTINGS.contains(&name.as_str()));
    let rows = TABLE.iter().filter_map(|row| row.setting.split('(').next());
    assert_eq!(methods, rows.map(String::from).collect());
}

#[test]
fn the_manual_prints_the_table() {
    let cell = |handling| match handling {
        Honours => "yes",
        Ignores | Absent => "ignored",
        Refuses(_) => "**refused**",
        Unreachable => "–",
    };
    let mut table = format!("| setting | {} |\n", ENGINES.map(|it| it.1).join(" | "));
    table += &format!("|---|{}\n", "---|".repeat(ENGINES.len()));
    for Row { setting, handling, .. } in TABLE {
        table += &format!("| `{setting}` | {} |\n", handling.map(cell).join(" | "));
    }
    assert!(read("../docs/reference/checker.md").contains(&table), "the manual needs:\n{table}");
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Flood(bool);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Rumor;

wire_by_serde!(Rumor);

impl<P: Peer> Protocol<P> for Flood {
    type Message = Rumor;
    type Timer = Never;
    type Request = ();
    type Notice = Never;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        self.0 = true;
        context.send_to_all(Rumor);
    }

    fn on_message(&mut self, _: &mut Context<'_, P, Self>, _: P, _: Rumor) {
        self.0 = true;
    }
}

/// A check in which this setting differs from its default. `None` names no setting.
fn check<P: Peer>(setting: Option<&str>) -> ClusterCheck<P, Flood> {
    let third = Bias::new(1, 3).expect("a probability");
    let check = ClusterCheck::new(Flood(false)).restarts(0).request(0, ());
    let check = check.sometimes("known", |cluster| cluster.states().any(|it| it.0));
    match setting {
        None => check,
        Some("nodes") => check.nodes(2),
        Some("topology") => check.topology(Topology::ring(1), 1),
        Some("cold_start") => check.cold_start(false),
        Some("false_suspicions") => check.false_suspicions(false),
        Some("duplicates") => check.duplicates(0),
        Some("loss") => check.loss(false),
        Some("in_flight") => check.in_flight(1),
        Some("bound") => check.bound("any", |_| true),
        Some("delays(Delays::EventuallyShort)") => check.delays(Delays::EventuallyShort),
        Some("delays(Delays::Short)") => check.delays(Delays::Short),
        Some("ordered_links") => check.ordered_links(true),
        Some("limits") => check.limits(Limits { states: 1 << 20, ..Limits::default() }),
        Some("cross_check") => check.cross_check(true),
        Some("loss_rate") => check.loss_rate(third),
        Some("duplicate_rate") => check.duplicate_rate(third),
        Some("latency_spread") => check.latency_spread(Ticks(3)),
        Some("detection_delay") => check.detection_delay(1),
        Some("load_during") => check.load_during(2..=3),
        Some("round_length") => check.round_length(Ticks(5)),
        Some("unsynchronised") => check.unsynchronised(Ticks(5), Ticks(1)),
        Some("max_rounds") => check.max_rounds(7),
        Some("crashes") => check.crashes(third, 0),
        Some("final_share") => check.final_share("knows", |it| it.0),
        Some(other) => panic!("`{other}` needs a value here"),
    }
}

/// The printed result of an engine.
fn result(engine: Engine, setting: Option<&str>) -> Result<String, CheckError> {
    let simulate = |mut check: ClusterCheck<u32, Flood>| {
        if setting == Some("detection_delay") {
            check = check.crashes(Bias::new(1, 3).expect("a probability"), 0);
        }
        check.simulate("known", [3], 0..3)
    };
    Ok(match engine {
        Engine::Explore => check(setting).explore()?.to_string(),
        Engine::Sample => check(setting).sample(0..20)?.to_string(),
        Engine::Stateright => {
            Ignored(check(setting).stateright_model()?.ignored_settings().into()).to_string()
        }
        // `browse` would serve its page for ever.
        Engine::Browse => check::<u32>(setting).admit(engine)?.to_string(),
        Engine::Exact => check(setting).exact("known", 1)?.to_string(),
        Engine::Lockstep => simulate(check(setting))?.to_string(),
        Engine::Unsynchronised => {
            simulate(check(setting).unsynchronised(Ticks(5), Ticks(1)))?.to_string()
        }
        Engine::Stress => check(setting).observe_for(Duration::ZERO).stress(0..1)?.to_string(),
    })
}

#[test]
fn an_engine_refuses_or_names_exactly_the_settings_that_the_table_says() {
    for (engine, _) in ENGINES {
        let usual = result(engine, None).expect("the check passes");
        for &Row { setting, handling, .. } in TABLE {
            let is_named = |it: &Handling| matches!(it, Ignores | Refuses(_));
            if !handling.iter().any(is_named) {
                continue;
            }
            let line = format!("\n  ignored: `{setting}`");
            match (handling[engine as usize], result(engine, Some(setting))) {
                (Refuses(reason), Err(error)) => {
                    assert_eq!(error, CheckError::Unsupported { setting, reason });
                }
                (Ignores, Ok(text)) => {
                    assert!(text.contains(&line), "{engine:?}: {text}");
                    assert_eq!(text.replace(&line, ""), usual, "{engine:?}, `{setting}`");
                }
                (Absent, Ok(text)) => assert_eq!(text, usual, "{engine:?}, `{setting}`"),
                (Honours | Unreachable, Ok(text)) => assert!(!text.contains("ignored"), "{text}"),
                (_, result) => panic!("{engine:?}, `{setting}`: {result:?}"),
            }
        }
    }
}

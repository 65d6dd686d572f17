//! `rumormill check`.

use std::io;
use std::process::Command;

use crate::process::{Running, command, finish, folder, start};

#[test]
fn the_list_is_the_same_for_people_and_programs() {
    let (people, programs) = (finish(&["check", "--list"]), finish(&["check", "--list", "--json"]));
    assert_eq!((people.code, programs.code), (Some(0), Some(0)));
    assert!(people.out.contains("\n\nCYCLON:\ncyclon-"), "{people:?}");
    let rows = people.out.split("\n\n").flat_map(|group| group.lines().skip(1));
    let names: Vec<_> = rows.filter_map(|line| line.split(' ').next()).collect();
    let document = programs.json();
    let suites = document.as_array().expect("a list");
    assert!(suites.len() > 3);
    let same = suites.iter().map(|suite| suite["suite"].as_str().expect("a name"));
    assert!(names.into_iter().eq(same));
}

#[test]
fn a_suite_that_holds_is_reported_as_text_and_as_json() {
    let people = finish(&["check", "push-3"]);
    assert_eq!(people.code, Some(0), "{people:?}");
    assert!(people.out.contains("1 of 1 suites hold"), "{people:?}");
    let programs = finish(&["check", "push-3", "--json"]);
    assert_eq!(programs.code, Some(0), "{programs:?}");
    let document = programs.json();
    assert_eq!(document[0]["suite"], "push-3");
    assert!(document[0]["states"].as_u64().is_some_and(|states| states > 1));
    assert!(programs.err.contains("push-3"), "the text is on the standard error: {programs:?}");
}

#[test]
fn a_property_names_the_bug_that_it_catches() {
    let people = finish(&["check", "push-finite-3"]);
    let elsewhere = "and holds no rumor twice (catches `buffers_every_copy` in push-3)";
    assert!(people.out.contains(elsewhere), "{people:?}");
    let document = finish(&["check", "push-finite-3", "--json"]).json();
    let properties = document[0]["properties"].as_array().expect("a list");
    let claim = "a live node never delivers the rumor";
    let here = properties.iter().find(|property| property["claim"] == claim).expect("a property");
    assert_eq!(here["name"], claim);
    let catch = serde_json::json!({ "bug": "stays_hot_for_ever", "suite": "push-finite-3" });
    assert_eq!(here["catches"], catch);
    assert!(properties.iter().all(|property| property["catches"].is_object()), "{document}");
}

/// Checks one suite, and returns its report as text, as HTML and as JSON.
fn reports(suite: &str) -> (String, String, serde_json::Value) {
    let folder = folder(&format!("reports-of-{suite}"));
    let path = folder.to_str().expect("a path of ASCII");
    let checked = finish(&["check", suite, "--json", "--report", path]);
    assert_eq!(checked.code, Some(0), "{checked:?}");
    let page = std::fs::read_to_string(folder.join("index.html")).expect("the page");
    let report = checked.json()[0].take();
    (checked.err, page, report)
}

#[test]
fn text_page_and_json_count_the_same_properties() {
    let (text, page, report) = reports("renyi-erdos-coin-3");
    assert_eq!(report["properties"].as_array().map(Vec::len), Some(3));
    assert!(text.contains("3 properties in") && text.contains("(1 \"always\")"), "{text}");
    assert!(page.contains("properties hold</dt><dd class=\"\">3<small> of 3"), "{page}");
}

#[test]
fn a_report_names_the_assumption_that_timers_wait_for_messages() {
    for (suite, assumption) in [
        (
            "path-overtaking-2",
            "no timer fires while any message is in flight, so messages of two timers never cross",
        ),
        (
            "lifecycle-cofounders-2",
            "no timer of a node fires while a message from or to that node is in flight, and no \
             timer at all while 2 or more messages are in flight",
        ),
    ] {
        let (text, page, report) = reports(suite);
        assert!(text.contains(assumption) && page.contains(assumption), "{text}");
        assert_eq!(report["assumptions"], serde_json::json!([assumption]));
    }
    let (text, page, report) = reports("renyi-erdos-3");
    assert!(!text.contains("assumption") && !page.contains("Assumption"), "{text}");
    assert_eq!(report["assumptions"], serde_json::json!([]));
}

#[test]
fn the_runs_that_it_saves_replay() {
    let folder = folder("saved-runs");
    let path = folder.to_str().expect("a path of ASCII");
    assert_eq!(finish(&["check", "push-3", "--traces", path]).code, Some(0));
    let saved = std::fs::read_dir(&folder).expect("the folder").map(|entry| {
        entry.expect("an entry").path().into_os_string().into_string().expect("a path of ASCII")
    });
    let saved: Vec<_> = saved.collect();
    assert!(!saved.is_empty());
    for trace in saved {
        assert_eq!(finish(&["replay", &trace]).code, Some(0), "{trace}");
    }
}

/// A hint names the program as it was called, here by its path.
#[test]
fn a_hint_can_be_copied_to_the_shell() {
    let refused = finish(&["check", "waltz"]);
    let hint = refused.error().split('`').nth(3).expect("a command after the name of the suite");
    let shell = Command::new("sh").args(["-c", hint]).output().expect("a shell");
    assert!(shell.status.success(), "{hint}: {shell:?}");
    assert_eq!(shell.stdout, finish(&["check", "--list"]).out.into_bytes());
}

#[test]
fn a_reader_that_has_gone_away_is_no_error() {
    let (reader, writer) = io::pipe().expect("a pipe");
    drop(reader);
    let mut listing = command(&["check", "--list"]);
    listing.stdout(writer);
    let finished = Running::of(listing).finish();
    assert_eq!((finished.code, &finished.err[..]), (Some(0), ""));
}

/// A shell stops its loop if a command dies by Ctrl-C, and goes on if the command returns an exit code.
#[test]
fn an_interrupted_check_dies_by_the_signal_after_its_output_is_complete() {
    let mut running = start(&["check"]);
    running.wait_for_stdout("states");
    let interrupted = running.end("INT");
    assert!(interrupted.out.ends_with('\n'), "{interrupted:?}");
    let words = "interrupted; anything not reported above was not checked\n";
    assert!(interrupted.err.ends_with(words), "{interrupted:?}");

    let mut running = start(&["check", "--json"]);
    running.wait_for_stderr("states");
    assert_eq!(running.end("TERM").json(), serde_json::json!({ "interrupted": true }));
}

#[test]
fn a_bug_that_two_suites_catch_counts_once() {
    let checked = finish(&["check", "search-ring-4", "search-walk-3"]);
    assert_eq!(checked.out.matches("seeded bug `").count(), 4, "{checked:?}");
    assert_eq!(checked.out.matches("` (wrongly assumes \"").count(), 4, "{checked:?}");
    assert!(checked.out.contains("; 3 of 3 seeded bugs caught"), "{checked:?}");
}

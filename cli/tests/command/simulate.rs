//! `rumormill simulate`.

use std::collections::BTreeSet;
use std::fs;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::process::Command;

use roxmltree::Document;
use serde_json::{Value, json};

use crate::process::{Finished, Running, command, finish, folder, full_stream};

const SMALL: [&str; 9] =
    ["simulate", "push-pull", "--nodes", "10,20", "--loss", "0..0.2+0.1", "--runs", "7", "--json"];

/// Concatenates two lists of arguments.
fn with<'a>(some: &[&'a str], more: &[&'a str]) -> Vec<&'a str> {
    [some, more].concat()
}

fn text(path: &Path) -> &str {
    path.to_str().expect("a path of ASCII")
}

fn names(folder: &Path) -> BTreeSet<String> {
    let entries = fs::read_dir(folder).expect("a folder of the test");
    let names = entries.map(|entry| entry.expect("an entry").file_name().into_string());
    names.map(|name| name.expect("ASCII")).collect()
}

#[track_caller]
fn holds(finished: &Finished) {
    assert_eq!(finished.code, Some(0), "{finished:?}");
}

#[test]
fn the_list_names_experiments_that_there_are() {
    let list = finish(&["simulate", "--list", "--json"]);
    holds(&list);
    let list = list.json();
    let experiments = list.as_array().expect("a list");
    assert!(experiments.len() >= 8);
    for entry in experiments {
        let name = entry["experiment"].as_str().expect("a name");
        let parameters = entry["parameters"].as_object().expect("parameters");
        assert!(parameters["nodes"].is_number(), "{entry}");
        let mut arguments: Vec<String> = ["simulate", name, "--runs", "2"].map(Into::into).into();
        for (parameter, default) in parameters {
            let default = default.as_f64().expect("a number");
            let value = if parameter == "nodes" { 8.0 } else { default };
            arguments.extend([format!("--{parameter}"), value.to_string()]);
        }
        let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
        holds(&finish(&arguments));
    }
}

#[test]
fn the_list_of_an_experiment_has_only_that_one() {
    let list = finish(&["simulate", "cyclon-clocks", "--list", "--json"]);
    holds(&list);
    let (printed, list) = (&list.err, list.json());
    assert!(printed.contains("--latency") && !printed.contains("--churn"), "{printed}");
    assert_eq!(list.as_array().map(Vec::len), Some(1));
    assert_eq!(list[0]["experiment"], "cyclon-clocks");
    assert_eq!(list[0]["ranges"]["nodes"], json!([2.0, 1_000_000.0]));
    assert!(printed.contains("the number of nodes [2 to 1000000, default 1000]"), "{printed}");
}

/// A parameter with several meanings has a line for each, which names the experiments.
#[test]
fn the_help_names_the_experiments_of_each_meaning() {
    let help = finish(&["simulate", "--help"]);
    holds(&help);
    let has_line = |line: &str| help.out.lines().any(|each| each.trim() == line);
    assert!(has_line("averaging: the number of cycles"), "{help:?}");
    let cyclon = "cyclon, cyclon-lockstep, cyclon-clocks";
    assert!(has_line(&format!("{cyclon}: the number of cycles until the views are measured")));
    assert!(has_line("The number of nodes"), "{help:?}");
}

/// The row of a table that begins with these words.
#[track_caller]
fn row<'a>(finished: &'a Finished, words: &str) -> &'a str {
    let row = finished.out.lines().find(|line| line.trim_start().starts_with(words));
    row.unwrap_or_else(|| panic!("{words} in {finished:?}"))
}

#[test]
fn a_table_has_means_with_intervals() {
    let table = finish(&["simulate", "push", "--nodes", "8", "--runs", "40"]);
    holds(&table);
    assert!(table.out.contains("fanout 1") && table.out.contains("40 runs"), "{table:?}");
    let half = row(&table, "half (rounds)");
    assert!(half.contains(" to ") && !half.contains("unreliable"), "{half}");
    let two = finish(&["simulate", "push", "--nodes", "2", "--runs", "40"]);
    assert!(row(&two, "half (rounds)").contains("all runs are equal"), "{two:?}");
    let few = finish(&["simulate", "push", "--nodes", "4", "--runs", "3", "--periods", "1"]);
    assert!(row(&few, "half (rounds)").contains("too few runs"), "{few:?}");
    assert!(row(&few, "all (rounds)").contains("no value in any run"), "{few:?}");
}

/// The mean residue is about 4e-6 (Demers et al. 1987), so most sweeps of 300 runs show none.
#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn a_rare_figure_has_a_valid_interval_and_significant_digits() {
    let rare =
        ["simulate", "mongering", "--pull", "1", "--k", "3", "--nodes", "300", "--runs", "300"];
    let document = finish(&with(&rare, &["--json"])).json();
    let residue = &document["points"][0]["summaries"]["residue"];
    let ends = residue["interval"].as_array().expect("an interval");
    let [low, high] = [&ends[0], &ends[1]].map(|end| end.as_f64().expect("a number"));
    assert!(low < 4e-6 && 4e-6 < high && high < 0.02, "{residue}");
    assert_eq!(residue["unreliable"], false);
    let table = finish(&rare);
    let residue = row(&table, "residue (share)");
    assert!(!residue.contains("0.0000"), "{residue}");
}

#[test]
fn a_figure_without_a_value_is_null_and_has_a_row() {
    let folder = folder("no-value");
    let short = ["simulate", "push", "--nodes", "8", "--runs", "3", "--periods", "1", "--json"];
    let point = finish(&with(&short, &["--out", text(&folder)])).json()["points"][0].take();
    assert_eq!(point["record"]["figures"]["all"], json!([null, null, null]));
    assert_eq!(point["summaries"]["all"], json!(null));
    assert_eq!(point["summaries"]["everybody"]["mean"], 0.0);
    let summary = fs::read_to_string(folder.join("push.summary.csv")).expect("a table");
    let row = summary.lines().find(|line| line.contains(",all,")).expect("a row");
    assert!(row.ends_with(",all,0,,,,,,,,,,rounds,"), "{row}");
}

#[test]
fn a_parameter_that_is_too_large_for_the_group_is_noted() {
    let small = ["simulate", "cyclon", "--nodes", "10", "--view", "20", "--runs", "2"];
    let note = "view 20 has the effect of 9, since there are only 10 nodes";
    let table = finish(&small);
    assert!(row(&table, "note:").contains(note));
    assert!(
        row(&table, "within-1 (share)").contains(" 1.0000 "),
        "all in-degrees are 9: {table:?}"
    );
    assert_eq!(finish(&with(&small, &["--json"])).json()["points"][0]["notes"], json!([note]));
    let many = finish(&["simulate", "push", "--nodes", "4", "--fanout", "9", "--runs", "2"]);
    assert!(row(&many, "note:").contains("fanout 9 has the effect of 3"));
}

#[test]
fn shards_merge_to_the_whole_to_the_last_bit() {
    let folder = folder("shards");
    let (out, merged) = (folder.join("out"), folder.join("merged"));
    let whole = finish(&with(&SMALL, &["--threads", "1", "--out", text(&out)]));
    holds(&whole);
    assert_eq!(finish(&with(&SMALL, &["--threads", "3"])).out, whole.out);

    let mut files = Vec::new();
    for shard in 1..=4 {
        let shards = folder.join("shards");
        let shard = format!("{shard}/4");
        holds(&finish(&with(&SMALL, &["--shard", &shard, "--out", text(&shards)])));
        files.push(shards.join(format!("push-pull.{}.json", shard.replace('/', "-of-"))));
    }
    files.reverse();
    let files: Vec<_> = files.iter().map(|path| text(path)).collect();
    let merge = |files: &[&str]| finish(&with(&["simulate", "--merge"], files));
    let together = with(&["simulate", "--json", "--out", text(&merged), "--merge"], &files);
    assert_eq!(finish(&together).out, whole.out);
    assert_eq!(names(&merged), names(&out));
    for name in names(&out) {
        let read = |folder: &Path| fs::read_to_string(folder.join(&name)).expect("a file");
        assert_eq!(read(&merged), read(&out), "{name}");
    }

    assert!(merge(&files[1..]).error().contains("missing, the first of them 4/4"));
    assert!(merge(&with(&files, &files[..1])).error().contains("4/4 is given twice"));
    let other = folder.join("other");
    let seed = ["--seed", "2", "--shard", "4/4", "--out", text(&other)];
    holds(&finish(&with(&SMALL, &seed)));
    let other = other.join("push-pull.4-of-4.json");
    let mixed = with(&files[1..], &[text(&other)]);
    assert!(merge(&mixed).error().contains("their seed differs"));
    fs::write(&other, "{}").expect("a file of the test");
    assert!(merge(&mixed).error().contains("holds no results"));
}

/// Shards must be able to share a folder, even in containers, where all have the same process id.
#[test]
fn shards_start_in_one_folder_at_the_same_time() {
    const SHARDS: usize = 16;
    let folder = folder("together");
    let start = |number| {
        let shard = format!("{number}/{SHARDS}");
        Running::of(command(&with(&SMALL, &["--shard", &shard, "--out", text(&folder)])))
    };
    let shards: Vec<_> = (1..=SHARDS).map(start).collect();
    shards.into_iter().for_each(|shard| holds(&shard.finish()));
    let files: Vec<_> = names(&folder).into_iter().map(|file| folder.join(file)).collect();
    let files: Vec<_> = files.iter().map(|path| text(path)).collect();
    assert_eq!(files.len(), SHARDS);
    let merged = finish(&with(&["simulate", "--json", "--merge"], &files));
    assert_eq!(merged.out, finish(&SMALL).out);
}

#[test]
fn a_second_sweep_replaces_the_first_as_a_whole() {
    let (folder, alone) = (folder("replaced"), folder("alone"));
    let sweep = |folder: &Path, more: &[&str]| {
        let arguments = ["simulate", "push", "--runs", "3", "--out", text(folder)];
        let finished = finish(&with(&arguments, more));
        holds(&finished);
        finished.out
    };
    let varied = sweep(&folder, &["--nodes", "4,8"]);
    assert!(folder.join("push.everybody.svg").exists() && !varied.contains("replacing"));
    fs::write(folder.join("push.notes.svg"), "of the user").expect("a file of the test");
    let other = sweep(&folder, &["--nodes", "8"]);
    let remark = "replacing an earlier sweep of push: its list of parameters differs";
    assert!(other.contains(remark), "{other}");
    assert!(!sweep(&folder, &["--nodes", "8"]).contains("replacing"), "the same sweep");
    sweep(&alone, &["--nodes", "8"]);
    fs::remove_file(folder.join("push.notes.svg")).expect("a file of the user");
    assert_eq!(names(&folder), names(&alone));
}

/// The sweep is interrupted at its start. If that is after its last run, or before the first run
/// is complete, there is nothing to save, and it is interrupted again.
#[test]
fn an_interrupted_sweep_is_resumed() {
    let folder = folder("interrupted");
    let partial = folder.join("push.partial.json");
    let sweep = ["simulate", "push", "--nodes", "400", "--runs", "500", "--threads", "1"];
    let saving = with(&sweep, &["--out", text(&folder)]);
    while !partial.exists() {
        let mut running = Running::of(command(&saving));
        running.wait_for_stdout("push: ");
        running.signal("TERM");
        let finished = running.finish();
        assert!(finished.code != Some(0) || !partial.exists(), "{finished:?}");
    }
    let saved = fs::read_to_string(&partial).expect("results");
    let saved: Value = serde_json::from_str(&saved).expect("a document");
    assert_eq!(saved["partial"], true);
    let runs = saved["points"][0]["record"]["runs"].as_array().map_or(0, Vec::len);
    assert!((1..500).contains(&runs), "{runs}");
    let merge = finish(&["simulate", "--merge", text(&partial)]);
    assert!(merge.error().contains("does not hold exactly its own runs"), "{merge:?}");

    let other = finish(&with(&saving, &["--seed", "2", "--shard", "1/500"]));
    assert!(!other.out.contains("continuing"), "a shard has a file of its own: {other:?}");
    let resumed = finish(&with(&saving, &["--json"]));
    holds(&resumed);
    assert!(resumed.err.contains(&format!("continuing with the {runs} runs")), "{}", resumed.err);
    assert_eq!(resumed.out, finish(&with(&sweep, &["--json"])).out);
    assert!(!partial.exists());
}

#[test]
fn partial_results_of_another_sweep_are_not_used() {
    let folder = folder("other-partial");
    let arguments = ["simulate", "push", "--nodes", "8", "--runs", "5", "--out", text(&folder)];
    holds(&finish(&arguments));
    let partial = folder.join("push.partial.json");
    fs::rename(folder.join("push.json"), &partial).expect("a file of the test");
    let other = finish(&with(&arguments, &["--seed", "2"]));
    let remark = "push.partial.json is of another sweep: its seed differs";
    assert!(other.out.contains(remark) && !partial.exists(), "{other:?}");
}

/// This seed is above 2^53, so it would change if JSON numbers were read as floats.
#[test]
fn a_large_seed_stays_the_same() {
    let folder = folder("seed");
    let large = ["simulate", "push", "--nodes", "4", "--runs", "2", "--seed", "9007199254740993"];
    holds(&finish(&with(&large, &["--out", text(&folder)])));
    let results = folder.join("push.json");
    let merged = finish(&["simulate", "--json", "--merge", text(&results)]);
    assert_eq!(merged.json()["seed"], 9_007_199_254_740_993_u64);
    assert_eq!(merged.out, finish(&with(&large, &["--json"])).out);
}

#[test]
fn a_sweep_leaves_tables_and_plots() {
    let folder = folder("sweep");
    holds(&finish(&with(&SMALL, &["--out", text(&folder)])));
    let read = |name: &str| fs::read_to_string(folder.join(name)).expect("a file");
    let runs = read("push-pull.runs.csv");
    let heading = "crashed,fanout,loss,nodes,periods,run,half,most,all,everybody,messages";
    assert_eq!(runs.lines().next(), Some(heading));
    assert_eq!(runs.lines().count(), 1 + 2 * 3 * 7);
    let columns = |line: &str| line.split(',').count();
    for table in ["push-pull.runs.csv", "push-pull.summary.csv", "push-pull.curves.csv"] {
        let table = read(table);
        let first = columns(table.lines().next().expect("a heading"));
        assert!(table.lines().count() > 10 && table.lines().all(|line| columns(line) == first));
    }
    let plots: Vec<_> = names(&folder).into_iter().filter(|name| name.ends_with(".svg")).collect();
    assert!(plots.len() >= 5, "{plots:?}");
    for plot in plots {
        let svg = read(&plot);
        let document = Document::parse(&svg).unwrap_or_else(|error| panic!("{plot}: {error}"));
        assert_eq!(document.root_element().tag_name().name(), "svg");
    }
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn a_quick_validation_holds_and_has_a_line_for_each_row() {
    let folder = folder("validation");
    let quick = ["simulate", "--validate", "--quick", "--json", "--out", text(&folder)];
    let finished = finish(&quick);
    holds(&finished);
    let document = finished.json();
    assert_eq!(document["holds"], true);
    let rows = document["rows"].as_array().expect("rows");
    let named = |id: &str| rows.iter().any(|row| row["id"] == id);
    assert!(["A1", "A4", "A5", "A6", "A7", "A12"].into_iter().all(named), "{rows:?}");
    let lines = finished.err.lines().filter(|line| line.trim_start().starts_with('✓')).count();
    assert_eq!(lines, rows.len());
    let page = fs::read_to_string(folder.join("validation.md")).expect("a page");
    assert_eq!(page.lines().filter(|line| line.starts_with("| ✓ |")).count(), rows.len());
}

#[test]
fn a_folder_that_cannot_be_written_into_is_refused_before_anything_is_run() {
    let file = folder("no-folder").join("file");
    fs::write(&file, "").expect("a file of the test");
    let long = ["simulate", "push", "--nodes", "100", "--runs", "10000000", "--out", text(&file)];
    let validation = ["simulate", "--validate", "--out", text(&file)];
    for arguments in [&long[..], &validation] {
        let refused = finish(arguments);
        assert!(refused.error().starts_with("cannot write "), "{refused:?}");
    }
}

#[test]
fn names_in_a_merged_file_are_checked_before_files_are_named_after_them() {
    let folder = folder("names");
    holds(&finish(&["simulate", "push", "--nodes", "8", "--runs", "3", "--out", text(&folder)]));
    let results = fs::read_to_string(folder.join("push.json")).expect("results");
    let (forged, out) = (folder.join("forged.json"), folder.join("out"));
    for (right, wrong) in [
        ("\"experiment\":\"push\"", "\"experiment\":\"../push\""),
        ("\"name\":\"half\"", "\"name\":\"x/../../half\""),
    ] {
        assert!(results.contains(right), "{results}");
        fs::write(&forged, results.replace(right, wrong)).expect("a file of the test");
        let refused = finish(&["simulate", "--merge", text(&forged), "--out", text(&out)]);
        assert!(refused.error().contains("holds no results of this program"), "{refused:?}");
    }
    assert!(!out.exists());
}

/// Runs the command lines of the scripts with fewer runs.
#[test]
fn the_scripts_run_every_shard_of_their_sweep() {
    let kubernetes = include_str!("../../../docs/evidence/scale/kubernetes.yaml");
    let slurm = include_str!("../../../docs/evidence/scale/slurm.sh");
    let merge = include_str!("../../../docs/evidence/scale/README.md");
    let experiment = "push-pull";
    assert!(merge.contains(&format!("--merge results/{experiment}.*-of-16.json")));
    for script in [kubernetes, slurm] {
        assert!(script.contains(&format!("exec rumormill simulate {experiment} ")));
    }
    let command = |script: &str| {
        let begin = script.find("exec rumormill").expect("a command");
        let end = script[begin..].find("\"$RESULTS\"").expect("its end") + "\"$RESULTS\"".len();
        let smaller = script[begin..begin + end].replace("100..10000x10", "10,20");
        smaller.replace("--runs 10000", "--runs 5")
    };
    // `latest` is pulled at each start, and may change between two shards.
    let version = env!("CARGO_PKG_VERSION");
    assert!(
        kubernetes.contains(&format!("image: rumormill-sweep:{version} "))
            && !kubernetes.contains("latest")
    );
    assert!(command(slurm).contains("--threads \"${SLURM_CPUS_PER_TASK:-1}\""));
    let folder = folder("scripts");
    let program = Path::new(env!("CARGO_BIN_EXE_rumormill")).parent().expect("a folder");
    for (name, script, variable, first) in [
        ("kubernetes", kubernetes, "JOB_COMPLETION_INDEX", 0),
        ("slurm", slurm, "SLURM_ARRAY_TASK_ID", 1),
    ] {
        let results = folder.join(name);
        for number in first..first + 3 {
            let mut shell = Command::new("sh");
            let path = std::env::var("PATH").unwrap_or_default();
            shell.args(["-c", &command(script)]).env("RESULTS", &results).env("SHARDS", "3");
            shell.env(variable, number.to_string()).env("SLURM_CPUS_PER_TASK", "2");
            shell.env("PATH", format!("{}:{path}", program.display()));
            let status = shell.output().expect("a shell").status;
            assert!(status.success(), "{name} {number}");
        }
        let files: Vec<_> = names(&results).into_iter().map(|file| results.join(file)).collect();
        let files: Vec<_> = files.iter().map(|path| text(path)).collect();
        assert_eq!(files.len(), 3);
        holds(&finish(&with(&["simulate", "--merge"], &files)));
    }
}

#[test]
fn an_error_is_one_line_that_says_what_to_do() {
    let wrong: [(&[&str], &str); 26] = [
        (&["simulate", "push", "--loss", "0.1234567"], "a multiple of 0.000001 from 0 to 1"),
        (&["simulate", "cyclon-clocks", "--latency", "0.1234"], "a multiple of 0.001 from 0"),
        (&["simulate", "waltz", "--list"], "`rumormill simulate --list`"),
        (&["simulate", "push", "--list", "--nodes", "7"], "cannot be used with"),
        (&["simulate"], "<EXPERIMENT"),
        (&["simulate", "waltz"], "`rumormill simulate --list`"),
        (&["simulate", "push", "--nodes", "many"], "not a list of at most"),
        (&["simulate", "push", "--nodes", "1"], "from 2 to 1000000"),
        (
            &["simulate", "push", "--nodes", "-5"],
            "cannot be -5; it is a whole number from 2 to 1000000",
        ),
        (&["simulate", "push", "--nodes", "-5,7"], "from 2 to 1000000"),
        (&["simulate", "push", "--loss", "-1"], "a multiple of 0.000001 from 0 to 1"),
        (&["simulate", "push", "--loss", "-1..1"], "from 0 to 1"),
        (&["simulate", "push", "--runs", "-5"], "from 1 to 10000000"),
        (&["simulate", "push", "--seed", "-1"], "from 0 to 18446744073709551615"),
        (&["simulate", "push", "--threads", "-1"], "from 1 on"),
        (&["simulate", "push", "--threads", "0"], "from 1 on"),
        (&["simulate", "push", "--fanout", "1.5"], "a whole number"),
        (&["simulate", "push", "--nodes", "4", "--crashed", "4"], "at least one must run"),
        (&["simulate", "push-clocks", "--crashed", "1"], "has no `crashed`"),
        (&["simulate", "push", "--shard", "4/3"], "such as 3/16"),
        (&["simulate", "push", "--shard", "1/3"], "--out"),
        (&["simulate", "push", "--loss", "0..1+0.001", "--fanout", "1..11"], "ten thousand"),
        (&["simulate", "push", "--quick"], "cannot be used with"),
        (&["simulate", "--validate", "--nodes", "7"], "cannot be used with"),
        (&["simulate", "--merge", "a.json", "--runs", "7"], "cannot be used with"),
        (&["simulate", "--merge", "/nowhere/push.json"], "cannot read /nowhere/push.json"),
    ];
    for (arguments, advice) in wrong {
        let finished = finish(arguments);
        assert!(finished.error().contains(advice), "{arguments:?}: {finished:?}");
    }
}

#[test]
fn a_simulation_can_be_interrupted() {
    let long = ["simulate", "push", "--nodes", "100", "--runs", "10000000", "--json"];
    let mut running = Running::of(command(&long));
    running.wait_for_stderr("push: ");
    assert_eq!(running.end("TERM").json(), json!({ "interrupted": true }));
}

#[test]
fn a_simulation_can_be_interrupted_although_its_document_is_not_read() {
    let (full, _unread) = full_stream();
    let mut unread = command(&["simulate", "push", "--nodes", "10", "--runs", "50", "--json"]);
    unread.stdout(OwnedFd::from(full));
    let mut unread = Running::of(unread);
    unread.wait_for_stderr("messages");
    unread.end("TERM");
}

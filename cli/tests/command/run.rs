//! `rumormill run`.

use std::fs;
use std::io;
use std::os::fd::OwnedFd;
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use crate::process::{Running, command, finish, folder, full_stream, start};

mod members;
mod reliable;
mod terminal;

/// A node on any free port of the loopback with short periods, and its address.
pub(crate) fn node(arguments: &[&str]) -> (Running, String) {
    let periods = ["--gossip-interval", "50ms", "--probe-interval", "50ms"];
    let common = [&["run", "--bind", "127.0.0.1:0"], &periods[..]].concat();
    let mut running = start(&[&common[..], arguments].concat());
    let address = address(&mut running);
    (running, address)
}

pub(crate) fn address(running: &mut Running) -> String {
    let line = running.wait_for_stderr("listening on ");
    let (_, rest) = line.split_once("listening on ").expect("an address");
    rest.split(';').next().expect("an address").into()
}

#[test]
fn each_line_is_delivered_once_by_each_other_node() {
    let (mut a, at_a) = node(&[]);
    let (mut b, at_b) = node(&["--join", &at_a]);
    let (mut c, at_c) = node(&["--join", &at_a, "--join", &at_b]);
    a.write_stdin(b"from a\n");
    b.write_stdin(b"from b\n");
    c.write_stdin(b"from c\n");
    for (node, others) in [(&mut a, ["b", "c"]), (&mut b, ["a", "c"]), (&mut c, ["a", "b"])] {
        // The two messages may arrive in either order.
        node.wait_for_stdout("from ");
        node.wait_for_stdout("from ");
        assert!(
            others.iter().all(|other| node.stdout_contains(&format!("from {other}"))),
            "{others:?}"
        );
    }
    let out = a.end("TERM").out;
    let mut lines: Vec<_> = out.lines().collect();
    let mut expected = [format!("{at_b}: from b"), format!("{at_c}: from c")];
    lines.sort_unstable();
    expected.sort_unstable();
    assert_eq!(lines, expected);
    assert_eq!(b.end("INT").out.lines().count(), 2);
    assert_eq!(c.end("TERM").out.lines().count(), 2);
}

#[test]
fn a_group_averages_the_values_of_its_nodes_and_their_changes() {
    let (mut a, at_a) = node(&["--value", "10.5", "--json"]);
    let (mut b, _) = node(&["--join", &at_a, "--value", "-0.5"]);
    a.wait_for_stderr("the values are 5 on average, from -0.5 to 10.5");
    b.write_stdin(b"/value one\n/value 5.5\n");
    b.wait_for_stderr("`one` is not a number");
    b.write_stdin(b"/value NaN\n");
    b.wait_for_stderr("the value is unchanged: `value` is out of range");
    a.wait_for_stderr("the values are 8 on average, from 5.5");
    let values = &a.end("TERM").json()["values"];
    b.end("TERM");
    assert_eq!((&values["mean"], &values["sum"]), (&8.0.into(), &vec![16.0, 16.0].into()));
}

#[test]
fn messages_of_another_cluster_are_ignored() {
    let (mut here, at_here) = node(&["--json"]);
    let (mut there, at_there) = node(&["--label", "elsewhere"]);
    let strangers = ["--label", "elsewhere", "--join", &at_here, "--join", &at_there];
    let (mut stranger, _) = node(&strangers);
    stranger.write_stdin(b"an intruder\n");
    there.wait_for_stdout("an intruder");
    here.wait_for_stderr("with another label; give all nodes of the cluster the same label");
    stranger.end("TERM");
    let (mut friend, _) = node(&["--join", &at_here]);
    friend.write_stdin(b"a friend\n");
    here.wait_for_stdout("a friend");
    let document = here.end("TERM").json();
    assert_eq!(document["deliveries"].as_array().map(Vec::len), Some(1), "{document}");
    assert!(document["counters"]["incoming"]["refused"]["label"].as_u64() > Some(0), "{document}");
}

#[test]
fn a_line_that_is_too_long_is_refused_with_its_length_and_the_longest_one_arrives() {
    const LIMIT: usize = 1 << 20;
    let (mut a, at_a) = node(&["--max-datagram", "600"]);
    let (mut b, _) = node(&["--max-datagram", "600", "--join", &at_a]);
    b.write_stdin(&[&vec![b'y'; LIMIT + 1][..], b"\n"].concat());
    let refusal = b.wait_for_stderr("too long");
    assert!(refusal.contains("1048577 bytes") && refusal.contains("limit is 1048576"), "{refusal}");
    b.write_stdin(&[&vec![b'z'; LIMIT][..], b"\n"].concat());
    assert_eq!(a.wait_for_stdout("z").matches('z').count(), LIMIT);
    assert_eq!(a.end("TERM").out.lines().count(), 1);
    b.end("TERM");
}

#[test]
fn an_endless_line_takes_no_memory() {
    const MIB: usize = 1 << 20;
    let (mut a, at_a) = node(&[]);
    let (mut b, _) = node(&["--join", &at_a]);
    for _ in 0..128 {
        b.write_stdin(&vec![b'x'; MIB]);
    }
    b.write_stdin(b"\nthe next line\n");
    b.wait_for_stderr("too long");
    a.wait_for_stdout("the next line");
    assert!(b.peak_memory().is_none_or(|kib| kib < 64 * 1024), "{:?} KiB", b.peak_memory());
    b.end("TERM");
}

#[test]
fn any_bytes_are_broadcast_and_control_characters_are_not_printed() {
    let (mut a, at_a) = node(&[]);
    let (mut b, _) = node(&["--join", &at_a]);
    let (mut c, _) = node(&["--join", &at_a, "--json"]);
    b.write_stdin(b"\xff\xfe no text\n");
    a.wait_for_stdout("no text");
    b.write_stdin(b"\x1b[2Jred \x07\x08\x7f \xc2\x9b1m\r\n");
    assert!(a.wait_for_stdout("red").trim_end().chars().all(|c| !c.is_control()));
    c.wait_for_stdout("red");
    b.write_stdin("ein Gerücht\n".as_bytes());
    a.wait_for_stdout(": ein Gerücht\n");
    let finished = c.end("TERM");
    assert!(finished.out.chars().all(|c| !c.is_control() || c == '\n'), "{finished:?}");
    finished.json();
}

#[test]
fn the_end_of_its_input_does_not_end_a_node() {
    let (mut a, at_a) = node(&[]);
    let (mut b, _) = node(&["--join", &at_a]);
    a.close_input();
    b.write_stdin(b"a line without a newline");
    b.close_input();
    a.wait_for_stdout("a line without a newline");
    a.end("TERM");
    b.end("INT");
}

#[test]
fn the_document_is_complete_after_each_signal_and_the_record_replays() {
    for signal in ["TERM", "INT"] {
        let folder = folder(&format!("recorded-until-{signal}"));
        let record = folder.join("node.trace").into_os_string().into_string().expect("ASCII");
        let (mut a, at_a) = node(&["--json", "--seed", "1", "--record", &record]);
        let (mut b, at_b) = node(&["--join", &at_a]);
        b.write_stdin(b"one\ntwo\n");
        a.wait_for_stdout("one");
        a.wait_for_stdout("two");
        let document = a.end(signal).json();
        let deliveries = document["deliveries"].as_array().expect("a list");
        for (delivery, text) in deliveries.iter().zip(["one", "two"]) {
            assert_eq!(delivery["text"], text);
            assert!(delivery["origin"].as_str().is_some_and(|origin| origin.starts_with(&at_b)));
        }
        assert_eq!(deliveries.len(), 2);
        assert_eq!(document["counters"]["work"]["missed"], 0);
        assert!(document["refused"].is_object(), "{document}");
        let replayed = finish(&["replay", &record]);
        assert_eq!(replayed.code, Some(0), "{replayed:?}");
    }
}

#[test]
fn an_address_in_use_is_an_error_that_says_so() {
    let (_a, at_a) = node(&[]);
    let finished = finish(&["run", "--bind", &at_a]);
    assert!(finished.error().contains("in use"), "{finished:?}");
    let open = ["run", "--insecure", "--in-memory", "--bind", "0.0.0.0:0"];
    let finished = finish(&[&open[..], &["--advertise", "203.0.113.0/30"]].concat());
    assert!(finished.error().contains("address"), "{finished:?}");
}

#[test]
fn a_node_with_a_closed_output_ends_with_an_error_and_saves_its_record() {
    let folder = folder("no-reader");
    let record = folder.join("node.trace").into_os_string().into_string().expect("ASCII");
    let (reader, writer) = io::pipe().expect("a pipe");
    drop(reader);
    let mut unread = command(&["run", "--gossip-interval", "50ms", "--record", &record]);
    unread.stdout(writer);
    let mut unread = Running::of(unread);
    let at = address(&mut unread);
    let (mut other, _) = node(&["--join", &at]);
    other.write_stdin(b"this is not read\n");
    let finished = unread.finish();
    assert_eq!(finished.code, Some(2), "{finished:?}");
    assert!(finished.err.contains("\nerror: cannot write to the standard output"), "{finished:?}");
    assert_eq!(finish(&["replay", &record]).code, Some(0));
}

#[test]
fn nodes_with_unread_output_end_when_they_are_interrupted() {
    let folder = folder("unread");
    let record = folder.join("node.trace").into_os_string().into_string().expect("ASCII");
    let (full, _unread) = full_stream();
    let mut unread = command(&["run", "--json", "--record", &record]);
    unread.stdout(OwnedFd::from(full));
    let mut unread = Running::of(unread);
    let (full, _unread) = full_stream();
    let mut without_remarks = command(&["run"]);
    without_remarks.stderr(OwnedFd::from(full));
    let without_remarks = Running::of(without_remarks);

    unread.wait_for_stderr("listening on ");
    while without_remarks.listens_for_signals() == Some(false) {
        thread::sleep(Duration::from_millis(5));
    }
    without_remarks.signal("TERM");
    unread.end("TERM");
    assert_eq!(finish(&["replay", &record]).code, Some(0), "it leaves its record");
    let finished = without_remarks.finish();
    assert_eq!(finished.code, Some(0), "{finished:?}");
}

#[test]
fn settings_come_from_a_file_and_a_flag_overrides_it() {
    let (mut a, at_a) = node(&["--label", "filed", "--max-datagram", "600"]);
    let file = folder("settings").join("node.toml");
    let settings = format!(
        "bind = \"127.0.0.1:0\"\njoin = [\"{at_a}\"]\nlabel = \"filed\"\nsize = 2\n\
         fanout_margin = -1\nview = 5\nprobe_interval = '50ms'\ngossip_interval = '50ms'\n\
         stall_timeout = '1s'\nmax_datagram = 600\nseed = 3\n"
    );
    fs::write(&file, &settings).expect("a file of the test");
    let path = file.to_str().expect("a path of ASCII");
    let mut filed = start(&["run", "--config", path]);
    filed.write_stdin(b"by the file\n");
    a.wait_for_stdout("by the file");
    fs::write(&file, settings.replace("\"filed\"", "\"elsewhere\"")).expect("a file of the test");
    let mut flagged = start(&["run", "--config", path, "--label", "filed"]);
    flagged.write_stdin(b"by the flag\n");
    a.wait_for_stdout("by the flag");
}

#[test]
fn a_node_joins_through_a_dead_address_as_soon_as_a_node_runs_there() {
    let (first, at) = node(&[]);
    first.end("TERM");
    let (mut early, _) = node(&["--join", &at]);
    let said = early.wait_for_stderr("cannot join through ");
    assert!(said.contains(&at) && said.contains("keeps trying"), "{said}");
    let mut late =
        start(&["run", "--bind", &at, "--probe-interval", "50ms", "--gossip-interval", "50ms"]);
    early.wait_for_stderr("joined: ");
    late.write_stdin(b"here I am\n");
    early.wait_for_stdout("here I am");
    late.end("TERM");
    early.end("TERM");
}

#[test]
fn a_node_reports_that_all_neighbours_are_lost_and_that_it_has_joined_again() {
    for (signal, said) in [("TERM", "; 1 node remains"), ("KILL", "all neighbours are lost")] {
        let (first, at) = node(&[]);
        let (mut last, _) = node(&["--join", &at]);
        last.wait_for_stderr("joined: ");
        first.signal(signal);
        drop(first.finish());
        last.wait_for_stderr(said);
        let again =
            start(&["run", "--bind", &at, "--probe-interval", "50ms", "--gossip-interval", "50ms"]);
        last.wait_for_stderr("joined: ");
        last.end("TERM");
        again.end("TERM");
    }
}

#[test]
fn a_path_from_a_pipe_is_sent_as_text() {
    let (mut a, at_a) = node(&[]);
    let (mut b, _) = node(&["--join", &at_a]);
    b.write_stdin(b"/usr/bin\n/sizes\n");
    a.wait_for_stdout(": /usr/bin\n");
    a.wait_for_stdout(": /sizes\n");
    b.end("TERM");
    assert_eq!(a.end("TERM").out.lines().count(), 2);
}

#[test]
fn a_node_that_does_not_start_leaves_the_previous_recording() {
    let (first, at) = node(&[]);
    let record = folder("recording").join("old.trace");
    fs::write(&record, "an old trace").expect("a file of the test");
    let path = record.to_str().expect("a path of ASCII");
    let in_use = finish(&["run", "--bind", &at, "--record", path]);
    assert_eq!((in_use.code, fs::read(&record).ok()), (Some(2), Some(b"an old trace".to_vec())));
    first.end("TERM");
}

#[test]
fn addresses_that_cannot_be_reached_are_refused() {
    let wrong: [(&[&str], &str); 8] = [
        (&["--join", "127.0.0.1:0"], "give the port"),
        (&["--join", "[::1]:7000"], "IPv6"),
        (&["--join", "203.0.113.7:9"], "--bind an address of this host"),
        (&["--bind", "[::1]:0", "--join", "127.0.0.1:9"], "--bind an IPv4 address"),
        (&["--join", "224.0.0.1:9"], "no node can be there"),
        (&["--advertise", "127.0.0.1:0"], "no node can be there"),
        (&["--bind", "224.0.0.1:0"], "no node can be at 224.0.0.1:"),
        (&["--bind", "255.255.255.255:0"], "255.255.255.255:"),
    ];
    for (flags, what) in wrong {
        let refused = finish(&[&["run", "--insecure", "--in-memory"], flags].concat());
        assert!(refused.error().contains(what), "{refused:?}");
    }
    let file = folder("nowhere").join("node.toml");
    fs::write(&file, "join = [\"0.0.0.0:7401\"]").expect("a file of the test");
    let refused = finish(&["run", "--config", file.to_str().expect("a path of ASCII")]);
    assert!(refused.error().contains("no node can be there"), "{refused:?}");
}

#[test]
fn a_node_ignores_its_own_address_in_its_list() {
    let (free, at) = node(&[]);
    free.end("TERM");
    let periods = ["--gossip-interval", "50ms", "--probe-interval", "50ms"];
    let both = [&["run", "--bind", &at, "--join", &at], &periods[..]].concat();
    let mut first = start(&both);
    let said = first.wait_for_stderr("listening on ");
    assert!(said.contains("(its own address in --join is ignored)"), "{said}");
    let (mut second, _) = node(&["--join", &at]);
    second.wait_for_stderr("joined: ");
    first.write_stdin(b"welcome\n");
    second.wait_for_stdout("welcome");
    second.end("TERM");
    first.end("TERM");
}

#[test]
fn a_node_names_the_address_on_which_it_listens_and_the_advertised_one() {
    let (free, advertised) = node(&[]);
    free.end("TERM");
    let (node, named) = node(&["--advertise", &advertised]);
    let (local, others) = named.split_once(", advertised as ").expect("both addresses");
    assert!(local.starts_with("127.0.0.1:") && local != advertised, "{named}");
    assert_eq!(others, advertised);
    node.end("TERM");
}

#[test]
fn one_live_address_of_several_is_enough() {
    let (gone, nowhere) = node(&[]);
    gone.end("TERM");
    let (mut first, at) = node(&[]);
    let (mut second, _) = node(&["--join", &nowhere, "--join", &at]);
    second.wait_for_stderr("joined: ");
    first.write_stdin(b"welcome\n");
    second.wait_for_stdout("welcome");
    second.end("TERM");
    first.end("TERM");
}

#[test]
fn a_node_cannot_join_through_a_node_of_another_cluster() {
    let (strange, at) = node(&["--label", "elsewhere"]);
    let (mut lost, _) = node(&["--join", &at]);
    let said = lost.wait_for_stderr("cannot join: ");
    assert!(said.contains(&at) && said.contains("label"), "{said}");
    let finished = lost.end("TERM");
    assert!(!finished.err.contains("joined: "), "{finished:?}");
    strange.end("TERM");
}

#[test]
fn a_group_goes_on_after_a_node_has_left() {
    let (mut a, at_a) = node(&["--json"]);
    let (mut b, _) = node(&["--join", &at_a]);
    let (mut c, _) = node(&["--join", &at_a]);
    b.wait_for_stderr("joined: ");
    c.wait_for_stderr("joined: ");
    b.end("TERM");
    c.write_stdin(b"still here\n");
    a.wait_for_stdout("still here");
    c.end("INT");
    a.end("TERM").json();
}

/// A shell limits the size of the files that the command writes, as a full disk does.
#[test]
fn a_recording_that_does_not_fit_on_the_disk_leaves_the_previous_one_and_the_document() {
    let folder = folder("full-disk");
    let record = folder.join("node.trace");
    fs::write(&record, "the previous trace").expect("a file of the test");
    let mut limited = Command::new("sh");
    limited.args(["-c", r#"trap "" XFSZ; ulimit -f 1; exec "$0" "$@""#]);
    limited.args([env!("CARGO_BIN_EXE_rumormill"), "run", "--json", "--record"]).arg(&record);
    limited.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut limited = Running::of(limited);
    limited.wait_for_stderr("listening on ");
    for _ in 0..10 {
        limited.write_stdin(&[&[b'x'; 500][..], b"\n"].concat());
    }
    limited.write_stdin(b"/value none\n");
    limited.wait_for_stderr("`none` is not a number");
    limited.signal("TERM");
    let finished = limited.finish();
    assert_eq!(finished.code, Some(2), "{finished:?}");
    let complaint = format!("error: cannot write {}: ", record.display());
    assert!(finished.err.contains(&complaint), "{finished:?}");
    assert!(finished.json()["counters"].is_object(), "{finished:?}");
    assert_eq!(fs::read(&record).ok(), Some(b"the previous trace".to_vec()));
    assert_eq!(fs::read_dir(&folder).map(Iterator::count).ok(), Some(1), "a part is left");
}

/// Encodes a text as editors on Windows do: UTF-16 with a byte order mark and CRLF.
fn utf16(text: &str) -> Vec<u8> {
    let text = format!("\u{feff}{text}").replace('\n', "\r\n");
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[test]
fn settings_and_titles_are_read_as_windows_saves_them() {
    let folder = folder("windows");
    let (settings, titles) = (folder.join("node.toml"), folder.join("titles.txt"));
    let text = "label = \"büro\"\nbind = \"127.0.0.1:0\"\nshare_list = \"titles.txt\"\nprobe_interval = '50ms'\n";
    fs::write(&settings, utf16(text)).expect("a file of the test");
    fs::write(&titles, utf16("Straße\nοδος\n")).expect("a file of the test");
    let mut sharing = command(&["run", "--config", "node.toml"]);
    sharing.current_dir(&folder);
    let mut sharing = Running::of(sharing);
    sharing.wait_for_stderr("sharing 2 titles from titles.txt");
    let at = address(&mut sharing);
    for (query, title) in [("STRASSE", "Straße"), ("ΟΔΟΣ", "οδος")] {
        let search = ["search", query, "--via", &at, "--label", "büro", "--probe-interval", "50ms"];
        let found = finish(&[&search[..], &["--mode", "rings", "--within", "60s"]].concat());
        assert_eq!((found.code, found.out), (Some(0), format!("{title}  @ {at}  (hops 1)\n")));
    }
    sharing.end("TERM");

    fs::write(&titles, b"one\ncaf\xe9\n").expect("a file of the test");
    let refused = finish(&["run", "--share-list", titles.to_str().expect("a path of ASCII")]);
    let error = refused.error();
    assert!(
        error.contains("titles.txt: line 2 is not valid text; save the file as UTF-8"),
        "{error}"
    );
}

#[test]
fn a_value_that_is_wrong_is_named_with_its_range_or_form() {
    let wrong: [(&[&str], &str); 12] = [
        (&["--name", "a\nb"], "a control character"),
        (&["--tag", "role"], "such as role=web"),
        (&["--tag", "value=3"], "use --value"),
        (&["--tag", "a=1", "--tag", "a=2"], "the same key"),
        (&["--tag", "a=b\tc"], "a control character"),
        (&["--join", "home"], "add the port, such as home:7101, or give --bind a fixed port"),
        (&["--join", "127.0.0.1"], "add the port, such as 127.0.0.1:7101"),
        (&["--view", "many"], "'many' for '--view <NODES>': give a whole number from 1 to 250"),
        (&["--view", "-1"], "'-1' for '--view <NODES>': give a whole number from 1 to 250"),
        (&["--size", "0"], "'0' for '--size <NODES>': give a whole number from 1 to"),
        (&["--probe-interval", "50"], "'50' for '--probe-interval <TIME>': "),
        (&["--value", "warm"], "give a number from -1000000000000 to 1000000000000"),
    ];
    for (flags, what) in wrong {
        let refused = finish(&[&["run"], flags].concat());
        assert!(refused.error().contains(what), "{refused:?}");
    }
}

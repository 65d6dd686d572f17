//! `rumormill search`, and what `rumormill run` lets it find.

use std::collections::BTreeSet;
use std::fs;
use std::net::{SocketAddr, UdpSocket};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rumormill::node::driver::{Config, Handle, Notices, spawn};
use rumormill::reach::Millionths;
use rumormill::{Epoch, Neighborhood, Node, SocketPeer, Ticks};
use rumormill_contract::wire::Label;
use rumormill_protocols::protocols::rendezvous::Rendezvous;
use rumormill_protocols::protocols::search::{self, MAX_QUERY, Search};
use rumormill_protocols::protocols::{reach, streams};
use rumormill_protocols::stacks::delivery::Delivery;
use rumormill_protocols::stacks::overlay::{self, Overlay};
use rumormill_protocols::stacks::partial_view::PartialView;
use rumormill_protocols::stacks::provider::Provider;
use rumormill_protocols::stacks::size_estimator::{self, SizeEstimator};
use rumormill_protocols::stacks::standard::{Notice, Request, Standard};
use rumormill_tokio::catalogue::{Memory, QueryResponder};
use serde_json::Value;
use tokio::runtime::Runtime;
use tokio::time::{sleep, timeout};

use crate::process::{LIMIT, Running, finish, folder, start};
use crate::run::node;

type Machine = Standard<SocketPeer>;

const NODES: usize = 200;
const TITLES: usize = 10;
const VIEW: u32 = 16;
const PERIOD: Ticks = Ticks(500);

/// A title that 2 % of the nodes share.
const REPLICATED: &str = "jazz/The Blue Train (live).flac";
const REPLICAS: [usize; 4] = [17, 58, 101, 163];

/// Nodes on sockets that have joined through the first, and share titles.
struct Library {
    nodes: Vec<Arc<Handle<Machine>>>,
    /// Dropping the runtime stops the nodes.
    runtime: Runtime,
}

impl Library {
    fn open() -> Self {
        let runtime = Runtime::new().expect("a runtime");
        let nodes = runtime.block_on(async {
            let mut nodes: Vec<Arc<Handle<Machine>>> = Vec::new();
            for number in 0..NODES {
                let first = nodes.first().map(|first| first.peer().address());
                let (node, notices) = start_member(number, first).await;
                tokio::spawn(answer(Arc::clone(&node), notices, titles(number)));
                nodes.push(node);
            }
            nodes
        });
        let library = Self { nodes, runtime };
        library.wait_until_views_are_full();
        library
    }

    fn wait_until_views_are_full(&self) {
        let full = async {
            for node in &self.nodes {
                while known(node).await < VIEW as usize {
                    sleep(Duration::from_millis(20)).await;
                }
            }
        };
        let in_time = self.runtime.block_on(async { timeout(LIMIT, full).await });
        in_time.expect("views are full at all");
    }

    fn address(&self, number: usize) -> String {
        self.nodes[number].peer().address().to_string()
    }

    fn replicas(&self) -> BTreeSet<String> {
        REPLICAS.iter().map(|&number| self.address(number)).collect()
    }

    /// Starts a search with these arguments.
    fn search(&self, arguments: &[&str]) -> Running {
        let via = self.address(NODES / 2);
        let common = [
            "search",
            "--overlay",
            "--label",
            "library",
            "--probe-interval",
            "500ms",
            "--via",
            &via,
        ];
        start(&[&common, arguments].concat())
    }
}

/// Each node has some titles of its own. A few nodes share one title in place of the last.
fn titles(number: usize) -> Memory {
    let own = (0..TITLES).map(|title| format!("shelf {number}/title {title}.txt"));
    let mut titles: Vec<_> = own.collect();
    if REPLICAS.contains(&number) {
        titles[TITLES - 1] = REPLICATED.into();
    }
    Memory::of(titles)
}

async fn start_member(
    number: usize,
    first: Option<SocketAddr>,
) -> (Arc<Handle<Machine>>, Notices<Machine>) {
    let mut config = Config::new(([127, 0, 0, 1], 0).into());
    config.label = Label::new("library").expect("it is short");
    config.seed = number as u64;
    let contacts = first.map(SocketPeer::contact).into_iter().collect();
    let machine = |me| Node::new(Neighborhood::new(me, VIEW), member(contacts));
    let mut node = spawn(config, machine).await.expect("it starts");
    let notices = node.notices().expect("the first call returns them");
    (Arc::new(node), notices)
}

fn member(contacts: Vec<SocketPeer>) -> Machine {
    let broadcast = streams::Settings {
        margin: 64,
        tick: Ticks(10),
        period: PERIOD,
        patience: 10,
        max_message: 1000,
        max_payload: 1000,
        store: 100,
        credit: 10,
        subscribers: 10,
        streams: 10,
        for_neighbors: 0,
        forget_after: None,
        young: 0,
    };
    let reach = reach::Settings {
        tick: Ticks(10),
        period: PERIOD,
        at_once: 10,
        asked: 10,
        messages: 10,
        origins: 10,
        silence: Millionths::ZERO,
        keys: u32::MAX,
    };
    let crowd = PartialView::new(
        NODES as u32,
        Overlay::new(overlay::Settings::keeping(VIEW, PERIOD), contacts.clone()),
        SizeEstimator::new(size_estimator::Settings::every(PERIOD, NODES as u32), 0),
        Rendezvous::new(PERIOD, contacts),
    );
    let search = Search::new(search::Settings::over(VIEW, PERIOD));
    Standard::new(Provider::Overlay(crowd), Delivery::new(broadcast, reach), search)
}

async fn answer(node: Arc<Handle<Machine>>, mut notices: Notices<Machine>, titles: Memory) {
    let mut responder = QueryResponder::of(titles);
    while let Some(notice) = notices.next().await {
        if let Notice::Search(notice) = &notice
            && let Some(request) = responder.hear(notice)
        {
            node.request(Request::Search(request)).await.expect("it runs");
        }
    }
}

async fn known(node: &Handle<Machine>) -> usize {
    let known = |peer: &&SocketPeer| peer.epoch() != Epoch::UNKNOWN;
    let known = node.look(move |node| node.neighborhood.peers().iter().filter(known).count());
    known.await.expect("it runs")
}

/// The addresses in the lines with the title.
fn addresses(out: &str, title: &str) -> Vec<String> {
    let of_line = |line: &str| {
        let (found, rest) = line.split_once("  @ ").expect("a title and where it is");
        assert_eq!(found, title);
        rest.split_once("  (hops ").expect("how far away it is").0.into()
    };
    out.lines().map(of_line).collect()
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn what_two_of_a_hundred_nodes_have_is_found_among_two_hundred_nodes_and_two_thousand_files() {
    let library = Library::open();
    let wanted = ["blue", "--recall", "0.7", "--replicated", "0.02", "--size", "200", "--json"];
    let rings = ["blue", "--mode", "rings", "--enough", "4", "--degree", "16", "--json"];
    let walks = ["shelf title", "--mode", "walk", "--hops", "8", "--json", "--within", "60s"];
    // The searches run concurrently, since each of them mostly waits.
    let everywhere = library.search(&["BLUE train", "--degree", "16"]);
    let [wanted, rings] = [&wanted[..], &rings].map(|all| library.search(all));

    let found = everywhere.finish();
    assert_eq!(found.code, Some(0), "{found:?}");
    let at = addresses(&found.out, REPLICATED);
    assert_eq!(
        (at.len(), BTreeSet::from_iter(at)),
        (REPLICAS.len(), library.replicas()),
        "{found:?}"
    );
    assert!(found.err.contains("4 results at 4 nodes"), "{found:?}");

    let found = wanted.finish();
    assert_eq!(found.code, Some(0), "{found:?}");
    let document = found.json();
    assert!(document["plan"]["probability"].as_f64() >= Some(0.95), "{document}");
    assert!(document["servers"].as_u64() >= Some(3), "{document}");
    assert!(found.err.contains("of 4 nodes that have a match"), "{found:?}");

    let found = rings.finish();
    assert_eq!(found.code, Some(0), "{found:?}");
    let document = found.json();
    assert_eq!((&document["query"], &document["end"]), (&"blue".into(), &"over".into()));
    assert_eq!((&document["servers"], addresses_of(&document)), (&4.into(), library.replicas()));

    // These searches end early, so they run last. A client forwards the queries of other clients,
    // whose hits are lost if it has left.
    let mut walking = library.search(&walks);
    let nothing = library.search(&["no such title", "--within", "500ms", "--json"]);
    walking.wait_for_stderr("shelf ");
    let document = walking.end("TERM").json();
    assert_eq!(document["end"], "interrupted");
    assert!(document["results"].as_array().is_some_and(|results| !results.is_empty()));

    let nothing = nothing.finish();
    assert_eq!(nothing.code, Some(1), "{nothing:?}");
    let document = nothing.json();
    assert_eq!((&document["servers"], &document["end"]), (&0.into(), &"deadline".into()));
    assert!(nothing.err.contains("no results"), "{nothing:?}");
}

fn addresses_of(document: &Value) -> BTreeSet<String> {
    let results = document["results"].as_array().expect("a list").iter();
    let address = |result: &Value| {
        assert_eq!(result["title"], REPLICATED);
        assert!(result["hops"].as_u64() > Some(0) && result["seconds"].as_f64() > Some(0.0));
        result["address"].as_str().expect("an address").into()
    };
    results.map(address).collect()
}

/// Starts a node that joins through `via`, shares titles, and records a trace.
fn sharing(via: &str, share: &[&str], record: &Path) -> (Running, String) {
    let record = record.to_str().expect("a path of ASCII");
    let (mut running, at) = node(&[&["--join", via, "--record", record], share].concat());
    running.wait_for_stderr("joined: ");
    (running, at)
}

#[test]
fn the_files_of_a_folder_and_the_lines_of_a_list_are_found_and_the_traces_replay() {
    let folder = folder("shared");
    let (files, list) = (folder.join("files"), folder.join("list.txt"));
    fs::create_dir_all(files.join("jazz/Coltrane")).expect("a folder of the test");
    fs::write(files.join("jazz/Coltrane/Blue Train.flac"), "").expect("a file of the test");
    std::os::unix::fs::symlink("nowhere", files.join("Blue Link")).expect("a link of the test");
    fs::write(&list, "Kind of Blue\r\n\nBlue \x1b[2JMonk\n").expect("a file of the test");
    let [files, list] = [&files, &list].map(|path| path.to_str().expect("a path of ASCII"));

    let (mut asking, at_asking) = node(&["--json"]);
    let traces = ["files.trace", "list.trace"].map(|name| folder.join(name));
    let (of_files, at_files) = sharing(&at_asking, &["--share", files], &traces[0]);
    let (of_list, at_list) = sharing(&at_asking, &["--share-list", list, "--json"], &traces[1]);

    let words = ["blue", "--mode", "rings", "--enough", "2", "--within", "60s"];
    let via = ["search", "--via", &at_files, "--via", &at_list, "--probe-interval", "100ms"];
    let found = finish(&[&via[..], &words].concat());
    assert_eq!(found.code, Some(0), "{found:?}");
    let titles = |line: &str| line.rsplit_once("  (").expect("how far away it is").0.to_owned();
    let lines: BTreeSet<_> = found.out.lines().map(titles).collect();
    let expected = [
        format!("Blue \u{fffd}[2JMonk  @ {at_list}"),
        format!("Kind of Blue  @ {at_list}"),
        format!("jazz/Coltrane/Blue Train.flac  @ {at_files}"),
    ];
    assert_eq!(lines, BTreeSet::from(expected));

    asking.write_stdin(b"/find coltrane\n");
    asking.wait_for_stderr(&format!("jazz/Coltrane/Blue Train.flac  @ {at_files}  (hops 1)"));
    asking.write_stdin(b"/find \xff\n/find  \nfound\n");
    asking.wait_for_stderr("not searched: a query must be text");
    asking.wait_for_stderr("not searched: a query needs at least one word");
    asking.write_stdin(format!("/find {}\n", "x".repeat(MAX_QUERY + 1)).as_bytes());
    asking.wait_for_stderr("at most 128");
    asking.wait_for_stderr("the search for `coltrane` has ended: 1 node has it");
    let searches = &asking.end("TERM").json()["searches"];
    assert_eq!((&searches["typed"], &searches["not_begun"]), (&4.into(), &3.into()), "{searches}");

    let finished = of_files.end("TERM");
    assert_eq!(finished.out, format!("{at_asking}: found\n"), "searches are not broadcast");
    assert!(finished.err.contains("sharing 1 file from"), "{finished:?}");
    assert!(finished.err.contains("left out: 1 links"), "{finished:?}");
    assert!(finished.err.contains("2 queries received, 2 queries answered"), "{finished:?}");
    let document = of_list.end("TERM").json();
    assert_eq!(document["shared"], 2);
    let asked = &document["asked"];
    assert_eq!((&asked["queries"], &asked["answered"]), (&2.into(), &1.into()), "{asked}");
    assert_eq!((&asked["results"], &asked["left_out"]), (&2.into(), &0.into()), "{asked}");
    for trace in traces {
        let replayed = finish(&["replay", trace.to_str().expect("a path of ASCII")]);
        assert_eq!(replayed.code, Some(0), "{replayed:?}");
    }
}

#[test]
fn a_node_that_only_searches_is_not_counted_and_has_no_value() {
    let (mut a, at_a) = node(&["--value", "10", "--json"]);
    let (b, _) = node(&["--join", &at_a, "--value", "10"]);
    for _ in 0..4 {
        let found =
            finish(&["search", "x", "--via", &at_a, "--within=300ms", "--probe-interval=50ms"]);
        assert_eq!(found.code, Some(1), "{found:?}");
    }
    let values = a.wait_for_stderr("the values are ");
    assert!(values.contains("10 on average, from 10 to 10"), "{values}");
    let size = &a.end("TERM").json()["size"]["counted"];
    b.end("TERM");
    assert_eq!((&size["low"], &size["high"]), (&2.into(), &2.into()));
}

#[test]
fn a_search_that_cannot_start_is_an_error_with_its_cause() {
    let long = "x".repeat(MAX_QUERY + 1);
    let (_node, at) = node(&["--label", "elsewhere"]);
    let dead = ["search", "song", "--join-timeout", "300ms", "--probe-interval", "50ms", "--via"];
    let silent = UdpSocket::bind("127.0.0.1:0").expect("a socket");
    let at_silent = silent.local_addr().expect("an address").to_string();
    for (unsuitable, complaint) in [
        (&at_silent, format!("no node of the cluster `rumormill` answers at {at_silent}")),
        (&at, format!("cannot join through {at}: the setting `label` differs")),
    ] {
        let finished = finish(&[&dead[..], &[unsuitable]].concat());
        let error = finished.error();
        assert!(error.starts_with(&complaint) && error.contains("--label"), "{finished:?}");
    }
    let wrong: [(&[&str], &str); 7] = [
        (&[&long, "--via", &at], "at most 128"),
        (&["  ", "--via", &at], "at least one word"),
        (&["song"], "--via"),
        (&["song", "--via", "127.0.0.1:0"], "give the port"),
        (&["song", "--via", &at, "--ttl", "17"], "from 1 to 16"),
        (&["song", "--via", &at, "--hops", "3"], "it needs --mode walk"),
        (&["song", "--via", &at, "--mode", "walk", "--ttl", "3"], "--mode flood or rings"),
    ];
    for (arguments, advice) in wrong {
        let finished = finish(&[&["search"], arguments].concat());
        assert!(finished.error().contains(advice), "{arguments:?}: {finished:?}");
    }
}

#[test]
fn a_path_that_cannot_be_shared_is_an_error() {
    let folder = folder("unshared");
    let folder = folder.to_str().expect("a path of ASCII");
    let wrong: [(&[&str], &str); 4] = [
        (&["--share", "/nowhere"], "cannot read the directory /nowhere"),
        (&["--share-list", "/nowhere"], "cannot read /nowhere"),
        (&["--share-list", folder], "cannot read "),
        (&["--share", folder, "--share-list", "/dev/null"], "use one of them"),
    ];
    for (arguments, advice) in wrong {
        let finished = finish(&[&["run"], arguments].concat());
        assert!(finished.error().contains(advice), "{arguments:?}: {finished:?}");
    }
}

/// A flood to two of the three nodes would miss the only match in a third of the searches.
#[test]
fn a_planned_search_finds_the_only_match_in_a_group_of_three() {
    let titles = folder("three").join("titles.txt");
    fs::write(&titles, "The key of the safe\n").expect("a file of the test");
    let (first, at) = node(&[]);
    let (mut second, _) = node(&["--join", &at]);
    let share = ["--join", &at, "--share-list", titles.to_str().expect("a path of ASCII")];
    let (mut third, _) = node(&share);
    second.wait_for_stderr("joined: ");
    third.wait_for_stderr("joined: ");
    let search =
        ["search", "safe", "--via", &at, "--probe-interval", "50ms", "--within", "60s", "--json"];
    let wanted = ["--recall", "1", "--probability", "0.995", "--replicated", "0.34", "--size", "3"];
    let search = [&search[..], &wanted].concat();
    let found = finish(&search);
    let plan = &found.json()["plan"];
    assert_eq!((&plan["ttl"], &plan["degree"]), (&1.into(), &3.into()), "{found:?}");
    assert_eq!((found.code, &plan["having"]), (Some(0), &1.0.into()), "{found:?}");
    for node in [first, second, third] {
        node.end("TERM");
    }
}

//! Algorithms 4 to 8 of "The Art of Programming Gossip-based Systems", each on ten UDP sockets on
//! loopback. The output uses the names of the paper's listings.
//!
//! Run all five with `cargo run --example paper`, or one with `cargo run --example paper 5`.

use std::collections::BTreeSet;
use std::error::Error;
use std::time::Duration;
use std::{env, iter};

use rumormill::bytes::Bytes;
use rumormill::node::driver::{Bound, Config, Handle, Notices};
use rumormill::protocols::cyclon::{self, Cyclon};
use rumormill::protocols::neighbor_management::{self as management, NeighborManagement};
use rumormill::protocols::random_walk::{self as walk, Distance, RandomWalk};
use rumormill::protocols::renyi_erdos::{self, RenyiErdos};
use rumormill::protocols::search::{self, Search};
use rumormill::wire::{Label, Wire};
use rumormill::{Neighborhood, Node, Peer, Protocol, Route, SocketPeer, Ticks, rumor, stack};
use tokio::time::{sleep, timeout};

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

const ALGORITHMS: [&str; 5] = ["4", "5", "6", "7", "8"];

const NODES: usize = 10;

/// The number of neighbours in a partial view: the paper's `MAX-DEGREE`.
const DEGREE: usize = 4;

/// The period of heartbeats and shuffles. A tick lasts a millisecond.
const PERIOD: Ticks = Ticks(100);

/// The period of the algorithms that need their timer only to retransmit and to forget.
const LONG_PERIOD: Ticks = Ticks(5000);

/// The time limit for one algorithm, which normally takes less than a second.
const DEADLINE: Duration = Duration::from_secs(60);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result {
    let mut algorithms = Vec::from_iter(env::args().skip(1));
    if algorithms.is_empty() {
        algorithms.extend(ALGORITHMS.map(String::from));
    }
    for algorithm in algorithms {
        run(&algorithm).await?;
    }
    Ok(())
}

async fn run(algorithm: &str) -> Result {
    match algorithm {
        "4" => timeout(DEADLINE, replace_a_failed_neighbor()).await?,
        "5" => timeout(DEADLINE, broadcast()).await?,
        "6" => timeout(DEADLINE, take_a_random_walk()).await?,
        "7" => timeout(DEADLINE, search_for_files()).await?,
        "8" => timeout(DEADLINE, shuffle()).await?,
        _ => Err(format!("there is no Algorithm {algorithm}; choose 4, 5, 6, 7 or 8").into()),
    }
}

stack! {
    /// Algorithm 4, whose `RandomNode()` is a walk of Algorithm 6.
    struct SelfHealing<P> notifies management::Notice<P> {
        neighbors: Neighbors(NeighborManagement<P>) => route_neighbors,
        walk: Walk(RandomWalk<P>) => route_walk,
    }
}

fn route_neighbors<P: Peer>(
    notice: management::Notice<P>,
) -> Route<Request<P>, management::Notice<P>> {
    match notice {
        management::Notice::Wanted => Route::Layer(Request::Walk(walk_start(Distance::Usual))),
        other => Route::Application(other),
    }
}

fn route_walk<P: Peer>(notice: walk::Notice<P>) -> Route<Request<P>, management::Notice<P>> {
    let answer = match notice {
        walk::Notice::Ended { at, .. } => management::Request::Candidate(at),
        walk::Notice::Failed { .. } => management::Request::NotFound,
        walk::Notice::Refused { .. } => return Route::Nowhere,
    };
    Route::Layer(Request::Neighbors(answer))
}

fn walk_start(distance: Distance) -> walk::Request {
    walk::Request { tag: 0, distance, mode: walk::Mode::Plain }
}

async fn replace_a_failed_neighbor() -> Result {
    println!("Algorithm 4, automatic neighbour management");
    let settings = management::Settings::keeping(DEGREE as u32, PERIOD);
    let patience = settings.patience;
    let neighbors = NeighborManagement::new(settings, Vec::new());
    let walk = RandomWalk::new(walk::Settings::every(Ticks(PERIOD.0 / 4)));
    let mut ring = Ring::start(DEGREE, SelfHealing { neighbors, walk }).await?;
    let before = ring.view(0).await?;
    println!("  node 0: GetNeighbors() = {before:?}");

    ring.crash(1);
    println!("  node 1 crashes");
    let failure = management::Notice::Failed(ring.peers[1]);
    while ring.notice(0).await? != failure {}
    println!("  node 0: Failure(1), since {patience} PINGs in a row got no reply");

    let after = ring.view_once(0, |view| view.len() == DEGREE).await?;
    let found = after.difference(&before).next().expect("a new neighbour");
    assert!(!after.contains(&1));
    println!("  node 0: RandomNode() = {found}, so addNeighbor({found})");
    println!("  node 0: GetNeighbors() = {after:?}");
    Ok(())
}

async fn broadcast() -> Result {
    println!("Algorithm 5, Rényi-Erdős broadcast");
    let protocol = RenyiErdos::new(renyi_erdos::Settings::every(LONG_PERIOD));
    let mut ring = Ring::start(NODES - 1, protocol).await?;
    let fanout = ring.node(0).look(|node| node.protocol.fanout().whole()).await? as u64;
    assert_eq!(fanout, (NODES as f64).ln() as u64 + 4);
    let rounded = format!("{fanout} or {}", fanout + 1);
    println!("  N = {NODES}, so the fanout ln N + 4 is rounded at random to {rounded}");

    let text = "hello";
    ring.node(0).request(renyi_erdos::Request::Broadcast(text.into())).await?;
    println!("  node 0 broadcasts {text:?}");
    for index in 0..NODES {
        let notice = ring.notice(index).await?;
        assert!(matches!(notice, rumor::Notice::Delivered(rumor) if rumor.payload == text));
        let counters = ring.node(index).counters_once(|it| it.outgoing.sent >= fanout).await;
        assert!(counters.outgoing.sent <= fanout + 1);
    }
    println!("  all nodes: msg ∉ Received, so send(RENYI-ERDOS, msg) to GetNeighbors({rounded})");

    let copies = loop {
        let copies = ring.received();
        if copies.iter().sum::<u64>() >= fanout * NODES as u64 {
            break copies;
        }
        sleep(Duration::from_millis(1)).await;
    };
    assert!(ring.notices.iter().all(|notices| notices.waiting() == 0));
    println!("  the nodes have received {copies:?} copies, and each has delivered msg once");
    Ok(())
}

async fn take_a_random_walk() -> Result {
    println!("Algorithm 6, random walk");
    let settings = walk::Settings::every(LONG_PERIOD);
    let distance = settings.distance;
    let mut ring = Ring::start(DEGREE, RandomWalk::new(settings)).await?;

    ring.node(0).request(walk_start(Distance::Exactly(distance))).await?;
    println!("  node 0: WalkStart({distance})");
    let (last, path) = loop {
        match ring.notice(0).await? {
            walk::Notice::Ended { at, path, .. } => break (ring.number(at), path),
            walk::Notice::Failed { failure, .. } => return Err(failure.into()),
            walk::Notice::Refused { .. } => {}
        }
    };

    let path = Vec::from_iter(path.into_iter().map(|peer| ring.number(peer)));
    assert_eq!(path.len(), usize::from(distance));
    assert_eq!(path.last(), Some(&last));
    for (&from, to) in iter::once(&0).chain(&path).zip(&path) {
        let view = ring.view(from).await?;
        assert!(view.contains(to));
        println!("  node {from}: send(WALK) to {to}, one of {view:?}");
    }
    println!("  node 0: WalkDone({last}), with msg[path] = {path:?}");
    Ok(())
}

/// The shared files, each with the node that has it.
const FILES: [(usize, &str); 3] = [(3, "gossip.pdf"), (5, "paxos.pdf"), (9, "gossip.ogg")];

/// The paper's `SELECT query FROM files`.
fn select(query: &[u8], node: usize) -> Vec<Bytes> {
    let files = FILES.into_iter().filter(|(owner, _)| *owner == node);
    files.map(|(_, name)| Bytes::from(name)).filter(|name| name.starts_with(query)).collect()
}

async fn search_for_files() -> Result {
    println!("Algorithm 7, Gnutella search");
    let settings = search::Settings::over(DEGREE as u32, LONG_PERIOD);
    let mut ring = Ring::start(DEGREE, Search::new(settings)).await?;

    let query = "gossip";
    let mode = search::Mode::GNUTELLA;
    ring.node(0).request(search::Request::Search { tag: 0, text: query.into(), mode }).await?;
    println!("  node 0: QueryStart({query:?}), as a {mode:?}");
    let mut servers = BTreeSet::new();
    for index in 1..NODES {
        let search::Notice::Asked { id, text } = ring.notice(index).await? else {
            return Err(format!("node {index} did not get the query").into());
        };
        let results = select(&text, index);
        if !results.is_empty() {
            ring.node(index).request(search::Request::Matches { id, results }).await?;
            servers.insert(index);
        }
    }
    assert_eq!(servers, [3, 9].into());
    println!("  all other nodes: SELECT {query:?} FROM files, with hits at {servers:?}");

    while !servers.is_empty() {
        let search::Notice::Hit { server, hops, results, .. } = ring.notice(0).await? else {
            return Err("the search ended before all hits had returned".into());
        };
        let server = ring.number(server);
        assert!(servers.remove(&server));
        assert_eq!(results, select(query.as_bytes(), server));
        assert!((server.div_ceil(DEGREE)..=7).contains(&hops.into()));
        let file = str::from_utf8(&results[0])?;
        println!("  node 0: QUERY-HIT {file:?} @ {server}, over a reverse path of length {hops}");
    }
    Ok(())
}

async fn shuffle() -> Result {
    println!("Algorithm 8, CYCLON");
    let settings = cyclon::Settings::keeping(DEGREE as u32, PERIOD);
    println!("  all nodes shuffle, with ℓ = {} and MAX-DEGREE = {DEGREE}", settings.length);
    let ring = Ring::start(DEGREE, Cyclon::new(settings)).await?;

    let mut view = ring.view(0).await?;
    let mut met = view.clone();
    println!("  node 0: GetNeighbors() = {view:?}");
    while met.len() < NODES - 1 {
        view = ring.view_once(0, |next| *next != view).await?;
        assert!(view.len() <= DEGREE && !view.contains(&0));
        println!("  node 0: GetNeighbors() = {view:?} after a SHUFFLE");
        met.extend(&view);
    }
    println!("  node 0 has had every other node as a neighbour, but at most {DEGREE} at a time");
    Ok(())
}

/// The nodes of one algorithm, numbered from 0. Each runs on a socket of its own.
struct Ring<X: Protocol<SocketPeer>> {
    peers: Vec<SocketPeer>,
    /// The handle of each node that has not crashed.
    nodes: Vec<Option<Handle<X>>>,
    notices: Vec<Notices<X>>,
}

/// The numbers of a node's neighbours.
type View = BTreeSet<usize>;

impl<X: Protocol<SocketPeer, Message: Wire>> Ring<X> {
    /// Starts the nodes. The first neighbours of each node are its `degree` successors on a ring.
    async fn start(degree: usize, protocol: X) -> Result<Self> {
        let mut sockets = Vec::new();
        for index in 0..NODES {
            let mut config = Config::new("127.0.0.1:0".parse()?);
            config.label = Label::new("paper")?;
            // Algorithm 5 can miss a node by chance. With fixed seeds, every run has the same luck.
            config.seed = index as u64 + 1;
            sockets.push(Bound::bind(config).await?);
        }
        let peers = Vec::from_iter(sockets.iter().map(Bound::peer));
        let mut nodes = Vec::new();
        let mut notices = Vec::new();
        for (index, socket) in sockets.into_iter().enumerate() {
            let successors = (1..=degree).map(|step| peers[(index + step) % NODES]);
            let view = Neighborhood::of(socket.peer(), successors);
            let mut node = socket.spawn(Node::new(view, protocol.clone()))?;
            notices.extend(node.notices());
            nodes.push(Some(node));
        }
        Ok(Self { peers, nodes, notices })
    }

    fn node(&self, index: usize) -> &Handle<X> {
        self.nodes[index].as_ref().expect("a running node")
    }

    fn number(&self, peer: SocketPeer) -> usize {
        self.peers.iter().position(|it| *it == peer).expect("one of the nodes")
    }

    /// Stops a node without telling the others.
    fn crash(&mut self, index: usize) {
        self.nodes[index] = None;
    }

    /// Waits for a node's next notice.
    async fn notice(&mut self, index: usize) -> Result<X::Notice> {
        Ok(self.notices[index].next().await.ok_or("the node has stopped")?)
    }

    /// The number of messages that each running node has handled.
    fn received(&self) -> Vec<u64> {
        self.nodes.iter().flatten().map(|node| node.counters().incoming.accepted).collect()
    }

    async fn view(&self, index: usize) -> Result<View> {
        let peers = self.node(index).look(|node| node.neighborhood.peers().to_vec()).await?;
        Ok(peers.into_iter().map(|peer| self.number(peer)).collect())
    }

    /// Waits until a node's view satisfies the condition. The view can change only in a step of the
    /// node, and each step changes the node's counters.
    async fn view_once(&self, index: usize, condition: impl Fn(&View) -> bool) -> Result<View> {
        loop {
            let counters = self.node(index).counters();
            let view = self.view(index).await?;
            if condition(&view) {
                return Ok(view);
            }
            self.node(index).counters_once(|now| *now != counters).await;
        }
    }
}

#[tokio::test]
async fn each_algorithm_does_what_the_output_says() -> Result {
    for algorithm in ALGORITHMS {
        run(algorithm).await?;
    }
    Ok(())
}

#[tokio::test]
async fn an_unknown_algorithm_is_refused() {
    let error = run("3").await.expect_err("the paper has no such algorithm");
    assert_eq!(error.to_string(), "there is no Algorithm 3; choose 4, 5, 6, 7 or 8");
}

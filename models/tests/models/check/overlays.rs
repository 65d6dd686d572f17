//! Checks of protocols that keep their own views, and the walks that precede a long search.

use std::collections::BTreeSet;
use std::error::Error;
use std::num::NonZeroU16;

use roxmltree::Document;
use rumormill_contract::{Bias, Change, Context, Never, Peer, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::Limits;
use rumormill_models::check::{CheckError, Topology};
use rumormill_models::{ClusterCheck, ClusterState};
use rumormill_protocols::protocols::cyclon::{Cyclon, Mode, Settings};
use serde::{Deserialize, Serialize};

use super::{has_parts, refuted};

type Outcome = Result<(), Box<dyn Error>>;

/// Greets its first neighbours once, and adds whoever greets it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Greeter {
    /// The number of peers in the view at the start.
    first: u8,
    ups: u8,
    downs: u8,
}

impl<P: Peer> Protocol<P> for Greeter {
    type Message = ();
    type Timer = ();
    type Request = Never;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        self.first = context.neighborhood().peers().len() as u8;
        context.set_timer(Ticks(1), ());
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        context.send_to_all(());
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, (): ()) {
        _ = context.add_neighbor(from);
    }

    fn on_neighbor(&mut self, _: &mut Context<'_, P, Self>, change: Change<P>) {
        match change {
            Change::Up(_) => self.ups += 1,
            Change::Down(_) => self.downs += 1,
        }
    }
}

fn greeters<P: Peer>(topology: Topology, capacity: u32) -> ClusterCheck<P, Greeter> {
    let check = ClusterCheck::new(Greeter::default()).topology(topology, capacity);
    check.cold_start(false).restarts(0).duplicates(0)
}

fn has_degree<P: Peer, X: Protocol<P>>(cluster: &ClusterState<'_, P, X>, most: usize) -> bool {
    cluster.degrees().all(|degree| degree <= most)
}

fn cyclon<P: Peer>() -> ClusterCheck<P, Cyclon<P>> {
    let settings = Settings {
        mode: Mode::Simple,
        length: 2,
        period: Ticks(1),
        max_age: 0,
        numbers: NonZeroU16::MIN,
    };
    let check = ClusterCheck::new(Cyclon::new(settings));
    check.topology(Topology::ring(1), 1).cold_start(false).restarts(0).duplicates(0)
}

#[test]
fn cyclon_keeps_its_degree_and_loss_disconnects_it() -> Outcome {
    let degree = cyclon().always("degree", |cluster| has_degree(cluster, 1));
    let summary = degree.in_flight(2).cross_check(true).explore()?.to_string();
    has_parts(
        summary,
        &["3 nodes that keep their own views", "without: a cold start, false suspicions"],
    );

    // Pointers in flight are invisible, so the question is whether the overlay stays in pieces.
    let connected = cyclon().eventually_always("connected", |cluster| cluster.is_connected());
    refuted(connected, &["is lost", "view []"]);

    let split = || cyclon().sometimes("split", |cluster| !cluster.is_connected());
    assert_eq!(split().exact("split", 3)?.ever().to_string(), "0");
    assert_eq!(split().loss_rate(Bias::new(1, 10)?).exact("split", 3)?.ever().to_string(), "1");
    Ok(())
}

#[test]
fn a_star_overloads_its_seed_unless_the_capacity_prevents_it() -> Outcome {
    let check =
        |capacity| greeters(Topology::star(), capacity).always("degree", |it| has_degree(it, 1));
    refuted(check(2), &["view: [n1] → [n1, n2]"]);
    assert_eq!(check(2).sample(0..20).map_err(|it| it.property()), Err(Some("degree")));
    assert!(check(1).explore()?.covers_unbounded_network());
    Ok(())
}

#[test]
fn a_protocol_sees_its_view_as_in_a_driver() -> Outcome {
    let is_tallied = |cluster: &ClusterState<'_, ModelPeer, Greeter>| {
        let tallies = cluster.states().map(|it| usize::from(it.first + it.ups - it.downs));
        tallies.eq(cluster.degrees()) && cluster.states().all(|it| it.first == 1)
    };
    let check = greeters(Topology::ring(1), 2).always("tallied", is_tallied).cold_start(true);
    let renews =
        |cluster: &ClusterState<'_, ModelPeer, Greeter>| cluster.states().any(|it| it.downs > 0);
    check
        .clone()
        .restarts(1)
        .sometimes("a restarted neighbour replaces the old one", renews)
        .explore()?;
    check.always("no peer is removed", move |cluster| !renews(cluster)).explore()?;
    Ok(())
}

#[test]
fn false_suspicions_remove_neighbours_only_on_request() -> Outcome {
    let connected = |check: ClusterCheck<ModelPeer, Greeter>| {
        check.nodes(2).always("connected", |it| it.is_connected())
    };
    connected(greeters(Topology::ring(1), 1)).explore()?;
    let before =
        ClusterCheck::new(Greeter::default()).false_suspicions(true).topology(Topology::ring(1), 1);
    for check in [before.cold_start(false), greeters(Topology::ring(1), 1).false_suspicions(true)] {
        refuted(connected(check.clone()), &["sees Down"]);
        assert!(connected(check).sample(0..200).is_err());
    }
    Ok(())
}

/// Two of the eight choices of one neighbour each form a cycle through three nodes.
#[test]
fn random_views_are_uniform_in_all_tools() -> Outcome {
    fn check<P: Peer>() -> ClusterCheck<P, Greeter> {
        greeters(Topology::random(1), 1).sometimes("a cycle", |it| it.is_strongly_connected())
    }
    check().explore()?;
    refuted(check().always("no cycle", |it| !it.is_strongly_connected()), &["it draws"]);
    assert_eq!(check().exact("a cycle", 1)?.ever().to_string(), "1/4");
    // Four standard deviations: a false alarm has a probability of 6e-5.
    let never = check().simulate("a cycle", [3], 0..1200)?.never(3).ok_or("it was simulated")?;
    assert!((840..=960).contains(&never), "{never}");
    Ok(())
}

#[test]
fn a_simulation_reports_the_final_in_degrees() -> Outcome {
    let check = greeters(Topology::star(), 2).sometimes("full", |it| !has_degree(it, 1));
    let timings = check.simulate("full", [10_000], 0..2)?;
    let counts = Vec::from_iter(timings.in_degrees(10_000).ok_or("it has a topology")?.counts());
    assert_eq!(counts, [(0, 2 * 9997), (1, 2 * 2), (9999, 2)]);
    has_parts(timings.to_string(), &["final in-degrees among 10000 nodes: 0 to 9999"]);
    Ok(())
}

#[test]
fn an_impossible_topology_is_refused_with_its_cause() {
    let cases = [
        (Topology::ring(2), "has a size of 2, but a capacity of 1"),
        (Topology::random(2), "has a size of 2, but a capacity of 1"),
        (Topology::from_fn(|node, _| vec![node]), "its own neighbour"),
        (Topology::from_fn(|_, nodes| vec![nodes]), "names node 3, but there are only 3 nodes"),
        (Topology::from_fn(|_, _| panic!("no view")), "no view"),
    ];
    let twice = greeters(Topology::from_fn(|node, nodes| vec![(node + 1) % nodes; 2]), 2);
    let refusal = twice.sometimes("any", |_| true).explore().expect_err("it is impossible");
    has_parts(refusal.to_string(), &["names node 1 twice"]);
    for (topology, cause) in cases {
        let explored = greeters(topology.clone(), 1).sometimes("any", |_| true).explore().map(drop);
        let simulated = greeters(topology, 1).sometimes("any", |_| true).simulate("any", [3], 0..1);
        for result in [explored, simulated.map(drop)] {
            has_parts(result.expect_err("it is impossible").to_string(), &[cause]);
        }
    }
}

#[test]
fn what_needs_a_topology_or_cannot_have_one_says_so() {
    let hosted = ClusterCheck::new(Greeter::default()).nodes(2).false_suspicions(false);
    refuted(hosted.clone().always("any", |_| true), &["give the check a `topology`"]);
    refuted(
        hosted.always("connected", |it| it.is_connected()),
        &["only in a check with a `topology`"],
    );
}

#[test]
fn the_page_draws_the_views_after_each_step() -> Outcome {
    let check = greeters::<ModelPeer>(Topology::star(), 2).always("degree", |it| has_degree(it, 1));
    let html = check.explore().expect_err("the seed has two neighbours").html();
    let page = Document::parse(html.trim_start_matches("<!DOCTYPE html>"))?;
    let of_class =
        |class| page.descendants().filter(move |it| it.attribute("class") == Some(class));
    let steps = page.descendants().filter(|it| it.has_tag_name("li")).count();
    assert_eq!(of_class("overlay").count(), steps);
    let last = of_class("overlay").next_back().ok_or("there are steps")?;
    let titles = last.descendants().filter(|it| it.tag_name().name() == "title");
    let links = Vec::from_iter(titles.filter_map(|it| it.text()));
    let expected =
        ["0 to node 1: kept", "0 to node 2: added", "1 to node 0: kept", "2 to node 0: kept"];
    assert_eq!(links, expected.map(|it| format!("node {it}")));
    assert_eq!(of_class("message").count(), 2, "each arrow has a label");
    Ok(())
}

/// A mesh in the style of gossipsub, which accepts grafts beyond its upper degree.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Mesh(BTreeSet<ModelPeer>);

impl Protocol<ModelPeer> for Mesh {
    type Message = ();
    type Timer = ();
    type Request = Never;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
        context.set_timer(Ticks(100), ());
    }

    fn on_timer(&mut self, context: &mut Context<'_, ModelPeer, Self>, (): ()) {
        context.set_timer(Ticks(100), ());
        if self.0.is_empty() {
            let to = context.neighbors(1);
            self.0.extend(&to);
            context.send((), &to);
        }
    }

    fn on_message(&mut self, _: &mut Context<'_, ModelPeer, Self>, from: ModelPeer, (): ()) {
        self.0.insert(from);
    }

    fn on_neighbor(&mut self, _: &mut Context<'_, ModelPeer, Self>, change: Change<ModelPeer>) {
        if let Change::Down(peer) = change {
            self.0.remove(&peer);
        }
    }
}

#[test]
fn walks_refute_an_invariant_before_a_long_search_and_at_any_limit() {
    let check = ClusterCheck::new(Mesh::default()).nodes(4);
    let check = check.always("degree", |cluster| cluster.states().all(|it| it.0.len() <= 2));
    let tight = check.clone().limits(Limits { states: 100, ..Limits::default() });
    for check in [check, tight.clone(), tight.in_flight(3)] {
        refuted(check, &["note: `sample("]);
    }
}

#[test]
fn a_set_of_peers_does_not_count_as_growing() {
    for states in [1000, 5000, 20_000] {
        let check = ClusterCheck::new(Mesh::default()).nodes(4).in_flight(2);
        let check = check.always("any", |_| true).limits(Limits { states, ..Limits::default() });
        let text = check.cold_start(false).explore().expect_err("it is too large").to_string();
        assert!(!has_parts(text, &["incomplete"]).contains("keeps growing"));
    }
}

#[test]
fn stress_refuses_a_topology() {
    let check = cyclon().sometimes("any", |_| true);
    assert!(matches!(check.stress(0..1), Err(CheckError::Unsupported { setting: "topology", .. })));
}

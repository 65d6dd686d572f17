//! Draws the views of a few nodes as a directed graph in SVG. The nodes lie on a circle.

use std::collections::BTreeSet;
use std::f64::consts::TAU;

use rumormill_engine::ModelPeer;
use rumormill_engine::world::Views;

// Lengths are in pixels.
const SIDE: f64 = 150.0;
const CIRCLE: f64 = 56.0;
const NODE: f64 = 13.0;
/// The distance of an arrow from the line between its nodes, which keeps opposite arrows apart.
const LANE: f64 = 3.5;

type Link = (ModelPeer, ModelPeer);

/// A figure for each step, with the views after it.
pub(super) fn figures(steps: &[Views]) -> String {
    let peers = steps.iter().flatten().flat_map(|(node, view)| view.iter().chain([node]));
    let layout = Layout(Vec::from_iter(BTreeSet::from_iter(peers.copied())));
    let mut before = BTreeSet::new();
    let figure = |(number, views): (usize, &Views)| {
        let links = BTreeSet::from_iter(
            views.iter().flat_map(|(node, view)| view.iter().map(|it| (*node, *it))),
        );
        let svg = layout.draw(views, &before, &links);
        before = links;
        format!("<figure>{svg}<figcaption>{number}</figcaption></figure>")
    };
    (1..).zip(steps).map(figure).collect()
}

/// All peers that occur in a run. Each keeps its position in all figures.
struct Layout(Vec<ModelPeer>);

impl Layout {
    fn draw(&self, views: &Views, before: &BTreeSet<Link>, links: &BTreeSet<Link>) -> String {
        let class = |link| match (before.contains(link), links.contains(link)) {
            (false, _) => "added",
            (_, false) => "removed",
            _ => "kept",
        };
        let arrows = String::from_iter(before.union(links).map(|it| self.arrow(*it, class(it))));
        let nodes =
            String::from_iter(self.0.iter().map(|it| self.node(*it, views.contains_key(it))));
        format!("<svg class='overlay' role='img' viewBox='0 0 {SIDE} {SIDE}'>{arrows}{nodes}</svg>")
    }

    fn node(&self, peer: ModelPeer, is_running: bool) -> String {
        let [x, y] = self.position(peer);
        let class = if is_running { "running" } else { "stopped" };
        let name = format!("{}{}", peer.place(), "′".repeat(peer.life().into()));
        format!(
            "<g class='{class}' transform='translate({x:.1} {y:.1})'><circle r='{NODE}'/><text y='4.5'>{name}</text></g>"
        )
    }

    fn arrow(&self, (from, to): Link, class: &str) -> String {
        let [[x, y], [end_x, end_y]] = [from, to].map(|it| self.position(it));
        let degrees = libm::atan2(end_y - y, end_x - x).to_degrees();
        let tip = libm::hypot(end_x - x, end_y - y) - NODE - 1.0;
        format!(
            "<g class='{class}' transform='translate({x:.1} {y:.1})rotate({degrees:.1})'>\
             <title>{from} to {to}: {class}</title><line x1='{NODE}' y1='{LANE}' x2='{:.1}' y2='{LANE}'/>\
             <path d='M{tip:.1} {LANE}l-8-3.2v6.4z'/></g>",
            tip - 7.0,
        )
    }

    fn position(&self, peer: ModelPeer) -> [f64; 2] {
        let index = self.0.partition_point(|it| *it < peer);
        let angle = TAU * index as f64 / self.0.len() as f64;
        [SIDE / 2.0 + CIRCLE * libm::sin(angle), SIDE / 2.0 - CIRCLE * libm::cos(angle)]
    }
}

//! Statistics of an overlay, which the overlay experiments record at the end of each period.
//!
//! A node's *view* is its list of neighbours, and has a fixed capacity. Each entry is a *link*. A
//! link is *dead* if its target has stopped.

use rumormill_engine::experiments::statistics::outcome::share;
use rumormill_engine::simulate::{Graph, Group};
use rumormill_protocols::stacks::overlay::Overlay;

/// Statistics of an overlay at one time. A share with a zero denominator is `None`.
#[derive(Clone, Copy, Debug)]
pub(super) struct OverlayStats {
    /// The number of links to nodes that are not alive.
    pub(super) dead_links: u64,
    /// The share of all links that are dead.
    pub(super) dead: Option<f64>,
    /// The share of the view slots that are empty. In a small cluster, a view counts as having only
    /// one slot for each other live node.
    pub(super) missing: Option<f64>,
    /// The share of the views that are as full as they can be.
    pub(super) full: Option<f64>,
    /// The share of the live nodes outside the largest connected component.
    pub(super) outside: Option<f64>,
    /// The standard deviation of the in-degrees.
    pub(super) deviation: Option<f64>,
}

impl OverlayStats {
    /// The statistics of a cluster whose views have this capacity.
    pub(super) fn at(group: &Group<Overlay<u32>>, view: u32) -> Self {
        let (graph, alive) = (Graph::of(group), u64::from(group.alive()));
        let possible = u64::from(view).min(alive.saturating_sub(1));
        let dead_links = graph.dead_links();
        let links = graph.arrows() + dead_links;
        let sizes = group.nodes().map(|node| node.neighborhood.peers().len() as u64);
        let largest = graph.components().first().copied().unwrap_or(0);
        Self {
            dead_links,
            dead: share(dead_links, links),
            missing: share((alive * possible).saturating_sub(links), alive * possible),
            full: share(sizes.filter(|&size| size >= possible).count() as u64, alive),
            outside: share(alive - u64::from(largest), alive),
            deviation: graph.in_degree().deviation(),
        }
    }

    /// Whether all views are full, and no link is dead.
    pub(super) fn is_sound(&self) -> bool {
        self.dead_links == 0 && self.full == Some(1.0)
    }

    /// Whether all live nodes are connected.
    pub(super) fn is_connected(&self) -> bool {
        self.outside == Some(0.0)
    }
}

/// The number of periods until the condition first holds, given one entry for each period.
pub(super) fn until(
    history: &[OverlayStats],
    condition: impl Fn(&OverlayStats) -> bool,
) -> Option<f64> {
    history.iter().position(condition).map(|periods| periods as f64)
}

/// Extracts one statistic from each period, as a curve. A missing value becomes NaN, which makes
/// `Outcome::curve` omit the whole curve.
pub(super) fn curve(
    history: &[OverlayStats],
    of: impl Fn(&OverlayStats) -> Option<f64>,
) -> Vec<f64> {
    history.iter().map(|stats| of(stats).unwrap_or(f64::NAN)).collect()
}

#[cfg(test)]
mod tests {
    use super::super::{Conditions, LOSSLESS, OverlayGroup};
    use super::*;

    #[test]
    fn a_crash_leaves_dead_links_and_a_new_node_without_seeds_empty_slots() {
        let conditions = Conditions::whole(4, LOSSLESS);
        let mut group = OverlayGroup::random(5, conditions, 1, ());
        let OverlayStats { dead, missing, full, outside, deviation, .. } = group.stats();
        assert_eq!([dead, missing, full, outside, deviation], [0.0, 0.0, 1.0, 0.0, 0.0].map(Some));
        assert!(group.stats().is_sound());

        group.crash(2);
        assert_eq!(group.stats().dead, Some(0.25), "each knew all four others");
        assert!(!group.stats().is_sound());

        group.join(Vec::new());
        let OverlayStats { missing, full, outside, .. } = group.stats();
        assert_eq!([missing, full, outside], [0.2, 0.8, 0.2].map(Some), "the newcomer is alone");
    }

    #[test]
    fn a_share_of_nothing_has_no_value() {
        assert_eq!((share(1, 4), share(0, 0)), (Some(0.25), None));
        let alone = OverlayGroup::random(1, Conditions::whole(4, LOSSLESS), 1, ()).stats();
        assert_eq!((alone.dead, alone.missing, alone.full), (None, None, Some(1.0)));
        assert!(alone.is_sound() && curve(&[alone], |stats| stats.dead)[0].is_nan());
    }
}

//! Lazy views: a reduction that keeps the nodes' views out of the model's state. A node's *view*
//! lists the peers that its failure detector believes to be running.
//!
//! If the detector may suspect peers falsely, any view can follow any other. Suppose also that the
//! protocol ignores view changes (`on_neighbor`), and the order of the peers in its view. Then
//! earlier views do not matter, and need not be stored. Instead, each step is tried with every
//! view. Each distinct result is a *variant* of the step.
//!
//! The checker verifies both assumptions about the protocol in each state of each node.

use std::sync::Arc;

use hashbrown::{HashMap, HashSet};
use rumormill_contract::Change;

use super::detector::{Membership, PeerList};
use super::environment::Environment;
use crate::Weight;
use crate::world::nodes::steps::{Outcome, Outcomes, Steps};
use crate::world::{NodeInput, WorldError};

/// The outcomes of a step under one view.
#[derive(Clone)]
pub(super) struct Variant {
    /// The view that the node gets for this step. `None` if the node keeps the view that it has.
    pub(super) view: Option<PeerList>,
    pub(super) outcomes: Arc<Outcomes>,
}

/// The memoised variants of steps.
#[derive(Default)]
pub(crate) struct Variants {
    /// The variants by local state, event and true membership.
    known: HashMap<(u32, NodeInput, Membership), Arc<[Variant]>>,
    /// The arguments for which `verify_ignores_changes` has already run: a node's state, and the
    /// current incarnations of all nodes.
    ignores_changes: HashSet<(u32, PeerList)>,
}

impl Environment<'_> {
    /// The distinct variants of a step. The first variant uses the correct view, which lists
    /// exactly the running peers. Any further variants use wrong views.
    pub(super) fn variants(
        &self,
        steps: &mut Steps,
        local: u32,
        input: NodeInput,
    ) -> Result<Arc<[Variant]>, WorldError> {
        let key = (local, input, self.membership);
        if let Some(known) = steps.variants.known.get(&key) {
            return Ok(known.clone());
        }
        let variants: Arc<[_]> = self.run_variants(steps, local, input)?.into();
        steps.variants.known.insert(key, variants.clone());
        Ok(variants)
    }

    /// The first of a step's [`variants`](Self::variants).
    pub(super) fn with_correct_view(
        &self,
        steps: &mut Steps,
        local: u32,
        input: NodeInput,
    ) -> Result<Variant, WorldError> {
        Ok(self.variants(steps, local, input)?[0].clone())
    }

    /// Like [`variants`](Self::variants), for a caller that keeps its own cache.
    pub(super) fn run_variants(
        &self,
        steps: &mut Steps,
        local: u32,
        input: NodeInput,
    ) -> Result<Vec<Variant>, WorldError> {
        let chooses_view = match input {
            NodeInput::Start => !self.hosting.is_overlay,
            NodeInput::Restart(_) => false,
            _ => self.hosting.lazy_views,
        };
        if chooses_view {
            return self.try_views(steps, local, input);
        }
        Ok(vec![Variant { view: None, outcomes: steps.outcomes(self.rules, local, input)? }])
    }

    /// Runs a step with each allowed view. With lazy views, fails if two orders of the same peers
    /// give different outcomes.
    fn try_views(
        &self,
        steps: &mut Steps,
        local: u32,
        input: NodeInput,
    ) -> Result<Vec<Variant>, WorldError> {
        let (me, hosting) = (steps.summary(local).me, self.hosting);
        let (mut views, right) = (self.membership.views(me), self.membership.view_of(me));
        if !hosting.false_suspicions {
            let lags =
                |view: &PeerList| hosting.cold_start && view.iter().all(|it| right.contains(it));
            views.retain(|view| view.has_peers(&right) || lags(view));
        }
        let (mut tried, mut variants) =
            (Vec::<(PeerList, Arc<Outcomes>)>::new(), Vec::<Variant>::new());
        for view in views {
            let outcomes = self.with_view(steps, local, view, input)?;
            let differs = |other: &Outcomes| other.iter().any(|it| !outcomes.contains(it));
            if hosting.lazy_views && tried.iter().any(|it| it.0.has_peers(&view) && differs(&it.1))
            {
                let details = "it depends on the order of its view".into();
                return Err(WorldError::OrderMatters { node: me.place(), details });
            }
            if variants.iter().all(|it| differs(&it.outcomes)) {
                variants.push(Variant { view: Some(view), outcomes: outcomes.clone() });
            }
            tried.push((view, outcomes));
        }
        // The view makes no difference, so a counterexample need not show it.
        if let ([only], true) = (&mut variants[..], hosting.lazy_views) {
            only.view = None;
        }
        Ok(variants)
    }

    /// Verifies that the protocol ignores view changes in the state `local`. Tries every change to
    /// every possible view. No change may alter the state or send a message.
    pub(super) fn verify_ignores_changes(
        &self,
        steps: &mut Steps,
        local: u32,
    ) -> Result<(), WorldError> {
        let key = (local, self.membership.current);
        if steps.variants.ignores_changes.contains(&key) {
            return Ok(());
        }
        let me = steps.summary(local).me;
        let nothing = [Outcome { weight: Weight::ONE, local, sends: Vec::new() }];
        for view in self.membership.views(me) {
            // The views come in every order, so a new neighbour takes every position.
            for change in view.iter().flat_map(|peer| [Change::Up(*peer), Change::Down(*peer)]) {
                if self.with_view(steps, local, view, NodeInput::Change(change))?[..] != nothing {
                    let details = "it reacts to a change of its view".into();
                    return Err(WorldError::OrderMatters { node: me.place(), details });
                }
            }
        }
        steps.variants.ignores_changes.insert(key);
        Ok(())
    }

    fn with_view(
        &self,
        steps: &mut Steps,
        local: u32,
        view: PeerList,
        input: NodeInput,
    ) -> Result<Arc<Outcomes>, WorldError> {
        if self.hosting.lazy_views {
            // A handler that does not look at its view does the same with every view.
            let with_empty_view = steps.outcomes(self.rules, local, input)?;
            if !with_empty_view.reads_view {
                return Ok(with_empty_view);
            }
        }
        let local = steps.outcomes(self.rules, local, NodeInput::View(view))?[0].local;
        steps.outcomes(self.rules, local, input)
    }
}

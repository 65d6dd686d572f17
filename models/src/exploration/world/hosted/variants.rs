//! The views with which a node can take a step.
//!
//! A protocol that ignores `on_neighbor` and the order of its view cannot tell how a view came about. Since any
//! view can follow any other, each step may then choose its own, and views cost no states. Both premises are
//! verified for each local state.

use std::sync::Arc;

use hashbrown::{HashMap, HashSet};

use super::detector::{Truth, View};
use super::moves::Moves;
use crate::Weight;
use crate::world::steps::{Outcome, Outcomes, Steps};
use crate::world::{Stimulus, WorldError};

/// A step with one view.
#[derive(Clone)]
pub(super) struct Variant {
    /// `None` if the node keeps the view that it has.
    pub(super) view: Option<View>,
    pub(super) outcomes: Arc<Outcomes>,
}

/// The memoised variants of steps.
#[derive(Default)]
pub(in crate::exploration::world) struct Variants {
    known: HashMap<(u32, Stimulus, Truth), Arc<[Variant]>>,
    /// The local states that ignore all changes, among these current lives.
    indifferent: HashSet<(u32, View)>,
}

impl Moves<'_> {
    /// The variants that differ in their outcomes. All but the first have a wrong view.
    pub(super) fn variants(
        &self,
        steps: &mut Steps,
        local: u32,
        stimulus: Stimulus,
    ) -> Result<Arc<[Variant]>, WorldError> {
        let key = (local, stimulus, self.truth);
        if let Some(known) = steps.variants.known.get(&key) {
            return Ok(known.clone());
        }
        let variants: Arc<[_]> = if self.hosting.lazy_views || stimulus == Stimulus::Start {
            self.try_views(steps, local, stimulus)?.into()
        } else {
            [Variant { view: None, outcomes: steps.outcomes(self.rules, local, stimulus)? }].into()
        };
        steps.variants.known.insert(key, variants.clone());
        Ok(variants)
    }

    fn try_views(
        &self,
        steps: &mut Steps,
        local: u32,
        stimulus: Stimulus,
    ) -> Result<Vec<Variant>, WorldError> {
        let (me, hosting) = (steps.summary(local).me, self.hosting);
        let (mut views, right) = (self.truth.views(me), self.truth.view_of(me));
        if !hosting.false_suspicions {
            let lags = |view: &View| hosting.cold_start && view.iter().all(|it| right.contains(it));
            views.retain(|view| view.has_peers(&right) || lags(view));
        }
        let (mut tried, mut variants) =
            (Vec::<(View, Arc<Outcomes>)>::new(), Vec::<Variant>::new());
        for view in views {
            let outcomes = self.with_view(steps, local, view, stimulus)?;
            let differs = |other: &Outcomes| other.iter().any(|it| !outcomes.contains(it));
            if hosting.lazy_views && tried.iter().any(|it| it.0.has_peers(&view) && differs(&it.1))
            {
                return Err(WorldError::OrderMatters { node: me.place() });
            }
            if variants.iter().all(|it| differs(&it.outcomes)) {
                variants.push(Variant { view: Some(view), outcomes: outcomes.clone() });
            }
            tried.push((view, outcomes));
        }
        if let ([only], true) = (&mut variants[..], hosting.lazy_views) {
            only.view = None;
        }
        Ok(variants)
    }

    /// Verifies that no change of any view has an effect on a running node.
    pub(super) fn verify_indifference(
        &self,
        steps: &mut Steps,
        local: u32,
    ) -> Result<(), WorldError> {
        if !steps.variants.indifferent.insert((local, self.truth.current)) {
            return Ok(());
        }
        let me = steps.summary(local).me;
        let nothing = [Outcome { weight: Weight::ONE, local, sends: Vec::new() }];
        for view in self.truth.views(me) {
            for change in self.truth.changes(me, &view) {
                if self.with_view(steps, local, view, Stimulus::Change(change))?[..] != nothing {
                    return Err(WorldError::OrderMatters { node: me.place() });
                }
            }
        }
        Ok(())
    }

    fn with_view(
        &self,
        steps: &mut Steps,
        local: u32,
        view: View,
        stimulus: Stimulus,
    ) -> Result<Arc<Outcomes>, WorldError> {
        let local = steps.outcomes(self.rules, local, Stimulus::View(view))?[0].local;
        steps.outcomes(self.rules, local, stimulus)
    }
}

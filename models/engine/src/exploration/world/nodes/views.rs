//! The cache behind [`Snapshot::of_each`](crate::world::Snapshot::of_each). The cache lives as long as the
//! model.
//!
//! In this file, a *view* is any value that a property derives from the state of one node (a *local
//! state*). It is unrelated to a node's view of its peers.

use std::any::{Any, TypeId};
use std::cell::RefCell;
use std::sync::Arc;

use hashbrown::HashMap;

/// A cache key: the `TypeId` of the function that computes the view, and the interned local state.
type Key = (TypeId, u32);

/// The computed views, with their types erased.
#[derive(Default)]
pub(crate) struct Views(RefCell<HashMap<Key, Arc<dyn Any + Send + Sync>>>);

impl Views {
    /// The view of this key, computed on first use.
    pub(crate) fn get(
        &self,
        key: Key,
        make: &dyn Fn() -> Arc<dyn Any + Send + Sync>,
    ) -> Arc<dyn Any + Send + Sync> {
        if let Some(known) = self.0.borrow().get(&key) {
            return known.clone();
        }
        let view = make();
        self.0.borrow_mut().insert(key, view.clone());
        view
    }
}

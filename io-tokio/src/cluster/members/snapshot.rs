//! The members' states at one moment.
//!
//! A snapshot is a list of *slots*, one for each member, in pages that consecutive snapshots share. A change of one
//! state copies the pointers of one page.

use std::fmt;
use std::sync::Arc;

use rumormill_core::cluster::{Member, Stale};

use crate::cluster::map::DecodeError;

/// The slots in a page. With 1,000 members, a page has as many slots as a snapshot has pages.
const PAGE: usize = 32;

pub(super) type SharedState<T> = Arc<Result<T, DecodeError>>;

/// The live members that have set a state, each with that state. Cheap to clone, and to keep.
///
/// Of several live processes with one name, only the newest counts, as after a restart at another address. Until that
/// process has set its state, the name is missing. Members without a name all count.
pub struct Snapshot<T> {
    /// The slots, ordered by name.
    pages: Vec<Arc<[Slot<T>]>>,
    pub(super) freshness: Result<(), Stale>,
}

pub(super) struct Slot<T> {
    pub(super) member: Member,
    pub(super) state: Option<SharedState<T>>,
}

impl<T> Snapshot<T> {
    /// The members and their states, ordered by name. A member whose state does not decode is in
    /// [`errors`](Self::errors) instead.
    pub fn iter(&self) -> impl Iterator<Item = (&Member, &T)> {
        self.slots().filter_map(Slot::decoded)
    }

    /// The member with this name and its state, if [`iter`](Self::iter) yields them.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<(&Member, &T)> {
        let precedes = |slot: &Slot<T>| slot.member.name() < name;
        let page = self.pages.partition_point(|page| page.last().is_some_and(precedes));
        self.pages.get(page)?.iter().find(|slot| slot.member.name() == name)?.decoded()
    }

    /// The members whose state is not the JSON of a `T`, for example because they run another release.
    pub fn errors(&self) -> impl Iterator<Item = (&Member, &DecodeError)> {
        self.slots().filter_map(|slot| Some((&slot.member, slot.state.as_deref()?.as_ref().err()?)))
    }

    /// Whether the node's member list and its map were [fresh](crate::cluster::map::Map::freshness).
    ///
    /// A fresh snapshot has each state as it last arrived. A member that returns from a partition
    /// can show its earlier state for about a second.
    ///
    /// # Errors
    /// Why members may be missing, or their states outdated. A node that is cut off takes healthy members for failed,
    /// so most applications keep their last fresh snapshot meanwhile.
    pub fn freshness(&self) -> Result<(), Stale> {
        self.freshness
    }

    pub(super) fn new(slots: &[Slot<T>], freshness: Result<(), Stale>) -> Self {
        Self { pages: slots.chunks(PAGE).map(Arc::from).collect(), freshness }
    }

    pub(super) fn slots(&self) -> impl Iterator<Item = &Slot<T>> {
        self.pages.iter().flat_map(|page| page.iter())
    }

    pub(super) fn set(&mut self, position: usize, state: Option<SharedState<T>>) {
        Arc::make_mut(&mut self.pages[position / PAGE])[position % PAGE].state = state;
    }
}

impl<T> Slot<T> {
    fn decoded(&self) -> Option<(&Member, &T)> {
        Some((&self.member, self.state.as_deref()?.as_ref().ok()?))
    }
}

impl<T> Clone for Slot<T> {
    fn clone(&self) -> Self {
        Self { member: self.member.clone(), state: self.state.clone() }
    }
}

impl<T> Clone for Snapshot<T> {
    fn clone(&self) -> Self {
        Self { pages: self.pages.clone(), freshness: self.freshness }
    }
}

impl<T: fmt::Debug> fmt::Debug for Snapshot<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let states =
            self.slots().filter_map(|it| Some((it.member.to_string(), it.state.as_ref()?)));
        f.debug_struct("Snapshot")
            .field("states", &Vec::from_iter(states))
            .field("freshness", &self.freshness)
            .finish()
    }
}

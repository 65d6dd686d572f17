//! A pool of permits that limits the concurrent requests of a server.
//!
//! A [`Lane`] is a group of requests that wait for the same thing, and so tend to get stuck
//! together. No single lane can exhaust the pool.
//!
//! Most permits are *common*: any lane may take all of them, in the order of arrival. The other
//! permits form a *reserve*, of which each lane may take only a small quota.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::operation::Lane;
use crate::service::lock;

/// The number of lanes that it takes to exhaust the reserve.
const LANES: usize = 8;

#[derive(Debug)]
pub(super) struct Pool {
    common: Arc<Semaphore>,
    reserve: Arc<Semaphore>,
    /// The remaining quota of each lane that holds or awaits a permit of the reserve.
    quotas: Mutex<BTreeMap<Lane, Arc<Semaphore>>>,
    common_size: usize,
    quota_size: usize,
}

/// A permit, which returns to its pool when it is dropped.
pub(super) struct Held {
    _permit: OwnedSemaphorePermit,
    _quota: Option<OwnedSemaphorePermit>,
}

impl Pool {
    pub(super) fn new(common: usize, reserve: usize) -> Self {
        Self {
            common: Arc::new(Semaphore::new(common)),
            reserve: Arc::new(Semaphore::new(reserve)),
            quotas: Mutex::default(),
            common_size: common,
            quota_size: reserve / LANES,
        }
    }

    pub(super) fn try_acquire(&self, lane: Lane) -> Option<Held> {
        if let Ok(permit) = Arc::clone(&self.common).try_acquire_owned() {
            return Some(Held { _permit: permit, _quota: None });
        }
        let permit = Arc::clone(&self.reserve).try_acquire_owned().ok()?;
        let quota = self.quota(lane).try_acquire_owned().ok()?;
        Some(Held { _permit: permit, _quota: Some(quota) })
    }

    /// Waits for a common permit or for a permit of the reserve, whichever is free first.
    pub(super) async fn acquire(&self, lane: Lane) -> Held {
        let reserved = async {
            let quota = acquire(&self.quota(lane)).await;
            Held { _permit: acquire(&self.reserve).await, _quota: Some(quota) }
        };
        tokio::select! {
            biased;
            permit = acquire(&self.common) => Held { _permit: permit, _quota: None },
            held = reserved => held,
        }
    }

    /// Whether more than three quarters of the common permits are taken.
    pub(super) fn is_scarce(&self) -> bool {
        self.common.available_permits() < self.common_size / 4
    }

    fn quota(&self, lane: Lane) -> Arc<Semaphore> {
        let mut quotas = lock(&self.quotas);
        // Each permit and each waiter holds a reference, so this forgets only the unused quotas.
        quotas.retain(|_, quota| Arc::strong_count(quota) > 1);
        Arc::clone(quotas.entry(lane).or_insert_with(|| Arc::new(Semaphore::new(self.quota_size))))
    }
}

pub(super) async fn acquire(semaphore: &Arc<Semaphore>) -> OwnedSemaphorePermit {
    Arc::clone(semaphore).acquire_owned().await.expect("the semaphore is never closed")
}

#[cfg(test)]
mod tests {
    use std::iter;

    use super::*;

    #[test]
    fn a_lane_takes_only_its_quota_of_the_reserve() {
        let pool = Pool::new(10, 2 * LANES);
        let take_all = |lane| Vec::from_iter(iter::from_fn(|| pool.try_acquire(Lane::of(lane))));
        let held = Vec::from_iter((0..=LANES).map(take_all));
        assert_eq!(Vec::from_iter(held.iter().map(Vec::len)), [12, 2, 2, 2, 2, 2, 2, 2, 0]);
        drop(held);
        assert_eq!(take_all(LANES).len(), 12);
        assert_eq!(lock(&pool.quotas).len(), 1);
    }
}

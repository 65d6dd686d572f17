//! Serves shards: starts, calls, merges and stops the application's per-shard states. Each such
//! operation is a *job*. The member that currently has a shard's state is its *holder*.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync;

use super::{Call, Job, Options, Placement, PlacementError, Shard, Task};
use crate::cluster::handlers::Worker;
use crate::cluster::queries::HandlerError;
use crate::cluster::shared::Shared;
use crate::system::lock;

/// The state of one shard; see [`Placement::serve`]. The methods can be written as `async fn`.
///
/// The methods of one shard run one at a time; different shards run concurrently. A method is
/// cancelled only when the node stops, which also drops all states that it still holds. A panic
/// counts as an error, and the state is kept.
///
/// A slow method normally delays only its own shard. However, a node stops at most 16 shards at a
/// time for each new owner. If all 16 hang, further handovers to that owner are blocked.
pub trait ShardState: Send + 'static {
    /// Handles a call. The caller gets the reply of at most 1 MiB, or the text of the error.
    fn call(&mut self, call: Call) -> impl Future<Output = Result<Bytes, HandlerError>> + Send;

    /// Serialises the state for the next holder, in at most [`MAX_STATE`](super::MAX_STATE) bytes.
    /// `self` is then dropped. After an error, the node keeps serving the shard, and calls `stop`
    /// again later.
    fn stop(&mut self) -> impl Future<Output = Result<Bytes, HandlerError>> + Send;

    /// Merges in the state of a second holder, which can exist after a failure. That state may be
    /// older or newer than this one, and may share history with it. After an error, the node calls
    /// `merge` again.
    ///
    /// The same state may arrive twice, so this method must be idempotent.
    fn merge(&mut self, state: Bytes) -> impl Future<Output = Result<(), HandlerError>> + Send;

    /// Runs in place of [`stop`](Self::stop) if the node leaves and no member takes the shard. The state is lost unless
    /// this method stores it. Return the state as `stop` does, since a member may still take the shard afterwards. The
    /// default calls `stop`.
    ///
    /// If this node is cut off, a new holder may already have stored a later state. So the store
    /// should compare versions, or merge the states.
    ///
    /// No member takes a shard if the whole cluster leaves, if the state is too large, or if the
    /// node has given up on the new owner. A shard moves only to its owner, so that includes an
    /// owner that has failed under `wait_for_failed`. The node calls this method for all such
    /// shards at once, and may call it more than once for a shard. Load the stored state when
    /// `start` gets `None`.
    ///
    /// With a firm deadline, the node calls this method for the shards that have not begun to move.
    /// It does so in the last fifth of its time, but at most 5 s before the deadline.
    ///
    /// The node does not call this method for a shard whose transfer has begun but is unconfirmed,
    /// since the new owner may be serving that shard.
    /// [`Unflushed::unstored_shards`](crate::cluster::Unflushed::unstored_shards) lists such
    /// shards, and those whose method has failed or has not returned. The default counts as
    /// successful, although it stores nothing.
    fn stop_as_last_holder(&mut self) -> impl Future<Output = Result<Bytes, HandlerError>> + Send {
        self.stop()
    }

    /// The pause before each run of [`on_tick`](Self::on_tick); at least a millisecond. The node
    /// asks once, when the shard has started. The default is `None`, which means no ticks.
    fn tick_interval(&self) -> Option<Duration> {
        None
    }

    /// Does periodic work while this node holds the shard, such as expiring sessions. Runs only if
    /// the shard has a [`tick_interval`](Self::tick_interval).
    ///
    /// A tick never overlaps with a call to the same shard. Keep it much shorter than the pause,
    /// since a due tick runs before the shard's queued calls.
    fn on_tick(&mut self) -> impl Future<Output = ()> + Send {
        async {}
    }
}

/// The state of a shard while this node holds it. A job only borrows the state, so the state
/// survives a panic of the job.
type Slot<S> = Arc<sync::Mutex<Option<S>>>;

impl Placement {
    /// Makes this node serve shards of the placement until the node stops. Whenever the node takes
    /// over a shard, it calls `start` with the previous holder's serialised state. That state is
    /// `None` if the shard is new or its state was lost.
    ///
    /// If `start` fails, the node warns, keeps the state, and tries again in each probe interval. A state that needs the
    /// node should hold a [`weak_clone`](crate::cluster::Cluster::weak_clone).
    ///
    /// While `start` keeps failing, the node reports the shard as missing. The previous holder
    /// still regards the handover as complete.
    ///
    /// A node creates an empty shard only while it trusts its member list, and sees `min_members`
    /// participants. Before its first empty shard, it also waits for an answer from every live
    /// member. A client cannot serve shards, and neither can a node with a memory limit or in an
    /// overlay.
    ///
    /// # Damping
    ///
    /// Each time that a member is declared failed, its shards start empty elsewhere. From its
    /// second failure on, a serving node is therefore *damped*: it announces the weight 0. A
    /// failure counts if the node was paused or cut off, and then finds that another member has
    /// started one of its shards. That includes the smaller side of a partition.
    ///
    /// Damping ends when the node has run for 60 probe intervals without an outage, and the node
    /// then announces the weight that was last set. Each further failure doubles that time, up to
    /// 960 intervals. Damped nodes also serve again as soon as they outnumber the other
    /// participants with a weight, so the shards always have owners. A placement with
    /// `wait_for_failed` is never damped.
    ///
    /// # Errors
    /// If the options are invalid or differ from those of the other participants, or the node cannot take part.
    pub fn serve<S: ShardState, F>(
        &self,
        options: Options,
        start: impl Fn(Shard, Option<Bytes>) -> F + Send + Sync + 'static,
    ) -> Result<(), PlacementError>
    where
        F: Future<Output = Result<S, HandlerError>> + Send + 'static,
    {
        let slots = Mutex::new(BTreeMap::<Shard, Slot<S>>::new());
        let start = Arc::new(start);
        let node = Arc::downgrade(&self.cluster.shared);
        let worker: Worker = Arc::new(move |job: Job| {
            let is_start = matches!(job.task, Task::Start(_));
            if is_start {
                // This node may have held the shard before, and the tick task from that time may still be running. Use
                // a new slot, so that the old task ends instead of ticking the new state.
                lock(&slots).remove(&job.shard);
            }
            let slot = Arc::clone(lock(&slots).entry(job.shard).or_default());
            let start = Arc::clone(&start);
            let node = node.clone();
            Box::pin(async move {
                let state = &mut *slot.lock().await;
                let result = perform(state, job, &*start).await.map_err(|it| it.to_string());
                if is_start
                    && let Some(interval) = state.as_ref().and_then(S::tick_interval)
                    && let Some(shared) = node.upgrade()
                {
                    // Jobs may run on the application's runtime, which can end before the node.
                    let _runtime = shared.runtime.handle.enter();
                    shared.spawn(tick(Arc::clone(&shared), Arc::clone(&slot), interval));
                }
                result
            })
        });
        self.cluster.shared.update(|state, now| {
            state.endpoint.serve_shards(now, &self.name, options)?;
            state.workers.insert(self.name.to_string(), Arc::clone(&worker));
            Ok(())
        })
    }

    /// Changes the weight of this node. A weight above 0 cancels a [drain](Self::drain).
    ///
    /// # Errors
    /// If the node does not serve the placement, or is leaving.
    pub fn set_weight(&self, weight: u8) -> Result<(), PlacementError> {
        self.cluster
            .shared
            .update(|state, now| state.endpoint.set_shard_weight(now, &self.name, weight))
    }

    /// Sets the weight of this node to 0, and waits until it has handed over all shards. The node
    /// serves each shard until its handover.
    ///
    /// A shard is not served while its state travels, and its calls wait. Holders do not
    /// coordinate, so their transfers to one joining node share that node's bandwidth. If two
    /// participants cannot reach each other, they hand shards over through a third member after
    /// about three seconds. A crash of a participant delays all drains until the crash is detected.
    ///
    /// # Errors
    /// If the node still holds shards at the timeout. The drain then continues in the background.
    ///
    /// A shard's state may also be too large to transfer. That error is returned as soon as all
    /// other shards have moved.
    pub async fn drain(&self, timeout: Duration) -> Result<(), PlacementError> {
        self.set_weight(0)?;
        let shared = &self.cluster.shared;
        let ended = shared.wait(|state, _| {
            let is_final = matches!(
                state.endpoint.drained(&self.name),
                Ok(()) | Err(PlacementError::TooLarge(_))
            );
            (is_final || state.is_closed()).then_some(())
        });
        let _or_timed_out = shared.runtime.timeout(timeout, ended).await;
        shared.lock().endpoint.drained(&self.name)
    }
}

async fn perform<S: ShardState, F: Future<Output = Result<S, HandlerError>>>(
    slot: &mut Option<S>,
    Job { shard, task, is_last_holder, .. }: Job,
    start: impl FnOnce(Shard, Option<Bytes>) -> F,
) -> Result<Bytes, HandlerError> {
    match (task, slot.as_mut()) {
        (Task::Start(state), _) => *slot = Some(start(shard, state).await?),
        (Task::Merge(other), Some(state)) => state.merge(other).await?,
        (Task::Call(call), Some(state)) => return state.call(call).await,
        (Task::Stop, Some(state)) if is_last_holder => {
            return state.stop_as_last_holder().await.inspect(|_| *slot = None);
        }
        (Task::Stop, Some(state)) => return state.stop().await.inspect(|_| *slot = None),
        (_, None) => return Err("the state has panicked while it was dropped".into()),
    }
    Ok(Bytes::new())
}

/// Runs the ticks of a shard until the shard or the node stops.
async fn tick<S: ShardState>(shared: Arc<Shared>, slot: Slot<S>, interval: Duration) {
    let ticking = async {
        loop {
            shared.runtime.sleep(interval.max(Duration::from_millis(1))).await;
            let slot = Arc::clone(&slot).lock_owned().await;
            let Ok(mut state) = sync::OwnedMutexGuard::try_map(slot, Option::as_mut) else { break };
            shared.runtime.run_callback(async move { state.on_tick().await }).await;
        }
    };
    tokio::select! {
        biased;
        () = shared.closed() => {}
        () = ticking => {}
    }
}

/// Runs a job, and finishes it with its result.
pub(in crate::cluster) async fn run(shared: Arc<Shared>, worker: Worker, job: Job) {
    let id = job.id;
    tokio::select! {
        biased;
        () = shared.closed() => {}
        result = shared.runtime.run_callback(worker(job)) => {
            let result = result.unwrap_or_else(|| Err("the handler has panicked".into()));
            shared.update(|state, now| state.endpoint.finish_job(now, id, result));
        }
    }
}

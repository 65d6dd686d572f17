//! The tokio runtime of a node: that of the application, or one on a dedicated thread.

use std::any::Any;
use std::future::poll_fn;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::Duration;
use std::{io, panic, thread};

use tokio::runtime::{Builder, EnterGuard, Handle};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::{Sleep, Timeout};

/// The maximum number of threads in the dedicated runtime's blocking pool: one for each of up to
/// 1,280 handlers, plus tokio's default of 512 for I/O. Threads start on demand.
const POOL: usize = 1280 + 512;

#[derive(Clone, Debug)]
pub(crate) struct Runtime {
    /// Runs the tasks of the node.
    pub(crate) handle: Handle,
    /// The runtime within which the node was started.
    application: Option<Handle>,
    /// Keeps the dedicated thread, if there is one, running until the last clone is dropped. So the
    /// thread outlives the timers of all callers.
    thread: Option<watch::Receiver<()>>,
}

impl Runtime {
    /// Uses the current tokio runtime. Starts one on a dedicated thread instead if there is none,
    /// or if `wants_thread` is set.
    pub(crate) async fn new(wants_thread: bool) -> io::Result<Self> {
        let application = Handle::try_current().ok();
        if let Some(handle) = application.clone().filter(|_| !wants_thread) {
            return Ok(Self { handle, application, thread: None });
        }
        let (reply, started) = oneshot::channel();
        let (users, user) = watch::channel(());
        let build =
            || Builder::new_current_thread().max_blocking_threads(POOL).enable_all().build();
        let run = move || match build() {
            Ok(runtime) => {
                let _the_caller_may_be_gone = reply.send(Ok(runtime.handle().clone()));
                runtime.block_on(users.closed());
            }
            Err(error) => drop(reply.send(Err(error))),
        };
        thread::Builder::new().name("rumormill".into()).spawn(run)?;
        let handle = started.await.map_err(io::Error::other)??;
        Ok(Self { handle, application, thread: Some(user) })
    }

    /// Runs work of the node within its runtime. Dropping the future cancels it.
    pub(crate) async fn run<T: Send + 'static>(
        self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> T {
        if self.thread.is_none() {
            return work.await;
        }
        let mut task = JoinSet::new();
        task.spawn_on(work, &self.handle);
        let result = task.join_next().await.expect("there is a task");
        result.unwrap_or_else(|error| panic::resume_unwind(error.into_panic()))
    }

    /// Runs application code, keeping it off the node's dedicated thread. Returns `None` if the
    /// code panics, or if its runtime shuts down first. Dropping the future cancels the code.
    ///
    /// Call this from a separate task: if the node has no dedicated thread, the code runs inside
    /// the calling task.
    pub(crate) async fn run_callback<T: Send + 'static>(
        &self,
        callback: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        if self.thread.is_none() {
            return catch_panic(callback).await.ok();
        }
        // The box keeps this future small for the nodes without a dedicated thread.
        Box::pin(self.run_elsewhere(callback)).await
    }

    async fn run_elsewhere<T: Send + 'static>(
        &self,
        callback: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        let Some(application) = &self.application else { return self.run_in_pool(callback).await };
        // The task takes the callback from this slot only when it starts. A runtime that has shut
        // down drops the task without starting it. The callback is then still in the slot, and runs
        // on the blocking pool instead.
        let unstarted = Arc::new(Mutex::new(Some(callback)));
        let mut task = JoinSet::new();
        let slot = Arc::clone(&unstarted);
        task.spawn_on(async move { Some(take(&slot)?.await) }, application);
        match task.join_next().await? {
            Ok(result) => result,
            Err(_) => self.run_in_pool(take(&unstarted)?).await,
        }
    }

    async fn run_in_pool<T: Send + 'static>(
        &self,
        callback: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        let runtime = self.clone();
        let (_cancel_on_drop, cancelled) = oneshot::channel::<()>();
        let running = async move {
            tokio::select! {
                biased;
                _ = cancelled => None,
                result = callback => Some(result),
            }
        };
        self.handle.spawn_blocking(move || runtime.block_on(running)).await.ok()?
    }

    /// A timeout that any executor can poll.
    pub(crate) fn timeout<F: Future>(&self, limit: Duration, future: F) -> Timeout<F> {
        let _timers = self.enter();
        tokio::time::timeout(limit, future)
    }

    /// A pause that any executor can poll.
    pub(crate) fn sleep(&self, time: Duration) -> Sleep {
        let _timers = self.enter();
        tokio::time::sleep(time)
    }

    fn block_on<T>(self, future: impl Future<Output = T>) -> T {
        self.handle.block_on(future)
    }

    /// Enters the node's runtime, so that a timer can be created on any thread.
    ///
    /// Returns `None` if the node has no dedicated thread and the caller is already in a runtime.
    /// The caller's runtime is safer then, since the node's may shut down at any time.
    fn enter(&self) -> Option<EnterGuard<'_>> {
        (self.thread.is_some() || Handle::try_current().is_err()).then(|| self.handle.enter())
    }
}

/// Runs a future. If it panics, returns the panic's message as the error.
pub(crate) async fn catch_panic<T>(future: impl Future<Output = T>) -> Result<T, String> {
    let mut future = pin!(future);
    let catching = poll_fn(|cx| {
        let polled = panic::catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(cx)));
        polled.map_or_else(|panic| Poll::Ready(Err(panic_message(panic))), |it| it.map(Ok))
    });
    catching.await
}

pub(crate) fn panic_message(payload: Box<dyn Any + Send>) -> String {
    match payload.downcast::<String>() {
        Ok(message) => *message,
        Err(payload) => payload.downcast_ref::<&str>().copied().unwrap_or("no message").into(),
    }
}

fn take<T>(slot: &Mutex<Option<T>>) -> Option<T> {
    slot.lock().ok()?.take()
}

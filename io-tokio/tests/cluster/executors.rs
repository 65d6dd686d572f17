//! `Cluster` outside tokio, and on a dedicated thread. These run in real time, most on the loopback.

use std::future::pending;
use std::pin::pin;
use std::sync::{Mutex, mpsc};
use std::task::{Context, Waker};
use std::time::Duration;

use pollster::block_on;
use rumormill_tokio::Key;
use rumormill_tokio::cluster::queries::Answer;
use rumormill_tokio::cluster::{
    Cluster, ClusterBuilder, MemoryNetwork, Outcome, Recipients, SendError,
};

use crate::support::{Result, config, node, secs};

const LIMIT: Duration = secs(60);

fn founder() -> ClusterBuilder {
    Cluster::builder().name("a").config(config(|it| it.expected_size = Some(1)))
}

async fn ask(asker: &Cluster, name: &str) -> Result<Answer> {
    let replies = asker.query(name, "").to(Recipients::member("a")).timeout(LIMIT).await?;
    Ok(replies.all().await.remove(0).answer)
}

#[test]
fn every_service_works_without_a_runtime() -> Result {
    block_on(async {
        let (directory, key) = (tempfile::tempdir()?, Key::generate());
        let secure = |it: ClusterBuilder| it.keys(key.clone()).store_keys(|_| async { Ok(()) });
        let a = secure(founder()).data_dir(directory.path().join("a")).join().await?;
        let b = secure(Cluster::builder()).seed(a.address());
        assert!(b.advertised_ip().await?.is_loopback());
        let b = b.join_timeout(LIMIT).join().await?;

        let sent = b.send("hello").timeout(LIMIT).start().await?;
        assert!(sent.at(1.0).await);
        let outcome =
            b.map().put("key", "value").confirmed_by(Recipients::all()).timeout(LIMIT).await?;
        assert!(outcome.reach().have == 2 && a.map().get("key").is_some());
        let mut news = a.subscribe("news").await?;
        b.publish("news", "rain").await?;
        assert!(news.next().await.is_some());
        let mut stats = b.stats("load").watch(Duration::from_millis(100));
        stats.next().await.ok_or("it has ended")??;
        b.rotate_key().await?;
        assert!(pin!(b.moved()).poll(&mut Context::from_waker(Waker::noop())).is_pending());

        b.leave().await?;
        assert_eq!(b.send("late").await, Err(SendError::Closed));
        drop((b, stats));
        assert!(sent.at(1.0).await);
        Ok(a.leave().await?)
    })
}

#[test]
fn a_timeout_expires_without_a_runtime() -> Result {
    let lone = block_on(node(&MemoryNetwork::new(1)).seed("192.0.2.1:7101").start())?;
    let send = lone.send("hello").timeout(Duration::from_millis(10));
    assert_eq!(block_on(send), Err(SendError::NotJoined));
    Ok(())
}

/// The node confirms a message while its handler blocks.
fn works_beside_a_blocked_handler(a: &Cluster) -> Result {
    let ((enter, entered), (release, released)) = (mpsc::channel(), mpsc::channel::<()>());
    let released = Mutex::new(released);
    a.respond("block", move |_| {
        enter.send(()).expect("the test waits");
        let result = released.lock().expect("it is the only one").recv();
        async move { Ok(result.map(|()| "released")?) }
    })?;
    let b = block_on(Cluster::builder().seed(a.address()).join_timeout(LIMIT).join())?;
    let replies = block_on(b.query("block", "").to(Recipients::member("a")).timeout(LIMIT))?;
    entered.recv_timeout(LIMIT)?;
    let outcome = block_on(b.send("hello").timeout(LIMIT))?;
    assert!(matches!(outcome, Outcome::Met(reach) if reach.have == 2));
    release.send(())?;
    assert_eq!(block_on(replies.all())[0].answer, Answer::Value("released".into()));
    Ok(())
}

#[test]
fn a_handler_may_block_without_a_runtime() -> Result {
    works_beside_a_blocked_handler(&block_on(founder().join())?)
}

#[test]
fn a_dedicated_thread_goes_on_while_the_only_worker_is_blocked() -> Result {
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    works_beside_a_blocked_handler(&runtime.block_on(founder().dedicated_thread().join())?)
}

#[test]
fn handlers_outlive_the_runtime_that_has_started_a_dedicated_thread() -> Result {
    let a = tokio::runtime::Runtime::new()?.block_on(founder().dedicated_thread().join())?;
    works_beside_a_blocked_handler(&a)
}

#[test]
fn waiting_handlers_leave_threads_for_the_disk_and_for_other_handlers() -> Result {
    let (directory, (enter, entered)) = (tempfile::tempdir()?, mpsc::channel());
    let a = block_on(founder().data_dir(directory.path().join("a")).join())?;
    a.respond("fast", |_| async { Ok("") })?;
    a.respond::<_, &str>("wait", move |_| {
        enter.send(()).expect("the test waits");
        pending()
    })?;
    let mut open = Vec::new();
    for _ in 0..600 {
        open.push(block_on(a.query("wait", "").timeout(10 * LIMIT))?);
    }
    open.iter().try_for_each(|_| entered.recv_timeout(LIMIT))?;
    let write = a.map().put("key", "value").confirmed_by(Recipients::all()).stored();
    assert_eq!(block_on(write.timeout(LIMIT))?.reach().have, 1);
    assert_eq!(block_on(ask(&a, "fast"))?, Answer::Value("".into()));
    Ok(())
}

#[test]
fn a_handler_on_a_thread_reports_its_panic_and_is_cancelled_with_its_node() -> Result {
    let a = block_on(founder().join())?;
    a.respond::<_, &str>("panic", |_| async { panic!("on purpose") })?;
    assert!(matches!(block_on(ask(&a, "panic"))?, Answer::Error(it) if it.contains("panicked")));

    let (enter, entered) = mpsc::channel();
    a.respond::<_, &str>("wait", move |_| {
        let enter = enter.clone();
        async move {
            enter.send(())?;
            pending().await
        }
    })?;
    let _replies = block_on(a.query("wait", "").timeout(2 * LIMIT))?;
    entered.recv_timeout(LIMIT)?;
    block_on(a.abort());
    assert_eq!(entered.recv_timeout(LIMIT), Err(mpsc::RecvTimeoutError::Disconnected));
    Ok(())
}

#[test]
fn a_node_that_is_dropped_ends_its_thread() -> Result {
    let (a, (witness, ended)) = (block_on(founder().join())?, mpsc::channel::<()>());
    a.respond("spawn", move |_| {
        let witness = witness.clone();
        // Only the end of the node's runtime drops this task.
        tokio::spawn(async { (witness, pending::<()>().await) });
        async { Ok("") }
    })?;
    assert_eq!(block_on(ask(&a, "spawn"))?, Answer::Value("".into()));
    drop(a);
    assert_eq!(ended.recv_timeout(LIMIT), Err(mpsc::RecvTimeoutError::Disconnected));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_in_memory_node_keeps_the_paused_time_of_its_test() -> Result {
    let begun = tokio::time::Instant::now();
    let lone = node(&MemoryNetwork::new(1)).dedicated_thread().seed("192.0.2.1:7101");
    assert!(lone.join().await.is_err() && begun.elapsed() >= secs(10));
    Ok(())
}

#[test]
fn a_spawned_task_runs_without_a_runtime_and_ends_with_its_node() -> Result {
    let node = block_on(founder().join())?;
    let (sender, receiver) = mpsc::channel();
    node.spawn(async move {
        sender.send(()).expect("the test listens");
        pending::<()>().await;
    });
    receiver.recv_timeout(LIMIT)?;
    block_on(node.abort());
    assert_eq!(receiver.recv_timeout(LIMIT), Err(mpsc::RecvTimeoutError::Disconnected));
    Ok(())
}

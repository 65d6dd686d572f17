//! Each caller gets its own answer.

use std::time::Duration;

use rumormill_contract::CallId;
use rumormill_tokio::cluster::hosting::{ProtocolError, ProtocolHandle};
use rumormill_tokio::cluster::{Cluster, MemoryNetwork};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::ledger::{Ledger, Op};
use crate::support::{Result, config, node, secs};

async fn volatile(memory_limit: Option<usize>) -> Result<(Cluster, ProtocolHandle<Ledger<0>>)> {
    let node = node(&MemoryNetwork::new(1)).config(config(|it| it.memory_limit = memory_limit));
    let node = node.protocol("ledger", 1, Ledger::<0>::default()).join().await?;
    Ok((node.clone(), node.protocol("ledger")?))
}

/// With the memory limit, only eight calls can be open at a time.
#[tokio::test(start_paused = true)]
async fn answers_find_their_callers_among_abandoned_calls() -> Result {
    for memory_limit in [None, Some(256_000)] {
        let ((_node, ledger), mut callers) = (volatile(memory_limit).await?, JoinSet::new());
        for delay in (10..400).rev() {
            let ledger = ledger.clone();
            callers.spawn(async move {
                timeout(Duration::from_millis(2), ledger.call(Op::Echo(7)))
                    .await
                    .expect_err("early");
                let answer = ledger.call(Op::Echo(delay)).timeout(secs(60)).await;
                assert_eq!(answer, Ok(delay.into()));
            });
        }
        callers.join_all().await;
        ledger.request((Some(CallId(3)), Op::Add(1))).await?;
        assert_eq!(ledger.notices().try_next(), Some(Ok((Some(CallId(3)), 1))));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn an_error_tells_whether_the_call_was_made() -> Result {
    let ((node, ledger), begun) = (volatile(None).await?, Instant::now());
    assert_eq!(
        ledger.call(Op::Occupy(3000)).timeout(secs(1)).await,
        Err(ProtocolError::Unanswered)
    );
    assert_eq!(ledger.call(Op::Add(1)).timeout(secs(1)).await, Err(ProtocolError::Blocked));
    assert_eq!(begun.elapsed().as_secs(), 2);
    assert_eq!(ledger.call(Op::Add(2)).timeout(Duration::MAX).await, Ok(2));

    let open = tokio::spawn(ledger.call(Op::Echo(5000)).into_future());
    sleep(secs(1)).await;
    node.abort().await;
    assert!(open.await?.is_err_and(|it| it.may_have_run()));
    assert_eq!(ledger.call(Op::Add(1)).await, Err(ProtocolError::Closed));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn busy_callers_starve_no_other() -> Result {
    let ((_node, ledger), mut callers) = (volatile(None).await?, JoinSet::new());
    for ledger in vec![ledger; 5] {
        callers.spawn(async move {
            for _ in 0..20 {
                assert_eq!(ledger.call(Op::Occupy(100)).timeout(secs(1)).await, Ok(100));
            }
        });
    }
    callers.join_all().await;
    Ok(())
}

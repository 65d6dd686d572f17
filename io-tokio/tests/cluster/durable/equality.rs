//! A durable protocol whose `==` ignores a stored field, as the entries of a priority queue often
//! do.

use std::hash::{Hash, Hasher};

use rumormill_contract::{Context, Durable, Never, Peer, Protocol};
use serde::{Deserialize, Serialize};
use tempfile::tempdir;

use super::alone;
use crate::support::Result;

#[derive(Clone, Eq, Debug, Default, Serialize, Deserialize)]
struct Job {
    id: u8,
    is_done: bool,
}

impl PartialEq for Job {
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id
    }
}

impl Hash for Job {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.id.hash(hasher);
    }
}

impl<P: Peer> Protocol<P> for Job {
    type Message = Never;
    type Timer = Never;
    type Request = bool;
    type Notice = Never;
    const IS_DURABLE: bool = true;

    fn on_request(&mut self, _: &mut Context<'_, P, Self>, is_done: bool) {
        self.is_done = is_done;
    }

    fn on_message(&mut self, _: &mut Context<'_, P, Self>, _: P, _: Never) {}
}

impl<P: Peer> Durable<P> for Job {
    type Stored = Self;

    fn stored(&self) -> Self {
        self.clone()
    }

    fn recover(&mut self, stored: Self) {
        *self = stored;
    }
}

#[tokio::test]
async fn a_change_that_equality_overlooks_survives_a_restart() -> Result {
    let directory = tempdir()?;
    for requests in [&[false, true][..], &[]] {
        let node = alone(directory.path());
        let node = node.durable_protocol("job", 1, Job::default()).join().await?;
        let job = node.protocol::<Job>("job")?;
        for &is_done in requests {
            job.request(is_done).await?;
        }
        assert!(job.read(|it| it.is_done));
        node.leave().await?;
    }
    Ok(())
}

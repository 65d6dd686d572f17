//! The shards of this node. Each counts the points of some players.
//!
//! The last holder of a shard stores it in its own directory. After the whole cluster has left,
//! start that node first, and without seeds. Start the others once it has counted a point.

use std::collections::BTreeMap;
use std::path::PathBuf;

use rumormill::bytes::Bytes;
use rumormill::cluster::placement::{Job, Shard, Task};

use crate::Result;
use crate::store::{read_or_default, replace_file};

type Scores = BTreeMap<Vec<u8>, u64>;

pub(crate) struct Shards {
    directory: PathBuf,
    running: BTreeMap<Shard, Scores>,
}

impl Shards {
    pub(crate) fn new(directory: PathBuf) -> Self {
        Self { directory, running: BTreeMap::new() }
    }

    /// Runs a job. After an error the shard is unchanged, so the node can repeat the job.
    pub(crate) fn run(&mut self, job: &Job) -> Result<Bytes> {
        let file = || self.directory.join(format!("shard-{}", job.shard));
        let scores = self.running.entry(job.shard).or_default();
        match &job.task {
            Task::Start(None) => {
                *scores = read_or_default(&file())?;
                Ok(Bytes::new())
            }
            Task::Start(Some(state)) | Task::Merge(state) => {
                // If two members have counted during a partition, the higher score wins.
                for (player, other) in postcard::from_bytes::<Scores>(state)? {
                    let score = scores.entry(player).or_default();
                    *score = other.max(*score);
                }
                Ok(Bytes::new())
            }
            Task::Call(call) => {
                let score = scores.entry(call.key.to_vec()).or_default();
                *score += 1;
                Ok(score.to_string().into())
            }
            Task::Stop => {
                let state = postcard::to_allocvec(scores)?;
                if job.is_last_holder {
                    replace_file(&file(), &state)?;
                }
                self.running.remove(&job.shard);
                Ok(state.into())
            }
        }
    }
}

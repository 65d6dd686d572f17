//! Splits a parameter sweep into shards, which can run independently on different hosts.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A part of a sweep. The shards of a sweep are disjoint, and together they are the whole.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(try_from = "(u64, u64)", into = "(u64, u64)")]
pub struct Shard {
    number: u64,
    of: u64,
}

/// The error for a shard that does not exist.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("a shard is a number and the number of shards, such as 3/16; it counts from 1")]
pub struct NotAShard;

impl Shard {
    /// The whole sweep.
    pub const WHOLE: Self = Self { number: 1, of: 1 };

    /// Creates the shard with this `number`, counted from 1. `of` is the total number of shards.
    ///
    /// # Errors
    /// If `number` is not in `1..=of`.
    pub fn new(number: u64, of: u64) -> Result<Self, NotAShard> {
        if (1..=of).contains(&number) { Ok(Self { number, of }) } else { Err(NotAShard) }
    }

    /// The number of this shard, counted from 1.
    #[must_use]
    pub fn number(self) -> u64 {
        self.number
    }

    /// The number of shards.
    #[must_use]
    pub fn of(self) -> u64 {
        self.of
    }

    /// Whether this shard is the whole sweep.
    #[must_use]
    pub fn is_whole(self) -> bool {
        self.of == 1
    }

    /// The indices of this shard's jobs, in ascending order. `jobs` is the number of jobs in the
    /// whole sweep.
    ///
    /// A *job* is one run with one combination of parameter values. Jobs are dealt out round-robin,
    /// so that each shard gets both long and short jobs.
    pub fn jobs(self, jobs: u64) -> impl Iterator<Item = u64> {
        (0..self.count(jobs)).map(move |index| self.job(index))
    }

    /// The number of jobs of this shard, if there are `jobs` in all.
    #[must_use]
    pub fn count(self, jobs: u64) -> u64 {
        jobs.saturating_sub(self.number - 1).div_ceil(self.of)
    }

    /// The job with this index in [`jobs`](Self::jobs).
    pub(crate) fn job(self, index: u64) -> u64 {
        self.number - 1 + index * self.of
    }

    /// Whether a job belongs to this shard, if there are `jobs` in all.
    pub(crate) fn has(self, job: u64, jobs: u64) -> bool {
        job < jobs && job % self.of == self.number - 1
    }
}

impl FromStr for Shard {
    type Err = NotAShard;

    fn from_str(text: &str) -> Result<Self, NotAShard> {
        let (number, of) = text.split_once('/').ok_or(NotAShard)?;
        let read = |text: &str| text.parse::<u64>().map_err(|_not_a_number| NotAShard);
        Self::new(read(number)?, read(of)?)
    }
}

impl TryFrom<(u64, u64)> for Shard {
    type Error = NotAShard;

    fn try_from((number, of): (u64, u64)) -> Result<Self, NotAShard> {
        Self::new(number, of)
    }
}

impl From<Shard> for (u64, u64) {
    fn from(shard: Shard) -> Self {
        (shard.number, shard.of)
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number, self.of)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_are_disjoint_and_complete() {
        for of in 1..7 {
            for jobs in 0..20 {
                let shards = (1..=of).map(|number| Shard::new(number, of).expect("a shard"));
                let count = |shard: Shard| shard.jobs(jobs).count() as u64 == shard.count(jobs);
                let shards: Vec<_> = shards.collect();
                assert!(shards.iter().all(|&shard| count(shard)));
                let has = |shard: Shard| (0..jobs + 9).filter(move |&job| shard.has(job, jobs));
                assert!(shards.iter().all(|&shard| has(shard).eq(shard.jobs(jobs))));
                let mut all: Vec<_> = shards.iter().flat_map(|shard| shard.jobs(jobs)).collect();
                all.sort_unstable();
                assert_eq!(all, (0..jobs).collect::<Vec<_>>());
            }
        }
    }

    #[test]
    fn a_shard_reads_as_it_is_written() {
        assert_eq!("3/16".parse(), Shard::new(3, 16));
        assert_eq!("3/16".parse::<Shard>().map(|shard| shard.to_string()), Ok("3/16".into()));
        for wrong in ["", "3", "0/3", "4/3", "1/0", "a/3", "1/2/3", "-1/3", "1/"] {
            assert_eq!(wrong.parse::<Shard>(), Err(NotAShard), "{wrong}");
        }
    }
}

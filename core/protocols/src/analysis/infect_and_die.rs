//! Computes exactly how many nodes a rumor reaches if each node forwards it once (infect-and-die).
//!
//! This is Rényi-Erdős broadcast: each informed node sends to its targets once. The order of the
//! senders does not affect the final number, so the model lets them send one at a time. Each sender
//! picks a uniform subset of the other nodes, and informs every live target whose message is not
//! lost. The process ends when all informed nodes have sent.
//!
//! Source: our derivation. Kermarrec, Massoulié, Ganesh (2003) give the limit for large clusters:
//! with a mean of `ln(size) + c` targets, for any constant `c`, all nodes are reached with
//! probability `exp(-exp(-c))`.
//!
//! With `n` nodes alive and at most `f` targets, the computation takes `n^2 f / 2` multiplications,
//! and memory for `n f` numbers. Nothing is truncated, and probabilities are only added and
//! multiplied. So in `f64` each probability has a relative error of at most about `n f / 2^50`;
//! those below 1e-300 may become 0.

use alloc::vec;

use super::sender::Sender;
use super::{Group, Number, Reached, Refused};

/// The number of nodes that the rumor reaches, including its origin.
///
/// # Errors
/// If the cluster is invalid or too large.
pub fn final_size<T: Number>(cluster: &Group<T>) -> Result<Reached<T>, Refused> {
    let alive = cluster.alive()?;
    let sender = Sender::new(cluster);
    let mut over = vec![T::from(0); alive + 1];
    let mut informed = over.clone();
    informed[1] = T::from(1);
    for sent in 1..=alive {
        sender.send(&mut informed, sent);
        over[sent] = core::mem::replace(&mut informed[sent], T::from(0));
    }
    Ok(Reached::from_probabilities(over))
}

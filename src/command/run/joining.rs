//! Reports whether a node has joined its group.

use std::time::Duration;
use std::{future, mem};

use anyhow::Result;
use rumormill::SocketPeer;
use rumormill::node::Handle;
use rumormill::protocols::{cyclon, neighbor_management};
use rumormill::stacks::overlay;
use tokio::time::{Instant, sleep_until};

use super::settings::Settings;
use crate::command::member::{Machine, known};
use crate::command::numbers::counted;
use crate::command::output::{say_aside, warn_aside};

/// The state of joining an overlay, as it was last reported.
pub(super) struct Joining {
    pause: Duration,
    /// When to count the neighbours again. `None` after a neighbour has answered, until one fails.
    due: Option<Instant>,
    /// Whether the node had neighbours at the last count. The first node of a group needs none.
    is_in: bool,
}

impl Joining {
    /// A node that joins through this number of addresses.
    pub(super) fn new(settings: &Settings, contacts: usize) -> Self {
        let pause = settings.upkeep();
        let due = (contacts > 0 && settings.is_overlay()).then(|| Instant::now() + pause);
        Self { pause, due, is_in: contacts == 0 }
    }

    /// Waits until the neighbours must be counted again. Never returns while all of them answer.
    pub(super) async fn is_due(&self) {
        match self.due {
            Some(due) => sleep_until(due).await,
            None => future::pending().await,
        }
    }

    /// Counts the neighbours, and reports when the node has joined or has lost all of them.
    pub(super) async fn count(&mut self, node: &Handle<Machine>) -> Result<()> {
        let known = known(node).await?;
        self.due = (known == 0).then(|| Instant::now() + self.pause);
        let was_in = mem::replace(&mut self.is_in, known > 0);
        if !was_in && self.is_in {
            let neighbors = counted(known, "neighbour", "neighbours");
            say_aside(format_args!("joined: {neighbors} so far"));
        } else if was_in && !self.is_in {
            warn_aside("all neighbours are lost; the node keeps trying to reach them");
        }
        Ok(())
    }

    /// Every failure of a neighbour leads to a new count.
    pub(super) fn handle(&mut self, notice: &overlay::Notice<SocketPeer>) {
        use neighbor_management::Notice::{Failed, Left};
        if let overlay::Notice::Neighbors(Failed(_) | Left(_))
        | overlay::Notice::Shuffle(cyclon::Notice::Failed(_)) = notice
        {
            self.due.get_or_insert_with(|| Instant::now() + self.pause);
        }
    }
}

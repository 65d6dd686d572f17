//! A node that joins a group for a moment, to send messages. It is not counted as a member.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, bail};
use bytes::Bytes;
use rumormill::SocketPeer;
use rumormill::node::{Handle, Stopped};
use rumormill::protocols::membership::guest;
use rumormill::protocols::reach::Among;
use rumormill::reach::{Outcome, Reach};
use tokio::time::{Instant, sleep, timeout};

use crate::command::member::{Machine, copied_list};
use crate::command::numbers::seconds;
use crate::command::output::printable;
use crate::command::proof::Proof;
use crate::command::run::seeds::Seed;
use crate::command::run::{Settings, start};
use crate::command::search::visitor;
use crate::command::wish::Wish;

/// How long to wait for the list of members, if the message may take longer.
const PATIENCE: Duration = Duration::from_secs(10);

/// How often the list is looked at.
const STEP: Duration = Duration::from_millis(10);

type List = guest::Guest<SocketPeer>;

/// The guest, and the members at the time when it came.
pub(super) struct Guest {
    settings: Settings,
    patience: Duration,
    node: Handle<Machine>,
    list: List,
}

impl Guest {
    pub(super) async fn join(
        via: &[Seed],
        label: Option<&str>,
        key_file: Option<&Path>,
        within: Duration,
    ) -> Result<Self> {
        let settings = visitor(via, None, label, key_file, None, false).await?;
        let patience = PATIENCE.min(within);
        let (node, list) = copy(&settings, patience).await?;
        Ok(Self { settings, patience, node, list })
    }

    /// Sends a message, and waits for the outcome.
    pub(super) async fn send(&self, message: &[u8], wish: &Wish) -> Result<Proof> {
        let is_wanted = |(_, profile): &&(_, _)| wish.includes(profile);
        let audience = self.list.members().iter().filter(is_wanted);
        let audience: Vec<_> = audience.map(|(peer, _)| *peer).collect();
        if audience.is_empty() {
            bail!(wish.no_audience());
        }
        let failed = self.list.failed().iter().filter(is_wanted).count() as u32;
        let (message, begun) = (Bytes::copy_from_slice(message), Instant::now());
        let sent = self.node.send(message, Among::These(audience), wish.wanted()).await?;
        let mut outcome = sent.outcome().await;
        let time = begun.elapsed();
        if let Outcome::Open(reach) = outcome {
            outcome = self.judge(reach, wish).await?;
        }
        let id = (self.node.peer(), sent.number());
        Ok(Proof { failed, ..Proof::of(id, &outcome, time, |peer| self.name(peer)) })
    }

    /// A guest does not learn of failures. So it copies the list again, to see whether the silent members are gone.
    async fn judge(&self, reach: Reach<SocketPeer>, wish: &Wish) -> Result<Outcome<SocketPeer>> {
        let Ok((_, list)) = copy(&self.settings, self.patience).await else {
            return Ok(Outcome::Open(reach));
        };
        let is_member =
            |peer: &&SocketPeer| list.members().iter().any(|(member, _)| member == *peer);
        let gone = reach.silent.len() - reach.silent.iter().filter(is_member).count();
        let needed = wish.wanted().in_ticks(Duration::from_millis(1))?.share.of(reach.of);
        let is_possible = reach.of - gone as u32 >= needed;
        Ok(if is_possible { Outcome::Open(reach) } else { Outcome::Missed(reach) })
    }

    /// The address of a member, with its name if it has one.
    fn name(&self, peer: &SocketPeer) -> String {
        let known = self.list.members().iter().find(|(member, _)| member == peer);
        match known.map_or("", |(_, profile)| profile.name()) {
            "" => peer.address().to_string(),
            name => format!("{} ({})", peer.address(), printable(name)),
        }
    }
}

/// Starts a guest, and waits until it has the list.
async fn copy(settings: &Settings, patience: Duration) -> Result<(Handle<Machine>, List)> {
    let node = start(settings).await?;
    let copied = async {
        loop {
            match node.look(copied_list).await? {
                Some(list) => return Ok::<_, Stopped>(list),
                None => sleep(STEP).await,
            }
        }
    };
    match timeout(patience, copied).await {
        Ok(list) => Ok((node, list?)),
        Err(_) => {
            let addresses: Vec<_> = settings.join.iter().map(ToString::to_string).collect();
            bail!(
                "no node of the cluster `{}` has sent the list of its members from {} within {}; check --via, --label \
                 and --key-file; nodes that are still joining, or run with --overlay, have no list",
                settings.label.as_str(),
                addresses.join(" or "),
                seconds(patience.as_secs_f64())
            )
        }
    }
}

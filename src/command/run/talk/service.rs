//! What the node does for its operators while it talks.

use anyhow::Result;
use rumormill::SocketPeer;
use rumormill::node::{Handle, Stopped};
use rumormill::stacks::standard::Request;

use super::super::seeds::{Seeds, addresses, contacts as others};
use super::Talk;
use super::keys::replace_keys;
use crate::command::member::{Machine, copied, known};
use crate::command::monitor::status::{Status, Totals};
use crate::command::monitor::{Broadcast, Duty, Order, Sent};
use crate::command::output::aside;

impl Talk {
    /// Fulfils a duty. A client that has gone gets no answer.
    pub(super) async fn fulfil(&mut self, node: &Handle<Machine>, duty: Duty) -> Result<()> {
        match duty {
            Duty::Report(answer) => {
                self.look(node).await?;
                let _gone = answer.send(self.status(node).await?);
            }
            Duty::Broadcast(Broadcast::Plain(message, answer)) => {
                let sequence = self.sending.broadcast(message);
                let (origin, neighbors) = (self.me.to_string(), known(node).await?);
                let _gone = answer.send(Sent { origin, sequence, neighbors });
            }
            Duty::Broadcast(Broadcast::Proven(message, wish, client)) => {
                self.prove(node, message, &wish, client).await?;
            }
            Duty::Order(Order::Describe(identity)) => {
                let request = self.describe(identity)?;
                node.request_now(request).await?;
            }
            Duty::Order(Order::Join(seeds)) => {
                let contacts = addresses(&seeds).into_iter().map(SocketPeer::contact).collect();
                self.has_contacts = others(&seeds, self.me) > 0;
                self.seeds = Seeds::look_up(&seeds, self.bind, self.me);
                node.request_now(Request::contacts(contacts)).await?;
            }
            Duty::Order(Order::Keys(client)) => self.list_keys(node, client).await?,
            Duty::Order(Order::Rotate(rotate, client)) => {
                self.rotate_keys(node, rotate, client).await?;
            }
            Duty::Order(Order::ReplaceKeys(keys, client)) => {
                let _gone = client.send(replace_keys(node, keys).await);
            }
        }
        Ok(())
    }

    async fn status(&self, node: &Handle<Machine>) -> Result<Status, Stopped> {
        let (slow_clients, refused_clients) = self.unserved.counts();
        let obstacle = self.observer.obstacle(!self.has_contacts);
        Ok(Status {
            version: env!("CARGO_PKG_VERSION"),
            cluster: self.cluster.clone(),
            peer: self.me.to_string(),
            started: self.started,
            encrypted: self.is_encrypted,
            ready: obstacle.is_none(),
            obstacle,
            behind: self.is_behind,
            members: self.observer.members().values().cloned().collect(),
            messages: self.observer.messages(),
            totals: Totals {
                sent: self.sending.lines(),
                unconfirmed: self.sending.kept(node.look(copied).await?),
                delivered: self.delivered,
                missed: self.missed,
                turned_away: self.turned_away,
                separations: self.news.separations(),
                dropped_log_lines: aside::dropped(),
                slow_clients,
                refused_clients,
            },
            refused: self.refusals.by_reason().clone(),
            counters: node.counters(),
        })
    }
}

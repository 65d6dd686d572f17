//! Messages of the node whose reach is proven.

use std::time::Duration;

use anyhow::Result;
use bytes::Bytes;
use rumormill::SocketPeer;
use rumormill::node::{Handle, Stopped};

use super::super::news::named;
use super::super::proofs::{Audience, Ended, Event};
use super::Talk;
use crate::command::member::Machine;
use crate::command::monitor::{Prover, Unsent};
use crate::command::output::{say_aside, warn_aside};
use crate::command::proof::Proof;
use crate::command::wish::Wish;

/// How long the reach of a typed line is followed.
const PATIENCE: Duration = Duration::from_secs(10);

impl Talk {
    /// Whether a message waits for the node, so that the next one must wait, too.
    pub(super) fn is_sending(&self) -> bool {
        self.sending.is_waiting() || self.proofs.is_waiting()
    }

    /// Broadcasts a typed line. Its reach is printed when all members have it, or after some time. A node that does not
    /// know all members proves nothing.
    pub(super) async fn prove_line(
        &mut self,
        node: &Handle<Machine>,
        line: Bytes,
    ) -> Result<(), Stopped> {
        let wish = Wish::of_all(PATIENCE);
        match self.audience(node, &wish).await? {
            Ok(audience) => self.proofs.begin(node, line, audience, wish.wanted(), None),
            Err(_) => {
                self.sending.broadcast(line);
            }
        }
        Ok(())
    }

    /// Broadcasts the message of a client that waits for the outcome.
    pub(super) async fn prove(
        &mut self,
        node: &Handle<Machine>,
        message: Bytes,
        wish: &Wish,
        client: Prover,
    ) -> Result<(), Stopped> {
        match self.audience(node, wish).await? {
            Ok(audience) => {
                self.proofs.begin(node, message, audience, wish.wanted(), Some(client));
            }
            Err(why) => {
                let _gone = client.send(Err(why));
            }
        }
        Ok(())
    }

    async fn audience(
        &self,
        node: &Handle<Machine>,
        wish: &Wish,
    ) -> Result<Result<Audience, Unsent>, Stopped> {
        let (wish, joins_others) = (wish.clone(), self.has_contacts);
        node.look(move |node| Audience::of(node, &wish, joins_others)).await
    }

    pub(super) fn take_proof(&mut self, event: Event) -> Result<()> {
        match event {
            Event::Taken(sent) => {
                self.sending.count_line();
                sent.into_iter().for_each(|sent| self.observer.follow(sent));
            }
            Event::Refused(message, why) => match message.client {
                Some(client) => {
                    let _gone = client.send(Err(Unsent::Refused(why.to_string())));
                }
                None => warn_aside(format_args!("not broadcast: `{}`: {why}", message.text)),
            },
            Event::Ended(ended) => self.report_reach(ended)?,
        }
        Ok(())
    }

    fn report_reach(&mut self, ended: Ended) -> Result<()> {
        let Ended { message, sequence, outcome, time } = ended;
        let members = self.observer.members();
        let name = |peer: &SocketPeer| named(*peer, members);
        let proof = Proof::of((self.me, sequence), &outcome, time, name);
        let proof = Proof { failed: message.failed, ..proof };
        self.printer.reach(&proof)?;
        match message.client {
            Some(client) => {
                let _gone = client.send(Ok(proof));
            }
            // Without other members, the line is kept, which is said elsewhere.
            None if proof.of == 1 => {}
            None => say_aside(format_args!("`{}`: {proof}", message.text)),
        }
        Ok(())
    }
}

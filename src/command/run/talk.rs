//! The conversation with a node: lines that are typed, and messages that are printed.

mod ending;
mod keys;
mod proving;
mod service;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, IsTerminal};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use bytes::Bytes;
use rumormill::SocketPeer;
use rumormill::node::{Handle, Notices};
use rumormill::protocols::{membership, streams};
use rumormill::stacks::standard::{Notice, Request};
use rumormill::stacks::{crowd, delivery, provider};
use tokio::sync::mpsc;

use super::identity::{Identity, value_of};
use super::joining::Joining;
use super::lines::{Line, beginning};
use super::news::News;
use super::observer::Observer;
use super::places::with_interface;
use super::printer::{Cause, ENOUGH, Form, Printer};
use super::proofs::Proofs;
use super::received::{Gap, Received};
use super::refusals::Refusals;
use super::searches::{self, Searches};
use super::seeds::{Seeds, contacts};
use super::sending::Sending;
use super::settings::{MOST_NODES, Settings};
use super::share::Share;
use super::sizes::{self, Sizes};
use super::values::{self, Values};
use crate::command::member::{MAX_PAYLOAD, Machine, next_messages};
use crate::command::monitor::{Duties, Monitor, Unserved, now};
use crate::command::numbers::counted;
use crate::command::output::{say_aside, warn_aside};

/// The most nodes with another provider of neighbours of which the user is warned.
const STRANGERS: usize = 8;

pub(super) struct Talk {
    me: SocketPeer,
    /// Whether a person types the lines.
    is_typed: bool,
    joining: Joining,
    news: News,
    seeds: Seeds,
    /// The address on which the node listens.
    bind: SocketAddr,
    identity: Identity,
    /// The longest profile of the node in bytes.
    longest: usize,
    is_overlay: bool,
    /// The nodes with another provider of neighbours that the user knows.
    strangers: BTreeSet<SocketAddr>,
    sending: Sending,
    proofs: Proofs,
    received: Received,
    printer: Printer,
    /// The number of messages that were not delivered.
    missed: u64,
    /// How many parts of messages the machine has turned away.
    turned_away: u64,
    /// Whether the node accepts no messages because the reader is slow.
    is_behind: bool,
    /// Since when, unless the user was warned of it.
    behind_since: Option<Instant>,
    /// For how long the others wait for this node.
    patience: Duration,
    /// The number of messages that were dropped because too many waited for the reader.
    dropped: u64,
    /// How many messages and notices had been dropped when the missing messages were last listed.
    listed: u64,
    refusals: Refusals,
    searches: Searches,
    sizes: Sizes,
    values: Values,
    /// The number of messages that were delivered.
    delivered: u64,
    started: u64,
    cluster: String,
    has_contacts: bool,
    is_encrypted: bool,
    key_file: Option<PathBuf>,
    observer: Observer,
    duties: Duties,
    unserved: Arc<Unserved>,
}

impl Talk {
    /// Prints the address of the node, and the beginning of the document.
    pub(super) async fn new(
        form: Form,
        settings: &Settings,
        node: &Handle<Machine>,
        share: Share,
        (monitor, duties): (&Monitor, Duties),
    ) -> Result<Self> {
        let me = node.peer();
        let contacts = contacts(&settings.join, me);
        let joining = match contacts {
            0 => "waiting for another node to --join this address".into(),
            nodes => format!("joining through {}", counted(nodes, "address", "addresses")),
        };
        let ignored = match contacts < settings.join.len() {
            true => " (its own address in --join is ignored)",
            false => "",
        };
        let place = place(node, settings.bind);
        say_aside(format_args!("listening on {place}; {joining}{ignored}; Ctrl-C ends"));
        let mut printer = Printer::new(form, monitor.feed.clone());
        printer.start(me, share.titles)?;
        printer.print().await;
        Ok(Self {
            me,
            news: News::new(settings, me, contacts),
            seeds: Seeds::look_up(&settings.join, settings.bind, me),
            bind: settings.bind,
            identity: settings.identity.clone(),
            longest: settings.ways.longest_profile(),
            is_overlay: settings.is_overlay(),
            strangers: BTreeSet::new(),
            is_typed: io::stdin().is_terminal(),
            joining: Joining::new(settings, contacts),
            sending: Sending::new(settings.upkeep()),
            proofs: Proofs::default(),
            received: Received::default(),
            printer,
            missed: 0,
            turned_away: 0,
            is_behind: false,
            behind_since: None,
            patience: settings.ways.patience(),
            dropped: 0,
            listed: 0,
            refusals: Refusals::default(),
            searches: Searches::new(settings, share.catalogue),
            sizes: Sizes::new(settings.ways.census(MOST_NODES).size),
            values: Values::default(),
            delivered: 0,
            started: now(),
            cluster: settings.label.as_str().into(),
            has_contacts: contacts > 0,
            is_encrypted: settings.keys.is_some(),
            key_file: settings.key_file.clone(),
            observer: Observer::new(settings, me, monitor.feed.clone()),
            duties,
            unserved: Arc::clone(&monitor.unserved),
        })
    }

    /// Handles lines of the standard input and notices of the node until an error occurs.
    pub(super) async fn run(
        &mut self,
        node: &Handle<Machine>,
        lines: &mut mpsc::Receiver<io::Result<Line>>,
        notices: &mut Notices<Machine>,
    ) -> Result<()> {
        let mut more_lines = true;
        loop {
            let is_sending = self.is_sending();
            tokio::select! {
                line = lines.recv(), if more_lines && !is_sending => match line {
                    Some(Ok(Line::Text(text))) => self.take_line(node, text).await?,
                    Some(Ok(Line::TooLong(length))) => warn_aside(format_args!(
                        "not broadcast: the line is too long; it has {length} bytes, and the limit is {MAX_PAYLOAD}"
                    )),
                    Some(Err(error)) => warn_aside(format_args!(
                        "cannot read the standard input: {error}; the node runs on without it"
                    )),
                    None => more_lines = false,
                },
                () = self.sending.has_place(node), if self.sending.is_waiting() => {
                    self.sending.pass_on(node).await?;
                }
                () = self.sending.is_due() => self.sending.count(node).await?,
                () = self.joining.is_due() => self.joining.count(node).await?,
                () = self.observer.is_due() => self.look(node).await?,
                () = self.news.is_due() => self.look(node).await?,
                event = self.proofs.next() => self.take_proof(event)?,
                seeds = self.seeds.next() => {
                    self.has_contacts = seeds.has_others;
                    self.news.name_seeds(seeds.names);
                    node.request_now(Request::contacts(seeds.contacts)).await?;
                }
                duty = self.duties.next(is_sending) => self.fulfil(node, duty).await?,
                () = self.printer.print(), if self.is_behind || !self.printer.is_done() => {
                    self.go_on(node, notices).await?;
                }
                notice = notices.next() => match notice {
                    Some(notice) => self.take_notices(node, notice, notices).await?,
                    None => bail!("the node has stopped by itself; start it again"),
                },
            }
        }
    }

    /// Looks at the node, and prints what has happened to the members.
    async fn look(&mut self, node: &Handle<Machine>) -> Result<()> {
        self.observer.look(node).await?;
        if self.behind_since.take_if(|since| since.elapsed() > self.patience).is_some() {
            warn_aside(
                "the standard output is not read, so the node accepts no messages and may miss some",
            );
        }
        if self.received.has_grown() {
            let streams = BTreeMap::from_iter(node.look(next_messages).await?);
            let members = self.observer.members();
            self.received.forget(|it| streams.contains_key(it) || members.contains_key(it));
        }
        if self.is_overlay {
            return Ok(());
        }
        let members = self.observer.members();
        self.news.tell(members, &mut self.printer)?;
        let live = members.values().filter(|member| member.state.is_live());
        let values: Vec<_> = live.map(|member| value_of(&member.tags)).collect();
        self.sizes.see(values.len() as u64);
        self.values.see(&values);
        Ok(())
    }

    /// Returns the request by which the node gets this identity.
    fn describe(&mut self, identity: Identity) -> Result<Request<SocketPeer>> {
        let request = match self.is_overlay {
            true => Request::supply(identity.value),
            false => Request::describe(identity.profile(self.longest)?),
        };
        self.identity = identity;
        Ok(request)
    }

    /// All that was collected is printed: accepts messages again, and lists those that were dropped.
    async fn go_on(
        &mut self,
        node: &Handle<Machine>,
        notices: &mut Notices<Machine>,
    ) -> Result<()> {
        if self.is_behind {
            (self.is_behind, self.behind_since) = (false, None);
            node.request_now(Request::accept(true)).await?;
        }
        let dropped = self.dropped + notices.missed();
        if dropped > self.listed {
            self.listed = dropped;
            let delivered = node.look(next_messages).await?;
            // By now, the notices of these messages are in the queue, or were dropped.
            if let Some(notice) = notices.try_next() {
                self.take_notices(node, notice, notices).await?;
            }
            self.list_unread(delivered)?;
        }
        Ok(())
    }

    /// Waits until another node has all lines, unless there is no other node.
    pub(super) async fn send_rest(&self, node: &Handle<Machine>) -> Result<()> {
        Ok(self.sending.finish(node).await?)
    }

    /// Carries out a command, or broadcasts the line. Only a person can mistype a command, so other lines with a `/`
    /// are text unless they are typed.
    async fn take_line(&mut self, node: &Handle<Machine>, line: Bytes) -> Result<()> {
        let request = if let Some(value) = values::typed(&line) {
            let identity = value.map(|value| self.identity.with_value(value));
            let request = identity.and_then(|identity| self.describe(identity));
            values::confirm(&request.as_ref().map(|_| self.identity.value));
            request.ok()
        } else if let Some(query) = searches::query(&line) {
            self.searches.begin(query)
        } else if sizes::is_requested(&line) && !self.is_overlay {
            self.sizes.ask();
            self.observer.hurry();
            None
        } else if sizes::is_requested(&line) {
            Some(Request::estimate_size())
        } else if self.is_typed && line.starts_with(b"/") {
            say_aside(format_args!(
                "not broadcast: `{}` is an unknown command; the commands are `/find WORDS`, `/size` and `/value NUMBER`; \
                 to broadcast the line, put a blank before the `/`",
                beginning(&line)
            ));
            None
        } else if self.is_typed {
            self.prove_line(node, line).await?;
            None
        } else {
            self.sending.broadcast(line);
            None
        };
        if let Some(request) = request {
            node.request_now(request).await?;
        }
        Ok(())
    }

    /// Handles a notice and those that wait behind it. If the reader is too slow, or this task, the node accepts no further
    /// messages.
    async fn take_notices(
        &mut self,
        node: &Handle<Machine>,
        first: Notice<SocketPeer>,
        notices: &mut Notices<Machine>,
    ) -> Result<()> {
        let mut next = Some(first);
        while let Some(notice) = next {
            let waiting = notices.waiting() * length(&notice);
            if let Some(request) = self.handle(notice)? {
                node.request_now(request).await?;
            }
            if !self.is_behind && (waiting >= ENOUGH || self.printer.is_behind()) {
                (self.is_behind, self.behind_since) = (true, Some(Instant::now()));
                node.request_now(Request::accept(false)).await?;
            }
            next = notices.try_next();
        }
        Ok(())
    }

    /// Reports the messages that the machine has delivered, but that were not printed.
    fn list_unread(&mut self, delivered: Vec<(SocketPeer, u64)>) -> Result<()> {
        delivered.into_iter().try_for_each(|(origin, next)| self.skip_to(origin, next))
    }

    /// Goes on with message number `next` of the origin. Reports those before it that were not printed.
    fn skip_to(&mut self, origin: SocketPeer, next: u64) -> Result<()> {
        if origin == self.me {
            return Ok(());
        }
        let gap = self.received.skip_to(origin, next);
        gap.map_or(Ok(()), |gap| self.report(gap, Cause::Unread))
    }

    fn report(&mut self, gap: Gap, cause: Cause) -> Result<()> {
        self.missed += gap.last - gap.first + 1;
        self.printer.missed(gap, cause)
    }

    /// Handles a notice. Returns the request to send to the machine, if any.
    fn handle(&mut self, notice: Notice<SocketPeer>) -> Result<Option<Request<SocketPeer>>> {
        self.refusals.count(&notice);
        self.observer.note(&notice)?;
        match notice {
            Notice::Neighbors(notice) => self.take_neighbors(notice),
            Notice::Delivery(delivery::Notice::Broadcast(notice)) => self.take_message(notice)?,
            Notice::Delivery(delivery::Notice::Reach(_)) => {}
            Notice::Search(notice) => {
                self.printer.results(&notice)?;
                return Ok(self.searches.handle(&notice));
            }
        }
        Ok(None)
    }

    fn take_neighbors(&mut self, notice: provider::Notice<SocketPeer>) {
        match notice {
            // The user knows why.
            provider::Notice::List(membership::Notice::SilentContact(peer))
            | provider::Notice::Overlay(crowd::Notice::SilentContact(peer))
                if self.strangers.contains(&peer.address()) => {}
            provider::Notice::List(notice) => self.news.add(notice),
            provider::Notice::Overlay(crowd::Notice::Overlay(notice)) => {
                self.joining.handle(&notice);
            }
            provider::Notice::Overlay(crowd::Notice::SilentContact(peer)) => {
                self.news.say_silent(peer.address());
            }
            provider::Notice::Overlay(crowd::Notice::Census(notice)) => {
                self.sizes.handle(&notice);
                self.values.handle(&notice);
            }
            provider::Notice::OtherProvider(peer) => self.warn_of_stranger(peer.address()),
            provider::Notice::Overlay(crowd::Notice::AtMost(_)) | provider::Notice::Size(_) => {}
        }
    }

    /// Warns once of each node with another provider of neighbours, up to a limit.
    fn warn_of_stranger(&mut self, address: SocketAddr) {
        if self.strangers.len() < STRANGERS && self.strangers.insert(address) {
            let (other, own) = match self.is_overlay {
                true => ("without", "with"),
                false => ("with", "without"),
            };
            warn_aside(format_args!(
                "{address} runs {other} --overlay, and this node {own} it, so they form no cluster; start all nodes \
                 of a cluster with --overlay, or all without it"
            ));
        }
    }

    fn take_message(&mut self, notice: streams::Notice<SocketPeer>) -> Result<()> {
        use streams::Notice::{Delivered, Has, Missed, NotSent, TurnedAway};
        match notice {
            // The next message that is printed shows the gap.
            Delivered(_) if self.printer.is_full() => self.dropped += 1,
            Delivered(rumor) if rumor.id.origin != self.me && self.received.is_new(rumor.id) => {
                self.skip_to(rumor.id.origin, rumor.id.sequence)?;
                self.received.skip_to(rumor.id.origin, rumor.id.sequence + 1);
                self.delivered += 1;
                self.printer.message(&rumor)?;
            }
            Missed { origin, first, last } => {
                self.skip_to(origin, first)?;
                if let Some(gap) = self.received.skip_to(origin, last + 1) {
                    self.report(gap, Cause::Lost)?;
                }
            }
            TurnedAway(origin) => self.turn_away(origin),
            // The last lines that no other node has are counted at the end.
            Delivered(_) | Has { .. } | NotSent(_) => {}
        }
        Ok(())
    }

    /// Prints the first part that is turned away. The others are counted in the summary at the end.
    fn turn_away(&mut self, origin: SocketPeer) {
        self.turned_away += 1;
        if self.turned_away == 1 {
            warn_aside(format_args!(
                "not accepted: a message of {}; too many other nodes are sending, or that node has a greater \
                 --max-datagram; further ones are only counted",
                origin.address()
            ));
        }
    }
}

/// Where the node listens, and the address by which others reach it if that is another.
fn place(node: &Handle<Machine>, bind: SocketAddr) -> String {
    let (local, advertised) = (node.local_address(), node.peer().address());
    match SocketPeer::contact(local).address() == advertised {
        true => with_interface(advertised, bind).to_string(),
        false => format!("{local}, advertised as {advertised}"),
    }
}

/// About how much text the notice takes; 0 if it is no message.
fn length(notice: &Notice<SocketPeer>) -> usize {
    /// The name of the origin.
    const TITLE: usize = 20;
    match notice {
        Notice::Delivery(delivery::Notice::Broadcast(streams::Notice::Delivered(rumor))) => {
            TITLE + rumor.payload.len()
        }
        _ => 0,
    }
}

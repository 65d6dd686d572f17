//! Prints what a node receives: as lines for people, as one document, or as an object for each event.

use anyhow::Result;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use rumormill::SocketPeer;
use rumormill::protocols::membership;
use rumormill::protocols::search::Notice;
use rumormill::rumor::Rumor;
use serde::Serialize;
use serde_json::Value;

use super::received::Gap;
use crate::command::found;
use crate::command::monitor::feed::Feed;
use crate::command::monitor::now;
use crate::command::monitor::status::{Links, Member, State};
use crate::command::output::{
    print_at_once, print_in_turn, print_last, printable, say_aside, warn_aside,
};
use crate::command::proof::Proof;

/// With so many bytes that are not printed, a node accepts no further messages.
pub(super) const ENOUGH: usize = 1 << 20;

/// With so many bytes that are not printed, further messages are dropped.
///
/// Our choice: what is still under way when the node accepts no further messages needs less, unless many nodes send.
const MOST: usize = 16 << 20;

/// The form of the standard output.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Form {
    /// Lines of text.
    Text,
    /// One JSON document, which is complete when the node ends.
    Document,
    /// One JSON object in each line.
    Events,
}

/// Collects text for the standard output.
pub(super) struct Printer {
    form: Form,
    /// Gets the events, too.
    feed: Feed,
    /// What is not printed yet.
    text: String,
    deliveries: u64,
}

/// Why messages are missing.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Cause {
    /// No other node could send them.
    Lost,
    /// The reader of the standard output is too slow.
    Unread,
}

/// What has happened to a member.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Change {
    Joined,
    Suspected,
    Recovered,
    Failed,
    Left,
    /// It has another name or other tags.
    Described,
}

impl Change {
    /// The state of a member after this change.
    fn state(self) -> State {
        match self {
            Self::Joined | Self::Recovered | Self::Described => State::Alive,
            Self::Suspected => State::Suspected,
            Self::Failed => State::Failed,
            Self::Left => State::Left,
        }
    }

    /// The member after this change. It is missing in the list, or has another state there, if it has changed again.
    fn result(self, peer: SocketPeer, listed: Option<&Member>) -> Member {
        let is_result = |member: &&Member| match self {
            // Others can suspect it at that time.
            Self::Joined | Self::Described => member.state.is_live(),
            _ => member.state == self.state(),
        };
        if let Some(member) = listed.filter(is_result) {
            return member.clone();
        }
        let state = self.state();
        let links = Links { neighbor: state.is_live(), ..Links::default() };
        let known = listed.cloned().unwrap_or_else(|| Member::new(peer));
        Member { state, links, incarnation: None, changed: now(), ..known }
    }
}

/// A delivery, as one entry of the document.
#[derive(Serialize)]
struct Delivery {
    origin: String,
    sequence: u64,
    text: String,
}

/// One line of [`Form::Events`].
#[derive(Serialize)]
#[serde(tag = "event", rename_all = "lowercase")]
enum Event<'a> {
    Start {
        peer: String,
        shared: usize,
    },
    Message {
        origin: String,
        sequence: u64,
        #[serde(flatten)]
        payload: Payload<'a>,
    },
    Missed {
        origin: String,
        first: u64,
        last: u64,
        cause: Cause,
    },
    Member {
        change: Change,
        /// `silence`, `report` or `restart`.
        #[serde(skip_serializing_if = "Option::is_none")]
        cause: Option<String>,
        #[serde(flatten)]
        member: Member,
    },
    Result {
        #[serde(flatten)]
        title: Payload<'a>,
        server: String,
        hops: u8,
    },
    /// How far a message of this node has spread.
    Reach(&'a Proof),
    /// The fields that also end the document.
    End(Value),
}

/// Bytes without a loss: as text if they are UTF-8.
#[derive(Serialize)]
#[serde(rename_all = "lowercase")]
enum Payload<'a> {
    Text(&'a str),
    Base64(String),
}

impl<'a> Payload<'a> {
    fn of(bytes: &'a Bytes) -> Self {
        match std::str::from_utf8(bytes) {
            Ok(text) => Self::Text(text),
            Err(_) => Self::Base64(BASE64_STANDARD.encode(bytes)),
        }
    }
}

impl Printer {
    pub(super) fn new(form: Form, feed: Feed) -> Self {
        Self { form, feed, text: String::new(), deliveries: 0 }
    }

    pub(super) fn is_for_people(&self) -> bool {
        self.form == Form::Text
    }

    /// Prints all that was collected. If this is cancelled, nothing is lost.
    pub(super) async fn print(&mut self) {
        if !self.text.is_empty() {
            print_in_turn(&mut self.text).await;
        }
    }

    /// Prints all that was collected, without waiting for the reader. Only for a node that has stopped.
    pub(super) fn print_last(&mut self) {
        print_last(std::mem::take(&mut self.text));
    }

    /// Whether all that was collected is printed.
    pub(super) fn is_done(&self) -> bool {
        self.text.is_empty()
    }

    /// Whether the reader is so slow that the node must accept no further messages.
    pub(super) fn is_behind(&mut self) -> bool {
        self.text.len() >= ENOUGH && !print_at_once(&mut self.text)
    }

    /// Whether there is no room for another message.
    pub(super) fn is_full(&self) -> bool {
        self.text.len() >= MOST
    }

    /// The node has started.
    pub(super) fn start(&mut self, me: SocketPeer, shared: usize) -> Result<()> {
        match self.form {
            Form::Text => {}
            Form::Document => {
                self.text +=
                    &format!("{{\"peer\": \"{me}\", \"shared\": {shared}, \"deliveries\": [\n");
            }
            Form::Events => self.event(&Event::Start { peer: me.to_string(), shared })?,
        }
        Ok(())
    }

    /// A message of another node.
    pub(super) fn message(&mut self, Rumor { id, payload }: &Rumor<SocketPeer>) -> Result<()> {
        let text = || printable(&String::from_utf8_lossy(payload));
        let (origin, sequence) = (id.origin, id.sequence);
        let event = || Event::Message {
            origin: origin.to_string(),
            sequence,
            payload: Payload::of(payload),
        };
        self.feed.add(event)?;
        match self.form {
            Form::Text => self.text += &format!("{}: {}\n", origin.address(), text()),
            Form::Document => {
                let comma = if self.deliveries > 0 { ", " } else { "  " };
                self.deliveries += 1;
                let delivery = Delivery { origin: origin.to_string(), sequence, text: text() };
                self.text += &format!("{comma}{}\n", serde_json::to_string(&delivery)?);
            }
            Form::Events => self.event(&event())?,
        }
        Ok(())
    }

    /// Messages that are missing. People read it on the standard error.
    pub(super) fn missed(&mut self, gap: Gap, cause: Cause) -> Result<()> {
        let Gap { origin, first, last } = gap;
        let which = match first == last {
            true => format!("message {first}"),
            false => format!("messages {first} to {last}"),
        };
        let why = match cause {
            Cause::Lost => "no node has them any more",
            Cause::Unread => "the standard output is read too slowly",
        };
        warn_aside(format_args!("missed: {which} of {}: {why}", origin.address()));
        let event = || Event::Missed { origin: origin.to_string(), first, last, cause };
        self.feed.add(event)?;
        if self.form == Form::Events {
            self.event(&event())?;
        }
        Ok(())
    }

    /// Something has happened to a member. People read it on the standard error.
    pub(super) fn member(
        &mut self,
        peer: SocketPeer,
        member: Option<&Member>,
        change: Change,
        cause: Option<membership::Cause>,
    ) -> Result<()> {
        let event = || Event::Member {
            change,
            cause: cause.map(|cause| format!("{cause:?}").to_lowercase()),
            member: change.result(peer, member),
        };
        self.feed.add(event)?;
        if self.form == Form::Events {
            self.event(&event())?;
        }
        Ok(())
    }

    /// The outcome of a message of this node. People read it on the standard error.
    pub(super) fn reach(&mut self, proof: &Proof) -> Result<()> {
        self.feed.add(|| Event::Reach(proof))?;
        if self.form == Form::Events {
            self.event(&Event::Reach(proof))?;
        }
        Ok(())
    }

    /// The results in a notice of a search, if there are any.
    pub(super) fn results(&mut self, notice: &Notice<SocketPeer>) -> Result<()> {
        let Notice::Hit { server, hops, results, .. } = notice else { return Ok(()) };
        for result in results {
            let line = found::line(result, server, *hops);
            match self.form {
                Form::Text => self.text += &(line + "\n"),
                Form::Document => say_aside(line),
                Form::Events => self.event(&Event::Result {
                    title: Payload::of(result),
                    server: server.to_string(),
                    hops: *hops,
                })?,
            }
        }
        Ok(())
    }

    /// The node has ended, with these sums. People get a summary instead.
    pub(super) fn end(&mut self, sums: &impl Serialize) -> Result<()> {
        match self.form {
            Form::Text => {}
            Form::Document => {
                let sums = serde_json::to_string(sums)?;
                self.text += &format!("], {}\n", sums.trim_start_matches('{'));
            }
            Form::Events => self.event(&Event::End(serde_json::to_value(sums)?))?,
        }
        Ok(())
    }

    fn event(&mut self, event: &Event<'_>) -> Result<()> {
        self.text += &serde_json::to_string(event)?;
        self.text.push('\n');
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_event_of_a_change_has_its_result_although_the_member_has_changed_again() -> Result<()> {
        let peer = SocketPeer::contact("127.0.0.1:7101".parse()?);
        let listed = Member { incarnation: Some(2), changed: 5, ..Member::new(peer) };
        let mut printer = Printer::new(Form::Events, Feed::default());
        let cause = Some(membership::Cause::Silence);
        printer.member(peer, Some(&listed), Change::Failed, cause)?;
        printer.member(peer, Some(&listed), Change::Recovered, None)?;
        printer.member(peer, None, Change::Left, None)?;
        let events: Vec<Value> =
            printer.text.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
        let results = [("failed", Value::Null), ("alive", 2.into()), ("left", Value::Null)];
        assert_eq!(events.len(), results.len());
        for (event, (state, incarnation)) in events.iter().zip(results) {
            assert_eq!((&event["state"], &event["incarnation"]), (&state.into(), &incarnation));
            assert_eq!(event["changed"] == 5, state == "alive", "{event}");
            assert_eq!(event["peer"], "127.0.0.1:7101");
        }
        Ok(())
    }

    #[test]
    fn events_keep_every_byte() -> Result<()> {
        let origin = SocketPeer::contact("127.0.0.1:7101".parse()?);
        let mut printer = Printer::new(Form::Events, Feed::default());
        for (sequence, payload) in [&b"a\x1b\"\xc3\xbc"[..], b"\xff\x00"].into_iter().enumerate() {
            let id = rumormill::rumor::Id { origin, sequence: sequence as u64 };
            printer.message(&Rumor { id, payload: Bytes::from_static(payload) })?;
        }
        let events: Vec<Value> =
            printer.text.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
        let message = |sequence: u64, key: &str, payload: &str| json!({"event": "message", "origin": "127.0.0.1:7101", "sequence": sequence, key: payload});
        assert_eq!(events, [message(0, "text", "a\u{1b}\"ü"), message(1, "base64", "/wA=")]);
        Ok(())
    }
}

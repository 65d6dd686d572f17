//! Single-decree Paxos among three nodes, with six known bugs. The benchmark `checker` uses it, too.

use std::collections::BTreeSet;

use rumormill_contract::{CallId, Callable, Context, Durable, Never, Protocol};
use rumormill_engine::ModelPeer;
use rumormill_models::ClusterCheck;
use rumormill_models::linearizability::SequentialSpec;
use serde::{Deserialize, Serialize};

const MAJORITY: usize = 2;

/// A round, and the node that proposes in it.
type Ballot = (u32, u8);
type Accepted = Option<(Ballot, u8)>;
type Cx<'a> = Context<'a, ModelPeer, Paxos>;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) enum Bug {
    ForgetsPromise,
    ForgetsAccepted,
    ProposesOwnValue,
    TakesLatestReply,
    AcceptKeepsPromise,
    AcceptsAnyBallot,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Paxos {
    me: u8,
    bug: Option<Bug>,
    promised: Ballot,
    accepted: Accepted,
    attempt: Option<Attempt>,
    callers: BTreeSet<CallId>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Attempt {
    ballot: Ballot,
    value: u8,
    /// The highest accepted proposal among the promises.
    best: Accepted,
    is_accepting: bool,
    votes: BTreeSet<u8>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(crate) enum Message {
    Prepare(Ballot),
    Promise(Ballot, u8, Accepted),
    Accept(Ballot, u8),
    Ack(Ballot, u8),
}

impl Paxos {
    fn accept(&mut self, ballot: Ballot, value: u8) -> bool {
        if ballot < self.promised && self.bug != Some(Bug::AcceptsAnyBallot) {
            return false;
        } else if self.bug != Some(Bug::AcceptKeepsPromise) {
            self.promised = ballot;
        }
        self.accepted = Some((ballot, value));
        true
    }

    fn on_promise(&mut self, context: &mut Cx<'_>, ballot: Ballot, voter: u8, accepted: Accepted) {
        let Some(mut attempt) = self.attempt.take_if(|it| it.ballot == ballot && !it.is_accepting)
        else {
            return;
        };
        attempt.best = match self.bug {
            Some(Bug::ProposesOwnValue) => None,
            Some(Bug::TakesLatestReply) => accepted.or(attempt.best),
            _ => attempt.best.max(accepted),
        };
        attempt.votes.insert(voter);
        if attempt.votes.len() >= MAJORITY {
            let value = attempt.best.map_or(attempt.value, |it| it.1);
            let votes = BTreeSet::from_iter(self.accept(ballot, value).then_some(self.me));
            attempt = Attempt { ballot, value, best: None, is_accepting: true, votes };
            context.send_to_all(Message::Accept(ballot, value));
        }
        self.attempt = Some(attempt);
    }

    fn on_ack(&mut self, context: &mut Cx<'_>, ballot: Ballot, voter: u8) {
        let Some(attempt) =
            self.attempt.as_mut().filter(|it| it.ballot == ballot && it.is_accepting)
        else {
            return;
        };
        attempt.votes.insert(voter);
        if let Some(chosen) = self.attempt.take_if(|it| it.votes.len() >= MAJORITY) {
            for call in std::mem::take(&mut self.callers) {
                context.notify((call, chosen.value));
            }
        }
    }
}

impl Protocol<ModelPeer> for Paxos {
    type Message = Message;
    type Timer = Never;
    type Request = (CallId, u8);
    type Notice = (CallId, u8);

    const IS_DURABLE: bool = true;

    fn on_request(&mut self, context: &mut Cx<'_>, (call, value): (CallId, u8)) {
        let ballot = (self.promised.0 + 1, self.me);
        let votes = [self.me].into();
        self.promised = ballot;
        self.callers.insert(call);
        self.attempt =
            Some(Attempt { ballot, value, best: self.accepted, is_accepting: false, votes });
        context.send_to_all(Message::Prepare(ballot));
    }

    fn on_message(&mut self, context: &mut Cx<'_>, from: ModelPeer, message: Message) {
        match message {
            Message::Prepare(ballot) if ballot >= self.promised => {
                self.promised = ballot;
                context.send(Message::Promise(ballot, self.me, self.accepted), &[from]);
            }
            Message::Accept(ballot, value) if self.accept(ballot, value) => {
                context.send(Message::Ack(ballot, self.me), &[from]);
            }
            Message::Prepare(_) | Message::Accept(..) => {}
            Message::Promise(ballot, voter, accepted) => {
                self.on_promise(context, ballot, voter, accepted)
            }
            Message::Ack(ballot, voter) => self.on_ack(context, ballot, voter),
        }
    }
}

impl Callable<ModelPeer> for Paxos {
    type Operation = u8;
    type Answer = u8;

    fn request(call: CallId, value: u8) -> (CallId, u8) {
        (call, value)
    }

    fn answer(notice: &(CallId, u8)) -> Option<(CallId, u8)> {
        Some(*notice)
    }
}

impl Durable<ModelPeer> for Paxos {
    type Stored = (Ballot, Accepted);

    fn stored(&self) -> Self::Stored {
        match self.bug {
            Some(Bug::ForgetsPromise) => (self.accepted.map_or((0, 0), |it| it.0), self.accepted),
            Some(Bug::ForgetsAccepted) => (self.promised, None),
            _ => (self.promised, self.accepted),
        }
    }

    fn recover(&mut self, stored: Self::Stored) {
        (self.promised, self.accepted) = stored;
    }
}

/// Every proposal returns the first value.
#[derive(Clone, PartialEq, Hash)]
struct WriteOnce(Option<u8>);

impl SequentialSpec for WriteOnce {
    type Op = u8;
    type Ret = u8;

    fn invoke(&mut self, value: &u8) -> u8 {
        *self.0.get_or_insert(*value)
    }
}

/// The nodes propose different values, in turns.
pub(crate) fn paxos(proposals: u8, bug: Option<Bug>) -> ClusterCheck<ModelPeer, Paxos> {
    ClusterCheck::from_fn(move |me| Paxos { me, bug, ..Paxos::default() })
        .durable()
        .calls((0..proposals).map(|it| (it % 3, it + 1)))
        .linearizable(WriteOnce(None))
}

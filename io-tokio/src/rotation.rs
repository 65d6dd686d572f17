//! Replaces the key of a group, and proves each step.
//!
//! One node coordinates. It sends orders to each member directly, within their encrypted session, and each member answers
//! with the keys that it has.
//!
//! ```text
//! until all members have only the next key:
//!     ask each member for its keys
//!     if a member is silent, or lacks the next key:     install it on those that lack it
//!     else if a member encrypts with another key:       activate the next one there
//!     else if it would do so after a restart:           let it store its keys again
//!     else:                                             wait until they have greeted each other with the next key;
//!                                                       retire the others
//! ```
//!
//! So a step begins when every member has confirmed the one before. The coordinator remembers nothing: it can stop at any
//! time, and any other node can go on.
//!
//! ```no_run
//! use std::time::Duration;
//!
//! use rumormill_core::{Protocol, SocketPeer};
//! use rumormill_tokio::rotation::Progress;
//! use rumormill_tokio::{Handle, Key, KeysError};
//!
//! /// `members` are all nodes of the group, this one included.
//! async fn rotate<X: Protocol<SocketPeer>>(
//!     node: &Handle<X>,
//!     members: &[SocketPeer],
//! ) -> Result<(), KeysError> {
//!     let coordinator = node.coordinator();
//!     let next = coordinator.begin(Key::generate()).await?;
//!     loop {
//!         let survey = coordinator.advance(members, next).await?;
//!         if survey.progress(next) == Progress::Done {
//!             return Ok(());
//!         }
//!         println!("waiting for {:?}", survey.last(next));
//!         tokio::time::sleep(Duration::from_millis(100)).await;
//!     }
//! }
//! ```

pub(crate) mod letter;
pub(crate) mod post;
pub(crate) mod service;
mod survey;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::endpoint::session::Sessions;
use rumormill_core::{Protocol, SocketPeer};
use tokio::sync::{Mutex, mpsc};
use tokio::time::{Instant, sleep, timeout_at};

use crate::handle::Question;
use crate::sealing::KeyRefused;
use crate::{Handle, Key, KeyId, KeysError, Stopped};
use letter::{Answer, Letter, Order};
use post::Inbox;

#[cfg(fuzzing)]
pub use letter::rewrite;
pub use survey::{MemberKeys, Progress, Survey, Undecided};

/// The times in milliseconds after which an order is repeated. After their sum, a member counts as silent: some more than
/// two nodes take to agree on a session.
const PAUSES: [u64; 5] = [100, 200, 400, 800, 500];

/// How many members are asked at the same time.
///
/// Our choice: their answers fit into the buffer of a socket.
const TOGETHER: usize = 500;

/// For how long the members may greet each other with the next key before the others are retired. Two members that do not
/// reach each other never do it, and lose nothing.
const GREETING: Duration = Duration::from_secs(5);

/// The time between two looks at the greetings.
const STEP: Duration = Duration::from_millis(100);

/// Changes the key of a whole group through a running node ([`Handle::coordinator`]).
#[derive(Debug)]
pub struct Coordinator<X: Protocol<SocketPeer>> {
    me: SocketPeer,
    /// The node ends when its handle is dropped, whether this exists or not.
    questions: mpsc::WeakSender<Question<X>>,
    inbox: Arc<Mutex<Inbox>>,
}

impl<X: Protocol<SocketPeer>> Handle<X> {
    /// What changes the key of the whole group.
    #[must_use]
    pub fn coordinator(&self) -> Coordinator<X> {
        let (questions, inbox) = (self.questions.downgrade(), Arc::clone(&self.inbox));
        Coordinator { me: self.peer, questions, inbox }
    }
}

impl<X: Protocol<SocketPeer>> Coordinator<X> {
    /// Asks these members for their keys. One that does not answer within two seconds counts as silent.
    ///
    /// # Errors
    /// When this node has no keys, or has stopped.
    pub async fn survey(&self, members: &[SocketPeer]) -> Result<Survey, KeysError> {
        // A node without keys understands no orders.
        self.with_keys(|_| Ok(())).await?;
        let answers = self.order(members.iter().map(|&member| (member, Order::Show))).await?;
        let mut survey = Survey::of_silent(members);
        survey.note(answers);
        Ok(survey)
    }

    /// Installs the next key on this node only, and stores it if the node has a file for its keys. Returns its name for
    /// [`advance`](Self::advance).
    ///
    /// # Errors
    /// When the node has no keys or too many, or has stopped.
    pub async fn begin(&self, next: Key) -> Result<KeyId, KeysError> {
        let id = next.id();
        let installed = next.clone();
        self.with_keys(move |sealing| sealing.install(&installed)).await?;
        self.order([(self.me, Order::Install(next))]).await?;
        Ok(id)
    }

    /// Takes the next step to this key with all members for which it is time, and returns what they have then. To be
    /// called until [`Survey::progress`] is [`Progress::Done`]. `members` are all nodes of the group, this one included:
    /// a member that is left out loses the contact with the others at the end.
    ///
    /// # Errors
    /// When this node does not have the key, and gets it from no member; when it has no keys, or has stopped. A member
    /// passes on only the key that was installed last since its start.
    pub async fn advance(&self, members: &[SocketPeer], next: KeyId) -> Result<Survey, KeysError> {
        let mut survey = self.survey(members).await?;
        let latest = Instant::now() + GREETING;
        while survey.progress(next) == Progress::Stores
            && survey.is_greeting()
            && Instant::now() < latest
        {
            sleep(STEP).await;
            survey = self.survey(members).await?;
        }
        let key = self.key(next, &survey).await?;
        let answers = self.order(survey.orders(&key)).await?;
        survey.note(answers);
        Ok(survey)
    }

    /// The key with this name, from this node or from a member that changes to it.
    async fn key(&self, id: KeyId, survey: &Survey) -> Result<Key, KeysError> {
        let own = self.with_keys(move |sealing| Ok(sealing.held().ring.key(id).cloned())).await?;
        if let Some(key) = own {
            return Ok(key);
        }
        let holder = survey.holder(id).map(|member| (member, Order::Send(id)));
        let answer = self.order(holder).await?.into_values().next();
        match answer {
            Some(Answer::Key(key)) if key.id() == id => Ok(key),
            _ => Err(KeyRefused::Unknown { id }.into()),
        }
    }

    /// Sends an order to each of these members, and repeats it until they have answered, or are silent.
    async fn order(
        &self,
        orders: impl IntoIterator<Item = (SocketPeer, Order)>,
    ) -> Result<HashMap<SocketPeer, Answer>, Stopped> {
        let orders: Vec<_> = orders.into_iter().collect();
        let mut inbox = self.inbox.lock().await;
        let mut answers = HashMap::new();
        for some in orders.chunks(TOGETHER) {
            self.order_some(some, &mut inbox, &mut answers).await?;
        }
        Ok(answers)
    }

    async fn order_some(
        &self,
        orders: &[(SocketPeer, Order)],
        inbox: &mut Inbox,
        answers: &mut HashMap<SocketPeer, Answer>,
    ) -> Result<(), Stopped> {
        let number = inbox.next_number();
        let mut open: HashMap<_, _> = orders.iter().cloned().collect();
        for pause in PAUSES {
            self.send(number, &open).await?;
            let end = Instant::now() + Duration::from_millis(pause);
            while !open.is_empty()
                && let Ok(answer) = timeout_at(end, inbox.answers.recv()).await
            {
                let (from, to, answer) = answer.ok_or(Stopped)?;
                if to == number && open.remove(&from).is_some() {
                    answers.insert(from, answer);
                }
            }
            if open.is_empty() {
                break;
            }
        }
        Ok(())
    }

    async fn send(&self, number: u64, orders: &HashMap<SocketPeer, Order>) -> Result<(), Stopped> {
        let questions = self.questions.upgrade().ok_or(Stopped)?;
        for (&to, order) in orders {
            let letter = Letter::Order(number, order.clone());
            questions.send(Question::Write(to, letter)).await.map_err(|_| Stopped)?;
        }
        Ok(())
    }

    async fn with_keys<T: Send + 'static>(
        &self,
        change: impl FnOnce(&mut Sessions) -> Result<T, KeyRefused> + Send + 'static,
    ) -> Result<T, KeysError> {
        let questions = self.questions.upgrade().ok_or(Stopped)?;
        Question::keys(&questions, change).await
    }
}

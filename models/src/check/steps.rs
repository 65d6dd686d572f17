//! [`ClusterCheck::every_step`] and [`ClusterCheck::observe`]: what a check says and remembers of single steps.

use rumormill_contract::{Peer, Protocol};
use rumormill_engine::watch::{Observed, Step};

use super::ClusterCheck;

impl<P: Peer, X: Protocol<P>> ClusterCheck<P, X> {
    /// Adds a *step property*: the predicate must hold for every step of every node. A [`Step`] has the node's state
    /// before and after, the event, the sent messages and the notices.
    ///
    /// With [`durable`](Self::durable), the recovery after a crash is a step, too. Without a disk, a restarted node is
    /// a new peer, and no step leads to it from the crashed one. To state something across such a restart, use an
    /// [observer](Self::observe).
    ///
    /// The property is checked wherever [`always`](Self::always) is. A counterexample ends with the violating step.
    ///
    /// ```
    /// # mod rumormill { pub use rumormill_contract::*; pub use rumormill_models as models; }
    /// # use rumormill::models::ClusterCheck;
    /// # use rumormill::{Context, Never, Peer, Protocol};
    /// # #[derive(Clone, PartialEq, Eq, Hash, Debug, serde::Serialize, serde::Deserialize)]
    /// # struct Latest { version: u8 }
    /// # impl<P: Peer> Protocol<P> for Latest {
    /// #     type Message = u8;
    /// #     type Timer = Never;
    /// #     type Request = u8;
    /// #     type Notice = Never;
    /// #     fn on_request(&mut self, context: &mut Context<'_, P, Self>, version: u8) {
    /// #         context.send_to_all(version);
    /// #     }
    /// #     fn on_message(&mut self, _: &mut Context<'_, P, Self>, _: P, version: u8) {
    /// #         self.version = version;
    /// #     }
    /// # }
    /// // This protocol adopts the version of each message, even of a late one.
    /// let result = ClusterCheck::new(Latest { version: 0 })
    ///     .requests([(0, 1), (0, 2)])
    ///     .every_step("a version never falls", |step| step.after().version >= step.before().version)
    ///     .explore();
    /// assert_eq!(result.unwrap_err().property(), Some("a version never falls"));
    /// ```
    #[doc(alias("action_property", "transition", "monotonic"))]
    pub fn every_step(
        mut self,
        name: &'static str,
        holds: impl Fn(&Step<'_, P, X>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.watch.add_property(name, holds);
        self.always(name, move |cluster| !cluster.findings.iter().any(|it| it.refutes(name)))
    }

    /// Adds an *observer*: a state of type `T` that the check keeps for each node, so that the protocol needs no field
    /// for its history. An observer begins as `T::default()`, and survives restarts. `update` runs after every
    /// [step](Step) of its node.
    ///
    /// Properties read an observer by its type, with [`ClusterState::observed`](crate::ClusterState::observed),
    /// [`Step::observed_before`] or [`Step::observed_after`]. So every engine refuses two observers of one type. Use
    /// one struct for both values instead.
    ///
    /// `explore` and `exact` tell states apart by their observers. So keep an observer small and finite: a set of
    /// values is fine, but a count of periodic steps must saturate.
    #[doc(alias("ghost", "history", "monitor", "auxiliary"))]
    pub fn observe<T: Observed>(
        mut self,
        update: impl Fn(&mut T, &Step<'_, P, X>) + Send + Sync + 'static,
    ) -> Self {
        self.watch.add_observer(update);
        self
    }
}

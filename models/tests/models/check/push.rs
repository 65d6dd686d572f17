//! Push gossip: in each period, an informed node informs a random neighbour. A benchmark uses it, too.

use rumormill_contract::{Context, Never, Peer, Protocol, Ticks};
use rumormill_models::ClusterCheck;
use serde::{Deserialize, Serialize};

pub(crate) const PERIOD: Ticks = Ticks(100);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Push {
    pub(crate) knows: bool,
}

impl<P: Peer> Protocol<P> for Push {
    type Message = ();
    type Timer = ();
    type Request = ();
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, P, Self>) {
        context.set_timer(PERIOD, ());
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        context.set_timer(PERIOD, ());
        if self.knows {
            context.send_to_neighbors((), 1);
        }
    }

    fn has_room(&self, (): &()) -> bool {
        !self.knows
    }

    fn on_request(&mut self, _: &mut Context<'_, P, Self>, (): ()) {
        self.knows = true;
    }

    fn on_message(&mut self, _: &mut Context<'_, P, Self>, _: P, (): ()) {
        self.knows = true;
    }
}

pub(crate) fn push<P: Peer>() -> ClusterCheck<P, Push> {
    ClusterCheck::new(Push::default())
        .request(0, ())
        .eventually_always("all know", |all| all.states().all(|it| it.knows))
}

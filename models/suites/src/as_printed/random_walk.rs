//! Algorithm 6 (random walk) of "The Art of Programming Gossip-based Systems", transcribed with its
//! errors.
//!
//! A walk is a message that is forwarded to a random neighbour `distance` times. The last process
//! then reports back to the walk's origin.
//!
//! In the listing, both `self()` and the `p` of line 5 mean the local process. A process's *view*
//! is the list of its neighbours. `GetNeighbors(1)` returns one random peer from the view.
//!
//! ```text
//!  1: addMsgHandler(WALK, Walk)
//!  2: addMsgHandler(WALK-DONE, WalkDone)
//!
//!  3: function WalkStart(distance)              ▷ Start random walk
//!  4:   msg[hops] ← distance
//!  5:   msg[origin] ← p
//!  6:   msg[path] ← []
//!  7:   send(WALK, msg) to GetNeighbors(1)
//!  8: end function
//!
//!  9: function Walk(n, msg)                     ▷ Receive msg from n
//! 10:   hops ← msg[hops]
//! 11:   path ← msg[path]
//! 12:   hops ← hops − 1
//! 13:   path ← [path,self()]
//! 14:   msg[hops] ← hops
//! 15:   msg[path] ← path
//! 16:   if hops = 0 then
//! 17:     send(WALK-DONE, msg) to msg[origin]
//! 18:   else
//! 19:     send(WALK, msg) to GetNeighbors(1)
//! 20:   end if
//! 21: end function
//!
//! 22: function WalkDone(n, msg)                 ▷ Return from random walk
//! 23:   for all p ∈ msg[path] do
//! 24:     echo p
//! 25:   end for
//! 26:   if n ∉ GetNeighbors() then              ▷ Replace random neighbor
//! 27:     removeNeighbor(GetNeighbors(1))
//! 28:     addNeighbor(n)
//! 29:   end if
//! 30: end function
//! ```
//!
//! Where the listing has several readings:
//! - A walk of distance 0 takes `hops` below zero in line 12. Here `hops` is signed, so such a walk
//!   never ends. (An unsigned number would wrap around, and the walk would end after some 2³²
//!   hops.) To keep models finite, `hops` is clamped at −1.
//! - `path` grows with every hop. To keep models finite, only the first `longest_path` hops are
//!   recorded; see [`RandomWalk::new`].
//! - `echo` notifies the application with a [`Walked`].
//! - A view never contains the process itself (the paper's Interface 2), so line 28 does nothing if
//!   `n` is the process itself.

use rumormill_contract::{Context, Never, Peer, Protocol};
use serde::{Deserialize, Serialize};

/// Random walks, as printed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct RandomWalk {
    longest_path: u8,
}

/// The messages of a walk.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Message<P: Peer> {
    /// `WALK`.
    Walk(Walk<P>),
    /// `WALK-DONE`.
    WalkDone(Walk<P>),
}

/// The content of both messages, `msg` in the listing.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Walk<P: Peer> {
    /// The number of hops that are left.
    pub hops: i8,
    /// The origin.
    pub origin: P,
    /// The processes on the way.
    pub path: Vec<P>,
}

/// Start a walk of this distance.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct WalkStart(pub i8);

/// Tells the origin's application about one process that a completed walk has visited.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Walked<P>(pub P);

impl<P: Peer> Protocol<P> for RandomWalk {
    type Message = Message<P>;
    type Timer = Never;
    type Request = WalkStart;
    type Notice = Walked<P>;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, WalkStart(distance): WalkStart) {
        let walk = Walk { hops: distance, origin: context.me(), path: Vec::new() };
        context.send_to_neighbors(Message::Walk(walk), 1);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message<P>) {
        match message {
            Message::Walk(walk) => self.walk(context, walk),
            Message::WalkDone(walk) => self.walk_done(context, from, &walk),
        }
    }
}

impl RandomWalk {
    /// Creates a process that records at most `longest_path` hops of a walk.
    #[must_use]
    pub fn new(longest_path: u8) -> Self {
        Self { longest_path }
    }

    fn walk<P: Peer>(&self, context: &mut Context<'_, P, Self>, mut walk: Walk<P>) {
        walk.hops = (walk.hops - 1).max(-1);
        if walk.path.len() < usize::from(self.longest_path) {
            walk.path.push(context.me());
        }
        if walk.hops == 0 {
            let origin = walk.origin;
            context.send(Message::WalkDone(walk), &[origin]);
        } else {
            context.send_to_neighbors(Message::Walk(walk), 1);
        }
    }

    fn walk_done<P: Peer>(&self, context: &mut Context<'_, P, Self>, n: P, walk: &Walk<P>) {
        for &p in &walk.path {
            context.notify(Walked(p));
        }
        if !context.neighborhood().contains(&n) {
            for neighbor in context.neighbors(1) {
                context.remove_neighbor(neighbor);
            }
            let _the_process_itself_is_not_added = context.add_neighbor(n);
        }
    }
}

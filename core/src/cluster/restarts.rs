//! Lets a process replace a member only if it advertises that member's address.
//!
//! The machine takes any message from a later epoch at a member's address for a restart. But a process may be reached
//! there, and advertise another address, as a container with a wrong setting does. It would be listed, and counted, under
//! both. So the machine learns of a restart only from the new process's own record:
//!
//! ```text
//! a message comes from q, a later epoch at the address of a member, and has no record of q:
//!   send(NEWS, (q, 0, failed)) to q      ▷ q introduces itself, or learns that it is seen at another address
//!   if it is a membership message then handle it as one from that address, without an epoch
//!   else if the member is live then drop it
//! ```

use super::{Endpoint, list_message};
use crate::protocols::membership::{Kind, Record, State};
use crate::stacks::provider::Message::List;
use crate::stacks::standard::Message;
use crate::transport::frame::Frame;
use crate::{Peer as _, SocketPeer};

impl Endpoint {
    /// The sender of a message as the machine sees it, or `None` if the machine does not get the message.
    pub(super) fn identify(
        &mut self,
        from: SocketPeer,
        message: &Message<SocketPeer>,
    ) -> Option<SocketPeer> {
        let Some(earlier) = self.list().and_then(|list| list.superseded_by(&from)) else {
            return Some(from);
        };
        let sender = match message {
            Message::Neighbors(List(it)) if it.records.iter().all(|it| it.peer != from) => {
                Some(from.to_contact())
            }
            Message::Neighbors(_) => return Some(from),
            _ if earlier.state.is_live() => {
                self.metrics.refuse("a restarted member has not introduced itself yet");
                None
            }
            _ => return Some(from),
        };
        let unknown = list_message(Kind::News, [Record::new(from, 0, State::Failed)].into());
        self.transport.send(self.now, &[from], Frame::Machine(unknown));
        sender
    }
}

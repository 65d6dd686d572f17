//! The overlay: searches across its layers, joining and recovery, and arbitrary inputs.

mod arbitrary_inputs;
mod group;
mod groups;
mod searches;
mod view_poisoning;
mod without_adoption;

use rumormill_contract::{Node, Peer};
use rumormill_protocols::protocols::adoption;
use rumormill_protocols::stacks::overlay::{Message, Overlay};

type Process<P> = Node<P, Overlay<P>>;

fn adopted<P: Peer>(instead: Option<P>) -> Message<P> {
    Message::Adoption(adoption::Message::Adopted { instead })
}

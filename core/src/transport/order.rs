//! Says which frames may overtake others on a path. The [transport](super) has the table.

use rumormill_protocols::protocols::path::{Order, Sequence};
use rumormill_protocols::protocols::{handover, topics};

use super::frame::{Extension, Frame, Receipt};

/// The longest payload with which a query or an answer is urgent, in bytes.
const SHORT: usize = 1024;

/// The order of a frame whose separately passed payload has `payload` bytes.
pub(super) fn of(frame: &Frame, payload: usize) -> Order {
    match frame {
        Frame::Topics(message) => of_topics(message),
        Frame::Queries(_) => {
            Order { is_urgent: payload <= SHORT, sequence: Some(Sequence::Queries) }
        }
        Frame::Handover(_, envelope) => of_handover(&envelope.message),
        Frame::Gauges(_)
        | Frame::Negotiation(_)
        | Frame::Reachability(_)
        | Frame::Extension(
            Extension::Receipt(Receipt::WritesAck(_) | Receipt::LeavingAck(_))
            | Extension::MapSkipped { .. },
        ) => Order::URGENT,
        _ => Order::default(),
    }
}

fn of_topics(message: &topics::Message) -> Order {
    use topics::Message::{Ack, Ask, Change, Lost, Pause, Publication, Relayed, Repair, Table};

    let sequence = Some(Sequence::Publications);
    match message {
        Change { .. } | Table { .. } | Ack { .. } | Repair { .. } | Pause { .. } => Order::URGENT,
        Ask { .. } => Order { is_urgent: true, sequence },
        // This node's `Ask` says nothing about the publications that it forwards for others.
        Relayed(it) if !it.publisher.is_empty() => Order::default(),
        Publication(_) | Relayed(_) | Lost { .. } => Order { is_urgent: false, sequence },
    }
}

fn of_handover(message: &handover::Message) -> Order {
    use handover::Message::{Check, Checked, Give, Got, Lack, Offer, Poll, Want};

    match message {
        Offer(_) | Want(_) | Got(_) | Lack(_) | Check { .. } | Checked(..) => Order::URGENT,
        Give(_) | Poll(_) => Order::default(),
    }
}

#[cfg(test)]
mod tests;

//! The stand-in for systems on which the node does not control IP fragmentation. Path MTU discovery
//! is off there.

use std::io;

use rumormill_protocols::driver::Transmit;
use tokio::net::UdpSocket;

#[derive(Debug, Default)]
pub(super) struct Fragmentation {}

impl Fragmentation {
    pub(super) const CAN_BE_FORBIDDEN: bool = false;

    pub(super) fn prepare(&mut self, _: &UdpSocket, _: &Transmit<'_>) -> io::Result<()> {
        Ok(())
    }

    pub(super) fn has_caused(&self, _: &io::Error) -> bool {
        false
    }
}

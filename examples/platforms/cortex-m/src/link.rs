//! A UDP socket of the host, behind the standard input and output of semihosting. A device would use its
//! network stack instead.
//!
//! Each datagram follows an IPv4 address, a port and its length, all big-endian. A length of zero asks for a
//! datagram, with a timeout in milliseconds in place of the port; in the reply it means that none has come.

use core::net::SocketAddr;
use core::time::Duration;

use rumormill::driver::Transmit;
use semihosting::io::{self, Read, Stdin, Stdout, Write};

/// The host truncates longer datagrams.
const MTU: usize = 1280;

pub struct Link {
    input: Stdin,
    output: Stdout,
    buffer: [u8; MTU],
}

impl Link {
    pub fn open() -> io::Result<Self> {
        Ok(Self { input: io::stdin()?, output: io::stdout()?, buffer: [0; MTU] })
    }

    /// Waits for a datagram, and returns it with its source.
    pub fn receive(&mut self, timeout: Duration) -> io::Result<Option<(SocketAddr, &mut [u8])>> {
        self.write([0; 4], timeout.as_millis().try_into().unwrap_or(u16::MAX), &[])?;
        let source = SocketAddr::from((self.read::<4>()?, u16::from_be_bytes(self.read()?)));
        let length = usize::from(u16::from_be_bytes(self.read()?));
        let datagram = &mut self.buffer[..length];
        self.input.read_exact(datagram)?;
        Ok((length > 0).then_some((source, datagram)))
    }

    pub fn send(&mut self, transmit: Transmit<'_>) -> io::Result<()> {
        let SocketAddr::V4(to) = transmit.destination else {
            return Err(io::ErrorKind::Unsupported.into());
        };
        self.write(to.ip().octets(), to.port(), transmit.contents)
    }

    fn write(&mut self, ip: [u8; 4], port: u16, datagram: &[u8]) -> io::Result<()> {
        let [port, length] = [port, datagram.len() as u16].map(u16::to_be_bytes);
        [&ip[..], &port, &length, datagram].iter().try_for_each(|it| self.output.write_all(it))
    }

    fn read<const N: usize>(&mut self) -> io::Result<[u8; N]> {
        let mut bytes = [0; N];
        self.input.read_exact(&mut bytes).map(|()| bytes)
    }
}

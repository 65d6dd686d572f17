//! Handles received datagrams: decrypts frames, and passes handshake messages to their state
//! machines.

use core::net::SocketAddr;

use rumormill_contract::SocketPeer;
use rumormill_contract::wire::{self, Malformed};

use super::crypto::{Crypto as _, Message};
use super::envelope::Arrival;
use super::format::{self, HEADER, Kind, PREFIX, TAG};
use super::hint::{self, Hint};
use super::noise::Step;
use super::{HandshakeDatagram, OpenError, Opened, Sessions, lookup};

type Reply = Result<Option<HandshakeDatagram>, OpenError>;

impl Sessions {
    /// Decrypts a datagram in place, if it is encrypted.
    ///
    /// # Errors
    /// If it fails authentication, is not addressed to this process, or is a replay.
    pub fn open(&mut self, datagram: &mut [u8], source: SocketAddr) -> Result<Opened, OpenError> {
        let start = lookup::envelope_of_hello(source, datagram).unwrap_or(0);
        self.open_arrived(&mut datagram[start..], &Arrival::direct(source))
    }

    /// Like [`open`](Self::open), for a datagram whose *envelope* has been parsed into `arrival`
    /// and removed. An envelope is an optional prefix with the sender's advertised address.
    pub(in crate::driver) fn open_arrived(
        &mut self,
        datagram: &mut [u8],
        arrival: &Arrival,
    ) -> Result<Opened, OpenError> {
        let from = arrival.sender();
        let handshake = |reply| Opened::Handshake { reply };
        let frame = match Kind::of(datagram)? {
            Kind::Sealed if !self.can_decrypt() => return Err(OpenError::Encrypted),
            Kind::Plain if !self.accepts_plaintext() => return Err(OpenError::NotEncrypted),
            Kind::Sealed => self.open_sealed(datagram, from)?,
            Kind::Plain => self.open_plain(datagram, from)?,
            Kind::Hello | Kind::Challenge | Kind::Answer | Kind::Reject => {
                return self.on_packet(datagram, arrival).map(handshake);
            }
            Kind::Initiation => return self.on_initiation(datagram, arrival).map(handshake),
            Kind::Response => return self.on_response(datagram, from).map(handshake),
            Kind::Unknown => return self.on_unknown(datagram, from).map(handshake),
            Kind::Hint => return self.on_hint(datagram).map(handshake),
        };
        self.follow_frame(from, arrival);
        Ok(frame)
    }

    /// What to send back for a datagram that [`open`](Self::open) has refused.
    #[must_use]
    pub fn error_reply(datagram: &[u8], error: OpenError) -> Option<HandshakeDatagram> {
        if error != OpenError::NoSession {
            return hint::encode(datagram, error);
        }
        let is_plain = datagram.starts_with(&wire::MAGIC);
        let session = if is_plain { &[] } else { datagram.get(PREFIX..HEADER)? };
        Some(format::datagram(Kind::Unknown, &[session]))
    }

    fn open_sealed(&mut self, datagram: &mut [u8], from: SocketPeer) -> Result<Opened, OpenError> {
        let Some((header, body)) = datagram.split_first_chunk_mut() else {
            let is_known = self.handshake.is_validated(from);
            return Err(if is_known { Malformed::Garbled.into() } else { OpenError::NoSession });
        };
        let (id, number) = format::decode_header(header);
        let length = self.handshake.on_sealed(from, id, number, |cipher, nonce| {
            if body.len() < TAG {
                return Err(Malformed::Garbled.into());
            }
            cipher.open(format::nonce(nonce), header, body).ok_or(OpenError::Forged)
        })?;
        Ok(Opened::Frame(HEADER..HEADER + length))
    }

    fn open_plain(&mut self, frame: &[u8], from: SocketPeer) -> Result<Opened, OpenError> {
        if !self.handshake.on_plain(from) {
            return Err(OpenError::NoSession);
        }
        self.plaintext_frames += u64::from(self.can_decrypt());
        Ok(Opened::Frame(0..frame.len()))
    }

    fn on_packet(&mut self, datagram: &[u8], arrival: &Arrival) -> Reply {
        let from = arrival.sender();
        let packet = format::decode(datagram)?;
        if let Message::Hello(token, _) = packet.message
            && self.end_own_check(token)
        {
            return Ok(None);
        }
        let (reply, conflict) = match self.noise.on_packet(&mut self.handshake, from, &packet)? {
            Step::Handshake(it) => (it.reply.as_ref().map(format::encode), it.conflict),
            Step::Initiate(it) => (Some(format::encode_initiation(&it)), None),
        };
        let ours = self.handshake.extensions;
        self.mismatch =
            conflict.and_then(|(peer, theirs)| Some((peer, ours.lasting_mismatch(theirs)?)));
        match packet.message {
            Message::Hello(a, theirs)
                if conflict.is_none() && theirs.is_elsewhere_than(from.address()) =>
            {
                // The Hello did not come from its sender's advertised address, probably because of
                // NAT. Reply with the observed address instead of a Challenge.
                let hint = || Some(hint::encode_source(a, from.address()));
                return arrival.envelope.is_none().then(hint).ok_or(OpenError::Source);
            }
            Message::Challenge(a, _) => {
                self.follow_challenge(self.handshake.destination_of(a)?, arrival);
            }
            Message::Answer(..) => self.follow_handshake(from, arrival),
            Message::Hello(..) | Message::Reject(..) => {}
        }
        Ok(reply)
    }

    fn on_initiation(&mut self, datagram: &[u8], arrival: &Arrival) -> Reply {
        let from = arrival.sender();
        let initiation = format::decode_initiation(datagram)?;
        let response = self.noise.on_initiation(&mut self.handshake, from, &initiation)?;
        self.follow_handshake(from, arrival);
        Ok(Some(format::encode_response(&response)))
    }

    fn on_response(&mut self, datagram: &[u8], from: SocketPeer) -> Reply {
        self.noise.on_response(&mut self.handshake, from, &format::decode_response(datagram)?)?;
        Ok(None)
    }

    fn on_unknown(&mut self, datagram: &[u8], from: SocketPeer) -> Reply {
        let is_of_plain =
            !self.can_decrypt() || self.accepts_plaintext() && datagram.len() == PREFIX;
        let header = (!is_of_plain).then(|| datagram.try_into().map_err(|_| Malformed::Garbled));
        let session = header.transpose()?.map(|header| format::decode_header(header).0);
        Ok(self.handshake.on_unknown(from, session)?.as_ref().map(format::encode))
    }

    fn on_hint(&mut self, datagram: &[u8]) -> Reply {
        let (token, hint) = hint::decode(datagram, self.handshake.crypto.active_key())?;
        let peer = self.handshake.destination_of(token)?;
        match hint {
            Hint::Mismatch(it) => {
                self.mismatch = self.handshake.awaits_challenge(peer).then_some((peer, it))
            }
            Hint::Source(source) => self.follow_hint(peer, source),
        }
        Ok(None)
    }
}

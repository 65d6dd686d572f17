//! The formats of greetings and encrypted datagrams.
//!
//! Each begins with the magic `"rs"`, the version of the frame format, and its kind. All numbers are big-endian.
//!
//! | kind | what follows |
//! |---|---|
//! | sealed | the name of the session (4), the number of the datagram (8), the encrypted frame, the tag (16) |
//! | Hello | the name of the key (4), token a (16), zeros (16), a hash (32) |
//! | Challenge, Answer | the name of the key (4), tokens a and b (32), a hash (32) |
//! | Unknown | the name of the session (4) and the number (8) of the datagram that cannot be opened; nothing for a plain one |

use alloc::vec;
use alloc::vec::Vec;

use crate::wire::{self, Label, Malformed, VERSION};
use arrayvec::ArrayVec;

use super::Barred;
use crate::keys::{Key, KeyId, KeyRing, Mac};

const MAGIC: [u8; 2] = *b"rs";

/// The length of the header of a sealed datagram.
pub(super) const HEADER: usize = 16;

/// The length of the tag that authenticates a sealed datagram.
pub(super) const TAG: usize = 16;

const HASH: usize = 32;

/// The place of the name of a key in the greetings of nodes without one.
pub(super) const NO_KEY: KeyId = KeyId([0; 4]);

/// A datagram by which two nodes agree on a session. It is no longer than the one that it answers.
pub type Greeting = ArrayVec<u8, { 4 + 4 + 2 * 16 + HASH }>;

/// The name of a session: a part of its second token.
pub(super) type Name = [u8; 4];

/// The contribution of one node to the key of a session. No node uses one twice.
pub(super) type Token = [u8; 16];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Kind {
    Sealed,
    Hello,
    Challenge,
    Answer,
    Unknown,
    /// A frame that is not encrypted.
    Plain,
}

impl Kind {
    const ALL: [Self; 5] =
        [Self::Sealed, Self::Hello, Self::Challenge, Self::Answer, Self::Unknown];

    pub(super) fn of(datagram: &[u8]) -> Result<Self, Barred> {
        let is_plain = datagram.starts_with(&wire::MAGIC);
        if !is_plain && !datagram.starts_with(&MAGIC) {
            return Err(Malformed::Foreign.into());
        }
        let &[version, kind, ..] = &datagram[MAGIC.len()..] else {
            return Err(Malformed::Garbled.into());
        };
        if version != VERSION {
            return Err(Malformed::Version { version }.into());
        }
        if is_plain {
            return Ok(Self::Plain);
        }
        Ok(*Self::ALL.get(usize::from(kind)).ok_or(Malformed::UnknownKind { tag: kind })?)
    }
}

pub(super) fn header(kind: Kind, name: Name, number: u64) -> [u8; HEADER] {
    let mut header = [0; HEADER];
    header[..4].copy_from_slice(&[MAGIC[0], MAGIC[1], VERSION, kind as u8]);
    header[4..8].copy_from_slice(&name);
    header[8..].copy_from_slice(&number.to_be_bytes());
    header
}

pub(super) fn name(header: &[u8; HEADER]) -> Name {
    [header[4], header[5], header[6], header[7]]
}

pub(super) fn number(header: &[u8; HEADER]) -> u64 {
    let (_, number) = header.split_last_chunk().expect("it is longer");
    u64::from_be_bytes(*number)
}

/// A key of the ring for a cluster. Nodes with another label have another one, so they cannot read each other's
/// datagrams. Nodes without a key have one that is no secret.
#[derive(Debug)]
pub(super) struct ClusterKey {
    pub(super) id: KeyId,
    secret: Mac,
}

impl ClusterKey {
    pub(super) fn new(key: &Key, label: &Label) -> Self {
        Self::bound(key.id(), &key.root(), label)
    }

    /// What a node has that has no key.
    pub(super) fn public(label: &Label) -> Self {
        Self::bound(NO_KEY, &Mac::new(b"no key"), label)
    }

    fn bound(id: KeyId, root: &Mac, label: &Label) -> Self {
        Self { id, secret: Mac::new(&root.sign(&[b"label", label.as_str().as_bytes()])) }
    }

    /// The keys of a ring, in its order. Without any, there is the public one.
    pub(super) fn all(ring: &KeyRing, label: &Label) -> Vec<Self> {
        if ring.keys().is_empty() {
            return vec![Self::public(label)];
        }
        ring.keys().iter().map(|key| Self::new(key, label)).collect()
    }

    /// The secret of the session with these tokens.
    pub(super) fn session(&self, tokens: &[Token; 2]) -> [u8; 32] {
        self.secret.sign(&[&covered(Kind::Sealed, tokens)])
    }

    /// A greeting with these tokens.
    pub(super) fn greeting(&self, kind: Kind, tokens: &[Token; 2]) -> Greeting {
        let mut greeting = Greeting::new();
        greeting.extend([MAGIC[0], MAGIC[1], VERSION, kind as u8]);
        greeting.extend(self.id.0);
        greeting.extend(tokens.as_flattened().iter().copied());
        greeting.extend(self.secret.sign(&[&covered(kind, tokens)]));
        greeting
    }

    /// Checks the hash of a greeting with these tokens.
    pub(super) fn verify(
        &self,
        kind: Kind,
        tokens: &[Token; 2],
        hash: &[u8],
    ) -> Result<(), Barred> {
        let is_public = self.id == NO_KEY;
        let refused = if is_public { Malformed::Label.into() } else { Barred::Forged };
        self.secret.verify(&[&covered(kind, tokens)], hash).then_some(()).ok_or(refused)
    }
}

fn covered(kind: Kind, tokens: &[Token; 2]) -> ArrayVec<u8, 33> {
    [kind as u8].into_iter().chain(tokens.as_flattened().iter().copied()).collect()
}

/// The parts of a greeting: the name of the key, the tokens and the hash.
pub(super) fn parts(greeting: &[u8]) -> Result<(KeyId, [Token; 2], &[u8]), Malformed> {
    let parts = || {
        let (id, rest) = greeting.get(4..)?.split_first_chunk()?;
        let (tokens, hash) = rest.split_at_checked(2 * size_of::<Token>())?;
        let (tokens, _) = tokens.as_chunks();
        (hash.len() == HASH).then_some((KeyId(*id), tokens.try_into().ok()?, hash))
    };
    parts().ok_or(Malformed::Garbled)
}

//! The key exchange that gives sessions forward secrecy. It runs `Noise_NNpsk0_25519_AESGCM_SHA256`
//! with empty payloads, using the crate `snow`.

mod primitives;

use alloc::boxed::Box;
use core::panic::AssertUnwindSafe;

use snow::{Builder, Error, HandshakeState};
use zeroize::Zeroizing;

use super::aead::Aead;
use super::format::NoiseMessage;
use super::secrets::NoiseInputs;
use primitives::Primitives;

const PROTOCOL: &str = "Noise_NNpsk0_25519_AESGCM_SHA256";

/// The initiator's state between the two messages. Asserting unwind safety is sound, because the
/// only trait objects in it are our [`primitives`].
#[derive(Debug)]
pub(super) struct Initiator(Box<AssertUnwindSafe<HandshakeState>>);

pub(super) fn initiate(inputs: &NoiseInputs) -> Option<(Initiator, NoiseMessage)> {
    let mut state = builder(inputs).and_then(Builder::build_initiator).ok()?;
    let first = write(&mut state)?;
    Some((Initiator(Box::new(AssertUnwindSafe(state))), first))
}

pub(super) fn respond(inputs: &NoiseInputs, first: &NoiseMessage) -> Option<(Aead, NoiseMessage)> {
    let mut state = builder(inputs).and_then(Builder::build_responder).ok()?;
    state.read_message(first, &mut []).ok()?;
    let second = write(&mut state)?;
    Some((split(&mut state)?, second))
}

pub(super) fn finish(initiator: Initiator, second: &NoiseMessage) -> Option<Aead> {
    // Move the state to the stack. `snow` does not erase the chaining key, and stack memory is
    // overwritten sooner than heap memory.
    let AssertUnwindSafe(mut state) = *initiator.0;
    state.read_message(second, &mut []).ok()?;
    split(&mut state)
}

fn builder(inputs: &NoiseInputs) -> Result<Builder<'_>, Error> {
    let primitives = Box::new(Primitives { ephemeral: inputs.ephemeral.clone() });
    Builder::with_resolver(PROTOCOL.parse()?, primitives)
        .psk(0, &inputs.psk)?
        .prologue(&inputs.prologue)
}

fn write(state: &mut HandshakeState) -> Option<NoiseMessage> {
    let mut message: NoiseMessage = [0; _];
    state.write_message(&[], &mut message).ok().map(|_| message)
}

/// Derives the session cipher. Noise yields one key per direction, but only the first is used,
/// because each nonce already includes the sender's role.
fn split(state: &mut HandshakeState) -> Option<Aead> {
    let keys = Zeroizing::new(state.dangerously_get_raw_split());
    Aead::new(&keys.0)
}

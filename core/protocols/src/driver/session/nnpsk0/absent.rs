//! The stand-in for the Noise key exchange without the feature `encryption`. A node then has no
//! key, so no key exchange can begin.

use super::aead::Aead;
use super::format::NoiseMessage;
use super::secrets::NoiseInputs;

#[derive(Debug)]
pub(super) enum Initiator {}

pub(super) fn initiate(_: &NoiseInputs) -> Option<(Initiator, NoiseMessage)> {
    None
}

pub(super) fn respond(_: &NoiseInputs, _: &NoiseMessage) -> Option<(Aead, NoiseMessage)> {
    None
}

pub(super) fn finish(initiator: Initiator, _: &NoiseMessage) -> Option<Aead> {
    match initiator {}
}

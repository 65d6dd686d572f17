//! The stand-in for the cipher without the feature `encryption`. It cannot be constructed.

use super::TAG;

#[derive(Debug)]
pub(crate) enum Aead {}

impl Aead {
    pub(crate) fn new(_: &[u8; 32]) -> Option<Self> {
        None
    }

    pub(crate) fn seal(&self, _: [u8; 12], _: &[u8], _: &mut [u8]) -> [u8; TAG] {
        match *self {}
    }

    pub(crate) fn open(&self, _: [u8; 12], _: &[u8], _: &mut [u8]) -> Option<usize> {
        match *self {}
    }
}

//! Selects the implementation of AES-256-GCM with which sessions encrypt their frames. Without the
//! feature `encryption`, the cipher cannot be constructed, so no encrypted session exists.

#[cfg(not(feature = "encryption"))]
mod absent;
#[cfg(all(feature = "encryption", any(unix, windows)))]
mod native;
#[cfg(all(feature = "encryption", any(test, not(any(unix, windows)))))]
mod portable;

#[cfg(not(feature = "encryption"))]
pub(super) use absent::Aead;
#[cfg(all(feature = "encryption", any(unix, windows)))]
pub(super) use native::Aead;
#[cfg(all(feature = "encryption", not(any(unix, windows))))]
pub(super) use portable::Aead;

use super::format::TAG;

#[cfg(all(test, feature = "encryption", any(unix, windows)))]
mod tests {
    use alloc::vec::Vec;

    use proptest::prelude::*;
    use proptest::sample::Index;

    use super::{native, portable};

    proptest! {
        #[test]
        fn both_ciphers_write_and_accept_the_same_bytes(
            secret: [u8; 32], nonce: [u8; 12], header: Vec<u8>, text: Vec<u8>, damage: Index,
        ) {
            let native = native::Aead::new(&secret).expect("any key is valid");
            let portable = portable::Aead::new(&secret).expect("any key is valid");
            let mut sealed = text.clone();
            let mut copy = text.clone();
            let tag = native.seal(nonce, &header, &mut sealed);
            prop_assert_eq!(portable.seal(nonce, &header, &mut copy), tag);
            prop_assert_eq!(&copy, &sealed);

            sealed.extend(tag);
            let mut flipped = sealed.clone();
            let at = damage.index(sealed.len());
            flipped[at] ^= 1;
            prop_assert_eq!(portable.open(nonce, &header, &mut flipped), None);
            prop_assert_eq!(portable.open(nonce, &header, &mut sealed.clone()[..at]), None);
            prop_assert_eq!(portable.open(nonce, &header, &mut sealed), Some(text.len()));
            prop_assert!(sealed.starts_with(&text));
        }
    }
}

//! Keys and values. Both follow from the number of an entry, so any process can verify them.

use std::array;

/// A key of 20 hexadecimal digits: a hash of the number, and the number.
pub fn key(number: usize) -> String {
    format!("{:012x}{number:08x}", mix(number as u64) >> 16)
}

/// The inverse of [`key`].
pub fn number(key: &str) -> Option<usize> {
    usize::from_str_radix(key.get(12..)?, 16).ok()
}

/// A value of 100 random printable characters: chitchat takes only text, and compresses it.
pub fn value(number: usize) -> String {
    let bytes: [u8; 100] = array::from_fn(|at| b'!' + (mix((100 * number + at) as u64) % 94) as u8);
    String::from_utf8(bytes.into()).expect("the value is ASCII")
}

/// Whether this key and this value belong to one entry.
pub fn is_intact(key: &str, value: &[u8]) -> bool {
    number(key).is_some_and(|it| key == self::key(it) && value == self::value(it).as_bytes())
}

/// SplitMix64.
fn mix(number: u64) -> u64 {
    let bits = number.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

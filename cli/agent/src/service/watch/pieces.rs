//! Encodes the JSON line for a long value lazily, in small pieces. All watchers can then share the
//! value, instead of each buffering an encoded copy.

use std::iter;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;

use crate::protocol::map::{Change, Entry, Item};
use crate::protocol::{data, line};
use crate::service::stream::Framing;

/// The number of value bytes per piece. It is a multiple of three, so that only the last piece
/// needs base64 padding.
pub(super) const SIZE: usize = 3 << 10;

/// Returns the JSON line of a `put` event for `item`, in pieces. `value` is the item's value.
pub(super) fn of(mut value: Bytes, item: Item, framing: Framing) -> impl Iterator<Item = String> {
    let entry = Entry::new(item.entry.key(), "").expect("the key is that of an entry");
    let empty = line(&Change::Put(Item { entry, ..item }));
    // The pattern cannot match within the key, whose quotes are escaped.
    let (head, tail) = empty.split_once(r#""text":"""#).expect("an empty value is text");
    let is_text = data::text(&value).is_some();
    let head =
        format!("{}{head}\"{}\":\"", framing.before, if is_text { "text" } else { "base64" });
    let tail = format!("\"{tail}{}", framing.after);
    let pieces = iter::from_fn(move || match value.len().min(SIZE) {
        0 => None,
        _ if is_text => Some(take_text(&mut value)),
        length => Some(BASE64_STANDARD.encode(value.split_to(length))),
    });
    iter::once(head).chain(pieces).chain([tail])
}

/// Removes up to `SIZE` bytes from the front of `text`, ending at a character boundary, and returns
/// them JSON-escaped.
fn take_text(text: &mut Bytes) -> String {
    let characters = text[..text.len().min(SIZE)].utf8_chunks().next().map_or("", |it| it.valid());
    let quoted = line(&characters);
    *text = text.slice(characters.len()..);
    quoted[1..quoted.len() - "\"\n".len()].into()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn the_pieces_make_the_line(
            key in r#"text|"text":""|\PC{1,9}"#,
            part in prop_oneof![any::<Vec<u8>>(), "[a\"\\\\\nü€😀]{0,99}".prop_map(Vec::from)],
            repeats in 0..200_usize,
            owner: Option<String>,
        ) {
            let value = Bytes::from(part.repeat(repeats));
            let item = Item { entry: Entry::new(key, value.clone())?, timestamp: 7, owner };
            let pieces = Vec::from_iter(of(value, item.clone(), Framing::EVENTS));
            prop_assert!(pieces.iter().all(|piece| piece.len() <= 3 * SIZE));
            prop_assert_eq!(pieces.concat(), Framing::EVENTS.frame(&line(&Change::Put(item))));
        }
    }
}

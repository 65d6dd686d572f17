//! Formats keys and values so that they are harmless on a terminal.

use rumormill_agent::protocol::map::Item;

use crate::command::control::common::payload::binary;
use crate::command::support::output::{printable, shorten};

/// Formats an entry as its key, a tab, and the beginning of its value. This is unambiguous, since
/// keys cannot contain tabs.
pub(super) fn row(Item { entry, owner, .. }: &Item) -> String {
    let value = entry.text().map_or_else(|| binary(entry.value()), shorten);
    let owner = owner.as_ref().and_then(|owner| owner.split('#').next());
    let owner = owner.map(|owner| format!("\t(ephemeral, of {owner})")).unwrap_or_default();
    format!("{}\t{value}{owner}", printable(entry.key()))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rumormill_agent::protocol::map::Entry;
    use rumormill_contract::util::text::is_harmless;

    use super::*;
    use crate::command::control::common::payload::{json, with_line_breaks};

    proptest! {
        #[test]
        fn every_format_is_harmless_and_json_is_lossless(
            key in "[a\u{202e}]{1,3}",
            text in "[a\u{1b}\u{9b}\u{2066}\r\n\t😀]{0,6}",
        ) {
            let item = Item { entry: Entry::new(key, text.clone())?, timestamp: 0, owner: None };
            let json = json(&item.entry).expect("an object");
            let all = [&row(&item), &with_line_breaks(&text).replace('\n', ""), &json];
            prop_assert!(all.iter().all(|text| text.chars().all(is_harmless)));
            prop_assert_eq!(serde_json::from_str::<Entry>(&json)?, item.entry);
        }
    }
}

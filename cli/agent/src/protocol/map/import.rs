//! Reads and validates the entries of an import.
//!
//! A file has one entry per line: all as JSON objects, as an export writes them, or all as `key=value`. Blank lines and
//! `#` comments are ignored.

mod warnings;

use std::collections::{HashMap, HashSet};

use rumormill_tokio::cluster::map::InvalidEntry;
use rumormill_tokio::{NotText, decode_text};

use super::Entry;
pub use warnings::Warnings;

/// Why nothing is imported.
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    #[error(transparent)]
    Encoding(#[from] NotText),
    #[error("line {0}: {1}")]
    Line(usize, LineError),
    #[error(
        "the map would take {needed} of {capacity} bytes; delete keys, or raise --map-capacity on all nodes"
    )]
    Full { needed: u64, capacity: u64 },
}

/// What is wrong with a line.
#[derive(Debug, thiserror::Error)]
pub enum LineError {
    #[error("{0}; expected an entry such as {EXAMPLE}")]
    Json(String),
    #[error(
        "the JSON does not end in this line, so the file is cut short or pretty-printed; expected one entry such as \
         {EXAMPLE} in each line, or lines of key=value; `rumormill kv import` also reads .env files, CSV, and exports \
         of Consul and etcd"
    )]
    Unfinished,
    #[error("expected key=value, or a file of entries such as {EXAMPLE}")]
    NoValue,
    #[error(
        "it is unclear whether the quotes count; remove them, or use entries such as {EXAMPLE}"
    )]
    Quoted,
    #[error("the key has a space; if that is intended, use entries such as {EXAMPLE}")]
    Space,
    #[error("the key begins with a byte-order mark; import concatenated files one by one")]
    Mark,
    #[error("line {0} has the same key; remove one of them")]
    Duplicate(usize),
    #[error(transparent)]
    Invalid(#[from] InvalidEntry),
}

const EXAMPLE: &str = r#"{"key":"flags/dark-mode","text":"on"}"#;

/// Parses a [text file](decode_text) into entries. Also returns the warnings.
pub fn parse(file: &[u8]) -> Result<(Vec<Entry>, Vec<String>), ImportError> {
    let text = decode_text(file)?;
    let lines = text.lines().zip(1..).filter_map(|(line, number)| Some((content(line)?, number)));
    let mut lines = lines.peekable();
    let is_json = lines.peek().is_some_and(|(line, _)| line.starts_with('{'));
    let mut numbers = HashMap::new();
    let mut warnings = Warnings::default();
    let mut read = |line, number| {
        let entry = if is_json { json(line) } else { assignment(line) }?;
        if !is_json && let Some(doubt) = doubt(line) {
            warnings.add(format_args!("line {number}"), doubt);
        }
        let first = numbers.insert(entry.key().to_owned(), number);
        first.map_or(Ok(entry), |first| Err(LineError::Duplicate(first)))
    };
    let entries =
        lines.map(|(line, at)| read(line, at).map_err(|error| ImportError::Line(at, error)));
    Ok((entries.collect::<Result<_, _>>()?, warnings.into_lines()))
}

/// A line without the spaces around it; `None` if it is blank or a comment.
pub fn content(line: &str) -> Option<&str> {
    let line = line.trim();
    (!line.is_empty() && !line.starts_with('#')).then_some(line)
}

/// Parses a JSON line, as an export writes it.
pub fn json(line: &str) -> Result<Entry, LineError> {
    serde_json::from_str(line).map_err(|error| match error.is_eof() {
        true => LineError::Unfinished,
        false => LineError::Json(error.to_string().replace(" at line 1 column ", " at column ")),
    })
}

/// Parses a line of `key=value`. The key ends at the first `=`. Spaces around the key and the value
/// are ignored.
pub fn assignment(line: &str) -> Result<Entry, LineError> {
    let (key, value) = line.split_once('=').ok_or(LineError::NoValue)?;
    let (key, value) = (key.trim_end(), value.trim_start());
    let is_quoted = |text: &str| text.starts_with(['"', '\'']);
    if is_quoted(key) || key.contains('"') || is_quoted(value) {
        return Err(LineError::Quoted);
    } else if key.contains(char::is_whitespace) {
        return Err(LineError::Space);
    }
    entry(key, value)
}

/// A warning if the author of an [`assignment`] may have meant it otherwise.
pub fn doubt(line: &str) -> Option<&'static str> {
    let (key, value) = line.split_once('=')?;
    if key.contains([',', ';']) {
        return Some(
            "the key reaches to the first =; for CSV, use `rumormill kv import --format csv`",
        );
    }
    (value.contains(" #") || value.contains("\t#")).then_some(
        "the # and what follows belong to the value; for a .env file, use `rumormill kv import --format env`",
    )
}

/// An entry from a format without escapes, in which nobody would see a byte-order mark before the key.
pub fn entry(key: &str, value: &str) -> Result<Entry, LineError> {
    if key.starts_with('\u{feff}') {
        return Err(LineError::Mark);
    }
    Ok(Entry::new(key, value.to_owned())?)
}

/// Checks that the entries fit into a map of which `used` bytes are taken, and puts them in the
/// order in which to write them.
///
/// The keys that do not grow come first, so that no intermediate state overflows. Both groups are
/// sorted by key: a commit of scattered keys rewrites a page of the data directory's B-tree for each
/// key. Entries with the same key keep their order.
///
/// `held` returns the size of the map's current entry for a key.
pub fn plan(
    entries: &mut [Entry],
    used: u64,
    capacity: u64,
    held: impl Fn(&str) -> u64,
) -> Result<(), ImportError> {
    let (added, freed): (u64, u64) =
        (entries.iter().map(Entry::size).sum(), entries.iter().map(|it| held(it.key())).sum());
    entries.sort_by(|a, b| a.key().cmp(b.key()));
    let grows = |entry: &Entry| entry.size() > held(entry.key());
    let by_key = entries.chunk_by(|a, b| a.key() == b.key());
    let early = HashSet::<String>::from_iter(
        by_key.filter(|it| !it.iter().any(grows)).map(|it| it[0].key().into()),
    );
    entries.sort_by_cached_key(|entry| !early.contains(entry.key()));
    let needed = (used + added).saturating_sub(freed);
    if needed > capacity.max(used) { Err(ImportError::Full { needed, capacity }) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use proptest::collection::btree_map;
    use proptest::prelude::*;

    use super::*;

    fn entry(key: &str, value: impl AsRef<[u8]>) -> Entry {
        Entry::new(key, value.as_ref().to_vec()).expect("a valid entry")
    }

    /// Encodes `lines` as a file with the given line ending and text encoding.
    fn saved(lines: &[String], ending: &str, encoding: u8) -> Vec<u8> {
        let text = lines.join(ending);
        let marked = format!("\u{feff}{text}{ending}");
        match encoding {
            0 => text.into(),
            1 => marked.into(),
            2 => marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            _ => marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        }
    }

    const ENDING: &str = "\n|\r\n|\r|\n \n|\n# a=b\n";

    proptest! {
        #[test]
        fn an_export_is_read_as_it_was_written(
            map in btree_map("\\PC{1,9}", any::<Vec<u8>>().boxed().prop_union("(?s).*".prop_map_into().boxed()), 0..5),
            ending in ENDING,
            encoding in 0..4_u8,
        ) {
            let entries: Vec<_> = map.iter().map(|(key, value)| entry(key, value)).collect();
            let lines = entries.iter().map(serde_json::to_string).collect::<Result<Vec<_>, _>>()?;
            prop_assert_eq!(parse(&saved(&lines, &ending, encoding))?.0, entries);
        }

        #[test]
        fn assignments_are_read_without_the_spaces_around_them(
            map in btree_map("[a-zü/]{1,9}", "([a-z{#=][ -~]{0,9}[!-~])?", 0..5),
            space in "[ \t]?",
            ending in ENDING,
            encoding in 0..4_u8,
        ) {
            let line = |(key, value)| ["", key, "=", value, ""].join(&space);
            let lines: Vec<_> = map.iter().map(|(key, value)| line((&key[..], &value[..]))).collect();
            let entries: Vec<_> = map.iter().map(|(key, value)| entry(key, value)).collect();
            prop_assert_eq!(parse(&saved(&lines, &ending, encoding))?.0, entries);
        }

        #[test]
        fn a_plan_has_two_sorted_runs_and_keeps_the_order_of_duplicates(
            pairs in proptest::collection::vec(("[a-e]", "[a-z]{0,4}"), 0..12),
        ) {
            let given: Vec<_> = pairs.iter().map(|(key, value)| entry(key, value)).collect();
            let mut planned = given.clone();
            plan(&mut planned, 0, u64::MAX, |key| entry(key, "12").size())?;
            prop_assert!(planned.chunk_by(|a, b| a.key() <= b.key()).count() <= 2);
            for (key, _) in &pairs {
                let has_key = |it: &&Entry| it.key() == key;
                prop_assert!(planned.iter().filter(has_key).eq(given.iter().filter(has_key)));
            }
        }

        #[test]
        fn any_text_is_read_or_refused_at_one_of_its_lines(text in "[{}\"'=#:,a \t\n]{0,30}") {
            match parse(text.as_bytes()) {
                Err(ImportError::Line(line, _)) => prop_assert!((1..=text.lines().count()).contains(&line)),
                other => prop_assert!(other?.0.len() <= text.matches('=').count()),
            }
        }
    }

    #[test]
    fn a_bad_line_is_named() {
        for (file, reason) in [
            (&b"a=1\n\nb\n"[..], "line 3: expected key=value"),
            (b"a=1\nb=2\r\n a =3", "line 3: line 1 has the same key"),
            (b"a=\"1\"", "line 1: it is unclear whether the quotes count"),
            (b"a=1\n{\"key\":\"b\",\"base64\":\"AA==\"}", "line 2: it is unclear"),
            (b"{\"key\":\"a\",\"text\":\"\"}\nb=1", "line 2: expected value at column 1"),
            (b"{\"key\":\"a\",\"value\":\"\"}", "line 1: unknown field `value`"),
            (b"{\n  \"a\": \"1\"\n}", "line 1: the JSON does not end in this line"),
            (b"export A=1", "line 1: the key has a space"),
            (b"=1", "line 1: the key is empty"),
            (b"a=1\nb=\xe4", "line 2"),
            (b"a\0=\0b\0", "line 1 is not valid text; save the file as UTF-8"),
            (b"a=1\n\xef\xbb\xbfb=2", "line 2: the key begins with a byte-order mark"),
        ] {
            let error = parse(file).expect_err(reason).to_string();
            assert!(error.starts_with(reason), "{error}");
        }
    }

    #[test]
    fn a_plan_frees_capacity_before_it_takes_more() {
        let (small, large) = (entry("a", "").size(), entry("a", "12345").size());
        let held = |key: &str| if key == "b" { large } else { 0 };
        let mut entries = [entry("a", ""), entry("b", "")];
        assert!(plan(&mut entries, large, 2 * small, held).is_ok());
        assert_eq!(entries[0].key(), "b");
        assert!(plan(&mut entries, large, 2 * small - 1, held).is_err());
        assert!(plan(&mut [entry("a", "")], 0, small - 1, held).is_err());
    }
}

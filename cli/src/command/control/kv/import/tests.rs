//! Tests of the import formats and their detection.
use std::io;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use proptest::collection::btree_map;
use proptest::prelude::*;
use proptest::sample::select;
use rumormill_tokio::cluster::map::MAX_VALUE;
use serde_json::json;

use super::*;

fn named(name: &str, file: impl AsRef<[u8]>) -> Result<(Vec<Entry>, Vec<String>)> {
    read(file.as_ref(), Some(Path::new(name)), None, 1 << 30)
}

fn entries<K: AsRef<str>, V: AsRef<[u8]>>(pairs: impl IntoIterator<Item = (K, V)>) -> Vec<Entry> {
    let entry = |(key, value): (K, V)| Entry::new(key.as_ref(), value.as_ref().to_vec());
    pairs.into_iter().map(entry).collect::<Result<_, _>>().expect("valid entries")
}

/// A file in one of the ways in which editors save it.
fn saved(text: &str, encoding: u8) -> Vec<u8> {
    let marked = format!("\u{feff}{text}");
    match encoding {
        0 => text.into(),
        1 => marked.into(),
        2 => marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        _ => marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    }
}

const KEY: &str = "[a-dü/]{1,9}";
const VALUE: &str = "[a=#$,;'\"\\\\ü \t\r\n]{0,9}";
const ENDING: &str = "\n|\r\n|\r|\n\n";
const NOISE: &str = "([{}\\[\\]\"'=#:,;$\\\\ab \t\r\n\u{feff}]|=|=|export |key,value|sep=){0,20}";

proptest! {
    #[test]
    fn without_a_name_an_input_means_what_it_does_over_http(
        text in prop_oneof![NOISE, "([a-d,;#\\[\\]{]{1,3}=[a#,;\" ]{0,4}[\r\n]){0,3}"],
        encoding in 0..4_u8,
    ) {
        let file = saved(&text, encoding);
        if let Ok((entries, warnings)) = import::parse(&file) {
            let read = named("-", &file).expect("entries");
            prop_assert_eq!((read.0, read.1.len()), (entries, warnings.len()));
        }
    }

    #[test]
    fn any_text_is_read_or_refused_with_its_line(
        text in NOISE,
        format in select(<Format as clap::ValueEnum>::value_variants()),
    ) {
        match read(text.as_bytes(), None, Some(format), 1 << 20) {
            Ok((entries, _)) => prop_assert!(entries.len() <= text.split(['\r', '\n']).count()),
            Err(error) => prop_assert!(format!("{error:#}").contains("line "), "{error:#}"),
        }
    }

    #[test]
    fn csv_is_read_as_it_was_written(
        map in btree_map(KEY, VALUE, 0..5),
        delimiter in "[,;\t]",
        header in "(key,value\n|\"Name\",\"Value\"\r\n|sep=,\n)?",
        ending in ENDING,
        encoding in 0..4_u8,
    ) {
        let field = |it: &str| match it.starts_with('"') || it.contains(['\r', '\n']) || it.contains(&delimiter) {
            true => format!("\"{}\"", it.replace('"', "\"\"")),
            false => it.into(),
        };
        let rows: Vec<_> = map.iter().map(|(key, value)| format!("{key}{delimiter}{}", field(value))).collect();
        let file = saved(&(header.replace(',', &delimiter) + &rows.join(&ending)), encoding);
        prop_assert_eq!(named("a.csv", file).expect("entries").0, entries(map));
    }

    #[test]
    fn a_dotenv_file_is_read_as_it_was_written(
        map in btree_map(KEY, VALUE, 0..5),
        export in "(export )?",
        comment in "( # it's \"a\")?",
        ending in "\n|\r\n|\r",
        encoding in 0..4_u8,
    ) {
        let quoted = |it: &str| match it.contains(['\'', '\r']) {
            true => format!("\"{}\"", it.replace('\\', "\\\\").replace('"', "\\\"").replace('\r', "\\r")),
            false => format!("'{it}'"),
        };
        let lines: Vec<_> = map.iter().map(|(key, value)| format!("{export}{key}={}{comment}", quoted(value))).collect();
        let file = saved(&lines.join("\n").replace('\n', &ending), encoding);
        prop_assert_eq!(named(".env", file).expect("entries").0, entries(map));
    }

    #[test]
    fn exports_of_consul_and_etcd_are_read_as_they_were_written(
        map in btree_map("\\PC{1,9}", proptest::collection::vec(any::<u8>(), 0..9), 0..5),
        encoding in 0..4_u8,
    ) {
        let code = |bytes: &[u8]| BASE64_STANDARD.encode(bytes);
        let consul = map.iter().map(|(key, value)| json!({"key": key, "flags": 0, "value": code(value)}));
        let etcd = map.iter().map(|(key, value)| json!({"key": code(key.as_bytes()), "value": code(value)}));
        for document in [consul.collect(), json!({"header": {}, "kvs": etcd.collect::<Vec<_>>()})] {
            for text in [format!("{document}"), format!("{document:#}")] {
                prop_assert_eq!(named("-", saved(&text, encoding)).expect("entries"), (entries(&map), vec![]));
                prop_assert!(named("-", &text[..text.len() - 1]).is_err());
            }
        }
    }
}

#[test]
fn a_file_is_read_as_its_author_means_it_or_with_a_warning() {
    for (name, file, value, warning) in [
        (".env", "a=b#c # d", "b#c", None),
        ("a/.env.local", "a= # none", "", None),
        ("A.ENV", "a = \"b\\n\\$c\"", "b\n$c", None),
        (".env", "a='$b `c`'", "$b `c`", None),
        (".env", r"a='\\host\dir\'", r"\\host\dir\", None),
        (".env", r"a='C:\' # the admins'", r"C:\", None),
        (".env", "a=$(b)", "$(b)", Some("line 1: the value refers to")),
        (".env", "a='b' # c", "b", None),
        (".env", "export a=1 # b; c", "1", None),
        (".env", "export a='1 B=2;'", "1 B=2;", None),
        (".env", "a=how to export -Db=c", "how to export -Db=c", None),
        (".env", "a=Server=b;UID=c;", "Server=b;UID=c;", None),
        (".env", "a=text/html; charset=utf-8", "text/html; charset=utf-8", None),
        (".env", r#"a="C:\\tools\\new""#, r"C:\tools\new", None),
        (".env", r#"a="Note:\n\tb""#, "Note:\n\tb", None),
        ("a.csv", "#TYPE System.Object\r\n\"Name\",\"Value\"\r\n\"a\",\"b\"\r\n", "b", None),
        ("a.csv", "#TYPE System.Object\nName;Value\na;b", "b", None),
        ("a.csv", r#"{"key":"a","text":"b"}"#, "b", None),
        ("a.csv", "Value;Key\n1,5;a\n;\n", "1,5", None),
        ("a.TSV", "key\tvalue\na\tb,c", "b,c", None),
        ("a.csv", "key,value,,\na,5\" disk,,", "5\" disk", None),
        ("a.csv", "a,b;c", "b;c", Some("line 1: this row is imported, too")),
        ("a.csv", "id,key,value\n1,a,b", "b", Some("line 1: only the columns")),
        ("a.csv", "key,value\na, b", " b", Some("line 2: the spaces")),
        (
            "-",
            r#"[{"key":"a","flags":0,"value":null,"namespace":"b"}]"#,
            "",
            Some("key `a`: the namespace"),
        ),
        (
            "-",
            r#"{"kvs":[{"key":"YQ==","value":"Yg==","lease":"7"}]}"#,
            "b",
            Some("key `a`: the lease"),
        ),
    ] {
        let (read, warnings) = named(name, file).expect(file);
        assert_eq!(read, entries([("a", value)]), "{file}");
        assert_eq!(warnings.len(), usize::from(warning.is_some()), "{file}: {warnings:?}");
        assert!(warning.is_none_or(|it| warnings[0].starts_with(it)), "{file}: {warnings:?}");
    }
}

#[test]
fn an_installation_without_the_lock_file_gets_the_tested_parser() {
    assert!(include_str!("../../../../../../Cargo.toml").contains(r#"adotenv = { version = "="#));
}

#[test]
fn a_warning_is_given_once_with_its_number() {
    let (_, warnings) = named("-", "a=1\nb=2 # c\nd=3 # e\nf=4 # g").expect("entries");
    assert!(matches!(&warnings[..], [it] if it.starts_with("line 2 and 2 more: ")), "{warnings:?}");
}

#[test]
fn a_stated_format_overrides_the_name_and_gets_no_warning() -> Result<()> {
    let name = Path::new("app.properties");
    let imported = read(&b"a=b # c"[..], Some(name), Some(Format::Plain), 1000)?;
    assert_eq!(imported, (entries([("a", "b # c")]), vec![]));
    Ok(())
}

#[test]
fn what_would_be_misread_is_refused() {
    let pair = r#"{"key":"YQ==","flags":0,"value":"YQ=="}"#;
    for (name, file, reason) in [
        ("-", "a,1", "line 1: expected key=value"),
        ("a.json", "{\n  \"a\": \"1\"\n}", "or lines of key=value"),
        (".env", r"a='It\'s'", "line 1: unexpected text after"),
        ("-", "a=1\nb=\"2\"", "line 2: it is unclear whether the quotes count"),
        ("-", "export a=1", "--format env"),
        ("-", "key,value\na,b=c", "--format csv"),
        ("app.properties", r"a=https\://example.org", "Java's escapes"),
        (".env", "a=1\n\u{feff}b=2", "line 2: the key begins with a byte-order mark"),
        ("a.csv", "a,1\n\u{feff}b,2", "line 2: the key begins with a byte-order mark"),
        ("-", "a,1", "--format csv"),
        (".env", "a=1\nb='2\n'\nexport a=3", "line 4: line 1 has the same key"),
        (".env", "a=1\nb=\"2\nc=3", "line 2: quoted value has no closing delimiter"),
        (".env", "a=\"1\nb=\"2\"", "line 2: unexpected text after"),
        (".env", "a=\"x\"#c", "line 1: unexpected text after"),
        ("-", "a\0=\0b\0", "line 1 is not valid text; save the file as UTF-8"),
        ("-", "app/a\n\u{1}\0\0\0\n", "line 2 is not valid text"),
        (".env", "export a", "line 1: expected KEY=value"),
        (".env", "a,b=c", "line 1: expected KEY=value"),
        ("a.csv", "a,\"1\r\n\"\r\n\r\na,2", "line 4: line 1 has the same key"),
        ("a.csv", "a,\"1\nb,2\n", "line 1: a quote is never closed"),
        ("a.csv", "a,\"1\nb,\"2\"\n", "line 1: a quoted field continues"),
        ("a.csv", "a,1\nb,2,5", "line 2: the row has 3 fields, not 2"),
        ("a.csv", "a,1\nb", "line 2: the row has 1 field, not 2"),
        ("a.csv", "Settings,\nkey,value", "line 2: a header must be the first row"),
        ("a.csv", ",1", "line 1: the key is empty"),
        ("-", &format!("[{pair},{pair}]"), "entry 2: entry 1 has the same key"),
        ("-", &format!("[{pair}]\n[{pair}]"), "trailing characters at line 2"),
        ("-", &format!(r#"{{"kvs":[{pair},{pair}]}}"#), "entry 2: entry 1 has the same key"),
        ("-", r#"[{"key":"a","value":"true"}]"#, "entry 1: it has no `flags`"),
        ("-", r#"[{"key":"a","flags":0,"value":"on"}]"#, "entry 1: the value is not in base64"),
        ("-", r#"{"header":{},"members":[]}"#, "unknown field `members`"),
    ] {
        let error = format!("{:#}", named(name, file).expect_err(file));
        assert!(error.contains(reason), "{file}: {error}");
    }
}

#[test]
#[ignore = "slow; `.ci/full slow` runs it"]
fn the_longest_value_is_read_in_each_format() {
    let value = "\"".repeat(MAX_VALUE);
    let code = BASE64_STANDARD.encode(&value);
    for (name, file) in [
        (".env", format!("a=\"{}\"", "\\\"".repeat(MAX_VALUE))),
        ("a.csv", format!("key,value\na,\"{value}{value}\"")),
        ("-", format!(r#"[{{"key":"a","flags":0,"value":"{code}"}}]"#)),
    ] {
        assert!(named(name, file).expect("an entry").0 == entries([("a", &value)]));
    }
}

/// An input that goes on for ever, with the text for each number.
struct Endless(fn(usize) -> String, usize);

impl Read for Endless {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.1 += 1;
        self.0(self.1).as_bytes().read(buffer)
    }
}

#[test]
fn an_endless_input_is_refused_early() {
    let long = |_| "a".repeat(4096);
    let lines = |_| "a".repeat(999) + "\n";
    for (name, beginning, rest, reason) in [
        ("-", "", (|_| "y\n".into()) as fn(_) -> _, "line 1: expected key=value"),
        ("-", "", |key| format!("{key}=1\n"), "would take 1134 of 1000 bytes"),
        ("-", "a=", long, "line 1 has more than 8.00 MiB"),
        (".env", "a='", lines, "it has more than 3.00 MiB; split it"),
        ("a.csv", "key,value\na,\"", lines, "a quote is not closed within 8.00 MiB"),
        ("-", "[{\"key\":\"", long, "an entry has more than 8.00 MiB"),
    ] {
        let mut input = beginning.as_bytes().chain(Endless(rest, 0)).take(9 << 20);
        let refused = read(&mut input, Some(Path::new(name)), None, 1000);
        let error = format!("{:#}", refused.expect_err(reason));
        assert!(error.contains(reason) && input.limit() > 0, "{error}");
    }
}

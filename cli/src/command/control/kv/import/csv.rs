//! Parses CSV for `rumormill kv import`. Accepts RFC 4180, and the variants that spreadsheets save.

use std::mem;

use anyhow::{Context, Result, bail, ensure};
use csv_core::{ReadFieldResult, Reader, ReaderBuilder};
use rumormill_agent::protocol::map::{Entry, import};

use super::entries::{Entries, Position};
use super::text::{LONGEST, Line, Text};
use crate::command::support::numbers::{bytes, counted};

const DELIMITERS: [char; 3] = [',', ';', '\t'];

/// The maximum number of fields in a row, as in Excel.
const WIDEST: usize = 1 << 14;

const NO_HEADER: &str = "this row is imported, too; if it is a header, change it to key,value";
const OTHER_COLUMNS: &str = "only the columns of the key and the value are imported";
const LIKE_HEADER: &str = "this looks like a header or a comment, but is imported as a key";
const SPACES: &str = "the spaces around the key or the value belong to it";

/// Which fields of a row are the key and the value.
#[derive(Clone, Copy)]
struct Columns {
    key: usize,
    value: usize,
    /// The number of columns that the header names; `None` without a header.
    named: Option<usize>,
}

pub(super) fn read(text: &mut Text<'_>, into: &mut Entries) -> Result<()> {
    let mut parser = None;
    let mut columns = None;
    while let Some(Line { text: line, number }) = text.line()? {
        let position = Position::Line(number);
        if line.trim().is_empty() {
            continue;
        }
        // Skip the type line that PowerShell's Export-Csv writes above the header.
        if columns.is_none() && line.starts_with("#TYPE ") {
            continue;
        }
        // Excel takes the delimiter from a first line such as `sep=;`.
        if parser.is_none()
            && line.trim_end_matches(['\n', '\r']).trim_end_matches(DELIMITERS) == "sep="
        {
            parser = Some(parser_for(&line));
            continue;
        }
        let parser = parser.get_or_insert_with(|| parser_for(&line));
        let row = row(parser, line, text).context(position)?;
        if row.iter().all(|field| field.trim().is_empty()) {
            continue;
        }
        let columns = match (columns, Columns::of_header(&row)) {
            (Some(columns), _) => columns,
            (None, None) => {
                into.warn(position, NO_HEADER);
                *columns.insert(Columns { key: 0, value: 1, named: None })
            }
            (None, Some(header)) => {
                if header.named > Some(2) {
                    into.warn(position, OTHER_COLUMNS);
                }
                columns = Some(header);
                continue;
            }
        };
        let entry = columns.entry(&row, position, into);
        into.add(position, entry)?;
    }
    Ok(())
}

/// Creates a parser whose delimiter is detected from the first row. The first unquoted comma,
/// semicolon or tab is chosen, since keys contain these characters less often than values do.
fn parser_for(first: &str) -> Reader {
    let mut unquoted = first.split('"').step_by(2).flat_map(str::chars);
    let delimiter = unquoted.find(|c| DELIMITERS.contains(c)).unwrap_or(',');
    ReaderBuilder::new().delimiter(delimiter as u8).build()
}

/// Parses the row that begins with the line `source`, reading further lines while a quote is open.
fn row(parser: &mut Reader, mut source: String, text: &mut Text<'_>) -> Result<Vec<String>> {
    let mut fields = Vec::new();
    // `start` is the offset of the current field in `source`, and `at` is the parser's position.
    let mut field = Vec::new();
    let mut start = 0;
    let mut at = 0;
    let mut output = [0; 1024];
    loop {
        if at == source.len() && source.ends_with(['\n', '\r']) {
            source += &text.line()?.context("a quote is never closed")?.text;
            let limit = LONGEST as u64;
            ensure!(source.len() <= LONGEST, "a quote is not closed within {}", bytes(limit));
        } else if at == source.len() {
            source.push('\n');
        }
        let (result, read, written) = parser.read_field(&source.as_bytes()[at..], &mut output);
        field.extend(&output[..written]);
        at += read;
        if let ReadFieldResult::Field { record_end } = result {
            let field = String::from_utf8(mem::take(&mut field))?;
            check_quotes(&source[mem::replace(&mut start, at)..at - 1], &field)?;
            fields.push(field);
            ensure!(fields.len() <= WIDEST, "the row has more than {WIDEST} fields");
            if record_end {
                return Ok(fields);
            }
        }
    }
}

/// Rejects a malformed quoted field. The parser accepts anything, and would take the rows after an
/// unclosed quote for part of the field.
fn check_quotes(source: &str, field: &str) -> Result<()> {
    ensure!(
        !source.starts_with('"') || source == format!("\"{}\"", field.replace('"', "\"\"")),
        "a quoted field continues after its closing quote; write a quote within it as \"\""
    );
    Ok(())
}

impl Columns {
    fn of_header(row: &[String]) -> Option<Self> {
        let names = row.iter().map(|name| name.trim());
        let find = |wanted| names.clone().position(|name| name.eq_ignore_ascii_case(wanted));
        let (key, value) = (find("key").or_else(|| find("name"))?, find("value")?);
        let named = names.clone().rposition(|name| !name.is_empty()).map(|last| last + 1);
        Some(Self { key, value, named })
    }

    fn entry(self, row: &[String], position: Position, into: &mut Entries) -> Result<Entry> {
        let found = row.len();
        let expected = self.named.unwrap_or(2);
        if found <= self.key.max(self.value) || row.iter().skip(expected).any(|it| !it.is_empty()) {
            bail!(
                "the row has {}, not {expected}; quote a value that has a delimiter, or name the columns \
                 key and value in the first row",
                counted(found, "field", "fields")
            );
        }
        let is_header = Self::of_header(row).is_some();
        ensure!(
            !is_header || self.named.is_some(),
            "a header must be the first row; remove the rows above it"
        );
        let (key, value) = (&row[self.key], &row[self.value]);
        if is_header || key.starts_with('#') {
            into.warn(position, LIKE_HEADER);
        }
        if [key, value].iter().any(|it| it.starts_with(' ') || it.ends_with(' ')) {
            into.warn(position, SPACES);
        }
        Ok(import::entry(key, value)?)
    }
}

//! Parses the command line, and formats usage errors.

use std::ffi::{OsStr, OsString};

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Command, FromArgMatches};
use rumormill_tokio::KeyRing;

use crate::help::is_known;

/// Words that different tools use for the same action.
const SYNONYMS: [&[&str]; 4] = [
    &["put", "set", "add", "write"],
    &["get", "read", "show"],
    &["delete", "forget", "del", "remove", "rm", "unset"],
    &["list", "ls"],
];

/// Parses the arguments of a command line, of which the first is the program's name.
pub(crate) fn parse<A: FromArgMatches>(
    mut command: Command,
    arguments: impl Iterator<Item = OsString>,
) -> Result<A, clap::Error> {
    let arguments = with_negative_values(arguments);
    if let Some(name) = left_out(&command, &arguments) {
        let advice = format!(
            "this build lacks the subcommand `{name}`; to get it, install rumormill with its default features: \
             `cargo install --locked --path cli` in its repository"
        );
        return Err(clap::Error::raw(ErrorKind::InvalidSubcommand, advice));
    }
    let matches = command.try_get_matches_from_mut(&arguments).map_err(|mut error| {
        if let Some(name) = synonym(&command, &arguments, &error) {
            error.insert(ContextKind::SuggestedSubcommand, ContextValue::String(name.into()));
        }
        error
    })?;
    A::from_arg_matches(&matches).map_err(|error| error.format(&mut command))
}

/// Finds the subcommand that has the meaning of an unknown one, such as `put` for `kv set`. clap
/// only compares spellings, and would suggest `get`.
fn synonym(command: &Command, arguments: &[OsString], error: &clap::Error) -> Option<&'static str> {
    let unknown = error.get(ContextKind::InvalidSubcommand)?.to_string();
    let parent = command.find_subcommand(arguments.get(1)?)?;
    let words = SYNONYMS.iter().find(|words| words.contains(&unknown.as_str()))?;
    words.iter().copied().find(|word| parent.find_subcommand(word).is_some())
}

/// Returns the name of the requested subcommand, if it was not compiled into this build.
fn left_out<'a>(command: &Command, arguments: &'a [OsString]) -> Option<&'a str> {
    let name = arguments.iter().skip(1).find(|it| *it != "help")?.to_str()?;
    (is_known(name) && command.find_subcommand(name).is_none()).then_some(name)
}

/// Rewrites `--nodes -5` as `--nodes=-5`, so that the user gets a range error instead of "unknown
/// flag `-5`".
fn with_negative_values(arguments: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let mut joined: Vec<OsString> = Vec::new();
    for argument in arguments {
        let is_negative = matches!(argument.as_encoded_bytes(), [b'-', b'0'..=b'9' | b'.', ..]);
        match joined.last_mut() {
            Some(flag) if is_negative && is_flag_alone(flag) => {
                flag.push("=");
                flag.push(argument);
            }
            _ => joined.push(argument),
        }
    }
    joined
}

/// Whether this is a flag such as `--nodes`, without a value.
fn is_flag_alone(argument: &OsStr) -> bool {
    let bytes = argument.as_encoded_bytes();
    bytes.len() > 2 && bytes.starts_with(b"--") && !bytes.contains(&b'=')
}

/// The error and what to do about it, in one line; `None` if the user asked for help and there is no error.
pub(crate) fn in_a_line(error: &clap::Error) -> Option<String> {
    let help = matches!(
        error.kind(),
        ErrorKind::DisplayHelp
            | ErrorKind::DisplayVersion
            | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand
    );
    (!help).then(|| flatten(&error.render().to_string()))
}

/// Redacts any cluster keys in `text`. Usage errors quote the invalid argument, and may end up in a
/// log.
pub(crate) fn without_keys(text: &str) -> String {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric());
    // A key in base64 has 43 characters before its padding.
    let padded = text.match_indices('=').filter_map(|(at, _)| text.get(at.checked_sub(43)?..=at));
    let keys = words.chain(padded).filter(|word| word.parse::<KeyRing>().is_ok());
    keys.fold(text.into(), |text: String, key| text.replace(key, "<a key, not shown>"))
}

/// Joins the paragraphs into one line, omitting the usage.
fn flatten(text: &str) -> String {
    let text = text.strip_prefix("error: ").unwrap_or(text);
    let paragraphs = text.trim_end().split("\n\n").filter(|part| !part.starts_with("Usage:"));
    let words = paragraphs.map(|part| part.split_whitespace().collect::<Vec<_>>().join(" "));
    let advised = words.map(|part| advise(&part).unwrap_or(part));
    advised.collect::<Vec<_>>().join("; ").replace("; For more", "; for more")
}

/// Replaces clap's reason for rejecting a number by advice; `None` if the paragraph is about something else.
fn advise(paragraph: &str) -> Option<String> {
    let (refused, reason) = paragraph.rsplit_once(": ")?;
    let range = reason.split_once(" is not in ").and_then(|(_, range)| range.split_once("..="));
    let advice = match (reason, range) {
        (_, Some((least, most))) => format!("choose a number from {least} to {most}"),
        ("invalid digit found in string" | "cannot parse integer from empty string", _) => {
            "choose a whole number, 0 or more".into()
        }
        ("invalid float literal" | "cannot parse float from empty string", _) => {
            "choose a decimal number, such as 0.5".into()
        }
        ("number would be zero for non-zero type", _) => "choose 1 or more".into(),
        ("number too large to fit in target type", _) => "choose a smaller number".into(),
        _ => return None,
    };
    Some(format!("{refused}: {advice}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_of_several_paragraphs_becomes_a_line_without_the_usage() {
        let text = "error: unexpected argument '--lost' found\n\n  \
                    tip: a similar argument exists: '--list'\n\n\
                    Usage: rumormill check [OPTIONS]\n\nFor more information, try '--help'.\n";
        let line = "unexpected argument '--lost' found; tip: a similar argument exists: '--list'; \
                    for more information, try '--help'.";
        assert_eq!(flatten(text), line);
    }

    #[test]
    fn a_refused_number_comes_with_its_range() {
        let text = "error: invalid value '1' for '--nodes <NODES>': 1 is not in 2..=250\n";
        let line = "invalid value '1' for '--nodes <NODES>': choose a number from 2 to 250";
        assert_eq!(flatten(text), line);
    }

    #[test]
    fn a_subcommand_of_another_build_is_told_from_an_unknown_one() {
        let command = Command::new("rumormill").subcommands(["kv", "demo"].map(Command::new));
        for (line, name) in [
            ("rumormill check --list", Some("check")),
            ("rumormill help stress", Some("stress")),
            ("rumormill demo", None),
            ("rumormill kv check", None),
            ("rumormill chek", None),
            ("rumormill", None),
        ] {
            let arguments: Vec<_> = line.split(' ').map(OsString::from).collect();
            assert_eq!(left_out(&command, &arguments), name, "{line}");
        }
    }

    #[test]
    fn negative_values_belong_to_their_flags() {
        let joined = |line: &str| with_negative_values(line.split(' ').map(OsString::from));
        for (line, read) in [
            ("demo --nodes -5 --json", "demo --nodes=-5 --json"),
            (
                "simulate push --loss -0.1..0.2 --nodes -5,3",
                "simulate push --loss=-0.1..0.2 --nodes=-5,3",
            ),
            ("run --value=1 -5 -- -5 -h", "run --value=1 -5 -- -5 -h"),
        ] {
            assert_eq!(joined(line), read.split(' ').collect::<Vec<_>>());
        }
    }
}

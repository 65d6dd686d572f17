//! Generates the flags of `rumormill simulate` from the parameters of all its experiments.

use std::collections::BTreeMap;

use clap::{Arg, ArgGroup, ArgMatches, Args, Command, Error, FromArgMatches, value_parser};
use rumormill_engine::experiments::Values;
use rumormill_experiments::catalogue;

/// The values on the command line, by the names of the parameters.
pub(super) struct Parameters(pub(super) BTreeMap<String, Values>);

/// The name of the group of these flags.
const GROUP: &str = "Parameters";

/// A parameter can mean different things in different experiments. Each entry holds one
/// description, and the experiments to which it applies.
type Meanings = Vec<(&'static str, Vec<&'static str>)>;

fn flags() -> Vec<(&'static str, Meanings)> {
    let mut flags: Vec<(&str, Meanings)> = Vec::new();
    for named in catalogue() {
        for parameter in named.parameters {
            let place = flags.iter().position(|(name, _)| *name == parameter.name);
            let place = place.unwrap_or_else(|| {
                flags.push((parameter.name, Vec::new()));
                flags.len() - 1
            });
            let meanings = &mut flags[place].1;
            match meanings.iter_mut().find(|(about, _)| *about == parameter.about) {
                Some((_, experiments)) => experiments.push(named.name),
                None => meanings.push((parameter.about, vec![named.name])),
            }
        }
    }
    flags
}

/// The meaning of a flag. If it has several, each has a line that names its experiments.
fn help(meanings: &Meanings) -> String {
    match &meanings[..] {
        [(about, _)] => sentence(about),
        several => {
            let line = |(about, names): &(_, Vec<_>)| format!("{}: {about}", names.join(", "));
            several.iter().map(line).collect::<Vec<_>>().join("\n")
        }
    }
}

impl Args for Parameters {
    fn augment_args(command: Command) -> Command {
        let flag = |(name, meanings): (&'static str, Meanings)| {
            // Accept negative numbers as values, so that the user gets a range error instead of
            // "unknown flag".
            let flag = Arg::new(name).long(name).value_name("VALUES").allow_hyphen_values(true);
            let flag = flag.group(GROUP).help_heading("Parameters of experiments");
            let flag = flag.visible_aliases((name == "doubt").then_some("error-probability"));
            flag.value_parser(value_parser!(Values)).help(help(&meanings))
        };
        command.group(ArgGroup::new(GROUP).multiple(true)).args(flags().into_iter().map(flag))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for Parameters {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let given = matches.ids().filter_map(|id| {
            let values = matches.try_get_one::<Values>(id.as_str()).ok()??;
            Some((id.to_string(), values.clone()))
        });
        Ok(Self(given.collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

/// The text with a capital letter at its beginning.
fn sentence(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

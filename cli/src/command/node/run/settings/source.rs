//! The values from one source of settings: the command line, the environment variables or the file. All three have the
//! same form, so merging them needs no knowledge of any single setting.

use anyhow::Result;
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::agent::AgentSettings;
use super::flags::NodeFlags;
use super::renamed::Earlier;

/// The settings that a source gives, under their keys in the file. Each value is in its canonical form, so that `1m`
/// equals `60s`.
#[derive(Clone, Default)]
pub(super) struct Source(pub(super) Map<String, Value>);

/// The flags of all settings.
#[derive(Default, Args, Serialize)]
struct Flags {
    #[command(flatten)]
    #[serde(flatten)]
    node: NodeFlags,
    #[command(flatten)]
    #[serde(flatten)]
    agent: AgentSettings,
    #[command(flatten)]
    #[serde(flatten)]
    earlier: Earlier,
}

impl Source {
    /// Merges two sources. A list of `higher` replaces the whole list of this source.
    pub(super) fn overridden_by(mut self, higher: Self) -> Self {
        self.0.extend(higher.0);
        self
    }

    /// Removes the keys of `T`, and returns them as a `T`.
    pub(super) fn take<T: Default + Serialize + DeserializeOwned>(&mut self) -> Result<T> {
        let taken = keys_of::<T>().into_iter().filter_map(|key| self.0.remove_entry(&key));
        Ok(serde_json::from_value(Value::Object(taken.collect()))?)
    }

    /// The settings without the switches that are off, and without the empty lists.
    pub(super) fn in_use(mut self) -> Map<String, Value> {
        let nothing = [Value::Bool(false), Value::Array(Vec::new())];
        self.0.retain(|_, value| !nothing.contains(value));
        self.0
    }
}

impl Args for Source {
    fn augment_args(command: Command) -> Command {
        Flags::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Flags::augment_args_for_update(command)
    }
}

impl FromArgMatches for Source {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut source = Self::default();
        source.update_from_arg_matches(matches)?;
        Ok(source)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        let mut flags = Flags::default();
        flags.update_from_arg_matches(matches)?;
        // Only a path that is not valid UTF-8 cannot be serialised.
        let mut values =
            values_of(&flags).map_err(|error| clap::Error::raw(ErrorKind::InvalidUtf8, error))?;
        // A switch that is absent reads as `false`, which must not override another source.
        let keys = matches.ids().map(clap::Id::as_str);
        let given = keys.filter(|key| matches.value_source(key) == Some(ValueSource::CommandLine));
        self.0.extend(given.filter_map(|key| values.remove_entry(key)));
        Ok(())
    }
}

/// The keys of a structure of settings.
pub(super) fn keys_of<T: Default + Serialize>() -> Vec<String> {
    let defaults = values_of(&T::default()).expect("the defaults have no path");
    defaults.into_iter().map(|(key, _)| key).collect()
}

/// The fields of a structure of settings.
pub(super) fn values_of(settings: &impl Serialize) -> serde_json::Result<Map<String, Value>> {
    serde_json::from_value(serde_json::to_value(settings)?)
}

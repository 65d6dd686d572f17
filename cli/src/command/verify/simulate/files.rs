//! Writes, merges and resumes the result files of a sweep. A sweep runs an experiment for each
//! combination of its parameters, and can be split into shards.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{BufReader, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow, bail};
use rumormill_engine::experiments::{Header, Measure, Results, csv};
use rumormill_experiments::find;
use rumormill_experiments::pictures::{Picture, pictures};

use super::document::Document;
use crate::command::support::output::file::{self, NewFile};
use crate::command::support::output::{Output, printable};
use crate::command::support::text;

/// The maximum size of a file of results in bytes.
const LARGEST: u64 = 1 << 30;

/// Creates the directory and a temporary file in it, so that a directory without write access is rejected before the
/// work rather than after it.
pub(super) fn try_out(folder: &Path) -> Result<()> {
    let attempt = NewFile::create(&folder.join("attempt")).map(drop);
    attempt
        .map_err(|error| anyhow!("cannot write into {}: {}", folder.display(), error.root_cause()))
}

/// Writes the results, and for a whole sweep also tables and plots. The files replace all those of
/// an earlier sweep of the same experiment.
pub(super) fn write(folder: &Path, results: &Results, output: Output) -> Result<()> {
    let name = &results.header.experiment;
    let mut files = vec![(format!("{}.json", stem(results)), document(results)?)];
    let mut outdated = vec![partial(folder, results)];
    let earlier = header(&folder.join(&files[0].0));
    if let Some(what) = earlier.as_ref().and_then(|earlier| results.header.difference(earlier)) {
        let sweep = if results.shard.is_whole() { "sweep" } else { "shard" };
        output.say(format_args!("  replacing an earlier {sweep} of {name}: its {what} differs"));
    }
    if results.shard.is_whole() {
        files.push((format!("{name}.runs.csv"), csv::runs(results)));
        files.push((format!("{name}.summary.csv"), csv::summaries(results)));
        files.push((format!("{name}.curves.csv"), csv::curves(results)));
        files.extend(
            pictures(results)
                .into_iter()
                .map(|Picture { name: measure, plot }| (plot_name(name, &measure), plot.svg())),
        );
        if let Some(earlier) = earlier {
            let written: BTreeSet<_> = files.iter().map(|(name, _)| name).collect();
            let plots = earlier.measures.iter().map(|measure| plot_name(name, &measure.name));
            outdated
                .extend(plots.filter(|plot| !written.contains(plot)).map(|plot| folder.join(plot)));
        }
    }
    // Write all new files before replacing any, so that a full disk leaves the earlier files
    // intact.
    let complete = files.into_iter().map(|(name, text)| {
        let path = folder.join(name);
        let mut file = NewFile::create(&path)?;
        let written = file.write_all(text.as_bytes()).and_then(|()| file.flush());
        written.with_context(|| format!("cannot write {}", path.display()))?;
        Ok((path, file))
    });
    let complete = complete.collect::<Result<Vec<_>>>()?;
    for path in outdated.iter().filter(|path| path.is_file()) {
        fs::remove_file(path).with_context(|| format!("cannot remove {}", path.display()))?;
    }
    for (path, file) in complete {
        file.keep()?;
        output.say(format_args!("  wrote {}", path.display()));
    }
    Ok(())
}

/// Writes the complete runs of an interrupted sweep. Returns the path.
pub(super) fn write_partial(folder: &Path, results: &Results) -> Result<PathBuf> {
    let path = partial(folder, results);
    file::write(&path, document(results)?)?;
    Ok(path)
}

/// Loads the partial results that an interrupted run of the same sweep has left in `folder`.
/// Returns `begun` if there are none to resume.
pub(super) fn resumed(folder: &Path, begun: Results, output: Output) -> Results {
    let path = partial(folder, &begun);
    if !path.is_file() {
        return begun;
    }
    let shown = path.display();
    let difference = match read(&path) {
        Err(error) => format!("{error:#}"),
        Ok(found) => match begun.header.difference(&found.header) {
            None if found.shard == begun.shard && found.is_part() => {
                output.say(format_args!("continuing with the {} runs in {shown}", found.done()));
                return found;
            }
            None => format!("{shown} has runs of other shards"),
            Some(what) => format!("{shown} is of another sweep: its {what} differs"),
        },
    };
    output.say(format_args!("starting from the beginning, since {difference}"));
    begun
}

fn document(results: &Results) -> Result<String> {
    Ok(serde_json::to_string(&Document::of(results))? + "\n")
}

/// The name of the file of results, without its extension.
fn stem(Results { header, shard, .. }: &Results) -> String {
    let name = &header.experiment;
    if shard.is_whole() {
        return name.clone();
    }
    format!("{name}.{}-of-{}", shard.number(), shard.of())
}

/// The file for the runs of an interrupted sweep.
fn partial(folder: &Path, results: &Results) -> PathBuf {
    folder.join(format!("{}.partial.json", stem(results)))
}

fn plot_name(experiment: &str, measure: &str) -> String {
    format!("{experiment}.{measure}.svg")
}

/// Reads the header of a results file. Returns `None` for any other file.
fn header(path: &Path) -> Option<Header> {
    let header = serde_json::from_reader(BufReader::new(File::open(path).ok()?)).ok()?;
    check_names(&header).is_ok().then_some(header)
}

/// Reads the shards of a sweep and merges them.
pub(super) fn merged(paths: &[PathBuf]) -> Result<Results> {
    let shards = paths.iter().map(|path| read(path)).collect::<Result<Vec<_>>>()?;
    Ok(Results::merge(&shards)?)
}

fn read(path: &Path) -> Result<Results> {
    let text = text::read(path, LARGEST)?;
    let no_results = |error| anyhow!("{} holds no results: {error}", path.display());
    let results: Results = serde_json::from_str(&text).map_err(no_results)?;
    check_names(&results.header).map_err(|error| {
        anyhow!(
            "{} holds no results of this program: {}",
            path.display(),
            printable(&error.to_string())
        )
    })?;
    Ok(results)
}

/// Refuses names that cannot be parts of file names.
fn check_names(Header { experiment, measures, .. }: &Header) -> Result<()> {
    find(experiment)?;
    let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '-';
    match measures.iter().find(|measure| !measure.name.chars().all(is_plain)) {
        Some(Measure { name, .. }) => bail!("no measure has the name `{name}`"),
        None => Ok(()),
    }
}

//! Checks the tags that a user has given.

use std::collections::BTreeMap;

use anyhow::{Result, bail};

use super::output::{log_warn, printable};

/// Collects the tags of a command line by their keys, and warns of likely errors.
pub(crate) fn collect(tags: &[(String, String)]) -> Result<BTreeMap<String, String>> {
    by_key(tags).inspect(warn_of_lists)
}

/// Collects tags by their keys. A repeated key is an error.
pub(crate) fn by_key(tags: &[(String, String)]) -> Result<BTreeMap<String, String>> {
    let mut all = BTreeMap::new();
    for (key, value) in tags {
        if all.insert(key.clone(), value.clone()).is_some() {
            bail!("two tags have the same key, `{key}`; a member has one value for each key");
        }
    }
    Ok(all)
}

/// Warns of each tag that looks like a list of tags, such as `role=web,zone=a`. Such a tag is
/// valid, since a value may contain commas and equals signs.
pub(crate) fn warn_of_lists(tags: &BTreeMap<String, String>) {
    for (key, value) in tags {
        if value.split_once(',').is_some_and(|(_, rest)| rest.contains('=')) {
            log_warn(printable(&format!(
                "`{key}={value}` is a single tag with the value `{value}`; if you mean several tags, give each one separately"
            )));
        }
    }
}

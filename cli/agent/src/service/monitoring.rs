//! Edits the node's tags and gauges on behalf of clients.

use std::collections::BTreeMap;
use std::sync::Mutex;

use rumormill_contract::subject::Subject;
use rumormill_tokio::cluster::Config;

use super::{Result, Service, lock};
use crate::protocol::request::Edit;

/// Serialises edits of the tags. Each edit replaces all tags, so one of two concurrent edits would
/// otherwise be lost.
static EDITING: Mutex<()> = Mutex::new(());

impl Service {
    /// Makes all changes or none, and returns the tags.
    pub(crate) fn edit_tags(&self, edit: Edit<String>) -> Result<BTreeMap<String, String>> {
        let _alone = lock(&EDITING);
        let Config { name, tags: before, value, overlay, .. } = self.cluster.config();
        if overlay.is_some() {
            return Err("tags are part of the member list, which an overlay does not have".into());
        }
        let mut tags = before.clone();
        tags.retain(|key, _| !edit.delete.contains(key));
        tags.extend(edit.set);
        if tags != before {
            self.cluster.set_metadata(name, tags.clone(), value)?;
        }
        Ok(tags)
    }

    /// Applies the changes in order, and returns all gauges. Stops at the first error, without
    /// undoing earlier changes.
    pub(crate) fn edit_gauges(&self, edit: Edit<f64>) -> Result<BTreeMap<String, f64>> {
        for name in edit.delete {
            self.cluster.gauge(Subject::new(&name)?).remove();
        }
        for (name, value) in edit.set {
            self.cluster.gauge(name).set(value)?;
        }
        Ok(self.cluster.gauges())
    }
}

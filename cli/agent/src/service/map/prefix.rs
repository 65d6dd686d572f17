//! Deletes the keys with a prefix.

use rumormill_tokio::cluster::map::Write;
use tokio::task::yield_now;

use super::{Service, Wait, WriteFailure, refusal};
use crate::protocol::map::{DeletePrefix, Written};

/// The number of keys after which the task yields.
const BATCH_KEYS: usize = 512;

impl Service {
    /// Deletes the keys that the replica lists now, one by one.
    pub(crate) async fn delete_prefix(
        &self,
        request: &DeletePrefix,
    ) -> Result<Written, WriteFailure> {
        request.check().map_err(WriteFailure::Invalid)?;
        let wait = Wait::new(request.local, request.wanted.as_ref())?;
        let mark = Some(self.check_map(false, request.allow_stale).await?);
        let mut keys = self.keys(&request.prefix).await;
        let writes = keys.len();
        // If no key has the prefix, an earlier request may have deleted the keys, but failed to
        // confirm that. Delete an absent key in that case: this changes nothing, but confirming it
        // also confirms the earlier deletes.
        if keys.is_empty() && !request.local {
            keys.push(if request.everything { "/".into() } else { request.prefix.clone() });
        }
        let mut proof = None;
        for (made, key) in keys.into_iter().enumerate() {
            // Only two deletes are awaited: the first, so that nothing is deleted if the node
            // rejects the delivery requirement, and the last, whose acknowledgements cover all earlier
            // ones.
            let is_awaited = made == 0 || made + 1 == writes;
            let result = self
                .write_one(Write::delete(key), if is_awaited { wait } else { Wait::Local })
                .await;
            proof = result
                .map_err(|error| stopped(refusal(&self.cluster, error, wait, 0), made, writes))?;
            share_thread(made).await;
        }
        Ok(Written { writes, neighbors: self.cluster.diagnostics().links().len(), mark, proof })
    }

    async fn keys(&self, prefix: &str) -> Vec<String> {
        let mut keys = Vec::new();
        for item in self.cluster.map().list(prefix) {
            keys.push(item.key().to_owned());
            share_thread(keys.len()).await;
        }
        keys
    }
}

/// Lets other tasks run after each batch of keys.
async fn share_thread(keys: usize) {
    if keys.is_multiple_of(BATCH_KEYS) {
        yield_now().await;
    }
}

fn stopped(failure: WriteFailure, made: usize, of: usize) -> WriteFailure {
    match failure {
        WriteFailure::Refused(error, reason) if made > 0 => WriteFailure::Refused(
            error,
            format!("after {made} of {of} keys were deleted: {reason}"),
        ),
        refusal => refusal,
    }
}

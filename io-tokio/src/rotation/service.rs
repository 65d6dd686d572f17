//! Carries out the orders of a coordinator, one after the other.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rumormill_core::{Protocol, SocketPeer};
use tokio::sync::mpsc::{Sender, WeakSender};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::MemberKeys;
use super::letter::{Answer, Letter, Order};
use super::post::Orders;
use crate::handle::Question;
use crate::{KeyId, KeyRing, KeysError};

/// The time between two orders, so that a faulty member cannot keep the disk busy.
const PAUSE: Duration = Duration::from_millis(5);

pub(crate) struct Service<X: Protocol<SocketPeer>> {
    /// The node ends when its handle is dropped, whether this exists or not.
    pub(crate) questions: WeakSender<Question<X>>,
    /// Where the keys are stored. Without it, that is a matter of the application.
    pub(crate) file: Option<PathBuf>,
}

impl<X: Protocol<SocketPeer>> Service<X> {
    /// Runs until the node has stopped.
    pub(crate) async fn run(self, mut orders: Orders) {
        while let Some((from, number, order)) = orders.recv().await {
            let Some(questions) = self.questions.upgrade() else { return };
            let Ok(answer) = self.carry_out(&questions, from, order).await else { return };
            let letter = Letter::Answer(number, answer);
            if questions.send(Question::Write(from, letter)).await.is_err() {
                return;
            }
            drop(questions);
            sleep(PAUSE).await;
        }
    }

    async fn carry_out(
        &self,
        questions: &Sender<Question<X>>,
        from: SocketPeer,
        order: Order,
    ) -> Result<Answer, KeysError> {
        let neighbors = Question::look(questions, |node| node.neighborhood.peers().to_vec());
        let (neighbors, ordered) = (neighbors.await?, order.clone());
        let (before, held, outdated) = Question::keys(questions, move |sealing| {
            let before = sealing.held().ring.ids();
            // The answer shows whether it was done.
            let _refused = match &ordered {
                Order::Show | Order::Send(_) => Ok(()),
                Order::Install(key) => sealing.install(key),
                Order::Activate(id) => sealing.activate(*id),
                Order::Retire(id) => sealing.retire(*id),
            };
            Ok((before, sealing.held().clone(), sealing.outdated(&neighbors)))
        })
        .await?;
        let accepted = held.ring.ids();
        if accepted != before {
            tracing::info!(by = %from.address(), active = %accepted[0], keys = ?accepted, "keys changed");
        }
        // A key that was given to this node alone stays here.
        if let Order::Send(id) = order
            && held.latest == Some(id)
            && let Some(key) = held.ring.key(id)
        {
            return Ok(Answer::Key(key.clone()));
        }
        let stored = match self.file.clone() {
            None => held.stored,
            Some(file) => {
                let store = move || store(&file, &order, &held.ring.into());
                // It fails only when the runtime ends.
                spawn_blocking(store).await.unwrap_or_default()
            }
        };
        Ok(Answer::Keys(MemberKeys { accepted, stored, latest: held.latest, outdated }))
    }
}

/// Does to the file what the order has done to the keys of the node. Returns the keys that are in the file then.
fn store(file: &Path, order: &Order, ring: &KeyRing) -> Vec<KeyId> {
    let path = file.display();
    let stored = match KeyRing::read(file) {
        Ok(stored) => stored,
        Err(error) => {
            let cause = error.source().map(|cause| format!(": {cause}")).unwrap_or_default();
            tracing::warn!("a restart would fail: {error}{cause}");
            return Vec::new();
        }
    };
    let mut wanted = stored.clone();
    // A key that is not in the file needs no retirement.
    let _unknown = match order {
        Order::Install(key) if ring.key(key.id()).is_some() => wanted.install(key),
        Order::Activate(id) if ring.ids().first() == Some(id) => {
            wanted.install(&ring.keys()[0]).and_then(|()| wanted.activate(*id))
        }
        Order::Retire(id) if ring.key(*id).is_none() => wanted.retire(*id),
        _ => Ok(()),
    };
    if wanted.ids() == stored.ids() {
        return stored.ids();
    }
    match wanted.write(file) {
        Ok(()) => wanted.ids(),
        Err(error) => {
            tracing::warn!(
                "cannot store the keys in {path}: {error}; a restart would undo their change"
            );
            stored.ids()
        }
    }
}

#[cfg(all(test, unix))]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::Key;

    #[test]
    fn a_file_follows_the_keys_of_the_node_and_keeps_others() -> std::io::Result<()> {
        let folder = tempfile::tempdir()?;
        let file = folder.path().join("group.key");
        let [old, next, added] = [1, 2, 3].map(|_| Key::generate());
        let ids = [&old, &next, &added].map(Key::id);
        // The last one was added by hand after the start.
        fs::write(&file, format!("{}\n{}\n", *old.to_text(), *added.to_text()))?;
        fs::set_permissions(&file, Permissions::from_mode(0o600))?;
        let mut ring = KeyRing::new(old);
        let refused = store(&file, &Order::Install(next.clone()), &ring);
        assert_eq!(refused, [ids[0], ids[2]]);
        ring.install(&next).expect("there is room");
        // The first order was not stored, such as on a full disk.
        assert_eq!(store(&file, &Order::Activate(ids[1]), &ring), [ids[0], ids[2]]);
        ring.activate(ids[1]).expect("it is installed");
        assert_eq!(store(&file, &Order::Activate(ids[1]), &ring), [ids[1], ids[0], ids[2]]);
        assert_eq!(store(&file, &Order::Retire(ids[0]), &ring), [ids[1], ids[0], ids[2]]);
        ring.retire(ids[0]).expect("it is not active");
        assert_eq!(store(&file, &Order::Retire(ids[0]), &ring), [ids[1], ids[2]]);
        assert_eq!(KeyRing::read(&file).expect("a ring").ids(), [ids[1], ids[2]]);
        fs::remove_file(&file)?;
        assert_eq!(store(&file, &Order::Show, &ring), []);
        Ok(())
    }
}

//! The keys of the cluster, for its operators. The node goes on while the members answer.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, Error, Result, anyhow, bail};
use rumormill::SocketPeer;
use rumormill::node::rotation::{Coordinator, MemberKeys, Survey};
use rumormill::node::sealing::KeyRefused;
use rumormill::node::{Handle, Key, KeyId, KeyRing, KeysError};
use rumormill::protocols::membership::{Member, State};
use tokio::sync::oneshot;

use super::super::news::named;
use super::super::proofs::complete_list;
use super::Talk;
use crate::command::member::Machine;
use crate::command::monitor::Unsent;
use crate::command::monitor::keys::{Keys, Rotation, Use};
use crate::command::monitor::request::Rotate;
use crate::command::output::file;

/// A member on the list.
struct Listed {
    peer: SocketPeer,
    name: String,
    state: State,
}

type Client<T> = oneshot::Sender<Result<T>>;

impl Talk {
    pub(super) async fn list_keys(
        &mut self,
        node: &Handle<Machine>,
        client: Client<Keys>,
    ) -> Result<()> {
        let (list, coordinator) = (self.list(node).await?, node.coordinator());
        tokio::spawn(async move {
            let listed = async { list_keys(&coordinator, list?).await };
            let _gone = client.send(listed.await);
        });
        Ok(())
    }

    pub(super) async fn rotate_keys(
        &mut self,
        node: &Handle<Machine>,
        rotate: Rotate,
        client: Client<Rotation>,
    ) -> Result<()> {
        let (list, coordinator) = (self.list(node).await?, node.coordinator());
        let key_file = self.key_file.clone();
        tokio::spawn(async move {
            let rotated =
                async { rotate_keys(&coordinator, list?, &rotate, key_file.as_deref()).await };
            let _gone = client.send(rotated.await);
        });
        Ok(())
    }

    /// The whole list, if the node has it.
    async fn list(&mut self, node: &Handle<Machine>) -> Result<Result<Vec<Listed>, Unsent>> {
        self.look(node).await?;
        let joins_others = self.has_contacts;
        let list = node.look(move |node| complete_list(node, joins_others).map(<[_]>::to_vec));
        let listed = |member: &Member<SocketPeer>| Listed {
            peer: member.peer,
            name: named(member.peer, self.observer.members()),
            state: member.state,
        };
        Ok(list.await?.map(|list| list.iter().map(listed).collect()))
    }
}

async fn list_keys(coordinator: &Coordinator<Machine>, list: Vec<Listed>) -> Result<Keys> {
    let members: Vec<_> = list.into_iter().filter(|member| member.state != State::Left).collect();
    let survey = coordinator.survey(&peers(&members)).await?;
    let mut uses = BTreeMap::<KeyId, Use>::new();
    let mut silent = Vec::new();
    for (member, (_, keys)) in members.iter().zip(survey.members()) {
        let Some(MemberKeys { accepted, stored, .. }) = keys else {
            silent.push(member.name.clone());
            continue;
        };
        let mut count = |keys: &[KeyId], count: fn(&mut Use) -> &mut usize| {
            for &key in keys {
                let unused = Use { key, active: 0, accepted: 0, stored: 0 };
                *count(uses.entry(key).or_insert(unused)) += 1;
            }
        };
        count(&accepted[..accepted.len().min(1)], |it| &mut it.active);
        count(accepted, |it| &mut it.accepted);
        count(stored, |it| &mut it.stored);
    }
    let mut keys: Vec<_> = uses.into_values().collect();
    keys.sort_by_key(|it| std::cmp::Reverse((it.active, it.accepted, it.stored)));
    let failed = members.iter().filter(|member| member.state == State::Failed);
    let failed = failed.map(|member| member.name.clone()).collect();
    Ok(Keys { members: members.len(), keys, silent, failed })
}

async fn rotate_keys(
    coordinator: &Coordinator<Machine>,
    list: Vec<Listed>,
    rotate: &Rotate,
    key_file: Option<&Path>,
) -> Result<Rotation> {
    let is_named = |member: &Listed| rotate.without.contains(&member.peer.address());
    if let Some(live) = list.iter().find(|member| is_named(member) && member.state.is_live()) {
        bail!(
            "{} has not failed or left; leave out only members that are gone for ever",
            live.name
        );
    }
    // One that has left may be restarting, and would have only the previous key.
    let is_left_out =
        |member: &Listed| is_named(member) || rotate.without_failed && !member.state.is_live();
    let (absent, members): (Vec<_>, Vec<_>) = list.into_iter().partition(is_left_out);
    let peers = peers(&members);
    let key = match (&rotate.key, rotate.to) {
        (Some(key), _) => {
            let ring: KeyRing = key.0.parse().context("cannot use the next key")?;
            coordinator.begin(ring.keys()[0].clone()).await?
        }
        (None, Some(key)) => key,
        (None, None) => match under_way(&coordinator.survey(&peers).await?)? {
            Some(key) => key,
            None if key_file.is_some_and(can_be_replaced) => {
                coordinator.begin(Key::generate()).await?
            }
            None => bail!(
                "it has no --key-file in which it can store the next key; create the key with `rumormill keygen \
                 next.key`, and run `rumormill keys rotate next.key`"
            ),
        },
    };
    let survey = coordinator.advance(&peers, key).await.map_err(|error| without_key(error, key))?;
    let last = survey.last(key);
    let waiting = members.iter().filter(|member| last.contains(&member.peer));
    let has_stored = |keys: &MemberKeys| keys.stored.first() == Some(&key);
    let mut answers = members.iter().zip(survey.members());
    let stored_by = answers.find(|(_, (_, keys))| keys.as_ref().is_some_and(has_stored));
    Ok(Rotation {
        key,
        members: members.len(),
        progress: survey.progress(key),
        waiting: waiting.map(|member| member.name.clone()).collect(),
        stored_by: stored_by.map(|(member, _)| member.name.clone()),
        absent: absent.into_iter().map(|member| member.name).collect(),
    })
}

/// Whether the node can store other keys in its file. Secrets of systemd and Kubernetes cannot be changed.
fn can_be_replaced(file: &Path) -> bool {
    file::check(file).is_ok()
}

/// Lets the node have these keys. Returns whether it had others.
pub(super) async fn replace_keys(node: &Handle<Machine>, keys: KeyRing) -> Result<bool> {
    let differs = node.key_ring().await?.ids() != keys.ids();
    if differs {
        node.replace_keys(keys).await?;
    }
    Ok(differs)
}

/// The key to which the members change already.
fn under_way(survey: &Survey) -> Result<Option<KeyId>> {
    survey.under_way().map_err(|error| anyhow!("{error}; choose it with --to"))
}

fn without_key(error: KeysError, key: KeyId) -> Error {
    match error {
        KeysError::Refused(KeyRefused::Unknown { .. }) => anyhow!(
            "it does not have the key {key}; run the command beside a member that has it, or name the file with this key"
        ),
        error => error.into(),
    }
}

fn peers(members: &[Listed]) -> Vec<SocketPeer> {
    members.iter().map(|member| member.peer).collect()
}

//! Data directories that other programs, or the disk, change.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rumormill_tokio::cluster::map::{StoreError, WriteError, read_data_dir};
use rumormill_tokio::cluster::{Cluster, JoinError, MemoryNetwork, Outcome};
use tempfile::{TempDir, tempdir};
use tokio::task::{spawn_blocking, yield_now};

use crate::map::contents;
use crate::support::{Result, node, until};

/// The byte of redb's header whose lowest bit selects the commit.
const FLAGS: usize = 9;

/// A node with a data directory.
struct Durable {
    node: Cluster,
    network: MemoryNetwork,
    file: PathBuf,
    /// A copy of the file from before the first write.
    backup: Vec<u8>,
    _root: TempDir,
}

impl Durable {
    async fn new() -> Result<Self> {
        Self::within(tempdir()?).await
    }

    async fn within(root: TempDir) -> Result<Self> {
        let network = MemoryNetwork::new(1);
        let file = root.path().join("data/map.redb");
        let node = node(&network).data_dir(root.path().join("data")).join().await?;
        let mut durable = Self { node, network, file, backup: Vec::new(), _root: root };
        durable.store("gone").await?;
        let _ = durable.node.map().delete("gone").stored().at_least(1).await?;
        durable.backup = fs::read(&durable.file)?;
        durable.store("early").await?;
        Ok(durable)
    }

    fn directory(&self) -> &Path {
        self.file.parent().expect("a directory")
    }

    async fn store(&self, key: &str) -> Result {
        let outcome = self.node.map().put(key, "value").stored().at_least(1).await?;
        assert!(matches!(outcome, Outcome::Met(_)), "{outcome:?}");
        Ok(())
    }

    /// The contents of the files that were set aside.
    fn found(&self) -> Vec<Vec<u8>> {
        let path = |number| self.directory().join(format!("map.redb.found-{number}"));
        (1..).map_while(|number| fs::read(path(number)).ok()).collect()
    }

    /// Whether a node that starts with this file has the same map.
    async fn is_in(&self, file: &[u8]) -> Result<bool> {
        let (restarted, _directory) = start_with(file).await?;
        let state = |node: &Cluster| (contents(&node.map()), node.map().status().tombstones);
        restarted.clone().abort().await;
        Ok(state(&restarted) == state(&self.node))
    }

    async fn survives_a_crash(&self) -> Result<bool> {
        self.is_in(&fs::read(&self.file)?).await
    }
}

async fn start_with(file: &[u8]) -> Result<(Cluster, TempDir)> {
    let directory = tempdir()?;
    fs::write(directory.path().join("map.redb"), file)?;
    Ok((node(&MemoryNetwork::new(2)).data_dir(directory.path()).start().await?, directory))
}

fn in_place(file: &Path) -> io::Result<File> {
    File::options().write(true).open(file)
}

type Mishap = fn(&Durable) -> io::Result<()>;

const MISHAPS: [(&str, Mishap); 9] = [
    ("copied over", |it| fs::write(&it.file, &it.backup)),
    ("copied into", |it| in_place(&it.file)?.write_all_at(&it.backup[..4096], 0)),
    ("foreign", |it| fs::write(&it.file, "a letter")),
    ("emptied", |it| in_place(&it.file)?.set_len(0)),
    ("truncated", |it| in_place(&it.file)?.set_len(8192)),
    ("renamed over", |it| {
        fs::write(it.file.with_extension("copy"), &it.backup)?;
        fs::rename(it.file.with_extension("copy"), &it.file)
    }),
    ("pages overwritten", |it| {
        let (file, length) = (in_place(&it.file)?, it.file.metadata()?.len());
        file.write_all_at(&vec![0; length as usize - 4096], 4096)?;
        // The system's clock may not have ticked since the commit.
        file.set_modified(SystemTime::UNIX_EPOCH)
    }),
    ("removed", |it| fs::remove_file(&it.file)),
    ("directory removed", |it| fs::remove_dir_all(it.directory())),
];

#[tokio::test(start_paused = true)]
async fn a_lost_file_is_written_anew_before_a_write_counts_as_stored() -> Result {
    for (name, mishap) in MISHAPS {
        let durable = Durable::new().await?;
        mishap(&durable)?;
        let left = Vec::from_iter(fs::read(&durable.file));
        for key in ["first", "second"] {
            durable.store(key).await?;
            assert!(durable.survives_a_crash().await?, "{name}");
        }
        assert!(durable.found() == left, "{name}");
        let second = node(&durable.network).data_dir(durable.directory()).start().await;
        assert!(matches!(second, Err(JoinError::Store(StoreError::InUse(_)))), "{name}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_node_without_writes_notices_the_loss_while_it_runs_and_when_it_stops() -> Result {
    let durable = Durable::new().await?;
    fs::remove_file(&durable.file)?;
    until(|| durable.file.exists()).await;
    assert!(durable.survives_a_crash().await?);

    fs::write(&durable.file, &durable.backup)?;
    durable.node.clone().leave().await?;
    assert!(durable.survives_a_crash().await?);
    assert!(durable.found() == [durable.backup.clone()]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_new_file_has_the_members_and_the_hidden_entries_and_is_private() -> Result {
    let (directory, old) = (tempdir()?, include_bytes!("format-1.redb"));
    let file = directory.path().join("map.redb");
    fs::write(&file, old)?;
    fs::set_permissions(&file, PermissionsExt::from_mode(0o640))?;
    let first = node(&MemoryNetwork::new(3)).data_dir(directory.path()).start().await?;
    fs::remove_file(&file)?;
    first.clone().abort().await;

    assert_eq!(file.metadata()?.mode() & 0o777, 0o600);
    let (second, _directory) = start_with(&fs::read(&file)?).await?;
    let status = second.map().status();
    assert_eq!((status.keys, status.hidden, status.tombstones), (2, 1, 2));
    assert!(
        matches!(&second.diagnostics().absent_members()[..], [member] if member.name() == "n1")
    );
    Ok(())
}

/// The copies meet commits in progress, and the map changes while a file is written.
#[tokio::test(start_paused = true)]
async fn copies_over_the_file_of_a_busy_node_lose_no_write() -> Result {
    let (durable, mut keys) = (Durable::new().await?, (0..).map(|it| format!("key-{}", it % 500)));
    for round in 1..=10 {
        let (file, backup) = (durable.file.clone(), durable.backup.clone());
        let copying = spawn_blocking(move || fs::write(file, backup));
        let aside = durable.directory().join(format!("map.redb.found-{round}"));
        for key in keys.by_ref().take(1_000_000).take_while(|_| !aside.exists()) {
            durable.node.map().put(key, round.to_string()).await?;
            yield_now().await;
        }
        copying.await??;
        durable.store("last").await?;
        assert!(aside.exists() && durable.survives_a_crash().await?, "{round}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_file_that_is_touched_or_loses_its_lock_file_stays() -> Result {
    let durable = Durable::new().await?;
    let (file, lock) = (in_place(&durable.file)?, durable.directory().join("lock"));
    file.set_modified(SystemTime::UNIX_EPOCH)?;
    fs::remove_file(&lock)?;
    let second = node(&durable.network).data_dir(durable.directory()).start().await;
    assert!(matches!(second, Err(JoinError::Store(StoreError::InUse(_)))));
    durable.store("later").await?;
    assert!(durable.survives_a_crash().await? && durable.found().is_empty());
    assert_eq!(durable.file.metadata()?.ino(), file.metadata()?.ino());
    assert!(File::open(lock)?.try_lock().is_err());
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_directory_that_another_node_has_taken_is_left_to_it() -> Result {
    let (durable, other) = (Durable::new().await?, Durable::new().await?);
    fs::remove_dir_all(durable.directory())?;
    symlink(other.directory(), durable.directory())?;
    let map = durable.node.map();
    assert!(matches!(map.put("a", "1").stored().at_least(1).await?, Outcome::Open(_)));
    let refused = map.put("b", "2").await;
    assert!(matches!(refused, Err(WriteError::Store(why)) if why.contains("another node")));
    assert!(other.survives_a_crash().await? && other.found().is_empty());

    other.node.clone().leave().await?;
    until(|| map.status().store_error.is_none()).await;
    assert!(durable.survives_a_crash().await? && other.is_in(&durable.found()[0]).await?);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn nothing_counts_as_stored_until_the_file_can_be_written_anew() -> Result {
    let durable = Durable::new().await?;
    let (map, obstacle) = (durable.node.map(), durable.file.with_extension("new"));
    fs::create_dir(&obstacle)?;
    fs::write(&durable.file, &durable.backup)?;
    assert!(matches!(map.put("a", "1").stored().at_least(1).await?, Outcome::Open(_)));
    let refused = map.put("b", "2").await;
    assert!(matches!(refused, Err(WriteError::Store(why)) if why.contains("was overwritten")));
    assert!(fs::read(&durable.file)? == durable.backup);

    fs::remove_dir(obstacle)?;
    until(|| map.status().store_error.is_none()).await;
    assert!(durable.survives_a_crash().await?);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_loss_that_cannot_be_repaired_is_in_the_status_without_a_write() -> Result {
    for stops in [false, true] {
        let durable = Durable::new().await?;
        let (map, obstacle) = (durable.node.map(), durable.file.with_extension("new"));
        fs::create_dir(&obstacle)?;
        fs::remove_file(&durable.file)?;
        match stops {
            true => durable.node.clone().abort().await,
            false => until(|| map.status().store_error.is_some()).await,
        }
        assert!(map.status().store_error.is_some_and(|why| why.contains("was removed")));
        if !stops {
            fs::remove_dir(obstacle)?;
            until(|| map.status().store_error.is_none()).await;
            assert!(durable.survives_a_crash().await?);
        }
    }
    Ok(())
}

impl Durable {
    /// A node whose file is reached through two relative links, which lead nowhere at the start. Returns the target, too.
    async fn linked() -> Result<(Self, PathBuf)> {
        let root = tempdir()?;
        let path = |name| root.path().join(name);
        fs::create_dir(path("data"))?;
        fs::create_dir(path("volume"))?;
        symlink("../current", path("data/map.redb"))?;
        symlink("volume/a.redb", path("current"))?;
        let target = path("volume/a.redb");
        Ok((Self::within(root).await?, target))
    }
}

#[tokio::test(start_paused = true)]
async fn a_linked_file_is_written_anew_at_its_target() -> Result {
    let (durable, target) = Durable::linked().await?;
    assert!(durable.is_in(&fs::read(&target)?).await?);
    fs::write(&target, &durable.backup)?;
    durable.store("overwritten").await?;
    assert!(durable.is_in(&fs::read(&target)?).await?);
    assert!(fs::read(target.with_extension("redb.found-1"))? == durable.backup);

    fs::remove_file(&target)?;
    fs::remove_file(durable.directory().join("lock"))?;
    durable.store("removed").await?;
    assert!(durable.is_in(&fs::read(&target)?).await?);
    assert_eq!(durable.file.read_link()?, Path::new("../current"));
    assert_eq!(fs::read_dir(durable.directory())?.count(), 2, "the link and the lock");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_link_that_has_changed_is_not_followed() -> Result {
    let (durable, target) = Durable::linked().await?;
    let backup = target.with_file_name("backup");
    fs::write(&backup, &durable.backup)?;
    fs::remove_file(&durable.file)?;
    symlink(&backup, &durable.file)?;
    durable.store("later").await?;
    assert!(!durable.file.is_symlink() && durable.survives_a_crash().await?);
    assert!(fs::read(backup)? == durable.backup);
    Ok(())
}

fn flipped(file: &[u8], bit: usize) -> Vec<u8> {
    let mut file = file.to_vec();
    file[bit / 8] ^= 1 << (bit % 8);
    file
}

/// Four consecutive commits cover all values of the two lowest bits of the transaction number.
#[tokio::test(start_paused = true)]
async fn a_flipped_bit_in_the_header_selects_no_older_commit() -> Result {
    let durable = Durable::new().await?;
    for round in 0..5 {
        match round {
            4 => drop(durable.node.clone().leave().await?),
            _ => durable.store(&format!("key-{round}")).await?,
        }
        let (file, mut refused) = (fs::read(&durable.file)?, 0);
        for bit in 0..4 {
            assert!(durable.is_in(&flipped(&file, 8 * FLAGS + bit)).await?, "{round}, {bit}");
            for number_of_commit in [168, 296] {
                match durable.is_in(&flipped(&file, 8 * number_of_commit + bit)).await {
                    Ok(is_whole) => assert!(is_whole, "{round}, {bit} of {number_of_commit}"),
                    Err(error) => refused += usize::from(error.to_string().contains("is damaged")),
                }
            }
        }
        assert_eq!(refused, 4, "those in the primary slot");
    }
    Ok(())
}

/// The header has the new commit, but not yet as the primary one, and the pages are missing.
#[tokio::test(start_paused = true)]
async fn a_commit_that_a_power_failure_has_interrupted_is_no_damage() -> Result {
    let durable = Durable::new().await?;
    let (mut file, expected) = (fs::read(&durable.file)?, contents(&durable.node.map()));
    durable.store("interrupted").await?;
    let slots = 64..320;
    file[slots.clone()].copy_from_slice(&fs::read(&durable.file)?[slots]);
    assert_eq!(contents(&start_with(&file).await?.0.map()), expected);
    Ok(())
}

/// The keys that are read from a backup of this file. Reading must not change the file.
fn keys_of_backup(file: &[u8]) -> Result<Vec<String>> {
    let directory = tempdir()?;
    let path = directory.path().join("map.redb");
    fs::write(&path, file)?;
    let read = read_data_dir(&directory);
    assert!(fs::read(&path)? == file && fs::read_dir(&directory)?.count() == 1);
    Ok(read?.items().map(|item| item.key().into()).collect())
}

#[tokio::test(start_paused = true)]
async fn a_backup_is_read_without_a_change_however_its_node_has_stopped() -> Result {
    let durable = Durable::new().await?;
    let mut interrupted = fs::read(&durable.file)?;
    durable.store("late").await?;
    let crashed = fs::read(&durable.file)?;
    interrupted[64..320].copy_from_slice(&crashed[64..320]);
    assert_eq!(keys_of_backup(&interrupted)?, ["early"]);

    assert!(matches!(read_data_dir(durable.directory()), Err(StoreError::InUse(_))));
    durable.node.leave().await?;
    for file in [&crashed, &flipped(&crashed, 8 * FLAGS), &fs::read(&durable.file)?] {
        assert_eq!(keys_of_backup(file)?, ["early", "late"]);
    }

    let mut altered = crashed.clone();
    for (at, _) in crashed.windows(5).enumerate().filter(|(_, bytes)| bytes == b"value") {
        altered[at] = b'V';
    }
    for file in [&[], &crashed[..100], &crashed[..8192], &altered[..]] {
        let error = keys_of_backup(file).expect_err("damage").to_string();
        assert!(error.contains("is damaged"), "{error}");
    }
    Ok(())
}

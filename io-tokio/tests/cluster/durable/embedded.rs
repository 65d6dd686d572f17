//! An `Endpoint` on a disk that is slow, fails, and discards what was not synced.

use std::collections::BTreeMap;
use std::time::Duration;

use proptest::prelude::*;
use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use rumormill_contract::{CallId, Epoch, SocketPeer};
use rumormill_core::cluster::endpoint::adapter::Adapter;
use rumormill_core::cluster::hosting::{ProtocolCommit, ProtocolError, RecoveryError};
use rumormill_core::cluster::network::Network;
use rumormill_core::cluster::{Endpoint, EndpointBuilder, NotReady, Output, StartError};

use super::ledger::{Ledger, Op};
use crate::support::secs;

const MS: Duration = Duration::from_millis(1);

const NODE: usize = 0;
const WITNESS: usize = 1;

type Disk = BTreeMap<String, Vec<u8>>;

fn start(node: EndpointBuilder, port: u16, now: Duration) -> Result<Endpoint, StartError> {
    let id = SocketPeer::new(([192, 0, 2, 1], port).into(), Epoch(1 + now.as_millis() as u64));
    node.seeds([([192, 0, 2, 1], 1).into()]).start(id, &[port as u8; 32], now)
}

fn recover<const FORMAT: u32>(disk: Disk, now: Duration) -> Result<Endpoint, StartError> {
    let node = Endpoint::builder().durable_protocol("ledger", 1, Ledger::<FORMAT>::default());
    start(node.protocol_storage(disk), 2, now)
}

struct World {
    network: Network,
    disk: Disk,
    unsynced: Option<ProtocolCommit>,
    /// The greatest total that the node has revealed in an answer, in a notice and in a message.
    revealed: [u64; 3],
    answers: u64,
}

impl World {
    fn new() -> Self {
        let (disk, unsynced, revealed, answers) = Default::default();
        let mut network = Network::new(0);
        let witness = Endpoint::builder().protocol("ledger", 1, Ledger::<0>::default());
        let witness = start(witness, 1, network.now).expect("valid settings");
        let node = recover::<1>(Disk::new(), network.now).expect("an empty disk");
        network.endpoints = vec![node, witness];
        let mut world = Self { network, disk, unsynced, revealed, answers };
        world.settle();
        world
    }

    fn settle(&mut self) {
        for _ in 0..1000 {
            self.pass(10 * MS);
            self.sync(Ok(()));
            let node = &self.network.endpoints[NODE];
            if node.are_protocols_established() && node.readiness().is_ok() {
                return;
            }
        }
        panic!("the node is not ready");
    }

    fn pass(&mut self, time: Duration) {
        let Self { network, revealed: [answered, notified, heard], .. } = self;
        network.now += time;
        network.endpoints.iter_mut().for_each(|it| it.handle_timeout(network.now));
        let node = &mut network.endpoints[NODE];
        while let Some(output) = node.poll(network.now) {
            match output {
                Output::ProtocolCommit(commit) => assert!(self.unsynced.replace(commit).is_none()),
                Output::Answer(_, call) => {
                    if let Ok(total) =
                        node.take_answer::<Ledger>("ledger", call).expect("it has ended")
                    {
                        (*answered, self.answers) = (total, self.answers + 1);
                    }
                }
                Output::Notices(_) => {
                    while let Ok(Some((_, total))) = node.poll_notice::<Ledger>("ledger") {
                        *notified = total;
                    }
                }
                _ => {}
            }
        }
        network.transmit(NODE, |_| true);
        network.transmit(WITNESS, |_| true);
        let witness = &network.endpoints[WITNESS];
        *heard = witness.protocol::<Ledger<0>>("ledger").expect("it is hosted").heard;
    }

    fn call(&mut self, op: Op) -> Result<CallId, ProtocolError> {
        self.network.endpoints[NODE].protocol_call::<Ledger>(
            self.network.now,
            "ledger",
            &op,
            secs(60),
        )
    }

    /// Writes the pending commit to the disk, and reports `result` to the node, even if that is an
    /// error.
    fn sync(&mut self, result: Result<(), String>) {
        if let Some(commit) = self.unsynced.take() {
            self.disk.extend(commit.records);
            self.network.endpoints[NODE].protocol_commit_finished(self.network.now, result);
        }
    }

    fn total(&self) -> u64 {
        self.network.endpoints[NODE].protocol::<Ledger>("ledger").expect("it is hosted").total
    }
}

/// Returns how many power failures have lost a change, and for each kind of output how many have
/// lost a change that it had revealed. With `lies`, the disk acknowledges commits that it discards.
fn power_failures(lies: bool) -> (u32, [u32; 3]) {
    let (mut losses, mut broken) = (0, [0; 3]);
    for seed in 0..200 {
        let (mut world, mut random) = (World::new(), Xoshiro256PlusPlus::seed_from_u64(seed));
        for _ in 0..40 {
            let op = Op::Add(random.random_range(0..2));
            match random.random_range(0..20) {
                0..4 => drop(world.call(op)),
                4..8 => drop(world.network.endpoints[NODE].protocol_request::<Ledger>(
                    world.network.now,
                    "ledger",
                    &(None, op),
                )),
                8..11 => world.sync(Ok(())),
                11..13 if world.unsynced.take().is_some() => {
                    let result = if lies { Ok(()) } else { Err("it is full".into()) };
                    world.network.endpoints[NODE]
                        .protocol_commit_finished(world.network.now, result);
                }
                _ => world.pass(300 * MS),
            }
        }
        let before = world.total();
        world.network.endpoints[NODE] =
            recover::<1>(world.disk.clone(), world.network.now).expect("its own records");
        losses += u32::from(world.total() < before);
        for (count, revealed) in broken.iter_mut().zip(world.revealed) {
            *count += u32::from(world.total() < revealed);
        }
    }
    (losses, broken)
}

#[test]
fn a_power_failure_loses_nothing_that_was_revealed() {
    let (losses, broken) = power_failures(false);
    assert!(losses > 50 && broken == [0; 3], "{losses}, {broken:?}");
}

#[test]
fn a_disk_that_lies_is_caught_by_each_kind_of_output() {
    assert!(!power_failures(true).1.contains(&0));
}

#[test]
fn a_failed_commit_that_has_reached_the_disk_is_overwritten() {
    let mut world = World::new();
    let before = world.disk.clone();
    for length in [5, 0] {
        world.call(Op::Pad(length)).expect("capacity");
        world.pass(MS);
    }
    world.sync(Err("no reply".into()));
    assert_ne!(world.disk, before);
    world.settle();
    world.pass(MS);
    assert_eq!((world.answers, world.disk), (2, before));
}

#[test]
fn calls_that_leave_a_large_state_unchanged_need_no_commit_and_little_quota() {
    let mut world = World::new();
    world.call(Op::Pad(1_000_000)).expect("capacity");
    world.settle();
    for _ in 0..1000 {
        world.call(Op::Add(0)).expect("the quota suffices for 2,000 calls a second");
        world.pass(MS / 2);
    }
    assert!(world.unsynced.is_none() && world.answers == 1001, "{}", world.answers);
}

#[test]
fn a_disk_that_hangs_holds_a_bounded_output_and_clears_readiness() {
    let (mut world, mut accepted) = (World::new(), 0);
    for _ in 0..120 {
        accepted += (0..100).filter(|_| world.call(Op::Add(1)).is_ok()).count() as u64;
        world.pass(100 * MS);
    }
    assert!((1000..4000).contains(&accepted) && world.revealed == [0; 3], "{accepted}");
    assert_eq!(world.network.endpoints[NODE].readiness(), Err(NotReady::StoreFailed));
    (0..50).for_each(|_| world.settle());
    assert_eq!((world.answers, world.revealed), (accepted, [accepted, 0, accepted]));
}

#[test]
fn a_node_that_leaves_waits_for_its_disk() {
    let mut world = World::new();
    world.call(Op::Add(7)).expect("capacity");
    world.network.endpoints[NODE].leave_within(world.network.now, secs(60));
    (0..30).for_each(|_| world.pass(100 * MS));
    world.sync(Ok(()));
    (0..30).for_each(|_| world.pass(100 * MS));
    assert_eq!((world.revealed, world.network.endpoints[NODE].poll_timeout()), ([7, 0, 7], None));
}

proptest! {
    #[test]
    fn a_record_is_read_whole_or_refused(record in prop::collection::vec(0..4_u8, 0..5)) {
        let expected = match record[..] {
            [1, total, length, ref text @ ..] if text.len() == usize::from(length) => Ok(100 * u64::from(total)),
            [2, total, length, ref text @ ..] if text.len() == usize::from(length) => Ok(total.into()),
            [format @ (0 | 1), ..] => Err(RecoveryError::NoMigration(format.into())),
            [3, ..] => Err(RecoveryError::LaterFormat(3)),
            _ => Err(RecoveryError::Undecodable),
        };
        let node = recover::<2>([("ledger".into(), record)].into(), Duration::ZERO);
        let total = node.map(|it| it.protocol::<Ledger<2>>("ledger").expect("it is hosted").total);
        prop_assert_eq!(total, expected.map_err(|it| ProtocolError::Recovery("ledger".into(), it).into()));
    }
}

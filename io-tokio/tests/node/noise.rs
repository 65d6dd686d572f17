//! The Noise key exchange, with real cryptography.

use std::collections::BTreeSet;

use rumormill_protocols::driver::session::ForwardSecrecy::{self, Off, Prefer, Require};
use rumormill_protocols::driver::{DriverConfig, Mismatch};

use crate::driver_pair::{Host, base_config, peer};
use crate::support::ring;

const SEALED: u8 = 0;
const INITIATION: u8 = 7;
const RESPONSE: u8 = 8;

/// The kinds of the datagrams up to the first frame.
const WITH_NOISE: [u8; 5] = [1, 2, INITIATION, RESPONSE, SEALED];
const WITHOUT_NOISE: [u8; 4] = [1, 2, 3, SEALED];

fn config(setting: ForwardSecrecy) -> DriverConfig {
    let mut config = base_config();
    (config.keys, config.forward_secrecy) = (Some(ring(1)), setting);
    config
}

fn pair() -> [Host; 2] {
    [0, 1].map(|host| Host::new(host, &config(Prefer)))
}

/// The first host sends a word. Returns all datagrams, each of which `meddle` sees before its receiver does.
fn talk(hosts: &mut [Host; 2], mut meddle: impl FnMut(&mut Host, &[u8])) -> Vec<Vec<u8>> {
    hosts[0].say(b"word");
    let mut all = Vec::new();
    for from in [0, 1].repeat(4) {
        for datagram in hosts[from].sent() {
            meddle(&mut hosts[1 - from], &datagram);
            hosts[1 - from].receive(&datagram);
            all.push(datagram);
        }
    }
    all
}

fn transcript(hosts: &mut [Host; 2]) -> Vec<Vec<u8>> {
    talk(hosts, |_, _| {})
}

fn kinds(datagrams: &[Vec<u8>]) -> Vec<u8> {
    datagrams.iter().map(|datagram| datagram[3]).collect()
}

fn pass(hosts: &mut [Host; 2], minutes: u64) {
    hosts.iter_mut().for_each(|host| host.sleep(minutes));
}

#[test]
fn noise_is_used_if_both_offer_it_and_a_refusal_is_reported_by_both() {
    let all = [Off, Prefer, Require];
    for settings in all.into_iter().flat_map(|ours| all.map(|theirs| [ours, theirs])) {
        let mut hosts = [0, 1].map(|host| Host::new(host, &config(settings[host])));
        let datagrams = transcript(&mut hosts);
        assert!(datagrams.iter().all(|it| it[3] == SEALED || it.len() == 72), "no amplification");
        if settings.contains(&Off) && settings.contains(&Require) {
            assert_eq!(kinds(&datagrams), [1, 5]);
            for (index, host) in hosts.iter_mut().enumerate() {
                let expected = Mismatch::ForwardSecrecy { ours: settings[index] == Require };
                assert_eq!(
                    host.driver.poll_mismatch(),
                    Some((peer(1 - index).address(), expected))
                );
            }
        } else {
            let expected = if settings.contains(&Off) { &WITHOUT_NOISE[..] } else { &WITH_NOISE };
            assert_eq!(kinds(&datagrams), expected);
            assert_eq!(hosts[1].heard(), [b"word"]);
        }
    }
}

#[test]
fn a_datagram_with_any_bit_changed_has_no_effect() {
    let meddled = talk(&mut pair(), |receiver, datagram| {
        for bit in (0..8 * datagram.len()).filter(|_| datagram[3] != SEALED) {
            let mut changed = datagram.to_vec();
            changed[bit / 8] ^= 1 << (bit % 8);
            receiver.receive(&changed);
            assert!(receiver.driver.last_dropped().is_some(), "bit {bit} of {datagram:?}");
            assert!(receiver.sent().concat().len() < changed.len());
        }
    });
    assert_eq!(meddled, transcript(&mut pair()));
}

#[test]
fn a_replayed_initiation_gets_the_same_response_until_the_session_is_over() {
    let mut hosts = pair();
    let first = transcript(&mut hosts);
    hosts[1].receive(&first[2]);
    assert_eq!(hosts[1].sent(), &first[3..4]);
    pass(&mut hosts, 320);
    hosts[1].receive(&first[2]);
    assert_eq!(
        (hosts[1].sent().len(), hosts[1].driver.counters().incoming.refused.replayed),
        (0, 1)
    );
}

#[test]
fn ephemeral_keys_are_new_each_time_and_do_not_depend_on_the_rng_seed() {
    let keys = |rng_seed| {
        let mut config = config(Prefer);
        config.rng_seed = rng_seed;
        let (mut hosts, mut keys) = ([0, 1].map(|host| Host::new(host, &config)), BTreeSet::new());
        for _ in 0..3 {
            let datagrams = transcript(&mut hosts);
            assert_eq!(kinds(&datagrams), WITH_NOISE);
            keys.extend([datagrams[2][24..56].to_vec(), datagrams[3][8..40].to_vec()]);
            pass(&mut hosts, 300);
        }
        keys
    };
    assert_eq!((keys(1).len(), keys(1)), (6, keys(2)));
}

#[test]
fn a_session_in_use_is_renewed_every_four_hours_and_no_frame_is_lost_or_waits() {
    let mut hosts = pair();
    transcript(&mut hosts);
    let mut renewals = Vec::new();
    for hour in 1..=13 {
        pass(&mut hosts, 60);
        let kinds = kinds(&transcript(&mut hosts));
        assert!(kinds.iter().take(2).any(|kind| *kind == SEALED));
        renewals.extend(kinds.contains(&RESPONSE).then_some(hour));
        hosts[1].say(b"reply");
        let [a, b] = &mut hosts;
        assert_eq!(a.settle(b).len(), 1);
    }
    assert_eq!((renewals, hosts.map(|mut host| host.heard().len())), (vec![4, 8, 12], [13, 14]));
}

#[test]
fn an_idle_session_is_dropped_after_its_lifetime() {
    for (minutes, heard) in [(319, 2), (320, 1)] {
        let mut hosts = pair();
        transcript(&mut hosts);
        hosts[0].say(b"delayed");
        let delayed = hosts[0].sent().remove(0);
        pass(&mut hosts, minutes);
        hosts[1].receive(&delayed);
        assert_eq!(hosts[1].heard().len(), heard);
    }
}

#[test]
fn a_session_that_has_expired_in_a_pause_is_not_used_before_the_next_timeout() {
    for (minutes, accepted) in [(300, 1), (360, 0), (100_000, 0)] {
        let mut hosts = pair();
        transcript(&mut hosts);
        pass(&mut hosts, 1);
        hosts[0].say(b"delayed");
        let delayed = hosts[0].sent().remove(0);
        hosts.iter_mut().for_each(|host| host.pause(minutes));
        hosts[1].receive(&delayed);
        assert_eq!(hosts[1].heard().len(), 1 + accepted);
        hosts[1].sent();
        assert_eq!(kinds(&transcript(&mut hosts)), WITH_NOISE);
        assert_eq!(hosts[1].heard(), [b"word"]);
    }
}

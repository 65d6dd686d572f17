//! Seeds and failed members are tried again and again, with backoff.

use rumormill_protocols::protocols::membership::{Kind, Notice, Record, Request, State};

use super::node::{fail, healthy_period, news, node, requests};
use super::small;
use crate::common::{notices, sent, sorted};

/// The periods in which an attempt is made. The pauses double, up to five periods.
const TRIES: [u32; 6] = [1, 2, 4, 8, 13, 18];

#[test]
fn a_silent_seed_is_tried_less_and_less_often_and_reported_once() {
    let mut machine = node(0, &[5], small());
    let (mut tried, mut reported) = (Vec::new(), Vec::new());
    for period in 1..=20 {
        let effects = healthy_period(&mut machine);
        tried.extend(requests(&effects).iter().map(|_| period));
        reported.extend(notices(&effects).into_iter().map(|notice| (period, notice)));
    }
    assert_eq!((tried, reported), (TRIES.into(), vec![(8, Notice::SilentContact(5))]));
}

#[test]
fn a_node_tries_all_seeds_while_it_joins_and_later_one_in_a_period() {
    let mut machine = node(0, &[5, 6], small());
    assert_eq!(sorted(requests(&healthy_period(&mut machine))), [(5, 0), (6, 0)]);
    let mut machine = node(1, &[], small());
    machine.ask(Request::Contacts(vec![0, 1, 5, 6]));
    let tried = [(); 10].map(|()| requests(&healthy_period(&mut machine)));
    assert!(tried.iter().all(|tried| tried.len() <= 1));
    let mut tried = sorted(tried.concat());
    tried.dedup();
    assert_eq!(tried, [(5, 0), (6, 0)], "neither itself nor a member");
}

#[test]
fn a_node_that_is_its_only_seed_founds_a_cluster() {
    let mut machine = node(0, &[0], small());
    assert!(machine.node.protocol.is_complete());
    assert_eq!(sent(&healthy_period(&mut machine)), []);
}

#[test]
fn a_failed_member_is_told_less_and_less_often_and_one_that_left_never() {
    let mut machine = node(3, &[], small());
    (0..10).for_each(|_| drop(healthy_period(&mut machine)));
    let failure = Record::new(2, 1, State::Failed);
    fail(&mut machine, 2);
    machine.receive(1, news([Record::new(3, 1, State::Left)]));
    let mut told = Vec::new();
    for period in 1..=30 {
        for (to, message) in sent(&healthy_period(&mut machine)) {
            if message.kind == Kind::News {
                assert_eq!((to, message.records), (vec![2], vec![failure.clone()]));
                told.push(period);
            }
        }
    }
    assert_eq!(told, TRIES, "it is forgotten after 20 periods");
}

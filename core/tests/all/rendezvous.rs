//! Single steps of the rendezvous.

use rumormill_contract::{Effect, Event, Ticks};
use rumormill_protocols::protocols::rendezvous::{Message, Notice, Rendezvous, Request, Timer};

use crate::common::{Machine, notices, sent, source};

type Tested = Machine<u32, Rendezvous<u32>>;

/// Node 0, with capacity for one neighbour.
fn started(neighbor: Option<u32>, contacts: &[u32]) -> Tested {
    let protocol = Rendezvous::new(Ticks(10), contacts.iter().copied());
    let mut machine = Machine::with_capacity(0, neighbor, 1, protocol);
    machine.start();
    machine
}

fn pass_periods(machine: &mut Tested, periods: u32) -> Vec<Effect<'static, u32, Rendezvous<u32>>> {
    let mut random = source(1);
    (0..periods).flat_map(|_| machine.act(Event::Timer(Timer::Period), &mut random)).collect()
}

/// Each range is five standard deviations wide on both sides: a false alarm has a probability below 1e-5.
#[test]
fn calls_go_on_for_ever_and_are_rarer_in_a_larger_group() {
    let mut machine = started(Some(1), &[9]);
    for (size, pause) in [(5, 4), (800, 100), (5, 4)] {
        assert_eq!(notices(&machine.ask(Request::Size(size))), [Notice::Size(size)]);
        let calls = sent(&pass_periods(&mut machine, 400 * pause)).len();
        assert!((300..=505).contains(&calls), "{calls} among {size}");
    }
}

#[test]
fn only_a_contact_that_never_answers_is_reported_and_only_once() {
    let mut machine = started(Some(1), &[0, 1, 8, 8, 9]);
    machine.receive(8, Message::Answer);
    let effects = pass_periods(&mut machine, 100);
    assert_eq!(notices(&effects), [Notice::Silent(9)]);
    assert!(sent(&effects).iter().all(|(to, _)| to[0] >= 8), "neither itself nor a neighbour");
}

#[test]
fn one_caller_in_a_period_replaces_a_neighbour() {
    let mut machine = started(Some(1), &[]);
    for (caller, neighbor) in [(0, 1), (1, 1), (2, 2), (3, 2)] {
        let effects = machine.receive(caller, Message::Call);
        assert_eq!(sent(&effects), [(vec![caller], Message::Answer)]);
        assert_eq!(machine.neighbors(), [neighbor]);
    }
    machine.act(Event::Timer(Timer::Rested), &mut source(1));
    machine.receive(3, Message::Call);
    assert_eq!(machine.neighbors(), [3]);
}

#[test]
fn only_a_lone_process_adds_a_contact_that_answers() {
    let mut machine = started(None, &[7]);
    let effects = machine.ask(Request::Contacts(vec![8, 9]));
    assert_eq!(sent(&effects), [8, 9].map(|to| (vec![to], Message::Call)));
    for answering in [7, 8, 9] {
        machine.receive(answering, Message::Answer);
    }
    assert_eq!(machine.neighbors(), [8]);
}

//! The load on the nodes in `simulate`, and the expected messages in `exact`.

use rumormill_contract::{Bias, Context, Never, Peer, Protocol, Ticks};
use rumormill_models::ClusterCheck;
use rumormill_models::check::Load;
use serde::{Deserialize, Serialize};

use super::{Result, first_columns, relay};
use crate::check::has_parts;
use crate::check::push::{PERIOD, push};

/// The means of all fields, in their order.
fn means(load: Option<Load>) -> Option<[f64; 5]> {
    let Load { total_messages, messages, sends, busiest_messages, busiest_sends, .. } = load?;
    Some(
        [total_messages, messages, sends, busiest_messages, busiest_sends]
            .map(|it| it.summary.mean),
    )
}

/// Until the share `x` is informed, the nodes send `-ln(1 - x)` messages each, with a variance of
/// `(x / (1 - x) + ln(1 - x)) / nodes`. They send under 0.03 more while the last message travels and its round ends.
/// The test allows five deviations of the mean beyond that, so a false alarm has a probability below 1e-5.
#[test]
fn push_gossip_has_its_known_load() -> Result {
    const NODES: u32 = 1000;
    const RUNS: u32 = 30;
    for share in [0.5_f64, 0.9, 0.99] {
        let informed = (share * f64::from(NODES)).round() as usize;
        let check = push().unsynchronised(Ticks(2), Ticks(1)).max_rounds(2000);
        let check = check
            .sometimes("goal", move |all| all.states().filter(|it| it.knows).count() >= informed);
        let timings = check.simulate("goal", [NODES], 0..RUNS.into())?;
        let total = timings.load(NODES).ok_or("the size was simulated")?.total_messages;
        let measured = total.summary.mean / f64::from(NODES);
        let expected = -(1.0 - share).ln();
        let deviation = ((share / (1.0 - share) - expected) / f64::from(NODES * RUNS)).sqrt();
        let allowed = -5.0 * deviation..0.03 + 5.0 * deviation;
        assert!(allowed.contains(&(measured - expected)), "{measured}, not {expected}");
    }
    Ok(())
}

/// Among three nodes, one message informs the second node. Two nodes then send for 4/3 rounds on average.
#[test]
fn exact_knows_the_expected_messages() -> Result {
    let answer = push().exact("all know", 0)?;
    assert_eq!(answer.expected_messages().to_string(), "11/3");
    has_parts(answer.to_string(), &["expected messages: 11/3 ≈ 3.666667"]);
    let hopeless = push().loss_rate(Bias::ALWAYS).exact("all know", 0)?;
    assert_eq!(hopeless.expected_messages().to_string(), "infinite");
    Ok(())
}

#[test]
fn the_messages_of_requests_count_even_before_the_first_round() -> Result {
    assert_eq!(relay(3).exact("done", 0)?.expected_messages().to_string(), "3");
    let at_once = relay(3).sometimes("at once", |_| true).exact("at once", 0)?;
    assert_eq!(at_once.expected_messages().to_string(), "1");
    let at_once = relay(3).sometimes("at once", |_| true).simulate("at once", [4], 0..1)?;
    assert_eq!(means(at_once.load(4)), Some([1.0, 0.25, 0.25, 1.0, 1.0]));
    Ok(())
}

/// The second hop is sent with a probability of 1/2, and the third with 1/4.
#[test]
fn a_run_that_misses_its_goal_counts_with_all_its_messages() -> Result {
    let answer = relay(3).loss_rate(Bias::new(1, 2)?).exact("done", 0)?;
    assert_eq!(answer.expected_rounds().to_string(), "infinite");
    assert_eq!(answer.expected_messages().to_string(), "7/4");
    let timings = relay(3).loss_rate(Bias::ALWAYS).simulate("done", [2], 0..1)?;
    assert_eq!(means(timings.load(2)), Some([1.0, 0.5, 0.5, 1.0, 1.0]));
    Ok(())
}

/// From its request on, a node asks all others in each period, and they answer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Poll;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Message {
    Ask,
    Answer { value: u8 },
}

impl<P: Peer> Protocol<P> for Poll {
    type Message = Message;
    type Timer = ();
    type Request = ();
    type Notice = Never;

    fn on_request(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        context.set_timer(Ticks(PERIOD.0 / 2), ());
    }

    fn on_timer(&mut self, context: &mut Context<'_, P, Self>, (): ()) {
        context.set_timer(PERIOD, ());
        context.send_to_all(Message::Ask);
    }

    fn on_message(&mut self, context: &mut Context<'_, P, Self>, from: P, message: Message) {
        if message == Message::Ask {
            let value = context.random(100) as u8;
            context.send(Message::Answer { value }, &[from]);
        }
    }
}

fn poll() -> ClusterCheck<u32, Poll> {
    ClusterCheck::new(Poll).request(0, ()).sometimes("at once", |_| true).load_during(3..=6)
}

#[test]
fn the_load_of_a_stretch_is_counted_by_node_and_by_kind() -> Result {
    for check in [poll(), poll().unsynchronised(PERIOD, Ticks(1))] {
        let timings = check.simulate("at once", [5], 0..2)?;
        assert_eq!(first_columns(&timings)[1..], ["5,0,0", "5,1,0"]);
        assert_eq!(means(timings.load(5)), Some([32.0, 1.6, 1.0, 4.0, 1.0]));
        assert_eq!(means(timings.load_of("Ask", 5)), Some([16.0, 0.8, 0.2, 4.0, 1.0]));
        assert_eq!(means(timings.load_of("Answer", 5)), Some([16.0, 0.8, 0.8, 1.0, 1.0]));
        assert_eq!([timings.load(4), timings.load_of("Typo", 5)], [None, None]);
    }
    Ok(())
}

/// Two rounds have five nodes and eight messages each. Two rounds have three nodes and six messages each.
#[test]
fn the_load_is_shared_by_the_live_nodes() -> Result {
    let timings = poll().crashes(Bias::new(2, 5)?, 5).simulate("at once", [5], 0..1)?;
    assert_eq!(means(timings.load(5)), Some([28.0, 1.75, 1.0, 4.0, 1.0]));
    Ok(())
}

#[test]
fn the_text_the_csv_and_the_plot_have_the_load() -> Result {
    let timings = poll().simulate("at once", [5], 0..1)?;
    let table = "
load in rounds 3 to 6
                      in a run    per node and round  busiest node per round
     nodes  kind      messages   messages      sends     messages      sends
         5  all          32.00      1.600      1.000        4.000      1.000
         5  Answer       16.00     0.8000     0.8000        1.000      1.000
         5  Ask          16.00     0.8000     0.2000        4.000      1.000
";
    has_parts(timings.to_string(), &[table]);
    let headings = "rounds,total_messages,messages,sends,busiest_messages,busiest_sends,Answer.total_messages,";
    let row = ",Ask.busiest_sends\n5,0,0,32,1.6,1,4,1,16,0.8,0.8,1,1,16,0.8,0.2,4,1\n";
    has_parts(timings.csv(), &[headings, row]);
    let svg = has_parts(timings.load_plot().svg(), &["busiest node", "sends, mean", "Answer"]);
    roxmltree::Document::parse(&svg)?;

    let silent = push().sometimes("at once", |_| true).simulate("at once", [2], 0..1)?;
    assert!(silent.csv().ends_with("busiest_sends\n2,0,0,0,0,0,0,0\n"));
    roxmltree::Document::parse(&silent.load_plot().svg())?;
    Ok(())
}

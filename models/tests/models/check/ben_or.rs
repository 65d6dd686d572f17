//! A network without loss: Ben-Or's consensus (1983) among three nodes, which never retransmits.

use std::collections::BTreeMap;

use rumormill_contract::{Context, Never, Protocol};
use rumormill_engine::ModelPeer;
use rumormill_models::ClusterCheck;
use rumormill_models::check::CheckError;
use serde::{Deserialize, Serialize};

use super::{has_parts, refuted};

/// Each round has two stages: reports, and proposals. A quorum is the node itself and the first other.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct BenOr {
    /// The seeded bug: one proposal suffices for a decision.
    is_hasty: bool,
    stages: u8,
    stage: u8,
    own: Option<bool>,
    heard: BTreeMap<u8, Option<bool>>,
    decided: Option<bool>,
}

impl Protocol<ModelPeer> for BenOr {
    type Message = (u8, Option<bool>);
    type Timer = Never;
    type Request = Never;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, ModelPeer, Self>) {
        context.send_to_all((0, self.own));
    }

    fn on_message(
        &mut self,
        context: &mut Context<'_, ModelPeer, Self>,
        _: ModelPeer,
        (stage, value): Self::Message,
    ) {
        if stage >= self.stage {
            self.heard.entry(stage).or_insert(value);
        }
        while let Some(other) = self.heard.remove(&self.stage) {
            let both = other.filter(|_| other == self.own);
            let any = other.or(self.own);
            self.stage += 1;
            if self.stage % 2 == 1 {
                self.own = both;
            } else {
                self.decided = self.decided.or(if self.is_hasty { any } else { both });
                if self.stage == self.stages {
                    return;
                }
                self.own = any.or_else(|| Some(context.random(2) == 1));
            }
            context.send_to_all((self.stage, self.own));
        }
    }
}

const MIXED: [bool; 3] = [false, true, true];

fn ben_or(is_hasty: bool, rounds: u8, inputs: [bool; 3]) -> ClusterCheck<ModelPeer, BenOr> {
    let node = move |me: u8| {
        let own = Some(inputs[usize::from(me)]);
        BenOr { is_hasty, stages: 2 * rounds, own, ..BenOr::default() }
    };
    ClusterCheck::from_fn(node)
        .loss(false)
        .restarts(0)
        .duplicates(0)
        .cold_start(false)
        .false_suspicions(false)
}

#[test]
fn an_invariant_is_decided_without_a_bound() -> Result<(), CheckError> {
    let check = |is_hasty| {
        ben_or(is_hasty, 2, MIXED).always("agreement", |all| {
            [false, true].iter().any(|value| all.states().all(|it| it.decided != Some(*value)))
        })
    };
    let text = refuted(check(true), &["✗ always: agreement", "still in flight from node"]);
    assert!(!text.contains("is lost") && !text.contains("dropped"));
    assert!(check(false).explore()?.covers_unbounded_network());
    Ok(())
}

#[test]
fn only_an_explicit_bound_can_refute_liveness() -> Result<(), CheckError> {
    let check = |inputs| {
        ben_or(false, 1, inputs)
            .eventually_always("all decide", |all| all.states().all(|it| it.decided.is_some()))
    };
    has_parts(check([true; 3]).explore()?.to_string(), &["9 messages in flight"]);
    refuted(check([true; 3]).in_flight(2), &["dropped by the full network"]);
    assert!(!refuted(check(MIXED), &["the run can end here"]).contains("dropped"));
    Ok(())
}

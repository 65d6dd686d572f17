//! A certification authority on gossip: Figure 2 of "The Art of Programming Gossip-based Systems".
//!
//! Probabilistic quorums: channels lose messages, broadcast repairs the losses, and a confirmation
//! gives the number of members that have a revocation. They are the write quorum. A client asks
//! some random members, its read quorum, and knows the probability that the two do not intersect.
//!
//! Run it with `cargo run --example authority`.

use std::collections::BTreeSet;
use std::error::Error;
use std::time::Duration;

use ed25519_dalek::{Signature, Signer, SigningKey, Verifier, VerifyingKey};
use rumormill::analysis::reach::missed;
use rumormill::bytes::Bytes;
use rumormill::models::simulate::{Clock, Loss, Moment, Observer, PER_TICK, Setting, Simulation};
use rumormill::protocols::{reach, streams};
use rumormill::rand::{SeedableRng, rngs::Xoshiro256PlusPlus};
use rumormill::reach::{DeliveryRequirement, Outcome, Reach};
use rumormill::stacks::delivery::{Delivery, Notice, Request};
use rumormill::{Bias, FromRng, Neighborhood, Node, Randomness, Ticks};

const MEMBERS: u32 = 200;
const TICK: Duration = Duration::from_millis(1);

/// The greatest probability that a client accepts a revoked certificate.
const RISK: f64 = 0.001;

/// The authority's signed statement that a key belongs to a name.
struct Certificate {
    number: u8,
    name: &'static str,
    key: [u8; 32],
    signature: Signature,
}

fn signed_bytes(number: u8, name: &str, key: &[u8]) -> Vec<u8> {
    [&[number], key, name.as_bytes()].concat()
}

fn issue(authority: &SigningKey, number: u8, name: &'static str, key: [u8; 32]) -> Certificate {
    Certificate { number, name, key, signature: authority.sign(&signed_bytes(number, name, &key)) }
}

/// The members: each stores the revocations that arrive, if the authority has signed them.
struct Members {
    authority: VerifyingKey,
    revoked: Vec<BTreeSet<u8>>,
    outcome: Option<Outcome<u32>>,
}

impl Observer<Delivery<u32>> for Members {
    fn on_notice(&mut self, _: &Moment<'_, Delivery<u32>>, at: u32, notice: &Notice<u32>) {
        match notice {
            Notice::Broadcast(streams::Notice::Delivered(rumor)) => {
                let Some((&number, signature)) = rumor.payload.split_first() else { return };
                let signature = Signature::from_slice(signature);
                if signature.is_ok_and(|it| self.authority.verify(&[number], &it).is_ok()) {
                    self.revoked[at as usize].insert(number);
                }
            }
            Notice::Reach(reach::Notice::Ended { outcome, .. }) => {
                self.outcome = Some(outcome.clone());
            }
            Notice::Broadcast(_) | Notice::Reach(_) => {}
        }
    }
}

impl Members {
    /// Whether a client accepts the certificate. It asks `count` random members for a revocation.
    fn accept(&self, certificate: &Certificate, count: u32, random: &mut impl Randomness) -> bool {
        let &Certificate { number, name, ref key, ref signature } = certificate;
        let is_signed = self.authority.verify(&signed_bytes(number, name, key), signature).is_ok();
        let asked = random.subset(count as usize, MEMBERS);
        is_signed && !asked.iter().any(|&at| self.revoked[at as usize].contains(&number))
    }
}

/// Broadcasts a revocation, and waits until 90 % of the members have it.
fn revoke(
    authority: &SigningKey,
    number: u8,
    members: &mut Members,
) -> Result<Outcome<u32>, Box<dyn Error>> {
    let streams = streams::Settings {
        margin: 128,
        tick: Ticks(10),
        period: Ticks(200),
        patience: 8,
        max_message: 1100,
        max_payload: 1000,
        store: 100,
        credit: 10,
        subscribers: 32,
        streams: 10,
        for_neighbors: 0,
        forget_after: None,
        young: 0,
    };
    let machine = Delivery::new(streams, reach::Settings::asking_every(Ticks(200)));
    let nodes = Neighborhood::complete(0..MEMBERS).map(|view| Node::new(view, machine.clone()));
    let second = 1000 * PER_TICK;
    let mut setting = Setting::new(nodes.collect(), Clock::Unsynchronised, second, PER_TICK);
    setting.network.loss = Loss::Independent(Bias::new(1, 20)?);
    let mut simulation = Simulation::new(setting, 1, members)?;

    let payload = [&[number][..], &authority.sign(&[number]).to_bytes()].concat();
    let wanted =
        DeliveryRequirement { share: 0.9, doubt: RISK / 10.0, within: Duration::from_secs(10) };
    let goal = wanted.in_ticks(TICK)?;
    let request = Request::send(1, Bytes::from(payload), reach::RecipientSet::Members, goal);
    assert!(simulation.request(0, request, members), "the first member runs");
    simulation.run_periods(11, members);
    members.outcome.take().ok_or_else(|| "each message has an outcome".into())
}

/// How many members a client must ask to miss a revocation with a probability of at most `RISK`.
fn read_quorum(written: &Reach<u32>) -> Option<u32> {
    let risk =
        |read: &u32| f64::from(written.doubt) + missed::<f64>(written.of, written.have, *read);
    (1..=32).find(|read| risk(read) <= RISK)
}

fn run() -> Result<[bool; 2], Box<dyn Error>> {
    let authority = SigningKey::from_bytes(&[7; 32]);
    let [ada, bob] = [(1, "Ada"), (2, "Bob")].map(|(number, name)| {
        let key = SigningKey::from_bytes(&[number; 32]).verifying_key().to_bytes();
        issue(&authority, number, name, key)
    });
    let revoked = vec![BTreeSet::new(); MEMBERS as usize];
    let mut members = Members { authority: authority.verifying_key(), revoked, outcome: None };
    match revoke(&authority, bob.number, &mut members)? {
        Outcome::Met(reach) => {
            let count = read_quorum(&reach).ok_or("too few members have the revocation")?;
            println!(
                "{reach}. A client that asks {count} of them misses it with probability ≤ {RISK}."
            );
            let mut random = FromRng(Xoshiro256PlusPlus::seed_from_u64(1));
            Ok([&ada, &bob].map(|certificate| members.accept(certificate, count, &mut random)))
        }
        Outcome::Missed(reach) => {
            Err(format!("{reach}; no acknowledgement from {:?}", reach.silent).into())
        }
        Outcome::Open(reach) => Err(format!("{reach}, and it may still spread").into()),
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let [ada, bob] = run()?;
    println!("Ada's certificate is accepted: {ada}. Bob's revoked certificate is accepted: {bob}.");
    Ok(())
}

#[test]
fn a_revoked_certificate_is_refused() -> Result<(), Box<dyn Error>> {
    assert_eq!(run()?, [true, false]);
    Ok(())
}

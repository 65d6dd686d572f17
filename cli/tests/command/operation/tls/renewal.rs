//! Certificates that change, expire and are revoked while nodes run.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, SystemTime};

use rumormill::cluster::tls::Tls;
use rumormill::cluster::topics::Delivery;
use rumormill::cluster::{Cluster, ClusterBuilder, Config, Event, NotReady, Stale};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::pki::{Change, NAME, Pki, Profile, SPIFFE};
use crate::process::LIMIT;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

/// A node that detects failures soon.
fn node(tls: &Tls) -> ClusterBuilder {
    let mut config = Config::default();
    config.probe_interval = Some(Duration::from_millis(50));
    Cluster::builder().config(config).tls(tls.clone()).join_timeout(LIMIT)
}

async fn until(mut condition: impl FnMut() -> bool) {
    let waiting = async {
        while !condition() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(LIMIT, waiting).await.expect("the condition holds in time");
}

fn live(node: &Cluster) -> usize {
    node.members().iter().filter(|member| member.is_live()).count()
}

/// Tries to join for longer and longer, until the error has this cause.
async fn assert_refused(tls: &Tls, seed: &Cluster, cause: &str) {
    for time in (0..).map(|attempt| Duration::from_millis(300 << attempt)) {
        let joined = node(tls).seed(seed.address()).join_timeout(time).join().await;
        match joined.expect_err("it is refused").to_string() {
            error if error.contains(cause) => return,
            error => assert!(time < LIMIT / 4, "{error}"),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_member_is_disconnected_and_refused_in_both_directions() -> Result {
    for (holder, issuer) in [("b", "two"), ("two", "ca")] {
        let pki = Pki::new("tls-revoked");
        pki.root("ca").intermediate("one", "ca").intermediate("two", "ca");
        pki.issue_as("a", "one", Profile::spiffe()).issue_as("b", "two", Profile::spiffe());
        pki.publish(&["ca", "one", "two"]);
        let strict = Tls::load(pki.config("a", SPIFFE).crl(pki.0.join("all.crl")))?;
        let revoked = Tls::load(pki.config("b", SPIFFE))?;
        let a = node(&strict).join().await?;
        let b = node(&revoked).seed(a.address()).join().await?;

        pki.revoke(holder, issuer).publish(&["ca", "one", "two"]);
        strict.reload()?;
        until(|| live(&a) == 1 && live(&b) == 1).await;
        assert_refused(&strict, &b, "its certificate is revoked").await;
        assert_refused(&revoked, &a, "this node, which is revoked").await;

        pki.issue_as("b", "one", Profile::spiffe());
        until(|| live(&a) == 2 && live(&b) == 2).await;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_takes_effect_although_it_revokes_the_node_itself() -> Result {
    let pki = Pki::new("tls-all-revoked");
    pki.root("ca").issue("a", "ca").publish(&["ca"]);
    let tls = Tls::load(pki.config("a", NAME).crl(pki.0.join("all.crl")))?;
    let a = node(&tls).join().await?;
    pki.revoke("a", "ca").publish(&["ca"]);
    tls.reload()?;
    assert!(tls.status().is_revoked);
    assert_refused(&Tls::load(pki.config("a", NAME))?, &a, "is revoked").await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_node_is_not_ready_even_while_a_member_still_answers() -> Result {
    let pki = Pki::new("tls-not-ready");
    pki.root("ca").issue("a", "ca").issue("b", "ca").publish(&["ca"]);
    let a = node(&Tls::load(pki.config("a", NAME).crl(pki.0.join("all.crl")))?).join().await?;
    let _b = node(&Tls::load(pki.config("b", NAME))?).seed(a.address()).join().await?;
    pki.revoke("a", "ca").publish(&["ca"]);
    until(|| a.readiness() == Err(NotReady::InvalidCertificate) && live(&a) == 2).await;
    assert_eq!(a.freshness(), Err(Stale::NotReady(NotReady::InvalidCertificate)));
    pki.issue("a", "ca");
    until(|| a.readiness().is_ok() && a.map().freshness().is_ok()).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reload_applies_the_lists_in_the_file_and_keeps_the_others() -> Result {
    for (is_root, own, warns) in
        [(true, "a", true), (true, "b", true), (false, "a", false), (false, "b", true)]
    {
        let pki = Pki::new("tls-kept-lists");
        pki.root("ca");
        if is_root {
            pki.root("two").run("cat two.crt >> ca.crt");
        } else {
            pki.intermediate("two", "ca");
        }
        pki.issue("a", "ca").issue("b", "two").issue("late", "ca").issue("early", "two");
        pki.revoke("early", "two");
        pki.publish(&["ca", "two"]);
        let tls = Tls::load(pki.config(own, NAME).crl(pki.0.join("all.crl")))?;
        let seed = node(&tls).join().await?;

        pki.revoke("late", "ca").publish(&["ca"]);
        (0..2).try_for_each(|_| tls.reload())?;
        assert_eq!(tls.status().crl_warning.is_some(), warns, "{is_root}: {own}");
        let peer = |holder| Tls::load(pki.config(holder, NAME));
        node(&peer("b")?).seed(seed.address()).join().await?;
        for holder in ["early", "late"] {
            assert_refused(&peer(holder)?, &seed, "which is revoked").await;
        }
        pki.publish(&["ca", "two"]);
        tls.reload()?;
        assert_eq!(tls.status().crl_warning, None);
    }
    Ok(())
}

#[test]
fn a_list_is_not_kept_once_its_ca_or_the_setting_is_removed() -> Result {
    let pki = Pki::new("tls-dropped-lists");
    pki.root("old").root("new").issue("a", "new");
    pki.run("cat old.crt new.crt > ca.crt").publish(&["old", "new"]);
    let tls = Tls::load(pki.config("a", NAME).crl(pki.0.join("all.crl")))?;
    let status_after = |change: Change| {
        change(&pki);
        tls.reload().map(|()| tls.status())
    };
    assert_eq!(
        status_after(|pki| pki.publish(&["new"]).run("cp new.crt ca.crt"))?.crl_warning,
        None
    );
    let warning = status_after(|pki| pki.run("cat old.crt >> ca.crt"))?.crl_warning;
    assert!(warning.is_some_and(|it| it.contains("refused")));
    assert!(status_after(|pki| pki.revoke("a", "new").publish(&["new"]))?.is_revoked);
    tls.replace(&Tls::load(pki.config("a", NAME))?);
    assert!(!tls.status().is_revoked);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_takes_effect_although_a_renewal_has_failed() -> Result {
    let pki = Pki::new("tls-not-renewed");
    pki.root("ca").issue("a", "ca").issue("b", "ca").publish(&["ca"]);
    let tls = Tls::load(pki.config("a", NAME).crl(pki.0.join("all.crl")))?;
    let a = node(&tls).join().await?;
    pki.run("echo junk > a.crt").revoke("b", "ca").publish(&["ca"]);
    assert!(tls.reload().is_err());
    assert!(tls.status().reload_error.is_some() && !tls.status().is_revoked);
    assert_refused(&Tls::load(pki.config("b", NAME))?, &a, "is revoked").await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_refuses_a_seed_of_another_ca_or_name() -> Result {
    let pki = Pki::new("tls-seeds");
    pki.root("ca").issue("a", "ca").issue_as("b", "ca", Profile::spiffe());
    let other = Pki::new("tls-other-seeds");
    other.root("ca").issue("a", "ca");
    let tls = Tls::load(pki.config("a", NAME))?;
    for (seed, cause) in [
        (pki.config("b", SPIFFE).name(NAME), "its certificate has the subject alternative names"),
        (other.config("a", NAME), "its certificate is not from a trusted CA"),
    ] {
        assert_refused(&tls, &node(&Tls::load(seed)?).join().await?, cause).await;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_is_disconnected_when_its_certificate_or_its_intermediate_ca_expires() -> Result {
    let pki = Pki::new("tls-expiry");
    pki.root("ca").issue("a", "ca");
    let a = node(&Tls::load(pki.config("a", NAME))?).join().await?;
    // On a slow host, a certificate can expire before its node has joined.
    for lifetime in [3, 15, 75].map(Duration::from_secs) {
        let end = SystemTime::now() + lifetime;
        pki.issue_as("b", "ca", Profile::member().until(end));
        pki.issue_as("sub", "ca", Profile::ca().until(end)).issue("c", "sub");
        let join = async |holder| -> Result<_> {
            let tls = Tls::load(pki.config(holder, NAME))?;
            Ok((node(&tls).seed(a.address()).join_timeout(lifetime).join().await?, tls))
        };
        let (Ok((b, of_b)), Ok((_c, of_c))) = (join("b").await, join("c").await) else { continue };
        assert_eq!(of_b.status().expires, of_c.status().expires);
        until(|| live(&a) == 1 && of_b.status().expires.elapsed().is_ok_and(|it| it.as_secs() > 0))
            .await;
        until(|| b.readiness() == Err(NotReady::InvalidCertificate)).await;
        assert_refused(&of_b, &a, "has expired").await;
        assert_refused(&of_c, &a, "has expired").await;
        return Ok(());
    }
    Err("the nodes have not joined".into())
}

/// Continuous traffic. Each node sends numbers by a topic and by broadcast, and expects the numbers
/// of the other nodes in order.
#[derive(Default)]
struct Load {
    tasks: JoinSet<()>,
    sent: Arc<[AtomicU64; 3]>,
    /// For each receiver and service: the receiver's index, and how many numbers it has from each
    /// sender.
    received: Vec<(usize, Arc<[AtomicU64; 3]>)>,
}

impl Load {
    async fn receive(&mut self, index: usize, node: &Cluster) -> Result {
        let (mut topic, mut events) = (node.subscribe("load").await?, node.events());
        let counts: [Arc<[AtomicU64; 3]>; 2] = Default::default();
        self.received.extend(counts.clone().map(|it| (index, it)));
        self.tasks.spawn(async move {
            loop {
                let (service, payload) = tokio::select! {
                    Some(delivery) = topic.next() => match delivery {
                        Delivery::Message { payload, .. } => (0, payload),
                        other => panic!("{other:?}"),
                    },
                    Some(event) = events.next() => match event {
                        Event::Message { payload, .. } => (1, payload),
                        _ => continue,
                    },
                    else => return,
                };
                let expected = counts[service][usize::from(payload[8])].fetch_add(1, Relaxed);
                assert_eq!(payload[..8], expected.to_be_bytes());
            }
        });
        Ok(())
    }

    fn send(&mut self, index: usize, node: Cluster) {
        let sent = Arc::clone(&self.sent);
        self.tasks.spawn(async move {
            loop {
                let mut payload = sent[index].fetch_add(1, Relaxed).to_be_bytes().to_vec();
                payload.resize(2000, index as u8);
                node.publish("load", payload.clone()).await.expect("it runs");
                node.broadcast(payload).await.expect("it runs");
                sleep(Duration::from_millis(2)).await;
            }
        });
    }

    /// Waits until all that was sent so far has arrived, and some more.
    async fn assert_complete(&mut self) {
        let goals = self.sent.each_ref().map(|it| it.load(Relaxed) + 20);
        until(|| {
            assert!(self.tasks.try_join_next().is_none(), "a message is lost");
            self.received.iter().all(|(own, counts)| {
                (0..3).all(|from| from == *own || counts[from].load(Relaxed) >= goals[from])
            })
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn all_certificates_and_then_the_ca_are_replaced_under_load_without_a_loss() -> Result {
    let pki = Pki::new("tls-rotation");
    pki.root("old").root("new").run("cat old.crt new.crt > ca.crt").issue("stale", "old");
    let (mut nodes, mut load) = (Vec::<Cluster>::new(), Load::default());
    for n in 0..3 {
        pki.issue("a", "old");
        pki.run(&format!("mkdir {n}; mv a.crt a.key {n}; cp old.crt {n}/ca.crt"));
        let tls = Tls::load(Pki(pki.0.join(n.to_string())).config("a", NAME))?;
        let seed = nodes.first().map(Cluster::address);
        nodes.push(node(&tls).config(Config::default()).seeds(seed).join().await?);
    }
    until(|| nodes.iter().all(|node| live(node) == 3)).await;
    for (index, node) in nodes.iter().enumerate() {
        load.receive(index, node).await?;
    }
    nodes.iter().enumerate().for_each(|(index, node)| load.send(index, node.clone()));
    for (issuer, stage) in [
        (Some("old"), "mv a.crt a.key $n"),
        (None, "cat new.crt >> $n/ca.crt"),
        (Some("new"), "mv a.crt a.key $n"),
        (None, "cp new.crt $n/ca.crt"),
    ] {
        for (n, node) in nodes.iter().enumerate() {
            if let Some(ca) = issuer {
                pki.issue("a", ca);
            }
            pki.run(&format!("n={n}; {stage}"));
            node.tls().expect("certificates").reload()?;
            load.assert_complete().await;
        }
    }
    assert!(nodes.iter().all(|node| live(node) == 3));
    let cut = nodes[0].connections().expect("TCP").failed;
    assert!(cut > 0, "the last stage closes the connections from the time of the old CA");
    assert_refused(&Tls::load(pki.config("stale", NAME))?, &nodes[0], "does not trust").await;
    Ok(())
}

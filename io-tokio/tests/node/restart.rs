//! To its neighbours, a restarted process is another peer at the same address.

use std::time::Duration;

use rumormill_contract::{Change, Epoch, SocketPeer};
use rumormill_tokio::driver::{Config, Handle, Notices};
use tokio::time::sleep;

use crate::parrot::{Notice, Parrot, Request};
use crate::support::{config, parrot, soon};

async fn say(node: &Handle<Parrot>) {
    node.request(Request::Say("word".into())).await.expect("it runs");
}

/// Checks that a message from the restarted process replaces the earlier identity.
async fn replaced(witness: &mut Notices<Parrot>, from: SocketPeer, to: SocketPeer) {
    assert_eq!(soon(witness.next()).await, Some(Notice::Heard(to, "word".into())));
    assert_eq!(soon(witness.next()).await, Some(Notice::Changed(Change::Down(from))));
    assert_eq!(soon(witness.next()).await, Some(Notice::Changed(Change::Up(to))));
}

#[tokio::test]
async fn a_restarted_process_replaces_the_earlier_one_and_does_not_get_its_messages() {
    let scout = parrot(config(), &[]).await;
    let address = scout.peer().address();
    scout.shutdown().await.expect("it ends by itself");
    let contact = SocketPeer::contact(address);
    let mut witness = parrot(config(), &[contact]).await;
    let mut notices = witness.notices().expect("the first to take them");
    let start = async |epoch| {
        let config = Config { bind: address, epoch: Epoch(epoch), ..config() };
        parrot(config, &[witness.peer()]).await
    };

    let first = start(10).await;
    say(&witness).await;
    soon(first.counters_once(|count| count.incoming.accepted == 1)).await;
    say(&first).await;
    replaced(&mut notices, contact, first.peer()).await;
    let earlier = first.peer();
    first.shutdown().await.expect("it ends by itself");

    let second = start(20).await;
    // The first words are refused for lack of a session, until the witness repeats its handshake.
    soon(async {
        while second.counters().incoming.refused.another_epoch == 0 {
            say(&witness).await;
            sleep(Duration::from_millis(100)).await;
        }
    })
    .await;
    assert_eq!(second.counters().incoming.accepted, 0);
    say(&second).await;
    replaced(&mut notices, earlier, second.peer()).await;
    say(&witness).await;
    soon(second.counters_once(|count| count.incoming.accepted == 1)).await;
}

#[tokio::test]
async fn a_message_to_several_processes_names_the_epoch_of_each() {
    let start = async |epoch| parrot(Config { epoch: Epoch(epoch), ..config() }, &[]).await;
    let (one, other, contact) = (start(10).await, start(20_000).await, start(30).await);
    let known_by_address = SocketPeer::contact(contact.peer().address());
    let speaker = parrot(config(), &[one.peer(), other.peer(), known_by_address]).await;
    say(&speaker).await;
    for hearer in [one, other, contact] {
        let counters = soon(hearer.counters_once(|count| count.incoming.datagrams > 0)).await;
        assert_eq!(counters.incoming.accepted, 1);
    }
}

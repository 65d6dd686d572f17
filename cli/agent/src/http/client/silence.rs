//! Decides from the state of a TCP connection whether the client's host is reachable.

use std::convert::Infallible;
use std::sync::Once;
use std::time::Duration;
use std::{io, mem};

use tokio::time::sleep;

use super::Client;
use super::tcp_info::TcpInfo;

/// How long a client's host may send no TCP acknowledgement before it can count as unreachable. An
/// idle event stream sends five keep-alives in this time, which a live host would acknowledge.
const SILENCE: Duration = Duration::from_secs(20);

/// The shortest interval between two checks of a connection.
const INTERVAL: Duration = Duration::from_secs(1);

/// Keeps the client's reachability up to date. Sleeps until the host could have been silent for
/// `SILENCE`, and then inspects the connection. Skips the inspection if no event stream is watching
/// the result.
pub(super) async fn monitor(
    client: &Client,
    inspect: impl Fn() -> io::Result<TcpInfo>,
) -> Infallible {
    let mut pause = SILENCE;
    loop {
        sleep(mem::replace(&mut pause, SILENCE)).await;
        if client.is_reachable.receiver_count() > 0
            && let Ok(info) = inspect().inspect_err(warn_once)
        {
            report(client, is_reachable(info));
            pause = SILENCE.saturating_sub(info.since_acknowledgement).max(INTERVAL);
        }
    }
}

/// A host is unreachable if it has been silent for `SILENCE`, and has left at least two
/// retransmissions or window probes unanswered.
///
/// Silence alone proves nothing: while a client's receive window is zero, the kernel sends only
/// probes, up to two minutes apart. One unanswered probe is not enough either, since it may be lost
/// or still in flight.
fn is_reachable(info: TcpInfo) -> bool {
    info.since_acknowledgement < SILENCE || info.unanswered < 2
}

fn report(Client { address, is_reachable: known }: &Client, is_reachable: bool) {
    if !known.send_if_modified(|known| mem::replace(known, is_reachable) != is_reachable) {
        return;
    }
    if is_reachable {
        tracing::info!("the HTTP client {address} is reachable again");
    } else {
        tracing::warn!(
            "the HTTP client {address} has acknowledged nothing for {SILENCE:?}; until its host is \
             reachable again, the client confirms no publications and gets no queries"
        );
    }
}

fn warn_once(error: &io::Error) {
    static WARNING: Once = Once::new();
    WARNING.call_once(|| {
        tracing::warn!(
            "cannot check whether an HTTP client is reachable, so a lost host may go unnoticed for \
             minutes: {error}; allow netlink sockets, and load the kernel module tcp_diag"
        );
    });
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, timeout};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_long_silence_with_unanswered_segments_counts() {
        let client = Client::new(([127, 0, 0, 1], 1).into());
        let presence = client.presence();
        for (seconds, unanswered, is_reachable) in [
            (19, 6, true),
            (21, 6, false),
            (0, 0, true),
            (200, 0, true),
            (200, 1, true),
            (200, 2, false),
        ] {
            let last = Instant::now() + SILENCE * 3 / 2;
            let inspect = || Ok(TcpInfo { since_acknowledgement: last.elapsed(), unanswered });
            let time = SILENCE * 3 / 2 + Duration::from_secs(seconds);
            let _never_returns = timeout(time, monitor(&client, inspect)).await;
            assert_eq!(*presence.0.borrow(), is_reachable, "{seconds} s, {unanswered}");
        }
    }
}

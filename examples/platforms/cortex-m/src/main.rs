//! An encrypted member on a Cortex-M4. It writes its address to the map, confirms a broadcast, and leaves
//! when it receives `stop` and its address. `tools/platforms/emulate.py` runs it.
#![no_std]
#![no_main]

extern crate alloc;

mod board;
mod epoch;
mod heap;
mod link;

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString};
use core::error::Error;
use core::ffi::CStr;
use core::str::FromStr;
use core::time::Duration;

use rumormill::SocketPeer;
use rumormill::cluster::map::Write;
use rumormill::cluster::{Config, Endpoint, Event, Output, Requirement};
use semihosting::{eprintln, process};

use crate::epoch::Reservation;
use crate::link::Link;

type Result<T = ()> = core::result::Result<T, Box<dyn Error>>;

#[cortex_m_rt::entry]
fn main() -> ! {
    // SAFETY: nothing has run before.
    unsafe { heap::init() };
    let result = run().inspect_err(|error| eprintln!("error: {error}"));
    eprintln!("heap: {} bytes, stack: {} bytes", heap::peak(), board::stack_peak());
    process::exit(result.is_err().into())
}

/// Starts the node. This is a separate function so that its large temporaries leave the stack.
#[inline(never)]
fn start(time: &mut Reservation) -> Result<Endpoint> {
    let id = SocketPeer::new(setting(c"address")?, time.epoch);
    let mut config = Config::default();
    (config.memory_limit, config.skip_history) = (Some(heap::SIZE), true);
    let builder =
        Endpoint::builder().config(config).seeds([setting(c"seed")?]).keys(setting(c"group.key")?);
    Ok(builder.start(id, &board::entropy()?, time.now()?)?)
}

fn run() -> Result {
    let mut time = Reservation::begin()?;
    let mut node = start(&mut time)?;
    // The node has not copied the map yet, so only the timestamp ranks this above the write of the last run.
    node.map_write(time.now()?, &Write::put("sensor/address", node.id().address().to_string()))?;

    let stop = format!("stop {}", node.id().address());
    let (mut has_greeted, mut link) = (false, Link::open()?);
    while let Some(deadline) = node.poll_timeout() {
        let received = link.receive(deadline.saturating_sub(time.now()?))?;
        let now = time.now()?;
        if let Some((source, datagram)) = received {
            node.handle_datagram(now, source, datagram);
        }
        node.handle_timeout(now);
        if !has_greeted && node.readiness().is_ok() {
            match node.send(now, "hello from a Cortex-M4", &Requirement::default()) {
                Ok(_) => has_greeted = true,
                Err(error) if error.is_transient() => {}
                Err(error) => return Err(error.into()),
            }
        }
        while let Some(output) = node.poll(now) {
            match output {
                Output::Event(Event::Message { payload, .. }) if payload == stop => {
                    node.leave(now, Duration::from_secs(10));
                }
                Output::Event(Event::Outcome { outcome, .. }) => eprintln!("{}", outcome.reach()),
                Output::Event(Event::Warning(warning)) => eprintln!("{warning}"),
                _ => {}
            }
        }
        while let Some(transmit) = node.poll_transmit(1) {
            link.send(transmit)?;
        }
    }
    let metrics = node.metrics();
    eprintln!("received {} messages, missed {}", metrics.delivered, metrics.missed);
    Ok(node.flushed()?)
}

fn setting<T: FromStr<Err: Error + 'static>>(name: &CStr) -> Result<T> {
    Ok(String::from_utf8(board::load(name)?)?.parse()?)
}

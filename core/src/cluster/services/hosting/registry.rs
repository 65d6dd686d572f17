//! Collects the application's protocols while an endpoint is being built, and instantiates them
//! when it starts.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::panic::{AssertUnwindSafe, RefUnwindSafe};

use rumormill_contract::record::Codec;
use rumormill_contract::subject::Subject;
use rumormill_contract::util::budget::MemoryBudget;
use rumormill_contract::wire::Wire;
use rumormill_contract::{Protocol, SocketPeer};
use rumormill_protocols::protocols::negotiation::ProtocolId;
use siphasher::sip::SipHasher13;

use super::instance::{Instance, Typed};
use super::mailbox::Mailbox;
use super::observer::Observer;
use super::runner::Runner;
use super::{Hosting, ProtocolError, Storage};
use crate::cluster::view::NodeView;
use crate::transport::path::Lane;

/// Runs protocol code, and returns the panic message if it panics. The I/O adapter supplies this
/// function, because catching a panic needs `std`.
pub(crate) type Guard = fn(&mut dyn FnMut()) -> Result<(), String>;

/// Makes an instance in the initial state, from its random seed.
type Factory = Arc<dyn Fn(u64, MemoryBudget) -> Box<dyn Instance> + Send + Sync + RefUnwindSafe>;

#[derive(Clone)]
pub(crate) struct Registry {
    protocols: Vec<(String, u32, Factory)>,
    pub(crate) guard: Guard,
    pub(crate) needs_storage: bool,
    pub(crate) storage: Option<Storage>,
}

impl Registry {
    pub(crate) fn add<X>(
        &mut self,
        name: &str,
        version: u32,
        initial: X,
        codec: Option<Codec<X>>,
        observer: Option<Observer<X>>,
    ) where
        X: Protocol<SocketPeer, Message: Wire>,
    {
        self.needs_storage |= codec.is_some();
        // The initial state is only ever cloned, so a panic cannot corrupt it.
        let initial = AssertUnwindSafe(initial);
        let factory: Factory = Arc::new(move |seed, budget| {
            Box::new(Typed::new(X::clone(&initial), codec, observer.clone(), seed, budget))
        });
        self.protocols.push((name.into(), version, factory));
    }

    pub(crate) fn start(self, view: &NodeView, seed: u64) -> Result<Hosting, ProtocolError> {
        let mut runners = Vec::<Runner>::new();
        let mut lanes = Lane::all();
        for (text, version, factory) in self.protocols {
            if view.list().is_none() {
                return Err(ProtocolError::NoMemberList);
            } else if runners.iter().any(|it| it.id().name == &*text) {
                return Err(ProtocolError::Duplicate(text));
            }
            // Seeding by name keeps a protocol's random draws independent of the other protocols.
            let seed_for = |key| SipHasher13::new_with_keys(seed, key).hash(text.as_bytes());
            let [handler_seed, view_seed] = [0, 1].map(seed_for);
            let mut instance = factory(handler_seed, view.config.budget());
            if instance.is_durable() {
                recover(&mut *instance, &text, self.storage.as_ref(), self.guard)?;
            }
            let name = Subject::new(&text).map_err(|why| ProtocolError::InvalidName(text, why))?;
            let id = ProtocolId { name, version };
            let lane = lanes.next().ok_or(ProtocolError::TooMany)?;
            let mailbox = Mailbox::new(id, lane, view.config.budget());
            runners.push(Runner::new(view, mailbox, instance, self.guard, view_seed));
        }
        let hosting = Hosting::new(view, runners, self.storage.unwrap_or_default());
        // Check that each required protocol exists. A mistyped name would otherwise be ignored
        // silently.
        for name in &view.config.required_protocols {
            hosting.find(name)?;
        }
        Ok(hosting)
    }
}

fn recover(
    instance: &mut dyn Instance,
    name: &str,
    storage: Option<&Storage>,
    guard: Guard,
) -> Result<(), ProtocolError> {
    let Some(storage) = storage.filter(|_| instance.has_codec()) else {
        return Err(ProtocolError::NoStorage(name.into()));
    };
    let mut result = Ok(());
    if let Some(record) = storage.record(name) {
        guard(&mut || result = instance.recover(record)).map_err(ProtocolError::Panicked)?;
    }
    result.map_err(|why| ProtocolError::Recovery(name.into(), why))
}

impl Default for Registry {
    fn default() -> Self {
        let guard: Guard = |code| {
            code();
            Ok(())
        };
        Self { protocols: Vec::new(), guard, needs_storage: false, storage: None }
    }
}

impl fmt::Debug for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.protocols.iter().map(|it| (&it.0, it.1))).finish()
    }
}

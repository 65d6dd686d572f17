//! Tasks of the first node make one kind of call with 64 bytes, each after its previous call has returned.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use bytes::Bytes;

use crate::{Caller, Group, requests};

/// A row of the table of calls.
#[derive(Clone, Copy, PartialEq)]
pub enum Call {
    ConfirmedSend,
    Put,
    ConfirmedPut,
    ConfirmedPublish,
    Request,
    Query,
    Stats,
    Shard,
}

impl Call {
    pub const ALL: [(Self, &str); 8] = [
        (Self::ConfirmedSend, "confirmed `send`"),
        (Self::Put, "plain `put`"),
        (Self::ConfirmedPut, "confirmed `put`"),
        (Self::ConfirmedPublish, "confirmed `publish`"),
        (Self::Request, "`call`"),
        (Self::Query, "`query`"),
        (Self::Stats, "`stats`"),
        (Self::Shard, "call to a shard"),
    ];
}

type Pending = Pin<Box<dyn Future<Output = Result<()>> + Send>>;

/// Makes a call, given a key and a payload.
#[derive(Clone)]
pub struct Operation(Arc<dyn Fn(String, Bytes) -> Pending + Send + Sync>);

impl Operation {
    /// Each call gets a clone of `client`.
    pub fn new<C, F>(
        client: C,
        call: impl Fn(C, String, Bytes) -> F + Send + Sync + 'static,
    ) -> Self
    where
        C: Clone + Send + Sync + 'static,
        F: Future<Output = Result<()>> + Send + 'static,
    {
        Self(Arc::new(move |key, payload| Box::pin(call(client.clone(), key, payload))))
    }
}

/// A caller with a key of its own.
struct Keyed(Operation, String);

impl Caller for Keyed {
    async fn call(&self, payload: Bytes) -> Result<usize> {
        let Self(Operation(call), key) = self;
        let length = payload.len();
        call(key.clone(), payload).await.map(|()| length)
    }
}

pub(crate) async fn measure<G: Group>(
    call: Call,
    nodes: usize,
    callers: usize,
    duration: Duration,
) -> Result<Option<f64>> {
    let group = G::start(nodes).await?;
    let mut rate = None;
    if let Some(operation) = group.serve(call).await? {
        let callers = (0..callers).map(|number| Keyed(operation.clone(), format!("key{number}")));
        rate = Some(requests::rate(callers.collect(), duration).await?);
    }
    group.close().await?;
    Ok(rate)
}

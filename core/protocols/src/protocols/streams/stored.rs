//! The serialised form of [`Streams`], the state of the reliable broadcast protocol.
//!
//! *Traces*, the replayable recordings of a node, contain this state. To keep old traces readable,
//! newer features store their state in additional variants of `Mode`. Without those features, the
//! format is the same as in early builds of 0.1.0.

use alloc::vec::Vec;

use rumormill_contract::Peer;
use serde::{Deserialize, Serialize};

use crate::protocols::renyi_erdos::Fanout;
use crate::protocols::streams::Streams;
use crate::protocols::streams::moving::Steadiness;
use crate::protocols::streams::reporting::Tracking;
use crate::protocols::streams::settings::Settings;
use crate::protocols::streams::stability::Stability;
use crate::protocols::streams::stream::Stream;
use crate::protocols::streams::table::Table;

#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Stored<P: Peer> {
    settings: Settings,
    fanout: Fanout,
    draft: Vec<u8>,
    streams: Vec<Stream<P>>,
    accepts: bool,
    mode: Mode<P>,
    age: u8,
    ticking: bool,
    #[serde(rename = "first_told")]
    digest_start: u32,
}

/// The optional features that are enabled, with their state. This field used to be an
/// `Option<u64>`, so `Plain` and `Reporting` serialise like `None` and `Some`.
#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
enum Mode<P: Peer> {
    Plain,
    Reporting(u64),
    Stable(Option<u64>, Stability<P>, Vec<Tracking<P>>),
    Batches(Option<u64>, Option<Stability<P>>, Vec<Tracking<P>>),
    /// The last field says whether the node delivers batches.
    Steady(Option<u64>, Option<Stability<P>>, Vec<Tracking<P>>, Steadiness<P>, bool),
}

impl<P: Peer> From<Streams<P>> for Stored<P> {
    fn from(it: Streams<P>) -> Self {
        let Streams { settings, fanout, draft, accepts, age, ticking, digest_start, .. } = it;
        let tracking = it.streams.iter().map(|stream| stream.tracking);
        let mode = match (it.stability, it.steadiness) {
            (stability, Some(steadiness)) => Mode::Steady(
                it.reported,
                stability,
                tracking.collect(),
                steadiness,
                it.delivers_batches,
            ),
            (stability, None) if it.delivers_batches => {
                Mode::Batches(it.reported, stability, tracking.collect())
            }
            (Some(stability), None) => Mode::Stable(it.reported, stability, tracking.collect()),
            (None, None) => it.reported.map_or(Mode::Plain, Mode::Reporting),
        };
        let streams = it.streams.to_vec();
        Self { settings, fanout, draft, streams, accepts, mode, age, ticking, digest_start }
    }
}

impl<P: Peer> From<Stored<P>> for Streams<P> {
    fn from(it: Stored<P>) -> Self {
        let Stored {
            settings,
            fanout,
            draft,
            mut streams,
            accepts,
            age,
            ticking,
            digest_start,
            mode,
        } = it;
        let delivers_batches = matches!(mode, Mode::Batches(..) | Mode::Steady(.., true));
        let steadiness = if let Mode::Steady(.., it, _) = &mode { Some(it.clone()) } else { None };
        let (reported, stability, tracking) = match mode {
            Mode::Plain => (None, None, Vec::new()),
            Mode::Reporting(count) => (Some(count), None, Vec::new()),
            Mode::Stable(reported, stability, tracking) => (reported, Some(stability), tracking),
            Mode::Batches(reported, stability, tracking)
            | Mode::Steady(reported, stability, tracking, ..) => (reported, stability, tracking),
        };
        streams.iter_mut().zip(tracking).for_each(|(stream, tracking)| stream.tracking = tracking);
        let streams = Table::new(streams);
        Self {
            settings,
            fanout,
            draft,
            streams,
            accepts,
            reported,
            stability,
            steadiness,
            delivers_batches,
            age,
            ticking,
            digest_start,
        }
    }
}

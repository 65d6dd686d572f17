//! The test harness of a transport *path*, the reliable channel between two nodes. A path carries
//! two kinds of data: *messages* of the broadcast protocol, and *frames* of the other protocols.
//! Each packet holds one numbered *chunk* of this data. A long frame is split into *fragments*,
//! which travel in separate chunks.
//!
//! The harness runs the real send and receive buffers, but replaces their timers and the table of
//! paths. It logs what is sent, received and dropped.

use std::collections::{BTreeMap, VecDeque};
use std::mem;

use bytes::Bytes;
use rumormill_contract::{Never, Peer, Protocol, Ticks};
use rumormill_engine::ModelPeer;
use serde::{Deserialize, Serialize};

use crate::framework::recast;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Settings {
    /// The maximum size of a chunk, in bytes.
    pub(super) chunk: usize,
    /// The size of a *bundle* (a large packet with several chunks) while no MTU has been
    /// discovered, in bytes. With 0, bundles are sent only after a discovery.
    pub(super) bundle: usize,
    /// The congestion window, in bytes.
    pub(super) window: usize,
    /// The maximum number of consecutive probes for a missing acknowledgement. After that, the
    /// sender gives up on the unacknowledged chunks.
    pub(super) probes: u8,
    /// How long a path may be idle before its state is discarded; `None` keeps it for ever.
    pub(super) idle: Option<Ticks>,
    /// Injects a fault in which chunk numbers go backwards. The first path then starts counting at
    /// 8, and later paths at 0.
    pub(super) rewinds: bool,
    /// Whether the receiver's memory for reordering and reassembly can run out at any time.
    pub(super) is_short_of_memory: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Kind {
    Message,
    Frame,
    /// A frame that overtakes the queued frames. Its bytes are capital letters.
    Urgent,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Request {
    /// Sends a message or a frame that takes this number of chunks.
    Send(Kind, usize),
    /// Abandons the unacknowledged chunks, but keeps the queued data. A real path does this when
    /// its packets turn out to be too large for the network.
    Abandon,
    /// Sends the next probe of path MTU discovery.
    ProbeMtu,
    /// Makes the network drop all further packets of this node that exceed one chunk.
    Shrink,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Timer {
    /// The loss or probe timeout of the path to this peer.
    Timeout(ModelPeer),
    Idle(ModelPeer),
}

/// A message or a frame, with its receiver or its sender.
pub(super) type Entry = (ModelPeer, Kind, Bytes);

/// The ground truth about one incarnation of a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Log {
    pub(super) sent: Vec<Entry>,
    /// The sent entries that are required to arrive. When a path reports that it has dropped data,
    /// its earlier entries are removed from this list.
    pub(super) owed: Vec<Entry>,
    pub(super) received: Vec<Entry>,
    /// The sum of all drops that were reported.
    pub(super) dropped: u64,
    pub(super) has_shrunk: bool,
    /// The size of the largest MTU probe that the network has let through. It is reset to 0 when a
    /// loss makes the path give up its discovered size.
    pub(super) probed: usize,
}

const TIMEOUT: Ticks = Ticks(2);

/// The longest header of a fragment in these suites.
const HEADER: usize = 6;

/// Scales a discovered packet size down to the model's tiny chunks. The largest size, 8,800 bytes,
/// becomes 60 bytes: a bundle of two 30-byte chunks.
const SCALE: usize = 146;

/// Defines the harness. This is a macro because the path and its copy with seeded bugs have the
/// same methods, but share no trait.
macro_rules! host {
    ($module:ident, $($path:ident)::+) => {
        pub(super) mod $module {
            use $($path)::+::{
                Bulk, Data, Incoming, MtuDiscovery, Outgoing, Packet, ReceiveBuffer, SendBuffer,
                Timer as Timeout,
            };

            use super::*;

            type Context<'a> = rumormill_contract::Context<'a, ModelPeer, Host>;

            #[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
            pub(in crate::protocols::path) struct Host {
                pub(super) settings: Settings,
                /// The latest known incarnation of the other node.
                pub(super) peer: ModelPeer,
                pub(super) paths: BTreeMap<ModelPeer, Path>,
                /// The number with which the next new path begins its chunks. When an idle path is
                /// discarded, this is raised above that path's chunk numbers, so that no number is
                /// reused.
                pub(super) first_number: u64,
                pub(in crate::protocols::path) log: Log,
            }

            #[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
            pub(super) struct Path {
                messages: VecDeque<Bytes>,
                frames: Outgoing,
                sender: SendBuffer<()>,
                receiver: ReceiveBuffer,
                incoming: Incoming,
                pub(super) mtu: MtuDiscovery,
            }

            impl Path {
                fn has_chunk(&self) -> bool {
                    self.sender.has_chunk(!self.messages.is_empty() || self.frames.bytes() > 0)
                }

                pub(super) fn is_idle(&self) -> bool {
                    self.sender.in_flight == 0 && !self.has_chunk()
                }

                fn poll(&mut self, settings: Settings) -> Option<Packet> {
                    let Settings { chunk, bundle, window, .. } = settings;
                    let capacity = self.mtu.size().map_or(bundle, |it| it / SCALE).max(chunk);
                    let may_send = self.has_chunk() && self.sender.in_flight < window;
                    let encode = |_, space| {
                        let message = self.messages.pop_front().map(Into::into);
                        message.or_else(|| self.frames.share(space)).unwrap_or_else(|| {
                            let mut fragment = Vec::new();
                            self.frames.fill(&mut fragment, space);
                            Bytes::from(fragment).into()
                        })
                    };
                    let probe = self.sender.probe(());
                    let send = || self.sender.send((), chunk, capacity, encode);
                    let (serial, data) = probe.or_else(|| may_send.then(send))?;
                    Some(Packet { serial: Some(serial), data, ..Packet::default() })
                }

                /// Receives a chunk, and returns the messages and frames that are now complete. In
                /// this harness, a chunk that begins with a letter is a message. Any other chunk is
                /// one fragment of a frame.
                fn receive(&mut self, data: Option<Data>, may_wait: bool) -> Vec<(Kind, Bytes)> {
                    let mut read = |bytes: Bytes| {
                        if bytes[0].is_ascii_lowercase() {
                            return Some((Kind::Message, bytes));
                        }
                        let (_tag, flags, position, bytes): (u8, u8, u64, &[u8]) =
                            postcard::from_bytes(&bytes).expect("it is a fragment");
                        let content = (None::<()>, bytes);
                        let fragment = recast(&(position, flags & 1 != 0, flags & 2 != 0, content));
                        let frame = self.incoming.join(fragment, may_wait)?;
                        let is_urgent = frame[0].is_ascii_uppercase();
                        Some((if is_urgent { Kind::Urgent } else { Kind::Frame }, frame))
                    };
                    let mut received = Vec::new();
                    self.receiver.receive(data, may_wait, |bytes| received.extend(read(bytes)));
                    received
                }
            }

            impl Host {
                fn path(&mut self, peer: ModelPeer) -> &mut Path {
                    self.paths.entry(peer).or_insert_with(|| Path {
                        frames: Outgoing::new(self.first_number),
                        sender: SendBuffer::new(self.first_number),
                        ..Path::default()
                    })
                }

                /// Sends what the path allows, sets its timers, and logs its drops.
                fn flush(&mut self, context: &mut Context<'_>, peer: ModelPeer) {
                    let mtu = if self.log.has_shrunk { self.settings.chunk } else { usize::MAX };
                    let (settings, path) = (self.settings, self.path(peer));
                    while let Some(packet) = path.poll(settings) {
                        if packet.data.as_ref().is_none_or(|data| data.length() <= mtu) {
                            context.send(packet, &[peer]);
                        }
                    }
                    match path.sender.timer() {
                        Some(_) => context.set_timer(TIMEOUT, Timer::Timeout(peer)),
                        None => context.cancel_timer(Timer::Timeout(peer)),
                    }
                    settings.idle.inspect(|idle| context.set_timer(*idle, Timer::Idle(peer)));

                    let abandoned = mem::take(&mut path.sender.dropped);
                    let incomplete = path.receiver.take_dropped() + path.incoming.take_dropped();
                    self.log.dropped += abandoned + incomplete;
                    self.log.owed.retain(|(to, ..)| *to != peer || abandoned == 0);
                }

                fn on_timeout(&mut self, context: &mut Context<'_>, peer: ModelPeer) {
                    let (probes, path) = (self.settings.probes, self.path(peer));
                    if let Some(Timeout::Loss) = path.sender.timer() {
                        // A chunk may be lost if a later one has been acknowledged. Always treat
                        // the first such chunk as lost. For each further one, the checker explores
                        // both outcomes.
                        let mut is_first = true;
                        path.sender.detect_losses(|(), _, _| {
                            mem::take(&mut is_first) || context.random(2) == 0
                        });
                        let was_confirmed = path.mtu.size().is_some();
                        path.mtu.on_loss();
                        if was_confirmed {
                            self.log.probed = 0;
                        }
                    } else if path.sender.on_probe_timeout(probes) {
                        let waiting = mem::take(&mut path.messages).len() + path.frames.clear();
                        path.sender.dropped += waiting as u64;
                    }
                    self.flush(context, peer);
                }

                fn enqueue(&mut self, kind: Kind, chunks: usize) {
                    let (peer, chunk) = (self.peer, self.settings.chunk);
                    let length = if kind == Kind::Message { chunk } else { chunk - HEADER };
                    let first = if kind == Kind::Urgent { b'A' } else { b'a' };
                    let letter = first + self.log.sent.len() as u8;
                    let bytes = Bytes::from(vec![letter; chunks * length]);
                    self.log.sent.push((peer, kind, bytes.clone()));
                    self.log.owed.push((peer, kind, bytes.clone()));
                    let path = self.path(peer);
                    match kind {
                        Kind::Message => path.messages.push_back(bytes),
                        Kind::Frame => path.frames.push(Bulk::of(bytes, Bytes::new())),
                        Kind::Urgent => path.frames.push(Bulk::of(bytes, Bytes::new()).urgent()),
                    }
                }

                fn probe_mtu(&mut self, context: &mut Context<'_>) {
                    let probe = self.path(self.peer).mtu.probe(0);
                    if let Some(probe) = probe.filter(|_| !self.log.has_shrunk) {
                        self.log.probed = self.log.probed.max(probe.padding());
                        let packet = Packet { mtu: Some(probe), ..Packet::default() };
                        context.send(packet, &[self.peer]);
                    }
                }

                fn forget(&mut self, peer: ModelPeer) {
                    for (_, path) in self.paths.extract_if(peer..=peer, |_, path| path.is_idle()) {
                        let next = self.first_number.max(path.sender.next_number());
                        self.first_number = if self.settings.rewinds { 0 } else { next };
                    }
                }
            }

            impl Protocol<ModelPeer> for Host {
                type Message = Packet;
                type Timer = Timer;
                type Request = Request;
                type Notice = Never;

                fn on_start(&mut self, context: &mut Context<'_>) {
                    if context.me().life() > 0 {
                        context.send(Packet::default(), &[self.peer]);
                    }
                }

                fn on_request(&mut self, context: &mut Context<'_>, request: Request) {
                    match request {
                        Request::Send(kind, chunks) => self.enqueue(kind, chunks),
                        Request::Abandon => self.path(self.peer).sender.abandon(),
                        Request::ProbeMtu => self.probe_mtu(context),
                        Request::Shrink => self.log.has_shrunk = true,
                    }
                    self.flush(context, self.peer);
                }

                /// Handles a packet, and acknowledges it at once. A real receiver may delay or
                /// merge acknowledgements. To the sender that looks like network delay or loss,
                /// which the model already covers.
                fn on_message(
                    &mut self,
                    context: &mut Context<'_>,
                    from: ModelPeer,
                    Packet { ack, serial, data, mtu }: Packet,
                ) {
                    if from.supersedes(&self.peer) {
                        self.peer = from;
                    }
                    let (settings, path) = (self.settings, self.path(from));
                    if let Some(answer) = mtu.and_then(|it| path.mtu.on_message(it)) {
                        context.send(Packet { mtu: Some(answer), ..Packet::default() }, &[from]);
                    }
                    if ack.is_some_and(|ack| path.sender.on_ack(&ack, |_, (), _| {})) {
                        path.sender.detect_losses(|(), _, _| false);
                    }
                    if let Some(serial) = serial {
                        let may_wait = !settings.is_short_of_memory || context.random(2) == 0;
                        let received = path.receive(data, may_wait);
                        let ack = Some(path.receiver.ack(serial, Default::default()));
                        context.send(Packet { ack, ..Packet::default() }, &[from]);
                        let entries = received.into_iter().map(|(kind, bytes)| (from, kind, bytes));
                        self.log.received.extend(entries);
                    }
                    self.flush(context, from);
                }

                fn on_timer(&mut self, context: &mut Context<'_>, timer: Timer) {
                    match timer {
                        Timer::Timeout(peer) => self.on_timeout(context, peer),
                        Timer::Idle(peer) => self.forget(peer),
                    }
                }
            }
        }
    };
}

host!(real, rumormill_protocols::protocols::path);
host!(seeded, crate::bugs::path);

impl real::Host {
    pub(super) fn new(settings: Settings, peer: ModelPeer) -> Self {
        let first_number = if settings.rewinds { 8 } else { 0 };
        Self { settings, peer, paths: BTreeMap::new(), first_number, log: Log::default() }
    }

    /// The largest packet size that MTU discovery has confirmed on any path.
    pub(super) fn discovered_size(&self) -> Option<usize> {
        self.paths.values().filter_map(|path| path.mtu.size()).max()
    }

    /// Whether no path has queued or unacknowledged data.
    pub(super) fn is_idle(&self) -> bool {
        self.paths.values().all(real::Path::is_idle)
    }
}

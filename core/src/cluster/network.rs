//! A simulated network of [`Endpoint`]s, for tests without sockets, threads or a clock.

mod conditions;
mod links;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;
use core::net::{Ipv4Addr, SocketAddr};
use core::time::Duration;

use rand::RngExt;
use rumormill_contract::{Epoch, SocketPeer};

pub use self::conditions::{Bottleneck, Conditions, Impairment};
use self::links::Links;
pub use self::links::Traffic;
use super::{Endpoint, EndpointBuilder, Output, StartError};

/// The wall-clock time at which a network begins, in milliseconds since 1970.
const FIRST_EPOCH: u64 = 1_700_000_000_000;

/// Endpoints, and the simulated links between them. A *node* is an index into `endpoints`.
///
/// The network fires the endpoints' timers, and carries their datagrams under [`Conditions`] that a
/// test may change at any time. Computation takes no simulated time. The same seed and the same calls
/// give the same run.
///
/// | to advance the time | the nodes run | their outputs |
/// |---|---|---|
/// | [`run_for`](Self::run_for) | whenever a datagram arrives or a timer expires | go to a closure |
/// | [`step`](Self::step) | once, as in a frame of a game loop | wait for [`Endpoint::poll`] |
/// | [`step_with`](Self::step_with) | once, and a closure may drop or rewrite each datagram | wait for [`Endpoint::poll`] |
///
/// The endpoints and the time are fields, so that one expression can borrow both:
/// `network.endpoints[0].broadcast(network.now, "hello")`.
#[derive(Debug)]
pub struct Network {
    /// The nodes. A test may add or replace endpoints that it has started itself. Each receives the
    /// datagrams to the address in its [`id`](Endpoint::id).
    pub endpoints: Vec<Endpoint>,
    /// The simulated time, which begins at zero.
    pub now: Duration,
    /// The delays and faults. At first there are none.
    pub conditions: Conditions,
    /// What the network has carried. Assign the default to count anew.
    pub traffic: Traffic,
    links: Links,
    /// The coming inputs by their time. A serial number keeps simultaneous inputs in the order of
    /// their scheduling.
    inputs: BTreeMap<(Duration, u64), Input>,
    next_serial: u64,
    /// The time of each node's next wake-up. Any other wake-up in `inputs` is obsolete.
    wakes_at: BTreeMap<usize, Duration>,
    /// The node that was last found at each address.
    known_addresses: BTreeMap<SocketAddr, usize>,
    /// The buffer of the last delivered datagram. With it, a network without delay allocates nothing
    /// in its steady state, so a test can count the allocations of the endpoints.
    spare_buffer: Vec<u8>,
}

#[derive(Debug)]
enum Input {
    WakeUp(usize),
    Datagram(Datagram),
}

/// A datagram on its way through a [`Network`].
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Datagram {
    /// The node that has sent it.
    pub sender: usize,
    /// The node that will receive it, or `None` if no node has the destination address. Change it to
    /// reroute the datagram.
    pub receiver: Option<usize>,
    /// The source address that the receiver will see.
    pub source: SocketAddr,
    /// The address to which the sender has sent it.
    pub destination: SocketAddr,
    /// The bytes of the datagram.
    pub contents: Vec<u8>,
    /// Whether it is data under congestion control.
    pub is_paced: bool,
    /// Whether the sender forbids its fragmentation.
    pub dont_fragment: bool,
    /// Whether the sender asks for a new source port.
    pub prefers_new_port: bool,
}

impl Network {
    /// A network without nodes. The seed determines all losses, delays and entropy.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self {
            endpoints: Vec::new(),
            now: Duration::ZERO,
            conditions: Conditions::default(),
            traffic: Traffic::default(),
            links: Links::new(seed),
            inputs: BTreeMap::new(),
            next_serial: 0,
            wakes_at: BTreeMap::new(),
            known_addresses: BTreeMap::new(),
            spare_buffer: Vec::new(),
        }
    }

    /// The address that [`start`](Self::start) gives to a node: `10.0.0.1:7000` for node 0, and so on.
    #[must_use]
    pub fn address(node: usize) -> SocketAddr {
        (Ipv4Addr::from_bits(0x0a00_0001 + node as u32), 7000).into()
    }

    /// Starts a further node with the builder's seeds, and returns its index.
    ///
    /// # Errors
    /// If [`EndpointBuilder::start`] fails.
    pub fn start(&mut self, builder: EndpointBuilder) -> Result<usize, StartError> {
        let node = self.endpoints.len();
        let id = SocketPeer::new(Self::address(node), self.epoch());
        let endpoint = builder.start(id, &self.entropy(), self.now)?;
        self.endpoints.push(endpoint);
        Ok(node)
    }

    /// Crashes a node, and starts a new endpoint at its address, with a greater epoch. The new
    /// endpoint runs even if the old one was [suspended](Conditions::suspended).
    ///
    /// # Errors
    /// If [`EndpointBuilder::start`] fails. The old endpoint then remains.
    pub fn restart(&mut self, node: usize, builder: EndpointBuilder) -> Result<(), StartError> {
        let old = self.endpoints[node].id();
        let epoch = Epoch(self.epoch().0.max(old.epoch().0 + 1));
        let id = SocketPeer::new(old.address(), epoch);
        self.endpoints[node] = builder.start(id, &self.entropy(), self.now)?;
        self.conditions.suspended.remove(&node);
        Ok(())
    }

    /// Draws the entropy for an endpoint that the test starts itself. Anyone who knows the seed can
    /// predict it, so never use it outside a test.
    pub fn entropy(&mut self) -> [u8; 32] {
        self.links.random.random()
    }

    /// Advances the time. Each node runs at the start, and then whenever a datagram arrives or a
    /// timer expires.
    ///
    /// `handle` stands for the applications. For each output, it gets the node, the node's endpoint,
    /// the time and the output.
    pub fn run_for(
        &mut self,
        time: Duration,
        mut handle: impl FnMut(usize, &mut Endpoint, Duration, Output),
    ) {
        let end = self.now + time;
        for node in 0..self.endpoints.len() {
            self.take_turn(node, &mut handle);
        }
        while let Some((node, datagram)) = self.next_input(end) {
            if let Some(datagram) = datagram {
                self.deliver(datagram);
            }
            self.take_turn(node, &mut handle);
        }
    }

    /// Advances the time in one jump, and delivers the datagrams that have arrived by then. Then one
    /// node after the other fires its timers and [transmits](Self::transmit).
    pub fn step(&mut self, time: Duration) {
        self.step_with(time, |_| true);
    }

    /// As [`step`](Self::step), but each datagram passes `filter` before the [`Conditions`] apply.
    /// The filter may change the datagram, and returns `false` to drop it.
    pub fn step_with(&mut self, time: Duration, mut filter: impl FnMut(&mut Datagram) -> bool) {
        self.now += time;
        self.deliver_arrived();
        for node in 0..self.endpoints.len() {
            if self.is_running(node) {
                self.endpoints[node].handle_timeout(self.now);
                self.transmit(node, &mut filter);
            }
        }
    }

    fn epoch(&self) -> Epoch {
        Epoch(FIRST_EPOCH + self.now.as_millis() as u64)
    }

    fn is_running(&self, node: usize) -> bool {
        node < self.endpoints.len() && !self.conditions.suspended.contains(&node)
    }

    fn take_turn(
        &mut self,
        node: usize,
        handle: &mut impl FnMut(usize, &mut Endpoint, Duration, Output),
    ) {
        if !self.is_running(node) {
            return;
        }
        let endpoint = &mut self.endpoints[node];
        endpoint.handle_timeout(self.now);
        while let Some(output) = endpoint.poll(self.now) {
            handle(node, endpoint, self.now, output);
        }
        self.end_turn(node, None);
    }

    fn schedule(&mut self, at: Duration, input: Input) {
        self.inputs.insert((at, self.next_serial), input);
        self.next_serial += 1;
    }

    /// The test may have replaced endpoints, so a known address is checked before it is used.
    fn node_at(&mut self, address: SocketAddr) -> Option<usize> {
        let is_there = |endpoint: &Endpoint| endpoint.id().address() == address;
        if let Some(&node) = self.known_addresses.get(&address)
            && self.endpoints.get(node).is_some_and(is_there)
        {
            return Some(node);
        }
        let node = self.endpoints.iter().position(is_there)?;
        self.known_addresses.insert(address, node);
        Some(node)
    }
}

/// # Another order of events
///
/// The following methods are the parts of `step` and `run_for`.
impl Network {
    /// Sends those datagrams of a node that pass `filter`. A datagram without delay is delivered at
    /// once.
    pub fn transmit(&mut self, node: usize, mut filter: impl FnMut(&mut Datagram) -> bool) {
        while let Some(mut datagram) = self.intercept(node) {
            if filter(&mut datagram) {
                self.send(datagram);
                self.deliver_arrived();
            }
        }
    }

    /// Takes the next datagram that a node has to send. The test may then [`send`](Self::send) or
    /// [`deliver`](Self::deliver) it at any time, and any number of times.
    pub fn intercept(&mut self, node: usize) -> Option<Datagram> {
        let source = self.endpoints[node].id().address();
        let transmit = self.endpoints[node].poll_transmit(1)?;
        let mut datagram = Datagram {
            sender: node,
            receiver: None,
            source,
            destination: transmit.destination,
            contents: mem::take(&mut self.spare_buffer),
            is_paced: transmit.is_paced,
            dont_fragment: transmit.dont_fragment,
            prefers_new_port: transmit.prefers_new_port,
        };
        datagram.contents.clear();
        datagram.contents.extend_from_slice(transmit.contents);
        datagram.receiver = self.node_at(datagram.destination);
        Some(datagram)
    }

    /// Puts a datagram on its way, under the present [`Conditions`].
    pub fn send(&mut self, datagram: Datagram) {
        let arrival = self.links.carry(self.now, &datagram, &self.conditions, &mut self.traffic);
        if let Some(at) = arrival {
            self.schedule(at, Input::Datagram(datagram));
        }
    }

    /// Hands a datagram to its receiver at once, unless the receiver is suspended.
    pub fn deliver(&mut self, mut datagram: Datagram) {
        if let Some(node) = datagram.receiver.filter(|node| self.is_running(*node)) {
            self.endpoints[node].handle_datagram(self.now, datagram.source, &mut datagram.contents);
        }
        self.spare_buffer = datagram.contents;
    }

    /// Delivers the datagrams that have arrived by now.
    pub fn deliver_arrived(&mut self) {
        while let Some((_, datagram)) = self.next_input(self.now) {
            if let Some(datagram) = datagram {
                self.deliver(datagram);
            }
        }
    }

    /// Advances the time to the next input of a running node, and returns that node. The input is
    /// either a datagram to [`deliver`](Self::deliver), or a wake-up that
    /// [`end_turn`](Self::end_turn) has scheduled.
    ///
    /// If there is no input until `end`, advances the time to `end`, and returns `None`.
    pub fn next_input(&mut self, end: Duration) -> Option<(usize, Option<Datagram>)> {
        while let Some(entry) = self.inputs.first_entry().filter(|entry| entry.key().0 <= end) {
            let ((at, _), input) = entry.remove_entry();
            self.now = self.now.max(at);
            let (node, datagram) = match input {
                Input::WakeUp(node) if self.wakes_at.get(&node) == Some(&at) => {
                    self.wakes_at.remove(&node);
                    (Some(node), None)
                }
                Input::WakeUp(_) => continue,
                Input::Datagram(datagram) => (datagram.receiver, Some(datagram)),
            };
            if let Some(node) = node.filter(|node| self.is_running(*node)) {
                return Some((node, datagram));
            }
        }
        self.now = self.now.max(end);
        None
    }

    /// Sends all datagrams of a node, and schedules a wake-up for the endpoint's next timeout, or
    /// for the application's `deadline` if that is earlier. A closed endpoint gets no wake-up.
    pub fn end_turn(&mut self, node: usize, deadline: Option<Duration>) {
        while let Some(datagram) = self.intercept(node) {
            self.send(datagram);
        }
        let Some(timeout) = self.endpoints[node].poll_timeout() else { return };
        let at = timeout.min(deadline.unwrap_or(Duration::MAX)).max(self.now);
        if self.wakes_at.get(&node).is_none_or(|scheduled| at < *scheduled) {
            self.wakes_at.insert(node, at);
            self.schedule(at, Input::WakeUp(node));
        }
    }

    /// Offers a packet of another program to the [downlink](Impairment::downlink) of a node. Returns
    /// whether the packet fits into the link's queue, and the time at which that queue becomes
    /// empty.
    pub fn send_cross_traffic(&mut self, node: usize, size: usize) -> (bool, Duration) {
        let Some(link) = self.conditions.impairment(node).downlink else { return (true, self.now) };
        let idle_at = self.links.downlinks_idle_at.entry(node).or_default();
        (link.pass(idle_at, self.now, size).is_some(), *idle_at)
    }
}

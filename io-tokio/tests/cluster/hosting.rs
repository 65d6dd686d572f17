//! Protocols of the application: their neighbours, their start and their end.

use std::iter;
use std::panic::{AssertUnwindSafe, RefUnwindSafe, UnwindSafe, catch_unwind};

use bytes::Bytes;
use rumormill_contract::util::seen;
use rumormill_contract::wire::{Malformed, Reader, Wire, Writer};
use rumormill_contract::{
    Change, Context, Neighborhood, Never, Protocol, SocketPeer, Ticks, rumor,
};
use rumormill_protocols::protocols::renyi_erdos::{self, RenyiErdos};
use rumormill_tokio::cluster::hosting::{Exclusion, Problem, ProtocolError, ProtocolHandle};
use rumormill_tokio::cluster::{
    Cluster, ClusterBuilder, EndpointBuilder, Event, JoinError, MemoryNetwork, StartError, Warning,
};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep, timeout};

use crate::support::{Result, config, node, secs, until};

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Blob(pub(crate) Bytes);

pub(crate) fn blob(length: usize) -> Blob {
    Blob(vec![7; length].into())
}

impl Wire for Blob {
    fn encode(&self, frame: &mut Writer<'_>) {
        frame.payload(&self.0);
    }

    fn decode(frame: &mut Reader<'_>) -> std::result::Result<Self, Malformed> {
        frame.payload(usize::MAX).map(Self)
    }
}

/// A protocol that carries out the test's requests, and records its events.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Puppet {
    first_neighbors: Vec<SocketPeer>,
    pub(crate) changes: Vec<Change<SocketPeer>>,
    draw: u32,
    pub(crate) received: usize,
    repeated: Option<(Ticks, Box<Order>)>,
    is_holding: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) enum Order {
    Send(Blob),
    SendTo(SocketPeer),
    Repeat(Ticks, Box<Self>),
    /// Makes the protocol report no capacity and unflushed messages for this long.
    Hold(Ticks),
    Remove(SocketPeer),
    Panic,
}

impl Protocol<SocketPeer> for Puppet {
    type Message = Blob;
    type Timer = ();
    type Request = Order;
    type Notice = Blob;

    fn on_start(&mut self, context: &mut Context<'_, SocketPeer, Self>) {
        self.first_neighbors = context.neighborhood().peers().into();
        self.draw = context.random(u32::MAX);
    }

    fn on_neighbor(&mut self, _: &mut Context<'_, SocketPeer, Self>, change: Change<SocketPeer>) {
        self.changes.push(change);
    }

    /// A message from itself causes two more.
    fn on_message(
        &mut self,
        context: &mut Context<'_, SocketPeer, Self>,
        from: SocketPeer,
        it: Blob,
    ) {
        self.received += 1;
        match from == context.me() {
            true => (0..2).for_each(|_| context.send(it.clone(), &[from])),
            false => context.notify(it),
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_, SocketPeer, Self>, (): ()) {
        self.is_holding = false;
        if let Some((period, order)) = self.repeated.clone() {
            context.set_timer(period, ());
            self.on_request(context, *order);
        }
    }

    fn on_request(&mut self, context: &mut Context<'_, SocketPeer, Self>, order: Order) {
        match order {
            Order::Send(it) => context.send_to_all(it),
            Order::SendTo(peer) => context.send(blob(20_000), &[peer]),
            Order::Repeat(period, order) => {
                self.repeated = Some((period, order));
                context.set_timer(period, ());
            }
            Order::Hold(time) => {
                self.is_holding = true;
                context.set_timer(time, ());
            }
            Order::Remove(peer) => _ = context.remove_neighbor(peer),
            Order::Panic => panic!("as ordered, with a draw of {}", context.random(1000)),
        }
    }

    fn has_room(&self, _: &Order) -> bool {
        !self.is_holding
    }

    fn is_flushed(&self, _: &Neighborhood<SocketPeer>) -> bool {
        !self.is_holding
    }
}

pub(crate) fn host(network: &MemoryNetwork) -> ClusterBuilder {
    node(network).protocol("puppet", 1, Puppet::default())
}

pub(crate) fn puppet(node: &Cluster) -> ProtocolHandle<Puppet> {
    node.protocol("puppet").expect("it is hosted")
}

pub(crate) async fn join<const N: usize>(builder: &ClusterBuilder) -> Result<[Cluster; N]> {
    let mut nodes = Vec::new();
    for _ in 0..N {
        nodes.push(builder.clone().seeds(nodes.first().map(Cluster::address)).join().await?);
    }
    Ok(nodes.try_into().expect("there are N"))
}

/// The warnings of a node since its start. All are about protocols, and it has suspected no member.
pub(crate) fn problems(node: &Cluster) -> Vec<Problem> {
    let mut events = node.events();
    let problem = |event| match event {
        Event::Warning(Warning::Protocol { problem, .. }) => Some(problem),
        Event::Warning(_) | Event::Suspected(_) => panic!("{event:?}"),
        _ => None,
    };
    iter::from_fn(|| events.try_next()).filter_map(problem).collect()
}

#[tokio::test(start_paused = true)]
async fn the_neighbours_are_the_live_members_with_the_same_name_and_version() -> Result {
    let network = MemoryNetwork::new(1);
    let [a, b] = join(&host(&network)).await?;
    assert_eq!(
        puppet(&b).read(|it| (it.first_neighbors.clone(), it.changes.len())),
        (vec![a.id()], 0)
    );
    assert_eq!(puppet(&a).read(|it| it.changes.clone()), [Change::Up(b.id())]);

    let other = node(&network).seed(a.address());
    let plain = other.clone().join().await?;
    let newer = other.protocol("puppet", 2, Puppet::default()).join().await?;
    puppet(&a).request(Order::Repeat(Ticks(1000), Order::Send(blob(1)).into())).await?;
    sleep(secs(130)).await;
    let others = Vec::from_iter(puppet(&a).status().others.iter().map(|(it, why)| (it.id(), *why)));
    assert_eq!(others, [(plain.id(), Exclusion::NotHosted), (newer.id(), Exclusion::Version(2))]);
    assert_eq!([&b, &newer].map(|node| puppet(node).read(|it| it.received > 0)), [true, false]);
    assert!(matches!(problems(&a)[..], [Problem::OtherVersion(_, 2)]));
    assert!(problems(&plain).is_empty() && plain.metrics().refused.is_empty());

    network.partition([b.address()], [&a, &plain, &newer].map(Cluster::address));
    until(|| puppet(&a).status().neighbors.is_empty()).await;
    puppet(&a).request(Order::SendTo(b.id())).await?;
    assert_eq!(puppet(&a).status().traffic.unreachable, 1);
    network.heal();
    until(|| puppet(&a).read(|it| it.changes[1..] == [Change::Down(b.id()), Change::Up(b.id())]))
        .await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_send_to_all_reaches_more_neighbours_than_a_draw_can() -> Result {
    let [sender, others @ ..] = join::<34>(&host(&MemoryNetwork::new(1))).await?;
    until(|| puppet(&sender).status().neighbors.len() == others.len()).await;
    puppet(&sender).request(Order::Send(blob(1))).await?;
    until(|| others.iter().all(|node| puppet(node).read(|it| it.received == 1))).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_message_to_a_contact_is_dropped_with_a_warning() -> Result {
    let [a, b] = join(&host(&MemoryNetwork::new(1))).await?;
    puppet(&a).request(Order::SendTo(SocketPeer::contact(b.address()))).await?;
    sleep(secs(1)).await;
    assert_eq!(problems(&a), [Problem::Contact(b.address())]);
    assert_eq!(puppet(&b).read(|it| it.received), 0);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_protocol_starts_after_the_join_and_does_not_wait_for_a_silent_member() -> Result {
    let network = MemoryNetwork::new(2);
    let [a, b] = join(&host(&network)).await?;
    network.set_loss(1.0);
    let c = host(&network).seed(a.address()).start().await?;
    assert!(timeout(secs(1), puppet(&c).request(Order::Panic)).await.is_err());
    network.set_loss(0.0);
    network.block(b.address(), c.address());
    timeout(secs(60), puppet(&c).request(Order::Send(blob(1)))).await??;
    assert_eq!(puppet(&c).read(|it| it.first_neighbors.clone()), [a.id()]);
    assert!(matches!(puppet(&c).status().others[..], [(_, Exclusion::Silent)]));
    network.heal();
    until(|| puppet(&c).status().neighbors.len() == 2).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn hosting_adds_no_retry_to_a_join() -> Result {
    let mut times = Vec::new();
    for builder in [node, host] {
        let begun = Instant::now();
        // A fixed seed gives both runs the same start-up jitter.
        join::<6>(&builder(&MemoryNetwork::new(11)).rng_seed(1)).await?;
        times.push(begun.elapsed());
    }
    assert!(times[1] < times[0] + secs(1) / 4, "{times:?}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn each_protocol_has_draws_of_its_own() -> Result {
    let node = node(&MemoryNetwork::new(3)).rng_seed(5);
    let with = |node: ClusterBuilder, name| node.protocol(name, 1, Puppet::default());
    let (one, two) =
        (with(node.clone(), "a").join().await?, with(with(node, "b"), "a").join().await?);
    let draw = |node: &Cluster, name| node.protocol::<Puppet>(name).map(|it| it.read(|it| it.draw));
    assert!(draw(&one, "a")? == draw(&two, "a")? && draw(&two, "a")? != draw(&two, "b")?);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn requests_wait_for_capacity_and_leaving_waits_for_their_messages() -> Result {
    let network = MemoryNetwork::new(4);
    let [a, b] = join(&host(&network)).await?;
    let (sender, begun) = (puppet(&a), Instant::now());
    sender.request(Order::Hold(Ticks(3000))).await?;
    network.set_loss(0.02);
    for length in iter::repeat_n(1, 2000).chain([100_000; 40]) {
        sender.request(Order::Send(blob(length))).await?;
        assert!(begun.elapsed() >= secs(3));
    }
    a.leave().await?;
    assert_eq!((puppet(&b).read(|it| it.received), problems(&a)), (2040, vec![]));
    assert_eq!(sender.request(Order::Panic).await, Err(ProtocolError::Closed));
    assert!(sender.notices().next().await.is_none() && network.dropped() > 0);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn leaving_waits_until_the_protocol_is_flushed_or_warns() -> Result {
    for (held, waited, expected) in [(3000, 3, vec![]), (60_000, 10, vec![Problem::Unflushed])] {
        let [a, _b] = join(&host(&MemoryNetwork::new(5))).await?;
        let begun = Instant::now();
        puppet(&a).request(Order::Hold(Ticks(held))).await?;
        a.leave().await?;
        assert_eq!((begun.elapsed().as_secs(), problems(&a)), (waited, expected));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_request_just_before_leaving_is_still_gossiped() -> Result {
    let [a, b] = join(&host(&MemoryNetwork::new(9))).await?;
    puppet(&a).request(Order::Repeat(Ticks(300), Order::Send(blob(1)).into())).await?;
    a.leave().await?;
    assert_eq!((puppet(&b).read(|it| it.received), problems(&a)), (3, vec![]));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn calling_the_node_while_reading_is_no_deadlock() -> Result {
    let [node] = join(&host(&MemoryNetwork::new(10))).await?;
    assert!(catch_unwind(AssertUnwindSafe(|| puppet(&node).read(|_| node.members()))).is_err());
    Ok(puppet(&node).request(Order::Send(blob(1))).await?)
}

#[tokio::test(start_paused = true)]
async fn what_cannot_be_hosted_is_refused() -> Result {
    fn has_common_traits<T: Clone + Default + Send + Sync + Unpin + UnwindSafe + RefUnwindSafe>() {}
    has_common_traits::<EndpointBuilder>();

    let network = MemoryNetwork::new(6);
    let with = |node: ClusterBuilder, name: &str| node.protocol(name, 2, Puppet::default());
    for (builder, cause) in [
        (with(host(&network), "puppet"), "two protocols"),
        (with(host(&network), "a b"), "white space"),
        ((0..16).fold(host(&network), |node, it| with(node, &it.to_string())), "at most 16"),
        (host(&network).config(config(|it| _ = it.overlay.get_or_insert_default())), "member list"),
    ] {
        let Err(JoinError::Start(StartError::Protocol(error))) = builder.join().await else {
            panic!("{cause}")
        };
        assert!(error.to_string().contains(cause), "{error}");
    }
    let node = host(&network).join().await?;
    assert!(matches!(node.protocol::<Puppet>("other"), Err(ProtocolError::Unknown(_))));
    assert!(matches!(node.protocol::<Register>("puppet"), Err(ProtocolError::OtherType(_))));
    Ok(())
}

/// The seed is fixed. With another, a node is missed with a probability of about 10⁻⁴.
#[tokio::test(start_paused = true)]
async fn algorithm_5_runs_unchanged() -> Result {
    let memory = seen::Memory { origins: 10, forget_after: None };
    let settings =
        renyi_erdos::Settings { margin: 4 * 64, memory, period: Ticks(100), max_payload: 10 };
    let builder = node(&MemoryNetwork::new(7)).protocol("rumors", 1, RenyiErdos::new(settings));
    let mut all = Vec::new();
    for node in join::<10>(&builder).await? {
        let rumors = node.protocol::<RenyiErdos<SocketPeer>>("rumors")?;
        rumors.request(renyi_erdos::Request::Size(10)).await?;
        all.push(rumors);
    }
    all[0].request(renyi_erdos::Request::Broadcast("hello".into())).await?;
    for rumors in &all {
        let notice = timeout(secs(1), rumors.notices().next()).await?;
        assert!(matches!(notice, Some(Ok(rumor::Notice::Delivered(it))) if it.payload == "hello"));
        assert!(matches!(rumors.status().traffic.sent, 6 | 7), "ln 10 + 4 is 6.3");
    }
    Ok(())
}

/// Pull anti-entropy for a value that is written once. An empty message asks for it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Register(Blob);

impl Protocol<SocketPeer> for Register {
    type Message = Blob;
    type Timer = ();
    type Request = Blob;
    type Notice = Never;

    fn on_start(&mut self, context: &mut Context<'_, SocketPeer, Self>) {
        context.set_timer(Ticks(2000), ());
    }

    fn on_timer(&mut self, context: &mut Context<'_, SocketPeer, Self>, (): ()) {
        if self.0 == blob(0) {
            context.send_to_neighbors(blob(0), 1);
            self.on_start(context);
        }
    }

    fn on_message(
        &mut self,
        context: &mut Context<'_, SocketPeer, Self>,
        from: SocketPeer,
        it: Blob,
    ) {
        if it != blob(0) {
            self.0 = it;
        } else if self.0 != it {
            context.send(self.0.clone(), &[from]);
        }
    }

    fn on_request(&mut self, _: &mut Context<'_, SocketPeer, Self>, it: Blob) {
        self.0 = it;
    }
}

#[tokio::test(start_paused = true)]
async fn a_state_of_one_mebibyte_converges_under_loss_and_after_a_restart() -> Result {
    let network = MemoryNetwork::new(8);
    let builder = node(&network).protocol("register", 1, Register::default());
    let nodes = join::<10>(&builder).await?;
    let value = Blob((0..1 << 20).map(|it: u32| (it % 251) as u8).collect());
    let register = |node: &Cluster| node.protocol::<Register>("register").expect("it is hosted");
    network.set_loss(0.05);
    register(&nodes[0]).request(value.clone()).await?;
    until(|| nodes.iter().all(|node| register(node).read(|it| it.0 == value))).await;
    assert!(network.dropped() > 300);

    // The partition drops the node's departure, so the others see a crash.
    network.partition([nodes[0].address()], nodes[1..].iter().map(Cluster::address));
    nodes[0].leave_within(secs(0)).await?;
    sleep(secs(1)).await;
    network.heal();
    let again = builder.bind(nodes[0].address()).seed(nodes[1].address()).join().await?;
    until(|| register(&again).read(|it| it.0 == value)).await;
    until(|| {
        nodes[1..]
            .iter()
            .all(|it| register(it).status().neighbors.iter().any(|it| it.id() == again.id()))
    })
    .await;
    Ok(())
}

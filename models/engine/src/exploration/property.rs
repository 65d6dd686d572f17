//! The properties that the model checker checks in a *world* (a model of a cluster). A property
//! consists of a predicate on states, and a kind that says when the predicate must hold.
//!
//! Three things decide a run of the model. The *scheduler* orders the events, the *adversary*
//! injects faults, and the nodes make random *draws*. Formulas such as `AG p` are in computation
//! tree logic (CTL).

use std::fmt;

use rumormill_contract::{Bias, Protocol};

use crate::ModelPeer;
use crate::lists::mapped;
use crate::world::{Application, Predicate, Snapshot};

/// The kind of a property: how a state predicate `p` must hold.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[doc(alias("invariant", "safety", "liveness"))]
#[non_exhaustive]
pub enum PropertyKind {
    /// An invariant: `p` holds in every reachable state (AG p).
    Always,
    /// Reachability: `p` holds in some reachable state (EF p).
    Sometimes,
    /// From every reachable state, some run leads to `p` (AG EF p).
    PossibleFromEverywhere,
    /// Every maximal run reaches `p`, for all choices of the scheduler, all faults and all draws
    /// (AF p). No fairness is assumed.
    Surely,
    /// `p` is reached with probability 1, whatever the scheduler and the adversary choose. Draws and
    /// random faults are left to chance.
    AlmostSurely,
    /// `p` is reached with probability 1 under every strongly fair scheduler. Such a scheduler
    /// takes an event infinitely often if the event is enabled infinitely often. The events are a
    /// node's timer, a message from one sender to a node, and a tick.
    ///
    /// Use this kind in a [fair](crate::world::WorldBuilder::fair) world. In other worlds, the
    /// scheduler can starve an event by never enabling it.
    AlmostSurelyIfFair,
    /// From every reachable state, `p` is reached with probability 1 under every strongly fair
    /// scheduler. So whenever `p` becomes false, it later becomes true again.
    ///
    /// If the world stops as soon as `p` holds, `p` never becomes false again. This kind then
    /// equals [`AlmostSurelyIfFair`](Self::AlmostSurelyIfFair).
    AgainIfFair,
    /// Convergence: `p` becomes true and stays true, with probability 1 under every strongly fair
    /// scheduler.
    ///
    /// This is stronger than [`AgainIfFair`](Self::AgainIfFair), which also accepts a predicate that
    /// alternates between true and false for ever. [Random runs](crate::random) check only `AgainIfFair`.
    EventuallyAlways,
    /// `p` is reached with at least this probability, whatever the scheduler and the adversary choose.
    AtLeast(Bias),
}

impl PropertyKind {
    /// The kinds of property that require a predicate to become true at some point, from the
    /// weakest to the strongest.
    pub const OF_WHAT_IS_TO_COME: [Self; 5] = [
        Self::Sometimes,
        Self::PossibleFromEverywhere,
        Self::AlmostSurelyIfFair,
        Self::AlmostSurely,
        Self::Surely,
    ];

    /// Whether this kind assumes fairness. Fairness refers to nodes by name, so it cannot be
    /// checked under symmetry reduction.
    #[must_use]
    pub fn names_machines(self) -> bool {
        self == Self::AlmostSurelyIfFair || self.is_recurring()
    }

    /// Whether this kind assumes fairness, and requires the predicate to hold again after each lapse.
    pub fn is_recurring(self) -> bool {
        matches!(self, Self::AgainIfFair | Self::EventuallyAlways)
    }

    /// Whether this kind is an invariant or a reachability property, which a single state can
    /// decide.
    #[must_use]
    pub fn is_safety(self) -> bool {
        matches!(self, Self::Always | Self::Sometimes)
    }
}

impl fmt::Display for PropertyKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::AtLeast(bias) => {
                let (numerator, denominator) = (bias.numerator(), bias.denominator());
                return write!(f, "with probability at least {numerator}/{denominator}");
            }
            Self::Always => "always",
            Self::Sometimes => "sometimes",
            Self::PossibleFromEverywhere => "possible from everywhere",
            Self::Surely => "surely",
            Self::AlmostSurely => "almost surely",
            Self::AlmostSurelyIfFair => "almost surely under strong fairness",
            Self::AgainIfFair => "from everywhere almost surely under strong fairness",
            Self::EventuallyAlways => "eventually always",
        })
    }
}

/// The kind and the name of a property, as reports print them.
pub fn title(name: &str, kind: PropertyKind) -> String {
    format!("{kind}: {name}")
}

/// A named property of a world.
pub struct Property<X: Protocol<ModelPeer>, A: Application<X>> {
    /// The name of the property, as reports print it.
    pub name: &'static str,
    /// How the predicate must hold.
    pub notion: PropertyKind,
    /// The predicate.
    pub holds: Predicate<X, A>,
}

impl<X: Protocol<ModelPeer>, A: Application<X>> Property<X, A> {
    /// Creates a property of the given kind.
    ///
    /// The compiler cannot infer the closure's argument type in an expression such as
    /// `vec![Property::new(…)]`. Either annotate the property's type, or use
    /// [`World::property`](crate::world::World::property), which takes the type from the world.
    pub fn new(
        name: &'static str,
        notion: PropertyKind,
        holds: impl Fn(&Snapshot<'_, X, A>) -> bool + Send + Sync + 'static,
    ) -> Self {
        Self { name, notion, holds: Box::new(holds) }
    }
}

/// The name and kind of a property, without its predicate.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PropertyInfo {
    /// The property's name.
    pub name: &'static str,
    /// How the predicate must hold.
    pub notion: PropertyKind,
}

impl PropertyInfo {
    /// The names and kinds of these properties, in the same order.
    #[must_use]
    pub fn by<X: Protocol<ModelPeer>, A: Application<X>>(
        properties: &[Property<X, A>],
    ) -> Vec<Self> {
        let info = |&Property { name, notion, .. }: &Property<X, A>| Self { name, notion };
        mapped(properties, info)
    }
}

//! Hands the model of a check to stateright: to its checker, or to its explorer in a browser.

use std::convert::Infallible;
use std::io::{self, Write};
use std::net::{Ipv4Addr, TcpListener};

use rumormill_contract::Protocol;
use rumormill_engine::ModelPeer;
use rumormill_engine::explore::Property;
use rumormill_engine::explore::PropertyKind::{Always, Sometimes};
use rumormill_engine::random::count;
use rumormill_engine::stateright::ErasedModel;
use rumormill_engine::world::hosted::Hosting;
use rumormill_engine::world::nodes::orders::Orders;

use super::bounded::DEFAULT_IN_FLIGHT;
use super::model::{FIRST_OWN, HostedProperty, IS_LINEARIZABLE, cluster};
use super::settings::Engine;
use super::{CheckError, ClusterCheck};

/// The invariant that keeps the default bound from dropping a message unnoticed.
const FITS: &str = "the messages fit into the network; set `in_flight` to choose its size";

impl<X: Protocol<ModelPeer>> ClusterCheck<ModelPeer, X> {
    /// The model of [`explore`](Self::explore) as a stateright `Model`. Its network holds
    /// [`in_flight`](Self::in_flight) messages, and drops the others, which can change a verdict. Without that
    /// setting, a third message in flight violates an invariant of the model.
    ///
    /// Stateright decides `always`, `sometimes` and `linearizable`. As in `explore`, the protocol must also
    /// keep the rules of hosting, and some run must make all requests and answer all calls. The liveness
    /// properties need fairness, so they fail stateright's check unless you
    /// [skip them](ErasedModel::skip_undecided). The model [names the settings](ErasedModel::ignored_settings)
    /// that it ignores.
    ///
    /// # Errors
    /// - A setting is invalid, or the check assumes [`Delays::Short`](super::Delays::Short).
    /// - The order of the first views may matter, and there are more orders than four complete views have.
    #[doc(alias("checker", "model"))]
    pub fn stateright_model(&self) -> Result<ErasedModel, CheckError> {
        let ignored = self.admit(Engine::Stateright)?;
        let hosting = self.stateright_settings()?;
        let world = self.with_sufficient_orders(hosting)?.world(hosting)?;
        let mut model = ErasedModel::of(&world, self.checked_properties());
        model.ignored_settings = ignored.0;
        Ok(model)
    }

    /// Serves stateright's explorer on this port of 127.0.0.1, until the process exits. Prints the
    /// page's address to standard error. Port 0 chooses a free port.
    ///
    /// The page steps through the model of [`explore`](Self::explore), in a network that holds
    /// [`in_flight`](Self::in_flight) messages, or else two. Each state shows the values of the
    /// liveness predicates. The explorer lists such a predicate as "Sometimes": it can find a state
    /// in which the predicate holds, but does not decide liveness.
    ///
    /// # Errors
    /// When the port cannot be bound, or a setting is invalid.
    #[doc(alias("serve", "explorer"))]
    pub fn browse(&self, port: u16) -> Result<Infallible, CheckError> {
        let ignored = self.admit(Engine::Browse)?;
        let hosting = self.stateright_settings()?;
        let (check, caveat) = match self.with_sufficient_orders(hosting) {
            Ok(check) => (check, ""),
            Err(_too_many) => {
                (self.with_orders(&Orders::default()), ", and one order of the first views")
            }
        };
        let world = check.world(hosting)?;
        // Try the port first, because stateright would panic.
        let address = TcpListener::bind((Ipv4Addr::LOCALHOST, port))
            .and_then(|it| it.local_addr())
            .map_err(|error| CheckError::Serve(error.kind()))?;
        let messages = count(self.stateright_in_flight() as u64, "message");
        let _a_closed_terminal_is_no_failure = writeln!(
            io::stderr(),
            "Open http://{address} to explore runs with up to {messages} in flight{caveat}. Ctrl-C stops the server.{ignored}"
        );
        ErasedModel::of(&world, self.shown_properties()).served(address);
        Err(CheckError::Serve(io::ErrorKind::ConnectionAborted))
    }

    fn stateright_in_flight(&self) -> usize {
        self.hosting.in_flight.unwrap_or(DEFAULT_IN_FLIGHT)
    }

    fn stateright_settings(&self) -> Result<Hosting, CheckError> {
        let in_flight = Some(self.stateright_in_flight());
        Ok(Hosting { in_flight, ..self.model_settings()?.for_safety() })
    }

    /// The properties on which a check's result depends.
    fn checked_properties(&self) -> Vec<HostedProperty<X>> {
        let mut checked = self.graph_properties();
        // Each bound has an invariant and a `sometimes`. The latter are equivalent and share their name,
        // so only the first is kept.
        let of_bounds = self.bounds.len() + usize::from(!self.bounds.is_empty());
        checked.truncate(FIRST_OWN + self.properties.len() + of_bounds);
        // A graph has only placeholders for the properties that assume random scheduling.
        for (index, own) in (FIRST_OWN..).zip(self.guarded_properties()) {
            if own.is_random {
                checked[index] = own.into_property(cluster);
            }
        }
        if self.calls.specification.is_none() {
            checked.remove(IS_LINEARIZABLE);
        }
        if self.hosting.in_flight.is_none() {
            checked.push(Property::new(FITS, Always, |at| {
                at.in_flight().count() <= DEFAULT_IN_FLIGHT
            }));
        }
        checked
    }

    /// The built-in invariants that apply, and the user's properties. A liveness property appears
    /// twice: as a `sometimes` for stateright's list, and as itself for its value in each state.
    fn shown_properties(&self) -> Vec<HostedProperty<X>> {
        let mut shown = self.graph_properties();
        let own = shown.split_off(FIRST_OWN).into_iter().zip(&self.properties);
        shown.truncate(IS_LINEARIZABLE + usize::from(self.calls.specification.is_some()));
        shown.extend(own.filter(|it| it.1.kind.is_safety()).map(|it| it.0));

        let nodes = usize::from(self.hosting.nodes);
        let liveness =
            || self.guarded_properties().filter(|it| !it.kind.is_safety() && it.silenced.is_none());
        shown.extend(liveness().map(|it| {
            Property::new(it.name, Sometimes, move |at| {
                at.alive().count() == nodes && (it.holds)(&cluster(at))
            })
        }));
        shown.extend(liveness().map(|it| it.into_property(cluster)));
        shown
    }
}

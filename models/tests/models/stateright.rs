//! Stateright as a checker of our protocols: through the actor, and through our own models.

mod actor;
mod model;
mod random_protocols;

//! Ready-made observers of a simulation. They measure duplicate messages, the spread of a rumor,
//! the load of each node, and the overlay graph.

mod duplicates;
mod informed;
mod load;
mod overlay;

pub use duplicates::Duplicates;
pub use informed::Informed;
pub use load::Load;
pub use overlay::{Overlay, Shape};

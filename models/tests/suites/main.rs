//! The integration tests of this crate. They run the model-checking suites, and test the exact
//! analysis and the validation against published results.

mod as_printed;
mod catalogue;
mod exact;
mod validation;

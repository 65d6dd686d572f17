//! An observer that measures how much of a simulation's traffic is redundant. It watches *notices*,
//! the outputs of a protocol to its application.

use rumormill_contract::Protocol;

use crate::simulate::{Moment, Observer};

/// Counts the messages that bring their receiver something new, and the duplicates.
///
/// A message counts as useful if handling it produces at least one notice for which `is_new`
/// returns true.
#[derive(Clone, Debug)]
pub struct Duplicates<F> {
    is_new: F,
    messages: u64,
    useful: u64,
    /// Whether the current step handles a message that has not been counted as useful yet.
    is_open: bool,
}

impl<F> Duplicates<F> {
    /// Creates the observer, with all counts at 0.
    #[must_use]
    pub fn new(is_new: F) -> Self {
        Self { is_new, messages: 0, useful: 0, is_open: false }
    }

    /// The number of messages that brought something new.
    #[must_use]
    pub fn useful(&self) -> u64 {
        self.useful
    }

    /// The number of messages that brought nothing new.
    #[must_use]
    pub fn duplicates(&self) -> u64 {
        self.messages - self.useful
    }
}

impl<X: Protocol<u32>, F: FnMut(&X::Notice) -> bool> Observer<X> for Duplicates<F> {
    fn on_message(&mut self, _: &Moment<'_, X>, _: u32, _: u32, _: &X::Message) {
        self.messages += 1;
        self.is_open = true;
    }

    fn on_timer(&mut self, _: &Moment<'_, X>, _: u32, _: X::Timer) {
        self.is_open = false;
    }

    fn on_request(&mut self, _: &Moment<'_, X>, _: u32, _: &X::Request) {
        self.is_open = false;
    }

    fn on_start(&mut self, _: &Moment<'_, X>, _: u32) {
        self.is_open = false;
    }

    fn on_notice(&mut self, _: &Moment<'_, X>, _: u32, notice: &X::Notice) {
        if self.is_open && (self.is_new)(notice) {
            self.is_open = false;
            self.useful += 1;
        }
    }
}

//! The wire format of calls to shards. A call is a query whose payload begins with the key. An
//! error reply begins with one of the prefixes below.

use alloc::format;
use alloc::string::String;
use core::net::SocketAddr;

use bytes::Bytes;
use rumormill_contract::rumor::PayloadTooLong;
use rumormill_contract::subject::Subject;
use rumormill_protocols::protocols::queries::MAX_PAYLOAD;

use crate::cluster::ServiceError;
use crate::cluster::queries::CallError;

const HANDLER: &str = "rumormill.placement.";

/// Precedes the application's own error text, so that the text is never mistaken for `NOT_HELD` or
/// `QUEUE_FULL`.
const FAILED: &str = "failed: ";
/// The callee does not hold the shard. The address of a likely holder may follow.
const NOT_HELD: &str = "not held: ";
pub(super) const QUEUE_FULL: &str = "queue full";

pub(super) fn handler(placement: &str) -> Result<Subject, ServiceError> {
    Subject::new(placement)?;
    Ok(Subject::new(&[HANDLER, placement].concat())?)
}

pub(super) fn placement(handler: &Subject) -> &str {
    &handler.as_str()[HANDLER.len()..]
}

pub(super) fn write_call(key: &[u8], payload: &[u8]) -> Result<Bytes, ServiceError> {
    let mut call = postcard::to_allocvec(key).expect("a vector grows");
    call.extend_from_slice(payload);
    let call = call.into();
    PayloadTooLong::check(&call, MAX_PAYLOAD as u32)?;
    Ok(call)
}

/// Returns the key and the payload.
pub(super) fn read_call(call: &Bytes) -> Option<(Bytes, Bytes)> {
    let (key, payload) = postcard::take_from_bytes(call).ok()?;
    Some((call.slice_ref(key), call.slice_ref(payload)))
}

pub(super) fn failed(text: &str) -> String {
    [FAILED, text].concat()
}

pub(super) fn not_held(redirect: Option<SocketAddr>) -> String {
    redirect.map_or(NOT_HELD.into(), |to| format!("{NOT_HELD}{to}"))
}

/// Decodes the error of one attempt. Returns the error for the caller, and the address to try next
/// if the reply was a redirect.
pub(super) fn read_error(error: CallError) -> (CallError, Option<SocketAddr>) {
    match error {
        CallError::Failed(text) => match text.strip_prefix(NOT_HELD) {
            Some(redirect) => (CallError::NoHolder, redirect.parse().ok()),
            None if text == QUEUE_FULL => (CallError::Busy, None),
            None => (CallError::Failed(text.strip_prefix(FAILED).unwrap_or(&text).into()), None),
        },
        CallError::NoHandler | CallError::Leaving => (CallError::NoHolder, None),
        _ => (error, None),
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_call_reads_back_and_other_bytes_are_harmless(key in ".{0,200}", payload: Vec<u8>) {
            let call = write_call(key.as_bytes(), &payload)?;
            prop_assert_eq!(read_call(&call), Some((key.into(), payload.clone().into())));
            read_call(&payload.into());
        }

        #[test]
        fn an_error_of_the_application_is_no_refusal(text in "(not held: |queue full|failed: )?.?") {
            let error = CallError::Failed(failed(&text));
            prop_assert_eq!(read_error(error), (CallError::Failed(text), None));
        }
    }
}

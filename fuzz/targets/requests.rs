//! The requests of local clients. The command is no library, so its files are included.
#![no_main]

use libfuzzer_sys::fuzz_target;

#[path = "../../src/command"]
#[expect(dead_code, reason = "the files also contain the side of the client")]
mod command {
    #[path = "monitor/request.rs"]
    mod request;
    mod wish;
    mod member {
        /// So small that the fuzzer exceeds it.
        pub(super) const MAX_PAYLOAD: u32 = 16;
    }

    use std::time::Duration;

    use request::{Payload, Request};

    pub(super) fn read(line: &[u8]) {
        let Ok(Request::Send(payload)) = serde_json::from_slice(line) else { return };
        if let Some(wish) = &payload.wanted
            && wish.wanted().in_ticks(Duration::from_millis(1)).is_ok()
        {
            assert!((0.0..=1.0).contains(&wish.share) && (0.0..=1.0).contains(&wish.doubt));
        }
        if let Ok(message) = payload.message() {
            assert!(message.len() <= member::MAX_PAYLOAD as usize);
            assert_eq!(Payload::of(&message).message().expect("it was accepted"), message);
        }
    }
}

/// Random bytes rarely form a request, so they also take the place of the `?` in each of these.
const FORMS: [&str; 8] = [
    "?",
    r#"{"send":{"text":"?"}}"#,
    r#"{"send":{"base64":"?"}}"#,
    r#"{"send":{"text":"","wanted":{"within_ms":1000,"share":?}}}"#,
    r#"{"send":{"text":"","wanted":{"within_ms":1000,"share":1,"doubt":?}}}"#,
    r#"{"send":{"text":"","wanted":{"share":1,"within_ms":?}}}"#,
    r#"{"rotate":{"to":"?"}}"#,
    r#"{"rotate":{"without":["?"]}}"#,
];

fuzz_target!(|bytes: &[u8]| {
    for (before, after) in FORMS.iter().filter_map(|form| form.split_once('?')) {
        command::read(&[before.as_bytes(), bytes, after.as_bytes()].concat());
    }
});

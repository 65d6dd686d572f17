//! Fuzzes the parser of Linux's report on a TCP connection, which must never panic or loop.
#![no_main]

#[cfg(target_os = "linux")]
#[expect(dead_code, reason = "only the parser is fuzzed")]
#[path = "../../cli/agent/src/http/client/tcp_info.rs"]
mod tcp_info;

libfuzzer_sys::fuzz_target!(|response: &[u8]| {
    #[cfg(target_os = "linux")]
    let _info = tcp_info::parse(response);
});

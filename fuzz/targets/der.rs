//! Fuzzes the functions that look into DER to explain a refused key or CA. They must never panic.
#![no_main]
#![expect(dead_code, reason = "only the decoders are fuzzed")]

#[path = "../../io-tokio/src/net/tls/algorithms.rs"]
mod algorithms;
#[path = "../../io-tokio/src/net/tls/causes.rs"]
mod causes;

/// Replaces the private module that `algorithms` imports.
mod identity {
    use std::sync::LazyLock;

    use tokio_rustls::rustls::crypto::{CryptoProvider, ring};

    #[allow(deprecated, reason = "the node uses ring, too")]
    pub static PROVIDER: LazyLock<CryptoProvider> = LazyLock::new(ring::default_provider);
}

/// Replaces the error that `causes` imports, whose constructor is private.
struct TlsError;

impl TlsError {
    fn invalid(_: &std::path::Path, _: impl std::fmt::Display) -> Self {
        Self
    }
}

libfuzzer_sys::fuzz_target!(|der: &[u8]| {
    algorithms::can_verify_with(der);
    algorithms::has_supported_curve(der);
    assert!(!causes::describe_ca(der).contains('\n'), "a name must not break a line of the log");
});

//! The code of the pages under docs/, compiled and run as tests.

macro_rules! pages {
    ($($Page:ident: $path:literal,)+) => {$(
        #[doc = include_str!(concat!("../", $path))]
        struct $Page;
    )+};
}

pages! {
    Contract: "docs/contract.md",
    Writing: "docs/writing.md",
    Embedding: "docs/embedding.md",
    Checking: "docs/checking.md",
    Exact: "docs/exact.md",
    Simulating: "docs/simulating.md",
    Keys: "docs/keys.md",
    Running: "docs/running.md",
    Membership: "docs/membership.md",
}

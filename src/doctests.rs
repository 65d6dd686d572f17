//! The code of the manual, compiled and run as tests.

macro_rules! pages {
    ($($Page:ident: $path:literal,)+) => {$(
        #[doc = include_str!(concat!("../", $path))]
        struct $Page;
    )+};
}

pages! {
    Readme: "README.md",
    QuickStart: "docs/service/quick-start.md",
    Paper: "docs/check/paper.md",
    Library: "docs/service/README.md",
    Members: "docs/service/members.md",
    Embedding: "docs/embed/endpoint.md",
    Sockets: "docs/service/sockets.md",
    Map: "docs/service/map.md",
    Linger: "docs/service/tuning.md",
    Topics: "docs/service/topics.md",
    Queries: "docs/service/queries.md",
    Broadcast: "docs/service/broadcast.md",
    Confirmations: "docs/service/confirmations.md",
    Placement: "docs/service/placement.md",
    Testing: "docs/service/testing.md",
    Writing: "docs/check/README.md",
    Sampling: "docs/check/sampling.md",
    Durable: "docs/check/durable.md",
    Checking: "docs/check/checking.md",
    Worlds: "docs/check/worlds.md",
    Stateright: "docs/check/stateright.md",
    Stress: "docs/check/stress.md",
    Simulating: "docs/check/simulating.md",
    Checker: "docs/reference/checker.md",
    Protocols: "docs/check/protocols.md",
    Drivers: "docs/embed/README.md",
}

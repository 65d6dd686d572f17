//! The code of the manual, compiled and run as tests.

macro_rules! pages {
    ($($Page:ident: $path:literal,)+) => {$(
        #[doc = include_str!(concat!("../", $path))]
        struct $Page;
    )+};
}

pages! {
    Readme: "README.md",
    QuickStart: "docs/quick-start.md",
    Paper: "docs/paper.md",
    Library: "docs/library.md",
    Members: "docs/members.md",
    Embedding: "docs/embedding.md",
    Sockets: "docs/sockets.md",
    Map: "docs/map.md",
    Linger: "docs/linger.md",
    Topics: "docs/topics.md",
    Queries: "docs/queries.md",
    Gauges: "docs/gauges.md",
    Placement: "docs/placement.md",
    Testing: "docs/testing.md",
    Writing: "docs/writing.md",
    Sampling: "docs/sampling.md",
    Durable: "docs/durable.md",
    Checking: "docs/checking.md",
    Worlds: "docs/worlds.md",
    Stateright: "docs/stateright.md",
    Stress: "docs/stress.md",
    Simulating: "docs/simulating.md",
    Checker: "docs/appendix/checker.md",
    Protocols: "docs/appendix/protocols.md",
    Drivers: "docs/appendix/drivers.md",
}

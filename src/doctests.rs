//! The code of the manual, compiled and run as tests.

macro_rules! pages {
    ($($Page:ident: $path:literal,)+) => {$(
        #[doc = include_str!(concat!("../", $path))]
        struct $Page;
    )+};
}

pages! {
    Readme: "README.md",
    Check: "docs/check/README.md",
    Stateright: "docs/check/stateright.md",
    Paper: "docs/check/paper.md",
    Probabilities: "docs/check/probabilities.md",
    Simulating: "docs/check/simulating.md",
    Checking: "docs/check/checking.md",
    Protocols: "docs/check/protocols.md",
    Overlays: "docs/check/overlays.md",
    Durable: "docs/check/durable.md",
    Worlds: "docs/check/worlds.md",
    Stress: "docs/check/stress.md",
    Embed: "docs/embed/README.md",
    Endpoint: "docs/embed/endpoint.md",
    Service: "docs/service/README.md",
    Members: "docs/service/members.md",
    Map: "docs/service/map.md",
    Broadcast: "docs/service/broadcast.md",
    Confirmations: "docs/service/confirmations.md",
    Topics: "docs/service/topics.md",
    Queries: "docs/service/queries.md",
    Placement: "docs/service/placement.md",
    Testing: "docs/service/testing.md",
    Tuning: "docs/service/tuning.md",
}

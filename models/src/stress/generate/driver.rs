//! Chooses the [`Style`] in which the processes of a stress scenario drive their endpoints.

use rumormill_engine::simulate::seeded;

use super::Generator;
use crate::stress::Scenario;
use crate::stress::scenario::{Action, Reader, Style};

/// An arbitrary constant that is mixed into the seed. It makes the choice of the style independent of
/// the scenario's other random choices.
const STREAM: u64 = 0x0064_7276 << 40;

impl Scenario {
    /// Gives half of the scenarios the adapter's style, since most nodes run with the adapter.
    pub(super) fn with_random_driver(self) -> Self {
        let mut draw = Generator { source: seeded(self.seed ^ STREAM), scenario: self };
        let style = draw.one_of(&[Style::Adapter, Style::Adapter, Style::Poll, Style::Plain]);
        with_driver(draw.scenario, style)
    }
}

/// Replaces the style of a scenario. `Endpoint::poll` reads every subscription at once, so a scenario
/// with a slow reader gets the plain style instead of that one.
#[must_use]
pub fn with_driver(scenario: Scenario, style: Style) -> Scenario {
    let is_slow = |action: &Action| matches!(action, Action::Subscribe { reader, .. } if *reader != Reader::Prompt);
    let has_slow_reader = scenario.steps.iter().any(|step| is_slow(&step.action));
    let driver = if style == Style::Poll && has_slow_reader { Style::Plain } else { style };
    Scenario { driver, ..scenario }
}

//! The member list of a node, with the members named by number.

use rumormill_tokio::cluster::{Member, MemberState};
use serde::Serialize;

use crate::command::support::output::Output;

/// The maximum width of a line of numbers.
const WIDTH: usize = 64;

/// The members that a node lists, sorted by number. Empty for a node with a partial view, which has
/// no member list.
#[derive(Serialize)]
#[serde(transparent)]
pub(super) struct Roster(Vec<Listed>);

#[derive(Serialize)]
struct Listed {
    /// The member's name, which is its number.
    name: String,
    peer: String,
    state: MemberState,
}

impl Roster {
    pub(super) fn of(members: &[Member]) -> Self {
        let listed = |member: &Member| Listed {
            name: member.name().into(),
            peer: member.id().to_string(),
            state: member.state(),
        };
        let mut members: Vec<_> = members.iter().map(listed).collect();
        members.sort_by_cached_key(|member| member.name.parse::<u32>().ok());
        Self(members)
    }

    pub(super) fn say(&self, output: Output) {
        if !self.0.is_empty() {
            output.say("");
        }
        for (state, mut title) in [
            (MemberState::Alive, "alive"),
            (MemberState::Suspected, "suspected"),
            (MemberState::Failed, "failed"),
            (MemberState::Left, "left"),
        ] {
            let in_state = self.0.iter().filter(|member| member.state == state);
            for line in lines(in_state.map(|member| &*member.name)) {
                output.say(format_args!("     {title:9}  {line}"));
                title = "";
            }
        }
    }
}

fn lines<'a>(names: impl Iterator<Item = &'a str>) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for name in names {
        match lines.last_mut().filter(|line| line.len() + name.len() < WIDTH) {
            Some(line) => line.extend([" ", name]),
            None => lines.push(name.into()),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_names_are_in_the_lines() {
        let names: Vec<_> = (1..=250).map(|number: u32| number.to_string()).collect();
        let lines = lines(names.iter().map(|name| &**name));
        assert!(lines.iter().all(|line| (WIDTH - 3..=WIDTH).contains(&line.len())), "{lines:?}");
        assert_eq!(lines.join(" "), names.join(" "));
    }
}

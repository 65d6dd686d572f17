//! Describes the difference between two values or two steps, for error messages and counterexamples.

use std::collections::BTreeMap;
use std::fmt::Debug;

use crate::world::nodes::machines::{Machines, Value};
use crate::world::nodes::steps::Outcome;
use crate::{ModelPeer, Weight};

/// The possible outcomes of a node's step. Each key is the node's new state and the messages that
/// it sent, as interned numbers. Each value is the probability of that outcome.
pub(crate) type Results = BTreeMap<(u32, Vec<(ModelPeer, u32)>), Weight>;

/// The outcomes must be merged already.
pub(crate) fn by_result(outcomes: &[Outcome]) -> Results {
    let result = |outcome: &Outcome| ((outcome.local, outcome.sends.clone()), outcome.weight);
    outcomes.iter().map(result).collect()
}

/// A part in which two values of one type differ.
#[derive(PartialEq, Eq, Debug)]
pub struct Difference {
    /// The path of the field, such as `Neighborhood.peers`.
    pub(crate) field_path: String,
    /// The value of that field on each side, as text.
    pub(crate) values: [String; 2],
}

impl Difference {
    /// Finds the first difference by comparing the `{:#?}` output of the values line by line.
    /// Returns `None` if they print alike.
    pub(crate) fn between(one: &dyn Debug, other: &dyn Debug) -> Option<Self> {
        let texts = [one, other].map(|value| format!("{value:#?}"));
        let [one, other] = texts.each_ref().map(|text| text.lines().collect::<Vec<_>>());
        let first = one.iter().zip(&other).position(|(one, other)| one != other)?;
        let (field_path, line) = enclosing_field(&one, first);
        let values = [one, other].map(|lines| value_at(&lines, line));
        Some(Self { field_path, values })
    }
}

/// A line for each innermost named field that differs, such as `name.field: 1 → 2`.
pub fn changed_fields(name: &str, before: &dyn Debug, after: &dyn Debug) -> Vec<String> {
    let line =
        |Difference { field_path, values: [old, new] }| format!("{field_path}: {old} → {new}");
    differences(name, before, after).into_iter().map(line).collect()
}

/// Each innermost named field that differs. The paths of the fields begin with `name`.
pub(super) fn differences(name: &str, before: &dyn Debug, after: &dyn Debug) -> Vec<Difference> {
    let texts = [before, after].map(|value| format!("{value:#?}"));
    let [before, after] = texts.each_ref().map(|text| text.split('\n').collect::<Vec<_>>());
    changes(name, &before, &after)
}

/// The path and the text of each innermost named field of a value.
pub(crate) fn innermost_fields(name: &str, value: &dyn Debug) -> Vec<(String, String)> {
    leaves(name, &Vec::from_iter(format!("{value:#?}").split('\n')))
}

fn leaves(path: &str, lines: &[&str]) -> Vec<(String, String)> {
    let parts = fields(lines);
    if parts.is_empty() {
        return vec![(path.into(), value_at(lines, 0))];
    }
    parts.into_iter().flat_map(|(name, lines)| leaves(&format!("{path}.{name}"), lines)).collect()
}

fn changes(path: &str, before: &[&str], after: &[&str]) -> Vec<Difference> {
    if before == after {
        return Vec::new();
    }
    let (old, new) = (fields(before), fields(after));
    let has_same_fields = old.iter().map(|it| it.0).eq(new.iter().map(|it| it.0));
    if old.is_empty() || before[0] != after[0] || !has_same_fields {
        let values = [before, after].map(|lines| value_at(lines, 0));
        return vec![Difference { field_path: path.into(), values }];
    }
    let pairs = old.into_iter().zip(new);
    pairs.flat_map(|((name, old), (_, new))| changes(&format!("{path}.{name}"), old, new)).collect()
}

/// Splits the `{:#?}` lines of a struct into the name and the lines of each field. The result is
/// empty for other values.
fn fields<'a>(lines: &'a [&'a str]) -> Vec<(&'a str, &'a [&'a str])> {
    match lines {
        [first, inner @ .., _] if type_on(first).is_some() => {
            let begins =
                |line: &str| indentation(line) == indentation(inner[0]) && field_on(line).is_some();
            let fields = inner.chunk_by(|_, next| !begins(next));
            fields.filter_map(|lines| Some((field_on(lines[0])?, lines))).collect()
        }
        _ => Vec::new(),
    }
}

/// The innermost named field that contains a line, as `Type.field`, and the line on which that
/// field begins. Outside any named field, returns the name and the first line of the whole value.
fn enclosing_field(lines: &[&str], mut line: usize) -> (String, usize) {
    loop {
        let is_outer = |&outer: &usize| indentation(lines[outer]) < indentation(lines[line]);
        let Some(outer) = (0..line).rev().find(is_outer) else {
            let name = lines[line].split(|c: char| !is_in_name(c)).next().unwrap_or_default();
            return (name.into(), line);
        };
        if let (Some(field), Some(of)) = (field_on(lines[line]), type_on(lines[outer])) {
            return (format!("{of}.{field}"), line);
        }
        line = outer;
    }
}

/// Joins the value that begins on line `start` into one line, without its field name.
fn value_at(lines: &[&str], start: usize) -> String {
    let depth = indentation(lines[start]);
    let has_parts = lines[start].ends_with(['[', '(', '{']);
    let end = (start + 1..lines.len()).find(|&line| has_parts && indentation(lines[line]) == depth);
    let first = lines[start].trim_start();
    let mut text = first[field_on(first).map_or(0, |field| field.len() + 2)..].to_owned();
    for part in lines[start..=end.unwrap_or(start)].iter().skip(1).map(|line| line.trim_start()) {
        if part.starts_with([']', ')', '}']) {
            text.truncate(text.trim_end_matches(',').len());
        } else if !text.ends_with(['[', '(', '{']) {
            text.push(' ');
        }
        text.push_str(part);
    }
    text.truncate(text.trim_end_matches(',').len());
    text
}

fn indentation(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

fn is_in_name(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

fn field_on(line: &str) -> Option<&str> {
    let (field, _) = line.trim_start().split_once(": ")?;
    field.chars().all(is_in_name).then_some(field)
}

/// The type of the value that begins on the line, if it has named fields.
fn type_on(line: &str) -> Option<&str> {
    let name = line.strip_suffix(" {")?.rsplit(' ').next()?;
    name.chars().all(is_in_name).then_some(name)
}

/// Describes the first difference between the outcomes of two steps, one text for each.
pub(crate) fn results(machines: &dyn Machines, one: &Results, other: &Results) -> [String; 2] {
    let first = |ours: &Results, theirs: &Results| {
        let is_ours = |(result, weight): &(&_, &_)| theirs.get(*result) != Some(*weight);
        ours.iter().find(is_ours).map(|(result, weight)| (result.clone(), *weight))
    };
    let (Some(one), Some(other)) = (first(one, other), first(other, one)) else {
        return ["the outcome is one".into(), "the outcome is another".into()];
    };
    let ((local, sends), (other_local, other_sends)) = (&one.0, &other.0);
    if let Some(difference) = machines.difference(Value::Local(*local), Value::Local(*other_local))
    {
        let Difference { field_path, values } = difference;
        return values.map(|value| format!("{field_path} becomes {value}"));
    }
    if sends != other_sends {
        return [sends, other_sends].map(|sends| sent(machines, sends));
    }
    [one.1, other.1].map(|weight| format!("the same outcome has the probability {weight}"))
}

fn sent(machines: &dyn Machines, sends: &[(ModelPeer, u32)]) -> String {
    if sends.is_empty() {
        return "it sends nothing".into();
    }
    let one = |&(to, message)| format!("{} to {to}", machines.show(Value::Message(message)));
    format!("it sends {}", sends.iter().map(one).collect::<Vec<_>>().join(" and "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Clone, PartialEq, Debug)]
    struct View {
        peers: Vec<u8>,
        ages: BTreeMap<u8, u8>,
        state: State,
    }

    #[derive(Clone, PartialEq, Debug)]
    enum State {
        Idle,
        Waiting(Vec<u8>),
    }

    fn difference(change: impl Fn(&mut View)) -> Option<(String, [String; 2])> {
        let ages = BTreeMap::from([(1, 5), (2, 6)]);
        let view = View { peers: vec![1, 2], ages, state: State::Idle };
        let mut other = view.clone();
        change(&mut other);
        let found = Difference::between(&Some((3, &view)), &Some((3, &other)));
        found.map(|Difference { field_path, values }| (field_path, values))
    }

    #[test]
    fn the_first_different_field_is_named_with_its_type_and_both_values() {
        let found =
            |field_path: &str, values: [&str; 2]| Some((field_path.into(), values.map(Into::into)));
        assert_eq!(difference(|_| ()), None);
        let swapped = difference(|view| view.peers.reverse());
        assert_eq!(swapped, found("View.peers", ["[1, 2]", "[2, 1]"]));
        let emptied = difference(|view| view.peers.clear());
        assert_eq!(emptied, found("View.peers", ["[1, 2]", "[]"]));
        let older = difference(|view| view.ages = BTreeMap::from([(1, 5), (2, 7)]));
        assert_eq!(older, found("View.ages", ["{1: 5, 2: 6}", "{1: 5, 2: 7}"]));
        let waiting = difference(|view| view.state = State::Waiting(vec![4]));
        assert_eq!(waiting, found("View.state", ["Idle", "Waiting([4])"]));
    }

    #[test]
    fn a_value_without_fields_is_compared_as_a_whole() {
        let one = Difference::between(&State::Waiting(vec![1]), &State::Waiting(vec![2]));
        let values = ["Waiting([1])", "Waiting([2])"].map(Into::into);
        assert_eq!(one, Some(Difference { field_path: "Waiting".into(), values }));
    }
}

//! Finds the patterns that match a subject: a trie of tokens, as in NATS. Each token takes at most
//! three lookups in a hash table, however many other patterns there are.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};
use core::str::Split;

use hashbrown::HashMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::subject::{Pattern, Subject};

/// A set of patterns, each with its values. The order of its hash tables has no effect.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Index<T> {
    /// Those of the pattern that ends here.
    values: BTreeSet<T>,
    /// None is empty.
    children: HashMap<Box<str>, Index<T>>,
}

impl<T: Ord + Copy> Index<T> {
    pub(super) fn insert(&mut self, pattern: &Pattern, value: T) {
        let tokens = pattern.as_str().split('.');
        tokens
            .fold(self, |node, token| node.children.entry(token.into()).or_default())
            .values
            .insert(value);
    }

    pub(super) fn remove(&mut self, pattern: &Pattern, value: &T) {
        self.remove_below(pattern.as_str().split('.'), value);
    }

    fn remove_below(&mut self, mut tokens: Split<'_, char>, value: &T) {
        let Some(token) = tokens.next() else {
            self.values.remove(value);
            return;
        };
        let Some(child) = self.children.get_mut(token) else { return };
        child.remove_below(tokens, value);
        if child.values.is_empty() && child.children.is_empty() {
            self.children.remove(token);
        }
    }

    /// Calls `visit` with the values of all matching patterns.
    pub(super) fn visit(&self, subject: &Subject, visit: &mut impl FnMut(&T)) {
        self.visit_below(subject.as_str().split('.'), visit);
    }

    fn visit_below(&self, mut tokens: Split<'_, char>, visit: &mut impl FnMut(&T)) {
        let Some(token) = tokens.next() else { return self.values.iter().for_each(visit) };
        self.children.get(">").into_iter().flat_map(|tail| &tail.values).for_each(&mut *visit);
        for child in [token, "*"].into_iter().filter_map(|token| self.children.get(token)) {
            child.visit_below(tokens.clone(), visit);
        }
    }

    /// All patterns with each of their values, in order.
    pub(super) fn entries(&self) -> Vec<(String, T)> {
        let mut entries = Vec::new();
        for (token, child) in &self.children {
            let below = child.entries().into_iter();
            entries.extend(child.values.iter().map(|value| (String::from(&**token), *value)));
            entries.extend(below.map(|(rest, value)| ([token, &*rest].join("."), value)));
        }
        entries.sort_unstable();
        entries
    }
}

impl<T> Default for Index<T> {
    fn default() -> Self {
        Self { values: BTreeSet::new(), children: HashMap::new() }
    }
}

impl<T: Ord + Copy + Hash> Hash for Index<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.entries().hash(state);
    }
}

impl<T: Ord + Copy + fmt::Debug> fmt::Debug for Index<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.entries().fmt(f)
    }
}

impl<T: Ord + Copy + Serialize> Serialize for Index<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.entries().serialize(serializer)
    }
}

impl<'de, T: Ord + Copy + Deserialize<'de>> Deserialize<'de> for Index<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (mut index, entries) = (Self::default(), Vec::deserialize(deserializer)?);
        entries.into_iter().for_each(|(pattern, value)| index.insert(&pattern, value));
        Ok(index)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn an_index_finds_the_patterns_that_match(
            patterns in prop::collection::vec((r"([ab*]\.){0,3}[ab*>]", any::<bool>()), 0..30),
            subject in r"([ab]\.){0,3}[ab]",
        ) {
            let subject = Subject::new(&subject)?;
            let (mut index, mut kept, mut expected) = (Index::default(), Index::default(), Vec::new());
            for (value, (pattern, is_kept)) in patterns.iter().enumerate() {
                let pattern = Pattern::new(pattern)?;
                index.insert(&pattern, value);
                if *is_kept {
                    kept.insert(&pattern, value);
                    expected.extend(pattern.matches(&subject).then_some(value));
                }
            }
            for (value, (pattern, _)) in patterns.iter().enumerate().filter(|(_, it)| !it.1) {
                index.remove(&Pattern::new(pattern)?, &value);
            }
            let mut found = Vec::new();
            index.visit(&subject, &mut |value| found.push(*value));
            found.sort_unstable();
            prop_assert_eq!(found, expected);
            prop_assert_eq!(&postcard::from_bytes::<Index<usize>>(&postcard::to_allocvec(&index)?)?, &index);
            prop_assert_eq!(index, kept);
        }
    }
}

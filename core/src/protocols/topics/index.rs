//! Finds the patterns that match a subject: a trie of tokens, as in NATS. A node on the way takes at most
//! one lookup in a hash table, however many other patterns there are.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};
use core::str::Split;

use hashbrown::HashMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::subject::Pattern;

/// A set of patterns, each with its values. The order of its hash tables has no effect.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Index<T> {
    /// Those of the pattern that ends here.
    values: BTreeSet<T>,
    /// By their token, and those of `*` and `>`. None is empty.
    children: HashMap<Box<[u8]>, Index<T>>,
    any: Option<Box<Index<T>>>,
    tail: Option<Box<Index<T>>>,
}

impl<T: Ord + Copy> Index<T> {
    pub(super) fn insert(&mut self, pattern: &Pattern, value: T) {
        pattern.as_str().split('.').fold(self, Self::child).values.insert(value);
    }

    fn child(&mut self, token: &str) -> &mut Self {
        match token {
            "*" => self.any.get_or_insert_default(),
            ">" => self.tail.get_or_insert_default(),
            _ => self.children.entry(token.as_bytes().into()).or_default(),
        }
    }

    pub(super) fn remove(&mut self, pattern: &Pattern, value: &T) {
        self.remove_below(pattern.as_str().split('.'), value);
    }

    fn remove_below(&mut self, mut tokens: Split<'_, char>, value: &T) {
        let Some(token) = tokens.next() else {
            self.values.remove(value);
            return;
        };
        let child = self.child(token);
        child.remove_below(tokens, value);
        if *child == Self::default() {
            match token {
                "*" => self.any = None,
                ">" => self.tail = None,
                _ => _ = self.children.remove(token.as_bytes()),
            }
        }
    }

    /// Calls `visit` with the values of all matching patterns.
    pub(super) fn visit(&self, subject: &[u8], visit: &mut impl FnMut(&T)) {
        self.visit_patterns(subject, &mut |it| it.values.iter().for_each(&mut *visit));
    }

    /// Replaces `class` by one value of each matching pattern, and returns whether that changes it. Subjects of
    /// one class have the same values, provided that no value has two patterns.
    pub(super) fn classify(&self, subject: &[u8], class: &mut Vec<T>) -> bool {
        let (mut length, mut has_changed) = (0, false);
        self.visit_patterns(subject, &mut |it| {
            let Some(value) = it.values.first() else { return };
            if class.get(length) != Some(value) {
                class.truncate(length);
                class.push(*value);
                has_changed = true;
            }
            length += 1;
        });
        has_changed |= class.len() > length;
        class.truncate(length);
        has_changed
    }

    fn visit_patterns(&self, subject: &[u8], visit: &mut impl FnMut(&Self)) {
        if subject.is_empty() {
            return visit(self);
        }
        self.tail.as_deref().into_iter().for_each(&mut *visit);
        let dot = subject.iter().position(|it| *it == b'.');
        let (token, rest) =
            dot.map_or((subject, &[][..]), |at| (&subject[..at], &subject[at + 1..]));
        if let Some(child) = self.children.get(token) {
            child.visit_patterns(rest, visit);
        }
        if let Some(child) = &self.any {
            child.visit_patterns(rest, visit);
        }
    }

    /// All patterns with each of their values, in order.
    pub(super) fn entries(&self) -> Vec<(String, T)> {
        let mut entries = Vec::new();
        let literals = self.children.iter().map(|(token, it)| (String::from_utf8_lossy(token), it));
        let wildcards = [("*", &self.any), (">", &self.tail)].into_iter();
        let wildcards = wildcards.filter_map(|(token, it)| Some((token.into(), it.as_deref()?)));
        for (token, child) in literals.chain(wildcards) {
            let below = child.entries().into_iter();
            entries.extend(child.values.iter().map(|value| (String::from(&*token), *value)));
            entries.extend(below.map(|(rest, value)| ([&*token, &*rest].join("."), value)));
        }
        entries.sort_unstable();
        entries
    }
}

impl<T> Default for Index<T> {
    fn default() -> Self {
        Self { values: BTreeSet::new(), children: HashMap::new(), any: None, tail: None }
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
    use crate::subject::Subject;

    proptest! {
        #[test]
        fn an_index_finds_the_patterns_that_match(
            patterns in prop::collection::vec((r"([ab*]\.){0,3}[ab*>]", any::<bool>()), 0..30),
            subject in r"([ab]\.){0,3}[ab]",
            other in r"([ab]\.){0,3}[ab]",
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
            index.visit(subject.as_bytes(), &mut |value| found.push(*value));
            let (mut class, mut of_other) = (Vec::new(), Vec::new());
            index.visit(other.as_bytes(), &mut |value| of_other.push(*value));
            index.classify(other.as_bytes(), &mut class);
            prop_assert_eq!(index.classify(subject.as_bytes(), &mut class), found != of_other);
            found.sort_unstable();
            prop_assert_eq!(found, expected);
            prop_assert_eq!(&postcard::from_bytes::<Index<usize>>(&postcard::to_allocvec(&index)?)?, &index);
            prop_assert_eq!(index, kept);
        }
    }
}

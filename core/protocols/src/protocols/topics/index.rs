//! Finds the patterns that match a subject, with a trie of tokens as in NATS. Each visited trie
//! node costs at most one hash lookup, however many patterns there are.
//!
//! A *subject* is a topic name made of dot-separated *tokens*. In a pattern, `*` matches one token,
//! and a final `>` matches one or more.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};
use core::str::Split;

use hashbrown::HashMap;
use rumormill_contract::subject::Pattern;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A set of patterns, each with its values. Behaviour never depends on the iteration order of the
/// hash tables.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Index<T> {
    /// The values of the pattern that ends at this node.
    values: BTreeSet<T>,
    /// The subtrees of literal tokens. Empty subtrees are removed.
    children: HashMap<Box<[u8]>, Index<T>>,
    /// The subtree of the wildcard `*`.
    any: Option<Box<Index<T>>>,
    /// The subtree of the wildcard `>`.
    tail: Option<Box<Index<T>>>,
}

/// An equivalence class of subjects that match the same patterns. Valid until the index changes.
pub(super) struct Class<T> {
    /// The matching patterns, each represented by its first value. This is unambiguous because a
    /// value belongs to only one pattern.
    pub(super) patterns: Vec<T>,
    /// The subjects of this class that can be recognised without a lookup.
    pub(super) family: Family,
}

impl<T> Class<T> {
    pub(super) fn new() -> Self {
        Self { patterns: Vec::new(), family: Family::default() }
    }
}

/// The subjects with a common prefix and a fixed number of further tokens, such as `orders.<id>`.
/// The default family is empty.
#[derive(Default)]
pub struct Family {
    /// The common prefix. It ends with a dot, unless it is empty or a whole subject.
    stem: Vec<u8>,
    tokens: usize,
}

impl Family {
    /// Whether the subject has the family's prefix and its number of tokens.
    #[inline]
    pub fn contains(&self, subject: &[u8]) -> bool {
        subject.strip_prefix(&self.stem[..]).is_some_and(|rest| count_tokens(rest) == self.tokens)
    }

    /// Makes `other` equal to this family, and reuses its allocation.
    pub fn copy_to(&self, other: &mut Self) {
        other.set(&self.stem, self.tokens);
    }

    fn set(&mut self, stem: &[u8], tokens: usize) {
        self.stem.clear();
        self.stem.extend_from_slice(stem);
        self.tokens = tokens;
    }
}

#[inline]
fn count_tokens(text: &[u8]) -> usize {
    text.iter().fold(usize::from(!text.is_empty()), |count, it| count + usize::from(*it == b'.'))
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

    /// Sets `class` to the class of this subject, and returns whether it changed.
    #[inline]
    pub(super) fn classify(&self, subject: &[u8], class: &mut Class<T>) -> bool {
        !class.family.contains(subject) && self.look_up(subject, class)
    }

    fn look_up(&self, subject: &[u8], Class { patterns, family }: &mut Class<T>) -> bool {
        let mut length = 0;
        let mut has_changed = false;
        let free = self.visit_patterns(subject, &mut |it| {
            let Some(value) = it.values.first() else { return };
            if patterns.get(length) != Some(value) {
                patterns.truncate(length);
                patterns.push(*value);
                has_changed = true;
            }
            length += 1;
        });
        has_changed |= patterns.len() > length;
        patterns.truncate(length);
        let (stem, rest) = subject.split_at(subject.len() - free);
        family.set(stem, count_tokens(rest));
        has_changed
    }

    /// Visits the trie nodes that match the subject.
    ///
    /// Returns how many bytes at the end of the subject were never compared with a literal token.
    /// For example, if the only pattern is `orders.*`, the result for `orders.123` is 3.
    fn visit_patterns(&self, subject: &[u8], visit: &mut impl FnMut(&Self)) -> usize {
        if subject.is_empty() {
            visit(self);
            return 0;
        }
        self.tail.as_deref().into_iter().for_each(&mut *visit);
        let dot = subject.iter().position(|it| *it == b'.');
        let (token, rest) =
            dot.map_or((subject, &[][..]), |at| (&subject[..at], &subject[at + 1..]));
        let mut below =
            |child: Option<&Self>| child.map_or(rest.len(), |it| it.visit_patterns(rest, visit));
        let free = below(self.children.get(token)).min(below(self.any.as_deref()));
        if free == rest.len() && self.children.is_empty() { subject.len() } else { free }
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
        let mut index = Self::default();
        let entries = Vec::deserialize(deserializer)?;
        entries.into_iter().for_each(|(pattern, value)| index.insert(&pattern, value));
        Ok(index)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rumormill_contract::subject::Subject;

    use super::*;

    #[test]
    fn a_family_spans_the_tokens_that_only_wildcards_match() {
        let (mut index, mut class) = (Index::default(), Class::new());
        for (value, pattern) in ["a.*", "b.>", "c.d", "*.*.*.e"].into_iter().enumerate() {
            index.insert(&pattern.parse().expect("it is valid"), value);
        }
        for (first, next, is_related) in [
            ("a.1", "a.23", true),
            ("a.1", "a.1.2", false),
            ("a.1", "ab.1", false),
            ("b.1.2", "b.3.4", true),
            ("b.1.2.3", "b.1.2.e", false),
            ("c.d", "c.de", false),
            ("c.e", "c.d", false),
        ] {
            index.classify(first.as_bytes(), &mut class);
            assert_eq!(class.family.contains(next.as_bytes()), is_related, "{first}, {next}");
        }
    }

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
            let (mut class, mut of_other) = (Class::new(), Vec::new());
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

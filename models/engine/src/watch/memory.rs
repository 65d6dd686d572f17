//! What a check remembers of one node's steps. The types of the observers are erased, so that they do not appear in
//! the type of the check.

use std::any::{Any, type_name};
use std::fmt::{self, Debug};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// A type that an observer can have. Every type with these traits implements it.
pub trait Observed: Clone + Default + Eq + Hash + Debug + Send + Sync + 'static {}

impl<T: Clone + Default + Eq + Hash + Debug + Send + Sync + 'static> Observed for T {}

/// The observers of one node, and its findings. `Debug` prints only the observers.
///
/// A memory is serialised as nothing. Only symmetry reduction would need its bytes, and no check with observers
/// uses that.
#[derive(Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Memory {
    #[serde(skip)]
    observers: Vec<Arc<dyn Value>>,
    #[serde(skip)]
    findings: Vec<Finding>,
}

/// A step property that a step has violated, or a function of the user that has panicked in a step.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Finding {
    /// The name of the property, or of the observer's type.
    pub(super) name: &'static str,
    pub(super) panic: Option<String>,
}

impl Finding {
    /// Whether this finding refutes the step property of that name.
    ///
    /// # Panics
    /// If the property's predicate has panicked. The engine then reports that as the panic of any other predicate.
    pub fn refutes(&self, property: &str) -> bool {
        match &self.panic {
            Some(message) if self.name == property => panic!("{message}"),
            _ => self.name == property,
        }
    }
}

impl Memory {
    /// Whether the check has any observer.
    pub fn has_observers(&self) -> bool {
        !self.observers.is_empty()
    }

    /// The first finding for each property and observer.
    pub fn findings(&self) -> &[Finding] {
        &self.findings
    }

    /// The observer of type `T`.
    ///
    /// # Panics
    /// If there is no such observer, or if its update has panicked.
    pub fn get<T: Observed>(&self) -> &T {
        let name = type_name::<T>();
        if let Some(message) = self.finding(name).and_then(|it| it.panic.as_ref()) {
            panic!("the observer of type `{name}` has panicked: {message}");
        }
        let observer = self.observers.iter().find_map(|it| downcast(&**it));
        observer
            .unwrap_or_else(|| panic!("no observer has the type `{name}`; add one with `observe`"))
    }

    /// Adds an observer with the default value.
    pub(super) fn add<T: Observed>(&mut self) {
        self.observers.push(Arc::new(T::default()));
    }

    pub(super) fn update<T: Observed>(&mut self, update: impl Fn(&mut T)) {
        for observer in &mut self.observers {
            if let Some(mut value) = downcast::<T>(&**observer).cloned() {
                update(&mut value);
                *observer = Arc::new(value);
            }
        }
    }

    pub(super) fn note(&mut self, finding: Option<Finding>) {
        let new = finding.filter(|it| self.finding(it.name).is_none());
        self.findings.extend(new);
    }

    fn finding(&self, name: &str) -> Option<&Finding> {
        self.findings.iter().find(|it| it.name == name)
    }
}

impl Debug for Memory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.observers[..] {
            [] => Ok(()),
            [only] => only.fmt(f),
            several => several.fmt(f),
        }
    }
}

/// An observer of any type.
trait Value: Any + Debug + Send + Sync {
    fn equals(&self, other: &dyn Value) -> bool;
    fn feed(&self, hasher: &mut dyn Hasher);
}

impl<T: Observed> Value for T {
    fn equals(&self, other: &dyn Value) -> bool {
        downcast(other) == Some(self)
    }

    fn feed(&self, mut hasher: &mut dyn Hasher) {
        self.hash(&mut hasher);
    }
}

impl PartialEq for dyn Value {
    fn eq(&self, other: &Self) -> bool {
        self.equals(other)
    }
}

impl Eq for dyn Value {}

impl Hash for dyn Value {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.feed(hasher);
    }
}

fn downcast<T: Observed>(value: &dyn Value) -> Option<&T> {
    (value as &dyn Any).downcast_ref()
}

//! Turns a release label such as `ci/latest-1.36` into a version: in the template function `resolve`, and where a key takes a version.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::{Arc, Mutex};

use joinder_system::lock;

use crate::workflow::file::{Problem, YamlNode, YamlValue};

/// The keys that take a version of Kubernetes. The path through a list leads to each of its items.
const VERSION_KEYS: [&[&str]; 4] = [
    &["cluster", "kubernetes"],
    &["cluster", "versions", "kubernetes"],
    &["tasks", "upgrade", "to"],
    &["tasks", "group", "tasks", "upgrade", "to"],
];

/// Whether the text is a path on Kubernetes' release server, such as `ci/latest` or `release/stable-1.36`.
pub fn is_release_label(text: &str) -> bool {
    text.starts_with("release/") || text.starts_with("ci/")
}

type Lookup = fn(&str) -> Result<String, Box<dyn Error + Send + Sync>>;
/// The version of a label, or the error of its lookup, which everyone who asks for that label gets.
type LookupResult = Result<String, Arc<dyn Error + Send + Sync>>;

/// joinder was given no way to look up labels, as when it judges a recorded run again.
#[derive(Debug, thiserror::Error)]
#[error("the release label {label} cannot be looked up here")]
struct LookupUnavailable {
    label: String,
}

/// Looks up each label only once: a label that moves must not give two versions in one run. Clones share the results.
#[derive(Clone, Debug)]
pub struct ReleaseLabels {
    lookup: Lookup,
    cache: Arc<Mutex<BTreeMap<String, LookupResult>>>,
}

impl ReleaseLabels {
    /// `lookup` finds the version of a release label: `v1.36.3` for `release/stable-1.36`.
    pub fn new(lookup: Lookup) -> Self {
        Self {
            lookup,
            cache: Arc::default(),
        }
    }

    /// Adds a label that needs no lookup.
    #[must_use]
    pub fn with_label(self, label: &str, version: &str) -> Self {
        lock(&self.cache).insert(label.to_owned(), Ok(version.to_owned()));
        self
    }

    /// Replaces the labels that a workflow has in place of versions.
    pub fn replace_in(&self, workflow: &mut YamlNode, problems: &mut Vec<Problem>) {
        for path in VERSION_KEYS {
            self.replace_at(workflow, path, problems);
        }
    }

    fn replace_at(&self, node: &mut YamlNode, path: &[&str], problems: &mut Vec<Problem>) {
        match (&mut node.value, path) {
            (YamlValue::List(items), _) => {
                for item in items {
                    self.replace_at(item, path, problems);
                }
            }
            (YamlValue::Map(_), [key, rest @ ..]) => {
                if let Some(child) = node.get_mut(key) {
                    self.replace_at(child, rest, problems);
                }
            }
            (YamlValue::Scalar(scalar), []) if is_release_label(&scalar.text) => {
                match self.resolve(&scalar.text) {
                    Ok(version) => scalar.text = version,
                    Err(error) => problems.push(Problem::at(node.position, error.to_string())),
                }
            }
            _ => {}
        }
    }

    /// The version of a label.
    pub(super) fn resolve(&self, label: &str) -> LookupResult {
        // Locked during the lookup, so that no label is looked up twice.
        let mut cache = lock(&self.cache);
        cache
            .entry(label.to_owned())
            .or_insert_with(|| (self.lookup)(label).map_err(Arc::from))
            .clone()
    }
}

impl Default for ReleaseLabels {
    /// Every lookup fails.
    fn default() -> Self {
        Self::new(|label| {
            let label = label.to_owned();
            Err(LookupUnavailable { label }.into())
        })
    }
}

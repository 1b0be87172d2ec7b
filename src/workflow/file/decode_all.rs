//! Reads a type from a tree and reports all errors, not only the first.
//!
//! serde stops at the first error. So each value with an error is reported and removed, and the rest is read again until it succeeds.

use std::borrow::Cow;

use serde::de::DeserializeOwned;

use super::decode_error::DecodeError;
use super::deserializer::{NodeDeserializer, ONE_OF};
use super::{Problem, YamlNode, YamlValue};
use crate::workflow::limits::MAX_PROBLEMS;

/// Each mistake costs another reading, also one that follows from another and is not reported.
const MAX_READINGS: usize = 2 * MAX_PROBLEMS;

pub(crate) struct Decoded<T> {
    /// The value, without what was removed; `None` if the rest cannot be read either.
    pub(crate) value: Option<T>,
    /// Whether nothing was removed.
    pub(crate) is_complete: bool,
}

/// Where a node with an error was removed.
struct Removal {
    parent_id: usize,
    /// `None` for an item of a list.
    key: Option<String>,
}

impl Removal {
    /// Returns whether an error is only a consequence of this removal. That is the case if it complains that the map
    /// from which the key was removed lacks that key, or lacks one of several alternative keys ([`ONE_OF`]).
    fn explains(&self, error: &DecodeError) -> bool {
        let Some(missing_key) = error.missing_key else {
            return false;
        };
        error.node_id == Some(self.parent_id)
            && (missing_key == ONE_OF || self.key.as_deref() == Some(missing_key))
    }
}

/// Reads a `T` from a YAML tree, and adds all errors to `problems`, not only the first.
///
/// serde stops at the first error. So after each error the node that caused it is removed from a copy of the tree, and the tree is
/// read again, until that succeeds or nothing more can be removed.
pub(crate) fn decode<T: DeserializeOwned>(
    root: &YamlNode,
    problems: &mut Vec<Problem>,
) -> Decoded<T> {
    let mut tree = Cow::Borrowed(root);
    let mut removals: Vec<Removal> = Vec::new();

    for _ in 0..MAX_READINGS {
        let error = match T::deserialize(NodeDeserializer::new(&tree)) {
            Ok(value) => {
                return Decoded {
                    value: Some(value),
                    is_complete: removals.is_empty(),
                };
            }
            Err(error) => error,
        };

        let faulty_node_id = error.node_id;
        // A key that is only missing because it was removed here is not the user's mistake.
        let is_caused_by_removal = removals.iter().any(|removal| removal.explains(&error));
        if !is_caused_by_removal {
            problems.extend(error.into_problem());
        }
        if problems.len() >= MAX_PROBLEMS {
            break;
        }

        let Some(faulty_node_id) = faulty_node_id else {
            break;
        };
        let Some(removal) = remove_node(tree.to_mut(), faulty_node_id) else {
            // The error is about the root, which cannot be removed.
            break;
        };
        removals.push(removal);
    }

    Decoded {
        value: None,
        is_complete: false,
    }
}

/// Removes the node with this id from its map or list, anywhere below `parent`. Returns where it was; `None` if there is no such node.
fn remove_node(parent: &mut YamlNode, id: usize) -> Option<Removal> {
    let parent_id = parent.id;
    match &mut parent.value {
        YamlValue::Scalar(_) => None,
        YamlValue::List(items) => {
            if let Some(index) = items.iter().position(|item| item.id == id) {
                items.remove(index);
                return Some(Removal {
                    parent_id,
                    key: None,
                });
            }
            items.iter_mut().find_map(|item| remove_node(item, id))
        }
        YamlValue::Map(entries) => {
            if let Some(index) = entries.iter().position(|entry| entry.node.id == id) {
                let removed = entries.remove(index);
                return Some(Removal {
                    parent_id,
                    key: Some(removed.key),
                });
            }
            entries
                .iter_mut()
                .find_map(|entry| remove_node(&mut entry.node, id))
        }
    }
}

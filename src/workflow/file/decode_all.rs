//! Reads a type from a tree and reports all errors, not only the first.
//!
//! serde stops at the first error. So each value with an error is reported and removed, and the rest is read again until it succeeds.

use std::borrow::Cow;

use serde::de::DeserializeOwned;

use super::decode::{NodeDeserializer, ONE_OF};
use super::decode_error::DecodeError;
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
    /// Whether an error only says that the removed key is missing.
    fn explains(&self, error: &DecodeError) -> bool {
        let Some(missing_key) = error.missing_key else {
            return false;
        };
        error.node_id == Some(self.parent_id)
            && (missing_key == ONE_OF || self.key.as_deref() == Some(missing_key))
    }
}

/// Reads a type; errors are added to `problems`.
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

        let node_id = error.node_id;
        if !removals.iter().any(|removal| removal.explains(&error)) {
            problems.extend(error.into_problem());
        }
        if problems.len() >= MAX_PROBLEMS {
            break;
        }

        match node_id.and_then(|id| remove_node(tree.to_mut(), id)) {
            Some(removal) => removals.push(removal),
            None => break,
        }
    }

    Decoded {
        value: None,
        is_complete: false,
    }
}

/// Removes the node with this id from its map or list, anywhere below `parent`.
fn remove_node(parent: &mut YamlNode, id: usize) -> Option<Removal> {
    let parent_id = parent.id;
    match &mut parent.value {
        YamlValue::Scalar(_) => None,
        YamlValue::List(items) => match items.iter().position(|item| item.id == id) {
            Some(index) => {
                items.remove(index);
                Some(Removal {
                    parent_id,
                    key: None,
                })
            }
            None => items.iter_mut().find_map(|item| remove_node(item, id)),
        },
        YamlValue::Map(entries) => match entries.iter().position(|entry| entry.node.id == id) {
            Some(index) => Some(Removal {
                parent_id,
                key: Some(entries.remove(index).key),
            }),
            None => entries
                .iter_mut()
                .find_map(|entry| remove_node(&mut entry.node, id)),
        },
    }
}

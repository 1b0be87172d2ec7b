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

pub struct Decoded<T> {
    /// The value, without what was removed; `None` if the rest cannot be read either.
    pub value: Option<T>,
    /// Whether nothing was removed.
    pub is_complete: bool,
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
        let is_about_same_map = error.node_id == Some(self.parent_id);
        let misses_removed_key = self.key.as_deref() == Some(missing_key);
        is_about_same_map && (misses_removed_key || missing_key == ONE_OF)
    }
}

/// Reads a `T` from a YAML tree, and adds all errors to `problems`, not only the first.
///
/// serde stops at the first error. So after each error the node that caused it is removed from a copy of the tree, and the tree is
/// read again, until that succeeds or nothing more can be removed.
pub fn decode<T: DeserializeOwned>(root: &YamlNode, problems: &mut Vec<Problem>) -> Decoded<T> {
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
        // An error that an earlier removal has caused, such as a missing key, is not reported.
        if let Some(problem) = to_new_problem(error, &removals) {
            problems.push(problem);
        }
        if problems.len() >= MAX_PROBLEMS {
            break;
        }

        match faulty_node_id.and_then(|id| remove_node(tree.to_mut(), id)) {
            Some(removal) => removals.push(removal),
            // The error is about no node, or about the root, which cannot be removed.
            None => break,
        }
    }

    Decoded {
        value: None,
        is_complete: false,
    }
}

/// The error as it is shown to the user. Returns `None` if it was reported before, or is only a consequence of the
/// `removals`.
fn to_new_problem(error: DecodeError, removals: &[Removal]) -> Option<Problem> {
    if removals.iter().any(|removal| removal.explains(&error)) {
        return None;
    }
    error.into_problem()
}

/// Removes the node with this id from its map or list, anywhere below `root`. Returns where it was; `None` if there is
/// no such node.
fn remove_node(root: &mut YamlNode, id: usize) -> Option<Removal> {
    if let Some(removal) = remove_child(root, id) {
        return Some(removal);
    }
    children_mut(root)
        .into_iter()
        .find_map(|child| remove_node(child, id))
}

/// Removes the node with this id if it is directly in the list or map `parent`.
fn remove_child(parent: &mut YamlNode, id: usize) -> Option<Removal> {
    let key = match &mut parent.value {
        YamlValue::Scalar(_) => return None,
        YamlValue::List(items) => {
            let index = items.iter().position(|item| item.id == id)?;
            items.remove(index);
            None
        }
        YamlValue::Map(entries) => {
            let index = entries.iter().position(|entry| entry.node.id == id)?;
            Some(entries.remove(index).key)
        }
    };
    Some(Removal {
        parent_id: parent.id,
        key,
    })
}

fn children_mut(parent: &mut YamlNode) -> Vec<&mut YamlNode> {
    match &mut parent.value {
        YamlValue::Scalar(_) => Vec::new(),
        YamlValue::List(items) => items.iter_mut().collect(),
        YamlValue::Map(entries) => entries.iter_mut().map(|entry| &mut entry.node).collect(),
    }
}

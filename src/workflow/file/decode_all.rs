//! Reads a type from a tree and reports all errors, not only the first.
//!
//! serde stops at the first error. So each value with an error is reported and removed, and the rest is read again until it succeeds.

use std::collections::HashSet;

use serde::de::DeserializeOwned;

use super::decode::{De, ONE_OF};
use super::{Node, Problem, Value};
use crate::workflow::limits::MAX_PROBLEMS;

/// The result of reading a type from a tree.
pub(crate) struct Read<T> {
    /// The value, without what was removed; `None` if the rest cannot be read either.
    pub(crate) value: Option<T>,
    /// Whether nothing was removed.
    pub(crate) whole: bool,
}

/// Reads a type; errors are added to `problems`.
pub(crate) fn decode<T: DeserializeOwned>(root: &Node, problems: &mut Vec<Problem>) -> Read<T> {
    let mut rest = std::borrow::Cow::Borrowed(root);
    // A key that was removed must not be reported as missing: (the map's id, the key).
    let mut left_out: HashSet<(usize, String)> = HashSet::new();
    // each mistake costs another reading; one that follows from another is not reported
    for _ in 0..2 * MAX_PROBLEMS {
        let misfit = match T::deserialize(De(&rest)) {
            Ok(value) => {
                return Read {
                    value: Some(value),
                    whole: left_out.is_empty(),
                };
            }
            Err(misfit) => misfit,
        };
        let (node, missing) = (misfit.leave_out, misfit.missing);
        let is_left_out = |map: usize, key: &str| {
            left_out
                .iter()
                .any(|(from, left)| *from == map && (left == key || key == ONE_OF))
        };
        let follows = node
            .zip(missing)
            .is_some_and(|(node, key)| is_left_out(node, key));
        if !follows {
            problems.extend(misfit.problem());
        }
        if problems.len() >= MAX_PROBLEMS {
            break;
        }
        let Some(from) = node.and_then(|id| remove(rest.to_mut(), id)) else {
            return Read {
                value: None,
                whole: false,
            };
        };
        left_out.insert(from);
    }
    Read {
        value: None,
        whole: false,
    }
}

/// Removes a node from its map or list; returns the id of the map or list, and the key.
fn remove(node: &mut Node, id: usize) -> Option<(usize, String)> {
    let own = node.id;
    match &mut node.value {
        Value::Scalar(_) => None,
        Value::List(items) => match items.iter().position(|item| item.id == id) {
            Some(at) => {
                items.remove(at);
                Some((own, String::new()))
            }
            None => items.iter_mut().find_map(|item| remove(item, id)),
        },
        Value::Map(entries) => match entries.iter().position(|entry| entry.node.id == id) {
            Some(at) => Some((own, entries.remove(at).key)),
            None => entries
                .iter_mut()
                .find_map(|entry| remove(&mut entry.node, id)),
        },
    }
}

//! How a ledger names what has failed.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::event::CheckId;

const SEPARATOR: &str = " / ";

/// A task and one of its checks, as in `join / members`, or the task alone if its step failed.
///
/// It is kept as the text that the ledger has, since a task's name may itself contain the separator.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct CheckPath(String);

impl CheckPath {
    pub(super) fn for_check(task_name: &str, check: &CheckId) -> Self {
        Self(format!("{task_name}{SEPARATOR}{}", check.stored_name()))
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }

    /// The task's name, up to the first separator.
    pub(crate) fn task_name(&self) -> &str {
        match self.0.split_once(SEPARATOR) {
            Some((task_name, _)) => task_name,
            None => &self.0,
        }
    }

    /// Returns the `CHECK` of a path of the form `TASK / CHECK`, or `None` if the path only names a task.
    ///
    /// The task's name can contain the separator too: the check of `reset / join / members` is `members`.
    pub fn check_id(&self) -> Option<CheckId> {
        let (_task, mut rest) = self.0.split_once(SEPARATOR)?;
        while let Some((_part_of_task, after_separator)) = rest.split_once(SEPARATOR) {
            // The check `known bad: ISSUE` stays whole, since the issue's text may contain the separator as well.
            if let known_bad @ CheckId::KnownBad { .. } = CheckId::parse(rest) {
                return Some(known_bad);
            }
            rest = after_separator;
        }
        Some(CheckId::parse(rest))
    }
}

impl From<&str> for CheckPath {
    fn from(text: &str) -> Self {
        Self(text.to_owned())
    }
}

impl fmt::Display for CheckPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.check_id() {
            Some(check) => {
                let task_and_separator = self.0.strip_suffix(&check.stored_name());
                write!(f, "{}{check}", task_and_separator.unwrap_or_default())
            }
            None => f.write_str(&self.0),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_separator_may_be_in_the_name_of_a_task_or_of_a_known_bug() {
        let known_bug = CheckId::KnownBad {
            issue: "kubeadm#1 / etcd#2".to_owned(),
        };

        for check in [known_bug, CheckId::BesidesKnownBug] {
            let path = CheckPath::for_check("reset / join", &check);

            assert_eq!(path.check_id(), Some(check));
        }
        assert_eq!(CheckPath::from("join").check_id(), None);
    }

    #[test]
    fn the_number_of_an_invariant_is_stored_but_not_shown() {
        let path = CheckPath::for_check("invariants", &CheckId::parse("I3 started"));

        assert_eq!(path.as_str(), "invariants / I3 started");
        assert_eq!(path.to_string(), "invariants / started");
    }
}

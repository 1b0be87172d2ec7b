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
pub(crate) struct CheckPath(String);

impl CheckPath {
    pub(super) fn for_check(task_name: &str, check: &CheckId) -> Self {
        Self(format!("{task_name}{SEPARATOR}{check}"))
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

    /// The check after the last separator; `None` if only a task is named.
    pub(crate) fn check_id(&self) -> Option<CheckId> {
        let (_, check) = self.0.rsplit_once(SEPARATOR)?;
        Some(CheckId::parse(check))
    }
}

impl From<&str> for CheckPath {
    fn from(text: &str) -> Self {
        Self(text.to_owned())
    }
}

impl fmt::Display for CheckPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

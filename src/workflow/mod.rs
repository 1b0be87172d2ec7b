//! Workflow files: from text to a tree with positions; imports, matrix and templates; and the types of the values.
//!
//! `file` reads one file; `expand` turns it into one tree per case. The meaning of the tasks is in `plan`.

mod examples;
pub(crate) mod expand;
pub(crate) mod file;
pub mod limits;
mod value;

pub use examples::{Example, UnknownExample};
pub(crate) use examples::{find_example, list_examples};
pub(crate) use expand::ARTIFACTS_PLACEHOLDER;
pub use expand::{CaseFilter, CaseFilterError, ReleaseLabels};
pub(crate) use file::{Findings, KeyPath};
pub use file::{Problems, closest_name};
pub(crate) use value::as_text;
pub use value::{
    Bounds, ClusterSpec, Comparable, Discovery, DurationError, DurationSpec, ErrorWithHelp,
    EtcdSpec, Load, NodeVersion, OrderedMap, Percent, PercentError, Residue, Scalar, Selector,
    SelectorError, SelectorTerm, Size, Timeouts, VersionConstraint, VersionConstraintError, When,
};

//! Workflow files: from text to a tree with positions; imports, matrix and templates; and the types of the values.
//!
//! `file` reads one file; `expand` turns it into one tree per case. The meaning of the tasks is in `plan`.

mod examples;
pub(crate) mod expand;
pub(crate) mod file;
pub mod limits;
mod value;

pub(crate) use examples::{example, examples};
pub(crate) use expand::ARTIFACTS;
pub use expand::{Choice, Labels};
pub(crate) use file::{Findings, Path};
pub use file::{Problems, suggestion};
pub(crate) use value::as_text;
pub use value::{
    ClusterSpec, Comparable, Compare, Demand, Discovery, EtcdSpec, Load, Named, NodeVersion,
    Percent, Pick, Residue, Scalar, Selector, Size, Span, Timeouts, When,
};

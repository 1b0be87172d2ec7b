//! The values that can be written in a workflow file: plain types, units, selectors. They can only be read and displayed.

mod bounds;
mod cluster;
mod duration;
mod error_help;
mod load;
mod ordered_map;
mod percent;
mod residue;
mod selector;
mod size;
mod text_form;
mod version;

pub use bounds::{Bounds, Comparable};
pub use cluster::{ClusterSpec, Discovery, EtcdSpec, NodeVersion, Timeouts};
pub use duration::{DurationError, DurationSpec};
pub use error_help::ErrorWithHelp;
pub use load::Load;
pub use ordered_map::{OrderedMap, Scalar};
pub use percent::{Percent, PercentError};
pub use residue::Residue;
pub use selector::{Selector, SelectorError, SelectorTerm};
pub use size::Size;
pub(crate) use text_form::as_text;
pub use version::{VersionConstraint, VersionConstraintError, When};

//! The values that can be written in a workflow file: plain types, units, selectors. They can only be read and displayed.

mod bounds;
mod cluster;
mod duration;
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
pub use duration::DurationSpec;
pub use load::Load;
pub use ordered_map::{OrderedMap, Scalar};
pub use percent::Percent;
pub use residue::Residue;
pub use selector::{Selector, SelectorTerm};
pub use size::Size;
pub(crate) use text_form::as_text;
pub use version::{VersionConstraint, When};

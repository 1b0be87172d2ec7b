//! The values that can be written in a workflow file: plain types, units, selectors. They can only be read and displayed.

mod cluster;
mod load;
mod ordered_map;
mod residue;
mod selector;
mod size;
mod unit;
mod version;

pub use cluster::{ClusterSpec, Discovery, EtcdSpec, NodeVersion, Timeouts};
pub use load::Load;
pub use ordered_map::{Named, Scalar};
pub use residue::Residue;
pub use selector::{Pick, Selector};
pub use size::Size;
pub(crate) use unit::as_text;
pub use unit::{Comparable, Compare, Percent, Span};
pub use version::{Demand, When};

//! The values that can be written in a workflow file: plain types, units, selectors. They can only be read and displayed.

mod bounds;
mod client_load;
mod cluster;
mod duration;
mod error_help;
mod network;
mod ordered_map;
mod percent;
mod residue;
mod selector;
mod size;
mod text_form;
mod version;

pub use bounds::Bounds;
pub use bounds::Comparable;
pub use client_load::Load;
pub use cluster::{
    ClusterSpec, Discovery, EtcdPlacement, EtcdSpec, NodeSettings, NodeVersion, Timeouts,
};
pub use duration::DurationSpec;
pub use error_help::ErrorWithHelp;
pub(crate) use network::Ports;
pub use network::{Endpoint, IpFamily, IpVersion, SecondInterface, value_name};
pub use ordered_map::OrderedMap;
pub use ordered_map::Scalar;
pub use percent::Percent;
pub use residue::Residue;
pub use selector::Selector;
pub use selector::{SelectorError, SelectorTerm};
pub use size::Size;
pub use text_form::as_text;
pub use version::VersionConstraint;
pub use version::When;

//! Workflow files: from text to a tree with positions; imports, matrix and templates; and the types of the values.
//!
//! `file` reads one file; `expand` turns it into one tree per case. The meaning of the tasks is in `plan`.

pub mod expand;
pub mod file;
pub mod limits;
mod value;
mod yaml_text;

pub use expand::{ARTIFACTS_PLACEHOLDER, AxisValue, CaseFilter, ReleaseLabels, is_release_label};
pub use file::{Findings, KeyPath, Problems, closest_name};
pub use value::{Bounds, DurationSpec, OrderedMap, Selector, When};
pub use value::{
    ClusterSpec, Comparable, Discovery, Endpoint, ErrorWithHelp, EtcdPlacement, EtcdSpec, IpFamily,
    IpVersion, Load, NodeSettings, NodeVersion, Percent, Residue, Scalar, SecondInterface,
    SelectorError, SelectorTerm, Size, Timeouts, VersionConstraint,
};
pub use value::{as_text, value_name};
pub use yaml_text::{
    escape_text, escape_workflow, insert_address_templates, templates_to_yaml, to_yaml,
    to_yaml_compatible_json,
};

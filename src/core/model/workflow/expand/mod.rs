//! Prepares a file's tree for reading: resolves imports and vars, evaluates templates, and creates the cases of the matrix.
//!
//! A template's result is typed by the key that receives it: `"{{ .vars.n }}"` can be a number.

mod cluster_values;
mod comparison;
mod import;
mod matrix;
mod references;
mod release_labels;
mod render_tree;
mod substitute;
mod template;
mod template_inputs;
mod template_values;
mod unknown_name;
mod vars;

pub use cluster_values::uses_cluster_values;
pub use import::{FlattenedFile, resolve_imports};
pub use matrix::{AxisValue, CaseFilter, Combination, combine_axes, read_axes};
pub use references::reads_env;
pub use release_labels::{ReleaseLabels, is_release_label};
pub use render_tree::{ARTIFACTS_PLACEHOLDER, escape_templates, render_case};
pub use template::render_template;
pub use template_inputs::{Definitions, TemplateInputs};
pub use template_values::{ClusterValues, TemplateValues, UnknownNames};
pub use vars::{RawText, ResolveOptions, resolve_values};

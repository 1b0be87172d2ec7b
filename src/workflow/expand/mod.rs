//! Prepares a file's tree for reading: resolves imports and vars, evaluates templates, and creates the cases of the matrix.

mod import;
mod labels;
mod matrix;
mod references;
mod resolved;
mod template;
mod template_values;
mod unknown_name;
mod vars;

pub(crate) use import::{Complete, load};
pub use labels::Labels;
pub use matrix::Choice;
pub(crate) use matrix::{axes, combinations};
pub(crate) use resolved::{ARTIFACTS, written_out};
pub(crate) use template::write_out;
pub(crate) use template_values::{Unknown, Values};
pub(crate) use vars::{Raw, resolve};

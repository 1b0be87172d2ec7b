//! Prepares a file's tree for reading: resolves imports and vars, evaluates templates, and creates the cases of the matrix.

mod import;
mod labels;
mod matrix;
mod resolved;
mod template;
mod vars;

pub(crate) use import::{Complete, load};
pub use labels::Labels;
pub use matrix::Choice;
pub(crate) use matrix::{axes, combinations};
pub(crate) use resolved::{ARTIFACTS, written_out};
pub(crate) use template::{Unknown, Values, expand as write_out};
pub(crate) use vars::{Raw, resolve};

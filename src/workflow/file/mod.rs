//! Reads a file into plain types: the tree with positions, the errors, and how they are displayed.

mod advice;
mod decode;
mod decode_all;
mod decode_error;
mod diagnostics;
mod findings;
mod parse;
mod position;
mod problem;
mod source;
mod tree;
mod yaml11;

pub(crate) use decode_all::decode;
pub use diagnostics::Problems;
pub(crate) use findings::Findings;
pub(crate) use position::Place;
pub(crate) use problem::Problem;
pub use problem::suggestion;
pub(crate) use source::{Sources, read};
pub(crate) use tree::{Dialect, Entry, Node, Path, Style, Text, Value};
pub(crate) use yaml11::{Plain, plain, yaml11_key, yaml11_text};

//! Reads a file into plain types: the tree with positions, the errors, and how they are displayed.

mod advice;
mod collect;
mod decode;
mod findings;
mod place;
mod problem;
mod show;
mod source;
mod tree;
mod yaml11;

pub(crate) use collect::decode;
pub(crate) use findings::Findings;
pub(crate) use place::Place;
pub(crate) use problem::Problem;
pub use problem::suggestion;
pub use show::Problems;
pub(crate) use source::{Sources, read};
pub(crate) use tree::Path;
pub(crate) use tree::{Dialect, Entry, Node, Style, Text, Value};
pub(crate) use yaml11::{Plain, key as yaml11_key, plain, text as yaml11_text};

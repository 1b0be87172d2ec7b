//! Reads a file into plain types: the tree with positions, the errors, and how they are displayed.

mod decode_all;
mod decode_error;
mod deserializer;
mod diagnostics;
mod embedding;
mod findings;
mod masked_file;
#[cfg(test)]
mod masked_file_tests;
mod parse;
mod position;
mod problem;
mod source;
mod syntax_advice;
mod tree;
mod yaml11;
mod yaml_secrets;

pub use decode_all::decode;
pub use diagnostics::{Problems, SkippedChecksNote, should_stop_checking};
pub use findings::Findings;
pub use position::Position;
pub use problem::{Problem, closest_name};
pub use source::{Sources, read_workflow};
pub use tree::{Dialect, KeyPath, MapEntry, ScalarStyle, YamlNode, YamlScalar, YamlValue};
pub use yaml11::{PlainScalar, classify_plain_scalar, yaml11_key, yaml11_text};

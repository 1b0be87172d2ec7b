//! Programs on this machine: each runs in its own process group, is read line by line, and is cleaned up with everything it started.

mod leftovers;
mod lines;
mod output;
mod process_tree;
mod program;
mod run;

pub use lines::LineSplitter;
pub use program::{Pipe, ProcessExit, ProcessResult, Program};
pub use run::{run, run_with_background};

#[cfg(test)]
mod tests;

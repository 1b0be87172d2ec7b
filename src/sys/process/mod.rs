//! Programs on this machine: each runs in its own process group, is read line by line, and is cleaned up with everything it started.

mod leftovers;
mod lines;
mod output;
mod process_tree;
mod program;
mod run;

pub use lines::Lines;
pub use program::{End, Pipe, Program, Ran};
pub use run::{follow, run};

#[cfg(test)]
mod tests;

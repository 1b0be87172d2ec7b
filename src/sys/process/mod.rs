//! Programs on this machine: each runs in its own process group, is read line by line, and is cleaned up with everything it started.

mod leftovers;
mod lines;
mod run;

pub use lines::Lines;
pub use run::{End, Pipe, Program, Ran, follow, run};

#[cfg(test)]
mod tests;

//! Programs on this machine: each runs in its own process group, is read line by line, and is cleaned up with everything it started.

mod descendants;
mod group_witness;
mod job_processes;
mod line_splitter;
mod output_reader;
mod process_tree;
mod program;
mod run;
mod wrap;

pub use group_witness::{WITNESS_NAME, serve_as_witness};
pub use job_processes::{JobProcesses, list_pids};
pub use line_splitter::LineSplitter;
pub use program::Pipe;
pub use program::{ProcessExit, ProcessResult, Program};
pub use run::{run, run_with_background};
pub use wrap::{WrappedExit, end_by_interrupt, run_wrapped};

#[cfg(test)]
mod tests;

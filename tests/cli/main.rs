//! The program from outside: its command line, its input and output, and its choice of an engine. Needs no engine.

mod artifacts;
#[path = "../common/assertions.rs"]
mod assertions;
mod closed_terminal;
mod cluster_options;
mod command_line;
mod commands;
mod config_files;
mod copied_mounts;
#[path = "../common/docker_responses.rs"]
mod docker_responses;
mod engine_choice;
mod explain;
#[path = "../common/files.rs"]
mod files;
mod guesses;
mod input;
mod labelled_inputs;
mod lost_evidence;
mod mock_engine;
mod output_safety;
mod own_files;
mod patch_versions;
mod pods;
mod repro;
mod rerun;
mod results;
mod support;
#[path = "../common/terminal.rs"]
mod terminal;
mod unchanged_job;
mod version_labels;
mod wrapped_command;

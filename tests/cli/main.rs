//! The program from outside: its command line, its input and output, and its choice of an engine. Needs no engine.

mod command_line;
mod commands;
mod engine_choice;
mod input;
mod output_safety;

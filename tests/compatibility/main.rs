//! What was written against a release keeps working, and what a release stored opens (`docs/reference/stability.md`).
//!
//! The fixtures are in `tests/data/released`. If a test here fails, change the program, not the fixture. Needs no engine.

mod command_lines;
mod exit_codes;
mod json_output;
mod mock_engine;
mod old_spellings;
mod records;
mod searches;
mod support;
mod workflows;

//! What a release stored opens, and its documented exit codes and JSON fields stay (`docs/reference/stability.md`).
//!
//! The fixtures are in `tests/data/released`. If a test here fails, change the program, not the fixture. Needs no engine.

mod exit_codes;
mod json_output;
mod mock_engine;
mod records;
mod retired_keys;
mod searches;
mod support;

//! joinder's commands. [`cli`] reads the arguments and [`runner`] runs cases, here or in pods; `qualify` and [`explore`] choose
//! which cases to run.
//!
//! This crate and those below it exist for the binary `joinder` and its tests. They are not an API: any item may change in any
//! release. `ARCHITECTURE.md` says what is in each.

mod build_info;
pub mod cli;
pub mod explore;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod pods;
mod qualify;
pub mod runner;
pub mod split;

//! From a file to its results: the [`planner`] makes a plan for each case, and the [`runner`] runs it.
//!
//! [`kinder_language`] plans kinder's files, [`replay`] judges a record again, and [`split`] divides cases between machines.

pub mod build_info;
pub mod kinder_language;
pub mod planner;
pub mod replay;
pub mod runner;
pub mod split;

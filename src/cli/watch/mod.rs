//! `joinder watch`: a running cluster, live.

mod command;
mod snapshot;

pub(super) use command::watch;

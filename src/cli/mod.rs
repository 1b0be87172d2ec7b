//! The command line: parses arguments, one file per command, errors and exit codes.

mod advise;
mod args;
mod build;
mod case;
mod commands;
mod context;
mod cp;
mod create;
mod delete;
mod diag;
mod dispatch;
mod doctor;
mod dry_run;
mod exec;
mod exit;
mod export;
mod files;
mod fork;
mod gc;
mod get;
mod kinder;
mod kubeconfig;
mod lint;
mod list;
mod manual;
mod pflag;
mod qualify;
mod report;
mod rounds;
mod run;
mod runs;
mod schema;
mod show;
mod terminal;
mod value;
mod version;
mod watch;

pub use dispatch::main;
pub use exit::Exit;

use args::Output;
use context::{ATTACH, Signals, engine};
use exit::{Ended, Failure};
use kinder::InvokedAs;

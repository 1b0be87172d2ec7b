//! `joinder doctor`: gathers facts, checks them, and prints the result.

mod checks;
mod diagnosis;
mod doctor_command;
mod engine_checks;
mod facts;
mod gather;
mod network_checks;
mod preflight;
mod resource_checks;
mod usable_cpus;

pub use doctor_command::doctor;
pub(super) use preflight::inotify_warning;
pub use preflight::{count_fitting_clusters, count_fitting_idle_clusters, preflight};
pub use usable_cpus::count_usable_cpus;

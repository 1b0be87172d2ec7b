//! Compares two versions of Kubernetes: runs the examples with both, and makes a page from the ledger of their rounds.

mod candidate;
mod catalog;
mod comparison;
mod error;
mod folder;
mod images;
mod on_pods;
mod page;
mod results;
mod round_runner;
mod schedule;
mod split;
mod test_definition;
mod timing;

pub(crate) use candidate::{Candidate, Side};
pub(crate) use catalog::{VersionPair, largest_cluster, load_tests};
pub(crate) use comparison::Comparison;
pub(crate) use error::QualifyError;
pub(crate) use folder::ComparisonFolder;
pub(crate) use images::ImagePair;
pub(crate) use on_pods::RoundReceiver;
pub(crate) use page::{Finding, Page};
pub(crate) use round_runner::RoundRunner;
pub(crate) use schedule::next_round;
pub(crate) use split::{expected_time, limit_timed_rounds, select_part};
pub(crate) use test_definition::Test;

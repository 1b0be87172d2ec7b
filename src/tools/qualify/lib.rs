//! Compares two versions of Kubernetes: runs the examples with both, and makes a page from the ledger of their rounds.
//!
//! Start at `command/qualify_command.rs`. `exit.rs` gives each error its exit code.

mod candidate;
mod command;
mod comparison;
mod error;
mod exit;
mod folder;
mod images;
mod known_losses;
mod kubeadm_diff;
mod kubeadm_result;
mod left_out;
mod next_round;
mod on_pods;
mod page;
mod page_limits;
mod performance;
mod results;
mod round_runner;
mod split;
mod test_definition;
mod test_list;
mod timing;

pub(crate) use candidate::{Candidate, Side};
pub use command::qualify_args::QualifyArgs;
pub use command::qualify_command::qualify;
pub(crate) use comparison::Comparison;
pub(crate) use error::QualifyError;
pub use exit::{classify_diff_error, classify_qualify_error};
pub use folder::ComparisonFolder;
pub(crate) use images::ImagePair;
pub(crate) use known_losses::KnownLosses;
pub(crate) use kubeadm_diff::{
    AcceptedChanges, BinaryCheck, ChangedLines, DiffError, DiffReport, DiffRunner, Gate, GateScope,
    KubeadmBuild, OLDEST_COMPARED_MINOR, ScenarioId,
};
pub(crate) use kubeadm_result::{Exemption, Gap, KubeadmResult};
pub(crate) use left_out::LeftOutTests;
pub(crate) use next_round::{has_tests_to_run, next_round};
pub(crate) use on_pods::RoundReceiver;
pub(crate) use page::Page;
pub(crate) use round_runner::RoundRunner;
pub(crate) use split::{expected_time, limit_timed_rounds, select_part};
pub(crate) use test_definition::Test;
pub(crate) use test_list::{
    TestList, VersionPair, largest_cluster, list_substitutions, load_quick_tests, load_tests,
    shows_full_qualification,
};

//! What a search explores, and with what.

use std::time::Duration;

use clap::ValueEnum;

use super::case_runner::CaseRunner;
use super::explored_task::Subject;
use joinder_run::split::Part;
use joinder_system::stop::Stop;

/// Whether trials share runs of kubeadm, or each run has a single trial.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Method {
    #[default]
    Shared,
    Single,
}

/// Whether failures are confirmed before or after the remaining trials.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum ConfirmationOrder {
    #[default]
    First,
    Last,
}

pub struct SearchOptions<'a> {
    /// The first is what the user has asked for; the others are variants of it.
    pub subjects: &'a [Subject],
    pub is_deep: bool,
    pub method: Method,
    pub confirmation_order: ConfirmationOrder,
    /// Whether kubeadm or the image is the user's, so that its version does not say which bugs it has.
    pub is_own_build: bool,
    /// No trial and no confirmation starts after this time.
    pub budget: Duration,
    pub runner: CaseRunner<'a>,
    pub other_version: Option<OtherVersion<'a>>,
    /// The trials that this search runs. It shows the results of all that are in its folder.
    pub part: Part,
    pub stop: &'a Stop,
    pub show: &'a dyn Fn(&str),
}

impl<'a> SearchOptions<'a> {
    /// Returns what the subject with this name is in the other version.
    pub(super) fn subject_with_other_version(&self, name: &str) -> Option<&'a Subject> {
        let other = self.other_version.as_ref()?;
        let index = self
            .subjects
            .iter()
            .position(|subject| subject.name == name)?;
        other.subjects.get(index)
    }
}

/// A version whose bugs are not reported.
pub struct OtherVersion<'a> {
    pub version: String,
    /// The same subjects with that version.
    pub subjects: &'a [Subject],
    pub runner: CaseRunner<'a>,
}

//! Trials that run together.

use std::fmt;
use std::time::Duration;

use super::baseline::Baseline;
use super::fault_trials::Trial;

/// The trials of one run of the explored task, or of one chain of killed runs.
#[derive(Clone)]
pub(super) enum TrialGroup {
    Own(Trial),
    /// Has the faults of several trials, each of which gets its own result.
    Shared(Trial),
}

impl TrialGroup {
    pub(super) fn new(mut trials: Vec<&Trial>, baseline: &Baseline) -> Option<Self> {
        if let [only] = trials[..] {
            return Some(Self::Own(only.clone()));
        }
        trials.sort_by_key(|trial| (baseline.position_of(&trial.fault.point), trial.fault.kind));
        let faults = trials.iter().map(|trial| &trial.fault);
        trials.first()?.with_faults(faults).map(Self::Shared)
    }

    /// A trial with all faults of the group.
    pub(super) fn combined(&self) -> &Trial {
        match self {
            Self::Own(trial) | Self::Shared(trial) => trial,
        }
    }

    pub(super) fn is_shared(&self) -> bool {
        matches!(self, Self::Shared(_))
    }

    /// Begins the names of its tasks.
    pub(super) fn label(&self, number: usize) -> String {
        match self {
            Self::Own(_) => format!("trial {number}"),
            Self::Shared(_) => format!("shared run {number}"),
        }
    }

    /// Includes the time until the next group can begin.
    pub(super) fn expected_time(&self, baseline: &Baseline) -> Duration {
        let faults = self.combined().faults();
        let delays: Duration = faults.map(|fault| fault.expected_delay(baseline)).sum();
        baseline.duration + baseline.preparation + delays
    }
}

impl fmt::Display for TrialGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = self.combined().fault_count();
        let kind = self.combined().fault.kind;
        match self {
            Self::Own(trial) => write!(f, "{trial}"),
            Self::Shared(_) if kind.ends_kubeadm() => write!(f, "a chain of {count} kills"),
            Self::Shared(_) => write!(f, "{count} faults in one run ({})", kind.label()),
        }
    }
}

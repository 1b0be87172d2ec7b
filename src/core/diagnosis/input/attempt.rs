//! One execution of a kubeadm command, as far as its output shows it. Any part may be unknown.

use std::collections::BTreeSet;

use serde::Deserialize;

use crate::facts::fact::FactKind;
use crate::knowledge::pattern::Patterns;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Command {
    Init,
    Join,
    Upgrade,
    Reset,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Role {
    ControlPlane,
    Worker,
}

/// The phases of a join in their order, grouped by what they change. Other commands use those that they share with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Phase {
    /// Changes nothing.
    Preflight,
    /// Writes certificates, kubeconfigs and manifests.
    Prepare,
    CheckEtcd,
    KubeletStart,
    /// Adds and promotes the member.
    EtcdJoin,
    /// Waits for the node's components, and marks the Node.
    Finish,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum AttemptOutcome {
    Failed,
    Succeeded,
}

/// Messages of kubeadm, and what each of them shows about its attempt.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Milestone {
    pub(crate) messages: Patterns,
    command: Option<Command>,
    role: Option<Role>,
    reached: Option<Phase>,
    failed_in: Option<Phase>,
    outcome: Option<AttemptOutcome>,
    fact: Option<FactKind>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Attempt {
    pub(crate) command: Option<Command>,
    /// The name by which kubeadm itself calls the node.
    pub(crate) host_name: Option<String>,
    pub(crate) role: Option<Role>,
    /// The last phase that it has announced. In an excerpt it may have got further.
    pub(crate) reached: Option<Phase>,
    pub(crate) failed_in: Option<Phase>,
    pub(crate) outcome: Option<AttemptOutcome>,
    pub(crate) facts: BTreeSet<FactKind>,
}

impl Attempt {
    pub(crate) fn of_milestone(milestone: &Milestone, host_name: Option<&str>) -> Self {
        Self {
            command: milestone.command,
            host_name: host_name.map(str::to_owned),
            role: milestone.role,
            reached: milestone.reached,
            failed_in: milestone.failed_in,
            outcome: milestone.outcome,
            facts: milestone.fact.into_iter().collect(),
        }
    }

    /// Adds what another part of the same attempt's output shows.
    pub(crate) fn merge(&mut self, other: &Self) {
        self.command = self.command.or(other.command);
        self.role = self.role.or(other.role);
        self.reached = self.reached.max(other.reached);
        self.failed_in = self.failed_in.max(other.failed_in);
        self.outcome = self.outcome.or(other.outcome);
        self.facts.extend(&other.facts);
        if self.host_name.is_none() {
            self.host_name.clone_from(&other.host_name);
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.outcome == Some(AttemptOutcome::Failed)
    }

    pub(crate) fn has_succeeded(&self) -> bool {
        self.outcome == Some(AttemptOutcome::Succeeded)
    }

    pub(crate) fn last_phase(&self) -> Option<Phase> {
        self.failed_in.or(self.reached)
    }

    /// Whether the next entry of the output, which shows `next`, belongs to another attempt.
    pub(crate) fn ends_before(&self, next: &Self) -> bool {
        let starts_over = next.reached == Some(Phase::Preflight) && self.reached > next.reached;
        let continues_after_error =
            self.has_failed() && (next.reached.is_some() || next.has_succeeded());

        self.has_succeeded()
            || starts_over
            || continues_after_error
            || are_different(self.command, next.command)
    }

    /// Whether nothing shows that the two attempts have different purposes.
    pub(crate) fn may_repeat(&self, other: &Self) -> bool {
        let is_only_one_a_reset =
            (self.command == Some(Command::Reset)) != (other.command == Some(Command::Reset));

        !is_only_one_a_reset
            && !are_different(self.command, other.command)
            && !are_different(self.role, other.role)
    }

    /// Whether this attempt has got past the point at which an `earlier` one ended.
    pub(crate) fn overtakes(&self, earlier: &Self) -> bool {
        let has_got_further = earlier.failed_in.is_some() && self.reached > earlier.failed_in;
        self.may_repeat(earlier) && (self.has_succeeded() || has_got_further)
    }

    /// Whether this attempt has only failed because of what an `earlier` one left behind.
    pub(crate) fn is_blocked_by(&self, earlier: &Self) -> bool {
        let checks_what_was_left =
            self.facts.contains(&FactKind::UsedBefore) || earlier.command == Some(Command::Upgrade);

        checks_what_was_left
            && self.failed_in == Some(Phase::Preflight)
            && earlier.failed_in != Some(Phase::Preflight)
    }

    /// Whether its preflight checks have refused what the node had before.
    pub(crate) fn has_met_leftovers(&self) -> bool {
        self.facts.contains(&FactKind::UsedBefore) && self.failed_in == Some(Phase::Preflight)
    }

    /// Whether a join has got the cluster's CA and configuration through the endpoint.
    pub(crate) fn has_passed_discovery(&self) -> bool {
        self.command == Some(Command::Join) && self.last_phase() > Some(Phase::Preflight)
    }

    /// kubeadm never announces a worker, but only a worker goes from reading the configuration straight to the kubelet.
    pub(crate) fn is_join_of_worker(&self) -> bool {
        let has_skipped_control_plane = self.facts.contains(&FactKind::ConfigurationRead)
            && self.reached == Some(Phase::KubeletStart);

        self.command == Some(Command::Join)
            && self.role != Some(Role::ControlPlane)
            && has_skipped_control_plane
    }
}

/// Whether both values are known, and differ.
pub(crate) fn are_different<T: PartialEq>(first: Option<T>, second: Option<T>) -> bool {
    first
        .zip(second)
        .is_some_and(|(first, second)| first != second)
}

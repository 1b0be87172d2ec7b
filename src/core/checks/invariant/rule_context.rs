//! What invariants are judged by, in addition to the current event.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{Invariant, Invariants, Need, RuleResult, Violation};
use joinder_model::event::upstream::etcd::DEFAULT_MAX_LEARNERS;
use joinder_model::event::{ClusterWatch, Event, Operation};
use joinder_model::state::{ClusterState, KubeadmRun};
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// Why invariants about etcd's members do not apply.
pub(super) const EXTERNAL_ETCD: &str = "etcd is external";
/// Why invariants about joinder's clients are not checked.
pub(super) const LOAD_IS_OFF: &str = "`load` is off";
/// Why invariants about several voters do not apply.
pub(super) const ONE_VOTER: &str = "there was one voter all the time";

/// After `init`, samples and calls of clients have come within this time, even on a busy machine.
const TIME_TO_FIRST_EVIDENCE: Duration = Duration::from_secs(3);
const DETECTION_TIME: Duration = Duration::from_secs(5);
/// Clients see a split at once, and the samples only prove it after some seconds.
const SPLIT_DETECTION_TIME: Duration = Duration::from_secs(15);

/// What the invariants need to know about a case, in addition to its events.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub struct CaseSetup {
    /// etcd's `--max-learners`.
    pub max_learners: usize,
    /// Whether joinder's test clients run.
    pub has_load: bool,
    /// Whether the workflow has an etcd that kubeadm does not manage.
    pub has_external_etcd: bool,
    /// Whether joinder runs or watches that etcd, so that its samples are required.
    pub has_etcd_services: bool,
    /// Whether kubeadm is to add members as learners. Up to 1.31, a feature gate turns that off.
    pub adds_learners: bool,
    /// The only node to which the cluster's endpoint leads, if there is one.
    pub endpoint_node: Option<String>,
    /// The indexes of the tasks whose command starts kubeadm, and is watched doing so.
    pub installer_tasks: BTreeSet<usize>,
    /// The indexes of the tasks with `moveLeader`.
    pub tasks_that_move_leader: BTreeSet<usize>,
    /// The cluster that commands create, if joinder watches one.
    pub watch: Option<ClusterWatch>,
}

impl Default for CaseSetup {
    fn default() -> Self {
        Self {
            max_learners: DEFAULT_MAX_LEARNERS,
            has_load: true,
            has_external_etcd: false,
            has_etcd_services: false,
            adds_learners: true,
            endpoint_node: None,
            installer_tasks: BTreeSet::new(),
            tasks_that_move_leader: BTreeSet::new(),
            watch: None,
        }
    }
}

impl CaseSetup {
    pub(super) fn requires_etcd_samples(&self) -> bool {
        !self.has_external_etcd || self.has_etcd_services
    }
}

pub(super) struct RuleContext<'a> {
    /// The one that is being judged.
    pub(super) invariant: Invariant,
    pub(super) state: &'a ClusterState,
    pub(super) setup: &'a CaseSetup,
    pub(super) settings: &'a Invariants,
}

impl RuleContext<'_> {
    pub(super) fn requirement(&self) -> &'static str {
        let info = self.invariant.info();
        let if_watched = self.setup.watch.as_ref().and(info.requirement_if_watched);
        if_watched.unwrap_or(info.requirement)
    }

    pub(super) fn needs_kubeadm_events(&self) -> bool {
        let policy = self.invariant.policy();
        policy.needs(Need::KubeadmEvents)
            || (policy.needs(Need::KubeadmEventsUnlessWatched) && self.setup.watch.is_none())
    }

    /// When harm that shows now can have been done: samples and their tolerances take a few seconds.
    pub(super) fn recent_past(&self) -> TimeRange {
        let delay = self.state.extend_for_slow_machine(DETECTION_TIME);
        TimeRange::new(self.state.now.before(delay), self.state.now)
    }

    /// When a split that shows now can have begun. Wrong answers from then on are a matter for `one-cluster`.
    pub(super) fn earliest_start_of_split(&self) -> Stamp {
        let delay = self.state.extend_for_slow_machine(SPLIT_DETECTION_TIME);
        self.state.now.before(delay)
    }

    /// The result of an invariant that has got nothing to judge from joinder's clients.
    pub(super) fn result_without_clients(&self, reason: &str) -> RuleResult {
        if self.setup.has_load {
            self.result_if_etcd_gave_no_evidence(reason)
        } else {
            RuleResult::Unchecked(LOAD_IS_OFF.into())
        }
    }

    /// Returns the result of an invariant that has got nothing to judge from etcd. That is
    /// inconclusive, with `reason` as its text, unless no answer could be expected: etcd is
    /// external, `init` never ran, or the case ended right after it.
    pub(super) fn result_if_etcd_gave_no_evidence(&self, reason: &str) -> RuleResult {
        if !self.setup.requires_etcd_samples() {
            return RuleResult::NotApplicable(EXTERNAL_ETCD.into());
        }
        let Some(watched_after_init) = self.state.watched_for() else {
            return RuleResult::NotApplicable("no cluster was initialized".into());
        };

        if watched_after_init < self.state.extend_for_slow_machine(TIME_TO_FIRST_EVIDENCE) {
            RuleResult::NotApplicable("the case ended right after init".into())
        } else if Some(self.state.cluster_began) > self.state.init_ended {
            let began = self.state.format_time(self.state.cluster_began);
            RuleResult::Inconclusive(format!("{reason} since a new cluster began at {began}"))
        } else {
            RuleResult::Inconclusive(reason.into())
        }
    }

    /// Returns "not applicable", with the reason why no join has given an invariant about joins
    /// anything to judge.
    pub(super) fn result_without_joins(&self) -> RuleResult {
        let reason = if !self.state.has_kubeadm {
            "no kubeadm runs here"
        } else if self.state.join_count == 0 {
            "nobody joined"
        } else if self.has_external_etcd() {
            EXTERNAL_ETCD
        } else {
            "no control plane joined"
        };
        RuleResult::NotApplicable(reason.into())
    }

    /// If this event is the successful end of a join on a control plane that is meant to run etcd, returns the name
    /// of that node.
    pub(super) fn control_plane_joined_by<'e>(&self, event: &'e Event) -> Option<&'e str> {
        match event {
            // A join only publishes this event if it has succeeded.
            Event::OperationFinished {
                operation: Operation::Join,
                target: node,
                ..
            } if self.has_stacked_member(node) => Some(node),
            _ => None,
        }
    }

    /// Whether this node is a control plane that is meant to run an etcd member.
    pub(super) fn has_stacked_member(&self, node: &str) -> bool {
        let has_member = self
            .state
            .nodes
            .get(node)
            .is_some_and(|node| node.has_member);
        has_member && !self.has_external_etcd()
    }

    /// False for an installer's minor commands, such as `kubeadm token create`.
    pub(super) fn is_milestone_command(&self, node: &str, pid: Option<u32>) -> bool {
        let mut runs = self
            .state
            .nodes
            .get(node)
            .into_iter()
            .flat_map(|node| &node.kubeadm_runs);
        runs.rfind(|run| run.pid == pid)
            .is_none_or(KubeadmRun::is_milestone)
    }

    pub(super) fn has_external_etcd(&self) -> bool {
        self.setup.has_external_etcd || self.state.has_installers_external_etcd()
    }

    /// Whether `kubeadm join` is running on this node now.
    pub(super) fn is_joining(&self, node: &str) -> bool {
        self.state
            .nodes
            .get(node)
            .is_some_and(|node| node.is_joining)
    }
}

impl Violation {
    /// Its verdict gets the invariant's advice, and says how to accept it.
    pub(super) fn possibly_intended(self, context: &RuleContext) -> Self {
        self.with_advice(context.invariant.info().advice)
    }
}

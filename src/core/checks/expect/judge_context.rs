//! What expectations are judged by.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::Deserialize;

use joinder_cluster::{Topology, selects_by_events};
use joinder_model::event::upstream::timeout::reports_timeout;
use joinder_model::event::{CheckId, Evidence, ExpectationKey};
use joinder_model::state::{ClusterState, NodeState, Noise};
use joinder_model::workflow::{Selector, SelectorTerm, When};
use joinder_steps::step::CaseContext;
use joinder_system::clock::Stamp;
use joinder_system::time_range::TimeRange;

/// The time that an expectation covers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Over")]
pub enum TimeScope {
    /// This task: its step, and the time that its expectations wait.
    #[default]
    Step,
    /// The whole run since `init` started.
    Run,
}

impl TimeScope {
    /// What to append to the description of an expectation.
    pub(super) fn description_suffix(self) -> &'static str {
        match self {
            Self::Step => "",
            Self::Run => " since the start of the run",
        }
    }
}

/// The versions that run in the nodes, as far as they are known.
#[derive(Clone, Copy, Debug, Default)]
pub struct RunningVersions<'a> {
    pub kubernetes: Option<&'a str>,
    pub etcd: Option<&'a str>,
}

impl<'a> RunningVersions<'a> {
    /// Of a cluster that commands create, only the nodes tell them.
    pub fn find(case: &'a CaseContext, state: &'a ClusterState) -> Self {
        let Some(watched) = &state.watched else {
            return Self {
                kubernetes: case.kubernetes_version(),
                etcd: case.images.etcd.as_deref(),
            };
        };

        let status = state.nodes.keys().find_map(|node| state.last_status(node));
        Self {
            kubernetes: Some(watched.kubernetes.as_str()).filter(|version| !version.is_empty()),
            etcd: status
                .map(|status| status.version.as_str())
                .filter(|version| !version.is_empty()),
        }
    }
}

/// Everything that a task's expectations are based on: what events have shown, live or recorded.
#[derive(Clone, Copy)]
pub struct JudgeContext<'a> {
    pub state: &'a ClusterState,
    /// The cluster as planned.
    pub topology: &'a Topology,
    pub versions: RunningVersions<'a>,
    /// The time that belongs to the task: from the start of its step until its last expectation
    /// stopped waiting.
    pub window: TimeRange,
    pub step_ended: Stamp,
    /// Evidence that was gathered for the task.
    pub evidence: &'a [Evidence],
}

impl<'a> JudgeContext<'a> {
    /// Returns why an expectation with this `when` condition does not apply to the running
    /// versions; `None` if it is to be judged.
    pub(super) fn reason_to_skip(&self, condition: Option<&When>) -> Option<String> {
        condition?.describe_mismatch(self.versions.kubernetes, self.versions.etcd)
    }

    /// Returns the time that an expectation with this scope covers.
    pub(super) fn covered_range(&self, scope: TimeScope) -> TimeRange {
        match scope {
            // From the start of the task's step until its expectations have stopped waiting.
            TimeScope::Step => self.window,
            TimeScope::Run => {
                // Stamps are compared by the monotonic clock (`mono`), on which zero is before all events.
                let before_all_events = Stamp {
                    mono: 0,
                    ..self.window.start
                };
                TimeRange::new(before_all_events, self.window.end)
            }
        }
    }

    /// Returns the context in which the expectation with this key is judged.
    pub(super) fn for_expectation(mut self, key: ExpectationKey) -> Self {
        let own_end = self.last_evidence(|evidence| match evidence {
            Evidence::Window {
                only_for: Some(expectation_id),
                end,
            } if *expectation_id == CheckId::from(key) => Some(*end),
            _ => None,
        });

        if let Some(end) = own_end {
            self.window.end = end;
        }
        self
    }

    /// The nodes on which joinder has started kubeadm during the task.
    pub(super) fn kubeadm_nodes(&self) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        for (name, node) in &self.state.nodes {
            if self.has_started_kubeadm_on(node) {
                names.insert(name.clone());
            }
        }
        names
    }

    /// The nodes on which the task's last kubeadm has exited with an error that is not a timeout.
    pub(super) fn nodes_with_definite_error(&self) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        for (name, node) in &self.state.nodes {
            let mut runs = node.kubeadm_runs.iter();
            if let Some(run) = runs.rfind(|run| self.window.contains(run.began))
                && run.exit_code.is_some()
                && run
                    .error
                    .as_deref()
                    .is_some_and(|error| !reports_timeout(error))
            {
                names.insert(name.clone());
            }
        }
        names
    }

    fn has_started_kubeadm_on(&self, node: &NodeState) -> bool {
        node.kubeadm_runs
            .iter()
            .any(|run| self.window.contains(run.began))
    }

    /// Returns how the machine was busy during the task, such as a slow disk or missed samples,
    /// which makes measured times unreliable. `None` if it was not.
    pub(super) fn find_signs_of_busy_machine(&self) -> Option<Noise> {
        self.state.measurements.find_unreliability(self.window)
    }

    /// Searches the task's evidence from newest to oldest, and returns the first value that
    /// `extract` finds.
    pub(super) fn last_evidence<T>(
        &self,
        extract: impl Fn(&'a Evidence) -> Option<T>,
    ) -> Option<T> {
        self.evidence.iter().rev().find_map(extract)
    }

    /// Returns the full name of the node that a workflow's term stands for: `cp2` is
    /// `CLUSTER-control-plane-2`.
    pub(super) fn node_name(&self, node_term: &SelectorTerm) -> String {
        if self.state.watched.is_some() {
            let selector = Selector(vec![node_term.clone()]);
            let mut names = self.state.nodes.keys();
            let name = names.find(|name| selects_by_events(&selector, name, self.state));
            return name.map_or_else(|| node_term.to_string(), Clone::clone);
        }

        let cluster = &self.topology.name;
        match node_term {
            SelectorTerm::ControlPlane(number) => format!("{cluster}-control-plane-{number}"),
            SelectorTerm::Worker(number) => format!("{cluster}-worker-{number}"),
            SelectorTerm::Etcd(number) => format!("{cluster}-etcd-{number}"),
            SelectorTerm::First => {
                let first = self.topology.nodes.first();
                first.map(|node| node.name.clone()).unwrap_or_default()
            }
            // The check of the workflow has made sure that any other term is a full name already.
            _ => node_term.to_string(),
        }
    }
}

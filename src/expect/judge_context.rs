//! What expectations are judged by.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::cluster::Topology;
use crate::event::Evidence;
use crate::state::{ClusterState, Noise};
use crate::sys::clock::Stamp;
use crate::sys::time_range::TimeRange;
use crate::workflow::{SelectorTerm, When};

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

/// The time of a step, including the time that its expectations waited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TaskWindow {
    /// When the step started.
    pub start: Stamp,
    /// When the last expectation stopped waiting.
    pub end: Stamp,
}

impl TaskWindow {
    pub(super) fn contains(self, time: Stamp) -> bool {
        self.range(TimeScope::Step).contains(time)
    }

    /// The time that an expectation with this scope covers. For `run`, everything recorded counts.
    pub(super) fn range(self, scope: TimeScope) -> TimeRange {
        let start = match scope {
            TimeScope::Step => self.start,
            TimeScope::Run => Stamp {
                mono: 0,
                ..self.start
            },
        };
        TimeRange::new(start, self.end)
    }
}

/// Everything that a task's expectations are based on: what events have shown, live or recorded.
#[derive(Clone, Copy)]
pub struct JudgeContext<'a> {
    pub state: &'a ClusterState,
    /// The cluster as planned.
    pub topology: &'a Topology,
    /// The versions of Kubernetes and etcd in the nodes, if known.
    pub versions: (Option<&'a str>, Option<&'a str>),
    /// The time that belongs to the task.
    pub window: TaskWindow,
    pub step_ended: Stamp,
    /// Evidence that was gathered for the task.
    pub evidence: &'a [Evidence],
}

impl<'a> JudgeContext<'a> {
    /// Why an expectation with this condition is skipped for the running versions; `None` if it is judged.
    pub fn reason_to_skip(&self, condition: Option<&When>) -> Option<String> {
        let (kubernetes, etcd) = self.versions;
        condition.and_then(|condition| condition.describe_mismatch(kubernetes, etcd))
    }

    /// The context for one expectation. In records of older versions of joinder, some have a window that ends at another time.
    pub(super) fn for_expectation(mut self, key: &str) -> Self {
        let separate_end = self.last_evidence(|evidence| match evidence {
            Evidence::Window {
                only_for: Some(only),
                end: to,
            } if only == key => Some(*to),
            _ => None,
        });

        if let Some(end) = separate_end {
            self.window.end = end;
        }
        self
    }

    /// The nodes on which joinder has started kubeadm during the task.
    pub(super) fn kubeadm_nodes(&self) -> BTreeSet<String> {
        let mut nodes = BTreeSet::new();
        for (name, node) in &self.state.nodes {
            if node
                .kubeadm_runs
                .iter()
                .any(|run| self.window.contains(run.began))
            {
                nodes.insert(name.clone());
            }
        }
        nodes
    }

    /// Why times that were measured during the task are unreliable, if they are.
    pub(super) fn noise(&self) -> Option<Noise> {
        self.state
            .measurements
            .noise(self.window.start, self.window.end)
    }

    /// What `extract` takes from the last evidence that it accepts.
    pub(super) fn last_evidence<T>(
        &self,
        extract: impl Fn(&'a Evidence) -> Option<T>,
    ) -> Option<T> {
        self.evidence.iter().rev().find_map(extract)
    }

    pub(super) fn node_name(&self, pick: &SelectorTerm) -> String {
        let cluster = &self.topology.name;
        match pick {
            SelectorTerm::ControlPlane(number) => format!("{cluster}-control-plane-{number}"),
            SelectorTerm::Worker(number) => format!("{cluster}-worker-{number}"),
            SelectorTerm::Etcd(number) => format!("{cluster}-etcd-{number}"),
            SelectorTerm::First => {
                let first = self.topology.nodes.first();
                first.map(|node| node.name.clone()).unwrap_or_default()
            }
            // Apart from those above, a plan only accepts names here.
            _ => pick.to_string(),
        }
    }
}

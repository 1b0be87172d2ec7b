//! The input of expectations.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::cluster::Topology;
use crate::event::Evidence;
use crate::state::ClusterState;
use crate::sys::clock::Stamp;
use crate::workflow::{Pick, When};

/// The time that an expectation covers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Over {
    /// This task: its step, and the time that its expectations wait.
    #[default]
    Step,
    /// The whole run since `init` started.
    Run,
}

impl Over {
    /// Text to append to a description.
    pub(super) fn words(self) -> &'static str {
        match self {
            Self::Step => "",
            Self::Run => " since the start of the run",
        }
    }
}

/// The time of a step, including the time that its expectations waited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    /// When the step started.
    pub from: Stamp,
    /// When the last expectation stopped waiting.
    pub to: Stamp,
}

impl Window {
    /// The start and end of the covered time. For `run`, everything recorded counts.
    pub(super) fn over(self, over: Over) -> (Stamp, Stamp) {
        match over {
            Over::Step => (self.from, self.to),
            Over::Run => (
                Stamp {
                    mono: 0,
                    ..self.from
                },
                self.to,
            ),
        }
    }

    /// Is the moment within the step?
    pub(super) fn holds(self, at: Stamp) -> bool {
        self.from <= at && at <= self.to
    }
}

/// Everything that a task's expectations are based on: what events have shown, live or recorded.
#[derive(Clone, Copy)]
pub struct Seen<'a> {
    /// The state of the cluster.
    pub state: &'a ClusterState,
    /// The cluster as planned.
    pub topology: &'a Topology,
    /// The versions of Kubernetes and etcd in the nodes, if known.
    pub versions: (Option<&'a str>, Option<&'a str>),
    /// The time that belongs to the task.
    pub window: Window,
    /// When its step ended.
    pub ended: Stamp,
    /// Evidence that was gathered for the task.
    pub evidence: &'a [Evidence],
}

impl<'a> Seen<'a> {
    /// Why an expectation with this condition is skipped for the running versions.
    pub fn unmet(&self, when: Option<&When>) -> Option<String> {
        when?.unmet(self.versions.0, self.versions.1)
    }

    /// The same for one expectation: older versions of joinder recorded a separate end of the window for some of them.
    pub(super) fn by(self, key: &str) -> Self {
        let end = |evidence: &'a Evidence| match evidence {
            Evidence::Window {
                only: Some(only),
                to,
            } if only == key => Some(*to),
            _ => None,
        };
        let to = self.last(end).unwrap_or(self.window.to);
        Self {
            window: Window { to, ..self.window },
            ..self
        }
    }

    /// The nodes on which joinder has started kubeadm during the task.
    pub(super) fn kubeadm_nodes(&self) -> BTreeSet<String> {
        let nodes = self
            .state
            .nodes
            .iter()
            .filter(|(_, node)| node.kubeadm.iter().any(|run| self.window.holds(run.began)));
        nodes.map(|(name, _)| name.clone()).collect()
    }

    /// The last evidence of a kind.
    pub(super) fn last<T>(&self, kind: impl Fn(&'a Evidence) -> Option<T>) -> Option<T> {
        self.evidence.iter().rev().find_map(kind)
    }

    /// The name of a node.
    pub(super) fn node(&self, pick: &Pick) -> String {
        let cluster = &self.topology.name;
        match pick {
            Pick::ControlPlane(n) => format!("{cluster}-control-plane-{n}"),
            Pick::Worker(n) => format!("{cluster}-worker-{n}"),
            Pick::Etcd(n) => format!("{cluster}-etcd-{n}"),
            Pick::First => self
                .topology
                .nodes
                .first()
                .map(|node| node.name.clone())
                .unwrap_or_default(),
            // a plan only accepts these and names here
            _ => pick.to_string(),
        }
    }
}

//! The cluster that control planes are about to join: the input for predicting whether the joins succeed.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The state of the cluster before control planes join, and how they join.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinPreconditions {
    /// Version of the joining nodes' kubeadm, `v1.36.3`.
    #[serde(rename = "kubeadm")]
    pub kubeadm_version: String,
    /// Version of the existing voters, `3.6.16`.
    #[serde(rename = "etcd")]
    pub etcd_version: String,
    /// Voters in the member list.
    pub voters: usize,
    /// Voters that do not answer, including the joining node's own entry.
    #[serde(rename = "down")]
    pub down_voters: usize,
    /// Learners of other nodes that nobody will promote.
    #[serde(rename = "stale")]
    pub stale_learners: usize,
    /// The maximum number of learners (`--max-learners`).
    #[serde(rename = "limit")]
    pub max_learners: usize,
    /// What the member list already holds for the joining node.
    #[serde(rename = "own")]
    pub membership: ExistingMembership,
    #[serde(rename = "no_space")]
    pub has_nospace_alarm: bool,
    /// Number of control planes that join.
    pub joiners: usize,
    /// Whether they join in parallel; otherwise one after the other.
    #[serde(rename = "at_once")]
    pub in_parallel: bool,
    #[serde(rename = "limits")]
    pub timeouts: JoinTimeouts,
}

/// What the member list holds for a node that joins with an empty data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", rename_all_fields = "snake_case")]
pub enum ExistingMembership {
    Nothing,
    /// A learner that never started.
    Unstarted,
    /// A member that had started, and whose data is lost.
    Wiped {
        #[serde(rename = "learner")]
        is_learner: bool,
        /// Whether it has followed the current leader, which then still counts its old log as present. `None` if unknown.
        #[serde(rename = "followed")]
        followed_leader: Option<bool>,
        /// Whether it had 90 % of the leader's current log. `None` if unknown, or too close to tell.
        in_sync: Option<bool>,
    },
}

/// kubeadm's timeouts for a join.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinTimeouts {
    /// How long each call to etcd is retried.
    pub etcd_api_call: Duration,
    /// How long kubeadm waits for the kubelet's certificate.
    pub tls_bootstrap: Duration,
    /// How long kubeadm tries to find the cluster.
    pub discovery: Duration,
}

impl Default for JoinTimeouts {
    /// kubeadm's defaults (`app/constants/constants.go`).
    fn default() -> Self {
        Self {
            etcd_api_call: Duration::from_mins(2),
            tls_bootstrap: Duration::from_mins(5),
            discovery: Duration::from_mins(5),
        }
    }
}

impl fmt::Display for JoinPreconditions {
    /// Describes the state of etcd before a join, as in `3 voters, 1 down, 2 join in parallel`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plural = if self.voters == 1 { "" } else { "s" };
        let mut parts = vec![format!("{} voter{plural}", self.voters)];

        if self.down_voters > 0 {
            parts.push(format!("{} down", self.down_voters));
        }
        if self.stale_learners > 0 {
            parts.push(format!(
                "{} stale learner, limit {}",
                self.stale_learners, self.max_learners
            ));
        }
        if let Some(membership) = self.membership.describe() {
            parts.push(membership);
        }
        if self.has_nospace_alarm {
            parts.push("alarm NOSPACE".to_owned());
        }
        if self.joiners > 1 {
            parts.push(self.describe_joiners());
        }
        f.write_str(&parts.join(", "))
    }
}

impl JoinPreconditions {
    fn describe_joiners(&self) -> String {
        let order = if self.in_parallel {
            "in parallel"
        } else {
            "one after the other"
        };
        format!("{} join {order}", self.joiners)
    }
}

impl ExistingMembership {
    /// Describes the etcd member that a joining node has left from an earlier join, as part of a sentence. Returns
    /// `None` if there is no such member.
    fn describe(self) -> Option<String> {
        match self {
            Self::Nothing => None,
            // etcd only learns a member's name when the member starts.
            Self::Unstarted => Some("an unnamed learner left by the joining node".to_owned()),
            // This member has run, and then its data was deleted.
            Self::Wiped {
                is_learner,
                followed_leader,
                in_sync,
            } => Some(describe_wiped_member(is_learner, followed_leader, in_sync)),
        }
    }
}

/// Describes an etcd member whose data was deleted, as in
/// `a voter left by the joining node whose data is lost, known to the leader`. Facts that are unknown are left out.
fn describe_wiped_member(
    is_learner: bool,
    followed_leader: Option<bool>,
    in_sync: Option<bool>,
) -> String {
    // This learner has run, so etcd knows its name. One that never started is described as "unnamed".
    let role = if is_learner { "named learner" } else { "voter" };
    let mut parts = vec![format!(
        "a {role} left by the joining node whose data is lost"
    )];

    // The current leader only knows the state of a member that has followed it.
    if let Some(followed_leader) = followed_leader {
        parts.push(describe_leader_knowledge(followed_leader).to_owned());
    }
    // Being in sync only matters for a learner, whose promotion depends on it.
    if is_learner && let Some(in_sync) = in_sync {
        let progress = if in_sync { "in sync" } else { "behind" };
        parts.push(progress.to_owned());
    }
    parts.join(", ")
}

/// Says whether the current leader remembers how far a member's log had come. It does so only for members that have followed it.
fn describe_leader_knowledge(has_followed_current_leader: bool) -> &'static str {
    if has_followed_current_leader {
        "known to the leader"
    } else {
        "from an earlier leader's term"
    }
}

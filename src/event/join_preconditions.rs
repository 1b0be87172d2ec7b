//! The cluster that control planes are about to join: the input for predicting whether the joins succeed.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The state of the cluster before control planes join, and how they join.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Before {
    /// Version of the joining nodes' kubeadm, `v1.36.3`.
    pub kubeadm: String,
    /// Version of the existing voters, `3.6.16`.
    pub etcd: String,
    /// Voters in the member list.
    pub voters: usize,
    /// Voters that do not answer, including the joining node's own entry.
    pub down: usize,
    /// Learners of other nodes that nobody will promote.
    pub stale: usize,
    /// The maximum number of learners (`--max-learners`).
    pub limit: usize,
    /// What the member list already holds for the joining node.
    pub own: Own,
    /// Whether a member raises the alarm NOSPACE.
    pub no_space: bool,
    /// Number of control planes that join.
    pub joiners: usize,
    /// Whether they join in parallel; otherwise one after the other.
    pub at_once: bool,
    /// kubeadm's own limits.
    pub limits: Limits,
}

/// What the member list holds for a node that joins with an empty data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", rename_all_fields = "snake_case")]
pub enum Own {
    /// Nothing.
    Nothing,
    /// A learner that never started.
    Unstarted,
    /// A member that had started, and whose data is lost.
    Wiped {
        /// Whether it is a learner.
        learner: bool,
        /// Whether it has followed the current leader, which then still counts its old log as present. `None` if unknown.
        followed: Option<bool>,
        /// Whether it had 90 % of the leader's current log. `None` if unknown, or too close to tell.
        in_sync: Option<bool>,
    },
}

/// kubeadm's timeouts for a join.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    /// How long each call to etcd is retried.
    pub etcd_api_call: Duration,
    /// How long kubeadm waits for the kubelet's certificate.
    pub tls_bootstrap: Duration,
    /// How long kubeadm tries to find the cluster.
    pub discovery: Duration,
}

impl Default for Limits {
    /// kubeadm's defaults (`app/constants/constants.go`).
    fn default() -> Self {
        Self {
            etcd_api_call: Duration::from_mins(2),
            tls_bootstrap: Duration::from_mins(5),
            discovery: Duration::from_mins(5),
        }
    }
}

impl fmt::Display for Before {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} voter{}",
            self.voters,
            if self.voters == 1 { "" } else { "s" }
        )?;
        if self.down > 0 {
            write!(f, ", {} down", self.down)?;
        }
        if self.stale > 0 {
            write!(f, ", {} stale learner, limit {}", self.stale, self.limit)?;
        }
        match self.own {
            Own::Nothing => {}
            Own::Unstarted => write!(f, ", an unnamed learner left by the joining node")?,
            Own::Wiped {
                learner,
                followed,
                in_sync,
            } => {
                let word = |known: Option<bool>, yes: &'static str, no: &'static str| {
                    known.map_or("", |is| if is { yes } else { no })
                };
                write!(
                    f,
                    ", a {} left by the joining node whose data is lost{}{}",
                    if learner { "named learner" } else { "voter" },
                    word(
                        followed,
                        ", known to the leader",
                        ", from an earlier leader's term"
                    ),
                    word(in_sync.filter(|_| learner), ", in sync", ", behind"),
                )?;
            }
        }
        if self.no_space {
            write!(f, ", alarm NOSPACE")?;
        }
        if self.joiners > 1 {
            write!(
                f,
                ", {} join {}",
                self.joiners,
                if self.at_once {
                    "in parallel"
                } else {
                    "one after the other"
                }
            )?;
        }
        Ok(())
    }
}

//! What a join, a reset or an upgrade would meet now, by the snapshot of a control-plane node.

use std::time::Duration;

use serde::Serialize;

use crate::facts::run_facts::alarm_lines;
use crate::facts::snapshot_facts::{as_node, kubelet_credential_fact};
use crate::input::line_origin::are_different_hosts;
use crate::row::Row;
use joinder_model::event::failure::{ConnectionResult, Listener, Program};
use joinder_model::event::node_snapshot::{NodeSnapshot, ProbedMember};
use joinder_model::event::upstream::etcd::quorum;

/// A database that fills more of its quota may reach it during an upgrade.
const NEARLY_FULL_PERCENT: u64 = 80;

/// What joinder says about an inspected node apart from causes. It is a part of `joinder explain -o json`.
#[derive(Debug, Serialize)]
pub struct NodeReport {
    node: String,
    /// When its facts were saved, and how long ago; `None` if it was inspected just now.
    #[serde(skip_serializing_if = "Option::is_none")]
    saved: Option<String>,
    unread: Vec<String>,
    /// `None` on a node without stacked etcd.
    obstacles: Option<Obstacles>,
}

#[derive(Debug, Default, Serialize)]
struct Obstacles {
    /// For another control-plane node.
    join: Vec<String>,
    reset: Vec<String>,
    upgrade: Vec<String>,
}

impl NodeReport {
    pub fn new(snapshot: &NodeSnapshot) -> Self {
        Self {
            node: snapshot.node.clone(),
            saved: snapshot
                .age
                .map(|age| format!("{:.0}, {} ago", snapshot.facts.clock, describe_age(age))),
            unread: snapshot.unread.clone(),
            obstacles: Obstacles::find(snapshot),
        }
    }

    pub fn rows(&self) -> Vec<Row> {
        let mut rows = vec![
            Row::new("node", [self.node.clone()]),
            Row::new("saved", self.saved.clone()),
            Row::new("not read", self.unread.clone()),
        ];
        // joinder 0.4 has also saved what it could read without root.
        if self
            .unread
            .iter()
            .any(|reason| reason.contains("Permission denied"))
        {
            rows.push(Row::ending_with_command(
                "next",
                ["sudo joinder explain --live".to_owned()],
            ));
        }

        if let Some(Obstacles {
            join,
            reset,
            upgrade,
        }) = &self.obstacles
        {
            for (label, obstacles) in [("join", join), ("reset", reset), ("upgrade", upgrade)] {
                let all_clear = obstacles.is_empty().then(|| "no known obstacle".to_owned());
                rows.push(Row::new(label, obstacles.iter().cloned().chain(all_clear)));
            }
        }
        rows
    }
}

fn describe_age(age: Duration) -> String {
    let minutes = age.as_secs() / 60;
    match minutes / 60 {
        0 | 1 => format!("{minutes} min"),
        hours @ 2..48 => format!("{hours} hours"),
        hours => format!("{} days", hours / 24),
    }
}

impl Obstacles {
    fn find(snapshot: &NodeSnapshot) -> Option<Self> {
        let etcd = snapshot.etcd.as_ref()?;

        let mut obstacles = Self::default();
        if snapshot.facts.runs_kubeadm {
            obstacles.add_to_all("kubeadm still runs on this node; wait for its result".to_owned());
        }
        obstacles.check_quorum(snapshot);
        obstacles.check_node(snapshot);
        for probed in &etcd.members {
            obstacles.check_member(probed, etcd.quota_bytes);
        }
        if snapshot.is_outdated() {
            obstacles.reset.push(
                "these facts are more than an hour old; inspect the node again first".to_owned(),
            );
        }
        Some(obstacles)
    }

    fn add_to_join_and_upgrade(&mut self, obstacle: String) {
        self.join.push(obstacle.clone());
        self.upgrade.push(obstacle);
    }

    fn add_to_all(&mut self, obstacle: String) {
        self.reset.push(obstacle.clone());
        self.add_to_join_and_upgrade(obstacle);
    }

    fn check_quorum(&mut self, snapshot: &NodeSnapshot) {
        if snapshot.lacks_etcd_credentials() {
            self.add_to_all("unknown, because etcd's state was not read".to_owned());
            return;
        }
        let voters: Vec<&ProbedMember> = snapshot
            .members()
            .iter()
            .filter(|probed| !probed.member.is_learner)
            .collect();
        let healthy: Vec<&ProbedMember> = voters
            .iter()
            .copied()
            .filter(|voter| voter.is_healthy())
            .collect();
        if matches!(voters[..], [voter] if snapshot.is_own(&voter.member)) {
            self.reset
                .push("this node has the only voter: a reset destroys the cluster".to_owned());
        }
        if healthy.len() < quorum(voters.len()) {
            self.add_to_all("this node reaches no quorum of etcd".to_owned());
            return;
        }
        let Some(own_member) = snapshot.own_member() else {
            let obstacle = "no member of etcd was recognized as this node's, so the quorum may depend on this node";
            self.reset.push(obstacle.to_owned());
            self.upgrade.push(obstacle.to_owned());
            return;
        };
        if own_member.is_learner {
            self.reset.push(
                "a reset can leave this node's learner in the list, where it blocks all joins"
                    .to_owned(),
            );
        }
        if own_member.is_learner || voters.len() == 1 {
            return;
        }

        let healthy_others = healthy
            .iter()
            .filter(|voter| !snapshot.is_own(&voter.member))
            .count();
        if healthy_others < quorum(voters.len()) {
            self.upgrade
                .push("etcd has no quorum while this node's member restarts".to_owned());
            self.reset.push("the quorum needs this node's member, which a reset can wipe without removing it: see `joinder explain recovery`".to_owned());
        }
    }

    fn check_node(&mut self, snapshot: &NodeSnapshot) {
        let node = as_node(snapshot);

        if node
            .endpoint_connection()
            .is_some_and(|connection| connection.result != ConnectionResult::Open)
        {
            self.add_to_all("the cluster's endpoint does not respond".to_owned());
        }
        if is_endpoint(snapshot) {
            self.reset.push(
                "this node is the cluster's endpoint, so a reset cuts off every kubelet and client"
                    .to_owned(),
            );
        }
        if !snapshot.has_process(Program::Kubelet) || kubelet_credential_fact(snapshot).is_some() {
            self.upgrade.push(
                "this node's kubelet does not work, so it cannot replace the static pods"
                    .to_owned(),
            );
        }
        if !node.listens(Listener::ApiServer) {
            self.reset.push(
                "this node's API server is down, so a reset can leave its member in the list"
                    .to_owned(),
            );
            self.upgrade
                .push("this node's API server is down".to_owned());
        }
        for (path, certificate) in node.facts.certificates_in_use() {
            if certificate.not_after < node.facts.clock {
                self.add_to_all(format!("{path} has expired"));
            }
        }
    }

    fn check_member(&mut self, probed: &ProbedMember, quota_bytes: u64) {
        let id = probed.member.id;

        if probed.member.is_learner {
            self.join.push(format!(
                "etcd has the learner {id}, and by default accepts only one"
            ));
        } else if !probed.is_healthy() {
            self.add_to_join_and_upgrade(format!("voter {id} is not healthy"));
        }
        if !alarm_lines(&probed.status).is_empty() {
            self.add_to_join_and_upgrade(format!("member {id} reports an alarm"));
        }
        if let Ok(status) = &probed.status
            && status.db_size > quota_bytes / 100 * NEARLY_FULL_PERCENT
        {
            self.upgrade.push(format!(
                "the database of member {id} is nearly full: make room first, as `joinder explain etcd-no-space` shows"
            ));
        }
    }
}

/// A virtual address does not count, because it moves to another node.
fn is_endpoint(snapshot: &NodeSnapshot) -> bool {
    let Some(endpoint) = as_node(snapshot).endpoint_connection() else {
        return false;
    };
    let host = &endpoint.target.host;
    match host.parse() {
        Ok(address) => snapshot.facts.advertised_address == Some(address),
        Err(_) => !are_different_hosts(Some(host), Some(&snapshot.node)),
    }
}

//! The step: one change, which may be expected to fail.

use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::add::{AddMember, MemberKind};
use super::change::{ChangeMember, UpdateMember};
use super::move_leader::MoveLeader;
use super::put::PutEntries;
use super::start::StartMember;
use super::stop::StopMember;
use crate::step::describe::describe_expected_failure;
use crate::step::{
    CaseContext, ImageNeed, PlannedCluster, Prerequisite, Result, RunStep, StepError, TaskContext,
};
use joinder_cluster::Topology;
use joinder_model::workflow::{DurationSpec, Findings, KeyPath, Selector};

/// Changes etcd's members, as `etcdctl member` does. `start` and `stop` are for a cluster with only etcd.
///
/// ```yaml
/// version: 2
/// cluster: {etcd: {members: 1, nodes: 3}}
/// tasks:
/// - {name: init, init: {}}
/// - {name: second, member: {add: {node: etcd2, as: learner}}}
/// - {name: full, member: {add: {node: etcd3, via: etcd1}, fails: too many learner}}
/// - {name: runs, member: {start: {node: etcd2, until: serving, within: 30s, delay: 1s}}}
/// - {name: votes, member: {promote: {node: etcd2, within: 10s}}, expect: {members: {voters: 2}}}
/// - {name: leaves, member: {remove: {node: etcd2, within: 20s}}}
/// ```
///
/// `node` and `via` each select one node. The step fails with etcd's own error, or when the expected state is not reached.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Member {
    /// What to change.
    #[serde(rename = "one of")]
    pub change: Change,
    /// Text that must be in etcd's error, if etcd is expected to refuse the change. Default: the change must succeed.
    pub fails: Option<String>,
}

/// A change.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Change {
    /// Adds a node to the member list, without starting its etcd.
    Add(AddMember),
    /// Starts the etcd of a founding member or of an added node.
    Start(StartMember),
    /// Promotes a learner to a voter.
    Promote(ChangeMember),
    /// Removes a node from the member list. Its etcd then stops by itself.
    Remove(ChangeMember),
    /// Changes a peer URL in the member list, but not in the member's own settings.
    Update(UpdateMember),
    /// Makes a voter the leader.
    MoveLeader(MoveLeader),
    /// Stops a node's etcd.
    Stop(StopMember),
    /// Writes entries to etcd.
    Put(PutEntries),
}

impl Member {
    pub fn moves_leader(&self) -> bool {
        matches!(self.change, Change::MoveLeader(_))
    }

    pub fn stops_etcd(&self) -> bool {
        matches!(self.change, Change::Stop(_))
    }

    /// The node that it adds as a voter, without starting it.
    pub fn added_voter(&self) -> Option<&Selector> {
        match &self.change {
            Change::Add(add) if add.kind == MemberKind::Voter => Some(&add.node),
            _ => None,
        }
    }

    /// The etcd version whose image it needs.
    fn etcd_version(&self) -> Option<&str> {
        if let Change::Start(start) = &self.change {
            start.version.as_deref()
        } else {
            None
        }
    }
}

#[async_trait(?Send)]
impl RunStep for Member {
    fn prerequisite(&self) -> Prerequisite {
        match self.change {
            // With Kubernetes, the kubelet starts and stops etcd.
            Change::Start(_) | Change::Stop(_) => Prerequisite::EtcdOnly,
            _ => Prerequisite::InitializedCluster,
        }
    }

    fn image_needs(&self, _: &Topology) -> Vec<ImageNeed<'_>> {
        match self.etcd_version() {
            Some(version) => vec![ImageNeed::Etcd { version }],
            None => Vec::new(),
        }
    }

    fn describe(&self) -> String {
        let change = match &self.change {
            Change::Add(add) => add.describe(),
            Change::Start(start) => start.describe(),
            Change::Promote(member) => format!("promote {}", member.describe()),
            Change::Remove(member) => format!("remove {}", member.describe()),
            Change::Update(update) => format!("update {} to {}", update.node, update.peer_url),
            Change::Stop(stop) => format!("{} etcd of {}", stop.how.as_str(), stop.node),
            Change::MoveLeader(transfer) => format!("move the leadership to {}", transfer.to),
            Change::Put(put) => format!("put {} entries", put.entries),
        };
        change + &describe_expected_failure(self.fails.as_deref())
    }

    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        if let Change::MoveLeader(transfer) = &self.change {
            transfer.check(&path.key("moveLeader"), &cluster.topology, findings);
        }
    }

    fn min_duration(&self, _: &PlannedCluster) -> Duration {
        match &self.change {
            Change::Start(start) => start.delay.map_or(Duration::ZERO, DurationSpec::duration),
            _ => Duration::ZERO,
        }
    }

    /// Makes the change. If the step has `fails`, it only passes when etcd refuses the change with that text.
    async fn run(&self, context: &CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let result = match &self.change {
            Change::Add(add) => add.run(context, task.stop).await,
            Change::Start(start) => start.run(context, task.timeout, task.stop).await,
            Change::Promote(member) => member.promote(context, task.stop).await,
            Change::Remove(member) => member.remove(context, task.stop).await,
            Change::Update(update) => update.run(context, task.stop).await,
            Change::Stop(stop) => stop.run(context).await,
            Change::MoveLeader(transfer) => transfer.run(context).await,
            Change::Put(put) => put.run(context).await,
        };

        match &self.fails {
            None => result,
            Some(expected_error) => expect_refusal(result, expected_error),
        }
    }
}

/// Succeeds only if etcd has refused the change with an error that contains `expected_error`.
fn expect_refusal(result: Result<()>, expected_error: &str) -> Result<()> {
    match result {
        Err(StepError::EtcdRefused { reason, .. }) if reason.contains(expected_error) => Ok(()),
        Err(error) => Err(error),
        Ok(()) => Err(StepError::Failed(format!(
            "the change succeeded: expected an error with {expected_error:?}"
        ))),
    }
}

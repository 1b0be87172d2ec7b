//! The step: one change, which may be expected to fail.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::add::{AddMember, add};
use super::change::{ChangeMember, UpdateMember, promote, remove, update};
use super::put::{PutEntries, put};
use super::start::{StartMember, start};
use super::stop::{StopMember, stop};
use crate::step::{Needs, Result, RunStep, Shape, StepError, TaskContext, World};
use crate::workflow::Span;

/// Changes the members of a cluster with only etcd, without Kubernetes.
///
/// ```yaml
/// version: 2
/// cluster: {etcd: {members: 1, nodes: 3}}
/// tasks:
/// - {name: init, init: {}}
/// - {name: entries, member: {put: {entries: 100, size: 4KiB}}}
/// - {name: second, member: {add: {node: etcd2, as: learner}}}
/// - {name: full, member: {add: {node: etcd3, via: etcd1}, fails: too many learner}}
/// - {name: runs, member: {start: {node: etcd2, until: serving, within: 30s, delay: 1s}}}
/// - {name: votes, member: {promote: {node: etcd2, within: 10s}}, expect: {members: {voters: 2}}}
/// - {name: dies, member: {stop: {node: etcd2, how: kill}}}
/// - {name: comes back, member: {start: {node: etcd2, version: 3.7.3}}}
/// - {name: moves, member: {update: {node: etcd2, peerUrl: 'https://10.213.9.9:2380'}}}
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
    /// Stops a node's etcd.
    Stop(StopMember),
    /// Writes entries to etcd.
    Put(PutEntries),
}

impl Member {
    /// The etcd version whose image it needs.
    pub fn etcd_version(&self) -> Option<&str> {
        if let Change::Start(start) = &self.change {
            start.version.as_deref()
        } else {
            None
        }
    }
}

impl RunStep for Member {
    fn needs(&self) -> Needs {
        Needs::EtcdAlone
    }

    fn describe(&self) -> String {
        let within = |within: Option<Span>| {
            within
                .map(|within| format!(", within {within}"))
                .unwrap_or_default()
        };
        let what = match &self.change {
            Change::Add(add) => format!(
                "add {} as a {}{}",
                add.node,
                add.kind.as_str(),
                within(add.within)
            ),
            Change::Start(start) => {
                let delay = start
                    .delay
                    .map(|delay| format!("after {delay} "))
                    .unwrap_or_default();
                format!(
                    "{delay}start etcd of {} until {}{}",
                    start.node,
                    start.until.as_str(),
                    within(start.within)
                )
            }
            Change::Promote(change) => format!("promote {}{}", change.node, within(change.within)),
            Change::Remove(change) => format!("remove {}{}", change.node, within(change.within)),
            Change::Update(update) => format!("update {} to {}", update.node, update.peer_url),
            Change::Stop(stop) => format!("{} etcd of {}", stop.how.as_str(), stop.node),
            Change::Put(put) => format!("put {} entries", put.entries),
        };
        let fails = self
            .fails
            .as_ref()
            .map(|text| format!(", which fails with {text:?}"))
            .unwrap_or_default();
        what + &fails
    }

    fn least_time(&self, _: &Shape) -> Duration {
        if let Change::Start(StartMember {
            delay: Some(delay), ..
        }) = &self.change
        {
            delay.0
        } else {
            Duration::ZERO
        }
    }

    async fn run(&self, world: &World, task: &TaskContext<'_>) -> Result<()> {
        let ended = match &self.change {
            Change::Add(member) => add(world, member, task.stop).await,
            Change::Start(member) => start(world, member, task.timeout, task.stop).await,
            Change::Promote(member) => promote(world, member, task.stop).await,
            Change::Remove(member) => remove(world, member, task.stop).await,
            Change::Update(member) => update(world, member, task.stop).await,
            Change::Stop(member) => stop(world, member).await,
            Change::Put(entries) => put(world, entries).await,
        };
        let Some(text) = &self.fails else {
            return ended;
        };
        match ended {
            Err(StepError::Refused { why, .. }) if why.contains(text.as_str()) => Ok(()),
            Err(e) => Err(e),
            Ok(()) => Err(StepError::Failed(format!(
                "the change succeeded: expected an error with {text:?}"
            ))),
        }
    }
}

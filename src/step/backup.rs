//! `backup`: saves etcd's data for `restore`.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::etcdctl::etcdctl;
use super::member::via;
use super::{Needs, Result, RunStep, Shape, TaskContext, World, each};
use crate::cluster::node::NodeError;
use crate::event::Work;
use crate::sys::clock::Stamp;
use crate::workflow::{Findings, Path, Selector};

/// Where each control plane has the last backup.
pub(super) const FILE: &str = "/var/lib/etcd-backup.db";
/// The member's data folder, the only one that its container can write to.
const SAVED: &str = "/var/lib/etcd/backup.db";
/// Time limit for moving the file.
const MOVE: Duration = Duration::from_secs(10);

/// Saves etcd's data with `etcdctl snapshot save`, for [`restore`](#restore).
///
/// ```yaml
/// - {name: backup, backup: {}}
/// - {name: backup of the leader, backup: {via: leader}}
/// ```
///
/// Each control plane then has the same file, `/var/lib/etcd-backup.db`, in place of that of an earlier backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Backup {
    /// The control plane whose member is asked. Default: the first that answers.
    pub via: Option<Selector>,
}

impl RunStep for Backup {
    fn needs(&self) -> Needs {
        Needs::Kubernetes
    }

    fn describe(&self) -> String {
        let via = self
            .via
            .as_ref()
            .map(|node| format!(" via {node}"))
            .unwrap_or_default();
        format!("save etcd's data{via}")
    }

    fn check(&self, at: &Path, cluster: &mut Shape, findings: &mut Findings<'_>) {
        cluster.has_backup = true;
        if let Some(node) = &self.via {
            cluster.only_control_planes(node, "workers have no etcd", &at.key("via"), findings);
        }
    }

    async fn run(&self, world: &World, task: &TaskContext<'_>) -> Result<()> {
        let cluster = world.cluster()?;
        // What is written from now on may be missing in it. What was written before is not, unless the user chose the member:
        // by default, `via` waits until it has everything.
        let began = Stamp::now();
        let from = via(&cluster, self.via.as_ref(), None).await?;
        etcdctl(&from, &["snapshot", "save", SAVED]).await?;
        from.script(r#"mv "$1" "$2""#, &[SAVED, FILE], MOVE)
            .await
            .map_err(NodeError::from)?;
        let saved = from.read(FILE).await?;
        let others: Vec<_> = cluster
            .control_planes()
            .filter(|node| node.name != from.name)
            .cloned()
            .collect();
        each("backup", &others, false, task.stop, async |node| {
            Ok(node.write(FILE, 0o600, &saved).await?)
        })
        .await?;
        world.events.worked(Work::Backup, &cluster.name, began);
        Ok(())
    }
}

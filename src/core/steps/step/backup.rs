//! `backup`: saves etcd's data for `restore`.

use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::etcdctl::run_etcdctl;
use super::member::selected_node_or_answering_voter;
use super::{
    CaseContext, Concurrency, PlannedCluster, Prerequisite, Result, RunStep, TaskContext,
    for_each_node, prefixed_or_empty,
};
use joinder_model::event::Operation;
use joinder_model::workflow::{Findings, KeyPath, Selector};
use joinder_system::clock::Stamp;

/// Where each control plane has the last backup.
pub(super) const BACKUP_FILE: &str = "/var/lib/etcd-backup.db";
const MOVE_TIMEOUT: Duration = Duration::from_secs(10);

/// Saves etcd's data with `etcdctl snapshot save`, for [`restore`](#restore).
///
/// ```yaml
/// - {name: backup, backup: {}}
/// ```
///
/// The snapshot is copied to `/var/lib/etcd-backup.db` on each control-plane node, and replaces an earlier one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Backup {
    /// The control-plane node whose member is asked. Default: the first that responds.
    pub via: Option<Selector>,
}

#[async_trait(?Send)]
impl RunStep for Backup {
    fn prerequisite(&self) -> Prerequisite {
        Prerequisite::Kubernetes
    }

    fn describe(&self) -> String {
        format!(
            "save etcd's data{}",
            prefixed_or_empty(" via ", self.via.as_ref())
        )
    }

    /// Records in the planned `cluster` that a later `restore` has a backup, and checks that `via` names a joined control plane.
    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        cluster.has_backup = true;
        if let Some(selector) = &self.via {
            let message_for_workers = "workers have no etcd";
            cluster.check_joined_control_planes(
                selector,
                message_for_workers,
                &path.key("via"),
                findings,
            );
        }
    }

    /// Saves a snapshot of etcd on one control plane, and copies the file to all others.
    async fn run(&self, context: &CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let cluster = context.cluster()?;
        // The checks of a later restore take the backup to have all writes up to this time. So it is read before the
        // member is chosen, which by default is one that has caught up.
        let began = Stamp::now();
        let source = selected_node_or_answering_voter(&cluster, self.via.as_ref()).await?;

        // etcdctl runs in etcd's container, which can only write to its data folder. The file is moved from there.
        let snapshot = format!("{}/backup.db", source.layout().await?.etcd_data_dir());
        run_etcdctl(&source, &["snapshot", "save", &snapshot]).await?;
        source
            .run_script(r#"mv "$1" "$2""#, &[&snapshot, BACKUP_FILE], MOVE_TIMEOUT)
            .await?;
        let backup = source.read_file(BACKUP_FILE).await?;

        let other_control_planes: Vec<_> = cluster
            .control_planes()
            .filter(|node| node.name != source.name)
            .cloned()
            .collect();
        for_each_node(
            "backup",
            &other_control_planes,
            Concurrency::Sequential,
            task.stop,
            async |node| Ok(node.write_file(BACKUP_FILE, 0o600, &backup).await?),
        )
        .await?;

        context
            .events
            .publish_operation(Operation::Backup, &cluster.name, began);
        Ok(())
    }
}

//! `diskFull`: the machine's own disk is shared by all nodes and never filled. Instead, an etcd that has not started yet gets a small disk.

use async_trait::async_trait;
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::fault::{FaultAction, FaultContext, Guard, InjectError, ScriptFailure, Scripts, Target};
use crate::workflow::Selector;

const SCRIPTS: Scripts = Scripts {
    // `$2`: the data folder. Its new size is less than etcd's first log segment, which is 64 MB
    inject: r#"set -eu
dir=$2
[ -z "$(ls -A "$dir" 2>/dev/null)" ] || { echo "etcd has its data already, on the disk that all nodes share"; exit 3; }
mkdir -p -m 700 "$dir"
mount -t tmpfs -o size=16m,mode=0700 joinder-full "$dir" 2>&1"#,
    // `$1`: when it was injected; older lines may be from an earlier fault
    prove: r#"cat /var/log/pods/kube-system_etcd-*/etcd/*.log | awk -v since="$1" '$1 > since' | grep -q 'no space left on device' &&
echo 'etcd logs that no space is left'"#,
    // etcd's open files are released when its process ends
    heal: r#"grep -q '^joinder-full ' /proc/mounts || exit 0
umount -l "$2" 2>&1"#,
    failure_means: ScriptFailure::NotApplicable,
};

/// Fills the disk for etcd's data, before etcd has started.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2}
///   faults:
///   - {id: full, on: {phase: kubelet-start}, do: {diskFull: {nodes: cp2}}}
/// ```
///
/// etcd gets a disk of 16 MiB, which is less than its first log segment.
///
/// Proof: etcd logs that there is no space left. Does not apply if etcd already has data, because that is on the disk that all nodes share.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DiskFull {
    /// On which nodes.
    pub nodes: Selector,
}

#[async_trait]
impl FaultAction for DiskFull {
    fn describe(&self) -> String {
        format!("fill the disk for etcd's data on {}", self.nodes)
    }

    fn targets(&self) -> Vec<Target> {
        vec![Target::file("etcd data", &self.nodes)]
    }

    async fn inject(&self, context: &FaultContext) -> Result<Box<dyn Guard>, InjectError> {
        let now = Timestamp::now().to_string();
        let nodes = context.select_nodes(&self.nodes).await?;
        // These nodes have no manifest of etcd yet, but all members use the same folder.
        let layout = context.shared.cluster.first_node().layout().await?;
        let data_dir = layout.etcd_data_dir().to_owned();

        let guard = SCRIPTS.inject_on(nodes, vec![now, data_dir]).await?;
        Ok(Box::new(guard))
    }
}

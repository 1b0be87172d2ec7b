//! The keys of `drill`, and the order of its stages.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use super::drilled_cluster::{Checked, DrilledCluster};
use super::{boot, loss, renewal, takeover};
use crate::step::{
    CaseContext, PlannedCluster, Prerequisite, Result, RunStep, StepError, TaskContext,
};
use joinder_cluster::node::{Node, Role};
use joinder_model::event::{DrillReport, DrillStage, DrilledNode, Event, Server, StageResult};
use joinder_model::workflow::{Findings, KeyPath};
use joinder_system::clock::{Stamp, human_duration};

/// Proves that the control plane survives the loss of a node. Each control-plane node and each member of etcd in turn is killed and
/// boots again; a control-plane node then takes over, and renews its certificates.
///
/// ```yaml
/// - {name: drill, drill: {}}
/// ```
///
/// Fails at the first node and [stage](../guides/drill.md) that does not work. It first heals the faults of earlier tasks, and the probes of a Ready cluster follow it. The task's
/// default `timeout` is 1h. `joinder run --drill` adds this step before the cluster ends.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Drill {
    /// Require service through the cluster's endpoint even if that is `first-node`. This is always so if the endpoint comes from `--config`.
    #[serde(default)]
    pub require_endpoint: bool,
}

#[async_trait(?Send)]
impl RunStep for Drill {
    fn prerequisite(&self) -> Prerequisite {
        Prerequisite::InitializedCluster
    }

    fn describe(&self) -> String {
        "drill the loss of each control-plane node and member".to_owned()
    }

    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        if cluster.is_managed_by_cluster_api() {
            findings.report_with_help(
                path,
                "Cluster API manages these control-plane nodes, and would replace one that a drill kills",
                "remove `drill` or --drill; to lose a Machine, use the fault `kill`",
            );
        }
    }

    async fn run(&self, context: &CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let drill = DrilledCluster::find(context, task.stop, self.require_endpoint).await?;
        let new_row = |node: &Arc<Node>| DrilledNode {
            node: node.name.clone(),
            ..DrilledNode::default()
        };
        let mut rows: Vec<DrilledNode> = drill.nodes.iter().map(new_row).collect();

        let result = Box::pin(drill_all(&drill, &mut rows)).await;
        let report = DrillReport {
            nodes: rows,
            omissions: drill.into_omissions(),
        };
        context.events.publish(Event::Drilled { report });
        result
    }
}

async fn drill_all(drill: &DrilledCluster<'_>, rows: &mut [DrilledNode]) -> Result<()> {
    let baseline = loss::check_before_drill(drill)
        .await
        .map_err(|error| StepError::during("the cluster does not work before the drill", error))?;

    for (node, row) in drill.nodes.iter().zip(rows) {
        let began = Stamp::now();
        let mut turn = Turn { drill, node, row };
        let result = Box::pin(turn.run_stages(&baseline)).await;
        row.write_gap = find_write_gap(drill, began);
        result?;

        // With two voters, the other node has lost its etcd too.
        boot::wait_until_all_are_up(drill).await?;
    }
    boot::wait_until_ready_again(drill, &baseline.ready_nodes).await
}

fn find_write_gap(drill: &DrilledCluster<'_>, since: Stamp) -> Option<Duration> {
    let server = if drill.cluster.is_etcd_only() {
        Server::Etcd
    } else {
        Server::ApiServer
    };
    let gaps = drill.read_state(|state| state.write_gaps_since(server, since))?;
    Some(gaps.longest.duration())
}

/// The stages of one node.
struct Turn<'a> {
    drill: &'a DrilledCluster<'a>,
    node: &'a Node,
    row: &'a mut DrilledNode,
}

impl Turn<'_> {
    async fn run_stages(&mut self, baseline: &loss::Baseline) -> Result<()> {
        let (drill, node) = (self.drill, self.node);
        let member = boot::read_member(drill, node).await?;
        let began = Stamp::now();

        // The node boots whatever its loss has shown, so that no failure or signal leaves it dead.
        let kill_and_boot = async {
            let loss = self
                .run(DrillStage::Loss, loss::kill(drill, node, baseline))
                .await;
            let boot = self
                .run(DrillStage::Boot, boot::boot(drill, node, member))
                .await;
            loss.and(boot)
        };
        drill
            .context
            .with_intended_etcd_outage(node, kill_and_boot)
            .await?;

        if node.role == Role::ControlPlane {
            let takeover = takeover::take_over(drill, node, baseline.failover_limit, began);
            self.run(DrillStage::Takeover, takeover).await?;
            self.run(DrillStage::Renewal, renewal::renew(drill, node))
                .await?;
        } else {
            let skipped = [DrillStage::Takeover, DrillStage::Renewal];
            (self.row.stages).extend(skipped.map(|stage| (stage, StageResult::NotApplicable)));
        }
        Ok(())
    }

    /// Records the result of a stage, and names the node and the stage in its error.
    async fn run(
        &mut self,
        stage: DrillStage,
        work: impl Future<Output = Result<Checked>>,
    ) -> Result<()> {
        let (name, began) = (&self.node.name, Stamp::now());
        let result = Box::pin(work).await;
        let duration = Stamp::now().since(began);

        let recorded = match &result {
            Ok(Checked::Passed) => {
                let text = format!(
                    "{name} has passed its {} in {}",
                    stage.as_str(),
                    human_duration(duration)
                );
                self.drill.context.events.note(text);
                StageResult::Passed { duration }
            }
            Ok(Checked::NotApplicable) => StageResult::NotApplicable,
            Err(_) if self.drill.stop.soft.is_cancelled() => StageResult::Stopped,
            Err(_) => {
                self.row.failing_since.get_or_insert(began);
                StageResult::Failed
            }
        };
        self.row.stages.insert(stage, recorded);

        result.map_err(|error| {
            StepError::during(describe_failure(stage, name), error).on_node(name)
        })?;
        Ok(())
    }
}

fn describe_failure(stage: DrillStage, node: &str) -> String {
    match stage {
        DrillStage::Loss => format!("the cluster does not survive the loss of {node}"),
        DrillStage::Boot => format!("{node} does not return from a reboot"),
        DrillStage::Takeover => format!("{node} cannot take over"),
        DrillStage::Renewal => format!("{node} cannot renew its certificates"),
    }
}

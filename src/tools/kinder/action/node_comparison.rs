//! Compares each control plane that `kubeadm-join` sets up with the first one, by the invariants of workflows.
//!
//! Each action is a process of its own, so the first node keeps its inspection in a file.

use std::sync::{Arc, Mutex};

use super::error::ActionError;
use super::{ActionContext, Result};
use joinder_checks::invariant::{
    CaseSetup, Invariant, InvariantChecker, InvariantVerdict, Invariants, Need,
};
use joinder_cluster::node::path;
use joinder_model::event::{Event, Operation, Verdict};
use joinder_system::clock::Stamp;
use joinder_system::lock;

/// The others need samples of etcd, or must know about the faults of a workflow.
fn is_comparison(invariant: Invariant) -> bool {
    let policy = invariant.policy();
    policy.compares_nodes() && policy.needs(Need::Inspection)
}

pub(super) async fn store_first_inspection(context: &ActionContext) -> Result<()> {
    let inspection = context
        .step_context
        .events
        .read_state(|state| state.cluster.first_control_plane.clone());
    if let Some(inspection) = inspection
        && let Ok(json) = serde_json::to_vec(&*inspection)
    {
        context
            .cluster
            .first_node()
            .write_file(path::FIRST_INSPECTION, 0o600, &json)
            .await?;
    }
    Ok(())
}

pub(super) struct NodeComparison {
    /// `None` once it has finished.
    checks: Arc<Mutex<Option<Checks>>>,
}

struct Checks {
    checker: InvariantChecker,
    violations: Vec<InvariantVerdict>,
}

impl NodeComparison {
    pub(super) async fn start(context: &ActionContext) -> Result<Self> {
        if context.step_context.inspects_nodes {
            publish_first_inspection(context).await?;
        }

        let mut settings = Invariants::none();
        settings.off.retain(|invariant| !is_comparison(*invariant));
        let setup = CaseSetup {
            has_external_etcd: context.cluster.external_etcd.is_some(),
            ..CaseSetup::default()
        };
        let checks = Arc::new(Mutex::new(Some(Checks {
            checker: InvariantChecker::new(&settings, setup),
            violations: Vec::new(),
        })));

        let shared = checks.clone();
        context
            .step_context
            .events
            .add_watcher(Box::new(move |record, state| {
                let mut checks = lock(&shared);
                let Checks {
                    checker,
                    violations,
                } = checks.as_mut()?;
                violations.extend(checker.apply(record, &state.cluster));
                Some(Vec::new())
            }));
        Ok(Self { checks })
    }

    /// kinder has no exit code for "inconclusive", so that is a warning.
    pub(super) fn finish(self, context: &ActionContext) -> Result<()> {
        let Some(Checks {
            checker,
            violations,
        }) = lock(&self.checks).take()
        else {
            return Ok(());
        };

        let others = context
            .step_context
            .events
            .read_state(|state| checker.finish(&state.cluster));
        if let Some(undecided) = others
            .iter()
            .find(|verdict| verdict.judgement.verdict == Verdict::Inconclusive)
        {
            context.warn(format!(
                "the control-plane nodes could not be compared: {}",
                describe(undecided)
            ));
        }

        if violations.is_empty() {
            return Ok(());
        }
        Err(ActionError::NodesDiffer(
            violations.iter().map(describe).collect(),
        ))
    }
}

/// There is no file if something other than `kubeadm-init` has initialized the cluster.
async fn publish_first_inspection(context: &ActionContext) -> Result<()> {
    let first = context.cluster.first_node();
    if let Some(json) = first.read_file_if_exists(path::FIRST_INSPECTION).await?
        && let Ok(inspection) = serde_json::from_slice(&json)
    {
        context.step_context.events.publish(Event::Inspected {
            node: first.name.clone(),
            after: Operation::Init,
            began: Stamp::now(),
            inspection,
        });
    }
    Ok(())
}

fn describe(verdict: &InvariantVerdict) -> String {
    format!("{}: {}", verdict.judgement.name, verdict.judgement.actual)
}

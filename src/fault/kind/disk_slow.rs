//! `diskSlow`: accepted in workflows, but never injected.

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::fault::{
    CheckContext, FaultAction, FaultContext, Guard, InjectError, NotApplicable, Target,
};
use crate::workflow::{Findings, Selector, Size};

/// Is meant to slow down the disk for etcd's data. joinder cannot do that, so its verdict is always inconclusive.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2}
///   faults:
///   - {id: slow, on: {phase: etcd}, do: {diskSlow: {nodes: cp2, rate: 1MiB}}}
/// ```
///
/// The step runs without the fault. Unless something fails, the run ends with exit code 102.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DiskSlow {
    /// On which nodes.
    pub nodes: Selector,
    /// Bytes per second.
    pub rate: Size,
}

#[async_trait]
impl FaultAction for DiskSlow {
    fn describe(&self) -> String {
        format!(
            "limit the disk for etcd's data on {} to {} per second",
            self.nodes, self.rate
        )
    }

    fn targets(&self) -> Vec<Target> {
        vec![Target::file("etcd data", &self.nodes)]
    }

    fn check(&self, context: &CheckContext<'_>, findings: &mut Findings<'_>) {
        if self.rate == Size(0) {
            findings.report_with_help(
                &context.path.key("rate"),
                "nothing can be written at this rate",
                "use `pause` to stop etcd",
            );
        }
    }

    async fn inject(&self, _: &FaultContext) -> Result<Box<dyn Guard>, InjectError> {
        Err(NotApplicable::SlowDisk.into())
    }
}

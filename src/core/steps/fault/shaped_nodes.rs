//! Nodes whose outgoing packets a fault slows down or drops.

use std::net::IpAddr;
use std::sync::Arc;

use async_trait::async_trait;

use super::{
    COMMAND_TIMEOUT, Guard, InjectError, NodeErrors, NotApplicable, heal_after_failure,
    join_proofs, join_results,
};
use joinder_agent::traffic::{Shape, TrafficCommand};
use joinder_cluster::agent_client::AgentError;
use joinder_cluster::node::Node;
use joinder_model::workflow::{Findings, KeyPath, Size};

pub(super) struct ShapedNodes {
    shape: Shape,
    nodes: Vec<Arc<Node>>,
}

impl ShapedNodes {
    pub(super) fn new(shape: Shape) -> Self {
        Self {
            shape,
            nodes: Vec::new(),
        }
    }

    /// Without `destinations`, it applies to everything that the node sends. After an error, all nodes are healed.
    pub(super) async fn add(
        &mut self,
        node: &Arc<Node>,
        destinations: Option<Vec<IpAddr>>,
    ) -> Result<(), InjectError> {
        self.nodes.push(node.clone());
        let error = match run(
            node,
            &TrafficCommand::Apply {
                shape: self.shape,
                destinations,
            },
        )
        .await
        {
            Ok(_) => return Ok(()),
            Err(error @ AgentError::Refused { .. }) => NotApplicable::Script(error).into(),
            Err(error) => error.into(),
        };
        Err(heal_after_failure(self, error).await)
    }

    async fn prove_on(&self, node: &Node) -> Option<String> {
        let output = run(node, &TrafficCommand::Prove(self.shape)).await.ok()?;
        let effect = output.trim();
        (!effect.is_empty()).then(|| format!("{}: {effect}", node.name))
    }
}

#[async_trait]
impl Guard for ShapedNodes {
    async fn proof(&self) -> Option<String> {
        join_proofs(self.nodes.iter().map(|node| self.prove_on(node))).await
    }

    async fn heal(&self) -> Result<(), NodeErrors> {
        join_results(
            self.nodes
                .iter()
                .map(|node| run(node, &TrafficCommand::Heal)),
        )
        .await?;
        Ok(())
    }
}

async fn run(node: &Node, command: &TrafficCommand) -> Result<String, AgentError> {
    let argv = command.to_argv();
    let argv: Vec<&str> = argv.iter().map(String::as_str).collect();
    node.run_with_error_prefix(&argv, "", COMMAND_TIMEOUT).await
}

/// No node sends more than the 4 GiB per second that fit.
pub(super) fn bytes_per_second(rate: Size) -> u32 {
    u32::try_from(rate.bytes()).unwrap_or(u32::MAX)
}

pub(super) fn check_rate(rate: Size, path: &KeyPath, findings: &mut Findings<'_>) {
    if rate == Size(0) {
        findings.report_with_help(
            &path.key("rate"),
            "nothing can be sent at this rate",
            "use `partition` to cut nodes off",
        );
    }
}

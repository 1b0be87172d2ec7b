//! Faults that use shell scripts to inject, prove and heal them in each node.

use std::sync::Arc;

use async_trait::async_trait;

use super::{COMMAND, Down, Guard, Refused, all, any_proof};
use crate::agent::{AgentError, Output, Pipe};
use crate::cluster::node::Node;
use crate::sys::wait::timeout;

/// Three scripts that all get the same arguments, from `$1` on.
#[derive(Clone, Copy)]
pub(super) struct Scripts {
    /// Injects the fault. If it cannot, it prints the reason and exits with another code than 0.
    pub(super) inject: &'static str,
    /// Prints the evidence that the fault took effect, or nothing.
    pub(super) prove: &'static str,
    /// Undoes the fault, even if `inject` failed or the node has restarted since.
    pub(super) heal: &'static str,
}

/// An injected fault.
pub(super) struct Injected {
    scripts: Scripts,
    args: Vec<String>,
    nodes: Vec<Arc<Node>>,
    /// Nodes whose members cannot serve; set by faults that cause that.
    pub(super) down: Down,
}

impl Scripts {
    /// Injects the fault in one node after the other. `refused` classifies the error if a script fails.
    pub(super) async fn inject_on(
        self,
        nodes: Vec<Arc<Node>>,
        args: Vec<String>,
        refused: fn(String) -> Refused,
    ) -> Result<Injected, Refused> {
        let mut injected = Injected {
            scripts: self,
            args,
            nodes: Vec::new(),
            down: Down::default(),
        };
        for node in nodes {
            injected.nodes.push(node.clone());
            if let Err(e) = injected.run(&node, self.inject).await {
                let why = match e {
                    AgentError::Refused { node, why } => refused(format!("{node}: {why}")),
                    e @ (AgentError::Lost { .. } | AgentError::Late { .. }) => e.into(),
                };
                return Err(why.after_healing(&injected).await);
            }
        }
        Ok(injected)
    }
}

impl Injected {
    async fn run(&self, node: &Node, script: &str) -> Result<String, AgentError> {
        let args: Vec<&str> = self.args.iter().map(String::as_str).collect();
        node.script(script, &args, COMMAND).await
    }
}

#[async_trait]
impl Guard for Injected {
    fn down(&self) -> Down {
        self.down.clone()
    }

    async fn proof(&self) -> Option<String> {
        let args: Vec<&str> = self.args.iter().map(String::as_str).collect();
        any_proof(
            self.nodes
                .iter()
                .map(|node| run_proof(node, self.scripts.prove, &args)),
        )
        .await
    }

    async fn heal(&self) -> Result<(), String> {
        all(self
            .nodes
            .iter()
            .map(|node| self.run(node, self.scripts.heal)))
        .await
        .map(drop)
    }
}

/// Runs a script that prints a proof. Standard error is no proof: a pipeline succeeds although its first command has failed.
pub(super) async fn run_proof(node: &Node, script: &str, args: &[&str]) -> Option<String> {
    let argv = ["sh", "-c", script, "joinder"]
        .into_iter()
        .chain(args.iter().copied())
        .map(str::to_owned);
    let mut process = node.agent().run(argv.collect());

    let read_output = async {
        let mut lines = Vec::new();
        loop {
            match process.next().await.ok()? {
                Output::Line {
                    pipe: Pipe::Out,
                    text,
                    ..
                } => lines.push(text),
                Output::Line { .. } => {}
                Output::Exited { code, .. } => return (code == Some(0)).then(|| lines.join("\n")),
            }
        }
    };
    let output = timeout(COMMAND, read_output).await.ok()??;

    let proof = output.trim();
    (!proof.is_empty()).then(|| format!("{}: {proof}", node.name))
}

/// Runs a script locally; returns its exit code and output.
#[cfg(test)]
pub(super) fn run_here(script: &str, args: &[&str]) -> (Option<i32>, String) {
    let output = std::process::Command::new("sh")
        .args(["-c", script, "joinder"])
        .args(args)
        .output()
        .expect("sh");
    (
        output.status.code(),
        String::from_utf8(output.stdout).expect("UTF-8"),
    )
}

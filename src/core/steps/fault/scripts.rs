//! Faults that use shell scripts to inject, prove and heal them in each node.

use std::sync::Arc;

use async_trait::async_trait;

use super::{
    COMMAND_TIMEOUT, Guard, InjectError, NodeErrors, NotApplicable, heal_after_failure,
    join_proofs, join_results,
};
use joinder_agent::Pipe;
use joinder_cluster::agent_client::{AgentError, ProcessEvent, RemoteProcess};
use joinder_cluster::node::Node;
use joinder_system::wait::timeout;

/// Three scripts that all get the same arguments, from `$1` on.
#[derive(Clone, Copy)]
pub(super) struct Scripts {
    /// Injects the fault. If it cannot, it prints the reason and exits with another code than 0.
    pub(super) inject: &'static str,
    /// Prints the evidence that the fault took effect, or nothing.
    pub(super) prove: &'static str,
    /// Undoes the fault, even if `inject` failed or the node has restarted since.
    pub(super) heal: &'static str,
    pub(super) failure_means: ScriptFailure,
}

/// What it means if the script `inject` fails.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ScriptFailure {
    /// The fault does not apply to this node.
    NotApplicable,
    /// It should have been possible to inject the fault.
    Failed,
}

impl Scripts {
    /// Runs the `inject` script with these arguments in one node after the other. Returns a guard with which the
    /// caller can verify the fault's effect and undo it. If the script fails in a node, the fault is undone in all
    /// nodes so far.
    pub(super) async fn inject_on(
        self,
        nodes: Vec<Arc<Node>>,
        args: Vec<String>,
    ) -> Result<ScriptGuard, InjectError> {
        let mut guard = ScriptGuard {
            scripts: self,
            args,
            nodes: Vec::new(),
        };

        for node in nodes {
            // Remember the node first, so that it is healed even if the script fails halfway.
            guard.nodes.push(node.clone());
            if let Err(error) = guard.run_script(&node, self.inject).await {
                let inject_error = self.classify_error(error);
                return Err(heal_after_failure(&guard, inject_error).await);
            }
        }
        Ok(guard)
    }

    /// Decides what an error of the `inject` script means. For some faults, a nonzero exit code says that they do not apply to this node.
    fn classify_error(self, error: AgentError) -> InjectError {
        let script_has_failed = matches!(error, AgentError::Refused { .. });
        if script_has_failed && self.failure_means == ScriptFailure::NotApplicable {
            NotApplicable::Script(error).into()
        } else {
            error.into()
        }
    }
}

/// A fault that scripts have injected.
pub(super) struct ScriptGuard {
    scripts: Scripts,
    args: Vec<String>,
    nodes: Vec<Arc<Node>>,
}

impl ScriptGuard {
    fn args(&self) -> Vec<&str> {
        self.args.iter().map(String::as_str).collect()
    }

    async fn run_script(&self, node: &Node, script: &str) -> Result<String, AgentError> {
        node.run_script(script, &self.args(), COMMAND_TIMEOUT).await
    }
}

#[async_trait]
impl Guard for ScriptGuard {
    async fn proof(&self) -> Option<String> {
        let args = self.args();
        let proofs = self
            .nodes
            .iter()
            .map(|node| run_proof(node, self.scripts.prove, &args));
        join_proofs(proofs).await
    }

    async fn heal(&self) -> Result<(), NodeErrors> {
        let scripts = self
            .nodes
            .iter()
            .map(|node| self.run_script(node, self.scripts.heal));
        join_results(scripts).await?;
        Ok(())
    }
}

/// Runs a script in a node that prints evidence of a fault's effect, and returns that text after the node's name.
/// Returns `None` if the script fails, times out, or prints nothing.
pub(super) async fn run_proof(node: &Node, script: &str, args: &[&str]) -> Option<String> {
    let mut process = node.agent().run(shell_argv(script, args));
    // Only standard output is read, so that an error message is not taken for evidence.
    let Ok(Some(stdout)) = timeout(COMMAND_TIMEOUT, read_stdout(&mut process)).await else {
        return None;
    };

    match stdout.trim() {
        "" => None,
        proof => Some(format!("{}: {proof}", node.name)),
    }
}

fn shell_argv(script: &str, args: &[&str]) -> Vec<String> {
    // The word after the script becomes its `$0`.
    let argv = [&["sh", "-c", script, "joinder"], args].concat();
    argv.into_iter().map(str::to_owned).collect()
}

/// Collects the standard output of a process until it exits. Returns `None` unless its exit code is 0.
async fn read_stdout(process: &mut RemoteProcess) -> Option<String> {
    let mut lines = Vec::new();
    loop {
        match process.next().await.ok()? {
            ProcessEvent::Line {
                pipe: Pipe::Out,
                text,
                ..
            } => lines.push(text),
            ProcessEvent::Line { .. } => {}
            ProcessEvent::Exited { code: Some(0), .. } => return Some(lines.join("\n")),
            ProcessEvent::Exited { .. } => return None,
        }
    }
}

#[cfg(test)]
pub(super) struct LocalOutput {
    pub(super) exit_code: Option<i32>,
    pub(super) stdout: String,
}

#[cfg(test)]
pub(super) fn run_locally(script: &str, args: &[&str]) -> LocalOutput {
    let output = std::process::Command::new("sh")
        // The word after the script becomes its `$0`.
        .args(["-c", script, "joinder"])
        .args(args)
        .output()
        .expect("sh");
    LocalOutput {
        exit_code: output.status.code(),
        stdout: String::from_utf8(output.stdout).expect("UTF-8"),
    }
}

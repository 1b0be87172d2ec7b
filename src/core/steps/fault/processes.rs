//! Sends signals to processes in nodes, which it finds by name.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;

use super::fault_context::node_names;
use super::{COMMAND_TIMEOUT, Component, Guard, InjectError, NodeErrors, join_results};
use joinder_cluster::agent_client::AgentError;
use joinder_cluster::node::Node;
use joinder_system::wait::{Attempt, WaitOptions, wait};

const LIST_AND_SIGNAL: &str = include_str!("shell/list_and_signal.sh");

/// The kernel cuts process names to this length.
const MAX_PROCESS_NAME_LENGTH: usize = 15;
/// How long a process may be missing during a restart: the kubelet's unit waits a second.
const RESTART_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A signal, and how to prove its effect.
pub(super) struct Signal {
    /// As `kill -s` takes it.
    pub(super) name: &'static str,
    pub(super) undone_by: Option<&'static str>,
    pub(super) effect_timeout: Duration,
    /// Gets the PIDs that received the signal, and the processes that run now. Returns `None` until these show the effect.
    pub(super) describe_effect: fn(&[String], &ProcessList) -> Option<String>,
}

/// The processes of one component on one node.
pub(crate) struct ProcessList {
    /// The letters are those of `/proc/PID/stat`.
    state_by_pid: BTreeMap<String, String>,
}

impl ProcessList {
    /// Parses lines with a PID and a state, such as `12 S`.
    fn parse(output: &str) -> Self {
        let state_by_pid = output
            .lines()
            .filter_map(|line| line.split_once(' '))
            .map(|(pid, state)| (pid.to_owned(), state.to_owned()))
            .collect();
        Self { state_by_pid }
    }

    pub(crate) fn pids(&self) -> Vec<String> {
        self.state_by_pid.keys().cloned().collect()
    }

    pub(super) fn contains_any(&self, pids: &[String]) -> bool {
        pids.iter().any(|pid| self.state_by_pid.contains_key(pid))
    }

    pub(super) fn is_paused(&self, pid: &str) -> bool {
        self.state_by_pid.get(pid).is_some_and(|state| state == "T")
    }
}

/// The processes of a component that received a signal.
pub(super) struct SignalledProcesses {
    component: Component,
    signal: Signal,
    by_node: Vec<NodeProcesses>,
}

/// The processes on one node that received the signal; at least one.
struct NodeProcesses {
    node: Arc<Node>,
    pids: Vec<String>,
}

impl SignalledProcesses {
    /// Sends a signal to the component's processes on these nodes, and remembers which processes received it.
    ///
    /// # Errors
    /// [`InjectError::NoProcess`] if the component runs on none of the nodes.
    pub(super) async fn send(
        signal: Signal,
        component: Component,
        nodes: &[Arc<Node>],
    ) -> Result<Self, InjectError> {
        let signalled = signal_when_running(nodes, component, signal.name).await?;
        if signalled.is_empty() {
            return Err(InjectError::NoProcess {
                process: component.as_str(),
                nodes: node_names(nodes),
            });
        }

        Ok(Self {
            component,
            signal,
            by_node: signalled,
        })
    }

    /// Describes the effect of the signal on each node that received it. Returns `None` if any of them does not show it yet.
    async fn describe_effects(&self) -> Option<String> {
        let requests = self
            .by_node
            .iter()
            .map(|processes| self.describe_effect_on(processes));

        let mut effects = Vec::new();
        for effect in join_all(requests).await {
            effects.push(effect?);
        }
        Some(effects.join("; "))
    }

    /// Lists the component's processes on one node again, and describes what the signal has done to those that received it. Returns `None`
    /// if that does not show yet, or the node does not answer.
    async fn describe_effect_on(&self, signalled: &NodeProcesses) -> Option<String> {
        let NodeProcesses { node, pids } = signalled;
        let running = list_processes(node, self.component).await.ok()?;
        let effect = (self.signal.describe_effect)(pids, &running)?;

        Some(format!(
            "{} on {} (process {}) {effect}",
            self.component.as_str(),
            node.name,
            pids.join(" and ")
        ))
    }
}

#[async_trait]
impl Guard for SignalledProcesses {
    /// Polls the nodes until all of them show the signal's effect, and describes it, as in "etcd on cp2 (process 12)
    /// is paused". Returns `None` if that takes too long.
    async fn proof(&self) -> Option<String> {
        let wait_options = WaitOptions::without_stop(self.signal.effect_timeout, POLL_INTERVAL);
        let result = wait(self.component.as_str(), &wait_options, || async {
            match self.describe_effects().await {
                Some(effects) => Attempt::Done(effects),
                None => Attempt::NotYet("the signal shows no effect yet".to_owned()),
            }
        })
        .await;
        result.ok()
    }

    /// Sends the signal that undoes the first one, such as SIGCONT after SIGSTOP, if there is such a signal.
    async fn heal(&self) -> Result<(), NodeErrors> {
        let Some(signal) = self.signal.undone_by else {
            return Ok(());
        };

        let requests = self
            .by_node
            .iter()
            .map(|processes| list_and_signal(&processes.node, self.component, Some(signal)));
        join_results(requests).await?;
        Ok(())
    }
}

/// Sends a signal to the component's processes on these nodes, and returns those that received it.
///
/// If no node has such a process, systemd or the kubelet may be restarting it, so this tries again for up to [`RESTART_TIMEOUT`]. The
/// result is empty if it does not appear.
async fn signal_when_running(
    nodes: &[Arc<Node>],
    component: Component,
    signal: &str,
) -> Result<Vec<NodeProcesses>, NodeErrors> {
    // Nothing restarts kubeadm, so there is no point in waiting for it.
    let may_be_restarting = component != Component::Kubeadm;
    let wait_options = WaitOptions::without_stop(RESTART_TIMEOUT, POLL_INTERVAL);

    let wait_result = wait(component.as_str(), &wait_options, || async {
        match signal_on_nodes(nodes, component, signal).await {
            Ok(signalled) if signalled.is_empty() && may_be_restarting => {
                Attempt::NotYet("no such process runs".to_owned())
            }
            // An error ends the wait too.
            signal_result => Attempt::Done(signal_result),
        }
    })
    .await;

    match wait_result {
        Ok(signal_result) => signal_result,
        Err(_timed_out) => Ok(Vec::new()),
    }
}

/// Sends a signal to the component's processes on all nodes in parallel. Returns the processes that received it by node, without the nodes
/// that have no such process.
async fn signal_on_nodes(
    nodes: &[Arc<Node>],
    component: Component,
    signal: &str,
) -> Result<Vec<NodeProcesses>, NodeErrors> {
    let requests = nodes
        .iter()
        .map(|node| list_and_signal(node, component, Some(signal)));
    let process_lists = join_results(requests).await?;

    let mut signalled = Vec::new();
    for (node, processes) in nodes.iter().zip(process_lists) {
        let pids = processes.pids();
        if !pids.is_empty() {
            signalled.push(NodeProcesses {
                node: node.clone(),
                pids,
            });
        }
    }
    Ok(signalled)
}

pub(crate) async fn list_processes(
    node: &Node,
    component: Component,
) -> Result<ProcessList, AgentError> {
    let no_signal = None;
    list_and_signal(node, component, no_signal).await
}

/// Lists the component's processes on a node with their states, and sends them `signal` if one is given. They are found by the name that
/// the kernel keeps, which is cut to 15 bytes.
pub(crate) async fn list_and_signal(
    node: &Node,
    component: Component,
    signal: Option<&str>,
) -> Result<ProcessList, AgentError> {
    let name = component.process_name();
    let name_in_kernel = &name[..name.len().min(MAX_PROCESS_NAME_LENGTH)];
    let args = [name_in_kernel, signal.unwrap_or_default()];
    let output = node
        .run_script(LIST_AND_SIGNAL, &args, COMMAND_TIMEOUT)
        .await?;

    Ok(ProcessList::parse(&output))
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::fault::scripts::run_locally;

    fn run_script(signal: &str) -> String {
        run_locally(LIST_AND_SIGNAL, &["joinder-sleeps-", signal]).stdout
    }

    fn eventually_lists(expected: &str) -> bool {
        (0..200).any(|_| run_script("") == expected)
    }

    #[test]
    fn processes_are_found_by_the_name_that_the_kernel_keeps() {
        let dir = tempfile::tempdir().expect("a folder");
        let program = dir.path().join("joinder-sleeps-for-a-test");
        std::fs::copy("/bin/sleep", &program).expect("copied");

        let mut child = Command::new(&program).arg("60").spawn().expect("started");
        let pid = child.id();
        assert!(eventually_lists(&format!("{pid} S\n")), "it runs");

        run_script("STOP");
        assert!(eventually_lists(&format!("{pid} T\n")), "it is paused");

        run_script("KILL");
        assert!(eventually_lists(""), "a zombie has ended");
        child.wait().expect("ended");
    }
}

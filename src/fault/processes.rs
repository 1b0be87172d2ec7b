//! Finds processes in nodes by name.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use tokio_util::sync::CancellationToken;

use super::context::names;
use super::{COMMAND, Down, Guard, Refused, all};
use crate::agent::AgentError;
use crate::cluster::node::Node;
use crate::sys::wait::{Attempt, Patience, wait};
use crate::sys::words;
use crate::workflow::Selector;

/// Prints each process named `$1` with its state, as in `12 S`, and sends it the signal `$2` if given. Zombies count as ended.
const PROCESSES: &str = r#"for dir in /proc/[0-9]*; do
  { read -r name <"$dir/comm" && read -r stat <"$dir/stat"; } 2>/dev/null || continue
  [ "$name" = "$1" ] || continue
  pid=${dir#/proc/} state=${stat##*) } state=${state%% *}
  [ "$state" != Z ] || continue
  [ -z "$2" ] || kill -s "$2" "$pid" 2>/dev/null || continue
  echo "$pid $state"
done"#;

/// The kernel cuts process names to this length.
const NAME_LENGTH: usize = 15;
/// How long a process may be missing during a restart: the kubelet's unit waits a second.
const RESTART: Duration = Duration::from_secs(10);
/// Time between two samples.
const EVERY: Duration = Duration::from_millis(100);

words! {
    /// What can be killed, paused and restarted.
    Component {
        /// The whole node.
        Node = "node",
        /// kubeadm, while it runs.
        Kubeadm = "kubeadm",
        /// The kubelet.
        Kubelet = "kubelet",
        /// etcd.
        Etcd = "etcd",
        /// kube-apiserver.
        KubeApiserver = "kube-apiserver",
        /// kube-controller-manager.
        KubeControllerManager = "kube-controller-manager",
        /// kube-scheduler.
        KubeScheduler = "kube-scheduler",
    }
}

impl Component {
    /// Is it only on control planes?
    pub(super) fn is_control_plane(self) -> bool {
        !matches!(self, Self::Node | Self::Kubeadm | Self::Kubelet)
    }

    /// `etcd on cp2`; for a whole node only `cp2`.
    pub(super) fn on(self, nodes: &Selector) -> String {
        if self == Self::Node {
            nodes.to_string()
        } else {
            format!("{} on {nodes}", self.as_str())
        }
    }
}

/// What a signal does to processes.
pub(super) struct Effect {
    pub(super) signal: &'static str,
    /// How long it may take.
    pub(super) limit: Duration,
    /// Proves it from the PIDs that got the signal, and the processes that run now.
    pub(super) shown: fn(&[String], &Running) -> Option<String>,
    /// The signal that undoes it.
    pub(super) undo: Option<&'static str>,
}

/// The processes of a component that received a signal.
pub(super) struct Processes {
    component: Component,
    effect: Effect,
    /// Their PIDs by node.
    nodes: Vec<(Arc<Node>, Vec<String>)>,
}

/// PIDs and states of processes.
pub(super) type Running = BTreeMap<String, String>;

impl Processes {
    /// Sends a signal to the component's process on each node. Waits for a process that is just being restarted; nothing restarts kubeadm.
    pub(super) async fn signal(
        component: Component,
        effect: Effect,
        nodes: &[Arc<Node>],
    ) -> Result<Self, Refused> {
        let signal = effect.signal;
        let patience = patience(RESTART);
        let found = wait(component.as_str(), &patience, || async {
            let each = all(nodes.iter().map(async |node| {
                let running = running(node, component, signal).await?;
                Ok::<_, AgentError>((node.clone(), running.into_keys().collect::<Vec<_>>()))
            }));
            let found = each.await.map(|each| {
                each.into_iter()
                    .filter(|(_, ids)| !ids.is_empty())
                    .collect::<Vec<_>>()
            });
            match found {
                Ok(found) if found.is_empty() && component != Component::Kubeadm => {
                    Attempt::NotYet(String::new())
                }
                found => Attempt::Done(found),
            }
        });
        let found = found
            .await
            .unwrap_or(Ok(Vec::new()))
            .map_err(Refused::Failed)?;
        if found.is_empty() {
            return Err(Refused::Failed(format!(
                "no {} runs on {}",
                component.as_str(),
                names(nodes)
            )));
        }
        Ok(Self {
            component,
            effect,
            nodes: found,
        })
    }

    /// Waits until the effect is shown on each node.
    async fn affected(&self) -> Option<String> {
        let (name, Effect { limit, shown, .. }) = (self.component.as_str(), &self.effect);
        let patience = patience(*limit);
        let waited = wait(name, &patience, || async {
            let each = join_all(self.nodes.iter().map(async |(node, ids)| {
                let shown = shown(ids, &running(node, self.component, "").await.ok()?)?;
                Some(format!(
                    "{name} on {} (process {}) {shown}",
                    node.name,
                    ids.join(" and ")
                ))
            }));
            match each.await.into_iter().collect::<Option<Vec<_>>>() {
                Some(each) => Attempt::Done(each.join("; ")),
                None => Attempt::NotYet(String::new()),
            }
        });
        waited.await.ok()
    }

    async fn undo(&self) -> Result<(), String> {
        let Some(signal) = self.effect.undo else {
            return Ok(());
        };
        all(self
            .nodes
            .iter()
            .map(|(node, _)| running(node, self.component, signal)))
        .await
        .map(drop)
    }
}

#[async_trait]
impl Guard for Processes {
    fn down(&self) -> Down {
        let nodes = self
            .nodes
            .iter()
            .filter(|_| self.component == Component::Etcd)
            .map(|(node, _)| node.name.clone())
            .collect();
        Down {
            nodes,
            lasts: self.effect.undo.is_some(),
        }
    }

    async fn proof(&self) -> Option<String> {
        self.affected().await
    }

    async fn heal(&self) -> Result<(), String> {
        self.undo().await
    }
}

/// Have all of them ended?
pub(super) fn ended(ids: &[String], running: &Running) -> bool {
    !ids.iter().any(|id| running.contains_key(id))
}

fn patience(limit: Duration) -> Patience {
    Patience {
        limit,
        every: EVERY,
        stop: CancellationToken::new(),
    }
}

async fn running(node: &Node, component: Component, signal: &str) -> Result<Running, AgentError> {
    let name = component.as_str();
    let said = node
        .script(
            PROCESSES,
            &[&name[..name.len().min(NAME_LENGTH)], signal],
            COMMAND,
        )
        .await?;
    Ok(said
        .lines()
        .filter_map(|line| line.split_once(' '))
        .map(|(id, state)| (id.to_owned(), state.to_owned()))
        .collect())
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn processes_are_found_by_the_name_that_the_kernel_keeps() {
        let dir = tempfile::tempdir().expect("a folder");
        let program = dir.path().join("joinder-sleeps-for-a-test");
        std::fs::copy("/bin/sleep", &program).expect("copied");
        let mut child = Command::new(&program).arg("60").spawn().expect("started");
        let run = |signal: &str| {
            let output = Command::new("sh")
                .args(["-c", PROCESSES, "joinder", "joinder-sleeps-", signal])
                .output()
                .expect("sh");
            String::from_utf8(output.stdout).expect("UTF-8")
        };
        let id = child.id();
        let until = |state: &str| (0..200).any(|_| run("") == format!("{id} {state}\n"));
        assert!(until("S"), "it runs");
        run("STOP");
        assert!(until("T"), "it is paused");
        run("KILL");
        assert!((0..200).any(|_| run("").is_empty()), "a zombie has ended");
        child.wait().expect("ended");
    }
}

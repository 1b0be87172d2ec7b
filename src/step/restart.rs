//! `restart`: restarts nodes, or a process in them.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::member::{again, end};
use super::{Ending, Result, RunStep, Shape, StepError, TaskContext, World, each};
use crate::cluster::node::{Node, Role};
use crate::cluster::{Empty, look_up, select};
use crate::event::{Event, NodeChange};
use crate::sys::clock::{Stamp, human};
use crate::sys::stop::Stop;
use crate::sys::wait::{Attempt, Patience, wait};
use crate::sys::words;
use crate::workflow::{Findings, Path, Selector};

/// Time between asking a node to stop and killing it. A single control plane stops within 6 s, one of three takes longer than this.
const GRACE: Duration = Duration::from_secs(30);
/// Time limit of one command in a node.
const ASK: Duration = Duration::from_secs(30);
/// The kubelet restarts containers with an increasing delay of up to five minutes.
const BACK: Duration = Duration::from_mins(6);
/// Time between two samples.
const EVERY: Duration = Duration::from_millis(200);

/// The kubelet's main PID if it is active, else nothing.
const KUBELET: &str = r#"[ "$(systemctl show -p ActiveState --value kubelet)" = active ] || exit 0
pid=$(systemctl show -p MainPID --value kubelet); [ "$pid" = 0 ] || echo "$pid""#;
/// Restarts the kubelet; after a kill, systemd restarts it.
const END_KUBELET: &str =
    "case $2 in kill) systemctl kill -s KILL kubelet ;; *) systemctl restart kubelet ;; esac";
/// The running container with this name, if any.
const CONTAINER: &str = r#"crictl ps --state running --name "^$1\$" -q 2>/dev/null | head -n 1"#;
/// Kills the container's process; the kubelet then starts a new container.
const END_CONTAINER: &str = r#"set -eu
pid=$(crictl inspect --output go-template --template '{{.info.pid}}' "$1" 2>/dev/null)
[ "${pid:-0}" -gt 1 ] || { echo "crictl does not say which process container $1 is"; exit 1; }
case $2 in kill) kill -KILL "$pid" ;; *) kill -TERM "$pid" ;; esac"#;

/// Restarts nodes, or a process in them, one node after the other up to the first failure.
///
/// ```yaml
/// - {name: the leader dies, restart: {nodes: leader, what: etcd, how: kill}}
/// - {name: reboot, restart: {nodes: [cp3, workers], parallel: true}}
/// ```
///
/// Ends when the node or process is running again. A node counts as running when containerd answers, which is before Kubernetes is up;
/// use `wait` for that.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Restart {
    /// Which nodes.
    pub nodes: Selector,
    /// What to restart.
    #[serde(default)]
    pub what: Part,
    /// How to stop it.
    #[serde(default)]
    pub how: Ending,
    /// Restart all selected nodes at the same time.
    #[serde(default)]
    pub parallel: bool,
    /// Succeed when `nodes` selects none.
    #[serde(default)]
    pub allow_empty: bool,
}

words! {
    /// A node, or a process in it.
    #[derive(Default)]
    Part {
        /// The whole node.
        #[default]
        Node = "node",
        /// The kubelet.
        Kubelet = "kubelet",
        /// etcd, on control planes.
        Etcd = "etcd",
        /// The API server, on control planes.
        KubeApiserver = "kube-apiserver",
        /// The controller manager, on control planes.
        KubeControllerManager = "kube-controller-manager",
        /// The scheduler, on control planes.
        KubeScheduler = "kube-scheduler",
    }
}

impl RunStep for Restart {
    fn describe(&self) -> String {
        let verb = match self.how {
            Ending::Stop => "restart",
            Ending::Kill => "kill and start",
        };
        let what = if self.what == Part::Node {
            String::new()
        } else {
            format!("{} of ", self.what.as_str())
        };
        let parallel = if self.parallel {
            ", all at the same time"
        } else {
            ""
        };
        format!("{verb} {what}{}{parallel}", self.nodes)
    }

    fn check(&self, at: &Path, cluster: &mut Shape, findings: &mut Findings<'_>) {
        let at = at.key("nodes");
        let selected = look_up(
            &self.nodes,
            &cluster.topology,
            Empty::Allowed(self.allow_empty),
            &at,
            findings,
        );
        if selected.workers() > 0 && !matches!(self.what, Part::Node | Part::Kubelet) {
            findings.wrong_with(
                &at,
                format!("workers have no {}", self.what.as_str()),
                "select control planes only",
            );
        }
    }

    async fn run(&self, world: &World, task: &TaskContext<'_>) -> Result<()> {
        let cluster = world.cluster()?;
        let nodes = select(&cluster, &self.nodes, self.allow_empty).await?;
        each("restart", &nodes, self.parallel, task.stop, async |node| {
            one(world, node, self, task.stop).await
        })
        .await
    }
}

async fn one(world: &World, node: &Node, restart: &Restart, stop: &Stop) -> Result<()> {
    let began = Stamp::now();
    let publish = |change| {
        if matches!(restart.what, Part::Node | Part::Etcd) {
            world.events.publish(Event::NodeChanged {
                node: node.name.clone(),
                change,
            });
        }
    };
    publish(NodeChange::EtcdStopped { began });
    let ended = end_and_start(world, node, restart, stop).await;
    publish(NodeChange::EtcdStarted);
    let what = ended?;
    world.events.note(format!(
        "{what} is running again after {}",
        human(Stamp::now().since(began))
    ));
    Ok(())
}

/// Returns a description of what was restarted.
async fn end_and_start(
    world: &World,
    node: &Node,
    restart: &Restart,
    stop: &Stop,
) -> Result<String> {
    Ok(match restart.what {
        Part::Node => {
            let grace = match restart.how {
                Ending::Stop => Some(GRACE),
                Ending::Kill => None,
            };
            let how = node.restart(grace, &stop.soft).await?;
            // nodes with only etcd have no systemd that would restart it
            if node.role == Role::Etcd {
                again(world, node, stop).await?;
            }
            format!("container {} {how}, and", node.name)
        }
        Part::Kubelet => part(node, restart, KUBELET, END_KUBELET, stop).await?,
        Part::Etcd if node.role == Role::Etcd => {
            end(node, restart.how).await?;
            again(world, node, stop).await?;
            format!("etcd of {}", node.name)
        }
        _ => part(node, restart, CONTAINER, END_CONTAINER, stop).await?,
    })
}

/// Stops what the script `find` finds, using the script `end`, and waits until `find` finds a new one; returns its name.
async fn part(
    node: &Node,
    restart: &Restart,
    find: &str,
    end: &str,
    stop: &Stop,
) -> Result<String> {
    let what = restart.what.as_str();
    let failed =
        |why: String| StepError::Failed(format!("cannot restart {what} of {}: {why}", node.name));
    let find = async || {
        node.script(find, &[what], ASK)
            .await
            .map(|id| id.trim().to_owned())
    };
    let before = find().await.map_err(|e| failed(e.to_string()))?;
    if before.is_empty() {
        return Err(failed("it is not running".into()));
    }
    node.script(end, &[&before, restart.how.as_str()], ASK)
        .await
        .map_err(|e| failed(e.to_string()))?;
    let patience = Patience {
        limit: BACK,
        every: EVERY,
        stop: stop.soft.clone(),
    };
    let back = wait(format!("{what} of {}", node.name), &patience, || async {
        match find().await {
            Ok(now) if now.is_empty() => Attempt::NotYet("it is down".into()),
            Ok(now) if now == before => Attempt::NotYet("it has not ended yet".into()),
            Ok(_) => Attempt::Done(()),
            Err(e) => Attempt::NotYet(e.to_string()),
        }
    });
    back.await?;
    Ok(format!("{what} of {}", node.name))
}

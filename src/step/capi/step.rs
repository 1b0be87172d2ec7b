//! The step: what is asked of Cluster API, and when that is reached.

use std::time::Duration;

use schemars::JsonSchema;
use semver::Version;
use serde::Deserialize;
use tokio::time::Instant;

use super::management::Management;
use super::objects::{self, CORE, Wanted, provisioned};
use super::provider::Provider;
use crate::cluster::Topology;
use crate::cluster::node::Role;
use crate::fault::EtcdCall::{MemberAdd, MemberList, MemberPromote, Status};
use crate::fault::FaultPoints;
use crate::image::default_versions::CLUSTER_API;
use crate::step::{Result, RunStep, Shape, StepError, TaskContext, World, create};
use crate::sys::wait::{Patience, last_seen};
use crate::workflow::{Findings, Path, Span};

/// How often the objects are read.
const EVERY: Duration = Duration::from_millis(500);

/// Time for the last pass, and for saving the logs.
const LAST: Duration = Duration::from_secs(5);

/// Lets Cluster API's own controllers manage the control planes, with joinder as their infrastructure provider.
///
/// ```yaml
/// - {name: grow, timeout: 15m, capi: {replicas: 3}, expect: {members: {voters: 3}}}
/// - {name: replace all, timeout: 30m, capi: {rollout: true, maxSurge: 0}}
/// ```
///
/// The first such step creates a management cluster: one more node in the same network, with the managers of `joinder build capi-managers`.
/// Their `KubeadmControlPlane` then creates and deletes Machines. For each, joinder makes a node and runs its bootstrap data, as cloud-init
/// would. The step ends when all Machines are available and up to date, and their nodes run. Use it instead of `init`, `join` and `scale`.
/// The logs of the managers are in `cluster-api` in the artifacts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Capi {
    /// The version of Cluster API, or `dev` for managers that were built from a folder. A run can only have one.
    pub version: Option<String>,
    /// The number of control planes. Default: unchanged, at first that of the cluster.
    pub replicas: Option<u8>,
    /// Create all missing Machines at the same time. `KubeadmControlPlane` would create one after the other, so joinder writes them in its
    /// place. Requires one that it has created.
    #[serde(default)]
    pub parallel: bool,
    /// Replace all Machines by new ones.
    #[serde(default)]
    pub rollout: bool,
    /// How many Machines a rollout may create before it deletes others: 0 or 1. Default: 1.
    pub max_surge: Option<u8>,
    /// From now on, replace Machines whose Node has not been Ready for this time. Default: unchanged, at first never.
    pub remediate_after: Option<Span>,
    /// Each new machine takes this long to be provisioned.
    pub delay: Option<Span>,
    /// Delete the Cluster object, and with it all Machines.
    #[serde(default)]
    pub delete: bool,
}

impl Capi {
    /// The version of the managers.
    pub fn version(&self) -> &str {
        self.version.as_deref().unwrap_or(CLUSTER_API)
    }

    fn check_version(&self, at: &Path, cluster: &mut Shape, findings: &mut Findings<'_>) {
        let running = cluster
            .managers
            .get_or_insert_with(|| self.version().to_owned());
        if self
            .version
            .as_ref()
            .is_some_and(|version| version != running)
        {
            findings.wrong_with(
                at,
                format!("the managers of this run are {running}"),
                "use another version in a run of its own",
            );
        }
        if self.version() != "dev"
            && Version::parse(self.version().trim_start_matches('v')).is_err()
        {
            let what = format!("{:?} is not a version of Cluster API", self.version());
            findings.wrong_with(
                at,
                what,
                format!("write it as in {CLUSTER_API}, or `dev` for a build from a folder"),
            );
        }
    }
}

impl RunStep for Capi {
    const CHANGES_NODES: bool = true;

    fn describe(&self) -> String {
        let mut parts = Vec::new();
        let parallel = if self.parallel {
            ", with Machines that joinder creates at the same time"
        } else {
            ""
        };
        parts.extend(
            self.replicas
                .map(|replicas| format!("scale to {replicas}{parallel}")),
        );
        parts.extend(self.rollout.then(|| {
            format!(
                "replace all Machines, maxSurge {}",
                self.max_surge.unwrap_or(1)
            )
        }));
        parts.extend(
            self.remediate_after
                .map(|time| format!("replace Machines that are not Ready for {time}")),
        );
        parts.extend(self.delete.then(|| "delete the Cluster".to_owned()));
        let what = if parts.is_empty() {
            "wait until all Machines are available".to_owned()
        } else {
            parts.join(", ")
        };
        let version = self
            .version
            .as_ref()
            .map(|version| format!(" {version}"))
            .unwrap_or_default();
        format!("Cluster API{version}: {what}")
    }

    fn fault_points(&self, _: &Topology) -> Option<FaultPoints> {
        Some(FaultPoints {
            calls: &[MemberAdd, MemberList, MemberPromote, Status],
            phases: true,
            ..FaultPoints::default()
        })
    }

    fn least_time(&self, _: &Shape) -> Duration {
        self.delay.map(|delay| delay.0).unwrap_or_default()
    }

    fn check(&self, at: &Path, cluster: &mut Shape, findings: &mut Findings<'_>) {
        if cluster.topology.is_etcd_alone() {
            findings.wrong(
                at,
                "`capi` needs Kubernetes, but this cluster has only etcd",
            );
            return;
        }
        if !cluster.topology.load_balancer {
            findings.wrong_with(
                at,
                "Cluster API needs an address that no control plane owns",
                "set `loadBalancer: true` in `cluster`",
            );
        }
        if cluster.initialized && !cluster.managed {
            findings.wrong_with(
                at,
                "the cluster is initialized already",
                "remove `init`: Cluster API does it",
            );
        }
        if self.parallel && (!cluster.managed || self.replicas.is_none()) {
            let help =
                "let an earlier task with `capi` create the first Machine, and set `replicas` here";
            findings.wrong_with(
                &at.key("parallel"),
                "joinder can only add Machines to one that Cluster API has created",
                help,
            );
        }
        if self.max_surge.is_some_and(|surge| surge > 1) {
            findings.wrong(
                &at.key("maxSurge"),
                "KubeadmControlPlane only accepts 0 and 1",
            );
        }
        self.check_version(&at.key("version"), cluster, findings);
        if self.delete {
            if !cluster.managed {
                findings.wrong_with(
                    &at.key("delete"),
                    "there is no Cluster object at this point",
                    "remove this task",
                );
            }
            let others = [
                ("replicas", self.replicas.is_some()),
                ("rollout", self.rollout),
                ("parallel", self.parallel),
            ];
            for (key, _) in others.into_iter().filter(|(_, set)| *set) {
                findings.wrong(
                    &at.key(key),
                    format!("`{key}` cannot be combined with `delete`"),
                );
            }
            return cluster.delete();
        }
        (cluster.created, cluster.initialized, cluster.managed) = (true, true, true);
        if cluster.topology.count(Role::Worker) > 0 {
            findings.wrong_with(
                at,
                "joinder cannot create workers for Cluster API",
                "remove `workers` from `cluster`",
            );
        }
        let all = cluster.topology.count(Role::ControlPlane);
        let mut machines: Vec<_> = cluster.joined.iter().copied().collect();
        let count = u8::try_from(machines.len()).unwrap_or(u8::MAX);
        let wanted = self
            .replicas
            .unwrap_or(if count == 0 { all } else { count });
        if wanted.is_multiple_of(2) {
            let what = format!(
                "KubeadmControlPlane refuses {wanted} replicas: with etcd in the control planes, their number must be odd"
            );
            findings.wrong_with(
                &at.key("replicas"),
                what,
                "set `replicas` here, or `controlPlanes` in `cluster`",
            );
        }
        if self.max_surge == Some(0) && wanted < 3 {
            findings.wrong(
                &at.key("maxSurge"),
                "KubeadmControlPlane only accepts 0 with three or more replicas",
            );
        }
        // a rollout replaces all, and the oldest leave first
        let (new, oldest) = if self.rollout {
            (wanted, count)
        } else {
            (wanted.saturating_sub(count), count.saturating_sub(wanted))
        };
        // nodes that no Machine has are used first
        match cluster.topology.resized(
            all.max(count.saturating_add(new)),
            cluster.topology.count(Role::Worker),
        ) {
            Ok((topology, _)) => cluster.topology = topology,
            Err(why) => return findings.wrong(&at.key("replicas"), why.to_string()),
        }
        let free = cluster
            .topology
            .numbered()
            .into_iter()
            .filter(|node| node.0 == Role::ControlPlane && !cluster.joined.contains(node));
        machines.extend(free.take(new.into()).collect::<Vec<_>>());
        let gone: Vec<_> = machines
            .drain(..usize::from(oldest).min(machines.len()))
            .collect();
        cluster
            .topology
            .nodes
            .retain(|node| !gone.contains(&(node.role, node.number())));
        cluster.joined = machines.into_iter().collect();
        cluster.tried.extend(cluster.joined.clone());
    }

    async fn run_alone(&self, world: &mut World, task: &TaskContext<'_>) -> Result<()> {
        let began = Instant::now();
        let cluster = create(world, task.stop).await?;
        world.watch(&cluster);
        let management = Management::of(world, self.version(), task.stop).await?;
        let replicas = match self.replicas {
            Some(replicas) => replicas,
            None => management
                .replicas()
                .await
                .unwrap_or(world.topology.count(Role::ControlPlane)),
        };
        if self.delete {
            management
                .kubectl(&["delete", "cluster", &cluster.name, "--wait=false"])
                .await?;
        } else {
            if self.parallel {
                management.add_machines(&cluster.name, replicas).await?;
            }
            let wanted = Wanted {
                replicas,
                max_surge: self.max_surge.unwrap_or(1),
                rollout: self.rollout,
                remediate_after: self.remediate_after.map(|time| time.0),
            };
            management
                .apply(&objects::of(world, &cluster, &wanted, task.stop)?)
                .await?;
            management
                .patch("joindercluster", &cluster.name, &provisioned())
                .await?;
        }
        let mut provider = Provider::new(
            world,
            &management,
            self.delay.map(|delay| delay.0).unwrap_or_default(),
            task.stop,
        );
        // The task's timeout also stops this step, a moment later. Ending here first allows to report what was seen.
        let limit = task.timeout.saturating_sub(began.elapsed() + LAST);
        let patience = Patience {
            limit,
            every: EVERY,
            stop: task.stop.soft.clone(),
        };
        let last = last_seen(
            &patience,
            async || provider.pass().await,
            |seen| !matches!(seen, Ok(Some(_))),
        )
        .await;
        management.keep_logs(world).await;
        match last? {
            None if !self.delete
                && management
                    .list(&format!("{CORE}/clusters"))
                    .await
                    .is_ok_and(|all| all.is_empty()) =>
            {
                Err(StepError::Failed(format!(
                    "the Cluster {} was deleted during the step",
                    cluster.name
                )))
            }
            None => Ok(()),
            Some(_) if task.stop.soft.is_cancelled() => Err(StepError::Stopped),
            Some(missing) => Err(StepError::Failed(format!(
                "Cluster API did not finish in time; last seen: {missing}"
            ))),
        }
    }
}

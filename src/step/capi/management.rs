//! The management cluster: one node in the cluster's network, with an API server and Cluster API's managers.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::objects::{CONTROL_PLANE, CORE, more_machines};
use crate::cluster::node::{Node, NodeError, Overrides, path};
use crate::cluster::{Cluster, Creation, Settings};
use crate::image::{CLUSTER_API_HOME, CLUSTER_API_MANAGERS};
use crate::kubeadm::config::{self, Shared};
use crate::kubeadm::overrides::KubeadmOverrides;
use crate::kubeadm::version_rules::Policy;
use crate::kubeadm::{Kubeadm, KubeadmError};
use crate::state::Bus;
use crate::step::{Result, StepError, World};
use crate::sys::clock::{Stamp, human};
use crate::sys::file::write_atomic;
use crate::sys::stop::Stop;
use crate::sys::wait::patience;

/// Time limit of one call.
const CALL: Duration = Duration::from_secs(30);
/// Time limit until the managers are ready.
const START: Duration = Duration::from_mins(3);
/// The role in the container's label, and the end of its name.
const ROLE: &str = "management";

/// A running management cluster.
pub(super) struct Management(Arc<Cluster>);

impl Management {
    /// The run's management cluster, which the first call creates.
    pub(super) async fn of(world: &mut World, version: &str, stop: &Stop) -> Result<Self> {
        if let Some(existing) = &world.management {
            return Ok(Self(existing.clone()));
        }
        let began = Stamp::now();
        let images = world
            .images
            .management
            .clone()
            .ok_or_else(|| StepError::Failed("there is no image with Cluster API".into()))?;
        let file = world
            .kubeconfig
            .as_ref()
            .map(|file| file.with_file_name("management.kubeconfig"));
        // not a part of the cluster that is tested, so nothing is reported about it
        let events = Bus::new();
        let cluster = {
            let usual = world.creation(&world.topology, stop);
            let creation = Creation {
                images: &images,
                overrides: &Overrides::default(),
                kubeconfig: file.as_deref(),
                events: &events,
                ..usual
            };
            Arc::new(world.cluster()?.neighbour(&creation, ROLE).await?)
        };
        let this = Self(cluster.clone());
        this.init(events, stop).await?;
        this.node()
            .run_quietly(&["bash", &format!("{CLUSTER_API_HOME}/start")], START)
            .await
            .map_err(NodeError::from)?;
        let took = human(Stamp::now().since(began));
        world.events.note(format!(
            "Cluster API {version} is ready after {took}, in {}",
            this.node().name
        ));
        if let Some(file) = &file {
            cluster.keep_kubeconfig(&world.run, file).await?;
            world.events.note(format!(
                "its objects: kubectl --kubeconfig {} get cluster-api",
                file.display()
            ));
        }
        world.management = Some(cluster);
        Ok(this)
    }

    /// `kubeadm init`, without add-ons.
    async fn init(&self, events: Bus, stop: &Stop) -> Result<()> {
        let (cluster, node) = (&self.0, self.node());
        let config = |why| KubeadmError::Config {
            node: node.name.clone(),
            why,
        };
        let shared = Shared {
            kubernetes: cluster.kubernetes.clone(),
            etcd_tag: cluster.etcd_tag.clone(),
            settings: Settings::default(),
            name: cluster.name.clone(),
            endpoint: cluster.endpoint.clone(),
            secrets: cluster.secrets.clone(),
            external_etcd: None,
            patience: patience(),
            kubeadm_overrides: KubeadmOverrides::default(),
        };
        let policy = Policy::of(&cluster.kubernetes).map_err(config)?;
        let document = config::init(&shared, &policy, &node.name, node.address).map_err(config)?;
        let kubeadm = Kubeadm {
            events,
            redact: cluster.redactor(),
            stop: stop.clone(),
            level: 1,
        };
        Ok(kubeadm
            .run(node, "init", &document, &["--skip-phases=addon"])
            .await?)
    }

    fn node(&self) -> &Arc<Node> {
        self.0.first()
    }

    /// Runs kubectl as the administrator; returns its output.
    pub(super) async fn kubectl(&self, args: &[&str]) -> Result<String> {
        let argv = [&["kubectl", "--kubeconfig", path::ADMIN_CONF], args].concat();
        Ok(self
            .node()
            .said(&argv, "", CALL)
            .await
            .map_err(NodeError::from)?)
    }

    /// A Machine's bootstrap data.
    pub(super) async fn secret(&self, name: &str) -> Result<String> {
        let said = self
            .kubectl(&[
                "get",
                "secret",
                name,
                "-o",
                "jsonpath={.data.format} {.data.value}",
            ])
            .await?;
        let decoded = |text: &str| {
            STANDARD
                .decode(text.trim())
                .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
        };
        let (format, value) = said.split_once(' ').unwrap_or_default();
        match (decoded(format), decoded(value)) {
            (Ok(format), Ok(value)) if format == "cloud-config" => Ok(value),
            (Ok(format), Ok(_)) => Err(StepError::Failed(format!(
                "the bootstrap data of Machine {name} has the format {format:?}; joinder only supports cloud-config"
            ))),
            (Err(e), _) | (_, Err(e)) => Err(StepError::Failed(format!("the secret {name}: {e}"))),
        }
    }

    /// Creates or changes objects.
    pub(super) async fn apply(&self, objects: &Value) -> Result<()> {
        let script = r#"printf %s "$1" | kubectl --kubeconfig "$2" apply --server-side --force-conflicts -f -"#;
        let applied = self
            .node()
            .script(script, &[&objects.to_string(), path::ADMIN_CONF], CALL)
            .await;
        applied.map(drop).map_err(|e| NodeError::from(e).into())
    }

    /// Changes an object of joinder's own kinds.
    pub(super) async fn patch(&self, kind: &str, name: &str, patch: &Value) -> Result<()> {
        let patched = patch.to_string();
        let status: &[&str] = if patch.get("status").is_some() {
            &["--subresource=status"]
        } else {
            &[]
        };
        self.kubectl(
            &[
                &["patch", kind, name, "--type=merge", "-p", &patched],
                status,
            ]
            .concat(),
        )
        .await
        .map(drop)
    }

    /// The replicas of the `KubeadmControlPlane`, if there is one.
    pub(super) async fn replicas(&self) -> Option<u8> {
        let all = self
            .list(&format!("{CONTROL_PLANE}/kubeadmcontrolplanes"))
            .await
            .ok()?;
        u8::try_from(all.first()?["spec"]["replicas"].as_u64()?).ok()
    }

    /// Creates Machines until there are `replicas`. The Cluster is paused until the next `apply`, so that no controller sees a part of them.
    pub(super) async fn add_machines(&self, cluster: &str, replicas: u8) -> Result<()> {
        self.patch("cluster", cluster, &json!({"spec": {"paused": true}}))
            .await?;
        let failed = StepError::Failed;
        let control_planes = self
            .list(&format!("{CONTROL_PLANE}/kubeadmcontrolplanes"))
            .await
            .map_err(failed)?;
        let machines = self
            .list(&format!("{CORE}/machines"))
            .await
            .map_err(failed)?;
        let (Some(control_plane), Some(machine)) = (control_planes.first(), machines.first())
        else {
            return Err(StepError::Failed("there is no Machine yet".into()));
        };
        let names: Vec<String> = (machines.len()..usize::from(replicas))
            .map(|n| format!("{cluster}-parallel-{}", n + 1))
            .collect();
        self.apply(&more_machines(control_plane, machine, &names))
            .await
    }

    /// Checks that the managers run.
    pub(super) async fn alive(&self) -> Result<()> {
        let script = r#"cd "$1" && shift && for manager; do
            systemctl --quiet is-active "$manager" || { echo "Cluster API's manager $manager has ended:"; tail -n 5 "log/$manager.log"; exit 1; }
        done"#;
        let [core, bootstrap, control_plane] = CLUSTER_API_MANAGERS.map(|(name, _)| name);
        self.node()
            .script(
                script,
                &[CLUSTER_API_HOME, core, bootstrap, control_plane],
                CALL,
            )
            .await
            .map(drop)
            .map_err(|e| NodeError::from(e).into())
    }

    /// The objects of a kind, which is given as `GROUP/VERSION/KINDS`.
    pub(super) async fn list(&self, kind: &str) -> Result<Vec<Value>, String> {
        let text = self.0.ask_api(&format!("/apis/{kind}")).await?;
        let list: Value = serde_json::from_str(&text).map_err(|e| e.to_string())?;
        Ok(list["items"].as_array().cloned().unwrap_or_default())
    }

    /// Saves the managers' logs in the artifacts.
    pub(super) async fn keep_logs(&self, world: &World) {
        let Some(dir) = world.artifacts().map(|dir| dir.join("cluster-api")) else {
            return;
        };
        let redact = self.0.redactor();
        for (manager, _) in CLUSTER_API_MANAGERS {
            let kept = match self
                .node()
                .read(&format!("{CLUSTER_API_HOME}/log/{manager}.log"))
                .await
            {
                Ok(log) => write_atomic(
                    &dir.join(format!("{manager}.log")),
                    redact.apply(&String::from_utf8_lossy(&log)).as_bytes(),
                    0o644,
                )
                .map_err(|e| e.to_string()),
                Err(e) => Err(e.to_string()),
            };
            if let Err(why) = kept {
                world.events.warn(format!(
                    "the log of Cluster API's manager {manager} was not saved: {why}"
                ));
            }
        }
    }
}

//! The management cluster: one node in the cluster's network, with an API server and Cluster API's managers.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use base64::engine::general_purpose::STANDARD;
use base64::{DecodeError, Engine};
use serde_json::{Value, json};
use thiserror::Error;

use super::objects::{CONTROL_PLANE_API, CORE_API, INFRASTRUCTURE_API, copy_machine};
use crate::cluster::node::{FileOverrides, Node, NodeError, path};
use crate::cluster::{Cluster, ClusterImages, CreateOptions, KubeadmSettings};
use crate::image::{CLUSTER_API_HOME, CLUSTER_API_MANAGERS};
use crate::kubeadm::Kubeadm;
use crate::kubeadm::config::{self, ClusterSettings};
use crate::kubeadm::overrides::KubeadmOverrides;
use crate::kubeadm::version_rules::VersionRules;
use crate::state::Bus;
use crate::step::kubeadm_context::config_error;
use crate::step::{CaseContext, Result, StepError};
use crate::sys::clock::{Stamp, human_duration};
use crate::sys::file::write_atomic;
use crate::sys::stop::Stop;
use crate::sys::wait::patience_factor;

const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);
const MANAGERS_READY_TIMEOUT: Duration = Duration::from_mins(3);
/// The role in the container's label, and the end of its name.
const ROLE: &str = "management";

/// `$1`: the objects; `$2`: the kubeconfig.
const APPLY: &str =
    r#"printf %s "$1" | kubectl --kubeconfig "$2" apply --server-side --force-conflicts -f -"#;
/// `$1`: the managers' folder; their names follow.
const CHECK_MANAGERS: &str = r#"cd "$1" && shift && for manager; do
            systemctl --quiet is-active "$manager" || { echo "Cluster API's manager $manager has ended:"; tail -n 5 "log/$manager.log"; exit 1; }
        done"#;

/// The kinds of objects that joinder reads.
#[derive(Clone, Copy)]
pub(super) enum ObjectKind {
    Cluster,
    KubeadmControlPlane,
    Machine,
    MachineHealthCheck,
    JoinderMachine,
}

impl ObjectKind {
    fn api_path(self) -> String {
        match self {
            Self::Cluster => format!("/apis/{CORE_API}/clusters"),
            Self::KubeadmControlPlane => format!("/apis/{CONTROL_PLANE_API}/kubeadmcontrolplanes"),
            Self::Machine => format!("/apis/{CORE_API}/machines"),
            Self::MachineHealthCheck => format!("/apis/{CORE_API}/machinehealthchecks"),
            Self::JoinderMachine => format!("/apis/{INFRASTRUCTURE_API}/joindermachines"),
        }
    }
}

#[derive(Debug, Error)]
pub(super) enum ListError {
    #[error("{reason}")]
    NoAnswer { reason: String },
    #[error(transparent)]
    InvalidJson(#[from] serde_json::Error),
}

impl From<ListError> for StepError {
    fn from(error: ListError) -> Self {
        Self::Failed(error.to_string())
    }
}

#[derive(Debug, Error)]
enum SaveLogError {
    #[error(transparent)]
    Read(#[from] NodeError),
    #[error(transparent)]
    Write(#[from] io::Error),
}

pub(super) struct ManagementCluster {
    cluster: Arc<Cluster>,
}

impl ManagementCluster {
    /// A run has only one, which the first call creates.
    pub(super) async fn get_or_create(
        context: &mut CaseContext,
        version: &str,
        stop: &Stop,
    ) -> Result<Self> {
        if let Some(cluster) = &context.management {
            return Ok(Self {
                cluster: cluster.clone(),
            });
        }

        let began = Stamp::now();
        let Some(images) = &context.images.management else {
            return Err(StepError::Failed(
                "there is no image with Cluster API".into(),
            ));
        };
        let kubeconfig = context
            .kubeconfig
            .as_ref()
            .map(|file| file.with_file_name("management.kubeconfig"));
        let management = Self::create(context, images, kubeconfig.as_deref(), stop).await?;

        let elapsed = human_duration(Stamp::now().since(began));
        context.events.note(format!(
            "Cluster API {version} is ready after {elapsed}, in {}",
            management.node().name
        ));
        if let Some(file) = &kubeconfig {
            management
                .cluster
                .write_kubeconfig(&context.run_id, file)
                .await?;
            context.events.note(format!(
                "its objects: kubectl --kubeconfig {} get cluster-api",
                file.display()
            ));
        }

        context.management = Some(management.cluster.clone());
        Ok(management)
    }

    /// Creates the node, and starts Kubernetes and the managers in it.
    async fn create(
        context: &CaseContext,
        images: &ClusterImages,
        kubeconfig: Option<&Path>,
        stop: &Stop,
    ) -> Result<Self> {
        // not a part of the cluster that is tested, so nothing is reported about it
        let discarded_events = Bus::new();
        let options = CreateOptions {
            images,
            overrides: &FileOverrides::default(),
            kubeconfig,
            events: &discarded_events,
            ..context.create_options(&context.topology, stop)
        };
        let cluster = context.cluster()?.create_neighbour(&options, ROLE).await?;
        let management = Self {
            cluster: Arc::new(cluster),
        };

        management.run_kubeadm_init(discarded_events, stop).await?;
        let start_script = format!("{CLUSTER_API_HOME}/start");
        management
            .node()
            .run(&["bash", &start_script], MANAGERS_READY_TIMEOUT)
            .await?;
        Ok(management)
    }

    async fn run_kubeadm_init(&self, events: Bus, stop: &Stop) -> Result<()> {
        let cluster = &self.cluster;
        let node = self.node();

        let settings = ClusterSettings {
            kubernetes: cluster.kubernetes.clone(),
            etcd_tag: cluster.etcd_tag.clone(),
            settings: KubeadmSettings::default(),
            name: cluster.name.clone(),
            endpoint: cluster.endpoint.clone(),
            secrets: cluster.secrets.clone(),
            external_etcd: None,
            patience: patience_factor(),
            kubeadm_overrides: KubeadmOverrides::default(),
        };
        let config = VersionRules::for_version(&cluster.kubernetes)
            .and_then(|rules| config::init_documents(&settings, &rules, &node.name, node.address))
            .map_err(|reason| config_error(&node.name, reason))?;

        let kubeadm = Kubeadm {
            events,
            redactor: cluster.redactor(),
            stop: stop.clone(),
            log_level: 1,
        };
        kubeadm
            .run_with_config(node, "init", &config, &["--skip-phases=addon"])
            .await?;
        Ok(())
    }

    fn node(&self) -> &Arc<Node> {
        self.cluster.first_node()
    }

    /// Runs kubectl as the administrator; returns its output.
    pub(super) async fn kubectl(&self, args: &[&str]) -> Result<String> {
        let argv = [&["kubectl", "--kubeconfig", path::ADMIN_CONF], args].concat();
        Ok(self
            .node()
            .run_with_error_prefix(&argv, "", COMMAND_TIMEOUT)
            .await?)
    }

    /// Reads a Machine's cloud-config from the Secret with this name.
    pub(super) async fn read_bootstrap_data(&self, secret: &str) -> Result<String> {
        let fields = "jsonpath={.data.format} {.data.value}";
        let output = self
            .kubectl(&["get", "secret", secret, "-o", fields])
            .await?;
        let (format, value) = output.split_once(' ').unwrap_or_default();

        match (decode_base64(format), decode_base64(value)) {
            (Ok(format), Ok(value)) if format == "cloud-config" => Ok(value),
            (Ok(format), Ok(_)) => Err(StepError::Failed(format!(
                "the bootstrap data of Machine {secret} has the format {format:?}; joinder only supports cloud-config"
            ))),
            (Err(error), _) | (_, Err(error)) => {
                Err(StepError::Failed(format!("the secret {secret}: {error}")))
            }
        }
    }

    /// Creates or changes objects.
    pub(super) async fn apply(&self, objects: &Value) -> Result<()> {
        let json = objects.to_string();
        self.node()
            .run_script(APPLY, &[&json, path::ADMIN_CONF], COMMAND_TIMEOUT)
            .await?;
        Ok(())
    }

    /// Merges a patch into an object, or into its status if the patch has one.
    pub(super) async fn patch(&self, kind: &str, name: &str, patch: &Value) -> Result<()> {
        let json = patch.to_string();
        let mut args = vec!["patch", kind, name, "--type=merge", "-p", &json];
        if patch.get("status").is_some() {
            args.push("--subresource=status");
        }

        self.kubectl(&args).await?;
        Ok(())
    }

    /// The replicas of the `KubeadmControlPlane`, if there is one.
    pub(super) async fn replicas(&self) -> Option<u8> {
        let control_planes = self.list(ObjectKind::KubeadmControlPlane).await.ok()?;
        let replicas = control_planes.first()?["spec"]["replicas"].as_u64()?;
        u8::try_from(replicas).ok()
    }

    /// Creates Machines until there are `replicas`. The Cluster is paused until the next `apply`, so that no controller sees a part of them.
    pub(super) async fn add_machines(&self, cluster: &str, replicas: u8) -> Result<()> {
        self.patch("cluster", cluster, &json!({"spec": {"paused": true}}))
            .await?;

        let control_planes = self.list(ObjectKind::KubeadmControlPlane).await?;
        let machines = self.list(ObjectKind::Machine).await?;
        let (Some(control_plane), Some(machine)) = (control_planes.first(), machines.first())
        else {
            return Err(StepError::Failed("there is no Machine yet".into()));
        };

        let names: Vec<String> = (machines.len()..usize::from(replicas))
            .map(|index| format!("{cluster}-parallel-{}", index + 1))
            .collect();
        self.apply(&copy_machine(control_plane, machine, &names))
            .await
    }

    pub(super) async fn check_managers_run(&self) -> Result<()> {
        let mut args = vec![CLUSTER_API_HOME];
        args.extend(CLUSTER_API_MANAGERS.map(|(name, _)| name));

        self.node()
            .run_script(CHECK_MANAGERS, &args, COMMAND_TIMEOUT)
            .await?;
        Ok(())
    }

    pub(super) async fn list(&self, kind: ObjectKind) -> Result<Vec<Value>, ListError> {
        let reply = self
            .cluster
            .get_from_api(&kind.api_path())
            .await
            .map_err(|reason| ListError::NoAnswer { reason })?;
        let list: Value = serde_json::from_str(&reply)?;
        Ok(list["items"].as_array().cloned().unwrap_or_default())
    }

    /// False if the API server does not answer.
    pub(super) async fn has_no_objects(&self, kind: ObjectKind) -> bool {
        self.list(kind)
            .await
            .is_ok_and(|objects| objects.is_empty())
    }

    /// Saves the managers' logs in the artifacts.
    pub(super) async fn save_logs(&self, context: &CaseContext) {
        let Some(artifacts) = context.artifacts_dir() else {
            return;
        };

        let dir = artifacts.join("cluster-api");
        for (manager, _) in CLUSTER_API_MANAGERS {
            if let Err(error) = self.save_log(manager, &dir).await {
                context.events.warn(format!(
                    "the log of Cluster API's manager {manager} was not saved: {error}"
                ));
            }
        }
    }

    async fn save_log(&self, manager: &str, dir: &Path) -> Result<(), SaveLogError> {
        let log = self
            .node()
            .read_file(&format!("{CLUSTER_API_HOME}/log/{manager}.log"))
            .await?;
        let redacted = self
            .cluster
            .redactor()
            .apply(&String::from_utf8_lossy(&log));

        write_atomic(
            &dir.join(format!("{manager}.log")),
            redacted.as_bytes(),
            0o644,
        )?;
        Ok(())
    }
}

fn decode_base64(text: &str) -> Result<String, DecodeError> {
    let bytes = STANDARD.decode(text.trim())?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

//! The management cluster: one node in the cluster's network, with an API server and Cluster API's managers.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use thiserror::Error;

use super::objects::{CONTROL_PLANE_API, CORE_API, INFRASTRUCTURE_API, copy_machine};
use crate::step::kubeadm_context::config_error;
use crate::step::{CaseContext, Result, StepError};
use joinder_cluster::kubeadm::config::{self, ClusterSettings};
use joinder_cluster::kubeadm::overrides::KubeadmOverrides;
use joinder_cluster::kubeadm::version_rules::VersionRules;
use joinder_cluster::kubeadm::{FailureInspector, Kubeadm};
use joinder_cluster::node::{FileOverrides, Node, NodeError, path};
use joinder_cluster::{ApiError, Cluster, ClusterImages, CreateOptions, KubeadmSettings};
use joinder_containers::image::{CLUSTER_API_HOME, CLUSTER_API_MANAGERS, CONTROL_PLANE_MANAGER};
use joinder_model::state::Bus;
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::file::write_atomic;
use joinder_system::stop::Stop;
use joinder_system::wait::{WaitOptions, patience_factor, sample_until};

const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);
const MANAGERS_READY_TIMEOUT: Duration = Duration::from_mins(3);
const WEBHOOK_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Nobody reads what kubeadm prints in the management node, unless it fails.
const KUBEADM_LOG_LEVEL: u8 = 1;
/// The role in the container's label, and the end of its name.
const MANAGEMENT_ROLE_LABEL: &str = "management";

/// `$1`: the objects; `$2`: the kubeconfig.
const APPLY: &str =
    r#"printf %s "$1" | kubectl --kubeconfig "$2" apply --server-side --force-conflicts -f -"#;
const START_MANAGERS: &str = include_str!("shell/start_managers.bash");
const LAST_RECONCILE_ERROR: &str = include_str!("shell/last_reconcile_error.sh");
const CHECK_MANAGERS: &str = include_str!("shell/check_managers.sh");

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
    #[error(transparent)]
    NoAnswer(#[from] ApiError),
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
    /// Returns the cluster in which Cluster API's managers run. The first call of a run creates it, stores it in `context`, and
    /// writes its kubeconfig next to that of the tested cluster.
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
            management.save_kubeconfig(context, file).await?;
        }

        context.management = Some(management.cluster.clone());
        Ok(management)
    }

    /// Writes the administrator's kubeconfig to `file`, and tells the user how to list Cluster API's objects with it.
    async fn save_kubeconfig(&self, context: &CaseContext, file: &Path) -> Result<()> {
        self.cluster.write_kubeconfig(&context.run_id, file).await?;
        context.events.note(format!(
            "its objects: kubectl --kubeconfig {} get cluster-api",
            file.display()
        ));
        Ok(())
    }

    /// Creates the management cluster: a single node in the network of the tested cluster, which does not count as one of its
    /// nodes. Starts Kubernetes in it, and then Cluster API's controller managers.
    async fn create(
        context: &CaseContext,
        images: &ClusterImages,
        kubeconfig: Option<&Path>,
        stop: &Stop,
    ) -> Result<Self> {
        // The management cluster is not what is tested, so its events go to a bus that nobody reads.
        let discarded_events = Bus::new();
        let options = CreateOptions {
            images,
            overrides: &FileOverrides::default(),
            kubeconfig,
            events: &discarded_events,
            ..context.create_options(&context.topology, stop)
        };
        let tested_cluster = context.cluster()?;
        let cluster = tested_cluster
            .create_neighbour(&options, MANAGEMENT_ROLE_LABEL)
            .await?;
        let management = Self {
            cluster: Arc::new(cluster),
        };

        management.run_kubeadm_init(discarded_events, stop).await?;
        management.start_managers().await?;
        Ok(management)
    }

    async fn start_managers(&self) -> Result<()> {
        // The word after the script becomes its `$0`.
        let mut argv = vec!["bash", "-c", START_MANAGERS, "joinder", CLUSTER_API_HOME];
        argv.extend(CLUSTER_API_MANAGERS.map(|manager| manager.name));

        let error_prefix = "cannot start the managers of Cluster API: ";
        self.node()
            .run_with_error_prefix(&argv, error_prefix, MANAGERS_READY_TIMEOUT)
            .await?;
        Ok(())
    }

    /// Runs `kubeadm init` on the management node, without the add-ons CoreDNS and kube-proxy.
    async fn run_kubeadm_init(&self, events: Bus, stop: &Stop) -> Result<()> {
        let config = self.kubeadm_config()?;
        let kubeadm = Kubeadm {
            events,
            redactor: self.cluster.redactor(),
            stop: stop.clone(),
            log_level: KUBEADM_LOG_LEVEL,
            failure_inspector: FailureInspector::of_cluster(&self.cluster),
        };
        kubeadm
            .run_with_config(self.node(), "init", &config, &["--skip-phases=addon"])
            .await?;
        Ok(())
    }

    /// The configuration file for `kubeadm init` on the management node. It has default settings, because those of the workflow and the
    /// command line are meant for the tested cluster.
    fn kubeadm_config(&self) -> Result<String> {
        let cluster = &self.cluster;
        let node = self.node();
        let settings = ClusterSettings {
            kubernetes: cluster.kubernetes.clone(),
            etcd_tag: cluster.etcd_tag.clone(),
            from_workflow: KubeadmSettings::default(),
            name: cluster.name.clone(),
            endpoint: cluster.endpoint.clone(),
            network: cluster.network.options,
            secrets: cluster.secrets.clone(),
            external_etcd: None,
            timeout_factor: patience_factor(),
            kubeadm_overrides: KubeadmOverrides::default(),
        };

        let rules = VersionRules::for_version(&cluster.kubernetes)
            .map_err(|reason| config_error(&node.name, reason))?;
        let config = config::init_documents(
            &settings,
            &rules,
            &config::ConfiguredNode::new(cluster, node),
        )
        .map_err(|reason| config_error(&node.name, reason))?;
        Ok(config)
    }

    fn node(&self) -> &Arc<Node> {
        self.cluster.first_node()
    }

    /// Runs kubectl as the administrator; returns its output.
    pub(super) async fn kubectl(&self, args: &[&str]) -> Result<String> {
        let argv = [&["kubectl", "--kubeconfig", path::ADMIN_CONF], args].concat();
        let error_prefix = "";
        Ok(self
            .node()
            .run_with_error_prefix(&argv, error_prefix, COMMAND_TIMEOUT)
            .await?)
    }

    /// Reads a Machine's bootstrap data from its Secret, whose name is `secret`. Fails unless the format is
    /// cloud-config.
    pub(super) async fn read_bootstrap_data(&self, secret: &str) -> Result<String> {
        let fields = "jsonpath={.data.format} {.data.value}";
        let output = self
            .kubectl(&["get", "secret", secret, "-o", fields])
            .await?;
        let (encoded_format, encoded_data) = output.split_once(' ').unwrap_or_default();

        let format = decode_secret_value(secret, encoded_format)?;
        let bootstrap_data = decode_secret_value(secret, encoded_data)?;

        if format != "cloud-config" {
            return Err(StepError::Failed(format!(
                "the bootstrap data of Machine {secret} has the format {format:?}; joinder only supports cloud-config"
            )));
        }
        Ok(bootstrap_data)
    }

    /// Creates or changes objects with `kubectl apply`.
    pub(super) async fn apply(&self, objects: &Value) -> Result<()> {
        let json = objects.to_string();
        self.node()
            .run_script(APPLY, &[&json, path::ADMIN_CONF], COMMAND_TIMEOUT)
            .await?;
        Ok(())
    }

    /// Applies objects that a manager's webhook has to admit. A fault may have killed or paused that manager, so this waits for it.
    pub(super) async fn apply_when_admitted(&self, objects: &Value, stop: &Stop) -> Result<()> {
        let wait_options = WaitOptions {
            limit: MANAGERS_READY_TIMEOUT,
            interval: WEBHOOK_RETRY_INTERVAL,
            stop: stop.soft.clone(),
        };
        sample_until(
            &wait_options,
            async || self.apply(objects).await,
            |result| !result.as_ref().is_err_and(is_webhook_unavailable),
        )
        .await
    }

    /// Deletes these Machines with one command, and does not wait until they are gone.
    pub(super) async fn delete_machines(&self, names: &[&str]) -> Result<()> {
        let args = [&["delete", "machines", "--wait=false"], names].concat();
        self.kubectl(&args).await?;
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

    /// The `spec.replicas` of the `KubeadmControlPlane`; `None` if that object does not exist or cannot be read.
    pub(super) async fn replicas(&self) -> Option<u8> {
        let control_planes = self.list(ObjectKind::KubeadmControlPlane).await.ok()?;
        let replicas = control_planes.first()?["spec"]["replicas"].as_u64()?;
        u8::try_from(replicas).ok()
    }

    /// Creates all missing Machines (Cluster API's objects for nodes) at once, as copies of an existing one, so that
    /// there are `replicas` in total.
    pub(super) async fn add_machines(&self, cluster_name: &str, replicas: u8) -> Result<()> {
        // Pause Cluster API, so that it does not act while only some of the Machines exist. The caller ends the pause
        // when it applies the Cluster object again.
        self.patch("cluster", cluster_name, &json!({"spec": {"paused": true}}))
            .await?;

        let control_planes = self.list(ObjectKind::KubeadmControlPlane).await?;
        let machines = self.list(ObjectKind::Machine).await?;
        // The `KubeadmControlPlane` creates the first Machine, and has the kubeadm configuration for the copies.
        let control_plane = control_planes.first().ok_or_else(no_machine_error)?;
        let original = machines.first().ok_or_else(no_machine_error)?;

        let first_new_number = machines.len() + 1;
        let new_names: Vec<String> = (first_new_number..=usize::from(replicas))
            .map(|number| format!("{cluster_name}-parallel-{number}"))
            .collect();
        self.apply(&copy_machine(control_plane, original, &new_names))
            .await
    }

    /// Fails, with the end of its log, if one of Cluster API's managers has ended.
    pub(super) async fn check_managers_run(&self) -> Result<()> {
        let mut args = vec![CLUSTER_API_HOME];
        args.extend(CLUSTER_API_MANAGERS.map(|manager| manager.name));

        self.node()
            .run_script(CHECK_MANAGERS, &args, COMMAND_TIMEOUT)
            .await?;
        Ok(())
    }

    /// The error with which the control plane manager has last failed to reconcile, if that is among the last lines of its log.
    pub(super) async fn last_reconcile_error(&self) -> Option<String> {
        let log = format!("{CLUSTER_API_HOME}/log/{CONTROL_PLANE_MANAGER}.log");
        let output = self
            .node()
            .run_script(LAST_RECONCILE_ERROR, &[&log], COMMAND_TIMEOUT)
            .await
            .ok()?;

        let error = output.trim();
        (!error.is_empty()).then(|| self.cluster.redactor().redact(error))
    }

    pub(super) async fn list(&self, kind: ObjectKind) -> Result<Vec<Value>, ListError> {
        let reply = self.cluster.get_from_api(&kind.api_path()).await?;
        let list: Value = serde_json::from_str(&reply)?;
        Ok(list["items"].as_array().cloned().unwrap_or_default())
    }

    /// Whether the API server confirms that no object of this kind exists. False if it does not answer.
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
        for manager in CLUSTER_API_MANAGERS.map(|manager| manager.name) {
            if let Err(error) = self.save_log(manager, &dir).await {
                context.events.warn(format!(
                    "the log of Cluster API's manager {manager} was not saved: {error}"
                ));
            }
        }
    }

    /// Copies one manager's log from the management node into `dir`, without secrets.
    async fn save_log(&self, manager: &str, dir: &Path) -> Result<(), SaveLogError> {
        let log = self
            .node()
            .read_file(&format!("{CLUSTER_API_HOME}/log/{manager}.log"))
            .await?;
        let redacted = self
            .cluster
            .redactor()
            .redact(&String::from_utf8_lossy(&log));

        write_atomic(
            &dir.join(format!("{manager}.log")),
            redacted.as_bytes(),
            0o644,
        )?;
        Ok(())
    }
}

/// Decodes a value of the Secret with the name `secret` from base64.
fn decode_secret_value(secret: &str, encoded: &str) -> Result<String> {
    let bytes = STANDARD
        .decode(encoded.trim())
        .map_err(|error| StepError::Failed(format!("the secret {secret}: {error}")))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

fn is_webhook_unavailable(error: &StepError) -> bool {
    error.to_string().contains("failed calling webhook")
}

fn no_machine_error() -> StepError {
    StepError::Failed("there is no Machine yet".into())
}

//! Runs a Machine's bootstrap data in its node, as cloud-init would.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;

use crate::step::{KubeadmContext, Result, StepError};
use joinder_agent::kubeadm_watch::KubeadmCommand;
use joinder_cluster::node::Node;
use joinder_cluster::{Cluster, NodeSetup};
use joinder_model::event::Operation;
use joinder_system::clock::Stamp;
use joinder_system::wait::{FOREVER, WaitOptions};

/// For a command that is not kubeadm.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(2);
const API_SERVER_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The templates that cloud-init would replace with the machine's name.
const NAME_TEMPLATES: [&str; 2] = [
    "{{ ds.meta_data.local_hostname }}",
    "{{ ds.meta_data.instance_id }}",
];
/// The shell command that does nothing.
const DO_NOTHING: &str = "true";
/// Writes a file: path, mode, and contents in base64.
const WRITE_FILE: &str =
    r#"mkdir -p "$(dirname "$1")" && printf %s "$3" | base64 -d >"$1" && chmod "$2" "$1""#;

/// The parts of a cloud-config that Cluster API writes.
#[derive(Debug, Deserialize)]
struct CloudConfig {
    #[serde(default)]
    write_files: Vec<CloudConfigFile>,
    #[serde(default)]
    runcmd: Vec<String>,
}

#[derive(Debug, Deserialize)]
struct CloudConfigFile {
    path: String,
    #[serde(default)]
    permissions: Option<String>,
    #[serde(default)]
    encoding: Option<String>,
    content: String,
}

/// Does in a node what cloud-init would do with a Machine's bootstrap data: writes its files, and runs its commands. Meanwhile it
/// adds the node to the load balancer as soon as its API server is ready, because kubeadm connects through the load balancer.
pub(super) async fn bootstrap(
    node: &Node,
    cluster: &Arc<Cluster>,
    kubeadm: KubeadmContext,
    bootstrap_data: &str,
) -> Result<()> {
    let config = parse_cloud_config(bootstrap_data, &node.name)?;
    for file in &config.write_files {
        write_file(node, file).await?;
    }

    let stop_waiting = kubeadm.runner.stop.child().soft;
    let run_all_commands = async {
        let result = run_commands(node, cluster, &kubeadm, &config.runcmd).await;
        if result.is_err() {
            // The API server will never be ready, so end the wait for it.
            stop_waiting.cancel();
        }
        result
    };
    let wait_options = WaitOptions {
        limit: FOREVER,
        interval: API_SERVER_POLL_INTERVAL,
        stop: stop_waiting.clone(),
    };
    let add_to_load_balancer = cluster.add_backend_when_ready(node, &wait_options);

    let (commands_result, load_balancer_result) =
        tokio::join!(run_all_commands, add_to_load_balancer);
    commands_result?;
    load_balancer_result?;
    Ok(())
}

/// Parses a cloud-config, after filling in the templates that stand for the machine's name.
fn parse_cloud_config(data: &str, node_name: &str) -> Result<CloudConfig> {
    let mut text = data.to_owned();
    for template in NAME_TEMPLATES {
        text = text.replace(template, node_name);
    }

    serde_saphyr::from_str(&text).map_err(|error| StepError::failed("invalid cloud-config", error))
}

/// Writes one of a cloud-config's `write_files` into the node. Only plain contents are supported.
async fn write_file(node: &Node, file: &CloudConfigFile) -> Result<()> {
    if let Some(encoding) = &file.encoding {
        return Err(StepError::Failed(format!(
            "{}: the encoding {encoding:?} is not supported",
            file.path
        )));
    }

    let mode = file.permissions.as_deref().unwrap_or("0644");
    // The contents travel as an argument of the script, which decodes them again.
    let base64_contents = STANDARD.encode(&file.content);
    node.run_script(
        WRITE_FILE,
        &[&file.path, mode, &base64_contents],
        COMMAND_TIMEOUT,
    )
    .await?;
    Ok(())
}

/// Runs the `runcmd` lines of a cloud-config in order. `kubeadm init` and `kubeadm join` go through joinder's runner for kubeadm,
/// so that their output becomes events. Each other line is run by a shell.
async fn run_commands(
    node: &Node,
    cluster: &Cluster,
    kubeadm: &KubeadmContext,
    commands: &[String],
) -> Result<()> {
    for command in commands {
        if let Some(call) = KubeadmCall::parse(command) {
            call.run(node, cluster, kubeadm).await?;
        } else {
            node.run_script(command, &[], COMMAND_TIMEOUT).await?;
        }
    }
    Ok(())
}

/// A line of the form `kubeadm SUBCOMMAND ARGS && ON_SUCCESS`.
struct KubeadmCall<'a> {
    subcommand: &'a str,
    operation: Operation,
    args: Vec<&'a str>,
    on_success: &'a str,
}

impl<'a> KubeadmCall<'a> {
    /// Parses a line such as `kubeadm join --config FILE && echo success`. Returns `None` for any command but
    /// `kubeadm init` and `kubeadm join`.
    fn parse(command: &'a str) -> Option<Self> {
        let (subcommand, rest) = command.strip_prefix("kubeadm ")?.split_once(' ')?;
        let operation = match subcommand {
            "init" => Operation::Init,
            "join" => Operation::Join,
            _ => return None,
        };

        let (args, on_success) = rest.split_once("&&").unwrap_or((rest, DO_NOTHING));
        Some(Self {
            subcommand,
            operation,
            args: args.split_whitespace().collect(),
            on_success,
        })
    }

    fn to_setup(&self, began: Stamp) -> NodeSetup {
        let argv = [&["kubeadm", self.subcommand], self.args.as_slice()].concat();
        let command = KubeadmCommand {
            argv: argv.into_iter().map(str::to_owned).collect(),
            dir: "/".into(),
        };
        let config = command.args().flag("config").unwrap_or_default().to_owned();
        NodeSetup {
            operation: self.operation,
            began,
            config,
            command: Some(command),
        }
    }

    /// Runs kubeadm in the node, inspects the node, and then runs the shell command that followed its `&&`.
    async fn run(self, node: &Node, cluster: &Cluster, kubeadm: &KubeadmContext) -> Result<()> {
        let began = Stamp::now();
        kubeadm
            .runner
            .run_without_config(node, self.subcommand, &self.args)
            .await?;
        kubeadm
            .finish_setup(cluster, node, &self.to_setup(began))
            .await?;

        node.run_script(self.on_success, &[], COMMAND_TIMEOUT)
            .await?;
        Ok(())
    }
}

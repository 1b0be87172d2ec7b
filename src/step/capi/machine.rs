//! Runs a Machine's bootstrap data in its node, as cloud-init would.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;

use crate::cluster::Cluster;
use crate::cluster::node::{Node, NodeError};
use crate::event::Work;
use crate::kubeadm::Kubeadm;
use crate::step::{Result, StepError};
use crate::sys::clock::Stamp;
use crate::sys::wait::{FOREVER, Patience};

/// Time limit of a command that is not kubeadm.
const COMMAND: Duration = Duration::from_mins(2);
/// Writes a file: path, mode, and contents in base64.
const WRITE: &str =
    r#"mkdir -p "$(dirname "$1")" && printf %s "$3" | base64 -d >"$1" && chmod "$2" "$1""#;

/// The parts of a cloud-config that Cluster API writes.
#[derive(Debug, Deserialize)]
struct CloudConfig {
    #[serde(default)]
    write_files: Vec<File>,
    #[serde(default)]
    runcmd: Vec<String>,
}

#[derive(Debug, Deserialize)]
struct File {
    path: String,
    #[serde(default)]
    permissions: Option<String>,
    #[serde(default)]
    encoding: Option<String>,
    content: String,
}

/// Writes the files and runs the commands. The node gets connections from the load balancer as soon as its API server is ready.
pub(super) async fn bootstrap(
    node: &Node,
    cluster: &Arc<Cluster>,
    kubeadm: Kubeadm,
    data: &str,
) -> Result<()> {
    let name = [
        "{{ ds.meta_data.local_hostname }}",
        "{{ ds.meta_data.instance_id }}",
    ];
    let data = name.iter().fold(data.to_owned(), |data, template| {
        data.replace(template, &node.name)
    });
    let config: CloudConfig = serde_saphyr::from_str(&data)
        .map_err(|e| StepError::Failed(format!("invalid cloud-config: {e}")))?;
    for file in &config.write_files {
        if let Some(encoding) = &file.encoding {
            return Err(StepError::Failed(format!(
                "{}: the encoding {encoding:?} is not supported",
                file.path
            )));
        }
        let mode = file.permissions.as_deref().unwrap_or("0644");
        node.script(
            WRITE,
            &[&file.path, mode, &STANDARD.encode(&file.content)],
            COMMAND,
        )
        .await
        .map_err(NodeError::from)?;
    }
    let part = kubeadm.stop.part();
    let run = async {
        run(node, &kubeadm, &config.runcmd)
            .await
            .inspect_err(|_| part.soft.cancel())
    };
    let patience = Patience {
        limit: FOREVER,
        every: Duration::from_millis(200),
        stop: part.soft.clone(),
    };
    let (ran, admitted) = tokio::join!(run, cluster.admit(node, &patience));
    ran?;
    Ok(admitted?)
}

async fn run(node: &Node, kubeadm: &Kubeadm, commands: &[String]) -> Result<()> {
    for command in commands {
        let mut rest = command.as_str();
        for (verb, work) in [("init", Work::Init), ("join", Work::Join)] {
            let Some(args) = command.strip_prefix(&format!("kubeadm {verb} ")) else {
                continue;
            };
            let (args, after) = args.split_once("&&").unwrap_or((args, "true"));
            let began = Stamp::now();
            kubeadm
                .plain(node, verb, &args.split_whitespace().collect::<Vec<_>>())
                .await?;
            kubeadm.events.worked(work, &node.name, began);
            rest = after;
        }
        node.script(rest, &[], COMMAND)
            .await
            .map_err(NodeError::from)?;
    }
    Ok(())
}

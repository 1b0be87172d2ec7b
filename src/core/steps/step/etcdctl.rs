//! Runs etcd's own programs in nodes.

use std::time::Duration;

use super::{Result, StepError};
use joinder_cluster::agent_client::AgentError;
use joinder_cluster::node::{Node, Role};
use joinder_model::event::upstream::timeout::reports_timeout;

const COMMAND_TIMEOUT: Duration = Duration::from_secs(20);

const FIND_AND_RUN_ETCDCTL: &str = include_str!("shell/find_and_run_etcdctl.sh");

/// Runs etcdctl in a node against the node's own member, and returns its output.
pub(super) async fn run_etcdctl(node: &Node, args: &[&str]) -> Result<String> {
    // kubeadm's configuration may have moved etcd's address and certificates; the node's layout says where they are.
    let access = node.etcd_access().with_layout(&node.layout().await?);
    let endpoint = format!("https://{}", access.address);
    // `etcd_access` always names a certificate.
    let cert = access.cert.unwrap_or_default();

    let mut all_args = args.to_vec();
    all_args.extend(["--endpoints", &endpoint]);
    all_args.extend(["--cacert", &access.ca]);
    all_args.extend(["--cert", &cert]);
    all_args.extend(["--key", &access.key]);

    find_and_run_etcdctl(node, &all_args)
        .await
        .map_err(|error| {
            let command = format!("etcdctl {} on {}", args.join(" "), node.name);
            StepError::during(command, classify_error(error))
        })
}

pub(super) fn classify_error(error: AgentError) -> StepError {
    let AgentError::Refused { .. } = error else {
        return error.into();
    };

    let reason = extract_error(&error.to_string()).to_owned();
    if reports_timeout(&reason) {
        StepError::TimedOut(reason)
    } else {
        StepError::Failed(reason)
    }
}

/// Runs etcdctl in a node, and returns its output. A node with only etcd has that program itself. On other nodes, a
/// script also looks for it in etcd's container.
async fn find_and_run_etcdctl(node: &Node, args: &[&str]) -> Result<String, AgentError> {
    match node.role {
        Role::Etcd => {
            let argv = [&["etcdctl"], args].concat();
            // Errors get no prefix, because the caller looks for etcdctl's own line that begins with `Error: `.
            let error_prefix = "";
            node.run_with_error_prefix(&argv, error_prefix, COMMAND_TIMEOUT)
                .await
        }
        Role::ControlPlane | Role::Worker | Role::EtcdHost => {
            node.run_script(FIND_AND_RUN_ETCDCTL, args, COMMAND_TIMEOUT)
                .await
        }
    }
}

/// Picks the text after `Error: ` out of the output of etcdctl or etcdutl, which also contains log lines. Returns the whole
/// output if there is no such line.
pub(super) fn extract_error(output: &str) -> &str {
    output
        .lines()
        .find_map(|line| line.strip_prefix("Error: "))
        .unwrap_or(output)
}

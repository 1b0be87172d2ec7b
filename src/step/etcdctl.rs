//! Runs etcd's own programs in nodes.

use std::time::Duration;

use super::{Result, StepError};
use crate::cluster::node::{Node, Role, path};

/// Time limit of one command.
const LIMIT: Duration = Duration::from_secs(20);

/// In kind's images, only etcd's own container has the program.
const ETCDCTL: &str = r#"if command -v etcdctl >/dev/null; then exec etcdctl "$@" 2>&1; fi
exec crictl exec "$(crictl ps --name '^etcd$' -q)" etcdctl "$@" 2>&1"#;

/// Runs etcdctl in a node, for its own member; returns the output.
pub(super) async fn etcdctl(node: &Node, args: &[&str]) -> Result<String> {
    let etcd = node.etcd();
    let (endpoint, cert) = (
        format!("https://{}", path::ETCD),
        etcd.cert.unwrap_or_default(),
    );
    let flags = [
        "--endpoints",
        &endpoint,
        "--cacert",
        &etcd.ca,
        "--cert",
        &cert,
        "--key",
        &etcd.key,
    ];
    let all: Vec<&str> = args.iter().copied().chain(flags).collect();
    let said = match node.role {
        Role::Etcd => {
            node.said(&[&["etcdctl"], &all[..]].concat(), "", LIMIT)
                .await
        }
        Role::ControlPlane | Role::Worker => node.script(ETCDCTL, &all, LIMIT).await,
    };
    said.map_err(|error| {
        let text = error.to_string();
        StepError::Failed(format!(
            "etcdctl {} on {}: {}",
            args.join(" "),
            node.name,
            error_in(&text)
        ))
    })
}

/// The error in the output of one of etcd's programs, which also contains log lines.
pub(super) fn error_in(output: &str) -> &str {
    output
        .lines()
        .find_map(|line| line.strip_prefix("Error: "))
        .unwrap_or(output)
}

//! SSH into the nodes, with a key that only exists while the installer runs.
//!
//! No port is published, and the key is only accepted from the cluster's own network, where the engine's machine has an address.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use futures_util::future::try_join_all;

use crate::step::Result;
use joinder_cluster::Cluster;
use joinder_cluster::node::Node;
use joinder_system::file::write_atomic;

/// Has sudo without a password. root accepts the same key.
pub(super) const SSH_USER: &str = "joinder";
const SCRIPT_TIMEOUT: Duration = Duration::from_mins(1);

pub(super) struct SshAccess {
    private_key: String,
    hosts: Vec<SshHost>,
}

struct SshHost {
    name: String,
    address: String,
    public_key: String,
}

pub(super) struct SshFiles {
    pub(super) key: PathBuf,
    pub(super) config: PathBuf,
}

impl SshAccess {
    /// Starts the server in each of these nodes.
    pub(super) async fn open(cluster: &Cluster, nodes: &[&Node]) -> Result<Self> {
        let script = include_str!("create_ssh_key.sh");
        let keys = cluster
            .first_node()
            .run_script(script, &[], SCRIPT_TIMEOUT)
            .await?;
        let (public_key, private_key) = keys.split_once('\n').unwrap_or_default();

        let subnet = cluster.network.subnet;
        let authorized_key = format!(
            "from=\"{},{}\" {public_key}",
            subnet.ipv4_range(),
            subnet.ipv6_range()
        );
        Ok(Self {
            private_key: format!("{}\n", private_key.trim_end()),
            hosts: try_join_all(nodes.iter().map(|node| start_server(node, &authorized_key)))
                .await?,
        })
    }

    pub(super) fn write_files(&self, directory: &Path) -> io::Result<SshFiles> {
        let files = SshFiles {
            key: directory.join("id_ed25519"),
            config: directory.join("ssh_config"),
        };
        let known_hosts_path = directory.join("known_hosts");

        let mut config = String::new();
        let mut known_hosts = String::new();
        for SshHost {
            name,
            address,
            public_key,
        } in &self.hosts
        {
            let _ = writeln!(known_hosts, "{address} {public_key}");
            config += &include_str!("ssh_host.conf")
                .replace("@NAME@", name)
                .replace("@ADDRESS@", address)
                .replace("@USER@", SSH_USER)
                .replace("@KEY@", &files.key.to_string_lossy())
                .replace("@KNOWN_HOSTS@", &known_hosts_path.to_string_lossy());
        }
        // `ssh -F` reads no other file, and an installer may need them for git.
        config += "Host *\n  Include ~/.ssh/config /etc/ssh/ssh_config\n";

        write_atomic(&files.key, self.private_key.as_bytes(), 0o600)?;
        fs::write(known_hosts_path, known_hosts)?;
        fs::write(&files.config, config)?;
        Ok(files)
    }
}

async fn start_server(node: &Node, authorized_key: &str) -> Result<SshHost> {
    let output = node
        .run_script(
            include_str!("start_sshd.sh"),
            &[authorized_key],
            SCRIPT_TIMEOUT,
        )
        .await?;
    Ok(SshHost {
        name: node.name.clone(),
        address: node.address.to_string(),
        public_key: output.trim().to_owned(),
    })
}

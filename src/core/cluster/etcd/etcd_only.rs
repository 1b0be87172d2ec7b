//! Nodes that run etcd alone: their certificates, and the command line of their etcd.
//!
//! etcd without Kubernetes is a node with another role. The same sampler, clients and expectations work on it. Each added
//! member gets a new data folder, so nothing has to be deleted.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use jiff::Timestamp;

use crate::layout::addresses::url_host;
use crate::layout::topology::EtcdOnlyOptions;
use crate::node::{NodeFile, path};
use crate::running_cluster::{EtcdStart, InitialClusterState};
use joinder_agent::pki::{Authority, CertificateSpec, KeyUsage, PkiError};

/// As long as the CA's own certificate, less a margin for clocks that differ.
const CERTIFICATE_VALIDITY: Duration = Duration::from_hours(24 * 364);

/// What the names of etcd's TLS flags begin with, for connections from clients and for those between members.
const CLIENT_FLAG_PREFIX: &str = "";
const PEER_FLAG_PREFIX: &str = "peer-";

/// Makes a CA for the members and clients of one cluster.
pub(crate) fn create_authority(cluster_name: &str) -> Result<Authority, PkiError> {
    Authority::generate(&format!("joinder {cluster_name}"))
}

/// The certificates and keys of one node: for its member, and for joinder as a client.
pub(crate) fn issue_certificates(
    authority: &Authority,
    node: &str,
    address: IpAddr,
) -> Result<Vec<NodeFile>, PkiError> {
    let expiry = Timestamp::now() + CERTIFICATE_VALIDITY;
    let server = authority.issue(&CertificateSpec {
        dns_names: vec![node.to_owned(), "localhost".to_owned()],
        addresses: vec![address, Ipv4Addr::LOCALHOST.into()],
        not_after: expiry,
        ..CertificateSpec::new(node, KeyUsage::ServerAndClient)
    })?;
    let client = authority.issue(&CertificateSpec {
        not_after: expiry,
        ..CertificateSpec::new("joinder", KeyUsage::Client)
    })?;

    Ok(vec![
        NodeFile::new(path::ETCD_ONLY_CLIENT.ca, 0o644, authority.cert()),
        NodeFile::new(path::ETCD_ONLY_CLIENT.cert, 0o644, client.cert),
        NodeFile::new(path::ETCD_ONLY_CLIENT.key, 0o600, client.key),
        NodeFile::new(path::ETCD_ONLY_SERVER.cert, 0o644, server.cert),
        NodeFile::new(path::ETCD_ONLY_SERVER.key, 0o600, server.key),
    ])
}

/// The peer URL of the member on the node with this address.
pub fn peer_url(address: IpAddr) -> String {
    format!("https://{}:{}", url_host(address), path::ETCD_PEER_PORT)
}

impl EtcdOnlyOptions {
    /// The command line that starts etcd on the node with this name and address, in a cluster without Kubernetes.
    pub fn command_line(&self, name: &str, address: IpAddr, start: &EtcdStart) -> Vec<String> {
        let client_url = format!("https://{}:{}", url_host(address), path::ETCD_CLIENT_PORT);
        let peer_url = peer_url(address);
        let cluster_state = match start.cluster_state {
            InitialClusterState::New => "new",
            InitialClusterState::Existing => "existing",
        };

        // each time that the node becomes a member it gets a new data folder, so that old data cannot interfere
        let data_dir = format!("{}/{}", path::ETCD_DATA, start.earlier_memberships + 1);

        let mut argv = vec![
            path::ETCD_PROGRAM.to_owned(),
            format!("--name={name}"),
            format!("--data-dir={data_dir}"),
            // etcd 3.4 does not log JSON by default
            "--logger=zap".into(),
            format!(
                "--listen-client-urls=https://{},{client_url}",
                path::ETCD_ADDRESS
            ),
            format!("--advertise-client-urls={client_url}"),
            format!("--listen-peer-urls={peer_url}"),
            format!("--initial-advertise-peer-urls={peer_url}"),
            format!(
                "--listen-metrics-urls=http://{}",
                path::ETCD_METRICS_ADDRESS
            ),
            format!("--initial-cluster={}", start.initial_cluster.join(",")),
            format!("--initial-cluster-state={cluster_state}"),
        ];
        argv.extend(tls_flags(CLIENT_FLAG_PREFIX));
        argv.extend(tls_flags(PEER_FLAG_PREFIX));

        // the workflow's flags come last, because etcd uses the last value of a repeated flag
        for (flag, value) in &self.args {
            argv.push(format!("--{flag}={value}"));
        }
        argv
    }
}

/// etcd's flags for mutual TLS. `prefix` is empty for connections from clients, and `peer-` for those between members.
fn tls_flags(prefix: &str) -> [String; 4] {
    let files = path::ETCD_ONLY_SERVER;
    [
        format!("--{prefix}cert-file={}", files.cert),
        format!("--{prefix}key-file={}", files.key),
        format!("--{prefix}trusted-ca-file={}", files.ca),
        format!("--{prefix}client-cert-auth=true"),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_users_flags_come_last_and_each_membership_has_its_own_folder() {
        let etcd = EtcdOnlyOptions {
            members: 1,
            args: vec![("snapshot-count".into(), "100".into())],
            ..EtcdOnlyOptions::default()
        };
        let start = EtcdStart {
            initial_cluster: vec!["a=https://10.213.0.11:2380".into()],
            cluster_state: InitialClusterState::New,
            earlier_memberships: 1,
        };

        let argv = etcd.command_line("a", [10, 213, 0, 11].into(), &start);

        assert_eq!(
            argv.last().map(String::as_str),
            Some("--snapshot-count=100")
        );
        for flag in [
            "--data-dir=/var/lib/etcd/2",
            "--initial-cluster=a=https://10.213.0.11:2380",
            "--initial-cluster-state=new",
            "--listen-client-urls=https://127.0.0.1:2379,https://10.213.0.11:2379",
            "--listen-metrics-urls=http://127.0.0.1:2381",
            "--peer-client-cert-auth=true",
            "--peer-key-file=/etc/etcd/pki/server.key",
            "--trusted-ca-file=/etc/etcd/pki/ca.crt",
        ] {
            assert!(argv.iter().any(|arg| arg == flag), "{flag} in {argv:?}");
        }
    }

    #[test]
    fn each_node_has_certificates_of_one_authority() {
        let authority = create_authority("x").expect("made");

        let files =
            issue_certificates(&authority, "x-etcd-1", [10, 213, 0, 11].into()).expect("signed");

        let names: Vec<(&str, u32)> = files
            .iter()
            .map(|file| (file.path.rsplit('/').next().unwrap_or_default(), file.mode))
            .collect();
        assert_eq!(
            names,
            [
                ("ca.crt", 0o644),
                ("client.crt", 0o644),
                ("client.key", 0o600),
                ("server.crt", 0o644),
                ("server.key", 0o600)
            ]
        );
    }
}

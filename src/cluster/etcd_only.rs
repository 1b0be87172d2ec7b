//! Nodes that run etcd alone: their certificates, and the command line of their etcd.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use jiff::Timestamp;

use super::running::Start;
use super::topology::EtcdAlone;
use crate::agent::pki::{Authority, Leaf, PkiError, Usage};
use crate::cluster::node::{NodeFile, path};

/// As long as the CA's own certificate, less a margin for clocks that differ.
const VALID: Duration = Duration::from_hours(24 * 364);

/// Makes a CA for the members and clients of one cluster.
pub(super) fn authority(cluster: &str) -> Result<Authority, PkiError> {
    Authority::make(&format!("joinder {cluster}")).map(|(authority, _)| authority)
}

/// The certificates of one node.
pub(super) fn files(
    authority: &Authority,
    node: &str,
    address: Ipv4Addr,
) -> Result<Vec<NodeFile>, PkiError> {
    let until = Timestamp::now() + VALID;
    let addresses = [address, Ipv4Addr::LOCALHOST].map(IpAddr::from).into();
    let dns = vec![node.to_owned(), "localhost".to_owned()];
    let server = authority.issue(&Leaf {
        dns,
        addresses,
        until,
        ..Leaf::new(node, Usage::Both)
    })?;
    let client = authority.issue(&Leaf {
        until,
        ..Leaf::new("joinder", Usage::Client)
    })?;
    let [ca_at, client_at, client_key_at] = path::ETCD_CLIENT;
    let [server_at, server_key_at] = path::ETCD_SERVER;
    let all = [
        (ca_at, 0o644, authority.cert()),
        (client_at, 0o644, &client.cert),
        (client_key_at, 0o600, &client.key),
        (server_at, 0o644, &server.cert),
        (server_key_at, 0o600, &server.key),
    ];
    Ok(all
        .map(|(path, mode, text)| (path.to_owned(), mode, text.as_bytes().to_vec()))
        .into())
}

/// The peer URL of the member on the node with this address.
pub fn peer_url(address: Ipv4Addr) -> String {
    format!("https://{address}:{}", path::PEER_PORT)
}

impl EtcdAlone {
    /// The command line of the etcd of the node with this name and address.
    pub fn argv(&self, name: &str, address: Ipv4Addr, start: &Start) -> Vec<String> {
        let ([ca, ..], [cert, key]) = (path::ETCD_CLIENT, path::ETCD_SERVER);
        let (client, peer) = (
            format!("https://{address}:{}", path::CLIENT_PORT),
            peer_url(address),
        );
        let mut argv = vec![
            path::ETCD_PROGRAM.to_owned(),
            format!("--name={name}"),
            format!("--data-dir={}/{}", path::ETCD_DATA, start.before + 1),
            // the default of 3.4 is a log that is not JSON
            "--logger=zap".into(),
            format!("--listen-client-urls=https://{},{client}", path::ETCD),
            format!("--advertise-client-urls={client}"),
            format!("--listen-peer-urls={peer}"),
            format!("--initial-advertise-peer-urls={peer}"),
            format!("--listen-metrics-urls=http://{}", path::ETCD_METRICS),
            format!("--initial-cluster={}", start.cluster.join(",")),
            format!(
                "--initial-cluster-state={}",
                if start.founds { "new" } else { "existing" }
            ),
        ];
        for of in ["", "peer-"] {
            let files = [
                ("cert-file", cert),
                ("key-file", key),
                ("trusted-ca-file", ca),
                ("client-cert-auth", "true"),
            ];
            argv.extend(files.map(|(name, value)| format!("--{of}{name}={value}")));
        }
        // if a flag is given twice, the last one counts
        argv.extend(
            self.args
                .iter()
                .map(|(name, value)| format!("--{name}={value}")),
        );
        argv
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_users_flags_come_last_and_each_membership_has_its_own_folder() {
        let alone = EtcdAlone {
            members: 1,
            args: vec![("snapshot-count".into(), "100".into())],
            ..EtcdAlone::default()
        };
        let start = Start {
            cluster: vec!["a=https://10.213.0.11:2380".into()],
            founds: true,
            before: 1,
        };
        let argv = alone.argv("a", Ipv4Addr::new(10, 213, 0, 11), &start);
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
        let authority = authority("x").expect("made");
        let files = files(&authority, "x-etcd-1", Ipv4Addr::new(10, 213, 0, 11)).expect("signed");
        let names: Vec<(&str, u32)> = files
            .iter()
            .map(|(path, mode, _)| (path.rsplit('/').next().unwrap_or_default(), *mode))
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

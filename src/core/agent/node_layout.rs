//! Where kubeadm has put things on a control plane: certificates, etcd's data, and the addresses that the servers listen on.
//!
//! A configuration can move each of them, so they are read from the manifests. What no manifest says has kubeadm's default.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use joinder_model::event::inspection::MANIFESTS_DIR;
use joinder_model::event::parse_address;

pub const API_SERVER_MANIFEST_NAME: &str = "kube-apiserver.yaml";
pub const ETCD_MANIFEST_NAME: &str = "etcd.yaml";

const DEFAULT_PKI_DIR: &str = "/etc/kubernetes/pki";
const DEFAULT_ETCD_DATA_DIR: &str = "/var/lib/etcd";
const DEFAULT_API_PORT: u16 = 6443;
const DEFAULT_METRICS_PORT: u16 = 2381;
const LOCALHOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// The manifests of a node's API server and etcd. Each is empty until kubeadm has written it.
#[derive(Clone, Debug, Default)]
pub struct NodeLayout {
    pub api_server_manifest: String,
    pub etcd_manifest: String,
}

impl NodeLayout {
    /// Reads the manifests of the node on which this process runs. Code that runs on the host uses `Node::layout`
    /// instead.
    pub(super) fn of_this_node() -> Self {
        Self {
            api_server_manifest: read_manifest(API_SERVER_MANIFEST_NAME),
            etcd_manifest: read_manifest(ETCD_MANIFEST_NAME),
        }
    }

    /// Returns the folder with the node's certificates, which kubeadm calls `certificatesDir`.
    ///
    /// It is derived from the path of a private key in etcd's manifest, or else in the API server's. One of the two can
    /// be missing, as it is while etcd is restored from a backup.
    pub fn pki_dir(&self) -> &str {
        if let Some(key) = find_flag(&self.etcd_manifest, "peer-key-file")
            && let Some(dir) = key.strip_suffix("/etcd/peer.key")
        {
            return dir;
        }
        if let Some(key) = find_flag(&self.api_server_manifest, "kubelet-client-key")
            && let Some(dir) = key.strip_suffix("/apiserver-kubelet-client.key")
        {
            return dir;
        }
        DEFAULT_PKI_DIR
    }

    /// Translates a path in kubeadm's default configuration into the actual path on this node. Only paths in the
    /// certificate folder can differ.
    pub fn actual_path(&self, default_path: &str) -> String {
        match default_path.strip_prefix(DEFAULT_PKI_DIR) {
            Some(rest) => format!("{}{rest}", self.pki_dir()),
            None => default_path.to_owned(),
        }
    }

    pub(crate) fn names_file(&self, default_path: &str) -> bool {
        let path = self.actual_path(default_path);
        self.api_server_manifest.contains(&path) || self.etcd_manifest.contains(&path)
    }

    pub(crate) fn uses_external_etcd(&self) -> bool {
        let servers = find_flag(&self.api_server_manifest, "etcd-servers");
        servers
            .is_some_and(|urls| !["https://127.0.0.1:2379", "https://[::1]:2379"].contains(&urls))
    }

    pub fn etcd_data_dir(&self) -> &str {
        find_flag(&self.etcd_manifest, "data-dir").unwrap_or(DEFAULT_ETCD_DATA_DIR)
    }

    pub fn etcd_member_name(&self) -> Option<&str> {
        find_flag(&self.etcd_manifest, "name")
    }

    /// Returns the URL at which other members reach this node's member, or `None` if etcd has no manifest.
    pub fn etcd_peer_url(&self) -> Option<&str> {
        let urls = find_flag(&self.etcd_manifest, "initial-advertise-peer-urls")?;
        urls.split(',').next()
    }

    /// Returns the address that the API server and etcd advertise, or `None` if the API server has no manifest.
    pub(super) fn advertised_address(&self) -> Option<IpAddr> {
        find_flag(&self.api_server_manifest, "advertise-address")?
            .parse()
            .ok()
    }

    pub fn api_port(&self) -> u16 {
        find_flag(&self.api_server_manifest, "secure-port")
            .and_then(|port| port.parse().ok())
            .unwrap_or(DEFAULT_API_PORT)
    }

    /// Returns the address at which a client on this node reaches the node's API server.
    pub(super) fn api_server_address(&self) -> SocketAddr {
        let ip = self.local_api_server_ip().unwrap_or(LOCALHOST);
        SocketAddr::new(ip, self.api_port())
    }

    fn local_api_server_ip(&self) -> Option<IpAddr> {
        let bind_address = find_flag(&self.api_server_manifest, "bind-address")?;
        self.as_local_address(bind_address.parse().ok()?)
    }

    /// Returns the address at which a client on this node reaches the node's etcd member, or `None` if etcd has no
    /// manifest.
    pub(crate) fn local_etcd_address(&self) -> Option<SocketAddr> {
        self.find_etcd_listener("listen-client-urls", "https://")
    }

    /// Returns the address at which etcd serves its metrics. It answers there even while it serves no clients.
    pub(super) fn etcd_metrics_address(&self) -> SocketAddr {
        self.find_etcd_listener("listen-metrics-urls", "http://")
            .unwrap_or(SocketAddr::new(LOCALHOST, DEFAULT_METRICS_PORT))
    }

    /// Returns an address at which this node can reach its etcd, chosen from the URLs in etcd's `flag` that have this
    /// `scheme`. A loopback address is preferred, because no fault disturbs it.
    fn find_etcd_listener(&self, flag: &str, scheme: &str) -> Option<SocketAddr> {
        let urls = find_flag(&self.etcd_manifest, flag)?;
        let listeners: Vec<SocketAddr> = urls
            .split(',')
            .filter_map(|url| url.strip_prefix(scheme))
            .filter_map(|host_and_port| self.parse_local_listener(host_and_port))
            .collect();

        let loopback = listeners
            .iter()
            .find(|listener| listener.ip().is_loopback());
        loopback.or(listeners.first()).copied()
    }

    /// Converts the `HOST:PORT` on which a server listens into the address at which this node reaches that server.
    /// Returns `None` if the text is invalid, or if the host is another node.
    fn parse_local_listener(&self, host_and_port: &str) -> Option<SocketAddr> {
        let (host, port) = host_and_port.trim_end_matches('/').rsplit_once(':')?;
        let address = match host {
            "localhost" => LOCALHOST,
            _ => self.as_local_address(parse_address(host_and_port)?)?,
        };
        Some(SocketAddr::new(address, port.parse().ok()?))
    }

    /// Returns the address at which this node reaches a server that is told to listen on `address`.
    ///
    /// Returns `None` if `address` belongs to another node, which can happen with a setting for the whole cluster. A
    /// request to that address would be answered by the wrong server.
    fn as_local_address(&self, address: IpAddr) -> Option<IpAddr> {
        if address.is_unspecified() {
            return Some(LOCALHOST);
        }

        let is_own = self.advertised_address() == Some(address);
        (address.is_loopback() || is_own).then_some(address)
    }
}

/// Reads the static pod manifest with this file name. Returns an empty string if it cannot be read.
fn read_manifest(name: &str) -> String {
    fs::read_to_string(format!("{MANIFESTS_DIR}/{name}")).unwrap_or_default()
}

/// Returns the value of the flag `--name=value` in a static pod manifest. If the flag is repeated, the last value
/// counts.
///
/// A last line without a newline is ignored, because kubeadm may still be writing it.
pub(super) fn find_flag<'a>(manifest: &'a str, name: &str) -> Option<&'a str> {
    let (complete_lines, _unfinished_line) = manifest.rsplit_once('\n')?;
    complete_lines
        .lines()
        .rev()
        .find_map(|line| flag_value_in_line(line, name))
}

/// Returns the value if this line of a manifest is `- --name=value`. The argument may be in quotes.
fn flag_value_in_line<'a>(line: &'a str, name: &str) -> Option<&'a str> {
    let argument = line.trim().strip_prefix("- ")?.trim_matches(['\'', '"']);
    let (flag, value) = argument.strip_prefix("--")?.split_once('=')?;
    (flag == name).then_some(value)
}

pub(crate) fn host_name() -> String {
    let name = fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    name.trim().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manifest(flags: &[&str]) -> String {
        flags
            .iter()
            .fold(String::new(), |text, flag| text + "    - " + flag + "\n")
    }

    fn layout(api_server: &[&str], etcd: &[&str]) -> NodeLayout {
        NodeLayout {
            api_server_manifest: manifest(api_server),
            etcd_manifest: manifest(etcd),
        }
    }

    #[test]
    fn without_manifests_everything_has_kubeadms_default() {
        let layout = NodeLayout::default();

        assert_eq!(layout.pki_dir(), "/etc/kubernetes/pki");
        assert_eq!(layout.etcd_data_dir(), "/var/lib/etcd");
        assert_eq!(layout.api_server_address().to_string(), "127.0.0.1:6443");
        assert_eq!(layout.etcd_metrics_address().to_string(), "127.0.0.1:2381");
        assert_eq!(layout.local_etcd_address(), None);
    }

    #[test]
    fn folders_and_ports_are_those_of_the_manifests() {
        let layout = layout(
            &[
                "--kubelet-client-key=/etc/ssl/cluster/apiserver-kubelet-client.key",
                "--secure-port=8443",
                "'--bind-address=::'",
            ],
            &[
                "--data-dir=/var/data/etcd",
                "--listen-metrics-urls=http://127.0.0.1:2381",
                "--listen-metrics-urls=http://0.0.0.0:2391",
            ],
        );

        assert_eq!(
            layout.actual_path("/etc/kubernetes/pki/etcd/ca.crt"),
            "/etc/ssl/cluster/etcd/ca.crt"
        );
        assert_eq!(
            layout.actual_path("/etc/etcd/pki/ca.crt"),
            "/etc/etcd/pki/ca.crt"
        );
        assert_eq!(layout.etcd_data_dir(), "/var/data/etcd");
        assert_eq!(layout.api_server_address().to_string(), "127.0.0.1:8443");
        assert_eq!(layout.etcd_metrics_address().to_string(), "127.0.0.1:2391");
    }

    #[test]
    fn certificates_are_found_while_the_api_server_has_no_manifest() {
        let layout = layout(&[], &["--peer-key-file=/etc/ssl/cluster/etcd/peer.key"]);

        assert_eq!(layout.pki_dir(), "/etc/ssl/cluster");
    }

    #[test]
    fn etcd_is_never_asked_at_the_address_of_another_node() {
        for (urls, expected) in [
            (
                "https://10.0.0.2:2379,https://[::1]:2379",
                Some("[::1]:2379"),
            ),
            (
                "https://10.0.0.1:2379,https://10.0.0.2:12379",
                Some("10.0.0.2:12379"),
            ),
            ("https://10.0.0.1:2379", None),
        ] {
            let flag = format!("--listen-client-urls={urls}");
            let address = layout(&["--advertise-address=10.0.0.2"], &[&flag]).local_etcd_address();

            assert_eq!(
                address.map(|address| address.to_string()).as_deref(),
                expected
            );
        }
    }
}

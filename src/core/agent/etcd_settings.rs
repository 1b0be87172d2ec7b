//! Reads the settings of a running etcd from its process: its timers and its quota, and how to reach it if kubeadm has not set it up.

use std::collections::BTreeMap;
use std::fs;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use serde_json::Value;

use super::procfs_reader::ProcFs;
use joinder_model::event::EtcdConfig;
use joinder_model::event::upstream::etcd::{DEFAULT_ELECTION_TIMEOUT, DEFAULT_QUOTA_BYTES};

/// The sections of etcd's configuration file, each with the prefix that its keys have as flags.
const FILE_SECTIONS: [(&str, &str); 3] = [
    ("", ""),
    ("/client-transport-security", ""),
    ("/peer-transport-security", "peer-"),
];

/// It exists in each node of Kubernetes, but not in a container that only runs etcd.
const SYSTEMD_RUNTIME_DIR: &str = "/run/systemd/system";

pub(super) struct EtcdSettings {
    /// Such as `/proc/12`. Its files are read through this, because it may run in a container.
    process_dir: String,
    /// By the names of their flags.
    values: BTreeMap<String, String>,
    is_in_kubernetes_node: bool,
}

/// `IP:PORT`, and the paths of a client's files.
pub(super) struct ClientAccess {
    pub(super) address: String,
    pub(super) ca: String,
    pub(super) cert: String,
    pub(super) key: String,
}

impl EtcdSettings {
    pub(super) fn of_running_member() -> Option<Self> {
        let process = ProcFs::of_node().find_oldest(&["etcd"]).pop()?;
        Self::of_process(process.pid)
    }

    pub(super) fn of_process(pid: u32) -> Option<Self> {
        Self::read(format!("/proc/{pid}"))
    }

    pub(super) fn to_config(&self) -> EtcdConfig {
        let read_number = |name| self.values.get(name)?.parse::<i64>().ok();
        let timeout = read_number("election-timeout").map(i64::unsigned_abs);
        EtcdConfig {
            election_timeout: timeout.map_or(DEFAULT_ELECTION_TIMEOUT, Duration::from_millis),
            quota_bytes: match read_number("quota-backend-bytes") {
                None | Some(0) => Some(DEFAULT_QUOTA_BYTES),
                Some(bytes) => bytes.try_into().ok(),
            },
        }
    }

    fn read(process_dir: String) -> Option<Self> {
        let mut values =
            parse_environment(&fs::read_to_string(format!("{process_dir}/environ")).ok()?);
        values.extend(parse_flags(
            &fs::read_to_string(format!("{process_dir}/cmdline")).ok()?,
        ));

        let mut settings = Self {
            process_dir,
            values,
            is_in_kubernetes_node: Path::new(SYSTEMD_RUNTIME_DIR).exists(),
        };
        // With a file, etcd ignores all flags and variables.
        if let Some(file) = settings.path("config-file") {
            settings.values = parse_config_file(&fs::read_to_string(file).ok()?)?;
        }
        Some(settings)
    }

    /// Borrows one of the member's own certificates. Only that for its peers is certain to be valid for a client, but it may come
    /// from another CA. Returns `None` if the member has no TLS.
    pub(super) fn access_with_tls(&self) -> Option<ClientAccess> {
        let peer_ca = self.path("peer-trusted-ca-file");
        let ca = self.path("trusted-ca-file").or(peer_ca.clone())?;
        let prefix = if peer_ca.as_ref() == Some(&ca) {
            "peer-"
        } else {
            ""
        };

        Some(ClientAccess {
            address: self.listener("listen-client-urls", "https://")?.to_string(),
            ca,
            cert: self.path(&format!("{prefix}cert-file"))?,
            key: self.path(&format!("{prefix}key-file"))?,
        })
    }

    /// `None` in a node of Kubernetes, where an etcd without TLS may be anybody's.
    pub(super) fn address_without_tls(&self) -> Option<SocketAddr> {
        if self.is_in_kubernetes_node {
            return None;
        }
        self.listener("listen-client-urls", "http://")
    }

    /// etcd also serves its metrics on the port for clients.
    pub(super) fn metrics_address(&self) -> Option<SocketAddr> {
        self.listener("listen-metrics-urls", "http://")
            .or_else(|| self.address_without_tls())
    }

    /// Prefers a loopback address, because no fault affects it. In place of `0.0.0.0`, a certificate has the advertised address.
    fn listener(&self, name: &str, scheme: &str) -> Option<SocketAddr> {
        let mut address = self
            .addresses(name, scheme)
            .max_by_key(|address| address.ip().is_loopback())?;
        if address.ip().is_unspecified() {
            let advertised = self.addresses("advertise-client-urls", scheme).next();
            address.set_ip(
                advertised.map_or(IpAddr::V4(Ipv4Addr::LOCALHOST), |advertised| {
                    advertised.ip()
                }),
            );
        }
        Some(address)
    }

    fn addresses(&self, name: &str, scheme: &str) -> impl Iterator<Item = SocketAddr> {
        let urls = self.values.get(name).map_or("", String::as_str).split(',');
        urls.filter_map(move |url| url.trim().strip_prefix(scheme))
            .filter_map(|address| {
                address
                    .trim_end_matches('/')
                    .replace("localhost", "127.0.0.1")
                    .parse()
                    .ok()
            })
    }

    fn path(&self, name: &str) -> Option<String> {
        let path = self.values.get(name).filter(|path| !path.is_empty())?;
        let base = if path.starts_with('/') {
            "root"
        } else {
            "cwd/"
        };
        Some(format!("{}/{base}{path}", self.process_dir))
    }
}

fn parse_environment(environ: &str) -> BTreeMap<String, String> {
    environ
        .split('\0')
        .filter_map(|variable| variable.strip_prefix("ETCD_")?.split_once('='))
        .map(|(name, value)| (name.to_lowercase().replace('_', "-"), value.to_owned()))
        .collect()
}

fn parse_flags(cmdline: &str) -> BTreeMap<String, String> {
    let mut flags = BTreeMap::new();
    let mut words = cmdline.split('\0').skip(1).peekable();
    while let Some(word) = words.next() {
        let (name, value) = match word.split_once('=') {
            Some(name_and_value) => name_and_value,
            None => (
                word,
                words
                    .next_if(|next| !next.starts_with('-'))
                    .unwrap_or_default(),
            ),
        };
        flags.insert(name.trim_start_matches('-').to_owned(), value.to_owned());
    }
    flags
}

fn parse_config_file(text: &str) -> Option<BTreeMap<String, String>> {
    let document: Value = serde_saphyr::from_str(text).ok()?;
    let mut values = BTreeMap::new();
    for (pointer, prefix) in FILE_SECTIONS {
        let section = document.pointer(pointer).and_then(Value::as_object);
        for (key, value) in section.into_iter().flatten() {
            let text = value
                .as_str()
                .map_or_else(|| value.to_string(), str::to_owned);
            if value.is_string() || value.is_number() {
                values.insert(format!("{prefix}{key}"), text);
            }
        }
    }
    Some(values)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The address, the CA and the certificate, relative to the process's directory.
    fn access(environ: &str, cmdline: &str, config: &str) -> Option<String> {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("root")).unwrap();
        fs::write(dir.path().join("root/etcd.yaml"), config).unwrap();
        fs::write(dir.path().join("environ"), environ.replace(' ', "\0")).unwrap();
        fs::write(dir.path().join("cmdline"), cmdline.replace(' ', "\0")).unwrap();

        let process_dir = dir.path().display().to_string();
        let access = EtcdSettings::read(process_dir.clone())?.access_with_tls()?;
        Some(format!("{} {} {}", access.address, access.ca, access.cert).replace(&process_dir, ""))
    }

    #[test]
    fn variables_and_flags_are_read_together() {
        let environ = "ETCD_LISTEN_CLIENT_URLS=https://localhost:12379,https://10.0.0.1:2379 ETCD_TRUSTED_CA_FILE=/ca";
        let flags = "etcd --client-cert-auth --peer-trusted-ca-file /ca -peer-cert-file=peer --peer-key-file=/key";
        assert_eq!(
            access(environ, flags, "").unwrap(),
            "127.0.0.1:12379 /root/ca /cwd/peer"
        );
    }

    #[test]
    fn a_file_replaces_them_and_a_peer_certificate_of_another_ca_is_not_used() {
        let config = "listen-client-urls: https://0.0.0.0:2379
advertise-client-urls: https://10.0.0.1:2379
client-transport-security: {trusted-ca-file: /ca, cert-file: /server, key-file: /key}
peer-transport-security: {trusted-ca-file: /peer-ca, cert-file: /peer, key-file: /key}";
        assert_eq!(
            access(
                "ETCD_CERT_FILE=/old",
                "etcd --config-file /etcd.yaml",
                config
            )
            .unwrap(),
            "10.0.0.1:2379 /root/ca /root/server"
        );
    }

    #[test]
    fn a_member_without_tls_is_only_called_in_a_container_of_its_own() {
        for (flags, address) in [
            (
                "etcd --name c-etcd --advertise-client-urls http://127.0.0.1:2379 --listen-client-urls http://0.0.0.0:2379",
                "127.0.0.1:2379",
            ),
            (
                "/usr/local/bin/etcd --advertise-client-urls=http://10.213.0.3:2379 --listen-client-urls=http://0.0.0.0:2379",
                "10.213.0.3:2379",
            ),
        ] {
            let mut settings = EtcdSettings {
                process_dir: String::new(),
                values: parse_flags(&flags.replace(' ', "\0")),
                is_in_kubernetes_node: false,
            };

            assert!(settings.access_with_tls().is_none());
            assert_eq!(settings.address_without_tls(), address.parse().ok());
            assert_eq!(settings.metrics_address(), address.parse().ok());

            settings.is_in_kubernetes_node = true;
            assert_eq!(settings.address_without_tls(), None);
            assert_eq!(settings.metrics_address(), None);
        }
    }
}

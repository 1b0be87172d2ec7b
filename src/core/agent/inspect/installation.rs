//! How kubeadm has set up this machine, and whether it has ever worked as a node.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use jiff::Timestamp;
use procfs::process::{Process, all_processes};

use super::InspectError;
use super::component_logs::run_for_output;
use super::kubeadm_files::{etcd_data_folder, written_at};
use crate::node_layout::{API_SERVER_MANIFEST_NAME, NodeLayout};
use joinder_model::event::inspection::{
    FileContent, InspectedFile, KUBELET_CONFIGS, KUBELET_FLAGS, MANIFESTS_DIR,
};
use joinder_model::event::node_snapshot::Installation;

pub(super) const KUBELET_KUBECONFIG: &str = "/etc/kubernetes/kubelet.conf";
/// In the order in which the kubelet's unit passes them.
const FLAG_FILES: [&str; 3] = [
    KUBELET_FLAGS,
    "/etc/default/kubelet",
    "/etc/sysconfig/kubelet",
];

pub(super) async fn read_installation(
    host_name: &str,
    layout: &NodeLayout,
    files: &BTreeMap<String, InspectedFile>,
) -> Result<Installation, InspectError> {
    let flags = KubeletFlags::read();
    let kubeconfig = match files.get(KUBELET_KUBECONFIG).map(|file| &file.content) {
        Some(FileContent::Kubeconfig(kubeconfig)) => Some(kubeconfig),
        _ => None,
    };
    let certificate = kubeconfig.and_then(|kubeconfig| kubeconfig.client.as_ref());
    let node_name = certificate
        .and_then(|certificate| certificate.common_name.strip_prefix("system:node:"))
        .or_else(|| flags.get("hostname-override"))
        .unwrap_or(host_name);
    let etcd_units = run_for_output(
        "systemctl",
        &["list-unit-files", "--no-legend", "*etcd*.service"],
    )
    .await;

    Ok(Installation {
        node_name: node_name.to_lowercase(),
        cri_socket: flags
            .get("container-runtime-endpoint")
            .map(str::to_owned)
            .or_else(read_configured_socket),
        pki_dir: layout.pki_dir().to_owned(),
        etcd_data_dir: etcd_data_folder(files),
        configured_at: read_time_of_configuration(),
        has_been_admitted: has_api_pod(&flags)?
            || has_issued_certificate(&flags, &read_kubelet_kubeconfig())?,
        kubelet_server: kubeconfig
            .map(|kubeconfig| kubeconfig.server.trim_start_matches("https://").to_owned()),
        kubelet_certificate_expiry: certificate.map(|certificate| certificate.not_after),
        uses_external_etcd: layout.uses_external_etcd(),
        has_etcd_service: etcd_units.is_ok_and(|units| !units.trim().is_empty()),
        has_dependent_etcd: layout.etcd_manifest.is_empty()
            && runs_dependent_etcd(layout.pki_dir()),
    })
}

struct KubeletFlags(String);

impl KubeletFlags {
    fn read() -> Self {
        Self(
            FLAG_FILES
                .map(|path| fs::read_to_string(path).unwrap_or_default())
                .join("\n"),
        )
    }

    fn get(&self, name: &str) -> Option<&str> {
        let flag = format!("--{name}=");
        let lines = self
            .0
            .lines()
            .filter(|line| !line.trim_start().starts_with('#'));
        let (_, rest) = lines.rev().find_map(|line| line.rsplit_once(&flag))?;
        rest.split([' ', '"', '\'']).find(|word| !word.is_empty())
    }
}

/// Since 1.34, the socket is in the kubelet's configuration instead of its flags.
fn read_configured_socket() -> Option<String> {
    KUBELET_CONFIGS.iter().rev().find_map(|path| {
        let config: serde_json::Value =
            serde_saphyr::from_str(&fs::read_to_string(path).ok()?).ok()?;
        let socket = config["containerRuntimeEndpoint"].as_str()?;
        (!socket.is_empty()).then(|| socket.to_owned())
    })
}

fn read_time_of_configuration() -> Option<Timestamp> {
    let manifest = format!("{MANIFESTS_DIR}/{API_SERVER_MANIFEST_NAME}");
    let file = fs::metadata(KUBELET_FLAGS).or_else(|_| fs::metadata(manifest));
    Some(written_at(&file.ok()?))
}

/// The directories of pods stay when someone deletes the kubelet's credentials to renew them.
fn has_api_pod(flags: &KubeletFlags) -> Result<bool, InspectError> {
    let root = flags.get("root-dir").unwrap_or("/var/lib/kubelet");
    let pods = list_names(&format!("{root}/pods"))?;

    // A static pod has a hash in place of a UUID.
    Ok(pods.iter().any(|uid| uid.contains('-')))
}

/// `kubeadm init` embeds a certificate that it has signed itself, and the kubelet stores a copy as soon as it starts. kubeadm replaces
/// the embedded one with a path once the cluster works.
fn has_issued_certificate(flags: &KubeletFlags, kubeconfig: &str) -> Result<bool, InspectError> {
    if kubeconfig.contains("client-certificate-data:") {
        return Ok(false);
    }
    let names = list_names(flags.get("cert-dir").unwrap_or("/var/lib/kubelet/pki"))?;
    let has_stored_one = names.iter().any(|name| name.starts_with("kubelet-client-"));
    Ok(has_stored_one || client_certificate_path(kubeconfig).is_some_and(Path::exists))
}

pub(super) fn client_certificate_path(kubeconfig: &str) -> Option<&Path> {
    kubeconfig
        .lines()
        .find_map(|line| line.trim().strip_prefix("client-certificate: "))
        .map(Path::new)
}

pub(super) fn read_kubelet_kubeconfig() -> String {
    fs::read_to_string(KUBELET_KUBECONFIG).unwrap_or_default()
}

fn list_names(directory: &str) -> Result<Vec<String>, InspectError> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        result => result.map_err(InspectError::reading(directory))?,
    };
    Ok(entries
        .flatten()
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .collect())
}

fn runs_dependent_etcd(pki_dir: &str) -> bool {
    let processes = all_processes().into_iter().flatten().flatten();
    processes
        .filter(|process| process.stat().is_ok_and(|stat| stat.comm == "etcd"))
        .any(|process| may_depend_on_kubeadm(&process, pki_dir))
}

/// A configuration file is not read, so it may name anything.
fn may_depend_on_kubeadm(etcd: &Process, pki_dir: &str) -> bool {
    let signs = [
        pki_dir,
        "/etc/kubernetes",
        "kubepods",
        "config-file",
        "CONFIG_FILE",
    ];
    ["cmdline", "environ", "cgroup"].iter().any(|file| {
        let text = fs::read_to_string(format!("/proc/{}/{file}", etcd.pid));
        text.map_or(true, |text| signs.iter().any(|sign| text.contains(sign)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_from_an_api_server_shows_that_the_node_has_worked() {
        let root = tempfile::tempdir().unwrap();
        let flags = KubeletFlags(format!(
            "ARGS=\"--root-dir={0} --cert-dir={0}\"\n# --root-dir=/old",
            root.path().display()
        ));

        for (uid, is_admitted) in [
            ("3c8dc1d7a0b54e0f8a1f0c2d9e7b6a55", false),
            ("3c8dc1d7-a0b5-4e0f-8a1f-0c2d9e7b6a55", true),
        ] {
            fs::create_dir_all(root.path().join("pods").join(uid)).unwrap();

            assert_eq!(has_api_pod(&flags).unwrap(), is_admitted);
        }
    }

    #[test]
    fn the_certificate_that_an_init_has_signed_shows_nothing() {
        let root = tempfile::tempdir().unwrap();
        let flags = KubeletFlags(format!("--cert-dir={}", root.path().display()));
        fs::write(root.path().join("kubelet-client-current.pem"), "").unwrap();

        for (kubeconfig, is_issued) in [
            ("    client-certificate-data: LS0t", false),
            ("    client-certificate: /elsewhere.pem", true),
            ("", true),
        ] {
            assert_eq!(
                has_issued_certificate(&flags, kubeconfig).unwrap(),
                is_issued
            );
        }
    }
}

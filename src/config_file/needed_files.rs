//! The files that a configuration expects on the nodes, such as an audit policy. A component does not start without them, so each
//! setting that names a missing one is taken out, with a warning that says how to provide it.

use std::path::Path;

use serde_json::Value;

use super::changes::ConfigReport;
use super::document::{Document, KUBELET_CONFIGURATION};
use crate::kubeadm::api_versions::{FLAG_LISTS, remove_value};
use crate::workflow::NodeSettings;

/// How the names of flags end that read a file.
const INPUT_FLAG_ENDINGS: [&str; 7] = [
    "file",
    "config",
    "configuration",
    "cert",
    "certificate",
    "key",
    "authority",
];
const OUTPUT_FLAGS: [&str; 2] = ["log-file", "lock-file"];
/// Directly below `/etc/kubernetes`.
const KUBEADM_KUBECONFIGS: [&str; 4] = [
    "admin.conf",
    "controller-manager.conf",
    "scheduler.conf",
    "kubelet.conf",
];
/// Below `certificatesDir`, without their extensions.
const KUBEADM_CERTIFICATES: [&str; 11] = [
    "ca",
    "sa",
    "apiserver",
    "apiserver-etcd-client",
    "apiserver-kubelet-client",
    "front-proxy-ca",
    "front-proxy-client",
    "etcd/ca",
    "etcd/server",
    "etcd/peer",
    "etcd/healthcheck-client",
];
const FILES_OF_IMAGE: [&str; 2] = ["/etc/ssl/certs/ca-certificates.crt", "/etc/localtime"];

/// The files that the nodes will have.
pub(super) struct ProvidedFiles<'a> {
    pub(super) certificates_dir: &'a str,
    pub(super) node_settings: &'a [NodeSettings],
}

impl ProvidedFiles<'_> {
    /// Returns whether a path will exist on the nodes, because kubeadm, the image or the user provides it. A folder
    /// counts if the user provides something in it.
    fn contains(&self, path: &str) -> bool {
        let path = Path::new(path);
        self.is_made_by_kubeadm(path)
            || FILES_OF_IMAGE.iter().any(|file| path == Path::new(file))
            || self.is_provided_by_user(path)
    }

    fn is_made_by_kubeadm(&self, path: &Path) -> bool {
        let is_kubeconfig = KUBEADM_KUBECONFIGS
            .iter()
            .any(|name| path == Path::new("/etc/kubernetes").join(name));
        let stem = path.with_extension("");
        is_kubeconfig
            || KUBEADM_CERTIFICATES
                .iter()
                .any(|name| stem == Path::new(self.certificates_dir).join(name))
    }

    fn is_provided_by_user(&self, path: &Path) -> bool {
        self.node_settings.iter().any(|settings| {
            let mut files = settings.files.0.iter().map(|(file, _)| Path::new(file));
            let mut mounts = settings
                .mounts
                .iter()
                .filter_map(|mount| mount.split(':').nth(1))
                .map(Path::new);
            files.any(|file| file.starts_with(path))
                || mounts.any(|mount| mount.starts_with(path) || path.starts_with(mount))
        })
    }

    pub(super) fn remove_settings_without_files(
        &self,
        document: &mut Document,
        report: &mut ConfigReport,
    ) {
        for flag_list in FLAG_LISTS {
            let volume_list = flag_list.replace("/extraArgs", "/extraVolumes");
            let volumes = document
                .value
                .pointer(&volume_list)
                .cloned()
                .unwrap_or_default();
            if let Some(flags) = document.flags_mut(flag_list) {
                self.remove_flags(flags, &volumes, report);
            }
        }
        for component in ["apiServer", "controllerManager", "scheduler"] {
            if let Some(Value::Array(volumes)) = document
                .value
                .pointer_mut(&format!("/{component}/extraVolumes"))
            {
                volumes.retain_mut(|volume| self.make_volume_mountable(volume, report));
            }
        }

        self.remove_setting(document, "/patches/directory", report);
        if document.kind == KUBELET_CONFIGURATION {
            for pointer in [
                "/tlsCertFile",
                "/tlsPrivateKeyFile",
                "/authentication/x509/clientCAFile",
            ] {
                self.remove_setting(document, pointer, report);
            }
        }
    }

    /// Removes the flags of a component that name a missing file, with a warning, and the flags that depend on them.
    /// `volumes` are the component's `extraVolumes`, which say where the node has a path of the pod.
    fn remove_flags(&self, flags: &mut Vec<Value>, volumes: &Value, report: &mut ConfigReport) {
        let mut removed = Vec::new();
        for flag in flags.iter() {
            let name = flag["name"].as_str().unwrap_or_default();
            let Some(path) = input_file(name, &flag["value"]) else {
                continue;
            };

            let path_on_node = path_on_node(path, volumes);
            if !self.contains(&path_on_node) {
                warn_of_missing_file(&path_on_node, &format!("--{name}"), report);
                removed.push(name.to_owned());
            }
        }

        if removed
            .iter()
            .any(|name| name == "authorization-webhook-config-file")
        {
            remove_webhook_authorization(flags);
        }
        // Flags such as `--encryption-provider-config-automatic-reload` are refused without the one that they refine.
        flags.retain(|flag| {
            let name = flag["name"].as_str().unwrap_or_default();
            !removed
                .iter()
                .any(|removed| name.starts_with(removed.as_str()))
        });
    }

    /// Makes sure that a missing `hostPath` does not keep the pod from starting, and returns whether the volume can
    /// stay. A missing folder is created by the kubelet. A volume that requires an existing file, socket or device is
    /// left out.
    fn make_volume_mountable(&self, volume: &mut Value, report: &mut ConfigReport) -> bool {
        let path = volume["hostPath"].as_str().unwrap_or_default().to_owned();
        match volume["pathType"].as_str().unwrap_or_default() {
            _ if self.contains(&path) => true,
            "Directory" => {
                volume["pathType"] = "DirectoryOrCreate".into();
                true
            }
            "" | "DirectoryOrCreate" | "FileOrCreate" => true,
            _ => {
                warn_of_missing_file(&path, "its volume", report);
                false
            }
        }
    }

    fn remove_setting(&self, document: &mut Document, pointer: &str, report: &mut ConfigReport) {
        if let Some(path) = document.text(pointer)
            && !self.contains(path)
        {
            warn_of_missing_file(
                path,
                &pointer.trim_start_matches('/').replace('/', "."),
                report,
            );
            remove_value(&mut document.value, pointer);
        }
    }
}

/// Takes `Webhook` out of `--authorization-mode`. The API server refuses that mode without the webhook's file.
fn remove_webhook_authorization(flags: &mut [Value]) {
    for flag in flags
        .iter_mut()
        .filter(|flag| flag["name"] == "authorization-mode")
    {
        let modes = flag["value"].as_str().unwrap_or_default().split(',');
        flag["value"] = modes
            .filter(|mode| *mode != "Webhook")
            .collect::<Vec<_>>()
            .join(",")
            .into();
    }
}

/// The file that a flag makes its component read, if any.
fn input_file<'a>(flag: &str, value: &'a Value) -> Option<&'a str> {
    let is_input = INPUT_FLAG_ENDINGS
        .iter()
        .any(|ending| flag.ends_with(ending))
        && !OUTPUT_FLAGS.contains(&flag);
    value
        .as_str()
        .filter(|path| is_input && path.starts_with('/'))
}

/// Where the node has the file that a component sees at `path` in its pod.
fn path_on_node(path: &str, volumes: &Value) -> String {
    let in_volume = volumes.as_array().into_iter().flatten().find_map(|volume| {
        let rest = Path::new(path)
            .strip_prefix(volume["mountPath"].as_str()?)
            .ok()?;
        let on_node = Path::new(volume["hostPath"].as_str()?).join(rest);
        Some(
            on_node
                .display()
                .to_string()
                .trim_end_matches('/')
                .to_owned(),
        )
    });
    in_volume.unwrap_or_else(|| path.to_owned())
}

fn warn_of_missing_file(path: &str, setting: &str, report: &mut ConfigReport) {
    report.warn(&format!(
        "the nodes need {path}, so {setting} is left out; provide it with `--volume FROM:{path}`, or `cluster.nodes` in a workflow"
    ));
}

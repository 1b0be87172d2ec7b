//! The files that a configuration expects on the nodes, such as an audit policy. A component does not start without them, so each
//! setting that names a missing one is taken out. The run goes on, but cannot pass.

use std::path::Path;

use serde_json::Value;

use super::change_report::ConfigReport;
use super::document::{
    ADMISSION_PLUGINS_FLAG, CONTROLLER_MANAGER_FLAGS, Document, KUBELET_CONFIGURATION,
    SCHEDULER_FLAGS, flag_name, remove_flag_item, setting_name,
};
use super::yaml_to_json::Reader;
use crate::kubeadm::api_versions::{FLAG_LISTS, remove_value};
use crate::kubeadm::flags_of_one_node::API_SERVER_FLAGS;
use crate::layout::mount::{mount_target, overlaps};
use crate::node::path::PKI_DIR;
use joinder_model::workflow::NodeSettings;

/// How the names of flags end that read a file.
const INPUT_FLAG_ENDINGS: [&str; 9] = [
    "bin-dir",
    "config-dir",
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
const KUBEADM_FILES_FOR_KUBELET: [&str; 2] = [
    "/etc/kubernetes/bootstrap-kubelet.conf",
    "/var/lib/kubelet/config.yaml",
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
const KUBELET_FILE_SETTINGS: [&str; 3] = [
    "/tlsCertFile",
    "/tlsPrivateKeyFile",
    "/authentication/x509/clientCAFile",
];

/// kubeadm mounts these into the API server's pod, in addition to `certificatesDir`.
const CA_DIRECTORIES: [&str; 5] = [
    "/etc/ssl/certs",
    "/etc/pki",
    "/etc/ca-certificates",
    "/usr/share/ca-certificates",
    "/usr/local/share/ca-certificates",
];

/// Flags that only work together.
const FLAG_PAIRS: [[&str; 2]; 9] = [
    [
        "image-credential-provider-config",
        "image-credential-provider-bin-dir",
    ],
    ["tls-cert-file", "tls-private-key-file"],
    ["cert-file", "key-file"],
    ["peer-cert-file", "peer-key-file"],
    ["etcd-certfile", "etcd-keyfile"],
    ["kubelet-client-certificate", "kubelet-client-key"],
    ["proxy-client-cert-file", "proxy-client-key-file"],
    ["cluster-signing-cert-file", "cluster-signing-key-file"],
    [
        "service-account-key-file",
        "service-account-signing-key-file",
    ],
];

/// An item in the value of a flag, with which the API server only starts if it also gets a file.
struct DependentItem {
    flag: &'static str,
    item: &'static str,
    file_flag: &'static str,
}

const DEPENDENT_ITEMS: [DependentItem; 4] = [
    DependentItem {
        flag: "authorization-mode",
        item: "Webhook",
        file_flag: "authorization-webhook-config-file",
    },
    DependentItem {
        flag: "authorization-mode",
        item: "ABAC",
        file_flag: "authorization-policy-file",
    },
    DependentItem {
        flag: ADMISSION_PLUGINS_FLAG,
        item: "EventRateLimit",
        file_flag: "admission-control-config-file",
    },
    DependentItem {
        flag: ADMISSION_PLUGINS_FLAG,
        item: "ImagePolicyWebhook",
        file_flag: "admission-control-config-file",
    },
];

/// Warns of each flag whose file is outside the volumes of its pod. Leaving the flag out would hide that mistake.
pub(super) fn warn_of_unmounted_files(documents: &[Document], reader: &mut Reader) {
    let may_have_patched_volumes = documents
        .iter()
        .any(|document| document.has("/patches/directory"));
    if may_have_patched_volumes {
        return;
    }

    for flag_list in [API_SERVER_FLAGS, CONTROLLER_MANAGER_FLAGS, SCHEDULER_FLAGS] {
        let mounted = mounted_paths(flag_list, documents);
        for document in documents {
            for flag in document.items(flag_list) {
                if let Some(file) = input_file(flag)
                    && !mounted.iter().any(|path| Path::new(file).starts_with(path))
                {
                    reader.warn(document.position_of_name(flag_list, flag_name(flag)), format!(
                        "this component cannot read {file}, because no entry of its `extraVolumes` mounts that path"
                    ));
                }
            }
        }
    }
}

/// Returns the paths that may be mounted in the pod of the component with these flags.
fn mounted_paths(flag_list: &str, documents: &[Document]) -> Vec<String> {
    let mut paths = vec![PKI_DIR.to_owned()];
    paths.extend(CA_DIRECTORIES.map(str::to_owned));
    paths.extend(KUBEADM_KUBECONFIGS.map(|name| format!("/etc/kubernetes/{name}")));

    for document in documents {
        paths.extend(document.text("/certificatesDir").map(str::to_owned));
        for volume in volumes_of_component(flag_list, document) {
            paths.extend(volume["mountPath"].as_str().map(str::to_owned));
        }
        // kubeadm mounts the directories of an external etcd's certificates.
        for key in ["caFile", "certFile", "keyFile"] {
            if let Some(file) = document.text(&format!("/etcd/external/{key}"))
                && let Some((directory, _name)) = file.rsplit_once('/')
            {
                paths.push(directory.to_owned());
            }
        }
    }
    paths
}

/// The files that the nodes will have.
pub(super) struct ProvidedFiles<'a> {
    pub(super) certificates_dir: &'a str,
    pub(super) node_settings: &'a [NodeSettings],
}

impl ProvidedFiles<'_> {
    /// Returns whether a path will exist on the nodes, because kubeadm, the image or the user provides it. A folder
    /// counts if the user provides something in it.
    fn exists_on_nodes(&self, path: &str) -> bool {
        let path = Path::new(path);
        self.is_made_by_kubeadm(path)
            || FILES_OF_IMAGE.iter().any(|file| path == Path::new(file))
            || self.is_provided_by_user(path)
    }

    fn is_made_by_kubeadm(&self, path: &Path) -> bool {
        let is_kubeconfig = KUBEADM_KUBECONFIGS
            .iter()
            .any(|name| path == Path::new("/etc/kubernetes").join(name));

        let without_extension = path.with_extension("");
        let is_certificate_or_key = KUBEADM_CERTIFICATES
            .iter()
            .any(|name| without_extension == Path::new(self.certificates_dir).join(name));

        let is_for_kubelet = KUBEADM_FILES_FOR_KUBELET
            .iter()
            .any(|file| path == Path::new(file));

        is_kubeconfig || is_certificate_or_key || is_for_kubelet
    }

    pub(super) fn is_provided_by_user(&self, path: &Path) -> bool {
        self.node_settings
            .iter()
            .any(|settings| writes_file_at(settings, path) || mounts_over(settings, path))
    }

    /// Removes the flags, volumes and settings that need a file which the nodes will not have.
    pub(super) fn remove_settings_without_files(
        &self,
        document: &mut Document,
        report: &mut ConfigReport,
    ) {
        for flag_list in FLAG_LISTS {
            let volumes = volumes_of_component(flag_list, document);
            if let Some(flags) = document.flags_mut(flag_list) {
                self.remove_flags_without_files(flags, &volumes, report);
            }
        }

        for component in ["apiServer", "controllerManager", "scheduler"] {
            let pointer = format!("/{component}/extraVolumes");
            if let Some(Value::Array(volumes)) = document.value.pointer_mut(&pointer) {
                volumes.retain_mut(|volume| self.repair_or_reject_volume(volume, report));
            }
        }

        self.remove_if_file_is_missing(document, "/patches/directory", report);
        if document.kind == KUBELET_CONFIGURATION {
            for pointer in KUBELET_FILE_SETTINGS {
                self.remove_if_file_is_missing(document, pointer, report);
            }
        }
    }

    /// Removes each flag of a component that names a missing file.
    fn remove_flags_without_files(
        &self,
        flags: &mut Vec<Value>,
        volumes: &[Value],
        report: &mut ConfigReport,
    ) {
        for flag in flags.clone() {
            if let Some(path) = self.missing_file_of(&flag, volumes) {
                let name = flag_name(&flag);
                report.add_missing_file(&path, &format!("--{name}"));
                remove_flag_and_dependents(flags, name, report);
            }
        }
    }

    /// Returns the path on the node of the file that a flag needs, if the node will not have that file.
    fn missing_file_of(&self, flag: &Value, volumes: &[Value]) -> Option<String> {
        let path_in_pod = input_file(flag)?;
        let path = path_on_node(path_in_pod, volumes);
        (!self.exists_on_nodes(&path)).then_some(path)
    }

    /// Makes sure that a missing `hostPath` does not keep the pod from starting, and returns whether the volume can
    /// stay. A missing folder is created by the kubelet. A volume that requires an existing file, socket or device is
    /// left out.
    fn repair_or_reject_volume(&self, volume: &mut Value, report: &mut ConfigReport) -> bool {
        let path = volume["hostPath"].as_str().unwrap_or_default();
        if self.exists_on_nodes(path) {
            return true;
        }

        match volume["pathType"].as_str().unwrap_or_default() {
            // The kubelet does not check a path without a type, and creates the path for these two types.
            "" | "DirectoryOrCreate" | "FileOrCreate" => true,
            "Directory" => {
                volume["pathType"] = "DirectoryOrCreate".into();
                report.add_replacement("pathType", "Directory", "DirectoryOrCreate");
                true
            }
            _ => {
                let name = volume["name"].as_str().unwrap_or_default();
                report.add_missing_file(path, &format!("the volume `{name}`"));
                false
            }
        }
    }

    /// Removes the setting at a JSON `pointer` if its value is a path that the nodes will not have.
    fn remove_if_file_is_missing(
        &self,
        document: &mut Document,
        pointer: &str,
        report: &mut ConfigReport,
    ) {
        if let Some(path) = document.text(pointer)
            && !self.exists_on_nodes(path)
        {
            report.add_missing_file(path, &setting_name(pointer));
            remove_value(&mut document.value, pointer);
        }
    }
}

/// Returns whether the settings write a file at `path`, or below it.
fn writes_file_at(settings: &NodeSettings, path: &Path) -> bool {
    settings
        .files
        .keys()
        .any(|file| Path::new(file).starts_with(path))
}

/// Returns whether the settings mount something at `path`, above it or below it.
fn mounts_over(settings: &NodeSettings, path: &Path) -> bool {
    settings
        .mounts
        .iter()
        .filter(|mount| !lacks_source(mount))
        .filter_map(|mount| mount_target(mount))
        .any(|target| overlaps(target, path))
}

/// The engine would mount an empty directory. A source that is no absolute path is the name of a volume.
fn lacks_source(mount: &str) -> bool {
    let source = Path::new(mount.split(':').next().unwrap_or_default());
    source.is_absolute() && !source.exists()
}

/// Returns the `extraVolumes` of the component whose `extraArgs` are at the pointer `flag_list`.
fn volumes_of_component(flag_list: &str, document: &Document) -> Vec<Value> {
    let pointer = flag_list.replace("/extraArgs", "/extraVolumes");
    match document.value.pointer(&pointer) {
        Some(Value::Array(volumes)) => volumes.clone(),
        _ => Vec::new(),
    }
}

/// Removes the flag `name`, and the settings that a component refuses without that flag.
fn remove_flag_and_dependents(flags: &mut Vec<Value>, name: &str, report: &mut ConfigReport) {
    let replacement = format!("left out with --{name}");

    flags.retain(|flag| flag_name(flag) != name);
    for dependent in flags.extract_if(.., |flag| needs_flag(flag_name(flag), name)) {
        let value = dependent["value"].as_str().unwrap_or_default();
        report.add_replacement(flag_name(&dependent), value, &replacement);
    }

    for DependentItem {
        flag,
        item,
        file_flag,
    } in DEPENDENT_ITEMS
    {
        if file_flag == name && remove_flag_item(flags, flag, item) {
            report.add_replacement(flag, item, &replacement);
        }
    }
}

fn needs_flag(dependent: &str, needed: &str) -> bool {
    let is_pair =
        FLAG_PAIRS.contains(&[dependent, needed]) || FLAG_PAIRS.contains(&[needed, dependent]);
    // For example, `--encryption-provider-config-automatic-reload` needs `--encryption-provider-config`.
    is_pair || dependent.starts_with(needed)
}

/// Returns the file that a flag makes its component read, if any.
fn input_file(flag: &Value) -> Option<&str> {
    if !is_input_flag(flag_name(flag)) {
        return None;
    }
    flag["value"].as_str().filter(|path| path.starts_with('/'))
}

/// Returns whether a flag names a file to read, as `audit-policy-file` does. `log-file` names a file to write.
fn is_input_flag(name: &str) -> bool {
    let names_file = INPUT_FLAG_ENDINGS
        .iter()
        .any(|ending| name.ends_with(ending));
    names_file && !OUTPUT_FLAGS.contains(&name)
}

/// Returns where the node has the file that a component sees at `path_in_pod`.
fn path_on_node(path_in_pod: &str, volumes: &[Value]) -> String {
    volumes
        .iter()
        .find_map(|volume| resolve_in_volume(path_in_pod, volume))
        .unwrap_or_else(|| path_in_pod.to_owned())
}

/// Replaces the volume's `mountPath` at the start of a path by its `hostPath`. Returns `None` for a path elsewhere.
fn resolve_in_volume(path_in_pod: &str, volume: &Value) -> Option<String> {
    let mount_path = volume["mountPath"].as_str()?;
    let host_path = volume["hostPath"].as_str()?;

    let path_in_volume = Path::new(path_in_pod).strip_prefix(mount_path).ok()?;
    let path = Path::new(host_path).join(path_in_volume);
    Some(path.to_string_lossy().trim_end_matches('/').to_owned())
}

//! The files that kubeadm writes on a control plane.

use std::collections::BTreeMap;
use std::fs::{self, Metadata};
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use jiff::Timestamp;
use serde_json::{Value, json};

use super::certificate::{fingerprint_private_key, fingerprint_public_key, parse_certificates};
use super::{InspectError, kubeconfig};
use crate::node_layout::NodeLayout;
use joinder_model::event::inspection::{
    FileContent, InspectedFile, KUBELET_CONFIGS, KUBELET_FLAGS, MANIFESTS_DIR,
};

const KUBECONFIG_FOLDER: &str = "/etc/kubernetes";
/// Folders in which everything is kubeadm's business.
const KUBEADM_FOLDERS: [&str; 3] = [
    MANIFESTS_DIR,
    "/etc/kubernetes/pki",
    "/etc/kubernetes/pki/etcd",
];
/// The volume of etcd's manifest that holds the data.
const ETCD_VOLUME: &str = "etcd-data";
/// The part of a file's mode that does not describe its type.
const PERMISSION_BITS: u32 = 0o7777;

/// Reads the files and folders that kubeadm writes on a control plane, by path: kubeconfigs, manifests, certificates, the kubelet's
/// settings, and etcd's data folder. Those that were written since `kubeadm_start` are marked as new.
///
/// Certificates are listed under their default paths, wherever the configuration has put them.
pub(super) fn read_kubeadm_files(
    kubeadm_start: Timestamp,
) -> Result<BTreeMap<String, InspectedFile>, InspectError> {
    let layout = NodeLayout::of_this_node();

    let mut files = BTreeMap::new();
    for path in list_kubeadm_paths(&layout)? {
        if let Some(file) = read_entry(&layout.actual_path(&path), kubeadm_start)? {
            files.insert(path, file);
        }
    }

    if let Some(path) = etcd_data_folder(&files)
        && let Some(folder) = read_entry(&path, kubeadm_start)?
    {
        files.insert(path, folder);
    }
    Ok(files)
}

/// The default paths at which kubeadm writes files and folders on a control plane. Some of them may not exist.
fn list_kubeadm_paths(layout: &NodeLayout) -> Result<Vec<String>, InspectError> {
    let mut paths = list_folder(KUBECONFIG_FOLDER, layout)?;
    paths.retain(|path| extension(path) == "conf");

    for folder in KUBEADM_FOLDERS {
        paths.push(folder.to_owned());
        paths.extend(list_folder(folder, layout)?);
    }

    paths.extend(KUBELET_CONFIGS.map(str::to_owned));
    paths.push(KUBELET_FLAGS.to_owned());
    Ok(paths)
}

/// Describes a file or a folder; `None` if it does not exist. It counts as new if it was written at or after
/// `kubeadm_start`.
pub(super) fn read_entry(
    path: &str,
    kubeadm_start: Timestamp,
) -> Result<Option<InspectedFile>, InspectError> {
    let metadata = match fs::metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        result => result.map_err(InspectError::reading(path))?,
    };
    let written = written_at(&metadata);

    let content = if metadata.is_dir() {
        FileContent::Folder
    } else {
        read_content(path, written)?
    };

    Ok(Some(InspectedFile {
        mode: metadata.mode() & PERMISSION_BITS,
        owner: format!("{}:{}", metadata.uid(), metadata.gid()),
        is_new: written >= kubeadm_start,
        content,
    }))
}

/// Reads and parses a file that was last changed at `written`. Content that cannot be parsed is described as invalid.
fn read_content(path: &str, written: Timestamp) -> Result<FileContent, InspectError> {
    let bytes = fs::read(path).map_err(InspectError::reading(path))?;
    match parse_content(path, &bytes, written) {
        Ok(content) => Ok(content),
        Err(error) => Ok(FileContent::Invalid(first_line(&error))),
    }
}

/// Lists the entries of the folder that is at `default_path` in kubeadm's default configuration. The returned paths
/// also begin with `default_path`, even if the node's `layout` has moved the folder. The list is empty if the folder
/// does not exist.
fn list_folder(default_path: &str, layout: &NodeLayout) -> Result<Vec<String>, InspectError> {
    let folder = layout.actual_path(default_path);
    let entries = match fs::read_dir(&folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        result => result.map_err(InspectError::reading(&folder))?,
    };

    let mut paths = Vec::new();
    for entry in entries {
        let name = entry?.file_name();
        paths.push(format!("{default_path}/{}", name.display()));
    }
    Ok(paths)
}

/// Returns when a file was last changed. For a folder, which changes with each new entry, it returns when it was
/// created. Returns the Unix epoch if the file system does not record that time.
pub(super) fn written_at(metadata: &Metadata) -> Timestamp {
    let time = if metadata.is_dir() {
        metadata.created()
    } else {
        metadata.modified()
    };
    match time {
        Ok(time) => Timestamp::try_from(time).unwrap_or(Timestamp::UNIX_EPOCH),
        Err(_) => Timestamp::UNIX_EPOCH,
    }
}

/// Parses a file that kubeadm has written, in the format that its name indicates. Of a key, only a fingerprint is kept. The
/// lifetime of a certificate is counted from `written`, the time at which the file was written.
fn parse_content(
    path: &str,
    bytes: &[u8],
    written: Timestamp,
) -> Result<FileContent, InspectError> {
    let text = String::from_utf8_lossy(bytes);
    // This is `kubeadm-flags.env`.
    if path == KUBELET_FLAGS {
        return Ok(FileContent::Document(parse_kubelet_flags(&text)));
    }

    Ok(match extension(path) {
        "yaml" => FileContent::Document(serde_saphyr::from_str(&text)?),
        "conf" => FileContent::Kubeconfig(Box::new(kubeconfig::parse(&text, written)?)),
        "crt" => FileContent::Certificates(parse_certificates(bytes, written)?),
        "key" => FileContent::PrivateKey(fingerprint_private_key(bytes)?),
        "pub" => FileContent::PublicKey(fingerprint_public_key(bytes)?),
        _ => FileContent::Other,
    })
}

/// The first line of an error's text. In later lines the YAML parser quotes the file, which may contain a private key.
fn first_line(error: &InspectError) -> String {
    let message = error.to_string();
    message.lines().next().unwrap_or_default().to_owned()
}

fn extension(path: &str) -> &str {
    Path::new(path)
        .extension()
        .and_then(|extension| extension.to_str())
        .unwrap_or_default()
}

/// Converts `KUBELET_KUBEADM_ARGS="--a=1 --b=2"` to `{"command": ["--a=1", "--b=2"]}`, the form that flags have in a manifest.
fn parse_kubelet_flags(text: &str) -> Value {
    let (_variable, value) = text.split_once('=').unwrap_or_default();
    let flags: Vec<&str> = value.trim().trim_matches('"').split_whitespace().collect();
    json!({"command": flags})
}

/// The manifest of a static pod, if it exists and is valid.
pub(super) fn manifest<'a>(
    files: &'a BTreeMap<String, InspectedFile>,
    pod: &str,
) -> Option<&'a Value> {
    match &files.get(&format!("{MANIFESTS_DIR}/{pod}.yaml"))?.content {
        FileContent::Document(manifest) => Some(manifest),
        _ => None,
    }
}

/// The folder on the node that etcd's manifest mounts for its data; `None` without such a manifest.
pub(super) fn etcd_data_folder(files: &BTreeMap<String, InspectedFile>) -> Option<String> {
    let volumes = manifest(files, "etcd")?["spec"]["volumes"].as_array()?;
    let data_volume = volumes
        .iter()
        .find(|volume| volume["name"] == ETCD_VOLUME)?;
    data_volume["hostPath"]["path"].as_str().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_is_not_what_its_name_says_is_invalid_and_is_not_quoted() {
        let dir = tempfile::tempdir().expect("a folder");
        for name in ["admin.conf", "etcd.yaml", "ca.crt", "ca.key", "sa.pub"] {
            let path = dir.path().join(name).display().to_string();
            assert_eq!(read_entry(&path, Timestamp::MIN).expect("no error"), None);

            fs::write(&path, "key: [SECRET\n- }").expect("written");
            let file = read_entry(&path, Timestamp::MIN)
                .expect("no error")
                .expect("a file");
            assert!(
                matches!(&file.content, FileContent::Invalid(reason) if !reason.contains("SECRET")),
                "{name}: {file:?}"
            );
            assert!(file.is_new);

            let before_kubeadm = read_entry(&path, Timestamp::MAX).expect("no error");
            assert!(!before_kubeadm.expect("a file").is_new);
        }
    }

    #[test]
    fn the_flags_of_the_kubelet_are_a_command() {
        assert_eq!(
            parse_kubelet_flags("KUBELET_KUBEADM_ARGS=\"--a=1 --b=c=d\"\n"),
            json!({"command": ["--a=1", "--b=c=d"]})
        );
        assert_eq!(
            parse_kubelet_flags("KUBELET_KUBEADM_ARGS=\"\"\n"),
            json!({"command": []})
        );
    }
}

//! The files that kubeadm writes on a control plane.

use std::collections::BTreeMap;
use std::fs::{self, Metadata};
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use jiff::Timestamp;
use serde_json::{Value, json};

use super::{InspectError, certificate, kubeconfig};
use crate::event::inspection::{Content, File, KUBELET_CONFIGS, KUBELET_FLAGS, MANIFESTS};

const KUBERNETES: &str = "/etc/kubernetes";
/// Folders in which everything is kubeadm's business.
const FOLDERS: [&str; 3] = [MANIFESTS, "/etc/kubernetes/pki", "/etc/kubernetes/pki/etcd"];
/// The volume of etcd's manifest that holds the data.
const ETCD_VOLUME: &str = "etcd-data";

/// Reads them all, by path. `since`: when kubeadm was started.
pub(super) fn read_all(since: Timestamp) -> Result<BTreeMap<String, File>, InspectError> {
    let mut paths: Vec<String> = list(KUBERNETES)?
        .into_iter()
        .filter(|path| extension(path) == "conf")
        .collect();
    for folder in FOLDERS {
        paths.push(folder.to_owned());
        paths.extend(list(folder)?);
    }
    paths.extend(
        KUBELET_CONFIGS
            .into_iter()
            .chain([KUBELET_FLAGS])
            .map(str::to_owned),
    );

    let mut files = BTreeMap::new();
    for path in paths {
        files.extend(read(&path, since)?.map(|file| (path, file)));
    }
    if let Some(path) = etcd_data_folder(&files) {
        files.extend(read(&path, since)?.map(|folder| (path, folder)));
    }
    Ok(files)
}

/// Reads a file or a folder; `None` if it does not exist.
pub(super) fn read(path: &str, since: Timestamp) -> Result<Option<File>, InspectError> {
    let metadata = match fs::metadata(path) {
        Err(e) if e.kind() == ErrorKind::NotFound => return Ok(None),
        other => other.map_err(InspectError::reading(path))?,
    };
    let written = written_at(&metadata);
    let content = if metadata.is_dir() {
        Content::Folder
    } else {
        let bytes = fs::read(path).map_err(InspectError::reading(path))?;
        parse(path, &bytes, written).unwrap_or_else(|error| Content::Invalid(first_line(&error)))
    };
    let owner = format!("{}:{}", metadata.uid(), metadata.gid());
    Ok(Some(File {
        mode: metadata.mode() & 0o7777,
        owner,
        is_new: written >= since,
        content,
    }))
}

/// The paths of the entries of a folder; none if it does not exist.
fn list(folder: &str) -> Result<Vec<String>, InspectError> {
    let entries = match fs::read_dir(folder) {
        Err(e) if e.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        other => other.map_err(InspectError::reading(folder))?,
    };
    entries
        .map(|entry| Ok(entry?.path().to_string_lossy().into_owned()))
        .collect()
}

/// When a file was last changed, or a folder created. The start of the epoch if the file system does not say.
fn written_at(metadata: &Metadata) -> Timestamp {
    let time = if metadata.is_dir() {
        metadata.created()
    } else {
        metadata.modified()
    };
    time.ok()
        .and_then(|time| Timestamp::try_from(time).ok())
        .unwrap_or_default()
}

fn parse(path: &str, bytes: &[u8], written: Timestamp) -> Result<Content, InspectError> {
    let text = String::from_utf8_lossy(bytes);
    Ok(match extension(path) {
        _ if path == KUBELET_FLAGS => Content::Document(kubelet_flags(&text)),
        "yaml" => Content::Document(serde_saphyr::from_str(&text)?),
        "conf" => Content::Kubeconfig(Box::new(kubeconfig::parse(&text, written)?)),
        "crt" => Content::Certificates(certificate::parse_all(bytes, written)?),
        "key" => Content::PrivateKey(certificate::private_key(bytes)?),
        "pub" => Content::PublicKey(certificate::public_key(bytes)?),
        _ => Content::Other,
    })
}

/// The YAML parser quotes the text after its first line, and a kubeconfig holds a key.
fn first_line(error: &InspectError) -> String {
    error
        .to_string()
        .lines()
        .next()
        .unwrap_or_default()
        .to_owned()
}

fn extension(path: &str) -> &str {
    Path::new(path)
        .extension()
        .and_then(|extension| extension.to_str())
        .unwrap_or_default()
}

/// The flags in `KUBELET_KUBEADM_ARGS="--a=1 --b=2"`.
fn kubelet_flags(text: &str) -> Value {
    let flags = text
        .split_once('=')
        .map_or("", |(_, flags)| flags.trim().trim_matches('"'));
    json!({"command": flags.split_whitespace().collect::<Vec<_>>()})
}

fn etcd_data_folder(files: &BTreeMap<String, File>) -> Option<String> {
    let Content::Document(manifest) = &files.get(&format!("{MANIFESTS}/etcd.yaml"))?.content else {
        return None;
    };
    let volume = manifest["spec"]["volumes"]
        .as_array()?
        .iter()
        .find(|volume| volume["name"] == ETCD_VOLUME)?;
    volume["hostPath"]["path"].as_str().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_is_not_what_its_name_says_is_invalid_and_is_not_quoted() {
        let dir = tempfile::tempdir().expect("a folder");
        for name in ["admin.conf", "etcd.yaml", "ca.crt", "ca.key", "sa.pub"] {
            let path = dir.path().join(name).display().to_string();
            assert_eq!(read(&path, Timestamp::MIN).expect("no error"), None);

            fs::write(&path, "key: [SECRET\n- }").expect("written");
            let file = read(&path, Timestamp::MIN)
                .expect("no error")
                .expect("a file");
            assert!(
                matches!(&file.content, Content::Invalid(why) if !why.contains("SECRET")),
                "{name}: {file:?}"
            );
            assert!(
                file.is_new
                    && !read(&path, Timestamp::MAX)
                        .expect("no error")
                        .expect("a file")
                        .is_new
            );
        }
    }

    #[test]
    fn the_flags_of_the_kubelet_are_a_command() {
        assert_eq!(
            kubelet_flags("KUBELET_KUBEADM_ARGS=\"--a=1 --b=c=d\"\n"),
            json!({"command": ["--a=1", "--b=c=d"]})
        );
        assert_eq!(
            kubelet_flags("KUBELET_KUBEADM_ARGS=\"\"\n"),
            json!({"command": []})
        );
    }
}

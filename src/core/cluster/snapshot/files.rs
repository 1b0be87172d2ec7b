//! The files that kubeadm has written on a node.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use joinder_model::event::snapshot::{Fields, NodeFiles};
use joinder_model::event::{Collected, NotCollected};

use super::credentials::PEM_START;
use super::fields::split_text;
use crate::kubeadm::overrides::KubeadmOverrides;
use crate::node::{Node, path};

const PRINT_FILES: &str = include_str!("../shell/print_kubeadm_files.sh");
const SCRIPT_TIMEOUT: Duration = Duration::from_secs(30);
const PEM_EXTENSIONS: [&str; 3] = ["crt", "key", "pub"];

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct NodeDisk {
    pub(super) files: NodeFiles,
    /// By path; also of the files in `/etc/kubernetes` that are not kubeadm's.
    pub(super) sizes: BTreeMap<String, u64>,
    pub(super) has_etcd_data: bool,
}

/// The directories come from the `config`, because nothing on a node names them after a reset.
pub(super) async fn read_disk(node: &Node, config: &KubeadmOverrides) -> Collected<NodeDisk> {
    let setting = |pointer| config.cluster_setting(pointer)?.as_str();
    let directories = [
        setting("/certificatesDir").unwrap_or("/etc/kubernetes/pki"),
        setting("/etcd/local/dataDir").unwrap_or(path::ETCD_DATA),
    ];
    let output = node
        .run_script(PRINT_FILES, &directories, SCRIPT_TIMEOUT)
        .await;
    // The script's error would quote its output, which has private keys.
    output
        .ok()
        .and_then(|output| parse_output(&output))
        .ok_or_else(|| {
            NotCollected::from_error(
                "the node is down or too busy, or a file was removed meanwhile",
            )
        })
}

/// `None` if the output is damaged or cut off.
fn parse_output(output: &str) -> Option<NodeDisk> {
    let mut disk = NodeDisk::default();
    for line in output.lines() {
        match *line.split('\t').collect::<Vec<_>>() {
            ["private", path] => {
                disk.files.private_files.insert(path.to_owned());
            }
            ["file", path, mode, owner, encoded] => {
                let content = BASE64_STANDARD.decode(encoded).ok()?;
                let mut fields = split_file(path, &String::from_utf8_lossy(&content));
                fields.insert("(mode)".to_owned(), vec![mode.to_owned()]);
                fields.insert("(owner)".to_owned(), vec![owner.to_owned()]);
                disk.files.documents.insert(path.to_owned(), fields);
            }
            ["size", path, size] => {
                disk.sizes.insert(path.to_owned(), size.parse().ok()?);
            }
            ["etcd-data"] => disk.has_etcd_data = true,
            ["end"] => return Some(disk),
            _ => return None,
        }
    }
    None
}

/// Text that is not understood is left out, because it may be a key in another format, or a damaged kubeconfig.
fn split_file(path: &str, content: &str) -> Fields {
    let extension = Path::new(path).extension().unwrap_or_default();
    let start = if PEM_EXTENSIONS.iter().any(|pem| extension == *pem) {
        content.find(PEM_START).unwrap_or(content.len())
    } else {
        0
    };

    let mut fields = split_text(&content[start..]);
    if extension != "env" {
        fields.remove("");
    }
    fields
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(path: &str, content: &str) -> String {
        format!(
            "file\t{path}\t0600\t0:0\t{}\n",
            BASE64_STANDARD.encode(content)
        )
    }

    #[test]
    fn a_file_has_its_fields_and_its_mode() {
        let output = line("/config.yaml", "kind: A\nmaxPods: 7\n") + "private\t/a.key\n";

        let files = parse_output(&format!("{output}end")).unwrap().files;

        assert_eq!(files.documents["/config.yaml"]["maxPods"], ["7"]);
        assert_eq!(files.documents["/config.yaml"]["(mode)"], ["0600"]);
        assert!(files.private_files.contains("/a.key"));
        assert_eq!(parse_output(&output), None);
    }

    #[test]
    fn a_key_in_an_unknown_format_is_not_recorded() {
        let commented_key =
            "a comment\n-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----\n";
        let kubeconfig = format!(
            "kind: Config\nclient-key-data: {}\n",
            BASE64_STANDARD.encode(commented_key)
        );

        for (path, content) in [
            ("/aes.key", r#"{"k": "hunter2"}"#),
            ("/ca.key", commented_key),
            ("/admin.conf", "kind: [\nclient-key-data: hunter2\n"),
            ("/admin.conf", &kubeconfig),
        ] {
            let files = parse_output(&(line(path, content) + "end")).unwrap();
            assert!(!format!("{files:?}").contains("hunter2"), "{files:?}");
        }
    }
}

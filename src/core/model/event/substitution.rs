//! What joinder would replace, drop or skip of what the user has named. A pass would then be about something else.
//!
//! A run is refused if a substitution is known before it starts. Otherwise the judge makes its case inconclusive.

use serde::{Deserialize, Serialize};

use super::MissingFile;
use joinder_system::string_enum;

/// The flag with which the user accepts [`Substitution::UnusedNode`].
pub const IGNORE_EXTRA_NODES_FLAG: &str = "--ignore-extra-nodes";

string_enum! {
    /// What a user can name a version of.
    Product {
        Kubernetes = "Kubernetes",
        Etcd = "etcd",
    }
}

impl Product {
    fn version_flag(self) -> &'static str {
        match self {
            Self::Kubernetes => "--kubernetes",
            Self::Etcd => "--etcd-version",
        }
    }
}

/// Its message says what would not be tested, and [`Self::remedy`] what to do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Substitution {
    #[error(
        "no task creates nodes, so `cluster.{key}` would be ignored, and commands would get your own KUBECONFIG"
    )]
    UnusedCluster { key: String },
    #[error("{file} has settings for {node}, but the workflow's cluster has no such node")]
    UnusedNode { file: String, node: String },
    #[error("the nodes lack {}, so the test cluster goes without {}", .0.path, .0.settings.join(" and "))]
    MissingFile(MissingFile),
    #[error(
        "{file} names a version of kubeadm that refuses its v1beta3 documents, so only converted ones would be tested"
    )]
    ConvertedDocuments { file: String },
    #[error("{file} names {} {version}, which cannot be tested here: {reason}", product.as_str())]
    UnavailableVersion {
        file: String,
        product: Product,
        version: String,
        reason: String,
    },
    #[error("the image {image} has {} {actual}, so the case would test another version than {named}", product.as_str())]
    VersionOfImage {
        image: String,
        product: Product,
        named: String,
        actual: String,
    },
    #[error(
        "{file} names etcd {version}, but a qualification tests each release with its own etcd"
    )]
    EtcdOfRelease { file: String, version: String },
    #[error("cannot find out the newest patch release of {minor}: {reason}")]
    UnknownNewestPatch {
        minor: String,
        available: String,
        reason: String,
    },
    /// `subject` is a task, or one of its expectations.
    #[error("the `when` of {subject} needs the version of {}, which is not known", product.as_str())]
    UnknownVersion { subject: String, product: Product },
    #[error(
        "task {task:?} is written to go from {from} to {to}, but the cluster would already start with {start}"
    )]
    LostUpgrade {
        task: String,
        from: String,
        to: String,
        start: String,
    },
    #[error(
        "the upgrade to {version} installs the {program} of its node image, not that of --{program}"
    )]
    ReplacedBinary { program: String, version: String },
    #[error(
        "the acknowledged writes could not be read back before task {task:?}, or at any later time: {reason}"
    )]
    UnreadWrites { task: String, reason: String },
}

impl Substitution {
    /// How to get what was named, or how to ask for the substitute.
    pub fn remedy(&self) -> String {
        match self {
            Self::UnusedCluster { .. } => String::from(
                "add a task with `init` or `create`; if a command creates the cluster, remove this key",
            ),
            Self::UnusedNode { .. } => format!(
                "use a workflow that joins all nodes of the file, such as join/untimed; \
                 to test without this node, add {IGNORE_EXTRA_NODES_FLAG}"
            ),
            Self::MissingFile(file) => format!(
                "supply it with `{}`, or with `cluster.nodes` in a workflow",
                file.volume_flag()
            ),
            Self::ConvertedDocuments { .. } => String::from(
                "convert the file with `kubeadm config migrate` of an older version, \
                 or choose such a version with --kubernetes",
            ),
            Self::UnavailableVersion { product, .. } => format!(
                "to test the file with another version, add {} VERSION",
                product.version_flag()
            ),
            Self::VersionOfImage { actual, .. } => format!(
                "name another image, or ask for {actual} in the workflow, or with --var if it has a variable"
            ),
            Self::EtcdOfRelease { .. } => String::from(
                "remove `imageTag` from the file, or name images with that etcd: --image and --against-image",
            ),
            Self::UnknownNewestPatch {
                minor, available, ..
            } => format!(
                "write an exact version in place of {minor}, such as {available}, \
                 or add --offline to take a version that has an image"
            ),
            Self::UnknownVersion { .. } => String::from(
                "remove it from `when`. A watched cluster has versions only after the task that creates it, \
                 and etcd alone has no Kubernetes",
            ),
            Self::LostUpgrade { from, .. } => format!(
                "start with another version, such as {from}; if you mean it, \
                 name the new version too, with --upgrade-image or with --var if the step has a variable"
            ),
            Self::ReplacedBinary { .. } => String::from(
                "name the image to upgrade to with --upgrade-image; \
                 `joinder build node-image-variant` puts your binary into one",
            ),
            Self::UnreadWrites { .. } => String::from(
                "let an earlier task wait until etcd responds, or add `invariants: {off: [damage-lost-writes]}`",
            ),
        }
    }

    /// The message and the remedy in one sentence.
    pub fn describe(&self) -> String {
        format!("{self}; {}", self.remedy())
    }
}

//! `copy`: copies files into nodes, out of them, and from node to node.

use std::ffi::OsStr;
use std::fmt;
use std::path::{self, PathBuf};

use async_trait::async_trait;
use schemars::JsonSchema;
use serde::Deserialize;
use tempfile::TempDir;
use thiserror::Error;

use super::{
    CaseContext, Concurrency, PlannedCluster, Result, RunStep, StepError, TaskContext,
    for_each_node,
};
use joinder_cluster::node::Node;
use joinder_cluster::{
    Cluster, EmptySelection, Topology, check_selector, select_nodes, select_one_node,
};
use joinder_model::workflow::{Findings, KeyPath, Selector, SelectorError, SelectorTerm};

/// Copies a file or directory into nodes, out of one node, or from one node to others, like `docker cp`.
///
/// ```yaml
/// - {name: in, copy: {from: ./patches, to: "control-planes:/etc/kubernetes/"}}
/// - {name: in two, copy: {from: ./audit.yaml, to: "cp2,cp3:/etc/audit.yaml"}}
/// - {name: out, copy: {from: "leader:/etc/kubernetes/manifests/etcd.yaml", to: ./etcd.yaml}}
/// - {name: over, copy: {from: "cp1:/etc/kubernetes/admin.conf", to: "workers:/etc/kubernetes/"}}
/// ```
///
/// A path in nodes is written as `NODES:/PATH`. If the target is an existing directory, the copy goes into it; otherwise its parent must
/// exist. Modes are kept; in nodes the owner is root. If `from` is a link, it is followed; links inside a directory are copied as links.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Copy {
    /// The file or directory: a path on this machine, or `NODE:/PATH` in one node.
    pub from: Location,
    /// The target: a path on this machine, or `NODES:/PATH`.
    pub to: Location,
    /// Succeed if the step selects no node.
    #[serde(default)]
    pub allow_empty: bool,
}

/// A path on this machine or in nodes.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
pub enum Location {
    /// On this machine.
    #[serde(rename = "Here")]
    Local(PathBuf),
    /// An absolute path in nodes.
    Nodes(Selector, String),
}

#[derive(Debug, Error)]
pub enum LocationError {
    #[error(
        "{0:?} is not an absolute path in a node\nhelp: write it as NODES:/PATH, as in cp2:/tmp/h"
    )]
    RelativePath(String),
    #[error("{0}")]
    InvalidSelector(SelectorError),
}

impl TryFrom<String> for Location {
    type Error = LocationError;

    /// Parses `NODES:/PATH`, such as `cp2:/etc/hosts`, as a path in nodes, and other texts as paths on this machine.
    fn try_from(text: String) -> Result<Self, LocationError> {
        let Some((nodes, path)) = text.split_once(':') else {
            return Ok(Self::Local(text.into()));
        };
        // In `./a:/b`, the colon is part of a file name.
        if nodes.is_empty() || nodes.contains('/') {
            return Ok(Self::Local(text.into()));
        }

        let is_absolute = path.starts_with('/');
        match parse_nodes(nodes) {
            Ok(selector) if is_absolute => Ok(Self::Nodes(selector, path.to_owned())),
            // `cp2:hosts` is more likely a mistake than the name of a local file.
            Ok(_) => Err(LocationError::RelativePath(path.to_owned())),
            // In `pc2:/etc/hosts`, the nodes are mistyped.
            Err(error) if is_absolute => Err(LocationError::InvalidSelector(error)),
            Err(_) => Ok(Self::Local(text.into())),
        }
    }
}

/// Parses a list such as `cp2,workers`.
fn parse_nodes(list: &str) -> Result<Selector, SelectorError> {
    let mut terms: Vec<SelectorTerm> = Vec::new();
    for term in list.split(',') {
        terms.push(term.trim().parse()?);
    }
    Ok(Selector(terms))
}

impl Location {
    fn is_local(&self) -> bool {
        matches!(self, Self::Local(_))
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Local(path) => path.display().fmt(f),
            Self::Nodes(nodes, path) => write!(f, "{nodes}:{path}"),
        }
    }
}

#[async_trait(?Send)]
impl RunStep for Copy {
    fn describe(&self) -> String {
        format!("copy {} to {}", self.from, self.to)
    }

    /// Reports invalid selectors, a source in several nodes, and a copy in which no node takes part.
    fn check(&self, path: &KeyPath, cluster: &mut PlannedCluster, findings: &mut Findings<'_>) {
        if self.from.is_local() && self.to.is_local() {
            let help = "write the path in nodes as NODES:/PATH, as in cp2:/etc/hosts";
            findings.report_with_help(path, "both sides of the copy are on this machine", help);
        }
        if let Location::Nodes(source_nodes, _) = &self.from {
            check_single_source(source_nodes, &cluster.topology, &path.key("from"), findings);
        }
        if let Location::Nodes(target_nodes, _) = &self.to {
            check_selector(
                target_nodes,
                &cluster.topology,
                EmptySelection::AllowedIf(self.allow_empty),
                &path.key("to"),
                findings,
            );
        }
    }

    /// Copies the source to the target, by way of this machine.
    async fn run(&self, context: &CaseContext, task: &TaskContext<'_>) -> Result<()> {
        let cluster = context.cluster()?;
        // A copy from one node to others goes through this folder.
        let staging_dir =
            TempDir::new().map_err(|error| copy_error(&self.from, &self.to, error))?;

        let source = self
            .download_if_in_node(context, &cluster, staging_dir.path())
            .await?;
        let Location::Nodes(selector, target_path) = &self.to else {
            // A download goes straight to a target on this machine, so the copy is complete.
            return Ok(());
        };

        let nodes = select_nodes(&cluster, selector, self.allow_empty).await?;
        let result = for_each_node(
            "copy",
            &nodes,
            Concurrency::Sequential,
            task.stop,
            async |node| source.copy_into(context, node, target_path).await,
        )
        .await;

        if let Err(error) = staging_dir.close() {
            context.events.warn(format!(
                "cannot delete the temporary copy of {}: {error}",
                source.label
            ));
        }
        result
    }
}

impl Copy {
    /// Returns where the source is on this machine, after downloading it if it is in a node.
    async fn download_if_in_node(
        &self,
        context: &CaseContext,
        cluster: &Cluster,
        staging_dir: &path::Path,
    ) -> Result<LocalSource> {
        match &self.from {
            Location::Local(path) => Ok(LocalSource {
                path: path.clone(),
                label: path.display().to_string(),
            }),
            Location::Nodes(selector, path_in_node) => {
                let node = select_one_node(cluster, selector).await?;
                self.download(context, &node, path_in_node, staging_dir)
                    .await
            }
        }
    }

    /// Copies the source out of a node: straight to the target if that is on this machine, and otherwise into
    /// `staging_dir`.
    async fn download(
        &self,
        context: &CaseContext,
        node: &Node,
        path_in_node: &str,
        staging_dir: &path::Path,
    ) -> Result<LocalSource> {
        let label = format!("{}:{path_in_node}", node.name);
        let path = match &self.to {
            Location::Local(target) => target.clone(),
            Location::Nodes(..) => staging_dir.join(staged_file_name(path_in_node)),
        };

        let skipped = node
            .copy_out(path_in_node, &path)
            .await
            .map_err(|error| copy_error(&label, &self.to, error))?;
        warn_of_skipped_files(context, &label, &skipped);
        Ok(LocalSource { path, label })
    }
}

/// Reports a source whose selector selects no node, or more than one.
fn check_single_source(
    selector: &Selector,
    topology: &Topology,
    path: &KeyPath,
    findings: &mut Findings<'_>,
) {
    // This reports an empty selection.
    let selected = check_selector(selector, topology, EmptySelection::Never, path, findings);
    let count = selected.nodes.len();
    if count > 1 {
        let message =
            format!("{selector} selects {count} nodes, and their files would replace each other");
        findings.report_with_help(path, message, "copy from one node in each task");
    }
}

/// The last part of the path, or `root` for `/`.
fn staged_file_name(path_in_node: &str) -> &OsStr {
    let file_name = path::Path::new(path_in_node).file_name();
    file_name.unwrap_or(OsStr::new("root"))
}

/// The source of a copy, once it is on this machine.
struct LocalSource {
    path: PathBuf,
    /// Where it comes from, for messages.
    label: String,
}

impl LocalSource {
    async fn copy_into(&self, context: &CaseContext, node: &Node, target_path: &str) -> Result<()> {
        let target = format!("{}:{target_path}", node.name);
        let skipped = node
            .copy_in(&self.path, target_path)
            .await
            .map_err(|error| copy_error(&self.label, &target, error))?;

        warn_of_skipped_files(context, &format!("{} to {target}", self.label), &skipped);
        Ok(())
    }
}

fn copy_error(
    from: impl fmt::Display,
    to: impl fmt::Display,
    cause: impl fmt::Display,
) -> StepError {
    StepError::Failed(format!("cannot copy {from} to {to}: {cause}"))
}

fn warn_of_skipped_files(context: &CaseContext, copy: &str, skipped: &[String]) {
    if !skipped.is_empty() {
        context
            .events
            .warn(format!("copy of {copy} skipped {}", skipped.join("; ")));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_stand_before_an_absolute_path() {
        for (text, in_nodes) in [
            ("cp2:/etc", true),
            ("@cp*:/x", true),
            ("all:/", true),
            ("./a:/b", false),
            ("a.txt", false),
            ("C:x", false),
        ] {
            assert_eq!(
                matches!(Location::try_from(text.to_owned()), Ok(Location::Nodes(..))),
                in_nodes,
                "{text}"
            );
        }

        for text in ["nobody:/etc", "cp2:tmp/h"] {
            assert!(Location::try_from(text.to_owned()).is_err(), "{text}");
        }
    }
}

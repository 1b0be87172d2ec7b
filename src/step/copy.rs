//! `copy`: copies files into nodes, out of them, and from node to node.

use std::fmt;
use std::path::{self, PathBuf};

use schemars::JsonSchema;
use serde::Deserialize;
use tempfile::TempDir;

use super::{Result, RunStep, Shape, StepError, TaskContext, World, each};
use crate::cluster::{Empty, look_up, only, select};
use crate::workflow::{Findings, Path, Pick, Selector};

/// Copies a file or folder into nodes, out of one node, or from one node to others, like `docker cp`.
///
/// ```yaml
/// - {name: in, copy: {from: ./patches, to: "control-planes:/etc/kubernetes/"}}
/// - {name: in two, copy: {from: ./audit.yaml, to: "cp2,cp3:/etc/audit.yaml"}}
/// - {name: out, copy: {from: "leader:/etc/kubernetes/manifests/etcd.yaml", to: ./etcd.yaml}}
/// - {name: over, copy: {from: "cp1:/etc/kubernetes/admin.conf", to: "workers:/etc/kubernetes/"}}
/// ```
///
/// A path in nodes is written as `NODES:/PATH`. If the target is an existing folder, the copy goes into it; otherwise its parent must
/// exist. Modes are kept; in nodes the owner is root. If `from` is a link, it is followed; links inside a folder are copied as links.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Copy {
    /// The file or folder: a path on this machine, or `NODE:/PATH` in one node.
    pub from: Location,
    /// The target: a path on this machine, or `NODES:/PATH`.
    pub to: Location,
    /// Succeed when `to` selects no node.
    #[serde(default)]
    pub allow_empty: bool,
}

/// A path on this machine or in nodes.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
pub enum Location {
    /// On this machine.
    Here(PathBuf),
    /// An absolute path in nodes.
    Nodes(Selector, String),
}

impl TryFrom<String> for Location {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        // ./a:/b is a local path
        let Some((nodes, path)) = text
            .split_once(':')
            .filter(|(nodes, _)| !nodes.is_empty() && !nodes.contains('/'))
        else {
            return Ok(Self::Here(text.into()));
        };
        let picks: Result<Vec<Pick>, String> =
            nodes.split(',').map(|pick| pick.trim().parse()).collect();
        match picks {
            Ok(picks) if path.starts_with('/') => Ok(Self::Nodes(Selector(picks), path.to_owned())),
            Ok(_) => Err(format!(
                "{path:?} is not an absolute path in a node\nhelp: write it as NODES:/PATH, as in cp2:/tmp/h"
            )),
            Err(why) if path.starts_with('/') => Err(why),
            Err(_) => Ok(Self::Here(text.into())),
        }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Here(path) => path.display().fmt(f),
            Self::Nodes(nodes, path) => write!(f, "{nodes}:{path}"),
        }
    }
}

impl RunStep for Copy {
    fn describe(&self) -> String {
        format!("copy {} to {}", self.from, self.to)
    }

    fn check(&self, at: &Path, cluster: &mut Shape, findings: &mut Findings<'_>) {
        if let Location::Nodes(node, _) = &self.from {
            let selected = look_up(
                node,
                &cluster.topology,
                Empty::Never,
                &at.key("from"),
                findings,
            );
            if selected.nodes.len() > 1 {
                let what = format!(
                    "{node} selects {} nodes, and their files would replace each other",
                    selected.nodes.len()
                );
                findings.wrong_with(&at.key("from"), what, "copy from one node in each task");
            }
        }
        match (&self.from, &self.to) {
            (_, Location::Nodes(nodes, _)) => {
                look_up(
                    nodes,
                    &cluster.topology,
                    Empty::Allowed(self.allow_empty),
                    &at.key("to"),
                    findings,
                );
            }
            (Location::Here(_), Location::Here(_)) => {
                let help = "write the path in nodes as NODES:/PATH, as in cp2:/etc/hosts";
                findings.wrong_with(at, "both sides of the copy are on this machine", help);
            }
            (Location::Nodes(..), Location::Here(_)) => {}
        }
    }

    async fn run(&self, world: &World, task: &TaskContext<'_>) -> Result<()> {
        let cluster = world.cluster()?;
        let failed = |from: &str, to: &str, why: &dyn fmt::Display| {
            StepError::Failed(format!("cannot copy {from} to {to}: {why}"))
        };
        // holds files on their way from one node to others
        let between = TempDir::new()
            .map_err(|why| failed(&self.from.to_string(), &self.to.to_string(), &why))?;
        let (from, source) = match &self.from {
            Location::Here(from) => (from.clone(), from.display().to_string()),
            Location::Nodes(node, from) => {
                let node = only(&cluster, node).await?;
                let source = format!("{}:{from}", node.name);
                let to = match &self.to {
                    Location::Here(to) => to.clone(),
                    Location::Nodes(..) => between.path().join(
                        path::Path::new(from)
                            .file_name()
                            .unwrap_or_else(|| "root".as_ref()),
                    ),
                };
                let left_out = node
                    .copy_out(from, &to)
                    .await
                    .map_err(|why| failed(&source, &self.to.to_string(), &why))?;
                warn(world, &source, &left_out);
                (to, source)
            }
        };
        let Location::Nodes(nodes, to) = &self.to else {
            return Ok(());
        };
        let nodes = select(&cluster, nodes, self.allow_empty).await?;
        let copied = each("copy", &nodes, false, task.stop, async |node| {
            let target = format!("{}:{to}", node.name);
            let left_out = node
                .copy_in(&from, to)
                .await
                .map_err(|why| failed(&source, &target, &why))?;
            warn(world, &format!("{source} to {target}"), &left_out);
            Ok(())
        })
        .await;
        if let Err(why) = between.close() {
            world.events.warn(format!(
                "cannot delete the temporary copy of {source}: {why}"
            ));
        }
        copied
    }
}

fn warn(world: &World, what: &str, left_out: &[String]) {
    if !left_out.is_empty() {
        let text = format!("copy of {what} skipped {}", left_out.join("; "));
        world.events.warn(text);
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

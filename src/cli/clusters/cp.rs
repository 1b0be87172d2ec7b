//! `joinder cp`: copies files into nodes, or out of one.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, bail};

use super::select_nodes::{select_container_without_agent, select_nodes};
use joinder_cluster::node::{self, Node};
use joinder_containers::engine::ContainerEngine;
use joinder_frontend::connect::attach_cluster;
use joinder_frontend::signals::connect_engine_unless_stopped;
use joinder_frontend::{CommandResult, EnvironmentError, Exit, Signals, UsageError, stderr};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Direction {
    IntoNodes,
    OutOfNode,
}

/// `NODES:/PATH`.
#[derive(Debug, PartialEq, Eq)]
struct RemotePath<'a> {
    selector: &'a str,
    path: &'a str,
}

impl<'a> RemotePath<'a> {
    /// Parses `NODES:/PATH`. Returns `None` for a text without a colon, which is a local path. As in kinder, a local path cannot
    /// contain a colon.
    fn parse(text: &'a str) -> anyhow::Result<Option<Self>> {
        let Some((selector, path)) = text.split_once(':') else {
            return Ok(None);
        };

        if path.contains(':') {
            bail!("{text:?} has more than one colon");
        }
        if selector.is_empty() || path.is_empty() {
            bail!("{text:?} lacks the nodes or the path; write it as in cp1:/etc/hosts");
        }
        Ok(Some(Self { selector, path }))
    }
}

#[derive(Debug, PartialEq, Eq)]
struct Transfer<'a> {
    direction: Direction,
    local: &'a str,
    remote: RemotePath<'a>,
}

impl<'a> Transfer<'a> {
    /// Parses the two arguments of `joinder cp`, of which exactly one must name nodes.
    fn parse(from: &'a str, to: &'a str) -> anyhow::Result<Self> {
        match (RemotePath::parse(from)?, RemotePath::parse(to)?) {
            (Some(remote), None) => Ok(Self {
                direction: Direction::OutOfNode,
                local: to,
                remote,
            }),
            (None, Some(remote)) => Ok(Self {
                direction: Direction::IntoNodes,
                local: from,
                remote,
            }),
            (None, None) => bail!(
                "neither {from:?} nor {to:?} names a node; write one of them as in cp1:/etc/hosts"
            ),
            (Some(_), Some(_)) => {
                bail!("both {from:?} and {to:?} name nodes; copy to this machine first")
            }
        }
    }

    fn describe_source(&self, container: &str) -> String {
        match self.direction {
            Direction::IntoNodes => self.local.to_owned(),
            Direction::OutOfNode => format!("{container}:{}", self.remote.path),
        }
    }

    fn describe_failure(&self, container: &str) -> String {
        match self.direction {
            Direction::IntoNodes => format!("cannot copy {} to {container}", self.local),
            Direction::OutOfNode => format!("cannot copy {} of {container}", self.remote.path),
        }
    }
}

/// What files are copied into, or out of.
enum Target {
    Node(Arc<Node>),
    /// The name of a container that runs no agent of joinder, so that the engine has to copy the files.
    Container(String),
}

impl Target {
    fn name(&self) -> &str {
        match self {
            Self::Node(node) => &node.name,
            Self::Container(name) => name,
        }
    }
}

pub(crate) async fn copy(cluster_name: &str, from: &str, to: &str) -> CommandResult {
    let transfer =
        Transfer::parse(from, to).map_err(|error| Exit::BadCommandLine.because(error))?;

    let signals = Signals::listen();
    let result = select_and_copy(cluster_name, &transfer, &signals).await;
    signals.finish_command(result.map(|()| Exit::Passed))
}

/// Does the work of `joinder cp`: finds the nodes or the container that the transfer names, and copies to or from them. The first
/// signal, which cancels `stop.soft`, ends the copy at once.
async fn select_and_copy(
    cluster_name: &str,
    transfer: &Transfer<'_>,
    signals: &Signals,
) -> anyhow::Result<()> {
    let engine = connect_engine_unless_stopped(signals).await?.runtime;
    let selector = transfer.remote.selector;
    let targets = select_targets(&engine, cluster_name, selector).await?;
    if transfer.direction == Direction::OutOfNode && targets.len() > 1 {
        bail!(UsageError(format!(
            "{selector} matches {} nodes; name one to copy from",
            targets.len()
        )));
    }

    tokio::select! {
        result = copy_each(transfer, &targets, engine.as_ref()) => result,
        () = signals.stop.soft.cancelled() => bail!("stopped while copying; the file may be incomplete at its destination"),
    }
}

/// Finds the containers that `selector` names in the cluster. These are nodes, or else the load balancer or the
/// external etcd, which run no agent of joinder. Fails if a selected node is not running.
async fn select_targets(
    engine: &Arc<dyn ContainerEngine>,
    cluster_name: &str,
    selector: &str,
) -> anyhow::Result<Vec<Target>> {
    let containers = joinder_cluster::find_cluster(engine.as_ref(), cluster_name).await?;
    if let Some(container) = select_container_without_agent(&containers, selector)? {
        return Ok(vec![Target::Container(container)]);
    }

    let cluster = attach_cluster(engine, cluster_name).await?;
    let nodes = select_nodes(&cluster, selector).await?;
    if let Some(absent) = nodes.absent.first() {
        bail!(EnvironmentError(absent.to_string()));
    }
    Ok(nodes.running.into_iter().map(Target::Node).collect())
}

/// Copies into or out of each target in turn, and warns of files that were skipped.
async fn copy_each(
    transfer: &Transfer<'_>,
    targets: &[Target],
    engine: &dyn ContainerEngine,
) -> anyhow::Result<()> {
    for target in targets {
        let skipped = copy_files(transfer, target, engine).await?;
        if !skipped.is_empty() {
            let source = transfer.describe_source(target.name());
            stderr::warn(format!(
                "the copy of {source} skipped {}",
                skipped.join("; ")
            ));
        }
    }
    Ok(())
}

/// Copies into or out of one target. Returns a description of each file that was skipped.
async fn copy_files(
    transfer: &Transfer<'_>,
    target: &Target,
    engine: &dyn ContainerEngine,
) -> anyhow::Result<Vec<String>> {
    let local = Path::new(transfer.local);
    let remote = transfer.remote.path;

    let result = match (target, transfer.direction) {
        (Target::Node(node), Direction::IntoNodes) => node.copy_in(local, remote).await,
        (Target::Node(node), Direction::OutOfNode) => node.copy_out(remote, local).await,
        (Target::Container(name), Direction::IntoNodes) => {
            node::copy_into_container(engine, name, local, remote).await
        }
        (Target::Container(name), Direction::OutOfNode) => {
            node::copy_from_container(engine, name, remote, local).await
        }
    };
    result.with_context(|| transfer.describe_failure(target.name()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exactly_one_side_names_nodes() {
        assert_eq!(
            Transfer::parse("./a", "@cp*:/b").expect("fine"),
            Transfer {
                direction: Direction::IntoNodes,
                local: "./a",
                remote: RemotePath {
                    selector: "@cp*",
                    path: "/b"
                }
            }
        );
        assert_eq!(
            Transfer::parse("cp1:/a", "b").expect("fine"),
            Transfer {
                direction: Direction::OutOfNode,
                local: "b",
                remote: RemotePath {
                    selector: "cp1",
                    path: "/a"
                }
            }
        );

        for (from, to, expected) in [
            ("a", "b", "neither"),
            ("cp1:/a", "cp2:/a", "both"),
            ("cp1:", "b", "lacks"),
            (":/a", "b", "lacks"),
            ("a:b:c", "d", "more than one"),
        ] {
            let error = Transfer::parse(from, to).expect_err("wrong").to_string();
            assert!(error.contains(expected), "{from} {to}: {error}");
        }
    }
}

//! `joinder cp`: copies files into nodes, or out of one.

use std::path::Path;

use anyhow::{Context, anyhow, bail};

use super::exec::{beside, select};
use super::{ATTACH, Ended, EnvironmentError, Exit, Signals, UsageError, stderr};
use crate::cluster;
use crate::cluster::node::{self, NodeError};

/// A copy into nodes, or out of one.
#[derive(Debug, PartialEq, Eq)]
struct Transfer<'a> {
    is_out: bool,
    /// The local path.
    here: &'a str,
    nodes: &'a str,
    /// The path in the nodes.
    path: &'a str,
}

pub(super) async fn cp(name: &str, from: &str, to: &str) -> Ended {
    let transfer = parse(from, to).map_err(|e| Exit::BadCommandLine.because(e))?;
    let signals = Signals::listen();
    signals.end(run(name, transfer, &signals).await)?;
    Ok(signals.or(Exit::Passed))
}

/// Exactly one side names nodes, before its only colon.
fn parse<'a>(from: &'a str, to: &'a str) -> anyhow::Result<Transfer<'a>> {
    match (side(from)?, side(to)?) {
        (None, None) => bail!(
            "neither {from:?} nor {to:?} names a node; write one of them as in cp1:/etc/hosts"
        ),
        (Some(_), Some(_)) => {
            bail!("both {from:?} and {to:?} name nodes; copy to this machine first")
        }
        (Some((nodes, path)), None) => Ok(Transfer {
            is_out: true,
            here: to,
            nodes,
            path,
        }),
        (None, Some((nodes, path))) => Ok(Transfer {
            is_out: false,
            here: from,
            nodes,
            path,
        }),
    }
}

/// The nodes and the path in them; `None` for a local path.
fn side(text: &str) -> anyhow::Result<Option<(&str, &str)>> {
    match text.split(':').collect::<Vec<_>>()[..] {
        [_] => Ok(None),
        ["", _] | [_, ""] => Err(anyhow!(
            "{text:?} lacks the nodes or the path; write it as in cp1:/etc/hosts"
        )),
        // a local path may contain a colon, but kinder refuses it too
        [nodes, path] => Ok(Some((nodes, path))),
        _ => Err(anyhow!("{text:?} has more than one colon")),
    }
}

async fn run(
    name: &str,
    Transfer {
        is_out,
        here,
        nodes: wanted,
        path,
    }: Transfer<'_>,
    signals: &Signals,
) -> anyhow::Result<()> {
    let file = Path::new(here);
    let copied = |node: &str, left: Result<Vec<String>, NodeError>| {
        let (what, copy) = if is_out {
            (format!("{node}:{path}"), format!("{path} of {node}"))
        } else {
            (here.to_owned(), format!("{here} to {node}"))
        };
        let left = left.with_context(|| format!("cannot copy {copy}"))?;
        if !left.is_empty() {
            stderr::say(&format!(
                "warning: the copy of {what} skipped {}",
                left.join("; ")
            ));
        }
        anyhow::Ok(())
    };
    let (runtime, _) = signals.engine().await?;
    let container = beside(&cluster::find(runtime.as_ref(), name).await?, wanted)?;
    let mut nodes = Vec::new();
    if container.is_none() {
        let (selected, absent) =
            select(&cluster::attach(&runtime, name, ATTACH).await?, wanted).await?;
        if let Some(absent) = absent.first() {
            bail!(EnvironmentError(absent.to_string()));
        }
        nodes = selected;
    }
    if is_out && nodes.len() > 1 {
        bail!(UsageError(format!(
            "{wanted} matches {} nodes; name one to copy from",
            nodes.len()
        )));
    }
    let copy = async {
        // it runs no agent, so the engine copies
        if let Some(name) = &container {
            let runtime = runtime.as_ref();
            copied(
                name,
                if is_out {
                    node::copy_from_container(runtime, name, path, file).await
                } else {
                    node::copy_into_container(runtime, name, file, path).await
                },
            )?;
        }
        for node in &nodes {
            copied(
                &node.name,
                if is_out {
                    node.copy_out(path, file).await
                } else {
                    node.copy_in(file, path).await
                },
            )?;
        }
        Ok(())
    };
    tokio::select! {
        copied = copy => copied,
        () = signals.stop.soft.cancelled() => Err(anyhow!("stopped while copying; the file may be incomplete at its destination")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn just_one_side_names_nodes() {
        let copy = |is_out, here, nodes, path| Transfer {
            is_out,
            here,
            nodes,
            path,
        };
        assert_eq!(
            parse("./a", "@cp*:/b").expect("fine"),
            copy(false, "./a", "@cp*", "/b")
        );
        assert_eq!(
            parse("cp1:/a", "b").expect("fine"),
            copy(true, "b", "cp1", "/a")
        );
        for (from, to, says) in [
            ("a", "b", "neither"),
            ("cp1:/a", "cp2:/a", "both"),
            ("cp1:", "b", "lacks"),
            (":/a", "b", "lacks"),
            ("a:b:c", "d", "more than one"),
        ] {
            let why = parse(from, to).expect_err("wrong").to_string();
            assert!(why.contains(says), "{from} {to}: {why}");
        }
    }
}

//! `joinder exec`: runs a command in one or more nodes and returns its exit code.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::args::ExecArgs;
use super::{
    ATTACH, Ended, EnvironmentError, Exit, InvokedAs, OutputError, Signals, UsageError, stderr,
    stdout, terminal,
};
use crate::agent::{AgentError, Output, Pipe};
use crate::cluster::node::Node;
use crate::cluster::{self, Absent, Cluster, Found};
use crate::engine::Runtime;
use crate::sys::stop::Stop;
use crate::workflow::{Pick, Selector};

/// Runs the command in one node after the other; the first exit code other than 0 is returned.
pub(super) async fn exec(args: &ExecArgs, called: InvokedAs) -> Ended {
    let signals = Signals::listen();
    match run(args, called, &signals).await {
        // The reader is gone (`| head -1`), so nothing is left to report.
        Err(e)
            if e.downcast_ref::<OutputError>()
                .is_some_and(|e| e.0.kind() == std::io::ErrorKind::BrokenPipe) =>
        {
            Ok(Exit::Unexpected)
        }
        ended => Ok(signals.or(signals.end(ended)?)),
    }
}

async fn run(args: &ExecArgs, called: InvokedAs, signals: &Signals) -> anyhow::Result<Exit> {
    let stop = &signals.stop;
    let (runtime, _) = signals.engine().await?;
    if let Some(container) = beside(
        &cluster::find(runtime.as_ref(), &args.cluster.name).await?,
        &args.node,
    )? {
        if args.interactive {
            return Ok(Exit::Remote(
                terminal::connect(&container, args, BTreeMap::new(), stop).await?,
            ));
        }
        return Ok(Exit::Remote(
            plain(runtime.as_ref(), &container, &args.command, stop).await?,
        ));
    }
    let cluster = cluster::attach(&runtime, &args.cluster.name, ATTACH).await?;
    let (nodes, absent) = select(&cluster, &args.node).await?;
    if args.interactive {
        return match (&nodes[..], &absent[..]) {
            ([node], []) => Ok(Exit::Remote(
                terminal::connect(&node.name, args, node.env(), stop).await?,
            )),
            ([], [node]) => anyhow::bail!(EnvironmentError(node.to_string())),
            _ => anyhow::bail!(UsageError(format!(
                "{:?} is several nodes; -i needs a single one, such as cp1",
                args.node
            ))),
        };
    }
    for node in &absent {
        stderr::say(&format!("error: {node}"));
    }
    let several = nodes.len() > 1;
    let mut code = 0;
    for node in nodes {
        if several {
            stderr::say(&format!("# {}", node.name));
        }
        let ended = follow(&node, &args.command, stop).await?;
        code = if code == 0 { ended } else { code };
        if stop.soft.is_cancelled() || !called.goes_on(code) {
            break;
        }
    }
    Ok(answer(code, &absent))
}

/// The container of `@lb` or `@etcd`, which runs no agent.
pub(super) fn beside(found: &Found, wanted: &str) -> anyhow::Result<Option<String>> {
    let (container, what) = match wanted.to_ascii_lowercase().as_str() {
        "@lb" => (&found.load_balancer, "load balancer"),
        "@etcd" => (&found.external_etcd, "external etcd"),
        _ => return Ok(None),
    };
    let Some(container) = container else {
        anyhow::bail!(EnvironmentError(format!(
            "cluster {:?} has no {what}",
            found.name
        )))
    };
    Ok(Some(container.name.clone()))
}

/// Runs a command through the engine, which cannot stop it.
async fn plain(
    runtime: &dyn Runtime,
    name: &str,
    command: &[String],
    stop: &Stop,
) -> anyhow::Result<u8> {
    let exec = runtime.exec(name, command).await?;
    terminal::follow(runtime, &exec.id, exec.output, name, stop).await
}

/// A failed command takes precedence over nodes that did not answer.
fn answer(code: u8, absent: &[Absent]) -> Exit {
    if code == 0 && !absent.is_empty() {
        Exit::BadEnvironment
    } else {
        Exit::Remote(code)
    }
}

async fn follow(node: &Node, command: &[String], stop: &Stop) -> anyhow::Result<u8> {
    let mut process = node.command(command.to_vec(), BTreeMap::new());
    loop {
        let Some(output) = process.next_or_stop(stop).await else {
            return Ok(137);
        };
        match output {
            Ok(Output::Line {
                pipe, text, more, ..
            }) => {
                let end = if more { "" } else { "\n" };
                stdout::forward(pipe == Pipe::Err, format!("{text}{end}").as_bytes())
                    .map_err(OutputError)?;
            }
            // The shell's message for a program that was ended by a signal.
            Ok(Output::Exited { code, signal }) => {
                return Ok(u8::try_from(code.or(signal.map(|s| 128 + s)).unwrap_or(1)).unwrap_or(1));
            }
            // The shell's exit code for a missing program.
            Err(e @ AgentError::Refused { .. }) => {
                stderr::say(&format!("error: {e}"));
                return Ok(127);
            }
            Err(e) => return Err(e.into()),
        }
    }
}

/// Nodes by the names of workflows (`secondaries`, `cp2`, `leader`) or of kinder (`@cp*`, `@w1`), or by full name; several with commas.
pub(super) async fn select(
    cluster: &Cluster,
    wanted: &str,
) -> anyhow::Result<(Vec<Arc<Node>>, Vec<Absent>)> {
    let names = || {
        cluster
            .nodes
            .iter()
            .map(|node| &node.name)
            .chain(cluster.absent.iter().map(|node| &node.name))
    };
    let named = |word: &str| {
        // kinder's users omit the cluster's name
        let full = format!("{}-{word}", cluster.name);
        names()
            .find(|name| *name == word || **name == full)
            .map(|name| Pick::Name(name.clone()))
    };
    let words = wanted.split(',').map(str::trim);
    let picks: Vec<Pick> = words
        .map(|word| named(word).map_or_else(|| pick(word), Ok))
        .collect::<anyhow::Result<_>>()?;
    let of_etcd = picks
        .iter()
        .filter(|pick| pick.depends_on_etcd())
        .cloned()
        .collect();
    let asked = cluster::select(cluster, &Selector(of_etcd), true).await?;
    let members = cluster.with_member().map(|node| node.index);
    let down = cluster
        .absent
        .iter()
        .filter(|node| node.role.has_member())
        .map(|node| node.index);
    // a stopped node still counts as the first: selecting another one instead would be a surprise
    let first = members.chain(down).min().unwrap_or(0);
    let meant = |name: &str, role, index: u8| {
        picks
            .iter()
            .any(|pick| cluster::means(pick, name, role, index == first) == Some(true))
    };
    let is_asked = |node: &Arc<Node>| asked.iter().any(|asked| asked.name == node.name);
    let nodes: Vec<_> = cluster
        .nodes
        .iter()
        .filter(|node| meant(&node.name, node.role, node.index) || is_asked(node))
        .cloned()
        .collect();
    let absent: Vec<_> = cluster
        .absent
        .iter()
        .filter(|node| meant(&node.name, node.role, node.index))
        .cloned()
        .collect();
    if nodes.is_empty() && absent.is_empty() {
        let names: Vec<&str> = cluster.nodes.iter().map(|n| n.name.as_str()).collect();
        anyhow::bail!(EnvironmentError(format!(
            "no running node {wanted:?} in cluster {:?}; there are: {}",
            cluster.name,
            names.join(" ")
        )));
    }
    Ok((nodes, absent))
}

/// A word of a list. An invalid one is an error: skipping it would run the command in fewer nodes than intended.
fn pick(word: &str) -> anyhow::Result<Pick> {
    // kinder's names are not case-sensitive; joinder's own names may be written in the same way
    let lower = word.to_ascii_lowercase();
    let known: &str = match lower.strip_prefix('@') {
        Some(own @ ("leader" | "followers" | "learner")) => own,
        Some(_) => &lower,
        None => word,
    };
    known
        .parse()
        .map_err(|why: String| UsageError(why.replace("\nhelp: ", ": ")).into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::node::Role;

    #[test]
    fn a_misspelt_word_of_a_list_is_an_error() {
        let picks = |words: &str| {
            words
                .split(',')
                .map(pick)
                .collect::<anyhow::Result<Vec<_>>>()
        };
        assert_eq!(
            picks("cp1,worker2").expect("fine"),
            [Pick::ControlPlane(1), Pick::Worker(2)]
        );
        assert_eq!(
            picks("@CP*,@W2,@cpN").expect("fine"),
            [Pick::ControlPlanes, Pick::Worker(2), Pick::Secondaries]
        );
        assert_eq!(
            picks("@leader,learner").expect("fine"),
            [Pick::Leader, Pick::Learner]
        );
        let why = picks("cp1,wrker2").expect_err("no word").to_string();
        assert!(
            why.contains("\"wrker2\" is not a selector: use all"),
            "{why}"
        );
    }

    #[test]
    fn a_node_that_does_not_run_is_no_pass() {
        let absent = [Absent {
            name: "c-worker-1".into(),
            role: Role::Worker,
            index: 2,
            state: "exited".into(),
        }];
        assert_eq!(
            absent[0].to_string(),
            "c-worker-1 does not run: it is exited"
        );
        for (code, absent, want) in [
            (0, &absent[..], 4),
            (7, &absent, 7),
            (0, &[], 0),
            (7, &[], 7),
        ] {
            assert_eq!(answer(code, absent).code(), want);
        }
    }
}

//! `member: {start: …}`, and the founding members: starts a node's etcd.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{etcd_binary, retry};
use crate::agent::{AgentError, Call};
use crate::cluster::node::{Node, path};
use crate::cluster::{Cluster, only, peer_url, status};
use crate::event::{Event, Member, MemberId, NodeChange, Work};
use crate::step::{Result, StepError, World};
use crate::sys::clock::{Stamp, human};
use crate::sys::stop::Stop;
use crate::sys::wait::{Attempt, Patience, pause, wait};
use crate::sys::words;
use crate::workflow::{Selector, Span};

/// Time limit of one call.
const ASK: Duration = Duration::from_secs(5);
/// Time between two samples.
const EVERY: Duration = Duration::from_millis(20);
/// Time limit for founding members and restarts: longer than an election and the publish timeout together.
const LIMIT: Duration = Duration::from_mins(1);
const ETCD: &str = "etcd";

/// A node whose etcd is started.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StartMember {
    /// The node.
    pub node: Selector,
    /// What to wait for.
    #[serde(default)]
    pub until: Running,
    /// How long that may take. Default: the task's `timeout`.
    pub within: Option<Span>,
    /// How long to wait before the start. Default: not at all.
    pub delay: Option<Span>,
    /// Switch to this version of etcd, as in `3.6.16`. Default: keep the version.
    pub version: Option<String>,
}

words! {
    /// The state to wait for.
    #[derive(Default)]
    #[allow(clippy::enum_variant_names, reason = "the words in workflows")]
    Running {
        /// Its process runs.
        Running = "running",
        /// Its name is in a voter's member list.
        #[default]
        Started = "started",
        /// It answers clients and knows a leader.
        Serving = "serving",
    }
}

/// Starts the founding members in parallel, and waits until each knows a leader.
///
/// # Errors
/// [`StepError::Wait`] with the last lines of etcd's log.
pub(in crate::step) async fn found(
    world: &World,
    cluster: &Arc<Cluster>,
    stop: &Stop,
) -> Result<()> {
    let began = Stamp::now();
    let count = world
        .topology
        .etcd
        .as_ref()
        .map_or(0, |etcd| usize::from(etcd.members));
    let nodes: Vec<&Arc<Node>> = cluster.with_member().take(count).collect();
    let list: Vec<String> = nodes
        .iter()
        .map(|node| format!("{}={}", node.name, peer_url(node.address)))
        .collect();
    for node in &nodes {
        cluster.begin_member(&node.name, list.clone(), true);
    }
    try_join_all(nodes.iter().map(|node| launch(world, cluster, node))).await?;
    try_join_all(
        nodes
            .iter()
            .map(|node| until(cluster, node, Running::Serving, LIMIT, stop)),
    )
    .await?;
    world.events.worked(Work::Init, &cluster.name, began);
    Ok(())
}

/// Starts a node's etcd.
///
/// # Errors
/// [`StepError::Failed`] if it was never added or is already running; [`StepError::Wait`] with the last lines of its log.
pub(super) async fn start(
    world: &World,
    start: &StartMember,
    limit: Duration,
    stop: &Stop,
) -> Result<()> {
    let cluster = world.cluster()?;
    let node = only(&cluster, &start.node).await?;
    if let Some(delay) = start.delay {
        pause(format!("delay of {delay}"), delay.0, &stop.soft).await?;
    }
    if let Some(version) = &start.version {
        etcd_binary::replace(world, &node, version).await?;
    }
    let began = Stamp::now();
    launch(world, &cluster, &node).await?;
    until(
        &cluster,
        &node,
        start.until,
        start.within.map_or(limit, |within| within.0),
        stop,
    )
    .await?;
    world.events.note(format!(
        "etcd of {} is {} {} after its start",
        node.name,
        start.until.as_str(),
        human(Stamp::now().since(began))
    ));
    Ok(())
}

/// Restarts a node's etcd with the same settings, and waits until it serves clients.
///
/// # Errors
/// As [`start`].
pub(in crate::step) async fn again(world: &World, node: &Node, stop: &Stop) -> Result<()> {
    let cluster = world.cluster()?;
    launch(world, &cluster, node).await?;
    until(&cluster, node, Running::Serving, LIMIT, stop).await
}

async fn launch(world: &World, cluster: &Cluster, node: &Node) -> Result<()> {
    let failed = |why: &str| StepError::Failed(format!("start etcd of {}: {why}", node.name));
    let etcd = world
        .topology
        .etcd
        .as_ref()
        .ok_or_else(|| failed("this cluster has Kubernetes"))?;
    let start = cluster
        .start_of(&node.name)
        .ok_or_else(|| failed("it was never added to the member list"))?;
    if node
        .agent()
        .ask(
            Call::Runs {
                program: ETCD.into(),
            },
            ASK,
        )
        .await
        .is_ok()
    {
        return Err(failed("it is already running"));
    }
    let spawn = Call::Spawn {
        argv: etcd.argv(&node.name, node.address, &start),
        env: etcd.env.clone(),
        log: path::ETCD_LOG.into(),
    };
    node.agent()
        .ask(spawn, ASK)
        .await
        .map_err(|e| failed(&e.to_string()))?;
    world.events.publish(Event::NodeChanged {
        node: node.name.clone(),
        change: NodeChange::EtcdStarted,
    });
    Ok(())
}

/// Waits until a node's etcd reaches a state, or has ended.
async fn until(
    cluster: &Cluster,
    node: &Node,
    state: Running,
    limit: Duration,
    stop: &Stop,
) -> Result<()> {
    let patience = Patience {
        limit,
        every: EVERY,
        stop: stop.soft.clone(),
    };
    let looked = wait(
        format!("etcd of {} {}", node.name, state.as_str()),
        &patience,
        || async {
            match node
                .agent()
                .ask(
                    Call::Runs {
                        program: ETCD.into(),
                    },
                    ASK,
                )
                .await
            {
                Ok(_) => {}
                // the machine may just be busy
                Err(e @ AgentError::Late { .. }) => return Attempt::NotYet(e.to_string()),
                Err(e @ (AgentError::Lost { .. } | AgentError::Refused { .. })) => {
                    return Attempt::Never(format!("{e}{}", last_words(node).await));
                }
            }
            let seen = match state {
                Running::Running => Ok(()),
                Running::Started => started(cluster, node).await,
                Running::Serving => match status(node).await {
                    Ok(status) if status.leader == MemberId(0) => Err("it knows no leader".into()),
                    Ok(_) => Ok(()),
                    Err(why) => Err(why),
                },
            };
            seen.map_or_else(Attempt::NotYet, Attempt::Done)
        },
    );
    Ok(looked.await?)
}

/// Is its name in a voter's list?
async fn started(cluster: &Cluster, node: &Node) -> Result<(), String> {
    let mut said = Vec::new();
    for other in cluster.with_member() {
        match retry::members(other).await {
            Ok(members)
                if Member::of_node(&members, &node.name, node.address)
                    .is_some_and(Member::started) =>
            {
                return Ok(());
            }
            Ok(_) => {
                return Err(format!(
                    "the member list of {} does not contain its name",
                    other.name
                ));
            }
            Err(why) => said.push(why),
        }
    }
    Err(said.join("; "))
}

/// Go's message about an invalid flag or a panic, if that ended the last process. It is followed by the usage text or a stack trace, which
/// do not contain the reason.
fn fatal(log: &str) -> Option<&str> {
    const WORDS: [&str; 6] = [
        "flag provided but not defined",
        "bad flag syntax",
        "invalid value ",
        "invalid boolean value ",
        "flag needs an argument",
        "panic: ",
    ];
    let (at, line) = log
        .lines()
        .enumerate()
        .filter(|(_, line)| WORDS.iter().any(|words| line.starts_with(words)))
        .last()?;
    // a process that started later has written JSON lines
    let again = log.lines().skip(at + 1).any(|line| line.starts_with('{'));
    (!again).then(|| line.trim())
}

/// Why a node's etcd ended, according to its log.
async fn last_words(node: &Node) -> String {
    const LINES: usize = 5;
    let text = match node.read(path::ETCD_LOG).await {
        Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
        Err(why) => return format!("; its log cannot be read: {why}"),
    };
    if let Some(line) = fatal(&text) {
        return format!("; etcd says: {line}");
    }
    let lines: Vec<&str> = text.lines().rev().take(LINES).collect();
    lines
        .iter()
        .rev()
        .fold("; the last lines of its log:".to_owned(), |text, line| {
            format!("{text}\n  {line}")
        })
}

#[cfg(test)]
mod tests {
    use super::fatal;

    #[test]
    fn of_a_refused_flag_the_line_that_names_it_is_told() {
        let usage = "Usage:\n  etcd [flags]\n  --name 'default'\n    Human-readable name for this member.\n";
        let log = format!(
            "{{\"level\":\"info\"}}\nflag provided but not defined: -snapshot-cuont\n{usage}"
        );
        assert_eq!(
            fatal(&log),
            Some("flag provided but not defined: -snapshot-cuont")
        );
        let value = format!("invalid value \"x\" for flag -snapshot-count: parse error\n{usage}");
        assert_eq!(
            fatal(&value),
            Some("invalid value \"x\" for flag -snapshot-count: parse error")
        );
        assert_eq!(
            fatal(&format!("{log}{{\"level\":\"fatal\"}}\n")),
            None,
            "a later process ended by something else"
        );
        assert_eq!(fatal("{\"level\":\"fatal\"}\n"), None);
        let panic = "{\"level\":\"info\"}\npanic: failed NewURLs, got rubbish\n\ngoroutine 1 [running]:\nmain.main()\n";
        assert_eq!(fatal(panic), Some("panic: failed NewURLs, got rubbish"));
        assert_eq!(
            fatal("bad flag syntax: ----snapshot-count=5\nUsage:\n"),
            Some("bad flag syntax: ----snapshot-count=5")
        );
    }
}

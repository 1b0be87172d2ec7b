//! `member: {start: …}`, and the founding members: starts a node's etcd.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use schemars::JsonSchema;
use serde::Deserialize;

use super::etcd_binary::replace_etcd_binary;
use super::request::list_members;
use crate::step::condition::{check_knows_leader, to_attempt};
use crate::step::{CaseContext, NotYet, Result, StepError, prefixed_or_empty};
use joinder_agent::Call;
use joinder_cluster::agent_client::AgentError;
use joinder_cluster::node::{Node, path};
use joinder_cluster::{
    Cluster, InitialClusterState, Topology, member_status, peer_url, select_one_node,
};
use joinder_model::event::{Member, Operation};
use joinder_model::workflow::{DurationSpec, Selector};
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::stop::Stop;
use joinder_system::string_enum;
use joinder_system::wait::{Attempt, WaitOptions, pause, wait};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Time limit for founding members and restarts: longer than an election and the publish timeout together.
const START_TIMEOUT: Duration = Duration::from_mins(1);
/// How many lines of etcd's log an error shows.
const LOG_TAIL_LINES: usize = 5;
/// How Go begins its messages about an invalid flag or a panic.
const FATAL_PREFIXES: [&str; 6] = [
    "flag provided but not defined",
    "bad flag syntax",
    "invalid value ",
    "invalid boolean value ",
    "flag needs an argument",
    "panic: ",
];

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
    pub within: Option<DurationSpec>,
    /// How long to wait before the start. Default: not at all.
    pub delay: Option<DurationSpec>,
    /// Switch to this version of etcd, as in `3.6.16`. Default: keep the version.
    pub version: Option<String>,
}

string_enum! {
    /// The state to wait for.
    #[derive(Default)]
    Running {
        /// Its process runs.
        ProcessExists = "running",
        /// Its name is in a voter's member list.
        #[default]
        Started = "started",
        /// It serves clients and knows a leader.
        Serving = "serving",
    }
}

impl StartMember {
    pub(super) fn describe(&self) -> String {
        let delay = match self.delay {
            Some(delay) => format!("after {delay} "),
            None => String::new(),
        };
        let within = prefixed_or_empty(", within ", self.within);
        format!(
            "{delay}start etcd of {} until {}{within}",
            self.node,
            self.until.as_str()
        )
    }

    /// Starts the node's etcd, after the delay and with the version that the step names, and waits until it is in the state
    /// `until`.
    pub(super) async fn run(
        &self,
        context: &CaseContext,
        task_timeout: Duration,
        stop: &Stop,
    ) -> Result<()> {
        let cluster = context.cluster()?;
        let node = select_one_node(&cluster, &self.node).await?;
        if let Some(delay) = self.delay {
            pause(format!("delay of {delay}"), delay.duration(), &stop.soft).await?;
        }
        if let Some(version) = &self.version {
            replace_etcd_binary(context, &node, version).await?;
        }

        let began = Stamp::now();
        let limit = self.within.map_or(task_timeout, DurationSpec::duration);
        spawn_etcd(context, &cluster, &node).await?;
        wait_for_state(&cluster, &node, self.until, limit, stop).await?;

        let elapsed = human_duration(Stamp::now().since(began));
        context.events.note(format!(
            "etcd of {} is {} {elapsed} after its start",
            node.name,
            self.until.as_str()
        ));
        Ok(())
    }
}

/// Starts the members that form a new cluster with only etcd, all at the same time, and waits until each knows a leader.
pub(crate) async fn start_founding_members(
    context: &CaseContext,
    cluster: &Cluster,
    stop: &Stop,
) -> Result<()> {
    let began = Stamp::now();
    let founders = founding_nodes(cluster, &context.topology);
    record_initial_cluster(cluster, &founders);

    let starts = founders
        .iter()
        .map(|node| spawn_etcd(context, cluster, node));
    try_join_all(starts).await?;
    let waits = founders
        .iter()
        .map(|node| wait_for_state(cluster, node, Running::Serving, START_TIMEOUT, stop));
    try_join_all(waits).await?;

    context
        .events
        .publish_operation(Operation::Init, &cluster.name, began);
    Ok(())
}

/// The first nodes, as many as the workflow's `members` says. Any further nodes are there to be added by later tasks.
fn founding_nodes<'a>(cluster: &'a Cluster, topology: &Topology) -> Vec<&'a Arc<Node>> {
    let Some(etcd) = &topology.etcd_only else {
        return Vec::new();
    };
    cluster.member_nodes().take(etcd.members.into()).collect()
}

/// Stores the flags with which the first members of a new etcd cluster will start: each gets the list of all of them,
/// as `NAME=URL`.
fn record_initial_cluster(cluster: &Cluster, first_members: &[&Arc<Node>]) {
    let initial_cluster: Vec<String> = first_members
        .iter()
        .map(|node| format!("{}={}", node.name, peer_url(node.address)))
        .collect();

    for node in first_members {
        cluster.begin_membership(
            &node.name,
            initial_cluster.clone(),
            InitialClusterState::New,
        );
    }
}

/// Starts a node's stopped etcd with the same settings, and waits until it serves clients.
pub(crate) async fn start_etcd_again(
    context: &CaseContext,
    node: &Node,
    stop: &Stop,
) -> Result<()> {
    let cluster = context.cluster()?;
    spawn_etcd(context, &cluster, node).await?;
    wait_for_state(&cluster, node, Running::Serving, START_TIMEOUT, stop).await
}

/// Lets the node's agent start etcd in the background, and does not wait for it to be ready. Only for clusters without
/// Kubernetes, and for a node that is a founding member or was added.
async fn spawn_etcd(context: &CaseContext, cluster: &Cluster, node: &Node) -> Result<()> {
    let action = format!("start etcd of {}", node.name);
    let Some(settings) = &context.topology.etcd_only else {
        return Err(StepError::failed(action, "this cluster has Kubernetes"));
    };
    // These were stored when the node founded the cluster or was added to it.
    let Some(initial_members) = cluster.etcd_start(&node.name) else {
        return Err(StepError::failed(
            action,
            "it was never added to the member list",
        ));
    };
    if check_etcd_runs(node).await.is_ok() {
        return Err(StepError::failed(action, "it is already running"));
    }

    let request = Call::StartDaemon {
        argv: settings.command_line(&node.name, node.address, &initial_members),
        env: settings.env.clone(),
        log: path::ETCD_LOG.into(),
    };
    node.agent()
        .request(request, REQUEST_TIMEOUT)
        .await
        .map_err(|error| StepError::during(action, error))?;

    context.release_etcd(node);
    Ok(())
}

async fn check_etcd_runs(node: &Node) -> Result<(), AgentError> {
    let request = Call::CheckDaemon {
        program: "etcd".into(),
    };
    node.agent().request(request, REQUEST_TIMEOUT).await?;
    Ok(())
}

/// Waits until a node's etcd has got as far as `awaited`: its process exists, it has started, or it serves clients.
async fn wait_for_state(
    cluster: &Cluster,
    node: &Node,
    awaited: Running,
    limit: Duration,
    stop: &Stop,
) -> Result<()> {
    let condition = format!("etcd of {} {}", node.name, awaited.as_str());
    let wait_options = WaitOptions {
        limit,
        interval: POLL_INTERVAL,
        stop: stop.soft.clone(),
    };

    // This fails at once, with the reason from etcd's log, if the process has ended.
    wait(condition, &wait_options, || {
        sample_state(cluster, node, awaited)
    })
    .await?;
    Ok(())
}

/// Checks once whether the node's etcd has got as far as `awaited`. The answer is `NotYet` if it may still get there,
/// and `Never` if its process has ended, which makes the caller stop waiting.
async fn sample_state(cluster: &Cluster, node: &Node, awaited: Running) -> Attempt<()> {
    match check_etcd_runs(node).await {
        Ok(()) => {}
        // No answer in time does not mean that etcd has ended: the machine may be busy.
        Err(error @ AgentError::TimedOut { .. }) => return Attempt::NotYet(error.to_string()),
        // The agent refuses the check if etcd has exited, and is lost if the connection to its node has ended.
        Err(error @ (AgentError::Lost { .. } | AgentError::Refused { .. })) => {
            return Attempt::Never(format!("{error}; {}", explain_exit(node).await));
        }
    }

    match awaited {
        Running::ProcessExists => Attempt::Done(()),
        Running::Started => to_attempt(check_started(cluster, node).await),
        Running::Serving => to_attempt(check_serving(node).await),
    }
}

/// Checks that the node's member has started, which is when etcd's member list shows its name. The list is that of the first
/// member that returns one.
async fn check_started(cluster: &Cluster, node: &Node) -> Result<(), NotYet> {
    let mut errors = Vec::new();
    for asked_node in cluster.member_nodes() {
        match list_members(asked_node).await {
            Ok(members) => return check_listed_as_started(node, &members, asked_node),
            Err(error) => errors.push(error.to_string()),
        }
    }
    Err(errors.join("; ").into())
}

/// Checks that the list `members`, which `asked_node` has returned, shows the member of `node` as started.
fn check_listed_as_started(
    node: &Node,
    members: &[Member],
    asked_node: &Node,
) -> Result<(), NotYet> {
    if has_started_member(members, node) {
        return Ok(());
    }
    // etcd lists a member without a name until it has started.
    let observation = format!(
        "the member list of {} does not contain its name",
        asked_node.name
    );
    Err(observation.into())
}

pub(crate) fn has_started_member(members: &[Member], node: &Node) -> bool {
    let member = Member::find_for_node(members, &node.name, node.address);
    member.is_some_and(Member::has_started)
}

async fn check_serving(node: &Node) -> Result<(), NotYet> {
    check_knows_leader(&member_status(node).await?)
}

/// Why a node's etcd ended, according to its log.
async fn explain_exit(node: &Node) -> String {
    let log = match node.read_file(path::ETCD_LOG).await {
        Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
        Err(error) => return format!("its log cannot be read: {error}"),
    };
    if let Some(line) = find_fatal_line(&log) {
        return format!("etcd says: {line}");
    }

    let skipped_lines = log.lines().count().saturating_sub(LOG_TAIL_LINES);
    let mut explanation = "the last lines of its log:".to_owned();
    for line in log.lines().skip(skipped_lines) {
        explanation.push_str("\n  ");
        explanation.push_str(line);
    }
    explanation
}

/// Finds Go's message about an invalid flag or a panic at the end of etcd's log. The usage text or stack trace that follows it
/// does not contain the reason.
fn find_fatal_line(log: &str) -> Option<&str> {
    for line in log.lines().rev() {
        // A running etcd logs JSON, so a fatal message before such a line belongs to an earlier start.
        let is_json = line.starts_with('{');
        if is_json {
            return None;
        }
        if is_fatal_message(line) {
            return Some(line.trim());
        }
    }
    None
}

fn is_fatal_message(line: &str) -> bool {
    FATAL_PREFIXES.iter().any(|prefix| line.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use super::find_fatal_line;

    #[test]
    fn the_fatal_line_names_the_refused_flag_or_the_panic() {
        let usage = "Usage:\n  etcd [flags]\n  --name 'default'\n    Human-readable name for this member.\n";
        let log = format!(
            "{{\"level\":\"info\"}}\nflag provided but not defined: -snapshot-cuont\n{usage}"
        );
        assert_eq!(
            find_fatal_line(&log),
            Some("flag provided but not defined: -snapshot-cuont")
        );

        let value = format!("invalid value \"x\" for flag -snapshot-count: parse error\n{usage}");
        assert_eq!(
            find_fatal_line(&value),
            Some("invalid value \"x\" for flag -snapshot-count: parse error")
        );
        assert_eq!(
            find_fatal_line(&format!("{log}{{\"level\":\"fatal\"}}\n")),
            None,
            "a later process ended by something else"
        );
        assert_eq!(find_fatal_line("{\"level\":\"fatal\"}\n"), None);

        let panic = "{\"level\":\"info\"}\npanic: failed NewURLs, got rubbish\n\ngoroutine 1 [running]:\nmain.main()\n";
        assert_eq!(
            find_fatal_line(panic),
            Some("panic: failed NewURLs, got rubbish")
        );
        assert_eq!(
            find_fatal_line("bad flag syntax: ----snapshot-count=5\nUsage:\n"),
            Some("bad flag syntax: ----snapshot-count=5")
        );
    }
}

//! What the next join would meet, from samples of the nodes and from answers given now.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use thiserror::Error;

use super::predict::{
    Advice, ControlPlaneProbe, MemberReply, Prediction, Situation, UnknownLearnerLimit,
    Unpredictable, advise,
};
use crate::layout::etcd_flags::MAX_LEARNERS_FLAGS;
use crate::node::Node;
use crate::observe::Observer;
use crate::{AbsentNode, EtcdQueryError, member_list};
use joinder_model::event::upstream::etcd::DEFAULT_MAX_LEARNERS;
use joinder_model::event::{EtcdSample, JoinTimeouts, Member, Role};
use joinder_model::state::ClusterState;
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::wait::{WaitOptions, extend_by_patience, sample_until};

const QUERY_TIMEOUT: Duration = Duration::from_secs(3);
/// Samples come at least once a second; an older one may be out of date.
const MAX_SAMPLE_AGE: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

const NODE_FACTS_SCRIPT: &str = include_str!("shell/node_facts.sh");

/// Asks the cluster for its current state, and advises whether the next control plane may join now. `absent` lists the
/// control planes whose containers do not run.
pub async fn advise_now(nodes: &[Arc<Node>], absent: &[AbsentNode], observer: &Observer) -> Advice {
    let situation = probe_cluster(nodes, absent, observer).await;
    advise(&situation)
}

/// Predicts how the joins of the control planes in `joining` will end, from the current state of the cluster with these running and
/// `absent` nodes.
///
/// # Errors
/// If something about the cluster is not known, or no rule of kubeadm or etcd covers its state.
pub async fn predict_now(
    nodes: &[Arc<Node>],
    absent: &[AbsentNode],
    observer: &Observer,
    joining: Vec<String>,
    in_parallel: bool,
    timeouts: JoinTimeouts,
) -> Result<Prediction, Unpredictable> {
    wait_for_fresh_samples(nodes, observer).await;

    let situation = probe_cluster(nodes, absent, observer).await;
    situation.predict(joining, in_parallel, timeouts)
}

/// Waits until the observer, which polls the etcd members in the background, has a new sample of each node's member. Earlier samples
/// lack what was changed just now.
///
/// It gives up after [`MAX_SAMPLE_AGE`]; a node without a new sample then counts as one that could not be asked.
async fn wait_for_fresh_samples(nodes: &[Arc<Node>], observer: &Observer) {
    let began = Stamp::now();
    let wait_options = WaitOptions::without_stop(MAX_SAMPLE_AGE, POLL_INTERVAL);

    // Polls until the check is true. The caller goes on after a timeout too, so the result is not needed.
    sample_until(
        &wait_options,
        async || observer.read_state(|state| are_samples_newer(state, nodes, began)),
        |all_are_newer| *all_are_newer,
    )
    .await;
}

/// Whether the last sample of each node is from after `time`. Nodes without any sample are ignored.
fn are_samples_newer(state: &ClusterState, nodes: &[Arc<Node>], time: Stamp) -> bool {
    nodes
        .iter()
        .filter_map(|node| state.last_sample(&node.name))
        .all(|sample| sample.observed_at > time)
}

/// Collects what decides the next join: asks all control planes in parallel for etcd's member list and for the processes that they run,
/// and adds the observer's latest samples.
async fn probe_cluster(
    nodes: &[Arc<Node>],
    absent: &[AbsentNode],
    observer: &Observer,
) -> Situation {
    let control_planes: Vec<&Node> = nodes
        .iter()
        .map(Arc::as_ref)
        .filter(|node| node.role == Role::ControlPlane)
        .collect();

    let node_queries = join_all(control_planes.iter().map(|node| QueriedNode::query(node)));
    let (member_list, queried_nodes) =
        tokio::join!(read_member_list(&control_planes), node_queries);

    observer.read_state(|state| build_situation(state, &queried_nodes, absent, member_list))
}

/// Why no linearizable member list could be read.
#[derive(Debug, Error)]
enum NoMemberList {
    #[error("there is no control-plane node")]
    NoControlPlane,
    /// Has one error for each control plane.
    #[error("{}", join_messages(.0))]
    NoAnswer(Vec<EtcdQueryError>),
}

fn join_messages(errors: &[EtcdQueryError]) -> String {
    let messages: Vec<String> = errors.iter().map(ToString::to_string).collect();
    messages.join("; ")
}

/// Asks the etcd members of these nodes in parallel for a linearizable member list, and returns the list of the first
/// node in `nodes` that gives one.
async fn read_member_list(nodes: &[&Node]) -> Result<Vec<Member>, NoMemberList> {
    if nodes.is_empty() {
        return Err(NoMemberList::NoControlPlane);
    }

    let results = join_all(nodes.iter().map(|node| member_list(node, QUERY_TIMEOUT))).await;
    let mut errors = Vec::new();
    for result in results {
        match result {
            Ok(members) => return Ok(members),
            Err(error) => errors.push(error),
        }
    }
    Err(NoMemberList::NoAnswer(errors))
}

/// Combines all that is known about the cluster before a join: what the running control planes have just answered, which ones do not
/// run, and the samples of etcd's members in `state`.
fn build_situation(
    state: &ClusterState,
    queried_nodes: &[QueriedNode<'_>],
    absent_nodes: &[AbsentNode],
    member_list: Result<Vec<Member>, NoMemberList>,
) -> Situation {
    let now = Stamp::now();

    // if no linearizable member list could be read, the newest list in the samples takes its place
    let (members, member_list_error) = match member_list {
        Ok(members) => (members, None),
        Err(error) => {
            let sampled_members = state.newest_member_list().cloned().unwrap_or_default();
            (sampled_members, Some(error.to_string()))
        }
    };

    let mut nodes = Vec::new();
    for node in queried_nodes {
        nodes.push(node.to_probe(state, now));
    }
    for node in absent_nodes {
        nodes.push(absent_node_probe(node));
    }

    let kubeadm_version = joining_kubeadm_version(queried_nodes, &members);
    Situation {
        kubeadm: kubeadm_version.unwrap_or_default(),
        members,
        member_list_error,
        nodes,
        now,
    }
}

/// Returns the version of kubeadm on the node that would join next, which is the first one without a started etcd member.
///
/// If there is no such node, or it reports no version, falls back to the first version that any node reports.
fn joining_kubeadm_version(nodes: &[QueriedNode<'_>], members: &[Member]) -> Option<String> {
    let next_to_join = nodes
        .iter()
        .find(|queried| !has_started_member(queried.node, members));
    if let Some(queried) = next_to_join
        && let Some(version) = &queried.facts.kubeadm_version
    {
        return Some(version.clone());
    }

    nodes
        .iter()
        .find_map(|queried| queried.facts.kubeadm_version.clone())
}

fn has_started_member(node: &Node, members: &[Member]) -> bool {
    Member::find_for_node(members, &node.name, node.address).is_some_and(Member::has_started)
}

/// What is known of a control plane whose container does not run: its etcd member does not answer, and nothing else can be found out.
fn absent_node_probe(node: &AbsentNode) -> ControlPlaneProbe {
    let reason = UnknownLearnerLimit::ContainerNotRunning {
        state: node.state.clone(),
    };

    ControlPlaneProbe {
        name: node.name.clone(),
        address: None,
        reply: MemberReply::NoAnswer(reason.to_string()),
        max_learners: Err(reason),
        is_kubeadm_running: false,
        last_status: None,
        connections: None,
        lacks_peer_metric: false,
    }
}

struct QueriedNode<'a> {
    node: &'a Node,
    facts: NodeFacts,
}

impl<'a> QueriedNode<'a> {
    /// Runs a script in the node that reports etcd's limit on learners, whether kubeadm runs, and kubeadm's version. If
    /// the script fails, the limit and the version are unknown, and kubeadm counts as not running.
    async fn query(node: &'a Node) -> Self {
        let facts = match node.run_script(NODE_FACTS_SCRIPT, &[], QUERY_TIMEOUT).await {
            Ok(output) => NodeFacts::parse(&output),
            Err(error) => NodeFacts {
                max_learners: Err(UnknownLearnerLimit::QueryFailed(error.to_string())),
                is_kubeadm_running: false,
                kubeadm_version: None,
            },
        };
        Self { node, facts }
    }

    /// Collects what is known about this control plane: the facts that it has just reported, and what the samples in `state` show of its
    /// etcd member.
    fn to_probe(&self, state: &ClusterState, now: Stamp) -> ControlPlaneProbe {
        let name = &self.node.name;
        let last_sample = state.last_sample(name);
        let lost_reason = state.lost_reason(name);

        // the connections to its peers are kept by member id, which is only known if the member has answered
        let connections = match last_sample.and_then(|sample| sample.status.as_ref()) {
            Some(status) => state.connections_of(status.id).cloned(),
            None => None,
        };

        ControlPlaneProbe {
            name: name.clone(),
            address: Some(self.node.address),
            reply: member_reply(last_sample, lost_reason, now),
            max_learners: self.facts.max_learners.clone(),
            is_kubeadm_running: self.facts.is_kubeadm_running,
            // may be older than `last_sample`, if the member has stopped answering
            last_status: state.last_status(name).cloned(),
            connections,
            lacks_peer_metric: lacks_peer_metric(state, name),
        }
    }
}

/// Whether the metrics of the node's etcd were read, and lack the one that shows to which peers it is connected.
fn lacks_peer_metric(state: &ClusterState, node: &str) -> bool {
    if let Some(node_state) = state.nodes.get(node)
        && let Some(reading) = &node_state.metrics
    {
        return reading.values.lacks_active_peers;
    }
    false
}

/// The output of [`NODE_FACTS_SCRIPT`].
#[derive(Clone, Debug, PartialEq, Eq)]
struct NodeFacts {
    max_learners: Result<usize, UnknownLearnerLimit>,
    is_kubeadm_running: bool,
    kubeadm_version: Option<String>,
}

impl NodeFacts {
    /// Parses the output of [`NODE_FACTS_SCRIPT`]: a line `etcd WORD` for each word of etcd's command line, a line `kubeadm` if kubeadm runs,
    /// and a line `version VERSION`.
    fn parse(output: &str) -> Self {
        let etcd_argv: Vec<&str> = output
            .lines()
            .filter_map(|line| line.strip_prefix("etcd "))
            .collect();
        let kubeadm_version = output
            .lines()
            .find_map(|line| line.strip_prefix("version "))
            .filter(|version| !version.is_empty());

        Self {
            max_learners: parse_max_learners(&etcd_argv),
            is_kubeadm_running: output.lines().any(|line| line == "kubeadm"),
            kubeadm_version: kubeadm_version.map(str::to_owned),
        }
    }
}

/// The value of `--max-learners` in etcd's command line, or etcd's default without that flag. An empty command line means that no etcd runs.
fn parse_max_learners(etcd_argv: &[&str]) -> Result<usize, UnknownLearnerLimit> {
    if etcd_argv.is_empty() {
        return Err(UnknownLearnerLimit::NoEtcd);
    }

    match last_flag_value(etcd_argv, &MAX_LEARNERS_FLAGS) {
        Some(value) => value
            .parse()
            .map_err(|_| UnknownLearnerLimit::InvalidFlag(value.to_owned())),
        None => Ok(DEFAULT_MAX_LEARNERS),
    }
}

/// Finds the value of a flag with one of these names in a command line: `--NAME=VALUE` or `--NAME VALUE`. As in Go, a
/// single dash works too, and the last occurrence counts.
fn last_flag_value<'a>(argv: &[&'a str], names: &[&str]) -> Option<&'a str> {
    for (index, arg) in argv.iter().enumerate().rev() {
        if !arg.starts_with('-') {
            continue;
        }
        let flag = arg.trim_start_matches('-');

        if let Some((name, value)) = flag.split_once('=')
            && names.contains(&name)
        {
            return Some(value);
        }
        if names.contains(&flag) {
            let next_arg = argv.get(index + 1);
            return next_arg.copied();
        }
    }
    None
}

/// What a node's etcd member currently answers, according to its last sample.
///
/// The member counts as not asked if the node's agent was lost (`agent_error` says why), or if there is no recent sample.
fn member_reply(sample: Option<&EtcdSample>, agent_error: Option<&str>, now: Stamp) -> MemberReply {
    if let Some(error) = agent_error {
        return MemberReply::NotAsked(error.to_owned());
    }
    let Some(sample) = sample else {
        return MemberReply::NotAsked("there is no sample yet".to_owned());
    };

    let age = now.since(sample.observed_at);
    // on a slow machine (`--patience`), samples may be older
    if age > extend_by_patience(MAX_SAMPLE_AGE) {
        return MemberReply::NotAsked(format!("there was no sample for {}", human_duration(age)));
    }

    match &sample.status {
        Some(status) => MemberReply::Status(Box::new(status.clone())),
        None => MemberReply::NoAnswer(sample.error.clone().unwrap_or_default()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::event::{EtcdMetrics, MemberId, MemberStatus};
    use joinder_model::state::ObservedSince;

    #[test]
    fn a_nodes_answer_is_read() {
        assert_eq!(
            NodeFacts::parse(
                "etcd etcd\netcd --name=cp-1\netcd --max-learners=3\nversion v1.36.3\n"
            ),
            NodeFacts {
                max_learners: Ok(3),
                is_kubeadm_running: false,
                kubeadm_version: Some("v1.36.3".into())
            }
        );
        assert_eq!(
            NodeFacts::parse("kubeadm\netcd etcd\netcd --max-learners\netcd 2\nversion \n"),
            NodeFacts {
                max_learners: Ok(2),
                is_kubeadm_running: true,
                kubeadm_version: None
            }
        );

        assert_eq!(NodeFacts::parse("etcd etcd\n").max_learners, Ok(1));
        assert_eq!(
            NodeFacts::parse("").max_learners,
            Err(UnknownLearnerLimit::NoEtcd)
        );
        assert!(
            NodeFacts::parse("etcd --max-learners=many\n")
                .max_learners
                .is_err()
        );
    }

    fn second(seconds: u64) -> Stamp {
        Stamp {
            mono: seconds * 1_000_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    fn refused_sample(seconds: u64) -> EtcdSample {
        EtcdSample {
            observed_at: second(seconds),
            members: None,
            status: None,
            error: Some("refused".to_owned()),
            ms_since_last_list: None,
            samples_taken: 1,
            samples_missed: 0,
        }
    }

    /// A sample of member 1.
    fn answered_sample(seconds: u64) -> EtcdSample {
        let status = MemberStatus {
            id: MemberId(1),
            ..MemberStatus::default()
        };
        EtcdSample {
            status: Some(status),
            error: None,
            ..refused_sample(seconds)
        }
    }

    #[test]
    fn an_old_sample_or_a_lost_agent_says_nothing_of_now() {
        let answered = answered_sample(10);
        let refused = refused_sample(10);

        assert!(matches!(
            member_reply(Some(&answered), None, second(12)),
            MemberReply::Status(_)
        ));
        assert_eq!(
            member_reply(Some(&refused), None, second(12)),
            MemberReply::NoAnswer("refused".into())
        );
        assert_eq!(
            member_reply(Some(&answered), None, second(20)),
            MemberReply::NotAsked("there was no sample for 10.0s".into())
        );
        assert_eq!(
            member_reply(Some(&answered), Some("lost"), second(10)),
            MemberReply::NotAsked("lost".into())
        );
        assert!(matches!(
            member_reply(None, None, second(10)),
            MemberReply::NotAsked(_)
        ));
    }

    fn report_peers(state: &mut ClusterState, seconds: u64, peers: &[u64]) {
        let metrics = EtcdMetrics {
            active_peers: peers.iter().copied().map(MemberId).collect(),
            ..EtcdMetrics::default()
        };
        state.apply_metrics(seconds, "cp-1", second(seconds), &metrics);
    }

    fn connected_since(state: &ClusterState, peer: u64) -> Option<ObservedSince> {
        state
            .connections_of(MemberId(1))?
            .get(&MemberId(peer))
            .copied()
    }

    fn since(seconds: u64, is_start_observed: bool) -> ObservedSince {
        ObservedSince {
            time: second(seconds),
            is_start_observed,
        }
    }

    #[test]
    fn connections_count_since_they_were_reported_and_start_again_after_silence() {
        let mut state = ClusterState::default();
        state.apply_sample(1, "cp-1", &answered_sample(1));
        assert_eq!(
            state.connections_of(MemberId(1)),
            None,
            "its metrics were not read"
        );

        report_peers(&mut state, 2, &[2]);
        report_peers(&mut state, 5, &[2, 3]);
        assert_eq!(connected_since(&state, 2), Some(since(2, false)));
        assert_eq!(connected_since(&state, 3), Some(since(5, true)));

        report_peers(&mut state, 10, &[3]);
        report_peers(&mut state, 11, &[2, 3]);
        assert_eq!(connected_since(&state, 2), Some(since(11, true)));

        state.apply_sample(12, "cp-1", &refused_sample(12));
        assert_eq!(state.connections_of(MemberId(1)), None);
    }

    #[test]
    fn the_last_flag_with_a_whole_name_counts() {
        for (argv, value) in [
            (["--max-learners-x", "5", "--max-learners=2"], Some("2")),
            (["--max-learners-x=5", "-max-learners", "2"], Some("2")),
            (["--name", "max-learners", "--debug"], None),
            (
                ["--max-learners=2", "--max-learners=3", "--debug"],
                Some("3"),
            ),
            (["--experimental-max-learners", "4", "--debug"], Some("4")),
        ] {
            assert_eq!(
                last_flag_value(&argv, &MAX_LEARNERS_FLAGS),
                value,
                "{argv:?}"
            );
        }
    }
}

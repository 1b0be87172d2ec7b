//! What the next join would meet, from samples of the nodes and from answers given now.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio_util::sync::CancellationToken;

use super::predict::{
    Advice, ControlPlaneProbe, MemberReply, Prediction, Situation, UnknownLearnerLimit, advise,
};
use crate::cluster::node::{Node, Role};
use crate::cluster::observe::Observer;
use crate::cluster::{AbsentNode, member_list};
use crate::event::upstream::etcd::DEFAULT_MAX_LEARNERS;
use crate::event::{EtcdSample, JoinTimeouts, Member};
use crate::state::ClusterState;
use crate::sys::clock::{Stamp, human_duration};
use crate::sys::wait::{WaitOptions, extend_by_patience, sample_until};

const QUERY_TIMEOUT: Duration = Duration::from_secs(3);
/// Samples come at least once a second; an older one may be out of date.
const MAX_SAMPLE_AGE: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Prints etcd's command line, one word a line, whether kubeadm runs, and kubeadm's version.
const NODE_FACTS_SCRIPT: &str = r#"for process in /proc/[0-9]*; do
  read -r name < "$process/comm" || continue
  case $name in
    etcd) tr '\0' '\n' < "$process/cmdline" | sed 's/^/etcd /' ;;
    kubeadm) echo kubeadm ;;
  esac
done 2>/dev/null
echo "version $(kubeadm version -o short)""#;

/// May the next control plane join now? `absent`: control planes whose containers do not run.
pub async fn advise_now(nodes: &[Arc<Node>], absent: &[AbsentNode], observer: &Observer) -> Advice {
    let situation = probe_cluster(nodes, absent, observer).await;
    advise(&situation)
}

/// How will the joins of these nodes end, in parallel or one after the other?
///
/// # Errors
/// Why that cannot be predicted.
pub async fn predict_now(
    nodes: &[Arc<Node>],
    absent: &[AbsentNode],
    observer: &Observer,
    joining: Vec<String>,
    in_parallel: bool,
    timeouts: JoinTimeouts,
) -> Result<Prediction, String> {
    wait_for_fresh_samples(nodes, observer).await;

    let situation = probe_cluster(nodes, absent, observer).await;
    situation
        .predict(joining, in_parallel, timeouts)
        .map_err(|error| error.to_string())
}

/// Changes that were made just now are only in the next samples. A node without a new sample counts as one that could not be asked.
async fn wait_for_fresh_samples(nodes: &[Arc<Node>], observer: &Observer) {
    let began = Stamp::now();
    let patience = WaitOptions {
        limit: MAX_SAMPLE_AGE,
        interval: POLL_INTERVAL,
        stop: CancellationToken::new(),
    };

    sample_until(
        &patience,
        async || observer.read_state(|state| are_samples_newer(state, nodes, began)),
        |are_fresh| *are_fresh,
    )
    .await;
}

/// Nodes without any sample do not count.
fn are_samples_newer(state: &ClusterState, nodes: &[Arc<Node>], time: Stamp) -> bool {
    nodes
        .iter()
        .filter_map(|node| state.last_sample(&node.name))
        .all(|sample| sample.observed_at > time)
}

/// What a join would meet.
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

    let queries = join_all(control_planes.iter().map(|node| QueriedNode::query(node)));
    let (member_list, queried) = tokio::join!(read_member_list(&control_planes), queries);

    observer.read_state(|state| build_situation(state, &queried, absent, member_list))
}

/// The member list of the first member that has a quorum.
async fn read_member_list(nodes: &[&Node]) -> Result<Vec<Member>, String> {
    if nodes.is_empty() {
        return Err("there is no control plane".into());
    }

    let mut errors = Vec::new();
    for result in join_all(nodes.iter().map(|node| member_list(node, QUERY_TIMEOUT))).await {
        match result {
            Ok(members) => return Ok(members),
            Err(error) => errors.push(error),
        }
    }
    Err(errors.join("; "))
}

fn build_situation(
    state: &ClusterState,
    queried: &[QueriedNode<'_>],
    absent: &[AbsentNode],
    member_list: Result<Vec<Member>, String>,
) -> Situation {
    let now = Stamp::now();
    let members = match &member_list {
        Ok(members) => members.clone(),
        Err(_) => state.newest_member_list().cloned().unwrap_or_default(),
    };

    let mut nodes: Vec<ControlPlaneProbe> = queried
        .iter()
        .map(|node| node.to_probe(state, now))
        .collect();
    nodes.extend(absent.iter().map(absent_node_probe));

    Situation {
        kubeadm: joining_kubeadm_version(queried, &members).unwrap_or_default(),
        members,
        member_list_error: member_list.err(),
        nodes,
        now,
    }
}

/// That of the next node to join, which is the first one without a started member; or else that of any node.
fn joining_kubeadm_version(queried: &[QueriedNode<'_>], members: &[Member]) -> Option<String> {
    let next_to_join = queried
        .iter()
        .find(|queried| !has_started_member(queried.node, members));

    next_to_join
        .into_iter()
        .chain(queried)
        .find_map(|queried| queried.facts.kubeadm_version.clone())
}

fn has_started_member(node: &Node, members: &[Member]) -> bool {
    Member::find_for_node(members, &node.name, node.address).is_some_and(Member::has_started)
}

fn absent_node_probe(node: &AbsentNode) -> ControlPlaneProbe {
    let reason = UnknownLearnerLimit::ContainerNotRunning {
        state: node.state.clone(),
    };

    ControlPlaneProbe {
        name: node.name.clone(),
        address: None,
        reply: MemberReply::NoAnswer(reason.to_string()),
        max_learners: Err(reason),
        kubeadm_runs: false,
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
    async fn query(node: &'a Node) -> Self {
        let facts = match node.run_script(NODE_FACTS_SCRIPT, &[], QUERY_TIMEOUT).await {
            Ok(output) => NodeFacts::parse(&output),
            Err(error) => NodeFacts {
                max_learners: Err(UnknownLearnerLimit::QueryFailed(error.to_string())),
                kubeadm_runs: false,
                kubeadm_version: None,
            },
        };
        Self { node, facts }
    }

    /// Adds what the samples of its member show.
    fn to_probe(&self, state: &ClusterState, now: Stamp) -> ControlPlaneProbe {
        let name = &self.node.name;
        let sample = state.last_sample(name);
        let status = sample.and_then(|sample| sample.status.as_ref());
        let metrics = state.nodes.get(name).and_then(|node| node.metrics.as_ref());

        ControlPlaneProbe {
            name: name.clone(),
            address: Some(self.node.address),
            reply: member_reply(sample, state.lost_reason(name), now),
            max_learners: self.facts.max_learners.clone(),
            kubeadm_runs: self.facts.kubeadm_runs,
            last_status: state.last_status(name).cloned(),
            connections: status
                .and_then(|status| state.connections_of(status.id))
                .cloned(),
            lacks_peer_metric: metrics.is_some_and(|(_, metrics)| metrics.lacks_active_peers),
        }
    }
}

/// The output of [`NODE_FACTS_SCRIPT`].
#[derive(Clone, Debug, PartialEq, Eq)]
struct NodeFacts {
    max_learners: Result<usize, UnknownLearnerLimit>,
    kubeadm_runs: bool,
    kubeadm_version: Option<String>,
}

impl NodeFacts {
    fn parse(output: &str) -> Self {
        let etcd_argv: Vec<&str> = output
            .lines()
            .filter_map(|line| line.strip_prefix("etcd "))
            .collect();
        let version = output
            .lines()
            .find_map(|line| line.strip_prefix("version "));

        Self {
            max_learners: parse_max_learners(&etcd_argv),
            kubeadm_runs: output.lines().any(|line| line == "kubeadm"),
            kubeadm_version: version
                .filter(|version| !version.is_empty())
                .map(str::to_owned),
        }
    }
}

fn parse_max_learners(etcd_argv: &[&str]) -> Result<usize, UnknownLearnerLimit> {
    if etcd_argv.is_empty() {
        return Err(UnknownLearnerLimit::NoEtcd);
    }

    match find_flag_value(etcd_argv, "max-learners") {
        Some(value) => value
            .parse()
            .map_err(|_| UnknownLearnerLimit::InvalidFlag(value.to_owned())),
        None => Ok(DEFAULT_MAX_LEARNERS),
    }
}

/// The value in `--NAME=VALUE` or `--NAME VALUE`.
fn find_flag_value<'a>(argv: &[&'a str], name: &str) -> Option<&'a str> {
    argv.iter().enumerate().find_map(|(index, arg)| {
        let after_name = arg.trim_start_matches('-').strip_prefix(name)?;
        after_name
            .strip_prefix('=')
            .or_else(|| argv.get(index + 1).copied())
    })
}

/// What a member answers now, by its last sample. `agent_error`: why the node's agent was lost, if it was.
fn member_reply(sample: Option<&EtcdSample>, agent_error: Option<&str>, now: Stamp) -> MemberReply {
    if let Some(error) = agent_error {
        return MemberReply::NotAsked(error.to_owned());
    }
    let Some(sample) = sample else {
        return MemberReply::NotAsked("there is no sample yet".to_owned());
    };

    let age = now.since(sample.observed_at);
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
    use crate::event::{EtcdMetrics, MemberId, MemberStatus};
    use crate::state::ObservedSince;

    #[test]
    fn a_nodes_answer_is_read() {
        assert_eq!(
            NodeFacts::parse(
                "etcd etcd\netcd --name=cp-1\netcd --max-learners=3\nversion v1.36.3\n"
            ),
            NodeFacts {
                max_learners: Ok(3),
                kubeadm_runs: false,
                kubeadm_version: Some("v1.36.3".into())
            }
        );
        assert_eq!(
            NodeFacts::parse("kubeadm\netcd etcd\netcd --max-learners\netcd 2\nversion \n"),
            NodeFacts {
                max_learners: Ok(2),
                kubeadm_runs: true,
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

    fn since(seconds: u64, begin_seen: bool) -> ObservedSince {
        ObservedSince {
            time: second(seconds),
            is_start_observed: begin_seen,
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
}

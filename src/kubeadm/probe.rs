//! What the next join would meet, from samples of the nodes and from answers given now.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio_util::sync::CancellationToken;

use crate::cluster::node::{Node, Role};
use crate::cluster::observe::Observer;
use crate::cluster::{Absent, member_list};
use crate::event::upstream::etcd::MAX_LEARNERS;
use crate::event::{EtcdSample, Limits, Member};
use crate::kubeadm::predict::{Advice, Asked, Prediction, Reply, Situation, advise};
use crate::state::ClusterState;
use crate::sys::clock::{Stamp, human};
use crate::sys::wait::{Patience, extended, last_seen};

/// Timeout of one question.
const ASK: Duration = Duration::from_secs(3);
/// Samples come at least once a second; an older one may be out of date.
const STALE: Duration = Duration::from_secs(3);
const GLANCE: Duration = Duration::from_millis(50);

/// Prints etcd's command line, one word a line, whether kubeadm runs, and kubeadm's version.
const FACTS: &str = r#"for process in /proc/[0-9]*; do
  read -r name < "$process/comm" || continue
  case $name in
    etcd) tr '\0' '\n' < "$process/cmdline" | sed 's/^/etcd /' ;;
    kubeadm) echo kubeadm ;;
  esac
done 2>/dev/null
echo "version $(kubeadm version -o short)""#;

/// May the next control plane join now? `absent`: control planes whose containers do not run.
pub async fn advice(nodes: &[Arc<Node>], absent: &[Absent], observer: &Observer) -> Advice {
    advise(&seen(nodes, absent, observer).await)
}

/// How will the joins of these nodes end, in parallel or one after the other? Changes that were made just now are in the next samples.
///
/// # Errors
/// Why that cannot be predicted.
pub async fn predict(
    nodes: &[Arc<Node>],
    absent: &[Absent],
    observer: &Observer,
    joining: Vec<String>,
    at_once: bool,
    limits: Limits,
) -> Result<Prediction, String> {
    let (now, patience) = (
        Stamp::now(),
        Patience {
            limit: STALE,
            every: GLANCE,
            stop: CancellationToken::new(),
        },
    );
    let is_new = |record: &ClusterState| {
        nodes.iter().all(|node| {
            record
                .last(&node.name)
                .is_none_or(|sample| sample.seen > now)
        })
    };
    // a node without a new sample is one that could not be asked
    last_seen(&patience, async || observer.look(is_new), |all| *all).await;
    seen(nodes, absent, observer)
        .await
        .predict(joining, at_once, limits)
}

/// What a join would meet.
async fn seen(nodes: &[Arc<Node>], absent: &[Absent], observer: &Observer) -> Situation {
    let control_planes: Vec<&Arc<Node>> = nodes
        .iter()
        .filter(|node| node.role == Role::ControlPlane)
        .collect();
    let (settled, facts) = tokio::join!(
        settled(&control_planes),
        join_all(control_planes.iter().map(|node| facts(node)))
    );
    observer.look(|record| {
        situation(
            record,
            Stamp::now(),
            &control_planes,
            absent,
            settled,
            &facts,
        )
    })
}

/// What one node reports.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Facts {
    max_learners: Result<usize, String>,
    kubeadm_runs: bool,
    kubeadm: Option<String>,
}

async fn facts(node: &Node) -> Facts {
    match node.script(FACTS, &[], ASK).await {
        Ok(said) => read(&said),
        Err(e) => Facts {
            max_learners: Err(e.to_string()),
            kubeadm_runs: false,
            kubeadm: None,
        },
    }
}

fn read(said: &str) -> Facts {
    let words: Vec<&str> = said
        .lines()
        .filter_map(|line| line.strip_prefix("etcd "))
        .collect();
    let flag = words.iter().enumerate().find_map(|(at, word)| {
        let rest = word.trim_start_matches('-').strip_prefix("max-learners")?;
        rest.strip_prefix('=')
            .or_else(|| words.get(at + 1).copied())
    });
    let max_learners = match flag {
        _ if words.is_empty() => Err("no etcd runs there".to_owned()),
        None => Ok(MAX_LEARNERS),
        Some(number) => number
            .parse()
            .map_err(|_| format!("--max-learners is {number:?}")),
    };
    Facts {
        max_learners,
        kubeadm_runs: said.lines().any(|line| line == "kubeadm"),
        kubeadm: said
            .lines()
            .find_map(|line| line.strip_prefix("version "))
            .map(str::to_owned)
            .filter(|version| !version.is_empty()),
    }
}

/// The member list of the first member that has a quorum.
async fn settled(nodes: &[&Arc<Node>]) -> Result<Vec<Member>, String> {
    let mut why = Vec::new();
    for answer in join_all(nodes.iter().map(|node| member_list(node, ASK))).await {
        match answer {
            Ok(members) => return Ok(members),
            Err(said) => why.push(said),
        }
    }
    Err(if why.is_empty() {
        "there is no control plane".into()
    } else {
        why.join("; ")
    })
}

fn situation(
    record: &ClusterState,
    now: Stamp,
    nodes: &[&Arc<Node>],
    absent: &[Absent],
    settled: Result<Vec<Member>, String>,
    facts: &[Facts],
) -> Situation {
    let asked = nodes.iter().zip(facts).map(|(node, facts)| Asked {
        node: node.name.clone(),
        address: node.address.to_string(),
        reply: reply(record.last(&node.name), record.lost(&node.name), now),
        max_learners: facts.max_learners.clone(),
        kubeadm_runs: facts.kubeadm_runs,
        last: record.last_status(&node.name).cloned(),
        held: record
            .last(&node.name)
            .and_then(|sample| record.held(sample.status.as_ref()?.id))
            .cloned(),
        lacks_peer_metric: record
            .nodes
            .get(&node.name)
            .and_then(|node| node.metrics.as_ref())
            .is_some_and(|(_, last)| last.lacks_active_peers),
    });
    let down = absent.iter().map(|node| Asked {
        node: node.name.clone(),
        address: String::new(),
        reply: Reply::Silent(format!("its container is {}", node.state)),
        max_learners: Err(format!("its container is {}", node.state)),
        kubeadm_runs: false,
        last: None,
        held: None,
        lacks_peer_metric: false,
    });
    let list = settled
        .as_ref()
        .ok()
        .or_else(|| record.newest_list())
        .cloned()
        .unwrap_or_default();
    let all: Vec<Asked> = asked.chain(down).collect();
    // the next node to join has no member yet, if there is such a node: its kubeadm counts
    let stranger = nodes.iter().position(|node| {
        !Member::of_node(&list, &node.name, node.address).is_some_and(Member::started)
    });
    let kubeadm = stranger
        .and_then(|at| facts.get(at)?.kubeadm.clone())
        .or_else(|| facts.iter().find_map(|facts| facts.kubeadm.clone()));
    Situation {
        kubeadm: kubeadm.unwrap_or_default(),
        list,
        settled: settled.map(drop),
        nodes: all,
        now,
    }
}

fn reply(sample: Option<&EtcdSample>, lost: Option<&str>, now: Stamp) -> Reply {
    let Some(sample) = sample.filter(|_| lost.is_none()) else {
        return Reply::Unseen(lost.unwrap_or("there is no sample yet").to_owned());
    };
    let age = now.since(sample.seen);
    match &sample.status {
        _ if age > extended(STALE) => {
            Reply::Unseen(format!("there was no sample for {}", human(age)))
        }
        Some(status) => Reply::Status(Box::new(status.clone())),
        None => Reply::Silent(sample.error.clone().unwrap_or_default()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{EtcdMetrics, MemberId, MemberStatus};
    use crate::state::Since;

    #[test]
    fn a_nodes_answer_is_read() {
        let line = "etcd etcd\netcd --name=cp-1\netcd --max-learners=3\nversion v1.36.3\n";
        assert_eq!(
            read(line),
            Facts {
                max_learners: Ok(3),
                kubeadm_runs: false,
                kubeadm: Some("v1.36.3".into())
            }
        );
        let apart = read("kubeadm\netcd etcd\netcd --max-learners\netcd 2\nversion \n");
        assert_eq!(
            apart,
            Facts {
                max_learners: Ok(2),
                kubeadm_runs: true,
                kubeadm: None
            }
        );
        assert_eq!(read("etcd etcd\n").max_learners, Ok(1));
        assert_eq!(read("").max_learners, Err("no etcd runs there".into()));
        assert!(read("etcd --max-learners=many\n").max_learners.is_err());
    }

    fn at(s: u64) -> Stamp {
        Stamp {
            mono: s * 1_000_000_000,
            wall: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    fn sample(s: u64, id: Option<u64>) -> EtcdSample {
        let status = id.map(|id| MemberStatus {
            id: MemberId(id),
            ..MemberStatus::default()
        });
        let error = status.is_none().then(|| "refused".to_owned());
        EtcdSample {
            seen: at(s),
            members: None,
            status,
            error,
            gap_ms: None,
            looks: 1,
            missed: 0,
        }
    }

    #[test]
    fn an_old_sample_or_a_lost_agent_says_nothing_of_now() {
        let (up, down) = (sample(10, Some(1)), sample(10, None));
        assert!(matches!(reply(Some(&up), None, at(12)), Reply::Status(_)));
        assert_eq!(
            reply(Some(&down), None, at(12)),
            Reply::Silent("refused".into())
        );
        assert_eq!(
            reply(Some(&up), None, at(20)),
            Reply::Unseen("there was no sample for 10.0s".into())
        );
        assert_eq!(
            reply(Some(&up), Some("lost"), at(10)),
            Reply::Unseen("lost".into())
        );
        assert!(matches!(reply(None, None, at(10)), Reply::Unseen(_)));
    }

    #[test]
    fn connections_count_since_they_were_seen_and_start_again_after_silence() {
        let mut record = ClusterState::default();
        let see = |record: &mut ClusterState, s, peers: &[u64]| {
            let metrics = EtcdMetrics {
                active_peers: peers.iter().map(|id| MemberId(*id)).collect(),
                ..EtcdMetrics::default()
            };
            record.metrics(s, "cp-1", at(s), &metrics);
        };
        record.sample(1, "cp-1", &sample(1, Some(1)));
        assert_eq!(record.held(MemberId(1)), None, "its metrics were not read");
        see(&mut record, 2, &[2]);
        see(&mut record, 5, &[2, 3]);
        let since = |record: &ClusterState, peer| {
            record
                .held(MemberId(1))
                .and_then(|held| held.get(&MemberId(peer)).copied())
        };
        assert_eq!(
            since(&record, 2),
            Some(Since {
                at: at(2),
                begin_seen: false
            })
        );
        assert_eq!(
            since(&record, 3),
            Some(Since {
                at: at(5),
                begin_seen: true
            })
        );
        see(&mut record, 10, &[3]);
        see(&mut record, 11, &[2, 3]);
        assert_eq!(
            since(&record, 2),
            Some(Since {
                at: at(11),
                begin_seen: true
            })
        );
        record.sample(12, "cp-1", &sample(12, None));
        assert_eq!(record.held(MemberId(1)), None);
    }
}

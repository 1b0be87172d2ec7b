//! `joins: oracle`: compares how joins end with a prediction from before they ran.

use std::time::Duration;

use thiserror::Error;

use super::join_results::{
    JoinsByNode, NO_JOIN_ENDED, end_events, ended_joins, first_failed, judge_residue, lacks_result,
};
use super::{CheckContext, Conclusion, JudgeContext, StepKind};
use crate::cluster::node::NodeError;
use crate::cluster::{Cluster, SelectError, select_nodes};
use crate::event::{Evidence, JoinTimeouts, Judgement, Verdict};
use crate::fault::{Fault, TriggerCause};
use crate::kubeadm::predict::{Prediction, predict};
use crate::kubeadm::probe;
use crate::state::KubeadmRun;
use crate::step::{CaseContext, Join, Order, StepError};
use crate::sys::clock::human_duration;
use crate::sys::time_range::DurationRange;
use crate::sys::wait::extend_by_patience;
use crate::workflow::Selector;

pub(super) const DESCRIPTION: &str = "as the oracle predicts";
/// kubeadm's timeouts and joinder's clock may differ by this much.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(1);
/// Exists if the node joined before and was not reset.
const KUBELET_CONF: &str = "/etc/kubernetes/kubelet.conf";

/// Why the oracle predicts nothing.
#[derive(Debug, Error)]
enum PredictionError {
    #[error(transparent)]
    NoCluster(#[from] StepError),
    #[error(transparent)]
    Select(#[from] SelectError),
    #[error(transparent)]
    Node(#[from] NodeError),
    #[error("etcd is not monitored: no `init` has run")]
    NotMonitored,
    #[error("it has no rules for a custom kubeadm")]
    CustomKubeadm,
    #[error("it has no rules for a custom etcd")]
    CustomEtcd,
    #[error(
        "it has no rules for a kubeadm version that differs from the cluster's, as {version} on {node}"
    )]
    VersionSkew { node: String, version: String },
    #[error(
        "{node} was not reset after its last join, so kubeadm's preflight checks will fail; it has no rules for that"
    )]
    NotReset { node: String },
    /// The rules do not cover the state of the cluster.
    #[error("{reason}")]
    NotCovered { reason: String },
}

/// Reports situations that the oracle's rules do not cover.
pub(super) fn check(context: &mut CheckContext<'_, '_>) {
    let StepKind::Join(join) = context.step else {
        context.report_with_help(
            "the oracle cannot predict joins of nodes that `scale` creates",
            "create them with the cluster, and `join` them",
        );
        return;
    };

    let unsupported_settings = [
        ("order: staged", join.order == Order::Staged),
        ("inFlight", join.in_flight.is_some()),
        ("jitter", join.jitter.is_some()),
    ];
    for (setting, is_used) in unsupported_settings {
        if is_used {
            context.report(format!(
                "joins with `{setting}` cannot be predicted: \
                 `joins: oracle` needs `order: serial` or `parallel` alone"
            ));
        }
    }

    if !context.faults.is_empty() {
        context.report_with_help(
            "the oracle cannot predict the effect of the task's faults",
            "inject the fault in an earlier task, with `fault` and without `on`, \
             and use `heal` afterwards",
        );
    }
    if let Some(fault) = context
        .earlier_faults
        .iter()
        .find(|fault| waits_for_trigger(fault))
    {
        let mistake = format!(
            "the oracle cannot predict the effect of fault `{}`, which this join may trigger",
            fault.id
        );
        context.report_with_help(mistake, "start the fault without `on`, or `heal` it before");
    }

    if let Some(nodes) = &join.nodes
        && context.selects_only_workers(nodes)
    {
        context
            .report("the oracle only predicts joins of control planes, but only workers join here");
    }
}

fn waits_for_trigger(fault: &Fault) -> bool {
    !matches!(fault.on.cause, None | Some(TriggerCause::After(_)))
}

/// Predicts how the step's joins will end, and notes that for the user. The evidence is the state that the prediction follows from.
pub(super) async fn prepare(join: &Join, world: &CaseContext) -> Evidence {
    match predict_joins(join, world).await {
        Ok(prediction) => {
            world.events.note(describe_prediction(&prediction));
            Evidence::Prediction {
                nodes: prediction.nodes,
                preconditions: Ok(prediction.before),
            }
        }
        Err(error) => Evidence::Prediction {
            nodes: Vec::new(),
            preconditions: Err(error.to_string()),
        },
    }
}

fn describe_prediction(prediction: &Prediction) -> String {
    let text = format!(
        "the oracle predicts for {}: {prediction}",
        prediction.before
    );
    if prediction.rules.is_empty() {
        return text;
    }

    let rules: Vec<&str> = prediction.rules.iter().map(|rule| rule.id).collect();
    format!("{text} ({})", rules.join(", "))
}

async fn predict_joins(join: &Join, world: &CaseContext) -> Result<Prediction, PredictionError> {
    let cluster = world.cluster()?;
    let observer = world
        .observer
        .as_ref()
        .ok_or(PredictionError::NotMonitored)?;
    require_released_programs(world, &cluster)?;

    let joining = joining_control_planes(join, &cluster).await?;
    let (running, absent) = cluster.running_and_absent_nodes().await;
    let is_parallel = join.order == Order::Parallel;

    probe::predict_now(
        &running,
        &absent,
        observer,
        joining,
        is_parallel,
        kubeadm_timeouts(&cluster),
    )
    .await
    .map_err(|reason| PredictionError::NotCovered { reason })
}

/// The rules describe releases of kubeadm and etcd, with the same kubeadm on all nodes.
fn require_released_programs(
    world: &CaseContext,
    cluster: &Cluster,
) -> Result<(), PredictionError> {
    if world.overrides.kubeadm.is_some() {
        return Err(PredictionError::CustomKubeadm);
    }
    if world.overrides.etcd.is_some() {
        return Err(PredictionError::CustomEtcd);
    }
    if let Some((node, version)) = cluster.skew.iter().next() {
        return Err(PredictionError::VersionSkew {
            node: node.clone(),
            version: version.clone(),
        });
    }
    Ok(())
}

/// The names of the nodes that are to add a member to etcd.
async fn joining_control_planes(
    join: &Join,
    cluster: &Cluster,
) -> Result<Vec<String>, PredictionError> {
    let first_index = cluster.first_node().index;
    let selector = join.nodes.clone().unwrap_or_else(Selector::all);
    let selected = select_nodes(cluster, &selector, true).await?;

    let mut names = Vec::new();
    for node in selected {
        if node.index == first_index || !node.role.has_member() {
            continue;
        }
        if node.read_file_if_exists(KUBELET_CONF).await?.is_some() {
            return Err(PredictionError::NotReset {
                node: node.name.clone(),
            });
        }
        names.push(node.name.clone());
    }
    Ok(names)
}

fn kubeadm_timeouts(cluster: &Cluster) -> JoinTimeouts {
    let settings = &cluster.kubeadm_settings;
    let defaults = JoinTimeouts::default();
    JoinTimeouts {
        etcd_api_call: extend_by_patience(settings.etcd_api_call.unwrap_or(defaults.etcd_api_call)),
        tls_bootstrap: extend_by_patience(settings.tls_bootstrap.unwrap_or(defaults.tls_bootstrap)),
        discovery: extend_by_patience(settings.discovery.unwrap_or(defaults.discovery)),
    }
}

/// Repeats the prediction from the evidence, and compares the ended joins with it.
pub(super) fn judge(context: &JudgeContext<'_>) -> Judgement {
    let state_before = context.last_evidence(|evidence| match evidence {
        Evidence::Prediction {
            nodes,
            preconditions: before,
        } => Some((nodes, before)),
        _ => None,
    });
    let prediction = match state_before {
        Some((nodes, Ok(before))) => predict(nodes.clone(), before.clone()),
        Some((_, Err(reason))) => Err(reason.clone()),
        None => Err("it was not asked".to_owned()),
    };

    match prediction {
        Ok(prediction) => {
            let expected = format!("{DESCRIPTION} of {}: {prediction}", prediction.before);
            compare_with_prediction(&prediction, context).into_judgement("joins", expected)
        }
        Err(reason) => Conclusion::inconclusive(format!("no prediction: {reason}"))
            .into_judgement("joins", DESCRIPTION.into()),
    }
}

fn compare_with_prediction(prediction: &Prediction, context: &JudgeContext<'_>) -> Conclusion {
    let joins = ended_joins(context);

    let mut parts = judge_predicted_nodes(prediction, &joins, context);
    let has_inconclusive_node = parts
        .iter()
        .any(|part| part.verdict == Verdict::Inconclusive);
    parts.extend(judge_other_nodes(prediction, &joins));
    let mut conclusion = Conclusion::combine(parts, "; ");

    let (min_successes, max_successes) = prediction.successes;
    if !(min_successes..=max_successes).contains(&count_successes(prediction, &joins)) {
        // The missing result may be in a join that was not observed.
        let of_count = if has_inconclusive_node {
            Verdict::Inconclusive
        } else {
            Verdict::Fail
        };
        conclusion.verdict = conclusion.verdict.max(of_count);
    }

    conclusion.with_evidence(end_events(&joins))
}

fn count_successes(prediction: &Prediction, joins: &JoinsByNode<'_>) -> usize {
    prediction
        .nodes
        .iter()
        .filter_map(|node| joins.get(node.as_str()))
        .filter(|runs| first_failed(runs).is_none())
        .count()
}

/// Judges the join of each node that the prediction is about, and what it has left if it failed.
fn judge_predicted_nodes(
    prediction: &Prediction,
    joins: &JoinsByNode<'_>,
    context: &JudgeContext<'_>,
) -> Vec<Conclusion> {
    let residues = context.residues();
    let was_busy = context.noise().is_some();
    let predicted_residue = prediction
        .failure
        .as_ref()
        .and_then(|failure| failure.residue);

    let mut conclusions = Vec::new();
    for node in &prediction.nodes {
        let Some(runs) = joins.get(node.as_str()) else {
            conclusions.push(Conclusion::inconclusive(NO_JOIN_ENDED).with_subject(node));
            continue;
        };
        conclusions.push(judge_join(prediction, runs, was_busy).with_subject(node));

        if let Some(expected) = predicted_residue
            && first_failed(runs).is_some()
        {
            let of_residue = judge_residue(&residues, node, expected);
            conclusions.push(of_residue.with_subject(&format!("residue of {node}")));
        }
    }
    conclusions
}

/// Judges the failed joins of nodes that the prediction is not about. They may only fail if there is no quorum.
fn judge_other_nodes(prediction: &Prediction, joins: &JoinsByNode<'_>) -> Vec<Conclusion> {
    // Only without a quorum is no residue predicted.
    let lacks_quorum = prediction
        .failure
        .as_ref()
        .is_some_and(|failure| failure.residue.is_none());

    let mut conclusions = Vec::new();
    for (node, runs) in joins {
        let is_predicted = prediction.nodes.iter().any(|predicted| predicted == node);
        if !is_predicted && let Some(failed_run) = first_failed(runs) {
            let error = failed_run.failure().unwrap_or_default();
            conclusions.push(Conclusion::pass_if(lacks_quorum, error).with_subject(node));
        }
    }
    conclusions
}

/// Whether one node's join has ended in a predicted way, and in the time that is predicted for that.
fn judge_join(prediction: &Prediction, runs: &[&KubeadmRun], was_busy: bool) -> Conclusion {
    let took: Duration = runs.iter().map(|run| run.duration).sum();

    let Some(failed_run) = first_failed(runs) else {
        let expected_time = DurationRange::new(prediction.took.min, prediction.took.max);
        return judge_time("joined", took, expected_time, was_busy);
    };
    if lacks_result(failed_run) {
        return Conclusion::inconclusive("its result was not recorded");
    }

    let error = failed_run.failure().unwrap_or_default();
    match &prediction.failure {
        Some(predicted) if predicted.texts.iter().any(|text| error.contains(text)) => {
            let expected_time = DurationRange::new(predicted.took.min, predicted.took.max);
            judge_time(&error, took, expected_time, was_busy)
        }
        _ => Conclusion::fail(format!("{error}, in {}", human_duration(took))),
    }
}

fn judge_time(
    result: &str,
    took: Duration,
    predicted: DurationRange,
    was_busy: bool,
) -> Conclusion {
    let actual = format!("{result}, in {}", human_duration(took));

    if took + CLOCK_TOLERANCE < predicted.min {
        Conclusion::fail(format!("{actual}: too soon"))
    } else if took <= predicted.max {
        Conclusion::pass(actual)
    } else if was_busy {
        Conclusion::inconclusive(format!("{actual}: too late, or the machine was too busy"))
    } else {
        Conclusion::fail(format!("{actual}: too late"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{ExistingMembership, JoinPreconditions};
    use crate::expect::fixture::{
        assert_judgement, at_second, between_seconds, judge_first, voter,
    };
    use crate::expect::joins::Joins;
    use crate::state::ClusterState;
    use crate::workflow::Residue;

    const UNHEALTHY: &str = "error execution phase etcd-join: etcdserver: unhealthy cluster";
    const SLOT_TAKEN: &str = "etcdserver: too many learner members in cluster";

    /// A cluster that `cp-7` is about to join.
    fn cluster_with(voters: usize, down: usize) -> JoinPreconditions {
        JoinPreconditions {
            kubeadm_version: "v1.36.3".into(),
            etcd_version: "3.6.16".into(),
            voters,
            down_voters: down,
            stale_learners: 0,
            max_learners: 1,
            membership: ExistingMembership::Nothing,
            has_nospace_alarm: false,
            joiners: 1,
            in_parallel: true,
            timeouts: JoinTimeouts {
                etcd_api_call: Duration::from_secs(20),
                ..JoinTimeouts::default()
            },
        }
    }

    #[derive(Debug)]
    struct EndedJoin {
        node: &'static str,
        code: Option<i32>,
        error: Option<&'static str>,
        seconds: u64,
    }

    fn joined(node: &'static str, seconds: u64) -> EndedJoin {
        EndedJoin {
            node,
            code: Some(0),
            error: None,
            seconds,
        }
    }

    fn failed(node: &'static str, error: &'static str, seconds: u64) -> EndedJoin {
        EndedJoin {
            node,
            code: Some(1),
            error: Some(error),
            seconds,
        }
    }

    /// `residue` is what the member list shows of `cp-7`; `None` if it was not read.
    fn judge_joins(
        before: &JoinPreconditions,
        joins: &[EndedJoin],
        residue: Option<Residue>,
    ) -> Judgement {
        let mut state = ClusterState::default();
        for join in joins {
            let run = KubeadmRun {
                ended: Some(at_second(15)),
                exit_code: join.code,
                error: join.error.map(str::to_owned),
                duration: Duration::from_secs(join.seconds),
                ..KubeadmRun::new("join", at_second(1))
            };
            state
                .nodes
                .entry(join.node.to_owned())
                .or_default()
                .kubeadm_runs
                .push(run);
        }

        let nodes = (7..7 + before.joiners)
            .map(|number| format!("cp-{number}"))
            .collect();
        let mut evidence = vec![Evidence::Prediction {
            nodes,
            preconditions: Ok(before.clone()),
        }];
        match residue {
            Some(Residue::Voter) => evidence.push(Evidence::Members {
                members: Ok(vec![voter(7)]),
            }),
            Some(_) => evidence.push(Evidence::Members {
                members: Ok(vec![]),
            }),
            None => {}
        }

        judge_first(&Joins::Oracle, &state, between_seconds(10, 20), &evidence)
    }

    #[test]
    fn a_join_that_does_not_end_as_predicted_fails_the_step() {
        let refusing = cluster_with(3, 1);
        let without_result = EndedJoin {
            code: None,
            ..joined("cp-7", 50)
        };
        let nothing = Some(Residue::None);

        for (joins, residue, verdict) in [
            (vec![failed("cp-7", UNHEALTHY, 50)], nothing, Verdict::Pass),
            (
                vec![failed("cp-7", UNHEALTHY, 50)],
                Some(Residue::Voter),
                Verdict::Fail,
            ),
            (
                vec![failed("cp-7", UNHEALTHY, 50)],
                None,
                Verdict::Inconclusive,
            ),
            (vec![failed("cp-7", SLOT_TAKEN, 50)], nothing, Verdict::Fail),
            (vec![failed("cp-7", UNHEALTHY, 30)], nothing, Verdict::Fail),
            (
                vec![failed("cp-7", UNHEALTHY, 3000)],
                nothing,
                Verdict::Fail,
            ),
            (vec![joined("cp-7", 50)], None, Verdict::Fail),
            (vec![without_result], nothing, Verdict::Inconclusive),
            (vec![], None, Verdict::Inconclusive),
        ] {
            let judgement = judge_joins(&refusing, &joins, residue);
            assert_eq!(
                judgement.verdict, verdict,
                "{joins:?} {residue:?}: {}",
                judgement.actual
            );
        }

        let judgement = judge_joins(&refusing, &[joined("cp-7", 50)], None);
        assert!(
            judgement
                .expected
                .contains("3 voters, 1 down: fails with \"unhealthy cluster\""),
            "{}",
            judgement.expected
        );
        assert_eq!(judgement.actual, "cp-7: joined, in 50.0s");
    }

    #[test]
    fn a_predicted_success_must_happen_and_not_too_soon() {
        let accepting = cluster_with(5, 1);

        let in_time = judge_joins(&accepting, &[joined("cp-7", 45)], None);
        assert_eq!(in_time.verdict, Verdict::Pass);

        let too_soon = judge_joins(&accepting, &[joined("cp-7", 10)], None);
        assert_eq!(
            too_soon.verdict,
            Verdict::Fail,
            "each member that is down costs time"
        );

        let refused = judge_joins(
            &accepting,
            &[failed("cp-7", UNHEALTHY, 45)],
            Some(Residue::None),
        );
        assert_eq!(refused.verdict, Verdict::Fail);
    }

    #[test]
    fn the_predicted_number_of_joins_must_fail_and_no_other_node() {
        let mut queue = cluster_with(1, 0);
        queue.joiners = 3;
        queue.timeouts.etcd_api_call = Duration::from_secs(7);
        let nothing = Some(Residue::None);

        let mut joins = vec![
            failed("cp-7", SLOT_TAKEN, 20),
            joined("cp-8", 20),
            joined("cp-9", 20),
        ];
        assert_eq!(judge_joins(&queue, &joins, nothing).verdict, Verdict::Pass);

        joins.push(failed("worker-1", "x", 5));
        assert_eq!(
            judge_joins(&queue, &joins, nothing).verdict,
            Verdict::Fail,
            "the worker was not predicted to fail"
        );

        let all_joined = ["cp-7", "cp-8", "cp-9"].map(|node| joined(node, 20));
        assert_eq!(
            judge_joins(&queue, &all_joined, None).verdict,
            Verdict::Fail,
            "there is no time for all"
        );
        assert_eq!(
            judge_joins(&queue, &all_joined[..2], None).verdict,
            Verdict::Inconclusive,
            "the third was not observed"
        );
    }

    #[test]
    fn is_inconclusive_without_a_prediction() {
        let evidence = [Evidence::Prediction {
            nodes: Vec::new(),
            preconditions: Err("nobody has looked into kubeadm v1.35.6".to_owned()),
        }];
        let judgement = judge_first(
            &Joins::Oracle,
            &ClusterState::default(),
            between_seconds(10, 20),
            &evidence,
        );
        assert_judgement(
            &judgement,
            Verdict::Inconclusive,
            "no prediction: nobody has looked into kubeadm v1.35.6",
        );
    }
}

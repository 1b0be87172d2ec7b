//! `joins: oracle`: compares how joins end with a prediction from before they ran.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::time::Duration;

use thiserror::Error;

use super::duration_verdict::Machine;
use super::join_results::{
    JoinsByNode, NO_JOIN_ENDED, end_event_numbers, ended_joins, first_failed, judge_residue,
    nodes_with_failed_join,
};
use super::{CheckContext, Conclusion, JudgeContext, StepKind};
use joinder_cluster::kubeadm::join_situation;
use joinder_cluster::kubeadm::predict::{Prediction, Unpredictable, predict};
use joinder_cluster::node::NodeError;
use joinder_cluster::{Cluster, SelectError, select_nodes};
use joinder_model::event::{
    Collected, Evidence, ExpectationKey, JoinPreconditions, JoinTimeouts, Judgement, NotCollected,
    Verdict,
};
use joinder_model::state::KubeadmRun;
use joinder_model::workflow::Selector;
use joinder_steps::fault::{Fault, TriggerCause};
use joinder_steps::step::{CaseContext, Join, Order, StepError};
use joinder_system::clock::human_duration;
use joinder_system::time_range::DurationRange;
use joinder_system::wait::extend_by_patience;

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
    #[error(transparent)]
    NotCovered(#[from] Unpredictable),
}

/// Reports before the run why joinder could not predict how the task's joins end, which the workflow asks for with
/// `joins: oracle`. The part of joinder that predicts is called the oracle.
pub(super) fn check(context: &mut CheckContext<'_, '_>) {
    let join = match context.step {
        StepKind::Join(join) => join,
        StepKind::Scale => {
            context.report_with_help(
                "the oracle cannot predict joins of nodes that `scale` creates",
                "create them with the cluster, and `join` them",
            );
            return;
        }
        StepKind::Watched => {
            context.report_with_help(
                "the oracle cannot predict the joins of your own command",
                "write `joins: ok`, or name the nodes that fail",
            );
            return;
        }
        // `joins` is not allowed with any other step, which the caller has already reported.
        _ => return,
    };

    check_join_settings(join, context);
    check_faults(context);

    if let Some(nodes) = &join.nodes
        && context.selects_only_workers(nodes)
    {
        context.report(
            "the oracle only predicts joins of control-plane nodes, but only workers join here",
        );
    }
}

/// Reports each setting of the `join` step for which the oracle, which predicts how joins end, has
/// no rules.
fn check_join_settings(join: &Join, context: &mut CheckContext<'_, '_>) {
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
}

/// Reports faults that may begin during the joins: those of this task, and those of earlier tasks
/// that wait for a trigger. The oracle predicts how joins end from the state before them, so it
/// cannot take such faults into account.
fn check_faults(context: &mut CheckContext<'_, '_>) {
    if !context.faults.is_empty() {
        context.report_with_help(
            "the oracle cannot predict the effect of the task's faults",
            "inject the fault in an earlier task, with `fault` and without `on`, \
             and use `heal` afterwards",
        );
    }

    let waiting_fault = context
        .earlier_faults
        .iter()
        .find(|fault| waits_for_trigger(fault));
    if let Some(fault) = waiting_fault {
        let mistake = format!(
            "the oracle cannot predict the effect of fault `{}`, which this join may trigger",
            fault.id
        );
        context.report_with_help(mistake, "start the fault without `on`, or `heal` it before");
    }
}

/// Whether the fault is started by something that happens, such as a line of kubeadm's output, and
/// not at once or after a fixed time.
fn waits_for_trigger(fault: &Fault) -> bool {
    !matches!(fault.on.cause, None | Some(TriggerCause::After(_)))
}

/// Predicts how the step's joins will end, and tells the user.
///
/// The returned evidence has only the inputs of the prediction, from which it is computed again when the joins are
/// judged. If nothing can be predicted, it has the reason instead.
pub(super) async fn predict_and_announce(join: &Join, case: &CaseContext) -> Evidence {
    match predict_joins(join, case).await {
        Ok(prediction) => {
            case.events.note(describe_prediction(&prediction));
            Evidence::Prediction {
                nodes: prediction.nodes,
                preconditions: Ok(prediction.before),
            }
        }
        Err(error) => Evidence::Prediction {
            nodes: Vec::new(),
            preconditions: Err(NotCollected::from_error(error)),
        },
    }
}

/// Describes a prediction for the user: the state before the joins, their predicted result, and the
/// IDs of the rules that lead to it.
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

/// Examines the running cluster, and predicts how the joins of this step will end. Fails if the
/// rules of prediction do not cover the situation.
async fn predict_joins(join: &Join, case: &CaseContext) -> Result<Prediction, PredictionError> {
    let cluster = case.cluster()?;
    let etcd_observer = case
        .observer
        .as_ref()
        .ok_or(PredictionError::NotMonitored)?;
    reject_custom_builds_and_skew(case, &cluster)?;

    let joining = joining_control_planes(join, &cluster).await?;
    let nodes = cluster.running_and_absent_nodes().await;
    let is_parallel = join.order == Order::Parallel;

    let prediction = join_situation::predict_now(
        &nodes.running,
        &nodes.absent,
        etcd_observer,
        joining,
        is_parallel,
        kubeadm_timeouts(&cluster),
    )
    .await?;
    Ok(prediction)
}

/// Fails if kubeadm or etcd is the user's own build, or if a node has another version of kubeadm
/// than the cluster. The rules of prediction only describe releases without such skew.
fn reject_custom_builds_and_skew(
    case: &CaseContext,
    cluster: &Cluster,
) -> Result<(), PredictionError> {
    if case.overrides.kubeadm.is_some() {
        return Err(PredictionError::CustomKubeadm);
    }
    if case.overrides.etcd.is_some() {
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

/// Returns the names of the nodes that will add a member to etcd in this step. Fails if one of them
/// has joined before and was not reset, which its `kubelet.conf` shows.
async fn joining_control_planes(
    join: &Join,
    cluster: &Cluster,
) -> Result<Vec<String>, PredictionError> {
    let first_index = cluster.first_node().index;
    let selector = join.nodes.clone().unwrap_or_else(Selector::all);
    let allow_empty = true;
    let selected = select_nodes(cluster, &selector, allow_empty).await?;

    let mut names = Vec::new();
    for node in selected {
        // The first node was created by `init`, and workers have no etcd member.
        let is_joining_control_plane = node.index != first_index && node.role.has_member();
        if !is_joining_control_plane {
            continue;
        }

        let has_joined_before = node.read_file_if_exists(KUBELET_CONF).await?.is_some();
        if has_joined_before {
            return Err(PredictionError::NotReset {
                node: node.name.clone(),
            });
        }
        names.push(node.name.clone());
    }
    Ok(names)
}

/// Returns the timeouts that kubeadm will use in a join: the configured ones or its defaults, each
/// multiplied by `--patience`, the factor for slow machines.
fn kubeadm_timeouts(cluster: &Cluster) -> JoinTimeouts {
    let settings = &cluster.kubeadm_settings;
    let defaults = JoinTimeouts::default();
    JoinTimeouts {
        etcd_api_call: extend_by_patience(settings.etcd_api_call.unwrap_or(defaults.etcd_api_call)),
        tls_bootstrap: extend_by_patience(settings.tls_bootstrap.unwrap_or(defaults.tls_bootstrap)),
        discovery: extend_by_patience(settings.discovery.unwrap_or(defaults.discovery)),
    }
}

/// Compares how the task's joins have ended with joinder's prediction. Inconclusive if nothing could be predicted.
pub(super) fn judge(context: &JudgeContext<'_>) -> Judgement {
    // Only the inputs of the prediction are recorded, so it is computed again.
    let recorded_inputs = context.last_evidence(|evidence| match evidence {
        Evidence::Prediction {
            nodes,
            preconditions,
        } => Some((nodes, preconditions)),
        _ => None,
    });

    match recorded_inputs {
        Some((nodes, preconditions)) => predict_and_compare(nodes, preconditions, context),
        // No prediction was attempted before the step.
        None => judgement_without_prediction("it was not asked"),
    }
}

/// Computes the prediction for the joins of these nodes from the state that was recorded before the step, and
/// compares the task's joins with it.
fn predict_and_compare(
    nodes: &[String],
    preconditions: &Collected<JoinPreconditions>,
    context: &JudgeContext<'_>,
) -> Judgement {
    let preconditions = match preconditions {
        Ok(preconditions) => preconditions,
        Err(reason) => return judgement_without_prediction(reason),
    };
    let prediction = match predict(nodes.to_vec(), preconditions.clone()) {
        Ok(prediction) => prediction,
        Err(reason) => return judgement_without_prediction(reason),
    };

    let state_before = &prediction.before;
    let expected = format!("{DESCRIPTION} of {state_before}: {prediction}");
    compare_with_prediction(&prediction, context).into_judgement(ExpectationKey::Joins, expected)
}

/// Returns the nodes whose joins have failed, provided that the whole prediction has come true.
pub(super) fn nodes_failed_as_predicted(context: &JudgeContext<'_>) -> BTreeSet<String> {
    if judge(context).verdict == Verdict::Pass {
        nodes_with_failed_join(context).into_iter().collect()
    } else {
        BTreeSet::new()
    }
}

fn judgement_without_prediction(reason: impl Display) -> Judgement {
    Conclusion::inconclusive(format!("no prediction: {reason}"))
        .into_judgement(ExpectationKey::Joins, DESCRIPTION.into())
}

/// Compares the task's joins with the prediction: how each node's join has ended, and how many have
/// succeeded.
fn compare_with_prediction(prediction: &Prediction, context: &JudgeContext<'_>) -> Conclusion {
    let joins = ended_joins(context);
    let predicted_node_conclusions = judge_predicted_nodes(prediction, &joins, context);
    let other_node_conclusions = judge_other_nodes(prediction, &joins);
    let count_verdict = judge_success_count(prediction, &joins, &predicted_node_conclusions);

    let mut conclusion = Conclusion::merge_with_worst_verdict(
        &[predicted_node_conclusions, other_node_conclusions].concat(),
        "; ",
    );
    // The number of successes adds no text, but can make the verdict worse. The greater verdict is the worse one.
    conclusion.verdict = conclusion.verdict.max(count_verdict);
    conclusion.with_evidence(end_event_numbers(&joins))
}

/// Judges whether the number of successful joins is within the predicted range.
fn judge_success_count(
    prediction: &Prediction,
    joins: &JoinsByNode<'_>,
    join_conclusions: &[Conclusion],
) -> Verdict {
    let success_count = count_successes(prediction, joins);
    if prediction.successes.contains(&success_count) {
        return Verdict::Pass;
    }

    // An inconclusive node, such as one whose join was not seen to end, may account for the difference.
    let is_any_inconclusive = join_conclusions
        .iter()
        .any(|join| join.verdict == Verdict::Inconclusive);
    if is_any_inconclusive {
        Verdict::Inconclusive
    } else {
        Verdict::Fail
    }
}

/// Counts the nodes in the prediction whose joins have ended without a failure.
fn count_successes(prediction: &Prediction, joins: &JoinsByNode<'_>) -> usize {
    prediction
        .nodes
        .iter()
        .filter_map(|node| joins.get(node.as_str()))
        .filter(|runs| first_failed(runs).is_none())
        .count()
}

/// Returns a conclusion on the join of each node that the prediction is about. A failed join gets a
/// second one, on what it has left in etcd's member list (its residue), if that was predicted.
fn judge_predicted_nodes(
    prediction: &Prediction,
    joins: &JoinsByNode<'_>,
    context: &JudgeContext<'_>,
) -> Vec<Conclusion> {
    let residues = context.residues();
    let machine = Machine::busy_if_any(context.find_signs_of_busy_machine().as_ref());
    let predicted_residue = prediction
        .failure
        .as_ref()
        .and_then(|failure| failure.residue);

    let mut conclusions = Vec::new();
    for node in &prediction.nodes {
        let Some(runs) = joins.get(node.as_str()) else {
            conclusions.push(Conclusion::inconclusive(NO_JOIN_ENDED).about_node(node));
            continue;
        };
        conclusions.push(judge_join(prediction, runs, machine).about_node(node));

        if let Some(expected) = predicted_residue
            && first_failed(runs).is_some()
        {
            let residue_conclusion = judge_residue(&residues, node, expected);
            conclusions.push(
                residue_conclusion
                    .with_subject(&format!("residue of {node}"))
                    .on_nodes([node]),
            );
        }
    }
    conclusions
}

/// Judges the failed joins of nodes that the prediction is not about, such as workers. Their
/// failure is only acceptable if etcd has no quorum.
fn judge_other_nodes(prediction: &Prediction, joins: &JoinsByNode<'_>) -> Vec<Conclusion> {
    let may_fail = predicts_no_quorum(prediction);

    let mut conclusions = Vec::new();
    for (node, runs) in joins {
        let is_predicted = prediction.nodes.iter().any(|predicted| predicted == node);
        if is_predicted {
            continue;
        }
        if let Some(failed_run) = first_failed(runs) {
            let error = failed_run.failure().unwrap_or_default();
            conclusions.push(Conclusion::pass_if(may_fail, error).about_node(node));
        }
    }
    conclusions
}

/// Whether the prediction is that joins fail because etcd has no quorum. Only such a failure does
/// not say what it leaves in the member list (`residue`), because the list cannot be read then.
fn predicts_no_quorum(prediction: &Prediction) -> bool {
    let failure = prediction.failure.as_ref();
    failure.is_some_and(|failure| failure.residue.is_none())
}

/// Judges whether one node's join commands (`runs`) have ended as predicted: with success or with
/// one of the predicted errors, and after the time that is predicted for that.
fn judge_join(prediction: &Prediction, runs: &[&KubeadmRun], machine: Machine) -> Conclusion {
    let total_duration: Duration = runs.iter().map(|run| run.duration).sum();

    let Some(failed_run) = first_failed(runs) else {
        let predicted_range = DurationRange::new(prediction.took.min, prediction.took.max);
        return judge_duration_of_outcome("joined", total_duration, predicted_range, machine);
    };
    if failed_run.lacks_result() {
        return Conclusion::inconclusive("its result was not recorded");
    }

    let error = failed_run.failure().unwrap_or_default();
    if let Some(predicted) = &prediction.failure
        && predicted.texts.iter().any(|text| error.contains(text))
    {
        let predicted_range = DurationRange::new(predicted.took.min, predicted.took.max);
        judge_duration_of_outcome(&error, total_duration, predicted_range, machine)
    } else {
        Conclusion::fail(format!("{error}, in {}", human_duration(total_duration)))
    }
}

/// Compares how long a join took with the predicted range. `outcome` is the text of how it ended. A
/// join that was too slow is only inconclusive if the machine was busy.
fn judge_duration_of_outcome(
    outcome: &str,
    took: Duration,
    predicted: DurationRange,
    machine: Machine,
) -> Conclusion {
    let actual = format!("{outcome}, in {}", human_duration(took));

    if took + CLOCK_TOLERANCE < predicted.min {
        Conclusion::fail(format!("{actual}: too soon"))
    } else if took <= predicted.max {
        Conclusion::pass(actual)
    } else if machine == Machine::Busy {
        Conclusion::inconclusive(format!("{actual}: too late, or the machine was too busy"))
    } else {
        Conclusion::fail(format!("{actual}: too late"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::expect::fixture::{
        assert_judgement, at_second, between_seconds, judge_first, voter,
    };
    use crate::expect::joins::Joins;
    use joinder_model::event::{ExistingMembership, JoinPreconditions};
    use joinder_model::state::ClusterState;
    use joinder_model::workflow::Residue;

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
            preconditions: Err(NotCollected::from_error(
                "nobody has looked into kubeadm v1.35.6",
            )),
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

//! Why no pod of a Job runs, once waiting will not help.

use std::time::Duration;

use super::error::PodsError;
use super::job_status::{KubernetesEvent, Pod};
use super::kubectl::Kubectl;
use joinder_system::clock::human_duration;

/// The kubelet pulls an image or starts a container a second time after 10 s.
const TIME_FOR_KUBELET_TO_RETRY: Duration = Duration::from_secs(25);
/// How long scheduled pods get to pull their images and start, and how long Kubernetes gets to replace a pod.
const MAX_START_TIME: Duration = Duration::from_mins(10);

/// Returns the error that explains why none of a Job's pods has run for the time `waited`, or `None` if one of them may
/// still start. `scheduling_limit` is how long the user lets pods wait for a machine.
pub(super) fn explain_pending_pods(
    pods: &[Pod],
    waited: Duration,
    scheduling_limit: Duration,
) -> Option<PodsError> {
    let pending: Vec<&Pod> = pods.iter().filter(|pod| pod.is_pending()).collect();

    // An image that cannot be pulled, or a container that crashes, is reported once the kubelet has tried again.
    let limit_for_broken_pods = TIME_FOR_KUBELET_TO_RETRY.min(scheduling_limit);
    if waited > limit_for_broken_pods
        && let Some(problem) = problem_if_no_scheduled_pod_can_start(&pending)
    {
        return Some(problem);
    }

    if waited > scheduling_limit
        && let Some(reason) = reason_if_all_unscheduled(&pending)
    {
        let limit = human_duration(scheduling_limit);
        return Some(PodsError::CannotStart {
            problem: format!("no machine has taken a pod in {limit}: {reason}"),
            hint: "ask for less with --pod-template; if the cluster adds machines, wait longer with --pod-timeout",
        });
    }

    let limit_without_known_cause = MAX_START_TIME.max(scheduling_limit);
    if waited > limit_without_known_cause {
        return Some(PodsError::CannotStart {
            problem: format!("no pod has started in {}", human_duration(waited)),
            hint: "`kubectl get events` may say why",
        });
    }
    None
}

/// Returns the first scheduled pod's problem if every scheduled pod has a problem. A problem of a single machine must
/// not end the Job.
fn problem_if_no_scheduled_pod_can_start(pending: &[&Pod]) -> Option<PodsError> {
    let mut scheduled = pending.iter().filter(|pod| !pod.is_unscheduled());
    let first_problem = scheduled.next()?.start_problem()?;
    let others_fail_too = scheduled.all(|pod| pod.start_problem().is_some());
    others_fail_too.then_some(first_problem)
}

fn reason_if_all_unscheduled<'a>(pending: &[&'a Pod]) -> Option<&'a str> {
    if !pending.iter().all(|pod| pod.is_unscheduled()) {
        return None;
    }
    pending.first()?.reason_unscheduled()
}

/// Returns the error that explains why Kubernetes refuses to create the pods of a Job. The Job controller only reports
/// that as an event.
///
/// Returns `None` if there is no such event, or the events cannot be read; not every user has the right to.
pub(super) async fn find_refusal(kubectl: &Kubectl, job_uid: &str) -> Option<PodsError> {
    let selector = format!("--field-selector=involvedObject.uid={job_uid},reason=FailedCreate");
    let mut events: Vec<KubernetesEvent> = kubectl.list("events", &selector).await.ok()?;

    Some(PodsError::CannotStart {
        problem: format!("Kubernetes refuses the pods: {}", events.pop()?.message),
        hint: "use a namespace that allows privileged pods and has the quota, or change the pod with --pod-template",
    })
}

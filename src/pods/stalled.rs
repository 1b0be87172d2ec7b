//! Why no pod of a Job runs, once waiting will not help.

use std::time::Duration;

use super::error::PodsError;
use super::kubectl::Kubectl;
use super::status::{KubernetesEvent, Pod};
use crate::sys::clock::human_duration;

/// The kubelet pulls an image or starts a container a second time after 10 s.
const TIME_FOR_SECOND_ATTEMPT: Duration = Duration::from_secs(25);
/// How long scheduled pods get to pull their images and start, and how long Kubernetes gets to replace a pod.
const MAX_START_TIME: Duration = Duration::from_mins(10);

/// Returns the error that explains why none of a Job's pods has run for the time `waited`, or `None` if one of them may
/// still start. `scheduling_limit` is how long the user lets pods wait for a machine.
pub(super) fn explain_pending_pods(
    pods: &[Pod],
    waited: Duration,
    scheduling_limit: Duration,
) -> Option<PodsError> {
    let pending = pods.iter().filter(|pod| pod.is_pending());
    let (unscheduled, scheduled): (Vec<&Pod>, Vec<&Pod>) =
        pending.partition(|pod| pod.reason_unscheduled().is_some());

    // The problem of one machine must not end the Job, so a problem only counts if every scheduled pod has one.
    let all_fail_to_start = scheduled.iter().all(|pod| pod.start_problem().is_some());
    if all_fail_to_start
        && let Some(problem) = scheduled.first().and_then(|pod| pod.start_problem())
        && waited > TIME_FOR_SECOND_ATTEMPT.min(scheduling_limit)
    {
        return Some(problem);
    }

    if let Some(reason) = unscheduled.first().and_then(|pod| pod.reason_unscheduled())
        && scheduled.is_empty()
        && waited > scheduling_limit
    {
        return Some(PodsError::CannotStart {
            problem: format!(
                "no machine has taken a pod in {}: {reason}",
                human_duration(scheduling_limit)
            ),
            hint: "ask for less with --pod-template; if the cluster adds machines, wait longer with --pod-timeout",
        });
    }

    if waited <= MAX_START_TIME.max(scheduling_limit) {
        return None;
    }
    Some(PodsError::CannotStart {
        problem: format!("no pod has started in {}", human_duration(waited)),
        hint: "`kubectl get events` may say why",
    })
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

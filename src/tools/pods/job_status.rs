//! What joinder reads of a Job and its pods, and what that says about pods that do not start.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::error::PodsError;
use super::pod_template::JOINDER_CONTAINER;
use super::protocol::CommandEnd;

const INDEX_ANNOTATION: &str = "batch.kubernetes.io/job-completion-index";
const IMAGE_PROBLEMS: [&str; 4] = [
    "ErrImagePull",
    "ImagePullBackOff",
    "ErrImageNeverPull",
    "InvalidImageName",
];
const CONTAINER_PROBLEMS: [&str; 3] = [
    "CrashLoopBackOff",
    "CreateContainerConfigError",
    "CreateContainerError",
];

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Object<Status> {
    pub(super) metadata: Metadata,
    pub(super) status: Status,
}

pub(super) type Job = Object<JobStatus>;
pub(super) type Pod = Object<PodStatus>;

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Metadata {
    pub(super) name: String,
    pub(super) uid: String,
    pub(super) annotations: BTreeMap<String, String>,
    pub(super) deletion_timestamp: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct JobStatus {
    conditions: Vec<Condition>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct PodStatus {
    phase: String,
    conditions: Vec<Condition>,
    init_container_statuses: Vec<ContainerStatus>,
    container_statuses: Vec<ContainerStatus>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Condition {
    r#type: String,
    status: String,
    message: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct ContainerStatus {
    name: String,
    image: String,
    state: ContainerState,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct ContainerState {
    running: Option<StateDetails>,
    waiting: Option<StateDetails>,
    terminated: Option<StateDetails>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct StateDetails {
    reason: String,
    message: String,
    exit_code: i32,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct KubernetesEvent {
    pub(super) message: String,
}

impl Job {
    pub(super) fn is_being_deleted(&self) -> bool {
        self.metadata.deletion_timestamp.is_some()
    }

    /// Returns whether the Job has completed or failed, so that it starts no more pods.
    pub(super) fn has_ended(&self) -> bool {
        let mut conditions = self.status.conditions.iter();
        conditions.any(|condition| {
            matches!(condition.r#type.as_str(), "Complete" | "Failed") && condition.status == "True"
        })
    }
}

impl Pod {
    /// Returns the index of the part that this pod runs, which is its completion index in the Job.
    pub(super) fn part_index(&self) -> Option<usize> {
        self.metadata
            .annotations
            .get(INDEX_ANNOTATION)?
            .parse()
            .ok()
    }

    pub(super) fn is_pending(&self) -> bool {
        self.status.phase == "Pending"
    }

    pub(super) fn is_unscheduled(&self) -> bool {
        self.reason_unscheduled().is_some()
    }

    pub(super) fn runs_joinder(&self) -> bool {
        self.joinder_state()
            .is_some_and(|state| state.running.is_some())
    }

    /// Returns how joinder's container in this pod has ended, or `None` if it has not.
    pub(super) fn joinder_end(&self) -> Option<CommandEnd> {
        let terminated = self.joinder_state()?.terminated.as_ref()?;
        Some(CommandEnd {
            exit_code: u8::try_from(terminated.exit_code).unwrap_or(u8::MAX),
            last_output: terminated.message.trim_end().to_owned(),
        })
    }

    fn joinder_state(&self) -> Option<&ContainerState> {
        let mut containers = self.status.container_statuses.iter();
        let joinder = containers.find(|container| container.name == JOINDER_CONTAINER)?;
        Some(&joinder.state)
    }

    /// Returns the scheduler's explanation if it has found no machine for this pod.
    pub(super) fn reason_unscheduled(&self) -> Option<&str> {
        let mut conditions = self.status.conditions.iter();
        let scheduled = conditions.find(|condition| condition.r#type == "PodScheduled")?;
        (scheduled.status == "False").then_some(&scheduled.message)
    }

    /// Returns the error of the first container of this pod that cannot start, if there is one.
    pub(super) fn start_problem(&self) -> Option<PodsError> {
        let mut containers = self
            .status
            .init_container_statuses
            .iter()
            .chain(&self.status.container_statuses);
        containers.find_map(ContainerStatus::start_problem)
    }
}

impl ContainerStatus {
    /// Returns an error with a hint for the user if this container waits because its image cannot be pulled, or because
    /// it cannot be created or keeps crashing.
    fn start_problem(&self) -> Option<PodsError> {
        let StateDetails {
            reason, message, ..
        } = self.state.waiting.as_ref()?;
        if IMAGE_PROBLEMS.contains(&reason.as_str()) {
            return Some(PodsError::CannotStart {
                problem: format!("Kubernetes cannot pull the image {}: {message}", self.image),
                hint: "name an image that the cluster can pull with --pod-image or --pod-template, or add imagePullSecrets",
            });
        }

        if CONTAINER_PROBLEMS.contains(&reason.as_str()) {
            return Some(PodsError::CannotStart {
                problem: format!(
                    "the container {} of the pods does not start: {reason}: {message}",
                    self.name
                ),
                hint: "change it with --pod-template; --dry-run prints the pod",
            });
        }
        None
    }
}

//! The manifest of the Job.

use serde_json::{Value, json};

use super::exit_codes::{EXIT_TERMINATED, HOPELESS_EXIT_CODES, RESULT_EXIT_CODES};
use super::pod_template::{JOINDER_CONTAINER, PodTemplate};
use super::protocol::RunIdentity;

pub(super) const RUN_ANNOTATION: &str = "joinder.io/run";
pub(super) const SEED_ANNOTATION: &str = "joinder.io/seed";
pub(super) const INPUTS_ANNOTATION: &str = "joinder.io/inputs";

/// How often a part is retried after an exit code that no failure rule names. It may work on another machine.
const RETRIES_PER_PART: u32 = 2;
/// How long Kubernetes keeps a finished Job that joinder has not deleted.
const SECONDS_KEPT: u32 = 24 * 60 * 60;

/// Builds a rule of a `podFailurePolicy` that takes `action` if joinder's container exits with one of these codes.
fn exit_code_rule(action: &str, codes: &[u8]) -> Value {
    json!({
        "action": action,
        "onExitCodes": {"containerName": JOINDER_CONTAINER, "operator": "In", "values": codes},
    })
}

pub(super) struct JobManifest<'a> {
    pub(super) name: &'a str,
    pub(super) part_count: usize,
    pub(super) template: &'a PodTemplate,
    pub(super) identity: &'a RunIdentity,
    /// A hash of the user's files and the pod template.
    pub(super) inputs_digest: &'a str,
}

impl JobManifest<'_> {
    /// Builds the manifest of an Indexed Job. The work is split into parts, each with its own index and pod, and all
    /// pods run at the same time.
    pub(super) fn to_json(&self) -> Value {
        let failure_rules = [
            // A pod that Kubernetes has evicted is replaced, without using up a retry.
            json!({"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}),
            // So is a pod that somebody has deleted. It lacks that condition, and is recognized by its exit code.
            exit_code_rule("Ignore", &[EXIT_TERMINATED]),
            // The command line or a file is wrong, so no pod can succeed.
            exit_code_rule("FailJob", &HOPELESS_EXIT_CODES),
            // These codes report a result, such as a failed test. `FailIndex` keeps Kubernetes from retrying the pod.
            exit_code_rule("FailIndex", &RESULT_EXIT_CODES),
        ];

        json!({
            "apiVersion": "batch/v1",
            "kind": "Job",
            "metadata": {
                "name": self.name,
                "labels": {"app.kubernetes.io/managed-by": "joinder"},
                "annotations": {
                    RUN_ANNOTATION: self.identity.run_id,
                    SEED_ANNOTATION: self.identity.seed.to_string(),
                    INPUTS_ANNOTATION: self.inputs_digest,
                },
            },
            "spec": {
                "completionMode": "Indexed",
                "completions": self.part_count,
                "parallelism": self.part_count,
                "backoffLimitPerIndex": RETRIES_PER_PART,
                "podFailurePolicy": {"rules": failure_rules},
                "ttlSecondsAfterFinished": SECONDS_KEPT,
                "template": self.template.as_json(),
            },
        })
    }
}

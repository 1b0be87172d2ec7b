//! The life of a Job: create it or attach to it, collect its results, delete it.
//!
//! A pod runs the user's command line for one part, and continues from the results so far as a second call on one machine
//! would. Kubernetes places and repeats pods; joinder has no scheduler.

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use thiserror::Error;

use super::collector::{Collected, Collector, Receiver, WatchedJob};
use super::error::PodsError;
use super::inbox::Inbox;
use super::inputs::Inputs;
use super::job_manifest::{INPUTS_ANNOTATION, JobManifest, RUN_ANNOTATION, SEED_ANNOTATION};
use super::job_status::Job;
use super::kubectl::Kubectl;
use super::pod_template::PodTemplate;
use super::protocol::RunIdentity;
use joinder_cluster::node::IS_STATIC;
use joinder_system::owner::machine_name;
use joinder_system::stop::Stop;

/// A command that is to run in parts.
pub struct JobRequest {
    /// The user's command line, without the program.
    pub arguments: Vec<String>,
    pub(crate) current_dir: PathBuf,
    /// The files and folders that it needs.
    pub inputs: Vec<PathBuf>,
    /// The file of `JOINDER_IMAGES`, which is among the inputs.
    pub(crate) image_list: Option<PathBuf>,
    pub part_count: usize,
    pub template: PodTemplate,
    /// How long all pods may wait for a machine.
    pub(crate) scheduling_limit: Duration,
    /// The run id and seed for a new Job. If the Job already exists, its own identity is used instead.
    pub identity: RunIdentity,
}

impl JobRequest {
    /// Builds the manifest of the Job without creating it, for `--dry-run`.
    pub fn to_manifest(&self) -> Result<Value, PodsError> {
        let inputs = self.pack_inputs()?;
        let inputs_digest = self.inputs_digest(&inputs);
        Ok(self.manifest(&inputs_digest))
    }

    /// Derives the Job's name from the command line, the current folder and the machine. Repeating a command therefore
    /// finds the Job that it has created before.
    fn job_name(&self) -> String {
        let invocation = json!([self.arguments, self.current_dir, machine_name()]);
        format!("joinder-{}", short_hash(&invocation, 10))
    }

    fn pack_inputs(&self) -> Result<Inputs, PodsError> {
        Inputs::pack(&self.inputs, &self.current_dir)
    }

    /// Hashes the user's files together with the pod template, to detect whether an existing Job was made from others.
    fn inputs_digest(&self, inputs: &Inputs) -> String {
        short_hash(&json!([inputs.digest, self.template.as_json()]), 16)
    }

    fn manifest(&self, inputs_digest: &str) -> Value {
        let manifest = JobManifest {
            name: &self.job_name(),
            part_count: self.part_count,
            template: &self.template,
            identity: &self.identity,
            inputs_digest,
        };
        manifest.to_json()
    }
}

/// Returns the first `digit_count` hexadecimal digits of the SHA-256 hash of this JSON value.
fn short_hash(value: &Value, digit_count: usize) -> String {
    let mut hash = format!("{:x}", Sha256::digest(value.to_string()));
    hash.truncate(digit_count);
    hash
}

/// A Job that exists in Kubernetes.
pub struct PodJob {
    watched: WatchedJob,
    is_new: bool,
    /// Keeps the temporary archive of the user's files, which is removed when this is dropped.
    _packed_files: Inputs,
}

impl PodJob {
    /// Creates the Kubernetes Job for a command, or attaches to the Job that an earlier call of the same command has
    /// left.
    ///
    /// # Errors
    /// If Kubernetes cannot be used, or the existing Job was made from other files or another pod template.
    pub async fn start(request: JobRequest) -> Result<Self, PodsError> {
        let packed_files = request.pack_inputs()?;
        let inputs_digest = request.inputs_digest(&packed_files);
        let kubectl = Kubectl::for_current_context().await?;
        kubectl.check_rights().await?;
        if request.template.needs_static_binary() && !IS_STATIC {
            return Err(PodsError::DynamicBinary);
        }

        let name = request.job_name();
        let existing = find_job_to_attach_to(&kubectl, &name).await?;
        let is_new = existing.is_none();
        let job = match existing {
            Some(job) => job,
            None => kubectl.create(&request.manifest(&inputs_digest)).await?,
        };

        // A Job that already existed keeps its run id and seed.
        let identity = read_identity_if_inputs_match(&job, &inputs_digest)
            .ok_or_else(|| PodsError::OtherInputs(name.clone()))?;
        let watched = WatchedJob {
            kubectl,
            name,
            uid: job.metadata.uid,
            identity,
            part_count: request.part_count,
            arguments: request.arguments,
            sent_paths: request.inputs,
            image_list: request.image_list,
            current_dir: request.current_dir,
            archive_path: packed_files.archive.path().to_owned(),
            session_command: request.template.session_command(),
            scheduling_limit: request.scheduling_limit,
        };
        Ok(Self {
            watched,
            is_new,
            _packed_files: packed_files,
        })
    }

    pub fn identity(&self) -> &RunIdentity {
        &self.watched.identity
    }

    /// Stores the pods' results in `inbox`, passes each of them to `receiver`, and then deletes the Job. `receiver`
    /// also gets the results that an earlier process has stored.
    ///
    /// The Job is left running if Kubernetes cannot be reached or the results cannot be stored, so that the user can
    /// attach to it again by repeating the command.
    pub async fn collect(
        &self,
        mut inbox: Inbox,
        receiver: &mut dyn Receiver,
        stop: &Stop,
    ) -> Result<Collected, PodsError> {
        let name = &self.watched.name;
        receiver.show(&self.describe_start(&inbox));

        let collector = Collector::new(&self.watched, &mut inbox, receiver);
        let mut result = collector.run(stop).await;
        match &result {
            // This error's own message already tells the user that the Job goes on.
            Err(PodsError::ConnectionLost { .. }) => {}
            // The results could not be stored, so they must stay in the pods.
            Err(PodsError::File { .. }) => receiver.warn(&format!(
                "the Job goes on, and the same command attaches to it again; to end it: kubectl delete job {name}"
            )),
            // After success and after any other error, the Job is no longer needed.
            _ => match self.delete(stop).await {
                Ok(()) => {
                    receiver.show(&format!("deleted the Job {name}"));
                    inbox.discard_progress();
                }
                Err(reason) => {
                    receiver.warn(&format!(
                        "the Job may still exist ({reason}); to remove it: kubectl delete job {name}"
                    ));
                    if let Ok(collected) = &mut result {
                        collected.has_leftovers = true;
                    }
                }
            },
        }
        result
    }

    fn describe_start(&self, inbox: &Inbox) -> String {
        let name = &self.watched.name;
        if self.is_new {
            format!(
                "created the Job {name}; shards: {}",
                self.watched.part_count
            )
        } else {
            let result_count = inbox.deliveries.len();
            format!("attached to the Job {name}; {result_count} results are already here")
        }
    }

    /// Deletes the Job if this process has created it. A command calls this if it fails right after [`Self::start`].
    pub async fn abandon(&self) {
        if self.is_new {
            // An error is ignored, because the caller reports the earlier error that made it give up.
            let _ = self.watched.kubectl.delete_job(&self.watched.name).await;
        }
    }

    /// Deletes the Job, unless a second Ctrl-C interrupts that.
    async fn delete(&self, stop: &Stop) -> Result<(), DeletionError> {
        let deletion = self.watched.kubectl.delete_job(&self.watched.name);
        tokio::select! {
            result = deletion => result.map_err(DeletionError::Kubectl),
            () = stop.hard.cancelled() => Err(DeletionError::Stopped),
        }
    }
}

/// Why a Job may still exist.
#[derive(Debug, Error)]
enum DeletionError {
    #[error(transparent)]
    Kubectl(PodsError),
    #[error("stopped")]
    Stopped,
}

/// Starts a Job or attaches to it, stores its results in `folder`, and passes each of them to `receiver`. The lines
/// with the pods' test results are appended to `rounds.jsonl` in that folder.
pub async fn collect_into_folder(
    request: JobRequest,
    folder: &Path,
    receiver: &mut dyn Receiver,
    stop: &Stop,
) -> Result<Collected, PodsError> {
    let job = PodJob::start(request).await?;
    let ledger = folder.join("rounds.jsonl");
    match Inbox::open(folder, &job.identity().run_id, Some(&ledger)) {
        // `collect` deletes the Job when it is done.
        Ok(inbox) => job.collect(inbox, receiver, stop).await,
        Err(error) => {
            // Nobody would fetch the results, so a Job that was just created is deleted again.
            job.abandon().await;
            Err(error)
        }
    }
}

/// Returns the Job with this name. If that Job is being deleted, waits until it is gone and returns `None`, so that a
/// new Job can have the name.
async fn find_job_to_attach_to(kubectl: &Kubectl, name: &str) -> Result<Option<Job>, PodsError> {
    let job: Option<Job> = kubectl.get("job", name).await?;
    if job.as_ref().is_some_and(Job::is_being_deleted) {
        kubectl.delete_job(name).await?;
        return Ok(None);
    }
    Ok(job)
}

/// Reads the run id and the seed from a Job's annotations.
///
/// Returns `None` if the Job was made from other inputs than those with `inputs_digest`, or not by joinder.
fn read_identity_if_inputs_match(job: &Job, inputs_digest: &str) -> Option<RunIdentity> {
    let annotations = &job.metadata.annotations;
    if annotations.get(INPUTS_ANNOTATION)? != inputs_digest {
        return None;
    }

    // The run id becomes part of file names, so it may only have letters and digits.
    let run_id = annotations.get(RUN_ANNOTATION)?;
    if !run_id.chars().all(|c| c.is_ascii_alphanumeric()) {
        return None;
    }

    Some(RunIdentity {
        run_id: run_id.clone(),
        seed: annotations.get(SEED_ANNOTATION)?.parse().ok()?,
    })
}

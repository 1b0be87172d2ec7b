//! Follows a Job until all its parts have ended: keeps a session with each running pod, and stores what they report.
//!
//! Kubernetes decides where a part runs, and whether it gets another pod.

use std::io;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::time::Duration;

use tokio::io::BufReader;
use tokio::process::Child;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::delivery::Delivery;
use super::error::PodsError;
use super::exit_codes::{EXIT_TERMINATED, EXIT_TEST_FAILED, HOPELESS_EXIT_CODES, is_work_done};
use super::inbox::Inbox;
use super::job_status::{Job, Pod};
use super::kubectl::{Kubectl, error_message};
use super::part_state::{Attempts, Connection, PartState};
use super::pod_template::JOINDER_CONTAINER;
use super::protocol::{Assignment, CommandEnd, RunIdentity, joinder_version};
use super::session::{Report, Reports, Session};
use super::stalled::{explain_pending_pods, find_refusal};
use joinder_run::split::Part;
use joinder_system::clock::human_duration;
use joinder_system::stop::Stop;
use joinder_system::wait::timeout;

const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// How long joinder keeps trying to reach an API server that does not answer, or a pod that runs but cannot be reached.
const MAX_TIME_UNREACHABLE: Duration = Duration::from_mins(5);
/// How long kubectl gets to pass on a session's last message, or to print its error.
const MAX_EXIT_TIME: Duration = Duration::from_secs(5);
/// The queue is limited because each report may hold an open file.
const MAX_QUEUED_REPORTS: usize = 32;

/// The command on the user's machine that consumes the results of the pods.
pub trait Receiver {
    /// Returns the results so far. They are sent to each new pod, so that it skips the work that is already done.
    fn earlier_results(&self) -> io::Result<Vec<String>>;

    /// Handles the result of one unit of work, after its files and rounds have been stored.
    ///
    /// This is called once for each unit in this process. Returning `Break` ends the Job early.
    fn receive(&mut self, delivery: &Delivery) -> io::Result<ControlFlow<()>>;

    fn show(&self, text: &str);

    fn warn(&self, text: &str);

    /// Shows what the part with this index is doing. The text is `None` once the part has finished.
    fn show_activity(&self, _part: usize, _text: Option<&str>) {}
}

#[derive(Debug)]
pub struct Collected {
    /// Whether all parts have done their work. This is also true if the user or the receiver has ended the Job early.
    pub is_complete: bool,
    /// The last output of a part whose command has exited with the code for a failed test.
    pub output_of_failure: Option<String>,
    /// Whether the Job could not be deleted.
    pub has_leftovers: bool,
}

impl Collected {
    fn ended_on_request() -> Self {
        Self {
            is_complete: true,
            output_of_failure: None,
            has_leftovers: false,
        }
    }
}

/// What one poll has read from Kubernetes.
struct JobAndPods {
    /// `None` if the Job no longer exists.
    job: Option<Job>,
    pods: Vec<Pod>,
}

pub(super) struct WatchedJob {
    pub(super) kubectl: Kubectl,
    pub(super) name: String,
    pub(super) uid: String,
    pub(super) identity: RunIdentity,
    pub(super) part_count: usize,
    pub(super) arguments: Vec<String>,
    pub(super) sent_paths: Vec<PathBuf>,
    pub(super) image_list: Option<PathBuf>,
    pub(super) current_dir: PathBuf,
    /// The archive with the user's files.
    pub(super) archive_path: PathBuf,
    pub(super) session_command: Vec<String>,
    pub(super) scheduling_limit: Duration,
}

impl WatchedJob {
    async fn read_job_and_pods(&self) -> Result<JobAndPods, PodsError> {
        // The Job is read first: if it has ended, the pods that are read afterwards are in their final state.
        let job = self.kubectl.get("job", &self.name).await?;
        let selector = format!("--selector=batch.kubernetes.io/controller-uid={}", self.uid);
        let pods = self.kubectl.list("pods", &selector).await?;
        Ok(JobAndPods { job, pods })
    }

    /// Whether `job` is the watched Job and is not being deleted. A later Job with the same name has another uid.
    fn is_same_and_not_deleted(&self, job: &Job) -> bool {
        job.metadata.uid == self.uid && !job.is_being_deleted()
    }

    fn assignment_for_part(&self, part_index: usize, earlier_results: Vec<String>) -> Assignment {
        Assignment {
            identity: self.identity.clone(),
            part: Part {
                index: part_index,
                count: self.part_count,
            },
            arguments: self.arguments.clone(),
            sent_paths: self.sent_paths.clone(),
            image_list: self.image_list.clone(),
            current_dir: self.current_dir.clone(),
            earlier_results,
        }
    }
}

pub(super) struct Collector<'a> {
    job: &'a WatchedJob,
    inbox: &'a mut Inbox,
    consumer: &'a mut dyn Receiver,
    parts: Vec<PartState>,
    sessions: JoinSet<()>,
    /// Whether any session has worked.
    has_connected: bool,
    /// Whether the consumer needs no more results.
    has_enough_results: bool,
    /// Why the unfinished parts will never finish. Setting it ends the collection.
    give_up_reason: Option<String>,
    /// When the API server stopped answering, or `None` while it answers.
    api_silent_since: Option<Instant>,
    /// Since when no pod has run.
    idle_since: Instant,
}

impl<'a> Collector<'a> {
    pub(super) fn new(
        job: &'a WatchedJob,
        inbox: &'a mut Inbox,
        consumer: &'a mut dyn Receiver,
    ) -> Self {
        Self {
            job,
            inbox,
            consumer,
            parts: (0..job.part_count).map(|_| PartState::default()).collect(),
            sessions: JoinSet::new(),
            has_connected: false,
            has_enough_results: false,
            give_up_reason: None,
            api_silent_since: None,
            idle_since: Instant::now(),
        }
    }

    /// Collects the results of the Job's pods, and passes each of them to the consumer.
    ///
    /// Returns when all work is done, when the rest can no longer be done, or when the user or the consumer ends the
    /// Job early.
    pub(super) async fn run(mut self, stop: &Stop) -> Result<Collected, PodsError> {
        // The consumer also needs the results that an earlier joinder process has stored.
        for stored_result in self.inbox.deliveries.clone() {
            self.pass_to_consumer(&stored_result)?;
        }

        // Each connection to a pod runs in a task of its own, which reports through this channel.
        let (sender, mut reports) = mpsc::channel(MAX_QUEUED_REPORTS);
        let mut poll_timer = interval(POLL_INTERVAL);
        poll_timer.set_missed_tick_behavior(MissedTickBehavior::Delay);

        while self.give_up_reason.is_none() && self.has_active_parts() {
            if self.has_enough_results || stop.soft.is_cancelled() {
                return Ok(Collected::ended_on_request());
            }
            tokio::select! {
                // This only wakes the loop, which then returns above.
                () = stop.soft.cancelled() => {}
                Some((part_index, report)) = reports.recv() => self.apply_report(part_index, report)?,
                _ = poll_timer.tick() => {
                    // kubectl can take long to answer, so a stop also interrupts the poll.
                    let poll = self.poll_pods_and_connect(&sender);
                    if let Some(result) = stop.soft.run_until_cancelled(poll).await {
                        result?;
                        // The pause counts from the end of a poll, however long that has taken.
                        poll_timer.reset();
                    }
                }
            }
        }
        self.finish()
    }

    /// Returns whether any part still has work to do, or a session with its pod that has not ended.
    fn has_active_parts(&self) -> bool {
        self.parts
            .iter()
            .any(|part| part.has_session() || !part.has_done_its_work())
    }

    /// Handles one report from the connection (session) to a pod. The Job's work is split into parts, and `part_index`
    /// says which of them that pod runs.
    fn apply_report(&mut self, part_index: usize, report: Report) -> Result<(), PodsError> {
        match report {
            Report::Connected => {
                self.has_connected = true;
                self.parts[part_index].connection = Connection::Open;
            }
            Report::OtherVersion(in_pod) => {
                let here = joinder_version();
                return Err(PodsError::OtherVersion { in_pod, here });
            }
            Report::OtherArchitecture(in_pod) => return Err(PodsError::OtherArchitecture(in_pod)),
            Report::Activity(text) => self.consumer.show_activity(part_index, Some(&text)),
            Report::Result(delivery, archive) => {
                let is_new = self.inbox.store(&delivery, archive)?;
                if is_new {
                    self.pass_to_consumer(&delivery)?;
                }
            }
            Report::CommandEnded(end, confirm) => {
                // All earlier results are stored now, so the session may let its pod exit.
                // Sending only fails if the session has already ended.
                let _ = confirm.send(());
                self.apply_end(part_index, end)?;
            }
            Report::SessionClosed(error) => self.apply_closed_session(part_index, error)?,
        }
        Ok(())
    }

    /// Passes a stored result to the consumer, and notes if the consumer needs no further ones.
    fn pass_to_consumer(&mut self, delivery: &Delivery) -> Result<(), PodsError> {
        let flow = self
            .consumer
            .receive(delivery)
            .map_err(PodsError::UnusableResult)?;
        if flow.is_break() {
            self.has_enough_results = true;
        }
        Ok(())
    }

    /// Records how the command in a pod has ended, and tells the user if it has left some of its share of the work
    /// undone.
    ///
    /// # Errors
    /// If the exit code shows that the command line or a file is wrong, so that every other pod would fail too.
    fn apply_end(&mut self, part_index: usize, end: CommandEnd) -> Result<(), PodsError> {
        if HOPELESS_EXIT_CODES.contains(&end.exit_code) {
            return Err(failed_in_pod(part_index, end));
        }

        let is_already_known = self.parts[part_index].end.as_ref() == Some(&end);
        if is_work_done(end.exit_code) {
            // `None` shows that nothing is going on there any more.
            self.consumer.show_activity(part_index, None);
        } else if !is_already_known {
            self.show_early_end(part_index, &end);
        }
        self.parts[part_index].end = Some(end);
        Ok(())
    }

    /// Tells the user that a pod has ended before its share of the work was done.
    fn show_early_end(&self, part_index: usize, end: &CommandEnd) {
        let part_number = part_index + 1;
        // Kubernetes replaces a pod that was stopped from outside, so that is no reason for a warning.
        if end.exit_code == EXIT_TERMINATED {
            self.consumer.show(&format!(
                "the pod of shard {part_number} was stopped; its next one does what is left"
            ));
        } else {
            let last_line = end.last_output.lines().last().unwrap_or_default();
            self.consumer.warn(&format!(
                "a pod of shard {part_number} has ended with exit code {}: {last_line}",
                end.exit_code
            ));
        }
    }

    /// Records that the connection (session) to a pod has ended, with `error` if it has failed. The next poll connects
    /// again if that is needed.
    fn apply_closed_session(
        &mut self,
        part_index: usize,
        error: Option<String>,
    ) -> Result<(), PodsError> {
        // Free the tasks of the sessions that have ended.
        while self.sessions.try_join_next().is_some() {}

        let previous_state =
            std::mem::replace(&mut self.parts[part_index].connection, Connection::Closed);
        // Only a failure to connect counts against the pod. A connection that breaks later is simply opened again, and
        // loses nothing, because the pod keeps its results until they are stored here.
        if let Connection::Opening(attempts) = previous_state
            && let Some(error) = error
        {
            self.record_failure_to_connect(part_index, attempts, &error)?;
        }
        Ok(())
    }

    /// Records that `kubectl exec` has not reached a running pod. The pod is tried again until [`MAX_TIME_UNREACHABLE`]
    /// has passed, and is then given up.
    ///
    /// # Errors
    /// If no session with any pod has ever worked, and the attempts have lasted longer than the scheduling limit.
    fn record_failure_to_connect(
        &mut self,
        part_index: usize,
        attempts: Attempts,
        error: &str,
    ) -> Result<(), PodsError> {
        let time_unreachable = attempts.since.elapsed();
        // If no pod has ever been reached, `kubectl exec` probably does not work in this cluster at all.
        if !self.has_connected && time_unreachable > self.job.scheduling_limit {
            return Err(PodsError::CannotStart {
                problem: format!("the pods run, but `kubectl exec` does not reach them: {error}"),
                hint: "joinder sends its files and fetches the results in this way",
            });
        }
        // If the API server does not answer either, the pod is not to blame, so the attempt does not count.
        if self.api_silent_since.is_some() {
            return Ok(());
        }

        if time_unreachable > MAX_TIME_UNREACHABLE {
            let pod = attempts.pod;
            let part_number = part_index + 1;
            self.consumer.warn(&format!(
                "the pod {pod} of shard {part_number} cannot be reached: {error}"
            ));
            self.parts[part_index].connection = Connection::GivenUp { pod };
        } else {
            self.parts[part_index].connection = Connection::Retrying(attempts);
        }
        Ok(())
    }

    /// Reads the status of the Job and its pods, and connects to each running pod that is not connected yet.
    ///
    /// If no pod is connected after that, checks whether the Job can still make progress, and gives up if it cannot.
    async fn poll_pods_and_connect(&mut self, reports: &Reports) -> Result<(), PodsError> {
        let JobAndPods { job, pods } = match self.job.read_job_and_pods().await {
            Ok(job_and_pods) => job_and_pods,
            Err(error) => return self.record_api_failure(&error),
        };
        self.record_api_answer();

        for pod in &pods {
            self.apply_pod_status(pod, reports)?;
        }
        if self.parts.iter().any(PartState::has_session) {
            self.idle_since = Instant::now();
            return Ok(());
        }

        self.give_up_reason = self.find_reason_to_give_up(job, &pods).await?;
        Ok(())
    }

    /// Returns why the rest of the Job's work will never be done, or `None` if a pod may still start. `current_job` and
    /// `pods` are what Kubernetes has just reported.
    ///
    /// # Errors
    /// If the pods cannot start, and no result has arrived at all.
    async fn find_reason_to_give_up(
        &self,
        current_job: Option<Job>,
        pods: &[Pod],
    ) -> Result<Option<String>, PodsError> {
        let Some(own_job) = current_job.filter(|job| self.job.is_same_and_not_deleted(job)) else {
            return Ok(Some("the Job was deleted".to_owned()));
        };
        if own_job.has_ended() {
            return Ok(Some("Kubernetes gives it no more pods".to_owned()));
        }

        let Some(start_problem) = self.explain_stall(pods).await else {
            return Ok(None);
        };
        if self.inbox.deliveries.is_empty() {
            return Err(start_problem);
        }
        // The results so far are still worth showing, so this only ends the collection.
        Ok(Some(start_problem.to_string()))
    }

    /// Returns the error that explains why none of the Job's pods runs, or `None` if one may still start.
    async fn explain_stall(&self, pods: &[Pod]) -> Option<PodsError> {
        if pods.is_empty()
            && !self.has_connected
            && let Some(refusal) = find_refusal(&self.job.kubectl, &self.job.uid).await
        {
            return Some(refusal);
        }
        explain_pending_pods(pods, self.idle_since.elapsed(), self.job.scheduling_limit)
    }

    /// Records that the API server has answered. If that ends an outage, tells the user, and restarts the time for
    /// which the pods count as idle.
    fn record_api_answer(&mut self) {
        let was_silent = self.api_silent_since.take().is_some();
        if was_silent {
            self.consumer.show("Kubernetes answers again");
            self.idle_since = Instant::now();
        }
    }

    /// Records that a request to the API server has failed, and warns the user if this begins an outage.
    ///
    /// # Errors
    /// If the outage has lasted longer than [`MAX_TIME_UNREACHABLE`].
    fn record_api_failure(&mut self, error: &PodsError) -> Result<(), PodsError> {
        let Some(silent_since) = self.api_silent_since else {
            self.consumer.warn(&format!(
                "{error}; trying again for {}",
                human_duration(MAX_TIME_UNREACHABLE)
            ));
            self.api_silent_since = Some(Instant::now());
            return Ok(());
        };

        if silent_since.elapsed() > MAX_TIME_UNREACHABLE {
            return Err(PodsError::ConnectionLost {
                job: self.job.name.clone(),
                reason: error.to_string(),
            });
        }
        Ok(())
    }

    /// Acts on the status of one pod: connects to it if it runs, shows why it waits if it is pending, and records its
    /// exit if it has ended.
    fn apply_pod_status(&mut self, pod: &Pod, reports: &Reports) -> Result<(), PodsError> {
        // The Job's work is split into parts. Each pod runs one of them.
        let Some(part_index) = pod.part_index() else {
            return Ok(());
        };
        let Some(part) = self.parts.get(part_index) else {
            return Ok(());
        };
        if !part.needs_status_of(&pod.metadata.name) {
            return Ok(());
        }

        if pod.runs_joinder() {
            self.start_session(part_index, &pod.metadata.name, reports)?;
        } else if pod.is_pending() {
            let activity = pod.reason_unscheduled().unwrap_or("its pod is starting");
            self.consumer.show_activity(part_index, Some(activity));
        } else if let Some(end) = pod.joinder_end() {
            // After retries, a part has several ended pods. The first end is recorded, and is only replaced by that
            // of a pod that has finished the work.
            if part.end.is_none() || is_work_done(end.exit_code) {
                self.apply_end(part_index, end)?;
            }
        }
        Ok(())
    }

    /// Connects to a pod with `kubectl exec`. A background task then sends the pod its share of the work, and passes
    /// what the pod answers to `reports`.
    fn start_session(
        &mut self,
        part_index: usize,
        pod: &str,
        reports: &Reports,
    ) -> Result<(), PodsError> {
        let job = self.job;
        // The pod is told which results are already here, so that it neither repeats that work nor sends them again.
        let earlier_results = self
            .consumer
            .earlier_results()
            .map_err(PodsError::UnusableResult)?;
        let session = Session {
            assignment: job.assignment_for_part(part_index, earlier_results),
            inputs: job.archive_path.clone(),
            stored_units: self.inbox.stored_units_of_part(part_index),
            reports: reports.clone(),
        };
        let kubectl = job
            .kubectl
            .exec(pod, JOINDER_CONTAINER, &job.session_command)
            .map_err(PodsError::NoKubectl)?;

        self.sessions.spawn(run_session(session, kubectl));
        self.parts[part_index].mark_as_connecting_to(pod);
        Ok(())
    }

    /// Sums up how each part of the Job's work has ended, and warns of each one that is not done.
    ///
    /// # Errors
    /// If the command of a part has ended with an error, and no result has arrived from any part.
    fn finish(self) -> Result<Collected, PodsError> {
        // A part can only be unfinished if the collection was given up, which always has a reason.
        let reason = self.give_up_reason.unwrap_or_default();
        let is_complete = self.parts.iter().all(PartState::has_done_its_work);
        let mut output_of_failure = None;

        for (part_index, part) in self.parts.into_iter().enumerate() {
            // A command that has not ended, or was terminated from outside, has no exit of its own.
            let Some(end) = part.into_own_exit() else {
                let part_number = part_index + 1;
                self.consumer
                    .warn(&format!("shard {part_number} has not finished: {reason}"));
                continue;
            };

            if end.exit_code == EXIT_TEST_FAILED {
                output_of_failure = Some(end.last_output);
            } else if !is_work_done(end.exit_code) {
                let error = failed_in_pod(part_index, end);
                // As in a local run, a command that fails before it has produced any result is an error.
                if self.inbox.deliveries.is_empty() {
                    return Err(error);
                }
                self.consumer.warn(&error.to_string());
            }
        }
        Ok(Collected {
            is_complete,
            output_of_failure,
            has_leftovers: false,
        })
    }
}

fn failed_in_pod(part_index: usize, end: CommandEnd) -> PodsError {
    PodsError::FailedInPod {
        part: part_index + 1,
        exit_code: end.exit_code,
        output: end.last_output,
    }
}

/// Runs a session over the streams of `kubectl exec`, and then tells the collector that the session has ended.
async fn run_session(session: Session, mut kubectl: Child) {
    let result = if let Some(from_pod) = kubectl.stdout.take()
        && let Some(to_pod) = kubectl.stdin.take()
    {
        session.run(BufReader::new(from_pod), to_pod).await
    } else {
        Err(io::Error::other("kubectl has no pipes"))
    };

    let kubectl_message = wait_for_error_message(kubectl).await;
    let error = match result {
        Ok(()) => None,
        Err(session_error) if kubectl_message.is_empty() => Some(session_error.to_string()),
        Err(_) => Some(kubectl_message),
    };

    // This only fails if the collector has already ended, and then nobody needs the report.
    let _ = session.report(Report::SessionClosed(error)).await;
}

/// Waits for kubectl to exit, and returns the error that it has printed, or an empty text.
async fn wait_for_error_message(kubectl: Child) -> String {
    match timeout(MAX_EXIT_TIME, kubectl.wait_with_output()).await {
        Ok(Ok(output)) => error_message(&output.stderr),
        _ => String::new(),
    }
}

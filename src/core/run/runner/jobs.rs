//! `--jobs`: several cases at the same time, each job with clusters of its own name.
//!
//! The jobs of `run` are not processes, so that they end with joinder, however that ends.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures_util::future::join_all;

use super::kinder_case::is_kinder_workflow;
use super::merge::own_record_folder;
use super::recording::Recording;
use super::run::{EndedRun, Run, RunError, RunSummary};
use super::run_files::IN_PROGRESS_FOLDER;
use super::run_folder::RunFolder;
use super::schedule::{ScheduledCase, SeededCase};
use super::setup_error::SetupError;
use joinder_checks::judge::CaseResult;
use joinder_checks::plan::Plan;
use joinder_model::event::Event;
use joinder_model::record::EVENTS_FILE;
use joinder_model::state::Bus;
use joinder_report::{Activities, ArtifactsWriter, Reporter};
use joinder_system::random;
use joinder_system::secret::mask;

/// Sends the results of a run's cases to the machine that collects them.
pub trait CaseSender {
    fn send_case(&self, number: usize, artifacts: &[PathBuf]) -> io::Result<()>;
}

/// The cases of a run, planned for the clusters of one more job.
pub struct ExtraJob {
    /// By the case's position in the first round; `None` for one that only the first job can run.
    plans: Vec<Option<Arc<Plan>>>,
}

impl ExtraJob {
    /// Creates an additional job. `own_cases` are the run's cases as planned for this job, and `first_plans` are the
    /// same cases as planned for the first job, in the same order.
    pub fn new(first_plans: &[&Plan], own_cases: Vec<SeededCase>) -> Self {
        let mut plans = Vec::new();
        for (first_plan, own_case) in first_plans.iter().zip(own_cases) {
            if clusters_would_clash(first_plan, &own_case.plan) {
                // `None` marks a case that only the first job may run.
                plans.push(None);
            } else {
                plans.push(Some(own_case.plan));
            }
        }
        Self { plans }
    }

    /// Takes the first case that this job can run out of `waiting`.
    fn take_first_runnable(&self, waiting: &mut VecDeque<ScheduledCase>) -> Option<ScheduledCase> {
        for (index, case) in waiting.iter().enumerate() {
            if let Some(own_case) = self.with_own_plan(case) {
                waiting.remove(index);
                return Some(own_case);
            }
        }
        None
    }

    /// Returns a copy of a scheduled case that has this job's plan, and so this job's cluster name. Returns `None` if
    /// only the first job can run the case.
    fn with_own_plan(&self, case: &ScheduledCase) -> Option<ScheduledCase> {
        let plan = self.plans.get(case.position)?.clone()?;
        Some(ScheduledCase {
            plan,
            ..case.clone()
        })
    }
}

/// Whether two plans of one case have the same cluster name or the same subnet, so that their clusters cannot exist at
/// the same time.
fn clusters_would_clash(first: &Plan, second: &Plan) -> bool {
    // Commands name their clusters themselves.
    let has_same_name = is_kinder_workflow(second) || second.watch.is_some();
    let has_same_subnet =
        second.topology.subnet.is_some() && second.topology.subnet == first.topology.subnet;
    has_same_name || has_same_subnet
}

/// One of the jobs that run at the same time.
#[derive(Clone, Copy)]
enum Job<'a> {
    /// Can run every case, with the plan in the schedule.
    First,
    Extra(&'a ExtraJob),
}

/// What all jobs of a run share.
struct SharedState<'a> {
    run: &'a Run<'a>,
    run_folder: &'a RunFolder,
    ledger: Option<&'a Path>,
    /// Gets each case, if this process is a part of a Job.
    outbox: Option<&'a dyn CaseSender>,
    activities: Activities,
    progress: RefCell<Progress>,
}

struct Progress {
    waiting: VecDeque<ScheduledCase>,
    summary: RunSummary,
    first_error: Option<SetupError>,
}

impl Run<'_> {
    /// Runs the scheduled cases in several jobs at the same time: a first job, and each of `extra_jobs`. Each job runs
    /// one case at a time. The events of a case are appended to the run's record when the case has ended.
    ///
    /// In a pod, `outbox` sends each result to the user's machine. The caller must finish the returned recording.
    pub async fn execute_in_jobs(
        &self,
        mut schedule: Vec<ScheduledCase>,
        extra_jobs: &[ExtraJob],
        outbox: Option<&dyn CaseSender>,
    ) -> Result<EndedRun, RunError> {
        let folder = self.prepare_folder(&mut schedule)?;
        // The ledger, if the run needs one, gets a line for each result.
        let ledger = folder.ledger_path(&self.options.rounds);
        if let Some(ledger) = &ledger {
            ArtifactsWriter::check_ledger(ledger)?;
        }

        // What each job is doing, for the progress display.
        let activities = Activities::new(schedule.len());
        let recording = self.start_merged_recording(&folder, &activities)?;
        self.collect_garbage().await;

        let shared = SharedState {
            run: self,
            run_folder: &folder,
            ledger: ledger.as_deref(),
            outbox,
            activities,
            progress: RefCell::new(Progress {
                summary: RunSummary::requiring(&schedule),
                waiting: schedule.into(),
                first_error: None,
            }),
        };
        let all_jobs = std::iter::once(Job::First).chain(extra_jobs.iter().map(Job::Extra));
        let running_jobs = all_jobs
            .enumerate()
            .map(|(index, job)| Box::pin(shared.run_waiting_cases(index, job)));
        join_all(running_jobs).await;
        // The cases have kept their separate records in this folder. It is only removed if it is empty, so that a
        // record which could not be merged is kept.
        let _ = fs::remove_dir(folder.path().join(IN_PROGRESS_FOLDER));

        let progress = shared.progress.into_inner();
        Ok(EndedRun {
            summary: progress.summary,
            setup_error: progress.first_error.map(Into::into),
            ledger,
            recording,
        })
    }
}

impl SharedState<'_> {
    /// Runs waiting cases one after the other, as long as there are any for this job. `job_index` selects the job's
    /// line in the progress display.
    async fn run_waiting_cases(&self, job_index: usize, job: Job<'_>) {
        while let Some(case) = self.take_next_case(job) {
            if let Err(error) = self.run_and_merge(&case, job_index).await {
                self.progress.borrow_mut().first_error.get_or_insert(error);
            }
        }
        self.activities.set(job_index, None);
    }

    /// Takes the first waiting case that `job` can run out of the queue. Returns `None` if there is no such case, or if
    /// no more cases may start.
    fn take_next_case(&self, job: Job<'_>) -> Option<ScheduledCase> {
        let mut progress = self.progress.borrow_mut();
        if progress.first_error.is_some() || self.run.should_end_early(progress.summary) {
            return None;
        }

        match job {
            // The schedule was planned for the first job, so that job can run every case.
            Job::First => progress.waiting.pop_front(),
            Job::Extra(job) => job.take_first_runnable(&mut progress.waiting),
        }
    }

    /// Runs a case with a separate record of events, then appends that record to the run's record and deletes the
    /// separate copy. In a pod, the case's record and files are first sent to the user's machine.
    async fn run_and_merge(
        &self,
        case: &ScheduledCase,
        job_index: usize,
    ) -> Result<(), SetupError> {
        let record_folder = own_record_folder(self.run_folder.path(), case);
        let result = self
            .run_and_record_separately(case, job_index, &record_folder)
            .await;
        let result = match result {
            Ok(result) => result,
            Err(error) => {
                let _ = fs::remove_dir_all(&record_folder);
                return Err(error);
            }
        };

        // Only a pod has an outbox. A stopped case is not sent, so that the next pod runs it again.
        if let Some(outbox) = self.outbox
            && !result.stopped
        {
            self.send_case(case, &record_folder, outbox)
                .map_err(SetupError::Artifacts)?;
        }

        let summary = &mut self.progress.borrow_mut().summary;
        // This reads the record from `record_folder`.
        self.run
            .merge_case(case, self.run_folder, summary, &str::to_owned)
            .map_err(SetupError::Artifacts)?;
        fs::remove_dir_all(&record_folder).map_err(SetupError::Artifacts)
    }

    /// Sends the files and the record of a case from this pod to the user's machine.
    fn send_case(
        &self,
        case: &ScheduledCase,
        record_folder: &Path,
        outbox: &dyn CaseSender,
    ) -> io::Result<()> {
        let mut artifacts = self.artifacts_of(case)?;
        artifacts.push(record_folder.to_owned());
        outbox.send_case(case.number, &artifacts)
    }

    /// Runs a case with its own event bus, so that its events do not mix with those of other jobs, and records them in
    /// `record_folder`. The case's logs and JUnit file are written to their usual place.
    async fn run_and_record_separately(
        &self,
        case: &ScheduledCase,
        job_index: usize,
        record_folder: &Path,
    ) -> Result<CaseResult, SetupError> {
        let events = Bus::new();
        let recording = self
            .start_case_recording(&events, record_folder)
            .map_err(SetupError::Artifacts)?;
        self.show_tasks(&events, case, job_index);

        // The cleanup removes everything that is labelled with the run ID. Each case therefore gets its own ID, so that
        // it does not remove the clusters of other jobs.
        let own_run_id = random::run_id().map_err(SetupError::Artifacts)?;
        let run = Run {
            id: &own_run_id,
            events: &events,
            ..*self.run
        };
        let result = run.run_one_case(case, self.run_folder).await;

        let write_error = recording.close().await;
        match write_error {
            Some(error) => Err(SetupError::Artifacts(io::Error::other(error))),
            None => result,
        }
    }

    /// Starts to write the events of a single case into `record_folder`. If the run has a file of results (`ledger`),
    /// the case's result is appended to it. Nothing is printed until the case has ended and its events are added to the
    /// run's.
    fn start_case_recording(&self, events: &Bus, record_folder: &Path) -> io::Result<Recording> {
        let mut artifacts =
            ArtifactsWriter::for_case_to_merge(self.run_folder.path(), record_folder)?;
        if let Some(ledger) = self.ledger {
            artifacts.open_ledger(ledger, self.run.options.rounds.schedule.clone())?;
        }
        let engine = self.run.engine.map(|engine| &engine.info);
        Ok(Recording::start(
            Reporter::quiet(artifacts).stopping_with(&self.run.stop.abort),
            events,
            self.run.id,
            engine,
        ))
    }

    /// Keeps the progress display of a job up to date with the name of its case and of the task that started last.
    /// Secrets in both names are masked.
    fn show_tasks(&self, events: &Bus, case: &ScheduledCase, job_index: usize) {
        let activities = self.activities.clone();
        let case_name = mask(&case.name()).into_owned();
        activities.set(job_index, Some(case_name.clone()));

        events.add_watcher(Box::new(move |entry, _state| {
            if let Event::TaskStarted { name, .. } = &entry.event {
                activities.set(job_index, Some(format!("{case_name}: {}", mask(name))));
            }
            // `Some` keeps this watcher subscribed. It has no events to publish.
            Some(Vec::new())
        }));
    }

    /// Lists the files and folders that a case has written.
    fn artifacts_of(&self, case: &ScheduledCase) -> io::Result<Vec<PathBuf>> {
        let case_folder = self.run_folder.path().join(case.folder_name());

        let mut paths = Vec::new();
        for entry in fs::read_dir(case_folder)? {
            let path = entry?.path();
            // If the run has only one case, the case's folder is the run's folder. The run's own files in it are
            // skipped.
            if !self.belongs_to_whole_run(&path) {
                paths.push(path);
            }
        }
        Ok(paths)
    }

    /// Whether `path` is the run's record, the folder with the records in progress, or the ledger.
    fn belongs_to_whole_run(&self, path: &Path) -> bool {
        let run_folder = self.run_folder.path();
        path == run_folder.join(EVENTS_FILE)
            || path == run_folder.join(IN_PROGRESS_FOLDER)
            || Some(path) == self.ledger
    }
}

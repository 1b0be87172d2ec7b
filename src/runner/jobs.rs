//! `--jobs`: several cases at the same time, each job with clusters of its own name.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures_util::future::join_all;

use super::decision::{CaseResult, Conclusion};
use super::merge::own_record_folder;
use super::recording::Recording;
use super::run::{EndedRun, Run, RunError, RunSummary};
use super::run_folder::RunFolder;
use super::schedule::{ScheduledCase, SeededCase};
use super::setup_error::SetupError;
use crate::event::Event;
use crate::plan::{Language, Plan};
use crate::pods::{IN_PROGRESS_FOLDER, Outbox};
use crate::record::EVENTS_FILE;
use crate::report::{Activities, ArtifactsWriter, Reporter};
use crate::state::Bus;
use crate::sys::random;
use crate::sys::secret::mask;

/// The cases of a run, planned for the clusters of one more job.
pub(crate) struct ExtraJob {
    /// By the case's position in the first round; `None` for one that only the first job can run.
    plans: Vec<Option<Arc<Plan>>>,
}

impl ExtraJob {
    /// Chooses the cases that this job can run. `own_cases` are the cases of the first job (`first_plans`) in the same
    /// order, planned again with this job's cluster name.
    ///
    /// A case is left to the first job if it would have the same cluster name or the same subnet in both jobs, because
    /// two such clusters cannot exist at the same time.
    pub(crate) fn new(first_plans: &[&Plan], own_cases: Vec<SeededCase>) -> Self {
        let unless_clashing = |(first, SeededCase { plan: own, .. }): (&&Plan, SeededCase)| {
            // kinder's workflows name their clusters themselves.
            let has_same_name = own.language != Language::V2;
            let has_same_subnet =
                own.topology.subnet.is_some() && own.topology.subnet == first.topology.subnet;
            (!has_same_name && !has_same_subnet).then_some(own)
        };
        Self {
            plans: first_plans
                .iter()
                .zip(own_cases)
                .map(unless_clashing)
                .collect(),
        }
    }

    /// Returns a copy of a scheduled case that has this job's plan, and so this job's cluster name. Returns `None` if
    /// only the first job can run the case.
    fn adopt(&self, case: &ScheduledCase) -> Option<ScheduledCase> {
        let plan = self.plans.get(case.position)?.clone()?;
        Some(ScheduledCase {
            plan,
            ..case.clone()
        })
    }
}

/// What all jobs of a run share.
struct Jobs<'a> {
    run: &'a Run<'a>,
    folder: &'a RunFolder,
    ledger: Option<&'a Path>,
    /// Gets each case, if this process is a part of a Job.
    outbox: Option<&'a Outbox>,
    activities: Activities,
    progress: RefCell<Progress>,
}

#[derive(Default)]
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
    pub(crate) async fn execute_in_jobs(
        &self,
        mut schedule: Vec<ScheduledCase>,
        extra_jobs: &[ExtraJob],
        outbox: Option<&Outbox>,
    ) -> Result<EndedRun, RunError> {
        let folder = self.prepare_folder(&mut schedule)?;
        let ledger = folder.ledger_path(&self.options.rounds);
        if let Some(ledger) = &ledger {
            ArtifactsWriter::check_ledger(ledger)?;
        }

        let activities = Activities::new(schedule.len());
        let recording = self.start_merged_recording(&folder, &activities)?;
        self.collect_garbage().await;

        let jobs = Jobs {
            run: self,
            folder: &folder,
            ledger: ledger.as_deref(),
            outbox,
            activities,
            progress: RefCell::new(Progress {
                waiting: schedule.into(),
                ..Progress::default()
            }),
        };
        let all_jobs = std::iter::once(None).chain(extra_jobs.iter().map(Some));
        join_all(
            all_jobs
                .enumerate()
                .map(|(index, job)| Box::pin(jobs.work(index, job))),
        )
        .await;
        // This only removes an empty folder, so the record of a case that could not be merged is kept.
        let _ = fs::remove_dir(folder.path().join(IN_PROGRESS_FOLDER));

        let progress = jobs.progress.into_inner();
        Ok(EndedRun {
            summary: progress.summary,
            setup_error: progress.first_error,
            ledger,
            recording,
        })
    }
}

impl Jobs<'_> {
    /// Does the work of the job with this `index`: runs waiting cases one after the other, until `take_next_case` has
    /// no more for it. `own_plans` is `None` for the first job, which uses the plans in the schedule.
    async fn work(&self, index: usize, own_plans: Option<&ExtraJob>) {
        while let Some(case) = self.take_next_case(own_plans) {
            if let Err(error) = self.run_and_merge(&case, index).await {
                self.progress.borrow_mut().first_error.get_or_insert(error);
            }
        }
        self.activities.set(index, None);
    }

    /// Takes the first waiting case that this job can run out of the queue. Returns `None` if there is no such case, or
    /// if no more cases may start: after a setup error, a stop, or a failure with `--until-fail`. The cases that other
    /// jobs are running are not interrupted by this.
    fn take_next_case(&self, own_plans: Option<&ExtraJob>) -> Option<ScheduledCase> {
        let mut progress = self.progress.borrow_mut();
        let has_enough =
            self.run.options.rounds.until_fail && progress.summary.conclusion == Conclusion::Failed;
        if has_enough || progress.first_error.is_some() || self.run.stop.soft.is_cancelled() {
            return None;
        }

        let Some(job) = own_plans else {
            return progress.waiting.pop_front();
        };
        let mut waiting = progress.waiting.iter().enumerate();
        let (place, case) = waiting.find_map(|(place, case)| Some((place, job.adopt(case)?)))?;
        progress.waiting.remove(place);
        Some(case)
    }

    /// Runs a case with a separate record of events, then appends that record to the run's record and deletes the
    /// separate copy. In a pod, the case's record and files are first sent to the user's machine.
    async fn run_and_merge(&self, case: &ScheduledCase, job: usize) -> Result<(), SetupError> {
        let own_record = own_record_folder(self.folder.path(), case);
        let result = match self.run_apart(case, job, &own_record).await {
            Ok(result) => result,
            Err(error) => {
                let _ = fs::remove_dir_all(&own_record);
                return Err(error);
            }
        };

        // A case that was stopped, as when its pod is ended, is not sent, so that the next pod runs the case again.
        if let Some(outbox) = self.outbox.filter(|_| !result.stopped) {
            let mut artifacts = self.artifacts_of(case).map_err(SetupError::Artifacts)?;
            artifacts.push(own_record.clone());
            outbox
                .send(&case.number.to_string(), Vec::new(), &artifacts)
                .map_err(SetupError::Artifacts)?;
        }

        let summary = &mut self.progress.borrow_mut().summary;
        self.run
            .merge_case(case, self.folder, summary)
            .and_then(|()| fs::remove_dir_all(&own_record))
            .map_err(SetupError::Artifacts)
    }

    /// Runs a case with its own event bus, so that its events do not mix with those of other jobs, and records them in
    /// the folder `own_record`. The case's logs and JUnit file are written to their usual place.
    async fn run_apart(
        &self,
        case: &ScheduledCase,
        job: usize,
        own_record: &Path,
    ) -> Result<CaseResult, SetupError> {
        let events = Bus::new();
        let recording = self
            .start_own_recording(&events, own_record)
            .map_err(SetupError::Artifacts)?;
        self.show_tasks(&events, case, job);

        // The cleanup removes everything that is labelled with the run ID. Each case therefore gets its own ID, so that
        // it does not remove the clusters of other jobs.
        let label = random::run_id().map_err(SetupError::Artifacts)?;
        let run = Run {
            id: &label,
            events: &events,
            ..*self.run
        };
        let result = run.run_one_case(case, self.folder).await;

        match recording.close().await {
            Some(error) => Err(SetupError::Artifacts(io::Error::other(error))),
            None => result,
        }
    }

    /// Starts to write the events of a single case into the folder `own_record`, and its result into the run's ledger
    /// if there is one. Nothing is printed, because the case is shown when it is merged into the run.
    fn start_own_recording(&self, events: &Bus, own_record: &Path) -> io::Result<Recording> {
        let mut artifacts = ArtifactsWriter::for_one_case(self.folder.path(), own_record)?;
        if let Some(ledger) = self.ledger {
            artifacts.open_ledger(ledger)?;
        }
        let engine = self.run.engine.map(|engine| &engine.info);
        Ok(Recording::start(
            Reporter::quiet(artifacts),
            events,
            self.run.id,
            engine,
        ))
    }

    /// Keeps the progress display of a job up to date with the name of its case and of the task that started last.
    /// Secrets in both names are masked.
    fn show_tasks(&self, events: &Bus, case: &ScheduledCase, job: usize) {
        let activities = self.activities.clone();
        let case_name = mask(&case.name()).into_owned();
        activities.set(job, Some(case_name.clone()));

        events.add_watcher(Box::new(move |entry, _state| {
            if let Event::TaskStarted { name, .. } = &entry.event {
                activities.set(job, Some(format!("{case_name}: {}", mask(name))));
            }
            Some(Vec::new())
        }));
    }

    /// Lists the files and folders that a case has written, so that a pod can send them to the user's machine. The only
    /// case of a run shares the run's folder, so the run's record, the records in progress and the ledger are left out.
    fn artifacts_of(&self, case: &ScheduledCase) -> io::Result<Vec<PathBuf>> {
        let mut paths = Vec::new();
        for entry in fs::read_dir(self.folder.path().join(case.folder_name()))? {
            let path = entry?.path();
            let is_of_run = [EVENTS_FILE, IN_PROGRESS_FOLDER]
                .iter()
                .any(|name| path == self.folder.path().join(name));
            if !is_of_run && Some(path.as_path()) != self.ledger {
                paths.push(path);
            }
        }
        Ok(paths)
    }
}

//! One run: all its cases, one after the other.

use std::io;
use std::path::{Path, PathBuf, absolute};
use std::sync::Arc;

use super::case::{CaseOptions, run_case};
use super::case_setup::{
    CasePaths, ConnectedEngine, ContextBuilder, REMOVAL_TIMEOUT, WithNeighbours,
};
use super::examples::plan_file_or_example;
use super::frontend::Frontend;
use super::kinder_case::{is_kinder_workflow, run_kinder_case};
use super::options::{FolderLayout, RunOptions};
use super::recording::{CaseStart, Recording, case_finished_event};
use super::run_folder::{CreateRootError, RunFolder};
use super::schedule::ScheduledCase;
use super::setup_error::SetupError;
use super::starvation::record_starvation_during;
use super::watched_cluster::WatchContext;
use crate::planner::{ArtifactsLocation, PlanOptions};
use joinder_checks::judge::{
    CaseResult, Conclusion, InconclusivePolicy, ResultCode, decide_exit_code,
};
use joinder_checks::plan::Language;
use joinder_cluster::ClusterImages;
use joinder_containers::engine::label::Lifetime;
use joinder_model::event::Event;
use joinder_model::state::Bus;
use joinder_model::workflow::Problems;
use joinder_report::{ArtifactsWriter, Reporter};
use joinder_system::clock::Stamp;
use joinder_system::stop::Stop;

/// Why a run could not start.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    #[error(transparent)]
    CreateRoot(#[from] CreateRootError),
    #[error(transparent)]
    CreateArtifacts(#[from] io::Error),
    /// A workflow in kinder's language could not be planned again for its own folder.
    #[error("{0}")]
    Replan(Problems),
}

pub struct Run<'a> {
    pub id: &'a str,
    pub options: &'a RunOptions,
    /// `None` if no case creates nodes, and the engine does not run yet or is not needed.
    pub engine: Option<&'a ConnectedEngine>,
    pub events: &'a Bus,
    pub stop: &'a Stop,
    pub frontend: &'a dyn Frontend,
    /// Gives the command that runs one case again.
    pub repeat_command: &'a dyn Fn(&ScheduledCase) -> String,
}

/// A run whose cases have ended. The caller finishes its recording, because the last event has the exit code.
pub struct EndedRun {
    pub summary: RunSummary,
    /// Why the run ended before one of its cases.
    pub setup_error: Option<anyhow::Error>,
    pub ledger: Option<PathBuf>,
    pub recording: Recording,
}

#[derive(Clone, Copy, Debug)]
pub struct RunSummary {
    /// The worst of all cases that ran.
    worst: ResultCode,
    /// How many of the scheduled cases have no result yet.
    missing_count: usize,
    /// Regardless of what an inconclusive case counts as.
    pub has_inconclusive_case: bool,
}

impl RunSummary {
    /// A run only passes once each of these cases has a result.
    pub fn requiring(schedule: &[ScheduledCase]) -> Self {
        Self {
            worst: ResultCode::Passed,
            missing_count: schedule.len(),
            has_inconclusive_case: false,
        }
    }

    pub fn require_another_case(&mut self) {
        self.missing_count += 1;
    }

    pub fn add_leftovers(&mut self) {
        self.worst = self.worst.max(ResultCode::Leftovers);
    }

    pub(super) fn add(&mut self, result: &CaseResult, policy: InconclusivePolicy) {
        self.worst = self
            .worst
            .max(decide_exit_code(result.conclusions(), policy));
        self.missing_count = self.missing_count.saturating_sub(1);
        self.has_inconclusive_case |= result.inconclusive;
    }

    pub fn code(self, policy: InconclusivePolicy) -> ResultCode {
        if self.missing_count == 0 {
            return self.worst;
        }
        self.worst
            .max(decide_exit_code([Conclusion::Unfinished], policy))
    }
}

impl Run<'_> {
    /// Runs the scheduled cases, and writes their events into a new folder for the run. Before the
    /// first case, it removes the containers that crashed runs have left behind.
    ///
    /// The caller must finish the returned recording, whose last event needs the exit code.
    pub async fn execute(&self, mut schedule: Vec<ScheduledCase>) -> Result<EndedRun, RunError> {
        let folder = self.prepare_folder(&mut schedule)?;

        // If cases are repeated, the ledger file gets one line for each result.
        let ledger = folder.ledger_path(&self.options.rounds);
        let recording = self.start_recording(&folder, ledger.as_deref())?;
        if !schedule.iter().all(|case| is_kinder_workflow(&case.plan)) {
            self.collect_garbage().await;
        }

        let mut summary = RunSummary::requiring(&schedule);
        let setup_error = self.run_cases(&schedule, &folder, &mut summary).await.err();
        Ok(EndedRun {
            summary,
            setup_error: setup_error.map(Into::into),
            ledger,
            recording,
        })
    }

    /// Chooses the run's artifacts folder, and claims it. Cases in kinder's language that get another folder than they
    /// were planned with are planned again, which changes `schedule`.
    pub(super) fn prepare_folder(
        &self,
        schedule: &mut [ScheduledCase],
    ) -> Result<RunFolder, RunError> {
        let mut folder = self.choose_folder(schedule);
        folder.create_root()?;

        let claim = folder.claim(schedule);
        let is_in_use = matches!(&claim, Err(error) if error.kind() == io::ErrorKind::ResourceBusy);
        let uses_subfolder = is_in_use && self.may_use_subfolder();
        if uses_subfolder {
            folder = folder.subfolder();
            folder.claim(schedule)?;
        } else {
            claim?;
        }

        if uses_subfolder || schedule.len() > 1 {
            self.give_kinder_cases_their_folders(schedule, &folder)?;
        }
        Ok(folder)
    }

    /// Whoever names a folder with `--artifacts` would take the other run's results there for these. kinder's
    /// `test workflow` accepts a folder that is in use, and so do the wrapped commands of one job.
    fn may_use_subfolder(&self) -> bool {
        self.options.artifacts.is_none() || self.options.layout != FolderLayout::Joinder
    }

    fn choose_folder(&self, schedule: &[ScheduledCase]) -> RunFolder {
        match self.folder_of_only_kinder_case(schedule) {
            Some(folder) => RunFolder::new(folder.to_owned(), self.id),
            None => RunFolder::choose(self.options.artifacts.as_deref(), self.id),
        }
    }

    /// A workflow in the format of the tool kinder has a folder that its commands write to. If it is the run's only
    /// case, returns that folder, so that the run uses it too. With `None`, the run chooses its folder as usual.
    fn folder_of_only_kinder_case<'s>(&self, schedule: &'s [ScheduledCase]) -> Option<&'s Path> {
        let [only_case] = schedule else {
            return None;
        };
        let Language::V1 { artifacts } = &only_case.plan.language else {
            return None;
        };

        // The default folder is left to the usual choice. That gives its relative path, which is needed for the link
        // `_artifacts/latest`.
        let is_default_folder = self.options.layout == FolderLayout::Joinder
            && artifacts.ends_with(RunFolder::default_path(self.id));
        if is_default_folder {
            None
        } else {
            Some(artifacts)
        }
    }

    /// A workflow in kinder's language has the path of its folder expanded into its commands, so it is planned again.
    fn give_kinder_cases_their_folders(
        &self,
        schedule: &mut [ScheduledCase],
        folder: &RunFolder,
    ) -> Result<(), RunError> {
        for case in schedule {
            if is_kinder_workflow(&case.plan) {
                let mut case_folder = folder.path().to_owned();
                if !case.is_only_case() {
                    case_folder.push(case.folder_name());
                }
                self.replan_with_artifacts_in(case_folder, case)?;
            }
        }
        Ok(())
    }

    /// Replaces the plan of a workflow in the format of the tool kinder by one whose commands write into `folder`.
    fn replan_with_artifacts_in(
        &self,
        folder: PathBuf,
        case: &mut ScheduledCase,
    ) -> Result<(), RunError> {
        let absolute_folder = absolute(&folder).unwrap_or(folder);
        let plan_options = PlanOptions {
            artifacts: ArtifactsLocation::Fixed(absolute_folder),
            ..self.options.plan_options.clone()
        };

        let file = plan_file_or_example(Path::new(&case.plan.file), &plan_options)
            .map_err(RunError::Replan)?;
        // Such a workflow has no matrix, and so exactly one plan.
        if let Some(plan) = file.plans.into_iter().next() {
            case.plan = Arc::new(plan);
        }
        Ok(())
    }

    /// Starts to show the run's events and to write them into `folder`. With a `ledger`, each
    /// round's result is also appended to that file.
    fn start_recording(&self, folder: &RunFolder, ledger: Option<&Path>) -> io::Result<Recording> {
        let mut artifacts = ArtifactsWriter::create(folder.path())?;
        if let Some(ledger) = ledger {
            artifacts.open_ledger(ledger, self.options.rounds.schedule.clone())?;
        }

        let reporter = if self.options.is_quiet {
            Reporter::quiet(artifacts)
        } else {
            Reporter::new(Some(artifacts), self.options.display)
        };
        let engine = self.engine.map(|engine| &engine.info);
        let reporter = reporter.stopping_with(&self.stop.abort);
        Ok(Recording::start(reporter, self.events, self.id, engine))
    }

    /// Removes the containers and networks that crashed runs have left behind. Failures are only
    /// warnings.
    pub(super) async fn collect_garbage(&self) {
        // A run whose workflows only run commands has not connected to the engine.
        let Some(engine) = self.engine else { return };
        let runtime = engine.runtime.as_ref();
        // Only the second Ctrl-C (`stop.hard`) interrupts the removal.
        let report =
            match joinder_cluster::collect_garbage(runtime, REMOVAL_TIMEOUT, &self.stop.hard).await
            {
                Ok(report) => report,
                Err(error) => {
                    self.events.warn(error.to_string());
                    return;
                }
            };

        if !report.removed.is_empty() {
            let removed = report.removed.join(", ");
            self.events
                .note(format!("removed leftovers of crashed runs: {removed}"));
        }
        if !report.left.is_empty() {
            let left = report.left.join("; ");
            self.events.warn(format!(
                "could not remove leftovers of crashed runs: {left}"
            ));
        }
    }

    /// Runs the cases in order, and adds each result to `summary`. Ends early after a stop, after
    /// the first failure with `--until-fail`, or if a case cannot be set up.
    async fn run_cases(
        &self,
        schedule: &[ScheduledCase],
        folder: &RunFolder,
        summary: &mut RunSummary,
    ) -> Result<(), SetupError> {
        for case in schedule {
            let result = self.run_one_case(case, folder).await?;
            summary.add(&result, self.options.inconclusive);

            if self.should_end_early(*summary) {
                break;
            }
        }
        Ok(())
    }

    /// Whether no more cases may start, because the run was stopped, `--until-fail` has found its failure, or a cluster is kept.
    pub fn should_end_early(&self, summary: RunSummary) -> bool {
        self.has_found_wanted_failure(summary)
            || self.stop.soft.is_cancelled()
            || self.find_cluster_kept_in_pause().is_some()
    }

    pub fn find_cluster_kept_in_pause(&self) -> Option<String> {
        self.events.read_state(|run| {
            let case = run.finished_cases.last()?;
            case.cluster_name.clone().filter(|_| case.is_kept_by_user())
        })
    }

    /// Whether the run has `--until-fail`, and a case has failed.
    pub fn has_found_wanted_failure(&self, summary: RunSummary) -> bool {
        self.options.rounds.until_fail && summary.worst == ResultCode::Failed
    }

    pub(super) async fn run_one_case(
        &self,
        case: &ScheduledCase,
        folder: &RunFolder,
    ) -> Result<CaseResult, SetupError> {
        let later_engine = ConnectedEngine::not_running_yet();
        let engine = self.engine.unwrap_or(&later_engine);
        if is_kinder_workflow(&case.plan) {
            Ok(self.run_kinder_workflow(case, folder, engine).await)
        } else {
            self.run_joinder_workflow(case, folder, engine).await
        }
    }

    /// Sets up and runs a case in joinder's own language (version 2), between the events of its
    /// start and its end.
    async fn run_joinder_workflow(
        &self,
        case: &ScheduledCase,
        folder: &RunFolder,
        engine: &ConnectedEngine,
    ) -> Result<CaseResult, SetupError> {
        let options = CaseOptions {
            retain: self.options.retain,
            prompt: self.options.pauses.then_some(self.frontend),
        };
        let builder = ContextBuilder {
            run_id: self.id,
            cluster_options: &self.options.cluster,
            // In a pause, the user may choose to keep it.
            lifetime: if self.options.retain || self.options.pauses {
                Lifetime::Retained
            } else {
                Lifetime::Process
            },
            engine,
            events: self.events,
            stop: self.stop,
            frontend: self.frontend,
        };
        let paths = CasePaths::in_folder(&folder.path().join(case.folder_name()));
        let mut context = builder.build(case, paths).await?;

        let _case_folder = folder.claim_for_case(case);
        let started = self.start_case(case, folder, &context.images);
        builder.warn_of_low_capacity(&context);
        // Boxed, because the steps' futures are nested almost as deeply as the compiler allows.
        let running_case = Box::pin(run_case(&case.plan, &mut context, self.stop, options));
        let running_case = Box::pin(async {
            if case.plan.creates_nodes() {
                record_starvation_during(self.events, engine.runtime.as_ref(), running_case).await
            } else {
                running_case.await
            }
        });
        // Neighbours are other clusters on the same engine, which compete with this one for the machine.
        let WithNeighbours { result, neighbours } = engine
            .count_neighbours_during(&case.plan.topology.name, running_case)
            .await;

        self.events.publish(Event::NeighboursCounted {
            clusters: neighbours,
        });
        self.finish_case(case, &result, started);
        Ok(result)
    }

    async fn run_kinder_workflow(
        &self,
        case: &ScheduledCase,
        folder: &RunFolder,
        engine: &ConnectedEngine,
    ) -> CaseResult {
        let _case_folder = folder.claim_for_case(case);
        let started = self.start_case(case, folder, &ClusterImages::default());
        let context = WatchContext {
            plan: &case.plan,
            engine: &engine.runtime,
            run_id: self.id,
            events: self.events,
            stop: self.stop,
        };
        let result = run_kinder_case(&context).await;
        self.finish_case(case, &result, started);
        result
    }

    /// Publishes the start of a case, and returns its time.
    fn start_case(
        &self,
        case: &ScheduledCase,
        folder: &RunFolder,
        images: &ClusterImages,
    ) -> Stamp {
        let started = Stamp::now();
        // `_artifacts/latest` moves only now, so that a run in which no case starts does not hide
        // the previous run.
        folder.update_latest_link();

        let start = CaseStart {
            case,
            vars: &self.options.plan_options.vars,
            images,
            options: &self.options.cluster,
            repeat_command: (self.repeat_command)(case),
        };
        self.events.publish(start.into_event());
        started
    }

    fn finish_case(&self, case: &ScheduledCase, result: &CaseResult, started: Stamp) {
        let duration = Stamp::now().since(started);
        self.events
            .publish(case_finished_event(case, result, duration));
    }
}

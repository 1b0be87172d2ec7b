//! The events that begin and end a run and its cases, and the reporter that receives all events.

use std::time::Duration;

use tokio::task::JoinSet;

use super::cluster_options::ClusterOptions;
use super::schedule::ScheduledCase;
use joinder_checks::judge::CaseResult;
use joinder_checks::plan::{Plan, Step};
use joinder_cluster::ClusterImages;
use joinder_containers::engine::EngineInfo;
use joinder_model::event::{self, CasePlan, Event};
use joinder_model::state::Bus;
use joinder_report::{ArtifactsError, ArtifactsResult, Reporter};
use joinder_system::wait::patience_factor;

/// A run whose events are being shown and written.
pub struct Recording {
    events: Bus,
    reporter: JoinSet<ArtifactsResult>,
}

impl Recording {
    /// Starts the reporter, and publishes the run's first event.
    pub fn start(
        reporter: Reporter,
        events: &Bus,
        run_id: &str,
        engine: Option<&EngineInfo>,
    ) -> Self {
        let engine = match engine {
            Some(engine) => engine.describe(),
            None => "no engine used".to_owned(),
        };
        Self::start_with_engine_name(reporter, events, run_id, engine)
    }

    pub(super) fn start_with_engine_name(
        reporter: Reporter,
        events: &Bus,
        run_id: &str,
        engine: String,
    ) -> Self {
        let mut reporter_task = JoinSet::new();
        reporter_task.spawn(reporter.listen(events.subscribe()));

        events.publish(Event::RunStarted {
            format: event::EVENT_FORMAT,
            run_id: run_id.to_owned(),
            joinder_version: env!("CARGO_PKG_VERSION").into(),
            commit: crate::build_info::commit().map(str::to_owned),
            engine,
        });
        Self {
            events: events.clone(),
            reporter: reporter_task,
        }
    }

    /// Publishes the run's last event, and waits until the reporter has written everything. Returns
    /// an error if the artifacts are incomplete.
    pub async fn finish(self, exit_code: u8, duration: Duration) -> Option<ArtifactsError> {
        self.events.publish(Event::RunFinished {
            exit_code,
            duration,
        });
        self.close().await
    }

    /// Ends the stream of events without publishing `RunFinished`, and waits until the reporter has written everything.
    /// Returns an error if the artifacts are incomplete.
    pub(super) async fn close(self) -> Option<ArtifactsError> {
        self.events.close();

        // The set has only one task, the reporter.
        let reporter_result = self.reporter.join_all().await.pop()?;
        // A run without artifacts has no result of writing them.
        let write_result = reporter_result?;
        write_result.err()
    }
}

/// What the first event of a case records.
pub struct CaseStart<'a> {
    pub case: &'a ScheduledCase,
    /// The variables from the command line.
    pub vars: &'a [(String, String)],
    pub images: &'a ClusterImages,
    pub options: &'a ClusterOptions,
    /// The command that runs this case again.
    pub repeat_command: String,
}

impl CaseStart<'_> {
    /// The `CaseStarted` event. It holds all that is needed to report the case, and to judge it
    /// again from the record.
    pub fn into_event(self) -> Event {
        let Self {
            case,
            vars,
            images,
            options,
            repeat_command,
        } = self;
        let plan = &case.plan;

        Event::CaseStarted {
            index: case.number,
            case_count: case.schedule_length,
            round: case.round,
            rounds: case.rounds,
            seed: case.seed,
            vars: vars.to_vec(),
            case: case.name(),
            language: plan.language.version(),
            matrix_values: plan.matrix_values.clone(),
            repeat_command,
            folder: case.folder_name(),
            file: plan.file.clone(),
            summary: plan.summary.clone(),
            tasks: plan.outline(),
            image: images.node.clone(),
            kubernetes: images.kubernetes.clone().unwrap_or_default(),
            etcd: images.etcd.clone().unwrap_or_default(),
            plan: Box::new(plan_for_record(plan, images, options)),
        }
    }
}

/// What a run's record stores about a case's plan, so that the case can later be judged again
/// without its workflow file and its command line.
fn plan_for_record(plan: &Plan, images: &ClusterImages, options: &ClusterOptions) -> CasePlan {
    CasePlan {
        cluster: plan.topology.name.clone(),
        max_learners: plan.topology.max_learners(),
        // `--patience` multiplies all time limits by this factor.
        patience: patience_factor(),
        is_fast: plan.cluster.fast,
        has_fast_upgrades: options.fast_upgrades
            && !plan.cluster.fast
            && plan
                .all_tasks()
                .any(|task| matches!(task.step, Step::Upgrade(_))),
        has_custom_image: images.is_custom_build,
        node_image: images.used.clone().map(Box::new),
        upgrade_image: images.last_upgrade.clone().map(Box::new),
        // This version records all observations that the checks need, so a replay may insist on them. Old releases
        // recorded fewer.
        requires_evidence: true,
        has_intents: true,
        invariants_off: list_invariants_off(plan),
        watch: plan.watch.clone(),
        workflow: plan.workflow.clone(),
        env: plan.env.iter().cloned().collect(),
        chosen_addresses: plan.chosen_addresses.clone(),
        private: plan.private.clone(),
        ..options.to_record()
    }
}

/// Only those that the workflow itself names.
fn list_invariants_off(plan: &Plan) -> Vec<String> {
    let names = plan.workflow["invariants"]["off"]
        .as_array()
        .into_iter()
        .flatten();
    names
        .filter_map(|name| Some(name.as_str()?.to_owned()))
        .collect()
}

pub(super) fn case_finished_event(
    case: &ScheduledCase,
    result: &CaseResult,
    duration: Duration,
) -> Event {
    Event::CaseFinished {
        index: case.number,
        failed_task: result.first_failure.clone(),
        inconclusive: result.inconclusive,
        has_leftovers: result.has_leftovers,
        stopped: result.stopped,
        duration,
    }
}

/// Reads the result of a case from its `CaseFinished` event. Returns `None` for any other event.
pub(crate) fn recorded_result(event: &Event) -> Option<CaseResult> {
    let Event::CaseFinished {
        failed_task,
        inconclusive,
        has_leftovers,
        stopped,
        ..
    } = event
    else {
        return None;
    };
    Some(CaseResult {
        first_failure: failed_task.clone(),
        inconclusive: *inconclusive,
        has_leftovers: *has_leftovers,
        stopped: *stopped,
    })
}

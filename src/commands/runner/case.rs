//! One case: its tasks in order, then cleanup.

use std::path::Path;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

use super::images::{has_version_from_config_file, version_begins_with};
use super::judge::{CaseResult, CustomPrograms, LiveJudge};
use super::task::{self, TaskResult, stop_for_cleanup};
use super::watched_cluster::WatchContext;
use joinder_cluster::{Cluster, read_saved_logs};
use joinder_model::event::{Event, ExpectationKey, Outcome, Verdict};
use joinder_model::state::Bus;
use joinder_system::clock::human_duration;
use joinder_system::stop::Stop;
use joinder_tasks::expect::RECOVERY_TIME;
use joinder_tasks::invariant::{
    ApiProbe, Prober, ReadBack, probe_api_servers, probe_cluster_at_end, probe_members_at_end,
    probe_ready_cluster, probe_writes, wait_for_watchers,
};
use joinder_tasks::plan::{Plan, Step, Task};
use joinder_tasks::step::{self, CaseContext, StepError};

/// So that an engine that hangs does not delay cleanup.
const LOG_EXPORT_TIMEOUT: Duration = Duration::from_mins(1);

/// Runs the tasks of a case in order, removes the cluster unless `retain`, and decides whether the
/// case has passed. Meanwhile the invariants, which must hold at every moment, are checked against
/// each event. `stop` is requested by a signal such as Ctrl-C.
pub async fn run_case(
    plan: &Plan,
    context: &mut CaseContext,
    stop: &Stop,
    retain: bool,
) -> CaseResult {
    // The tasks get their own stop token, so that a violated invariant can end them but not the
    // cleanup.
    let tasks_stop = stop.child();
    let programs = CustomPrograms::of_case(context);
    let judge = LiveJudge::start(plan, programs, &context.events, &tasks_stop);
    context.inspects_nodes = plan.invariants.need_inspections();
    for warning in plan.warnings() {
        context.events.warn(warning.clone());
    }
    warn_if_image_has_other_version(plan, context);
    record_config_adaptation(plan, context);

    let sequence = TaskSequence {
        plan,
        judge: &judge,
        run_stop: stop,
        tasks_stop: &tasks_stop,
        retain,
        first_failure: None,
        has_installer_failed: false,
        has_judged_end: false,
        has_saved_diagnostics: false,
    };
    let work = Box::pin(run_and_clean_up(sequence, context));
    judge.record_signal_during(stop, work).await;
    judge.finish()
}

async fn run_and_clean_up(sequence: TaskSequence<'_>, context: &mut CaseContext) {
    let (stop, retain) = (sequence.run_stop, sequence.retain);
    let watch = WatchContext {
        plan: sequence.plan,
        engine: Some(&context.engine.clone()),
        run_id: &context.run_id.clone(),
        events: &context.events.clone(),
        stop,
    };
    let run_tasks = async |job_variable: Option<_>| {
        context.env.extend(job_variable);
        Box::pin(sequence.run_all(context)).await
    };
    let SequenceEnd { may_have_nodes } = watch.watch_during(run_tasks).await;
    // Without this, the reports would show a stopped task and no reason.
    if let Some(reason) = stop.abort.reason() {
        context
            .events
            .warn(format!("the run cannot go on: {reason}"));
    }
    heal_remaining_faults(context, stop).await;

    // Nodes remain if the workflow has no `delete` task, or if that failed or was skipped. An event says what is left.
    if !retain && may_have_nodes {
        let _ = clean_up(context, stop).await;
    }
    if let Some(observer) = context.observer.take() {
        observer.stop().await;
    }
}

/// An image that is named takes precedence over any version, also over one in the name of the case.
fn warn_if_image_has_other_version(plan: &Plan, context: &CaseContext) {
    if let Some(named) = &plan.cluster.kubernetes
        && let Some(image) = &context.images.used
        && !has_version_from_config_file(plan)
        && !version_begins_with(&image.kubernetes, named)
    {
        context.events.warn(format!(
            "this tests Kubernetes {}, not {named}, because the image {} has that version",
            image.kubernetes, image.name
        ));
    }
}

/// Publishes how the cluster differs from the user's configuration file.
fn record_config_adaptation(plan: &Plan, context: &CaseContext) {
    let Some(report) = plan.config.as_ref().filter(|_| plan.creates_nodes()) else {
        return;
    };

    let mut adaptation = Box::new(report.to_record());
    // Only the search for an image shows that the file's patch version is not available.
    if report.has_chosen_version
        && let Some(named) = &plan.cluster.kubernetes
        && let Some(image) = &context.images.used
        && !version_begins_with(&image.kubernetes, named)
    {
        adaptation.settings.push("Kubernetes".to_owned());
    }

    context.events.publish(Event::ConfigAdapted { adaptation });
}

/// What the tasks of a case have left behind.
struct SequenceEnd {
    may_have_nodes: bool,
}

/// What is needed to run the top-level tasks of a case one after the other.
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
struct TaskSequence<'a> {
    plan: &'a Plan,
    judge: &'a LiveJudge,
    /// Requested by a signal.
    run_stop: &'a Stop,
    /// Requested by a signal, or by a violated invariant.
    tasks_stop: &'a Stop,
    /// Whether the user wants to keep the cluster.
    retain: bool,
    /// Why only tasks with `force: true` still run.
    first_failure: Option<String>,
    /// Whether a user's command has failed the case. Its error does not show whether it has also destroyed the cluster.
    has_installer_failed: bool,
    /// Whether `alive-at-end` was judged, and no task has worked on a cluster since. With `--retain`, a cluster outlives its `delete`.
    has_judged_end: bool,
    has_saved_diagnostics: bool,
}

impl TaskSequence<'_> {
    /// Runs or skips each task in order. After the first failure, the nodes' logs are saved, and
    /// only tasks with `force: true` still run.
    async fn run_all(mut self, context: &mut CaseContext) -> SequenceEnd {
        let mut may_have_nodes = false;
        for task in &self.plan.tasks {
            // The cluster and its faults can only be judged while their nodes exist.
            if matches!(task.step, Step::Delete(_)) {
                self.judge_end_of_cluster(context).await;
                heal_remaining_faults(context, self.run_stop).await;
            }

            let result = self
                .run_or_skip(task, context, self.first_failure.as_deref())
                .await;
            may_have_nodes = may_have_nodes_after(task, &result.outcome, may_have_nodes);
            if !matches!(result.outcome, Outcome::Skipped { .. }) {
                self.has_judged_end &= matches!(task.step, Step::Cmd(_) | Step::Export(_));
            }

            self.has_installer_failed |= result.fails_case && task.watches_kubeadm();
            if result.fails_case || result.has_known_failure {
                self.skip_later_tasks(format!("task {:?} failed", task.name), context)
                    .await;
            }
            self.probe_if_nodes_are_ready(task, context).await;
            self.notice_violation(context).await;
        }

        self.judge_end_of_cluster(context).await;
        SequenceEnd { may_have_nodes }
    }

    /// Tries whether the cluster can be used, if the task has found its nodes Ready. This is not part of the task's time.
    async fn probe_if_nodes_are_ready(&self, task: &Task, context: &CaseContext) {
        if self.first_failure.is_some() || self.tasks_stop.soft.is_cancelled() || task.ignore_error
        {
            return;
        }

        let met_expectation = task.with_group_tasks().find_map(|task| {
            let is_met = self
                .judge
                .read_facts(|facts| facts.has_met_expectation(task.index, ExpectationKey::Nodes));
            task.expect.nodes.as_ref().filter(|_| is_met)
        });
        if let Some(nodes) = met_expectation {
            Box::pin(probe_ready_cluster(self.prober(context), nodes.ready)).await;
        }
    }

    /// Tries whether the cluster is alive and gives right answers, and reads its writes back. After a failed task, even by a known bug,
    /// it need not be alive, unless that task is an installer.
    async fn judge_end_of_cluster(&mut self, context: &CaseContext) {
        let Some(cluster) = context.cluster.as_ref().filter(|_| !self.has_judged_end) else {
            return;
        };
        self.has_judged_end = true;

        let failure = self.first_failure.as_deref();
        let failure = failure.filter(|_| !self.has_installer_failed);
        let began = Instant::now();
        Box::pin(probe_cluster_at_end(self.prober(context), cluster, failure)).await;

        // The failure may be an outage, and only a member that is on its way back is worth waiting for then.
        let awaits_member = context
            .events
            .read_state(|state| state.cluster.awaits_return_of_member());
        let limit = match failure {
            Some(_) if !awaits_member => Duration::ZERO,
            _ => RECOVERY_TIME.saturating_sub(began.elapsed()),
        };
        self.read_back(ReadBack::AtEnd { limit }, context).await;
        tokio::join!(
            Box::pin(probe_api_servers(
                self.prober(context),
                cluster,
                ApiProbe::AlsoAllResources,
                failure
            )),
            Box::pin(probe_members_at_end(self.prober(context), cluster, failure)),
            wait_for_watchers(self.prober(context)),
        );
        self.notice_violation(context).await;

        // Not every violation ends the tasks.
        if self.judge.has_found_harm() {
            self.save_diagnostics_once(context).await;
        }
    }

    async fn read_back(&self, occasion: ReadBack, context: &CaseContext) {
        Box::pin(probe_writes(self.prober(context), occasion)).await;
    }

    fn prober<'a>(&'a self, context: &'a CaseContext) -> Prober<'a> {
        Prober {
            case: context,
            invariants: &self.plan.invariants,
            // A violation by one probe does not end the others, so that all that is broken is reported.
            stop: self.run_stop,
        }
    }

    async fn notice_violation(&mut self, context: &CaseContext) {
        if let Some(invariant) = self.judge.read_facts(|facts| facts.fatal_violation.clone()) {
            self.skip_later_tasks(format!("{invariant} does not hold"), context)
                .await;
        }
    }

    /// Records a failure, even one that is a known bug. At the first one, saves the nodes' logs.
    async fn skip_later_tasks(&mut self, failure: String, context: &CaseContext) {
        self.first_failure.get_or_insert(failure);
        self.save_diagnostics_once(context).await;
    }

    async fn save_diagnostics_once(&mut self, context: &CaseContext) {
        if !self.has_saved_diagnostics {
            self.has_saved_diagnostics = true;
            save_diagnostics(context, self.run_stop).await;
        }
    }

    /// Runs a task, or reports it as skipped if there is a reason for that, such as the failure of
    /// an earlier task.
    async fn run_or_skip(
        &self,
        task: &Task,
        context: &mut CaseContext,
        earlier_failure: Option<&str>,
    ) -> TaskResult {
        if let Some(reason) = self.reason_to_skip(task, context, earlier_failure) {
            return task::skip_task(task, context, &reason);
        }
        let events = &context.events;
        if events.read_state(|state| task.discards_writes(&state.cluster)) {
            let limit = RECOVERY_TIME;
            self.read_back(ReadBack::BeforeLoss { limit }, context)
                .await;
        } else if task.may_cause_outage() {
            self.read_back(ReadBack::BeforeOutage, context).await;
        }

        // Boxed, because the steps' futures are nested almost as deeply as the compiler allows.
        let result = Box::pin(task::run_task(task, context, self.tasks_stop, self.judge)).await;
        if task.changes_members() || result.fails_case || result.has_known_failure {
            self.read_back(ReadBack::AfterTask, context).await;
        }
        result
    }

    /// Why a task must be skipped; `None` if it runs. A task with `force: true` also runs after an
    /// earlier failure or a stop.
    fn reason_to_skip(
        &self,
        task: &Task,
        context: &CaseContext,
        earlier_failure: Option<&str>,
    ) -> Option<String> {
        if !task.force {
            if let Some(failure) = earlier_failure {
                return Some(failure.to_owned());
            }
            if self.tasks_stop.soft.is_cancelled() {
                return Some("the run was stopped".to_owned());
            }
        }
        if self.retain && matches!(task.step, Step::Delete(_)) {
            return Some("--retain keeps the cluster".to_owned());
        }
        if let Some(name) = &task.if_failed
            && !self.has_step_failed(name)
        {
            return Some(format!("{name:?} has not failed"));
        }
        task::unmet_condition(task, context)
    }

    fn has_step_failed(&self, task_name: &str) -> bool {
        let Some(task) = self.plan.tasks.iter().find(|task| task.name == task_name) else {
            return false;
        };
        self.judge
            .read_facts(|facts| facts.has_step_failed(task.index))
    }
}

/// The result of a case whose purpose is its cluster.
pub(crate) struct CreationResult {
    pub(crate) case: CaseResult,
    /// Nothing has failed, and nothing was stopped.
    pub(crate) is_complete: bool,
}

/// Runs the tasks of `joinder create cluster`, and keeps the cluster if none of them has failed or
/// was interrupted.
///
/// An incomplete cluster is removed, unless the user wants to inspect it (`keep_on_failure`).
pub(crate) async fn run_and_keep_on_success(
    plan: &Plan,
    context: &mut CaseContext,
    stop: &Stop,
    keep_on_failure: bool,
) -> CreationResult {
    let keep_until_result_is_known = true;
    let mut result = run_case(plan, context, stop, keep_until_result_is_known).await;

    let was_interrupted = stop.soft.is_cancelled();
    let is_complete = result.first_failure.is_none() && !was_interrupted;
    let keeps_cluster = is_complete || keep_on_failure;
    if !keeps_cluster {
        result.has_leftovers = clean_up(context, stop).await.is_err();
    }
    CreationResult {
        case: result,
        is_complete,
    }
}

/// Whether nodes may exist after this task, so that the end of the case has to remove them.
fn may_have_nodes_after(task: &Task, outcome: &Outcome, had_nodes: bool) -> bool {
    match outcome {
        Outcome::Skipped { .. } => had_nodes,
        Outcome::Passed if matches!(task.step, Step::Delete(_)) => false,
        // The tasks inside a group need not be checked: they never create the first nodes.
        _ => had_nodes || task.step.changes_nodes(),
    }
}

/// Ends the faults that `fault` steps have injected and no `heal` step has removed. Then records for each whether it
/// has had its effect.
async fn heal_remaining_faults(context: &CaseContext, stop: &Stop) {
    let healing = context.faults.heal_remaining().await;
    for error in healing.leftovers {
        context.events.warn(format!(
            "a fault of an earlier task may still be active: {error}"
        ));
    }
    // After Ctrl-C, a fault may not have had the time to take effect, so that is not judged.
    if stop.soft.is_cancelled() {
        return;
    }

    for verdict in healing.verdicts {
        context.events.publish(Event::Judged {
            task_index: verdict.task_index,
            task_name: verdict.task_name,
            judgement: verdict.judgement,
        });
    }
}

/// Reports broken containers and saves the nodes' logs, before cleanup removes the nodes.
async fn save_diagnostics(context: &CaseContext, stop: &Stop) {
    let Some(cluster) = &context.cluster else {
        return;
    };

    for node in &cluster.nodes {
        if let Ok(Some(problem)) = node.container_problem().await {
            context
                .events
                .warn(format!("container {} {problem}", node.name));
        }
    }
    let case_began = context.events.read_state(|state| state.time_origin);
    let inspection =
        Box::pin(cluster.inspect_unavailable_components(case_began.unwrap_or_default()));
    if let Some(Some(event)) = stop.soft.run_until_cancelled(inspection).await {
        context.events.publish(event);
    }
    if context.topology.spec.is_offline()
        && let Some(refused) = stop
            .soft
            .run_until_cancelled(cluster.list_refused_traffic())
            .await
        && !refused.is_empty()
    {
        context.events.publish(Event::TrafficRefused { refused });
    }
    if let Some(folder) = &context.node_logs_dir {
        export_logs(cluster, folder, &context.events, stop).await;
        let search = publish_new_errors(folder, &context.events);
        stop.soft.run_until_cancelled(search).await;
    }
}

/// Records what is new in the saved logs since the cluster was last healthy, before the first violation or else the last task.
async fn publish_new_errors(folder: &Path, events: &Bus) {
    let last_healthy = events.read_state(|state| {
        let case = state.current_case.as_ref()?;
        let starts = case.tasks.iter().filter_map(|task| task.run_time);
        let last_start = starts.map(|run_time| run_time.start).max()?;
        let violations = case.invariants_with(Verdict::Fail).map(|check| check.time);
        Some(case.last_healthy_before(violations.fold(last_start, Ord::min)))
    });
    let Some(time) = last_healthy else {
        return;
    };

    // The samples of this and other clusters must go on meanwhile.
    let folder = folder.to_owned();
    if let Ok(logs) = spawn_blocking(move || read_saved_logs(&folder, time.wall)).await {
        events.publish(Event::LogsSaved { logs });
    }
}

/// Saves the nodes' logs in `folder`, and tells the user where they are. Gives up with a warning
/// after a timeout or a stop.
async fn export_logs(cluster: &Cluster, folder: &Path, events: &Bus, stop: &Stop) {
    let errors = tokio::select! {
        errors = cluster.export_logs(folder) => errors,
        () = stop.soft.cancelled() => vec!["stopped".to_owned()],
        () = sleep(LOG_EXPORT_TIMEOUT) => vec![format!("timeout after {}", human_duration(LOG_EXPORT_TIMEOUT))],
    };

    events.note(format!("logs of the nodes are in {}", folder.display()));
    if !errors.is_empty() {
        events.warn(format!("not all logs could be read: {}", errors.join("; ")));
    }
}

/// Removes the cluster, also after the first Ctrl-C. The error names what could not be removed.
async fn clean_up(context: &mut CaseContext, stop: &Stop) -> Result<(), StepError> {
    step::delete_cluster(context, &stop_for_cleanup(stop)).await
}

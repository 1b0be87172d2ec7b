//! One case: its tasks in order, then cleanup.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::case_diagnostics::save_diagnostics;
use super::conditions::check_task_condition;
use super::pause::{PausePrompt, pause};
use super::substitutions::list_differing_versions;
use super::task::{self, TaskResult, stop_for_cleanup};
use super::watched_cluster::WatchContext;
use joinder_checks::expect::RECOVERY_TIME;
use joinder_checks::invariant::{
    ClusterFate, Prober, ReadBack, probe_api_servers, probe_cluster_at_end, probe_members_at_end,
    probe_ready_cluster, probe_writes, prove_promotions, wait_for_watchers,
};
use joinder_checks::judge::{CaseFacts, CaseResult, CustomPrograms, LiveJudge};
use joinder_checks::plan::{Plan, Step, Task};
use joinder_model::event::{Event, ExpectationKey, Harm, Outcome, PauseChoice};
use joinder_model::state::TIME_TO_NEXT_USAGE;
use joinder_steps::step;
use joinder_steps::step::{CaseContext, StepError};
use joinder_system::clock::Stamp;
use joinder_system::stop::Stop;

#[derive(Clone, Copy, Default)]
pub struct CaseOptions<'a> {
    /// Keep the cluster.
    pub retain: bool,
    /// If set, a failure pauses the case until the user has chosen how it goes on.
    pub prompt: Option<&'a dyn PausePrompt>,
}

impl CaseOptions<'_> {
    pub const RETAIN: Self = Self {
        retain: true,
        prompt: None,
    };
}

/// Runs the tasks of a case in order, removes the cluster unless it is to be kept, and decides whether the
/// case has passed. Meanwhile the invariants, which must hold at every moment, are checked against
/// each event. `stop` is requested by a signal such as Ctrl-C.
pub async fn run_case(
    plan: &Plan,
    context: &mut CaseContext,
    stop: &Stop,
    options: CaseOptions<'_>,
) -> CaseResult {
    let programs = CustomPrograms::of_case(context);
    let judge = LiveJudge::start(plan, programs, &context.events, stop);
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
        options,
        first_failure: None,
        last_choice: None,
        shown_violation_count: 0,
        has_installer_failed: false,
        has_judged_end: false,
        has_saved_diagnostics: false,
    };
    let work = Box::pin(run_and_clean_up(sequence, context));
    judge.record_signal_during(stop, work).await;
    judge.finish()
}

async fn run_and_clean_up(sequence: TaskSequence<'_>, context: &mut CaseContext) {
    let stop = sequence.run_stop;
    let watch = WatchContext {
        plan: sequence.plan,
        engine: &context.engine.clone(),
        run_id: &context.run_id.clone(),
        events: &context.events.clone(),
        stop,
    };
    let run_tasks = async |job_variable: Option<_>| {
        context.env.extend(job_variable);
        Box::pin(sequence.run_all(context)).await
    };
    let SequenceEnd { needs_clean_up } = watch.watch_during(run_tasks).await;
    // Without this, the reports would show a stopped task and no reason.
    if let Some(reason) = stop.abort.reason() {
        context
            .events
            .warn(format!("the run cannot go on: {reason}"));
    }
    heal_remaining_faults(context, stop).await;

    // Nodes remain if the workflow has no `delete` task, or if that failed or was skipped. An event says what is left.
    if needs_clean_up {
        let _ = clean_up(context, stop).await;
    }
    if let Some(observer) = context.observer.take() {
        observer.stop().await;
    }
}

/// A named image takes precedence over the versions in a workflow.
fn warn_if_image_has_other_version(plan: &Plan, context: &CaseContext) {
    let Some(image) = &context.images.used else {
        return;
    };
    for (product, named, actual) in list_differing_versions(plan, image) {
        context.events.warn(format!(
            "this tests {} {actual}, not {named}, because the image {} has that version",
            product.as_str(),
            image.name
        ));
    }
}

/// Publishes how the cluster differs from the user's configuration file.
fn record_config_adaptation(plan: &Plan, context: &CaseContext) {
    if let Some(report) = plan.config.as_ref().filter(|_| plan.creates_nodes()) {
        let adaptation = Box::new(report.to_record());
        context.events.publish(Event::ConfigAdapted { adaptation });
    }
}

/// What the tasks of a case have left behind.
struct SequenceEnd {
    needs_clean_up: bool,
}

/// What is needed to run the top-level tasks of a case one after the other.
struct TaskSequence<'a> {
    plan: &'a Plan,
    judge: &'a LiveJudge,
    /// Requested by a signal.
    run_stop: &'a Stop,
    options: CaseOptions<'a>,
    /// Why only tasks with `force: true` still run.
    first_failure: Option<String>,
    /// How the last pause has ended.
    last_choice: Option<PauseChoice>,
    /// How many invariants were violated before the last pause.
    shown_violation_count: usize,
    /// Whether a user's command has failed the case. Its error does not show whether it has also destroyed the cluster.
    has_installer_failed: bool,
    /// Whether `alive-at-end` was judged, and no task has worked on a cluster since. With `--retain`, a cluster outlives its `delete`.
    has_judged_end: bool,
    has_saved_diagnostics: bool,
}

impl<'a> TaskSequence<'a> {
    /// Runs or skips each task in order. After the first failure, the nodes' logs are saved, and
    /// only tasks with `force: true` still run, unless the user chooses otherwise in a pause.
    async fn run_all(mut self, context: &mut CaseContext) -> SequenceEnd {
        let mut may_have_nodes = false;
        for task in &self.plan.tasks {
            // The cluster and its faults can only be judged while their nodes exist.
            if matches!(task.step, Step::Delete(_)) {
                self.judge_end_of_cluster(context).await;
                if self.reason_to_skip(task, context).is_none() {
                    self.prove_promotions(context).await;
                }
                heal_remaining_faults(context, self.run_stop).await;
            }

            let began = Stamp::now();
            context.first_attempt = None;
            loop {
                let result = Box::pin(self.attempt(task, context)).await;
                may_have_nodes = may_have_nodes_after(task, &result.outcome, may_have_nodes);
                if self.pause_if_failed(task, &result, context).await != Some(PauseChoice::Retry) {
                    break;
                }
                context.first_attempt = Some(began);
            }
        }

        self.judge_end_of_cluster(context).await;
        self.prove_promotions(context).await;
        let is_kept = self.options.retain || self.last_choice == Some(PauseChoice::Keep);
        SequenceEnd {
            needs_clean_up: may_have_nodes && !is_kept,
        }
    }

    /// Runs or skips a task once, and takes note of what has failed.
    async fn attempt(&mut self, task: &Task, context: &mut CaseContext) -> TaskResult {
        let result = self.run_or_skip(task, context).await;
        if !matches!(result.outcome, Outcome::Skipped { .. }) {
            self.has_judged_end &= matches!(task.step, Step::Cmd(_) | Step::Export(_));
        }

        self.has_installer_failed |= result.fails_case && task.watches_kubeadm();
        if result.fails_case || result.has_known_failure {
            self.skip_later_tasks(format!("task {:?} failed", task.name), context)
                .await;
        }
        self.probe_if_nodes_are_ready(task, &result.outcome, context)
            .await;
        self.notice_violation(context).await;
        result
    }

    async fn pause_if_failed(
        &mut self,
        task: &Task,
        result: &TaskResult,
        context: &CaseContext,
    ) -> Option<PauseChoice> {
        let is_violated = self
            .judge
            .read_facts(|facts| facts.fatal_violation.is_some());
        let reason = self.first_failure.clone()?;
        if !(result.fails_case || is_violated) || matches!(task.step, Step::Delete(_)) {
            return None;
        }
        self.pause(reason, Some(task.index), context).await
    }

    /// This is the last chance to look at a cluster whose violation has not ended the tasks, or was only found at their end.
    async fn pause_if_newly_violated(&mut self, context: &CaseContext) {
        if self.prompt().is_some() {
            self.judge.settle_failures();
        }
        let violations = self.judge.read_facts(CaseFacts::list_violations);
        if let Some(invariant) = violations.get(self.shown_violation_count) {
            self.pause(describe_violation(invariant), None, context)
                .await;
        }
    }

    /// `None` if the user does not want pauses, or has given up the case.
    fn prompt(&self) -> Option<&'a dyn PausePrompt> {
        let is_given_up = self.last_choice.is_some_and(|choice| !choice.goes_on())
            || self.run_stop.soft.is_cancelled();
        self.options.prompt.filter(|_| !is_given_up)
    }

    /// Returns `None` at once if there is no prompt.
    async fn pause(
        &mut self,
        reason: String,
        task_index: Option<usize>,
        context: &CaseContext,
    ) -> Option<PauseChoice> {
        let prompt = self.prompt()?;
        self.shown_violation_count = self.judge.read_facts(CaseFacts::list_violations).len();
        let events = &context.events;
        let choice = pause(prompt, reason.clone(), task_index, events, self.run_stop).await;

        self.last_choice = Some(choice);
        self.first_failure = (!choice.goes_on()).then_some(reason);
        self.has_installer_failed &= !choice.goes_on();
        Some(choice)
    }

    /// Tries whether the cluster can be used, if the task has found its nodes Ready. This is not part of the task's time.
    async fn probe_if_nodes_are_ready(
        &self,
        task: &Task,
        outcome: &Outcome,
        context: &CaseContext,
    ) {
        if self.first_failure.is_some() || self.are_tasks_stopped() || task.ignore_error {
            return;
        }

        let met_expectation = task.with_group_tasks().find_map(|task| {
            let is_met = self
                .judge
                .read_facts(|facts| facts.has_met_expectation(task.index, ExpectationKey::Nodes));
            task.expect.nodes.as_ref().filter(|_| is_met)
        });
        let ready = met_expectation.map(|nodes| nodes.ready);
        let has_waited = task.waits_for_ready_cluster() && !context.topology.is_etcd_only();
        if ready.is_some() || (outcome.passed() && has_waited) {
            Box::pin(probe_ready_cluster(self.prober(context), ready)).await;
        }
    }

    /// Only a probe shows wrong answers, so one has to tell those that were declared from what this task does.
    async fn probe_after_declaration(&self, task: &Task, context: &CaseContext) {
        let mut earlier = self.plan.tasks.iter().filter(|it| it.index < task.index);
        let last_action = earlier.rfind(|it| !it.only_observes());
        let mut declarations = last_action
            .into_iter()
            .flat_map(Task::with_group_tasks)
            .flat_map(|it| &it.breaks);
        if declarations.any(|breaks| breaks.harm.contains(&Harm::WrongAnswers))
            && !(task.only_observes() || self.has_judged_end)
            && let Some(cluster) = &context.cluster
        {
            let failure = self.first_failure.as_deref();
            Box::pin(probe_api_servers(self.prober(context), cluster, failure)).await;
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
            _ => (self.prober(context).allow_for_election(RECOVERY_TIME))
                .saturating_sub(began.elapsed()),
        };
        self.read_back(ReadBack::AtEnd { limit }, context).await;
        tokio::join!(
            Box::pin(probe_api_servers(self.prober(context), cluster, failure)),
            Box::pin(probe_members_at_end(self.prober(context), cluster, failure)),
            wait_for_watchers(self.prober(context)),
        );
        self.notice_violation(context).await;
        self.wait_for_usage_of_last_member(context).await;
        self.show_harm(context).await;
    }

    /// No task may work on the cluster afterwards, because nothing observes it any more.
    async fn prove_promotions(&mut self, context: &mut CaseContext) {
        if context.observer.is_none() || self.first_failure.is_some() || self.judge.has_found_harm()
        {
            return;
        }

        let fate = if self.options.retain || self.prompt().is_some() {
            ClusterFate::MayBeKept
        } else {
            ClusterFate::Deleted
        };
        let invariants = &self.plan.invariants;
        Box::pin(prove_promotions(context, invariants, self.run_stop, fate)).await;
        self.show_harm(context).await;
    }

    /// Not every violation ends the tasks.
    async fn show_harm(&mut self, context: &CaseContext) {
        if self.judge.has_found_harm() {
            self.save_diagnostics_once(context).await;
            self.pause_if_newly_violated(context).await;
        }
    }

    /// What a member has cost is only known with the first sample after its promotion.
    async fn wait_for_usage_of_last_member(&self, context: &CaseContext) {
        let arrival = context.events.read_state(|run| {
            run.current_case
                .as_ref()
                .filter(|case| case.is_compared())?;
            run.cluster.last_arrival_of_member()
        });
        if let Some(arrival) = arrival {
            let wait = sleep(arrival.after(TIME_TO_NEXT_USAGE).since(Stamp::now()));
            self.run_stop.soft.run_until_cancelled(wait).await;
        }
    }

    fn are_tasks_stopped(&self) -> bool {
        self.judge.tasks_stop().soft.is_cancelled()
    }

    async fn read_back(&self, occasion: ReadBack<'_>, context: &CaseContext) {
        Box::pin(probe_writes(self.prober(context), occasion)).await;
    }

    fn prober<'b>(&'b self, context: &'b CaseContext) -> Prober<'b> {
        Prober {
            case: context,
            invariants: &self.plan.invariants,
            // A violation by one probe does not end the others, so that all that is broken is reported.
            stop: self.run_stop,
        }
    }

    async fn notice_violation(&mut self, context: &CaseContext) {
        if let Some(invariant) = self.judge.read_facts(|facts| facts.fatal_violation.clone()) {
            self.skip_later_tasks(describe_violation(&invariant), context)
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
    async fn run_or_skip(&self, task: &Task, context: &mut CaseContext) -> TaskResult {
        if let Some(reason) = self.reason_to_skip(task, context) {
            return task::skip_task(task, context, &reason);
        }
        if matches!(task.step, Step::Drill(_)) {
            heal_remaining_faults(context, self.run_stop).await;
        }
        self.probe_after_declaration(task, context).await;
        let events = &context.events;
        if events.read_state(|state| task.discards_writes(&state.cluster)) {
            let limit = self.prober(context).allow_for_election(RECOVERY_TIME);
            self.read_back(ReadBack::BeforeLoss { limit }, context)
                .await;
        } else if task.may_cause_outage() {
            let task = &task.name;
            self.read_back(ReadBack::BeforeOutage { task }, context)
                .await;
        }

        // Boxed, because the steps' futures are nested almost as deeply as the compiler allows.
        let stop = self.judge.tasks_stop();
        let result = Box::pin(task::run_task(task, context, &stop, self.judge)).await;
        if task.changes_members() || result.fails_case || result.has_known_failure {
            self.read_back(ReadBack::AfterTask, context).await;
        }
        result
    }

    /// Why a task must be skipped; `None` if it runs. A task with `force: true` also runs after an
    /// earlier failure or a stop.
    fn reason_to_skip(&self, task: &Task, context: &CaseContext) -> Option<String> {
        if self.last_choice == Some(PauseChoice::Keep) {
            return Some("the cluster is kept as it is".to_owned());
        }
        if !task.force {
            if let Some(failure) = &self.first_failure {
                return Some(failure.clone());
            }
            if self.are_tasks_stopped() {
                return Some("the run was stopped".to_owned());
            }
        }
        if self.options.retain && matches!(task.step, Step::Delete(_)) {
            return Some("--retain keeps the cluster".to_owned());
        }
        if let Some(name) = &task.if_failed
            && !self.has_step_failed(name)
        {
            return Some(format!("{name:?} has not failed"));
        }
        check_task_condition(task, context)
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
pub struct CreationResult {
    pub case: CaseResult,
    /// Nothing has failed, and nothing was stopped.
    pub is_complete: bool,
}

/// Runs the tasks of `joinder create cluster`, and keeps the cluster if none of them has failed or
/// was interrupted.
///
/// An incomplete cluster is removed, unless the user wants to inspect it (`keep_on_failure`).
pub async fn run_and_keep_on_success(
    plan: &Plan,
    context: &mut CaseContext,
    stop: &Stop,
    keep_on_failure: bool,
) -> CreationResult {
    let mut result = run_case(plan, context, stop, CaseOptions::RETAIN).await;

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

fn describe_violation(invariant: &str) -> String {
    format!("{invariant} does not hold")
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

/// Removes the cluster, also after the first Ctrl-C. The error names what could not be removed.
async fn clean_up(context: &mut CaseContext, stop: &Stop) -> Result<(), StepError> {
    step::delete_cluster(context, &stop_for_cleanup(stop)).await
}

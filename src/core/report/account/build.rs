//! Puts the account together, and makes it fit on a screen.

use std::collections::BTreeMap;

use super::cause::{ASK_EXPLAIN, add_cause, diagnose_failure, find_warning};
use super::components::{
    ComponentStatus, describe_statuses, list_statuses, name_components, quote_new_errors,
};
use super::events::{Detail, EventSelector};
use super::failures::{
    Failure, find_failed_commands, find_interrupted_failure, has_timed_out, includes_node,
    list_failures, list_known_failures,
};
use super::refused_traffic::describe_refused_traffic;
use super::sentence::{
    Sentence, commands_in_headline, describe_failed_check, describe_failed_step, mention_phase,
    name_command,
};
use crate::case_queries::{all_verdicts, task_timeout};
use crate::health::describe_health;
use crate::task_names::log_file_name;
use joinder_diagnosis::{Diagnosis, describe_playbook_failure};
use joinder_model::event::failure::Program;
use joinder_model::event::upstream::kubeadm::{
    has_preflight_error, is_failed_check, is_hint_about_stack_trace,
};
use joinder_model::event::{CheckId, ExpectationKey, Harm, Verdict};
use joinder_model::state::{Case, ExplainedVerdict, KubeadmCommand, TaskRecord};
use joinder_model::text::Account;
use joinder_system::clock::human_duration;

const MAX_HEIGHT: usize = 18;
/// A longer requirement is only in the row `check`.
const MAX_EXPECTED_IN_HEADLINE: usize = 60;
const MAX_DETAILS: usize = 2;
const MAX_OUTPUT_LINES: usize = 3;
/// To make room, the repair goes before one of these events does.
const MIN_EVENTS: usize = 3;

/// `None` if nothing has failed the case.
pub fn account_of(case: &Case) -> Option<Account> {
    build(case, &list_failures_to_account_for(case))
}

/// The diagnoses from which the account takes its cause; `None` if there is no account.
pub fn diagnoses_of_account(case: &Case) -> Option<Vec<Diagnosis>> {
    let &failure = list_failures_to_account_for(case).first()?;
    let nodes = describe_briefly(case, failure).nodes;
    let command = find_command(case, failure, &nodes);

    let mut diagnoses = diagnose_failure(case, failure, command, &nodes);
    if command.is_none() || find_stopped_command(case, failure, &nodes).is_some() {
        // The others would be questions about an error that kubeadm has not had.
        diagnoses.retain(|diagnosis| !diagnosis.causes().is_empty());
    }
    Some(diagnoses)
}

fn list_failures_to_account_for(case: &Case) -> Vec<Failure<'_>> {
    if case.was_stopped_by_signal() {
        return Vec::new();
    }
    let mut failures = list_failures(case);
    if failures.is_empty() {
        failures.extend(find_interrupted_failure(case));
    }
    failures
}

/// Of what has failed since the pause before the current one.
pub(crate) fn account_of_pause(case: &Case) -> Option<Account> {
    let Some(resumed) = case.pauses.iter().rev().find_map(|pause| pause.time.end) else {
        return account_of(case);
    };
    let mut failures = list_failures(case);
    failures.retain(|failure| failure.time >= resumed);

    // These were collected at the first failure.
    Some(Account {
        logged: Vec::new(),
        offline: Vec::new(),
        ..build(case, &failures)?
    })
}

pub(crate) fn account_of_known_failure(case: &Case) -> Option<Account> {
    build(case, &list_known_failures(case))
}

/// What has failed and what was asked for, without events or causes.
pub(crate) fn describe_briefly(case: &Case, failure: Failure<'_>) -> Account {
    let Sentence {
        headline,
        details,
        nodes,
        advice,
    } = describe(case, failure);
    let (check, location) = describe_requirement(failure);
    let name = |task: Option<&TaskRecord>| task.map(|it| it.plan.name.clone()).unwrap_or_default();
    Account {
        task: name(failure.task),
        first_task: name(failure.first_task),
        headline: case.strip_cluster_name(&headline),
        details: details
            .iter()
            .take(MAX_DETAILS)
            .map(|detail| case.strip_cluster_name(detail))
            .collect(),
        nodes: nodes
            .iter()
            .map(|node| case.short_node_name(node).to_owned())
            .collect(),
        // The names in a user's command must not be shortened.
        check: if case.wraps_command() && failure.check.is_none() {
            check
        } else {
            case.strip_cluster_name(&check)
        },
        location,
        next: advice,
        ..Account::default()
    }
}

fn build(case: &Case, failures: &[Failure<'_>]) -> Option<Account> {
    let (&first, mut others) = failures.split_first()?;
    let mut account = describe_briefly(case, first);

    if let Some((&loss, rest)) = others.split_first()
        && first.damage() == Some(Harm::SecondCluster)
        && loss.damage() == Some(Harm::LostWrites)
    {
        account.headline = format!(
            "{}, and {}",
            account.headline,
            describe(case, loss).headline
        );
        if loss
            .check
            .is_some_and(|check| check.judgement.name.expectation_key().is_some())
        {
            (account.check, account.location) = describe_requirement(loss);
            // That advice is about the other check.
            account.next.clear();
        }
        others = rest;
    }
    add_expected_value(&mut account, case, first);
    add_result_of_wrapped_command(&mut account, case, first);
    account.health = describe_health(case);

    // The component in the headline is not what the failure is about.
    let nodes = account.nodes.clone();
    let mut statuses = list_statuses(case, first);
    if first.check.is_none() && nodes.is_empty() {
        move_component_into_headline(&mut account, case, &mut statuses);
    }
    account.down = name_components(case, &statuses);
    account.status = describe_statuses(case, &statuses);
    account.also = name_other_problems(case, first, others);

    let command = find_command(case, first, &nodes);
    if let (Some(task), None, None) = (first.task, first.check, command) {
        add_output(&mut account, case, task);
    }
    account.logged = quote_new_errors(case);
    account.offline = describe_refused_traffic(case);
    let diagnoses = diagnose_failure(case, first, command, &nodes);
    add_cause(&mut account, case, first, command, &diagnoses);
    // A cause brings its own repair, which needs the room.
    if account.cause.is_empty() {
        add_declarations(&mut account, failures);
    }

    let commands = list_commands_in_headline(case, first);
    let selector = EventSelector::new(case, first, concerned_nodes(first, &nodes), &commands);
    Some(add_events(&account, &selector, find_warning(&diagnoses)))
}

/// The other failures are only named, but the case needs their lines for `breaks` to pass. Each task gets its latest one.
fn add_declarations(account: &mut Account, failures: &[Failure<'_>]) {
    let mut checks: Vec<_> = failures.iter().filter_map(|it| it.check).collect();
    checks.sort_by_key(|check| check.time);

    let mut by_task: BTreeMap<usize, &String> = BTreeMap::new();
    for declaration in checks.iter().flat_map(|it| &it.judgement.declaration) {
        let advice = &declaration.advice;
        let replaced = by_task.insert(declaration.task_index, advice);
        // The account begins with the line of its first failure.
        let line_of_task = replaced.unwrap_or(advice);
        match account.next.iter_mut().find(|line| *line == line_of_task) {
            Some(line) => line.clone_from(advice),
            None => account.next.push(advice.clone()),
        }
    }

    // The advice for a wrapped command ends with a file.
    let lines = account.next.iter().flat_map(|advice| advice.lines());
    account.next = lines.map(str::to_owned).collect();
}

/// Returns the account with the most detailed events that fit on the screen.
fn add_events(
    account: &Account,
    selector: &EventSelector<'_>,
    warning: Option<&String>,
) -> Account {
    let with_events = |events| Account {
        events,
        ..account.clone()
    };

    let mut shortened = with_events(selector.select(Detail::FULL).events);
    for detail in Detail::list_reduced() {
        if shortened.height() <= MAX_HEIGHT {
            break;
        }
        let selection = selector.select(detail);
        shortened = with_events(selection.events);
        shorten(&mut shortened, selection.change_count, warning);
    }

    let events = &mut shortened.events;
    events.sort_by(|left, right| left.seconds.total_cmp(&right.seconds));
    shortened
}

/// Its owner looks for the job's own result first, even if a check has failed before it.
fn add_result_of_wrapped_command(account: &mut Account, case: &Case, first: Failure<'_>) {
    if let [job] = &case.tasks[..]
        && case.has_wrapped_command_failed()
        && let Some(error) = job.step_error()
        && first.check.is_some()
    {
        account.task.clone_from(&job.plan.name);
        account.headline = format!("{error}; {}", account.headline);
    }
}

/// Without it, a headline such as `etcd has 1 voter` reads like a success.
fn add_expected_value(account: &mut Account, case: &Case, failure: Failure<'_>) {
    let Some(ExplainedVerdict { judgement, .. }) = failure.check else {
        return;
    };
    if judgement.name.expectation_key().is_some()
        && judgement.damage().is_none()
        && judgement.expected.len() <= MAX_EXPECTED_IN_HEADLINE
    {
        let expected = case.strip_cluster_name(&judgement.expected);
        account.headline = format!("{}; expected: {expected}", account.headline);
    }
}

/// Lost data concerns the whole cluster, which no nodes stand for.
fn concerned_nodes<'a>(failure: Failure<'_>, nodes: &'a [String]) -> &'a [String] {
    if failure.damage().is_some_and(Harm::is_loss_of_data) {
        &[]
    } else {
        nodes
    }
}

fn list_commands_in_headline<'a>(case: &'a Case, failure: Failure<'_>) -> Vec<&'a KubeadmCommand> {
    match (failure.task, failure.check) {
        (Some(task), None) => commands_in_headline(case, task),
        _ => Vec::new(),
    }
}

/// The failed kubeadm that belongs to the failure, if any.
fn find_command<'a>(
    case: &'a Case,
    failure: Failure<'_>,
    nodes: &[String],
) -> Option<&'a KubeadmCommand> {
    let in_headline = list_commands_in_headline(case, failure).first().copied();
    let nodes = concerned_nodes(failure, nodes);
    in_headline
        .or_else(|| find_related_command(case, failure, nodes))
        .or_else(|| find_stopped_command(case, failure, nodes))
}

/// The kubeadm on one of these nodes that a violated invariant has cut short.
fn find_stopped_command<'a>(
    case: &'a Case,
    failure: Failure<'_>,
    nodes: &[String],
) -> Option<&'a KubeadmCommand> {
    let violation = failure
        .check
        .filter(|_| failure.task.is_some_and(TaskRecord::is_unfinished))?;
    // An alarm has nothing to do with how far kubeadm has come.
    if (violation.judgement.finding.iter()).any(|it| it.harm == Some(Harm::Alarm)) {
        return None;
    }
    case.history.commands.iter().rfind(|command| {
        let was_cut_short =
            (command.end.iter()).any(|end| end.exit_code.is_none() && end.time >= violation.time);
        was_cut_short && command.began <= violation.time && includes_node(nodes, &command.node)
    })
}

/// A headline that names no node, such as that of a timeout, gets a component that did not work. The others depend on etcd.
fn move_component_into_headline(
    account: &mut Account,
    case: &Case,
    statuses: &mut Vec<ComponentStatus<'_>>,
) {
    if statuses.is_empty() {
        return;
    }
    let etcd = statuses
        .iter()
        .position(|status| status.component.program == Program::Etcd);
    let status = statuses.remove(etcd.unwrap_or(0));

    let node = case.short_node_name(&status.component.node);
    account.nodes.push(node.to_owned());
    let sentence = describe_statuses(case, &[status]).concat();
    account.headline = format!("{}, and {sentence}", account.headline);
}

fn describe(case: &Case, failure: Failure<'_>) -> Sentence {
    match (failure.check, failure.task) {
        (Some(check), _) if failure.damage() == Some(Harm::LostWrites) => Sentence {
            details: describe_lost_writes(case, check).into_iter().collect(),
            nodes: Vec::new(),
            ..describe_failed_check(&check.judgement)
        },
        (Some(check), _) => describe_failed_check(&check.judgement),
        (None, Some(task)) => describe_failed_step(case, task),
        (None, None) => Sentence::default(),
    }
}

fn describe_lost_writes(case: &Case, check: &ExplainedVerdict) -> Option<String> {
    let [first, last] = [check.evidence_times().min()?, check.evidence_times().max()?]
        .map(|time| time.since(case.time_origin).as_secs_f64());
    Some(format!(
        "among them are writes from {first:.1}s to {last:.1}s"
    ))
}

/// What was asked for, and where that is written.
fn describe_requirement(failure: Failure<'_>) -> (String, Option<String>) {
    // A step that was to fail in a certain way has only failed the case because it failed in another.
    let check = failure.check.or_else(|| {
        failure
            .task?
            .verdicts
            .iter()
            .find(|check| is_unmet_expectation_of_failure(check))
    });
    let lines = failure.task.map(|task| &task.plan.lines);

    match (check, failure.task) {
        (Some(ExplainedVerdict { judgement, .. }), _) => {
            let key = judgement.name.expectation_key();
            let location = key.and_then(|key| lines?.expectations.get(key.as_str()).cloned());
            (
                format!("{}: {}", judgement.name, judgement.expected),
                location,
            )
        }
        (None, Some(task)) => {
            let timeout =
                task_timeout(task).map(|timeout| format!(", within {}", human_duration(timeout)));
            (
                task.plan.summary_with_script() + &timeout.unwrap_or_default(),
                task.plan.lines.step.clone(),
            )
        }
        (None, None) => (String::new(), None),
    }
}

fn is_unmet_expectation_of_failure(check: &ExplainedVerdict) -> bool {
    let name = &check.judgement.name;
    check.judgement.verdict == Verdict::Fail
        && (name.is_expectation(ExpectationKey::Joins) || matches!(name, CheckId::KnownBad { .. }))
}

/// Names the `others`, and counts the checks without a verdict.
fn name_other_problems(case: &Case, first: Failure<'_>, others: &[Failure<'_>]) -> Vec<String> {
    let shown_check = first
        .task
        .filter(|_| first.check.is_none())
        .and_then(|task| {
            task.verdicts
                .iter()
                .find(|check| is_unmet_expectation_of_failure(check))
        });

    let mut names = Vec::new();
    if let (Some(task), None) = (first.task, first.check) {
        let in_headline = commands_in_headline(case, task);
        for command in find_failed_commands(case, task) {
            if in_headline.iter().all(|named| named.seq != command.seq) {
                let phase = command.failure().and_then(|end| end.phase.as_deref());
                let node = case.short_node_name(&command.node);
                names.push(format!(
                    "{} on {node}{}",
                    name_command(command),
                    mention_phase(phase)
                ));
            }
        }
    }
    for failure in others {
        let name = match (failure.check, failure.task) {
            (Some(check), _) if shown_check.is_some_and(|shown| std::ptr::eq(shown, check)) => {
                continue;
            }
            (Some(check), _)
                if check.judgement.name.is_invariant("limits")
                    && first.task.is_some_and(has_timed_out) =>
            {
                continue;
            }
            (Some(check), _) => case.strip_cluster_name(&check.judgement.name.to_string()),
            (None, Some(task)) => format!("the step of {:?}", task.plan.name),
            (None, None) => continue,
        };
        if !names.contains(&name) {
            names.push(name);
        }
    }
    if let Some(last) = names.last_mut() {
        last.push_str(" failed");
    }

    match all_verdicts(case)
        .filter(|check| check.judgement.verdict == Verdict::Inconclusive)
        .count()
    {
        0 => {}
        1 => names.push("1 check is inconclusive".to_owned()),
        count => names.push(format!("{count} checks are inconclusive")),
    }
    names
}

/// The last kubeadm that has ended with an error on one of these nodes during the failure's task, unless a later one there has succeeded.
fn find_related_command<'a>(
    case: &'a Case,
    failure: Failure<'_>,
    nodes: &[String],
) -> Option<&'a KubeadmCommand> {
    let mut overcome_nodes = Vec::new();
    for command in case.history.commands.iter().rev() {
        let Some(end) = command
            .end
            .as_ref()
            .filter(|end| end.time <= failure.last_relevant_time())
        else {
            continue;
        };
        if command.began < failure.task_start() || failure.check.is_none() {
            return None;
        }

        let is_on_node = nodes.is_empty() || includes_node(nodes, &command.node);
        if command.has_succeeded() {
            overcome_nodes.push(&command.node);
        } else if end.exit_code.is_some() && is_on_node && !overcome_nodes.contains(&&command.node)
        {
            return Some(command);
        }
    }
    None
}

fn add_output(account: &mut Account, case: &Case, task: &TaskRecord) {
    let output =
        describe_playbook_failure(&task.playbook).unwrap_or_else(|| choose_output_lines(task));
    // Only the node before a line is shortened. The rest is what the command has printed.
    let shorten_node = |line: &String| match line.split_once(": ") {
        Some((node, text)) => format!("{}: {text}", case.strip_cluster_name(node)),
        None => line.clone(),
    };
    account.output = output.iter().map(shorten_node).collect();

    if task.last_lines.len() > MAX_OUTPUT_LINES {
        let log = log_file_name(task.plan.index, &task.plan.name);
        account.next.push(format!("the whole output is in {log}"));
    }
}

/// The last lines. kubeadm prints the preflight checks that have failed some lines before its error, so those are preferred.
fn choose_output_lines(task: &TaskRecord) -> Vec<String> {
    // A line of a node begins with its name.
    let is = |kind: fn(&str) -> bool, line: &str| {
        kind(line) || line.split_once(": ").is_some_and(|(_, text)| kind(text))
    };
    let mut lines: Vec<String> = task.last_lines.iter().cloned().collect();
    lines.retain(|line| !line.trim().is_empty() && !is(is_hint_about_stack_trace, line));

    let last_line = lines.pop();
    let has_failed_in_preflight = last_line.as_deref().is_some_and(has_preflight_error);
    if has_failed_in_preflight && lines.iter().any(|line| is(is_failed_check, line)) {
        lines.retain(|line| is(is_failed_check, line));
    }
    lines.extend(last_line);
    lines.split_off(lines.len().saturating_sub(MAX_OUTPUT_LINES))
}

/// Gives up the least important rows until the account fits, but no change and no `warning`. Its events must still be in the order of
/// their importance.
fn shorten(account: &mut Account, change_count: usize, warning: Option<&String>) {
    let without_repair: Vec<String> = warning
        .cloned()
        .into_iter()
        .chain([ASK_EXPLAIN.to_owned()])
        .collect();

    while account.height() > MAX_HEIGHT {
        if account.evidence.len() > 1 {
            account.evidence.pop();
        } else if account.output.len() > 1 {
            account.output.remove(0);
        } else if account.events.len() > change_count.max(MIN_EVENTS) {
            account.events.pop();
        } else if account.logged.len() > 1 {
            account.logged.pop();
        } else if account.next.len() > without_repair.len() && !account.cause.is_empty() {
            account.next.clone_from(&without_repair);
        } else if account.details.len() > 1 {
            account.details.pop();
        } else if account.cause.len() > 1 {
            account.cause.pop();
        } else if !account.evidence.is_empty() {
            account.evidence.pop();
        } else if account.events.len() > change_count {
            account.events.pop();
        } else {
            return;
        }
    }
}

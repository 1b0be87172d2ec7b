//! Says what has failed, in a sentence about the cluster.
//!
//! An expectation brings its own sentence if it has numbers to report. The others are here and not with their checks, because the
//! records and ledgers of earlier releases need them too.

use super::failures::{find_failed_commands, has_timed_out, is_running};
use crate::case_queries::task_timeout;
use crate::optional_text::prefix_unless_empty;
use joinder_model::event::{CheckId, ExpectationKey, Judgement, TaskRole};
use joinder_model::state::{Case, KubeadmCommand, TaskRecord};
use joinder_system::clock::human_duration;

/// By the name of the invariant. `{node}` is the first node of its judgement. The verdict of an invariant that is missing here is a
/// sentence itself.
const VIOLATIONS: [(&str, &str); 32] = [
    ("same-list", "etcd's voters have different member lists"),
    ("started", "the etcd member of {node} never started"),
    ("learner-limit", "etcd has more learners than it allows"),
    (
        "learner-flag",
        "{node} and etcd's member list disagree on whether it is a learner",
    ),
    (
        "write-gap",
        "etcd stopped acknowledging writes, although it had a quorum",
    ),
    (
        "initial-cluster",
        "etcd on {node} has a wrong --initial-cluster",
    ),
    ("data-equal", "etcd's voters have different data"),
    ("cause", "kubeadm's error on {node} does not name its cause"),
    ("nothing-left", "the clean-up could not remove everything"),
    ("one-leader", "etcd had two leaders in one term"),
    ("no-alarm", "etcd on {node} raised an alarm"),
    (
        "stable-leader",
        "etcd's leader changed without a visible cause",
    ),
    (
        "learner-first",
        "the etcd member of {node} became a voter before it had started",
    ),
    (
        "same-manifests",
        "the static pods of {node} differ from the first control-plane node's",
    ),
    (
        "same-kubelet",
        "the kubelet of {node} differs from the first control-plane node's",
    ),
    ("same-kubeconfigs", "{node} has a wrong kubeconfig"),
    ("same-certificates", "{node} has a wrong certificate or key"),
    (
        "same-files",
        "the files of {node} differ from the first control-plane node's",
    ),
    ("same-labels", "{node} has wrong labels or taints"),
    (
        "etcd-auth",
        "etcd on {node} accepts clients without a certificate",
    ),
    (
        "etcd-on-disk",
        "etcd on {node} does not keep its data on the node's disk",
    ),
    (
        "reachable",
        "{node} cannot be reached at an address that it advertises",
    ),
    (
        "serves-writes",
        "{node} has joined, but does not serve writes",
    ),
    ("services", "Services do not work on {node}"),
    ("dns", "the cluster's DNS does not work"),
    (
        "pod-logs",
        "the API server of {node} does not return the logs of pods",
    ),
    (
        "leases",
        "the cluster has no active scheduler or no active controller manager",
    ),
    ("no-crash-loop", "a pod keeps crashing on {node}"),
    (
        "static-pods",
        "a static pod of {node} does not run as its manifest says",
    ),
    (
        "can-lead",
        "the etcd member of {node} is listed as a voter, but cannot lead",
    ),
    ("alive-at-end", "the cluster no longer works"),
    (
        "any-api-server",
        "the API server of {node} gives wrong answers",
    ),
];

#[derive(Default)]
pub(crate) struct Sentence {
    pub(crate) headline: String,
    pub(super) details: Vec<String>,
    /// The one that it is most about first.
    pub(super) nodes: Vec<String>,
    pub(super) advice: Vec<String>,
}

impl Sentence {
    /// The first line of the text is the headline.
    pub(super) fn from_text(text: &str) -> Self {
        let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
        Self {
            headline: lines.next().unwrap_or_default().to_owned(),
            details: lines.map(str::to_owned).collect(),
            ..Self::default()
        }
    }
}

pub(crate) fn describe_failed_check(judgement: &Judgement) -> Sentence {
    let mut sentence = match &judgement.sentence {
        Some(text) => Sentence::from_text(text),
        None => fill_template(
            find_template(&judgement.name),
            judgement.nodes.first(),
            &judgement.actual,
        ),
    };
    sentence.headline += &name_further_nodes(judgement, &sentence.headline);
    // Later details are given up first.
    sentence
        .details
        .splice(0..0, judgement.own_settings.clone());
    Sentence {
        nodes: judgement.nodes.clone(),
        advice: judgement.advice.clone(),
        ..sentence
    }
}

/// If the headline is about one node, the others on which the check has failed.
fn name_further_nodes(judgement: &Judgement, headline: &str) -> String {
    // The nodes of an old verdict are guessed from its text.
    let at_fault = judgement
        .nodes
        .iter()
        .filter(|_| judgement.finding.is_some());
    let (named, others): (Vec<&str>, Vec<&str>) = at_fault
        .map(String::as_str)
        .partition(|node| headline.contains(node));
    if named.len() != 1 || judgement.damage().is_some() {
        return String::new();
    }
    prefix_unless_empty("; the same on ", &others.join(" and "))
}

fn fill_template(template: Option<&str>, node: Option<&String>, actual: &str) -> Sentence {
    let Some(template) = template else {
        return Sentence::from_text(actual);
    };
    let headline = match node {
        Some(node) => template.replace("{node}", node),
        None => template
            .replace("the etcd member of {node}", "an etcd member")
            .replace("{node}", "a node"),
    };

    // Many verdicts begin with their node.
    let detail = match actual.split_once(": ") {
        Some((subject, rest))
            if template.contains("{node}")
                && node.is_some_and(|node| subject.ends_with(node) && !subject.contains(' ')) =>
        {
            rest
        }
        _ => actual,
    };
    Sentence::from_text(&format!("{headline}\n{detail}"))
}

fn find_template(check: &CheckId) -> Option<&'static str> {
    match check {
        CheckId::Invariant { name, .. } => {
            let (_, template) = VIOLATIONS.iter().find(|(invariant, _)| invariant == name)?;
            Some(template)
        }
        CheckId::Expectation { key, .. } => Some(template_of_expectation(*key)),
        CheckId::Fault { .. } | CheckId::Faults => {
            Some("a fault of the workflow did not work as planned")
        }
        CheckId::KnownBad { .. } => Some("the task did not end as the workflow's knownBad says"),
        CheckId::BesidesKnownBug => Some("something failed that the known bug does not explain"),
        CheckId::Other(_) => None,
    }
}

fn template_of_expectation(key: ExpectationKey) -> &'static str {
    match key {
        ExpectationKey::Members => "etcd does not have the expected members",
        ExpectationKey::Promotion => {
            "the etcd member of {node} was not promoted in the expected time"
        }
        ExpectationKey::Nodes => "the cluster does not have the expected number of Ready nodes",
        ExpectationKey::Joins => "kubeadm join on {node} did not end as expected",
        ExpectationKey::Leader => "etcd did not have the expected number of elections",
        ExpectationKey::Order => "the nodes did not join in the expected order",
        ExpectationKey::Resources => "a component's resource use is out of bounds",
        ExpectationKey::Time => "the step did not take the expected time",
        ExpectationKey::Logs => "a component's log does not meet the expectation",
        ExpectationKey::WriteGap => {
            "the longest time without an acknowledged write is out of bounds"
        }
        ExpectationKey::LostWrites => "acknowledged writes are gone",
        ExpectationKey::StaleReads => "a read returned a stale value",
        ExpectationKey::Calls => "kubeadm did not make the expected calls",
        ExpectationKey::Progress => "a new Deployment was not available in time",
        ExpectationKey::State => "the cluster is not in the expected state",
        ExpectationKey::Changes => "settings or certificates did not change as expected",
        ExpectationKey::FailedCalls => "the number of failed calls is out of bounds",
    }
}

pub(super) fn describe_failed_step(case: &Case, task: &TaskRecord) -> Sentence {
    let error = task.step_error().unwrap_or_default();
    let timeout = task_timeout(task).map(human_duration).unwrap_or_default();

    let commands = commands_in_headline(case, task);
    let Some(first) = commands.first() else {
        if has_timed_out(task) {
            return Sentence::from_text(&format!("the step {error}"));
        }
        // An error about several nodes only counts them in its first line, and has an indented line for each.
        let errors_of_nodes = error
            .split_once('\n')
            .filter(|(_, rest)| rest.starts_with("  "));
        let error = errors_of_nodes.map_or(error.as_str(), |(_, rest)| rest);
        // What follows a semicolon is advice, or a further problem.
        return Sentence {
            nodes: task.failed_nodes.clone(),
            ..Sentence::from_text(&error.replacen("; ", "\n", 1))
        };
    };

    let nodes: Vec<String> = commands
        .iter()
        .map(|command| case.short_node_name(&command.node).to_owned())
        .collect();
    let (name, place) = (name_command(first), list_nodes(&nodes));
    let phase = mention_phase(phase_of(first));
    let headline = match first.failure() {
        Some(end) if end.exit_code.is_some() => format!("{name} failed on {place}{phase}"),
        _ if has_timed_out(task) => format!("{name} on {place} timed out after {timeout}{phase}"),
        _ => format!("{name} on {place} was killed{phase}"),
    };
    // The step need not have ended because of kubeadm.
    let has_exited = first.failure().is_some_and(|end| end.exit_code.is_some());
    let detail = if is_running(task) {
        Some("the record ends during this task, which might have gone on".to_owned())
    } else if has_exited && has_timed_out(task) {
        Some(format!("then the step {error}"))
    } else if has_exited && is_run_by_script(first, task) {
        Some(format!("then {}", error.lines().next().unwrap_or_default()))
    } else {
        None
    };
    Sentence {
        headline,
        details: Vec::from_iter(detail),
        nodes,
        advice: Vec::new(),
    }
}

fn is_run_by_script(command: &KubeadmCommand, task: &TaskRecord) -> bool {
    command.pid.is_some() && task.plan.role != TaskRole::Installer
}

/// The first command that has failed the step, and those that have failed in the same way.
pub(super) fn commands_in_headline<'a>(
    case: &'a Case,
    task: &TaskRecord,
) -> Vec<&'a KubeadmCommand> {
    let mut commands = find_failed_commands(case, task);
    if let Some(&first) = commands.first() {
        commands.retain(|command| {
            name_command(command) == name_command(first)
                && phase_of(command) == phase_of(first)
                && wording_of_error(command) == wording_of_error(first)
        });
    }
    commands
}

/// With a space before it, or empty.
pub(super) fn mention_phase(phase: Option<&str>) -> String {
    prefix_unless_empty(" in phase ", phase.unwrap_or_default())
}

/// Without the numbers, in which the errors of two nodes differ.
fn wording_of_error(command: &KubeadmCommand) -> Option<String> {
    let error = command.failure()?.error.as_ref()?;
    Some(error.replace(|c: char| c.is_ascii_digit(), ""))
}

fn phase_of(command: &KubeadmCommand) -> Option<&str> {
    command.end.as_ref()?.phase.as_deref()
}

/// `kubeadm join`, or `kubeadm init phase certs`.
pub(super) fn name_command(command: &KubeadmCommand) -> String {
    let args = command.args();
    let mut words = vec!["kubeadm"];
    words.extend(args.subcommand());
    words.extend(args.upgrade_subcommand());
    if let Some(phase) = args.single_phase() {
        words.extend(["phase", phase]);
    }
    words.join(" ")
}

fn list_nodes(nodes: &[String]) -> String {
    match nodes {
        [first, _, _, ..] => format!("{first} and {} more nodes", nodes.len() - 1),
        _ => nodes.join(" and "),
    }
}

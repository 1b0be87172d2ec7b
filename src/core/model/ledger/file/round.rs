//! One line of a ledger: a round of a case.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use jiff::{Timestamp, Unit};
use serde::{Deserialize, Serialize};

use super::CheckPath;
use crate::event::old_names::find_damage_by_name;
use crate::event::old_text::says_that_build_has_bug;
use crate::event::{CheckId, Harm, INVARIANTS_TASK, Judgement, Operation, UsedImage, Verdict};
use crate::ledger::statistics::RoundOutcome;
use crate::ledger::workflow_name::{path_name, short_name};
use crate::state::{Case, Measure, MemberCost, RoundFigures, RunState};
use crate::text::Account;
use crate::text::style::shorten_middle;
use joinder_system::clock::to_millis;
use joinder_system::owner::machine_name;
use joinder_system::secret::{MASK, mask};
use joinder_system::time_range::TimeRange;

/// Increase it if an older joinder would misread a line. New keys alone do not need that.
pub(super) const LEDGER_FORMAT: u32 = 1;

/// Enough for the complete errors of many kubeadm commands.
pub(super) const MAX_REASON_CHARS: usize = 64_000;

/// A round of a case. `docs/reference/ledgers.md` describes the main keys, and refers users to this type for the others.
///
/// If several files have copies of one round that differ, the worst counts. `scripts/verify examples` adds the key `verified`: the
/// `example`, a `checksum` of its inputs, and whether its result was `as_stated`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(expecting = "struct Entry")]
pub struct LedgerEntry {
    /// A line with a newer format than joinder supports is skipped and reported.
    format: u32,
    #[serde(rename = "run")]
    pub run_id: String,
    /// The version that has written the line.
    #[serde(rename = "joinder")]
    pub joinder_version: String,
    /// Only a release build has one.
    commit: Option<String>,
    /// The start of the round, in UTC.
    began: Timestamp,
    pub workflow: String,
    /// Distinguishes workflows with the same short name. Ledgers of joinder 0.2.0 lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) file: Option<String>,
    /// The variables of the case, as in `order=serial n=3`.
    pub case: String,
    /// The case's number in its run, if a mask in `case` may hide what distinguishes it from another case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) index: Option<usize>,
    pub kubernetes: String,
    pub(crate) etcd: String,
    pub image: String,
    /// The image's short ID, if it is the user's own build.
    #[serde(rename = "own_id", default, skip_serializing_if = "Option::is_none")]
    custom_image_id: Option<String>,
    /// The image that the last step `upgrade` goes to.
    #[serde(rename = "upgrade", default, skip_serializing_if = "Option::is_none")]
    pub upgrade_image: Option<UsedImage>,
    /// The binaries of `--kubeadm`, `--kubelet` and `--etcd`, and the changes by `--config`, `--endpoint`, `--ip-family`, `--volume` and `--patience`.
    #[serde(rename = "custom")]
    pub customizations: Vec<String>,
    /// Identifies the contents of the files among `customizations`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inputs_id: Option<String>,
    /// Whether the cluster ran with `--fast`.
    #[serde(rename = "fast", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_fast: bool,
    /// Whether only its upgrades were fast. Ledgers before joinder 0.6 lack it.
    #[serde(
        rename = "fast_upgrades",
        default,
        skip_serializing_if = "std::ops::Not::not"
    )]
    pub has_fast_upgrades: bool,
    pub(super) round: u32,
    /// How many rounds of its case the run has planned. Only if that is known and more than one, and there is no `part`.
    #[serde(rename = "rounds", default, skip_serializing_if = "Option::is_none")]
    pub(super) planned_rounds: Option<u32>,
    /// A hash of the case and its options, as in `planned_cases`. Ledgers before joinder 0.9 lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) case_id: Option<String>,
    /// The names of all cases of the run, by their IDs. Only in the first line of a run with several, if there is no `part`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) planned_cases: BTreeMap<String, String>,
    pub(super) seed: u64,
    pub outcome: RoundOutcome,
    pub reasons: Vec<Reason>,
    /// Failures that the workflow names as known for these versions. They do not make the round fail.
    #[serde(rename = "known", default)]
    pub known_failures: Vec<Reason>,
    /// Of its failure, or else of its known failure. Ledgers before joinder 0.6 lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<Box<Account>>,
    #[serde(rename = "ms")]
    pub millis: RoundTimes,
    /// By component: `etcd`, `kube-apiserver` and `kubelet`. Ledgers of joinder 0.4 lack it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub resources: BTreeMap<String, ResourceUse>,
    /// What each added member has cost, with the keys of the table in `docs/reference/ledgers.md`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    new_members: Vec<MemberCost>,
    /// Whether the machine was overloaded for 15 s or more.
    #[serde(
        rename = "overloaded",
        default,
        skip_serializing_if = "std::ops::Not::not"
    )]
    is_overloaded: bool,
    /// The load average when the round ended.
    #[serde(rename = "load")]
    load_average: Option<f64>,
    /// The machine's number of CPUs.
    processors: Option<usize>,
    /// The host name, the Node of a pod, or the value of `JOINDER_MACHINE`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    machine: Option<String>,
    /// How many other clusters ran on its engine, at its start or at its end.
    #[serde(
        rename = "neighbours",
        default,
        skip_serializing_if = "Option::is_none"
    )]
    other_cluster_count: Option<usize>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) part: Option<RunPart>,
}

/// What a call of `joinder run --part` has to run, so that a merge can tell what is missing.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RunPart {
    /// Counted from 1.
    pub number: usize,
    pub count: usize,
    /// The rounds of all cases in this part.
    pub rounds: usize,
    /// The rounds of all cases in all parts.
    pub total_rounds: usize,
    /// Whether the part ends at its first failure.
    pub until_fail: bool,
    /// A hash that is the same in all parts of one command.
    pub schedule: String,
}

/// Why a round failed, or is inconclusive.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct Reason {
    /// The task, and the expectation if one failed.
    pub check: CheckPath,
    #[serde(rename = "saw")]
    pub actual: String,
    /// Only for an entry of `knownBad`: whether the task has failed with its symptom. Ledgers up to joinder 0.6.0 lack it.
    #[serde(default, rename = "shown", skip_serializing_if = "Option::is_none")]
    pub(super) has_bug_shown: Option<bool>,
    /// Ledgers before joinder 0.9 lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) damage: Option<Harm>,
}

/// In milliseconds; `None` if there was no such operation.
#[derive(Debug, Serialize, Deserialize)]
pub struct RoundTimes {
    pub case: u64,
    create: Option<u64>,
    pub init: Option<u64>,
    /// All joins together. Steps in a `group` are added up, and waiting for a machine counts too.
    pub joins: Option<u64>,
    /// Until all nodes are Ready.
    ready: Option<u64>,
    /// The longest time in which etcd acknowledged no write, whether it has ended or not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    write_gap: Option<u64>,
    /// By the name of the task.
    #[serde(default)]
    pub tasks: BTreeMap<String, u64>,
}

/// What one component has used in a round.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct ResourceUse {
    /// The largest resident anonymous memory on any node.
    pub rss_bytes: u64,
    /// The sum of all nodes.
    pub cpu_ms: u64,
}

/// What the rounds that are counted together have in common.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RowKey {
    /// Such as `join/matrix order=serial, custom kubeadm`.
    pub(super) name: String,
    pub(super) kubernetes: String,
    pub(super) etcd: String,
}

impl LedgerEntry {
    /// Describes one execution (round) of a case that has just ended, as a line for the ledger. `None` if the round
    /// does not count: a signal has stopped it, or the start of its run is unknown.
    pub(super) fn from_case(run: &RunState, case: &Case) -> Option<Self> {
        let outcome = RoundOutcome::from_case(case)?;
        let run_info = run.info.as_ref()?;
        let workflow_file = Path::new(&case.file);

        Some(Self {
            format: LEDGER_FORMAT,

            // Which run it was part of.
            run_id: run_info.id.clone(),
            joinder_version: run_info.joinder_version.clone(),
            commit: run_info.commit.clone(),
            began: round_to_second(case.began.wall),

            // What was run.
            workflow: short_name(workflow_file),
            file: Some(path_name(workflow_file)),
            case: describe_variables(case),
            index: index_if_values_are_masked(case),
            round: case.round,
            planned_rounds: None,
            case_id: None,
            planned_cases: BTreeMap::new(),
            seed: case.seed,

            // What it ran with.
            kubernetes: case.kubernetes.clone(),
            etcd: case.etcd.clone(),
            image: node_image_name(case).to_owned(),
            custom_image_id: custom_image_id(case),
            upgrade_image: case.upgrade_image.clone(),
            customizations: case.customizations.clone(),
            inputs_id: case.inputs_id.clone(),
            is_fast: case.is_fast,
            has_fast_upgrades: case.has_fast_upgrades,

            // How it ended.
            outcome,
            reasons: explain_outcome(case, outcome),
            known_failures: collect_reasons(case, Verdict::KnownFailure),
            account: None,

            // How long it took, and how busy the machine was.
            millis: RoundTimes::from_case(run, case),
            resources: measure_resources(run, case),
            new_members: case.figures.new_members.clone(),
            is_overloaded: case.figures.is_overloaded,
            load_average: read_load_average(),
            processors: std::thread::available_parallelism().ok().map(usize::from),
            machine: machine_name(),
            other_cluster_count: case.neighbours,
            part: None,
        })
    }

    /// A pass cannot be verified without its artifacts. A failure stays one.
    pub(super) fn note_incomplete_artifacts(&mut self, case: &Case, error: &str) {
        if self.outcome == RoundOutcome::Passed {
            self.outcome = RoundOutcome::Inconclusive;
            let check = CheckPath::from("artifacts");
            self.reasons = vec![Reason::new(case, &check, &mask(error))];
        }
    }

    pub(super) fn figures(&self) -> RoundFigures {
        RoundFigures {
            new_members: self.new_members.clone(),
            write_gap_ms: self.millis.write_gap,
            is_overloaded: self.is_overloaded,
        }
    }

    /// The image that the cluster was created from.
    pub fn node_image(&self) -> UsedImage {
        UsedImage {
            name: self.image.clone(),
            kubernetes: self.kubernetes.clone(),
            etcd: self.etcd.clone(),
            custom_id: self.custom_image_id.clone(),
        }
    }

    /// Returns `join/matrix order=serial`, or only the workflow's name if its case has no variables.
    pub fn workflow_with_variables(&self) -> String {
        format!("{} {}", self.workflow, self.case)
            .trim_end()
            .to_owned()
    }

    /// Identifies the row of the summary table that this round is counted in. The row's name has the workflow, its
    /// variables, and whatever the user has replaced, as in `join/matrix order=serial, custom kubeadm`.
    pub(super) fn row_key(&self) -> RowKey {
        let mut name = self.workflow_with_variables();
        if self.is_fast {
            name.push_str(", fast");
        }
        if self.has_fast_upgrades {
            name.push_str(", fast upgrades");
        }
        for part in self.replaced_parts() {
            name.push_str(", custom ");
            name.push_str(&part);
        }

        RowKey {
            name,
            kubernetes: version_or_dash(&self.kubernetes),
            etcd: version_or_dash(&self.etcd),
        }
    }

    /// Names what the user has replaced with their own in this round: programs or configurations, the node image, and
    /// the image of an upgrade. Only an image that the user has built has a custom id.
    fn replaced_parts(&self) -> Vec<String> {
        let mut parts = self.customizations.clone();
        if let Some(id) = &self.custom_image_id {
            parts.push(format!("image {} ({id})", self.image));
        }
        if let Some(image) = &self.upgrade_image
            && let Some(id) = &image.custom_id
        {
            parts.push(format!("upgrade image {} ({id})", image.name));
        }
        parts
    }
}

impl Reason {
    /// A reason as the ledger stores it: on one line, and without the cluster's name, which can differ between runs.
    fn new(case: &Case, check: &CheckPath, actual: &str) -> Self {
        let check = case.strip_cluster_name(check.as_str());
        let one_line = case.strip_cluster_name(actual).replace('\n', " ");
        Self {
            check: CheckPath::from(check.as_str()),
            actual: shorten_middle(&one_line, MAX_REASON_CHARS),
            has_bug_shown: None,
            damage: None,
        }
    }

    fn from_judgement(case: &Case, task_name: &str, judgement: &Judgement) -> Self {
        let check = CheckPath::for_check(task_name, &judgement.name);
        let is_about_bug = judgement.name.known_bad_issue().is_some();
        Self {
            has_bug_shown: is_about_bug.then_some(judgement.shows_known_bug),
            damage: judgement.damage(),
            ..Self::new(case, &check, &judgement.actual)
        }
    }

    /// Whether a failed verdict on a known bug is about the bug's own symptom. Such a verdict also fails if the task has passed, or has
    /// failed in another way.
    pub fn shows_known_bug(&self) -> bool {
        self.has_bug_shown.unwrap_or_else(|| {
            self.known_bad_issue().is_some() && says_that_build_has_bug(&self.actual)
        })
    }

    pub fn shows_damage(&self) -> bool {
        let by_name = || find_damage_by_name(&self.check.check_id()?);
        self.damage.or_else(by_name).is_some()
    }

    pub fn task_name(&self) -> &str {
        self.check.task_name()
    }

    /// The issue of the known bug, if this is the verdict on a `knownBad` entry.
    pub fn known_bad_issue(&self) -> Option<String> {
        self.check.check_id()?.known_bad_issue().map(str::to_owned)
    }

    /// Whether it says that a task with a known bug has also failed in another way.
    pub fn is_besides_known_bug(&self) -> bool {
        self.check.check_id() == Some(CheckId::BesidesKnownBug)
    }
}

impl RoundTimes {
    /// How long a case, its main operations and each of its ended tasks took, in milliseconds.
    fn from_case(run: &RunState, case: &Case) -> Self {
        let mut tasks = BTreeMap::new();
        for task in &case.tasks {
            if let Some(run_time) = task.run_time
                && let Some(end) = run_time.end
            {
                tasks.insert(task.plan.name.clone(), to_millis(end.since(run_time.start)));
            }
        }

        Self {
            case: to_millis(case.duration.unwrap_or_default()),
            create: operation_millis(case, Operation::CreateNodes),
            init: init_duration(run, case).map(to_millis),
            joins: operation_millis(case, Operation::AllJoins),
            ready: operation_millis(case, Operation::WaitForReady),
            write_gap: run.cluster.longest_write_gap_ms(),
            tasks,
        }
    }
}

/// Leaves out the components that were not measured.
fn measure_resources(run: &RunState, case: &Case) -> BTreeMap<String, ResourceUse> {
    let round = TimeRange::new(
        case.began,
        case.began.after(case.duration.unwrap_or_default()),
    );
    let measurements = &run.cluster.measurements;

    let mut resources = BTreeMap::new();
    for component in ["etcd", "kube-apiserver", "kubelet"] {
        let by_node = |measure| {
            measurements
                .amounts_between(component, measure, round)
                .into_values()
        };
        if let Some(rss_bytes) = by_node(Measure::Rss).max() {
            let cpu_time: Duration = by_node(Measure::Cpu).map(Duration::from_micros).sum();
            let cpu_ms = to_millis(cpu_time);
            resources.insert(component.to_owned(), ResourceUse { rss_bytes, cpu_ms });
        }
    }
    resources
}

/// How long it took to initialize the cluster. For a cluster of etcd alone, that time is recorded with the case. For
/// Kubernetes, it is recorded with the node that ran `kubeadm init`.
fn init_duration(run: &RunState, case: &Case) -> Option<Duration> {
    if let Some(duration) = case.operation_durations.get(&Operation::Init) {
        return Some(*duration);
    }
    run.cluster
        .nodes
        .values()
        .find_map(|node| node.total_duration(Operation::Init))
}

/// The reasons why a case has failed or is inconclusive; empty if it has passed.
fn explain_outcome(case: &Case, outcome: RoundOutcome) -> Vec<Reason> {
    match outcome {
        RoundOutcome::Passed => Vec::new(),
        RoundOutcome::Failed => collect_reasons(case, Verdict::Fail),
        RoundOutcome::Inconclusive => collect_reasons(case, Verdict::Inconclusive),
    }
}

/// Lists everything in a case that has got this verdict: first the steps, then the expectations, then the invariants.
pub(super) fn collect_reasons(case: &Case, verdict: Verdict) -> Vec<Reason> {
    let mut reasons = Vec::new();
    if verdict == Verdict::Fail {
        reasons.extend(failed_step_reasons(case));
    }
    reasons.extend(expectation_reasons(case, verdict));

    // `KnownFailure` is the verdict of a known bug. The expectations above already name that bug, so the invariants
    // that it violates are left out.
    if verdict != Verdict::KnownFailure {
        for invariant in case.invariants_with(verdict) {
            let reason = Reason::from_judgement(case, INVARIANTS_TASK, &invariant.judgement);
            reasons.push(reason);
        }
    }
    reasons
}

/// Returns one reason for each failed task whose step (its action, such as `join`) has ended with an error.
fn failed_step_reasons(case: &Case) -> Vec<Reason> {
    let mut reasons = Vec::new();
    for task in &case.tasks {
        if task.failed()
            && let Some(error) = task.step_error()
        {
            // No single check has failed, so the path is only the task's name.
            let path = CheckPath::from(task.plan.name.as_str());
            reasons.push(Reason::new(case, &path, &error));
        }
    }
    reasons
}

/// One reason for each expectation that has got this verdict. Failures that their task ignores are left out.
fn expectation_reasons(case: &Case, verdict: Verdict) -> Vec<Reason> {
    let mut reasons = Vec::new();
    for task in &case.tasks {
        if verdict == Verdict::Fail && task.ignores_failures() {
            continue;
        }
        for expectation in &task.verdicts {
            let judgement = &expectation.judgement;
            if judgement.verdict == verdict {
                reasons.push(Reason::from_judgement(case, &task.plan.name, judgement));
            }
        }
    }
    reasons
}

/// The variables of a case, from its workflow's matrix and from the command line, as in `order=serial n=3`. Those that
/// hold the version of Kubernetes or etcd are left out, since a ledger stores the versions in separate fields.
fn describe_variables(case: &Case) -> String {
    let mut assignments = Vec::new();
    for (name, value) in case.matrix_values.iter().chain(&case.vars) {
        let is_version = *value == case.kubernetes || *value == case.etcd;
        if !is_version {
            assignments.push(format!("{name}={value}"));
        }
    }
    assignments.join(" ")
}

/// The case's number in its run, if one of its matrix values has a masked secret. Cases that differ only in a secret
/// look the same once it is masked, and need the number to be told apart.
fn index_if_values_are_masked(case: &Case) -> Option<usize> {
    let has_masked_value = case
        .matrix_values
        .iter()
        .any(|(_, value)| value.contains(MASK));
    has_masked_value.then_some(case.index)
}

fn node_image_name(case: &Case) -> &str {
    match &case.node_image {
        Some(image) => &image.name,
        None => &case.image,
    }
}

/// The short ID of the case's node image, if it is the user's own build.
fn custom_image_id(case: &Case) -> Option<String> {
    case.node_image.as_ref()?.custom_id.clone()
}

fn round_to_second(time: Timestamp) -> Timestamp {
    time.round(Unit::Second).unwrap_or(time)
}

/// Clusters with only etcd have no Kubernetes version.
fn version_or_dash(version: &str) -> String {
    if version.is_empty() {
        "–".to_owned()
    } else {
        version.to_owned()
    }
}

fn operation_millis(case: &Case, operation: Operation) -> Option<u64> {
    case.operation_durations
        .get(&operation)
        .copied()
        .map(to_millis)
}

/// The machine's load average over the last minute.
fn read_load_average() -> Option<f64> {
    let text = std::fs::read_to_string("/proc/loadavg").ok()?;
    text.split(' ').next()?.parse().ok()
}

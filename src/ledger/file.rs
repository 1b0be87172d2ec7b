//! Ledgers: runs append a JSON line for each round of a case, and `joinder report --rounds` merges them into a table.
//!
//! A ledger may come from other versions of joinder and may be merged by hand, so its lines are not trusted.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs::{File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::{Timestamp, Unit};
use serde::{Deserialize, Serialize};

use super::skipped_lines::{SkipReason, SkippedLines};
use super::statistics::{Outcome, Tally};
use super::workflow_name::{RoundsWorkflow, ambiguous_names, path_name, short_name};
use crate::event::{INVARIANTS, UsedImage, Verdict, Work};
use crate::record::json_lines::{Line, describe_error, read_line};
use crate::state::{Case, State, Task};
use crate::sys::file::replaceable;
use crate::sys::input;
use crate::sys::secret::{self, MASK};
use crate::text::markdown::markdown;
use crate::text::style::shorten;

/// Increase it if an older joinder would misread a line. New keys alone do not need that.
const FORMAT: u32 = 1;

/// Maximum length of a reason: enough for the whole errors of many kubeadm commands.
const REASON: usize = 64_000;

const WHAT_A_LEDGER_IS: &str =
    "name a file rounds.jsonl, which `joinder qualify` and `joinder run --repeat` write";

/// A round of a case. The keys are described in `docs/reference/ledgers.md`.
#[derive(Debug, Serialize, Deserialize)]
pub struct Entry {
    format: u32,
    run: String,
    joinder: String,
    commit: Option<String>,
    began: Timestamp,
    pub(crate) workflow: String,
    /// Tells workflows with the same short name apart. Ledgers of joinder 0.2.0 lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    file: Option<String>,
    pub(crate) case: String,
    /// The case's number in its run, if a mask in `case` may hide what tells it from another case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    index: Option<usize>,
    pub(crate) kubernetes: String,
    pub(crate) etcd: String,
    pub(crate) image: String,
    /// The image's short ID, if it is the user's own build.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    own_id: Option<String>,
    /// The image that the last step `upgrade` goes to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) upgrade: Option<UsedImage>,
    pub(crate) custom: Vec<String>,
    round: u32,
    seed: u64,
    pub(crate) outcome: Outcome,
    pub(crate) reasons: Vec<Reason>,
    /// Failures that the workflow names as known for these versions. They do not make the round fail.
    #[serde(default)]
    pub(crate) known: Vec<Reason>,
    pub(crate) ms: Times,
    load: Option<f64>,
    processors: Option<usize>,
}

/// Why a round failed, or is inconclusive.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Reason {
    /// The task, and the expectation if one failed.
    pub(crate) check: String,
    pub(crate) saw: String,
}

impl Reason {
    /// The name of the task.
    pub(crate) fn task(&self) -> &str {
        self.check.split(" / ").next().unwrap_or_default()
    }
}

/// In milliseconds; `None` if there was no such work.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Times {
    case: u64,
    create: Option<u64>,
    pub(crate) init: Option<u64>,
    pub(crate) joins: Option<u64>,
    ready: Option<u64>,
    /// By the name of the task.
    #[serde(default)]
    pub(crate) tasks: BTreeMap<String, u64>,
}

impl Entry {
    /// The entry of a case that has just ended; `None` if a signal stopped it.
    fn of(run: &State, case: &Case) -> Option<Self> {
        let outcome = Outcome::of(case)?;
        let (id, joinder, _) = run.about.clone()?;
        let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let whole = |work: Work| case.works.get(&work).copied().map(ms);
        let init = || {
            run.cluster
                .nodes
                .values()
                .find_map(|node| node.took(Work::Init))
                .map(ms)
        };
        let task_time = |task: &Task| {
            task.ran
                .and_then(|(began, ended)| Some((task.plan.name.clone(), ms(ended?.since(began)))))
        };
        // versions have their own keys
        let is_version = |value: &String| [&case.kubernetes, &case.etcd].contains(&value);
        let chosen = case
            .choice
            .iter()
            .chain(&case.vars)
            .filter(|(_, value)| !is_version(value));
        Some(Self {
            format: FORMAT,
            run: id,
            joinder,
            commit: option_env!("JOINDER_COMMIT").map(str::to_owned),
            began: case
                .began
                .wall
                .round(Unit::Second)
                .unwrap_or(case.began.wall),
            workflow: short_name(Path::new(&case.file)),
            file: Some(path_name(Path::new(&case.file))),
            case: chosen
                .map(|(name, value)| format!("{name}={value}"))
                .collect::<Vec<_>>()
                .join(" "),
            index: case
                .choice
                .iter()
                .any(|(_, value)| value.contains(MASK))
                .then_some(case.index),
            kubernetes: case.kubernetes.clone(),
            etcd: case.etcd.clone(),
            image: case
                .node_image
                .as_ref()
                .map_or(&case.image, |image| &image.name)
                .clone(),
            own_id: case
                .node_image
                .as_ref()
                .and_then(|image| image.own_id.clone()),
            upgrade: case.upgrade_image.clone(),
            custom: case.custom.clone(),
            round: case.round,
            seed: case.seed,
            outcome,
            reasons: match outcome {
                Outcome::Passed => Vec::new(),
                Outcome::Failed => reasons(case, Verdict::Fail),
                Outcome::Inconclusive => reasons(case, Verdict::Inconclusive),
            },
            known: reasons(case, Verdict::Known),
            ms: Times {
                case: ms(case.took.unwrap_or_default()),
                create: whole(Work::CreateNodes),
                init: whole(Work::Init).or_else(init),
                joins: whole(Work::Joins),
                ready: whole(Work::Ready),
                tasks: case.tasks.iter().filter_map(task_time).collect(),
            },
            load: std::fs::read_to_string("/proc/loadavg")
                .ok()
                .and_then(|text| text.split(' ').next()?.parse().ok()),
            processors: std::thread::available_parallelism().ok().map(usize::from),
        })
    }

    /// The image that the cluster was created from.
    pub(crate) fn node_image(&self) -> UsedImage {
        UsedImage {
            name: self.image.clone(),
            kubernetes: self.kubernetes.clone(),
            etcd: self.etcd.clone(),
            own_id: self.own_id.clone(),
        }
    }

    /// Its row in the table: a name such as `join/matrix order=serial, custom kubeadm`, and the versions of Kubernetes and etcd.
    fn row(&self) -> [String; 3] {
        let case = format!("{} {}", self.workflow, self.case);
        let mut parts = [&[case.trim_end().to_owned()], &self.custom[..]].concat();
        parts.extend(
            self.own_id
                .as_ref()
                .map(|id| format!("image {} ({id})", self.image)),
        );
        if let Some(UsedImage {
            name,
            own_id: Some(id),
            ..
        }) = &self.upgrade
        {
            parts.push(format!("upgrade image {name} ({id})"));
        }
        let name = parts.join(", custom ");

        // clusters with only etcd have no Kubernetes version
        let version = |version: &String| {
            if version.is_empty() {
                "–".to_owned()
            } else {
                version.clone()
            }
        };
        [name, version(&self.kubernetes), version(&self.etcd)]
    }

    /// Adds the failures of another line for this round, so that the order of ledgers cannot hide one. Returns why that line is skipped.
    fn add_copy(&mut self, mut copy: Self) -> SkipReason {
        if (self.outcome, &self.reasons, &self.known) == (copy.outcome, &copy.reasons, &copy.known)
        {
            return SkipReason::Repeated;
        }
        if copy.outcome > self.outcome {
            std::mem::swap(self, &mut copy);
        }
        if copy.outcome == self.outcome {
            self.reasons.append(&mut copy.reasons);
        }
        self.known.append(&mut copy.known);
        SkipReason::Contradicted
    }

    /// The reasons to list below the table for this outcome. Known bugs are listed for `Passed`, however the round ended.
    fn reasons_for(&self, outcome: Outcome) -> Option<&[Reason]> {
        match outcome {
            Outcome::Passed => (!self.known.is_empty()).then_some(&self.known),
            _ => (self.outcome == outcome).then_some(&self.reasons),
        }
    }
}

/// Failed steps, and expectations and invariants with this verdict.
fn reasons(case: &Case, verdict: Verdict) -> Vec<Reason> {
    let reason = |check: String, saw: &str| Reason {
        check: case.without_cluster(&check),
        saw: shorten(&case.without_cluster(saw).replace('\n', " "), REASON),
    };
    let steps = case
        .tasks
        .iter()
        .filter(|task| verdict == Verdict::Fail && task.failed());
    let steps = steps.filter_map(|task| Some(reason(task.plan.name.clone(), &task.trouble()?)));
    let judged = case
        .tasks
        .iter()
        .filter(|task| verdict != Verdict::Fail || !task.forgiven());
    let judged = judged.flat_map(|task| {
        task.verdicts
            .iter()
            .map(|seen| (task.plan.name.as_str(), &seen.judgement))
    });
    // a known violation is part of the known failure of its task
    let broken = case
        .invariants(verdict)
        .filter(|_| verdict != Verdict::Known)
        .map(|seen| (INVARIANTS, &seen.judgement));
    let judged = judged
        .filter(|(_, judgement)| judgement.verdict == verdict)
        .chain(broken);
    steps
        .chain(judged.map(|(task, judgement)| {
            reason(format!("{task} / {}", judgement.name), &judgement.saw)
        }))
        .collect()
}

/// A ledger that a run appends to.
pub(crate) struct Ledger(File);

impl Ledger {
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        if path == Path::new("-") {
            return Err(io::Error::other(
                "a ledger is a file that runs append to; name one",
            ));
        }
        replaceable(path)?;
        if let Some(dir) = path.parent() {
            std::fs::create_dir_all(dir)?;
        }

        let file = OpenOptions::new()
            .read(true)
            .append(true)
            .create(true)
            .open(path)?;
        if !input::is_plain_utf8(&file)? {
            return Err(io::Error::other(
                "rounds cannot be appended to a compressed or UTF-16 ledger; name a new file, and merge both",
            ));
        }
        if !may_be_ledger(path)? {
            return Err(io::Error::other(
                "it exists, and is not a ledger; name a ledger or a new file",
            ));
        }
        Ok(Self(file))
    }

    /// Appends a case that has ended, unless a signal stopped it.
    pub(crate) fn append(&mut self, run: &State, case: &Case) -> io::Result<()> {
        let Some(round) = Entry::of(run, case) else {
            return Ok(());
        };
        let mut bytes = Vec::new();
        // a full disk or a crash of the machine may have left an incomplete line
        let length = self.0.metadata()?.len();
        let mut last = [b'\n'];
        if length > 0 {
            self.0.read_exact_at(&mut last, length - 1)?;
        }
        if last != *b"\n" {
            bytes.push(b'\n');
        }
        serde_json::to_writer(&mut bytes, &round)?;
        bytes.push(b'\n');
        // one write, so that parallel runs do not mix their lines, and a killed run leaves a whole line or none
        self.0.write_all(&bytes)
    }
}

/// Whether a file is empty, or has the start of a round near its beginning. Its first line may be damaged or incomplete.
fn may_be_ledger(path: &Path) -> io::Result<bool> {
    const START: &str = r#"{"format""#;
    let mut bytes = Vec::new();
    input::open(path)?.take(1 << 20).read_to_end(&mut bytes)?;

    let text = String::from_utf8_lossy(&bytes);
    Ok(text.contains(r#""format""#)
        || START.starts_with(text.trim_matches(['\0', '\n', '\r', ' '])))
}

/// The result of merging ledgers.
#[derive(Debug)]
pub struct Merged {
    /// A Markdown table, with the reasons below it; empty if there are no rounds.
    pub table: String,
    /// What was left out, and why.
    pub doubts: Vec<String>,
}

/// Merges ledgers into a table.
///
/// # Errors
/// If a file cannot be read.
pub fn merge(files: &[PathBuf]) -> io::Result<Merged> {
    let Rounds {
        mut all, doubts, ..
    } = read(files)?;
    tell_apart(&mut all);
    Ok(Merged {
        table: if all.is_empty() {
            String::new()
        } else {
            table(&all)
        },
        doubts,
    })
}

/// Names the rounds of different files by their paths, if their short names are the same.
fn tell_apart(rounds: &mut [Entry]) {
    let workflows = rounds.iter().filter_map(|round| {
        Some(RoundsWorkflow {
            run: &round.run,
            short_name: &round.workflow,
            path_name: round.file.as_ref()?,
        })
    });
    let ambiguous = ambiguous_names(workflows);

    for round in rounds
        .iter_mut()
        .filter(|round| ambiguous.contains(&round.workflow))
    {
        if let Some(file) = &round.file {
            round.workflow.clone_from(file);
        }
    }
}

/// What was read from ledgers.
#[derive(Debug, Default)]
pub(crate) struct Rounds {
    pub(crate) all: Vec<Entry>,
    /// What was left out, and why.
    pub(crate) doubts: Vec<String>,
    /// Something could not be read, and may have been a failure.
    pub(crate) is_incomplete: bool,
}

/// The rounds of all ledgers. What is not a valid round is reported and skipped.
pub(crate) fn read(files: &[PathBuf]) -> io::Result<Rounds> {
    let (mut rounds, mut places) = (Rounds::default(), BTreeMap::new());
    for path in files {
        refuse_folder(path)?;
        let mut skipped = SkippedLines::default();
        let (mut number, mut has_round) = (0, false);
        let failed =
            |e: io::Error| io::Error::new(e.kind(), format!("cannot read {}: {e}", path.display()));
        let mut reader = input::open(path).map_err(failed)?;
        while let Some(Line { bytes, is_complete }) = read_line(&mut reader).map_err(failed)? {
            number += 1;
            for part in parts(&bytes) {
                match parse(part, is_complete) {
                    Ok(round) => {
                        has_round = true;
                        let identity = (
                            round.run.clone(),
                            round.row(),
                            round.file.clone(),
                            round.round,
                            round.index,
                        );
                        let place = *places.entry(identity).or_insert(rounds.all.len());
                        match rounds.all.get_mut(place) {
                            Some(counted) => skipped.add(number, counted.add_copy(round)),
                            None => rounds.all.push(round),
                        }
                    }
                    Err(reason) => {
                        rounds.is_incomplete = true;
                        skipped.add(number, reason);
                    }
                }
            }
        }

        if !has_round && skipped.is_empty() {
            rounds.is_incomplete = true;
            rounds.doubts.push(format!("{} is empty", path.display()));
        } else if !has_round && let Some(cause) = skipped.why_not_a_ledger() {
            rounds.doubts.push(format!(
                "{} is not a ledger: none of its lines is a round ({cause}); {WHAT_A_LEDGER_IS}",
                path.display()
            ));
        } else {
            rounds.doubts.extend(skipped.warnings(path));
        }
    }

    mask_rounds(&mut rounds.all);
    Ok(rounds)
}

fn refuse_folder(path: &Path) -> io::Result<()> {
    if !path.is_dir() {
        return Ok(());
    }
    let ledger = path.join("rounds.jsonl");
    let advice = if ledger.is_file() {
        format!("name the ledger in it: {}", ledger.display())
    } else {
        WHAT_A_LEDGER_IS.to_owned()
    };
    Err(io::Error::new(
        io::ErrorKind::InvalidInput,
        format!("{} is a folder; {advice}", path.display()),
    ))
}

/// Ledgers of joinder 0.2.0 may contain secrets.
fn mask_rounds(rounds: &mut [Entry]) {
    for round in rounds {
        for (name, value) in round
            .case
            .split(' ')
            .filter_map(|pair| pair.split_once('='))
        {
            secret::remember_variable(name, value);
        }
        if let Some(masked) = secret::masked(round) {
            *round = masked;
        }
    }
}

/// Splits a line around each round in it: `cat` appends a ledger to the incomplete last line of another, and a crash can leave zeros.
fn parts(line: &[u8]) -> Vec<&[u8]> {
    const START: &[u8] = br#"{"format":"#;
    let mut rest = line
        .strip_prefix("\u{feff}".as_bytes())
        .unwrap_or(line)
        .trim_ascii();
    let mut parts = Vec::new();
    while !rest.is_empty() {
        let mut objects = serde_json::Deserializer::from_slice(rest).into_iter::<Head>();
        let length = match objects.next() {
            Some(Ok(_)) => objects.byte_offset(),
            _ => (1..rest.len())
                .find(|at| rest[*at..].starts_with(START))
                .unwrap_or(rest.len()),
        };
        parts.push(&rest[..length]);
        rest = rest[length..].trim_ascii_start();
    }
    parts
}

/// `is_complete`: its line has an end.
fn parse(bytes: &[u8], is_complete: bool) -> Result<Entry, SkipReason> {
    if serde_json::from_slice::<Head>(bytes).is_ok_and(|head| head.format > FORMAT) {
        return Err(SkipReason::NewerFormat);
    }
    let mut round: Entry = match serde_json::from_slice(bytes) {
        Ok(round) => round,
        Err(error) if !is_complete && !error.is_data() => return Err(SkipReason::Incomplete),
        Err(error) => {
            return Err(SkipReason::Invalid {
                cause: describe_error(bytes, &error),
            });
        }
    };
    if round.outcome == Outcome::Failed && round.reasons.is_empty() {
        round.reasons.push(Reason {
            check: "unknown".into(),
            saw: "the ledger has no reason".into(),
        });
    }
    Ok(round)
}

#[derive(Deserialize)]
struct Head {
    format: u32,
}

fn table(rounds: &[Entry]) -> String {
    let mut cells: BTreeMap<_, (Tally, Vec<&Entry>)> = BTreeMap::new();
    for round in rounds {
        let (tally, all) = cells.entry(round.row()).or_default();
        tally.add(round.outcome, round.ms.joins.map(Duration::from_millis));
        all.push(round);
    }
    let mut text =
        "| case | Kubernetes | etcd | conclusive rounds | failures | failure rate, 95 % bound | joins p50 | joins p95 | inconclusive |\n\
                    |---|---|---|---|---|---|---|---|---|\n"
            .to_owned();
    let or = |value: Option<String>| value.unwrap_or_else(|| "–".into());
    for (row, (tally, _)) in &cells {
        let cell = row.each_ref().map(|text| markdown(text)).join(" | ");
        let rate = or(tally.failure_rate().map(|most| format!("≤ {most}")));
        let (half, most) = (or(tally.joins(0.5)), or(tally.joins(0.95)));
        let Tally {
            failed,
            inconclusive,
            ..
        } = tally;
        let _ = writeln!(
            text,
            "| {cell} | {} | {failed} | {rate} | {half} | {most} | {inconclusive} |",
            tally.conclusive()
        );
    }
    for (outcome, title) in [
        (Outcome::Failed, "Failures"),
        (
            Outcome::Passed,
            "Known bugs that appeared, which do not count as failures",
        ),
        (Outcome::Inconclusive, "Inconclusive rounds"),
    ] {
        let mut lines = String::new();
        for ([name, kubernetes, etcd], (_, all)) in &cells {
            let mut alike: BTreeMap<Vec<&str>, Vec<_>> = BTreeMap::new();
            for (round, reasons) in all
                .iter()
                .filter_map(|round| Some((round, round.reasons_for(outcome)?)))
            {
                alike
                    .entry(reasons.iter().map(|reason| reason.check.as_str()).collect())
                    .or_default()
                    .push((round, reasons));
            }
            for alike in alike.values() {
                let (count, (first, reasons)) = (alike.len(), alike[0]);
                let reasons = reasons
                    .iter()
                    .map(|reason| format!("{}: {}", reason.check, reason.saw))
                    .collect::<Vec<_>>()
                    .join("; ");
                let rounds = if count == 1 {
                    "1 round".to_owned()
                } else {
                    format!("{count} rounds, for example")
                };
                let what = markdown(&format!(
                    "{name}, Kubernetes {kubernetes}, etcd {etcd}, {rounds}: {reasons}"
                ));
                let _ = writeln!(
                    lines,
                    "- {what} (run {} round {}, seed {})",
                    markdown(&first.run),
                    first.round,
                    first.seed
                );
            }
        }
        if !lines.is_empty() {
            let _ = write!(text, "\n{title}:\n\n{lines}");
        }
    }
    text
}

#[cfg(test)]
mod tests;

//! `joinder report --issue`: a failed case as text for a GitHub issue, with the headings of Kubernetes' form. It can be understood without
//! joinder.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Write as _;
use std::path::Path;
use std::time::Duration;

use super::account::{account_of, describe_briefly, list_failures};
use super::optional_text::prefix_unless_empty;
use super::repro::{REPRO_FILE, render_repro};
use joinder_model::event::{Event, EventRecord, Evidence, FAST_MODE_SUMMARY, MemberMilestone};
use joinder_model::record::{EndEvent, RecordError, events_file, read_events};
use joinder_model::state::{Case, CaseStatus, ChangeKind, CommandEnd, RunState};
use joinder_model::text::Account;
use joinder_model::text::markdown::{code_block, code_cell, escape_markdown, folded};
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::repeated_lines::FoldedLog;
use joinder_system::shell;

const MAX_KUBEADM_LINES: usize = 20;

/// Of these last lines, those that repeat each other are folded into one.
const MAX_UNFOLDED_LINES: usize = 400;
/// Later rows of the table of what happened are left out.
const MAX_HISTORY_ROWS: usize = 100;

/// The text of an issue about a failed case.
#[derive(Debug)]
pub struct Issue {
    pub markdown: String,
    /// Problems with the run's record.
    pub warnings: Vec<String>,
}

/// Describes the first failed case of the run in `dir` for a GitHub issue.
///
/// # Errors
/// If the events cannot be used, or contain no failure.
pub fn render_issue(dir: &Path) -> Result<Issue, RecordError> {
    let mut search = FailureSearch::default();
    let read_warnings = read_events(dir, |entry| search.apply(entry))?;
    // `finished` is set by the run's last event. If that is missing, there is a warning too.
    let warnings = read_warnings.messages(EndEvent::present_if_some(search.run.finished));

    if let Some(failure) = search.first_failure() {
        return Ok(Issue {
            markdown: failure.to_markdown(),
            warnings,
        });
    }

    let path = events_file(dir);
    if warnings.is_empty() {
        Err(RecordError::NothingFailed { path })
    } else {
        Err(RecordError::IncompleteWithoutFailure { path, warnings })
    }
}

/// What is known of a failure from other runs.
pub struct Confirmation {
    /// The command that repeats it.
    pub command: String,
    /// All of these runs have failed.
    pub run_count: usize,
}

/// Describes the first failed case of the run in `dir` for a GitHub issue, together with the `confirmation` that other
/// runs have failed in the same way. `None` if the run's record is unreadable or shows no failure.
pub fn render_confirmed_issue(dir: &Path, confirmation: &Confirmation) -> Option<String> {
    let mut search = FailureSearch::default();
    read_events(dir, |entry| search.apply(entry)).ok()?;

    let failure = Failure {
        confirmation: Some(confirmation),
        ..search.first_failure()?
    };
    Some(failure.to_markdown())
}

/// The account of the first failed case of the run in `dir`. `None` if its record is unreadable or shows no failure.
pub fn read_account(dir: &Path) -> Option<Account> {
    let mut search = FailureSearch::default();
    read_events(dir, |entry| search.apply(entry)).ok()?;
    account_of(search.first_failure()?.case)
}

struct FailedCase {
    case: Case,
    extras: CaseExtras,
}

/// Replays a run, and remembers its first failed case.
#[derive(Default)]
struct FailureSearch {
    run: RunState,
    highest_seq: u64,
    current_extras: CaseExtras,
    first_failed: Option<FailedCase>,
}

impl FailureSearch {
    /// Takes the next event of the record. If it ends the first failed case, that case is kept with
    /// its extras.
    fn apply(&mut self, entry: &EventRecord) {
        // Skip events that the record repeats, or their case would be counted twice.
        if entry.seq <= self.highest_seq {
            return;
        }
        self.highest_seq = entry.seq;
        self.run.apply(entry);

        self.current_extras.apply(entry);

        if self.first_failed.is_none()
            && let Some(case) = self.run.just_ended()
            && case.status() == CaseStatus::Failed
        {
            self.first_failed = Some(FailedCase {
                case: case.clone(),
                extras: std::mem::take(&mut self.current_extras),
            });
        }
    }

    /// The first case that ended as failed. If there is no such case, returns the case that had
    /// already failed when the run was killed.
    fn first_failure(&self) -> Option<Failure<'_>> {
        let (case, extras) = match &self.first_failed {
            Some(FailedCase { case, extras }) => (case, extras),
            None => (unfinished_failed_case(&self.run)?, &self.current_extras),
        };
        Some(Failure {
            run: &self.run,
            case,
            extras,
            confirmation: None,
        })
    }
}

/// The case that had failed but not ended when the run was killed.
fn unfinished_failed_case(run: &RunState) -> Option<&Case> {
    run.current_case
        .as_ref()
        .filter(|case| case.status() == CaseStatus::Failed)
}

/// What an issue needs of a case, and its state does not keep.
#[derive(Default)]
struct CaseExtras {
    kubeadm_lines_by_node: BTreeMap<String, VecDeque<String>>,
    /// The versions of Kubernetes that the nodes had at the ends of steps, without repetitions.
    kubernetes_versions: Vec<String>,
}

impl CaseExtras {
    fn apply(&mut self, entry: &EventRecord) {
        match &entry.event {
            Event::CaseStarted { .. } => *self = Self::default(),
            Event::KubeadmLine { node, line, .. } => self.add_kubeadm_line(node, line),
            Event::Evidence {
                evidence: Evidence::StepEnded { kubernetes, .. },
                ..
            } => {
                self.kubernetes_versions.extend(kubernetes.clone());
                self.kubernetes_versions.dedup();
            }
            _ => {}
        }
    }

    /// Remembers a line of kubeadm's output on a node. Only the last lines are kept, without Go's
    /// stack traces.
    fn add_kubeadm_line(&mut self, node: &str, line: &str) {
        let lines = self
            .kubeadm_lines_by_node
            .entry(node.to_owned())
            .or_default();

        // At a high verbosity, kubeadm ends with a stack trace, in which each frame has two lines:
        // the function, then its indented file. On seeing the second one, drop both.
        let is_file_in_stack_trace = line.starts_with(char::is_whitespace) && line.contains(".go:");
        if is_file_in_stack_trace {
            lines.pop_back();
            return;
        }

        lines.push_back(line.to_owned());
        if lines.len() > MAX_UNFOLDED_LINES {
            lines.pop_front();
        }
    }
}

struct HistoryRow<'a> {
    time: Stamp,
    node: &'a str,
    markdown: String,
}

/// The starts and ends of kubeadm, the changes of etcd's members, and the faults, the earliest first.
/// `hide` takes the user's private values out of a text, which it cannot recognise once that is escaped.
fn list_history_rows(case: &Case, hide: impl Fn(&str) -> String) -> Vec<HistoryRow<'_>> {
    let mut rows = Vec::new();
    for command in &case.history.commands {
        let node = &command.node;
        let markdown = code_cell(&hide(&shell::command_line(&command.argv)));
        rows.push(HistoryRow {
            time: command.began,
            node,
            markdown,
        });
        if let Some(end) = &command.end {
            let markdown = describe_kubeadm_end(end, end.time.since(command.began));
            rows.push(HistoryRow {
                time: end.time,
                node,
                markdown,
            });
        }
    }

    for change in &case.history.changes {
        let text = match &change.kind {
            ChangeKind::FaultInjected { description, .. } => Some(format!("fault: {description}")),
            ChangeKind::Member { id, milestone } => describe_membership_change(*milestone)
                .map(|change| format!("etcd: member {id} {change}")),
            _ => None,
        };
        rows.extend(text.map(|text| HistoryRow {
            time: change.time,
            node: change.node.as_deref().unwrap_or_default(),
            markdown: escape_markdown(&case.strip_cluster_name(&hide(&text))),
        }));
    }

    rows.sort_by_key(|row| row.time);
    rows.truncate(MAX_HISTORY_ROWS);
    rows
}

/// Says in Markdown how a kubeadm command ended.
fn describe_kubeadm_end(end: &CommandEnd, duration: Duration) -> String {
    let duration = human_duration(duration);
    match end.exit_code {
        Some(0) => format!("kubeadm has finished after {duration}"),
        Some(code) => format!("**kubeadm fails** after {duration} with exit code {code}"),
        None => format!(
            "**kubeadm has not finished** after {duration}: it is stopped, or its node is lost"
        ),
    }
}

/// Words for a change of an etcd member, for the table of events in an issue. `None` for the steps
/// of a learner's catching up, which are too detailed for it.
fn describe_membership_change(milestone: MemberMilestone) -> Option<&'static str> {
    match milestone {
        MemberMilestone::Announced => Some("is added as a learner"),
        MemberMilestone::Founded => Some("is a voter"),
        MemberMilestone::Started => Some("has started"),
        MemberMilestone::Promoted => Some("becomes a voter"),
        MemberMilestone::Removed => Some("is removed"),
        MemberMilestone::ConnectedToVoters
        | MemberMilestone::CaughtUp
        | MemberMilestone::ConnectionsOldEnough => None,
    }
}

/// What an issue reports.
struct Failure<'a> {
    run: &'a RunState,
    case: &'a Case,
    extras: &'a CaseExtras,
    confirmation: Option<&'a Confirmation>,
}

impl Failure<'_> {
    fn to_markdown(&self) -> String {
        let mut text = String::new();
        self.write_what_happened(&mut text);
        self.write_what_was_expected(&mut text);
        self.write_reproduction(&mut text);
        self.write_failure_rate(&mut text);
        self.write_kubeadm_lines(&mut text);
        let _ = writeln!(
            text,
            "#### Kubernetes version\n\n{}",
            escape_markdown(&self.describe_versions())
        );
        text
    }

    fn hide_private_values(&self, text: &str) -> String {
        match &self.case.recorded_plan {
            Some(plan) => plan.private.hide_in(text),
            None => text.to_owned(),
        }
    }

    fn write_what_happened(&self, text: &mut String) {
        text.push_str("#### What happened?\n\n");

        if let Some(mut account) = account_of(self.case) {
            // Those rows are for the one who has the run's directory.
            account.next.clear();
            account.location = None;
            // The layout wraps and cuts long values, which then would not be found.
            for text in account.texts_mut() {
                *text = self.hide_private_values(text);
            }
            text.push_str(&code_block(&account.to_text()));
        }
    }

    /// Writes the section that lists what was expected instead of each failure.
    fn write_what_was_expected(&self, text: &mut String) {
        text.push_str("\n#### What did you expect to happen?\n\n");

        let mut requirements = Vec::new();
        for failure in list_failures(self.case) {
            let requirement = match failure.check {
                Some(_) => describe_briefly(self.case, failure).check,
                None => "every command succeeds".to_owned(),
            };
            if !requirements.contains(&requirement) {
                let _ = writeln!(
                    text,
                    "- {}",
                    escape_markdown(&self.hide_private_values(&requirement))
                );
                requirements.push(requirement);
            }
        }
    }

    /// Writes the section with a table of what kubeadm, etcd and faults did in which order, and the
    /// workflow or the command that runs the case again.
    fn write_reproduction(&self, text: &mut String) {
        text.push_str(
            "\n#### How can we reproduce it (as minimally and precisely as possible)?\n\n",
        );

        text.push_str("| time | node | |\n|---|---|---|\n");
        for row in list_history_rows(self.case, |text| self.hide_private_values(text)) {
            let _ = writeln!(
                text,
                "| {} | {} | {} |",
                human_duration(row.time.since(self.case.time_origin)),
                self.quote(row.node),
                row.markdown
            );
        }

        let joinder = link_to_joinder();
        let repro = render_repro(self.case);
        if let Some(command) = self.repeat_command()
            && (repro.is_none() || self.confirmation.is_some())
        {
            let _ = write!(text, "\n{joinder} repeats it:\n\n{}", code_block(command));
        }
        if let Some(repro) = repro {
            let _ = writeln!(text, "\nThis workflow reproduces it with {joinder}:");
            text.push_str(&folded(REPRO_FILE, &code_block(&repro)));
        }
    }

    /// Writes the section that says how often the case has failed, and how often it was executed.
    fn write_failure_rate(&self, text: &mut String) {
        let failed = match self.confirmation {
            // The case was run again separately to confirm the failure, and has failed each time.
            Some(confirmation) => confirmation.run_count,
            // Each round of this run has executed the case once.
            None => self.count_rounds(CaseStatus::Failed),
        };
        let total = failed + self.count_rounds(CaseStatus::Passed);

        let _ = writeln!(
            text,
            "\n#### Anything else we need to know?\n\nIt failed in {failed} of {total} runs."
        );
    }

    /// How many rounds of the failed case have this status in the run.
    fn count_rounds(&self, status: CaseStatus) -> usize {
        self.run
            .finished_cases
            .iter()
            .chain(unfinished_failed_case(self.run))
            .filter(|case| case.name_without_round() == self.case.name_without_round())
            .filter(|round| round.status() == status)
            .count()
    }

    fn repeat_command(&self) -> Option<&str> {
        match self.confirmation {
            Some(confirmation) => Some(&confirmation.command),
            None => self.case.repeat_command(),
        }
    }

    /// Writes the end of kubeadm's output from the first node on which it failed, if there is one.
    fn write_kubeadm_lines(&self, text: &mut String) {
        let commands = self.case.history.commands.iter();
        let failures = commands.filter_map(|command| Some((command.failure()?.seq, &command.node)));
        let Some((_, node)) = failures.min() else {
            return;
        };
        let Some(lines) = self.extras.kubeadm_lines_by_node.get(node) else {
            return;
        };

        let mut last_lines = FoldedLog::default();
        for line in lines {
            last_lines.push(line, MAX_KUBEADM_LINES);
        }

        let output = self.hide_private_values(&last_lines.to_texts().join("\n"));
        let _ = writeln!(
            text,
            "\nThe last lines of kubeadm on {}:\n\n{}",
            self.quote(node),
            code_block(&output)
        );
    }

    /// Names the versions that the case ran with, what was replaced by the user's own builds, and
    /// the container engine.
    fn describe_versions(&self) -> String {
        let Case {
            kubernetes,
            etcd,
            customizations,
            ..
        } = self.case;
        if kubernetes.is_empty() && etcd.is_empty() {
            return "Not recorded: the workflow only runs commands.".to_owned();
        }

        let mut versions = join_versions(kubernetes, etcd);
        for later in self
            .extras
            .kubernetes_versions
            .iter()
            .skip_while(|version| *version == kubernetes)
        {
            let _ = write!(versions, "; then {}", escape_markdown(later));
        }
        let custom = prefix_unless_empty(", with a custom ", &customizations.join(" and "));
        let engine = match &self.run.info {
            Some(info) => info.engine.as_str(),
            None => "",
        };
        let fast = if self.case.is_fast {
            format!(" The cluster was set up in joinder's fast mode: {FAST_MODE_SUMMARY}.")
        } else {
            String::new()
        };
        format!("{versions}{custom}. Each node is a container in {engine}.{fast}")
    }

    /// Escapes text for Markdown, and removes the cluster's name from the names of nodes in it.
    fn quote(&self, text: &str) -> String {
        escape_markdown(&self.case.strip_cluster_name(text))
    }
}

/// Such as `v1.36.3, etcd 3.6.16`. A version that is empty is left out.
fn join_versions(kubernetes: &str, etcd: &str) -> String {
    if kubernetes.is_empty() {
        format!("etcd {etcd}")
    } else if etcd.is_empty() {
        kubernetes.to_owned()
    } else {
        format!("{kubernetes}, etcd {etcd}")
    }
}

/// joinder's name in Markdown. It is not a link while the repository in `Cargo.toml` is a placeholder.
fn link_to_joinder() -> String {
    let repository = env!("CARGO_PKG_REPOSITORY");
    if repository.contains("/OWNER/") {
        "joinder".to_owned()
    } else {
        format!("[joinder]({repository})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::event::{FaultStatus, OldFaultIntent, Outcome};
    use joinder_model::record::fixture::{compressed_run_folder, record_text, run_folder};
    use joinder_model::state::fixture::RunFixture;

    fn issue_of(events: &[EventRecord]) -> Result<Issue, RecordError> {
        let dir = run_folder(&record_text(events));
        render_issue(dir.path())
    }

    #[test]
    fn a_failed_run_becomes_an_issue() {
        let Issue { markdown, warnings } = issue_of(&RunFixture::failing().entries).expect("made");
        insta::assert_snapshot!("issue", markdown);
        assert_eq!(warnings, [""; 0]);
    }

    #[test]
    fn an_issue_names_the_version_that_an_upgrade_goes_to() {
        let mut run = RunFixture::after_init(0);
        let now = run.now();
        run.publish(Event::Evidence {
            task_index: 1,
            evidence: Evidence::StepEnded {
                outcome: Outcome::Passed,
                failed_joins: None,
                failures: Vec::new(),
                kubernetes: Some("v1.37.3".to_owned()),
                etcd: None,
                began: now,
                ended: now,
            },
        });
        run.finish_case(1, Some("upgrade"));

        let markdown = issue_of(&run.finish(100).entries).expect("made").markdown;

        assert!(markdown.contains("; then v1.37.3. Each node"), "{markdown}");
    }

    #[test]
    fn a_private_value_is_hidden_even_if_markdown_would_escape_it() {
        const VALUE: &str = "my_private_name";
        let mut run = RunFixture::after_init(0);
        let began = run.now();
        run.publish(Event::FaultChanged {
            task_index: 1,
            id: "fault".to_owned(),
            node: String::new(),
            description: format!("write {VALUE}"),
            status: FaultStatus::Triggered {
                trigger: String::new(),
                began,
                old_intent: OldFaultIntent::default(),
                in_management_cluster: false,
                is_momentary: false,
            },
        });
        run.finish_case(1, Some("join"));
        let mut events = run.finish(100).entries;
        for entry in &mut events {
            if let Event::CaseStarted { plan, .. } = &mut entry.event {
                let template = ("/summary".to_owned(), "{{ .env.NAME }}".to_owned());
                plan.private.templates.extend([template]);
                plan.private.env.insert("NAME".to_owned(), VALUE.to_owned());
            }
        }

        let markdown = issue_of(&events).expect("made").markdown;

        assert!(
            markdown.contains("fault: write") && !markdown.contains("private"),
            "{markdown}"
        );
    }

    #[test]
    fn nothing_is_reported_of_a_run_without_a_failure() {
        let error = issue_of(&RunFixture::passing().entries)
            .expect_err("nothing failed")
            .to_string();
        assert!(
            error.ends_with("contains no failed case, so there is nothing to report"),
            "{error}"
        );
    }

    #[test]
    fn missing_events_are_reported() {
        let events = RunFixture::failing().entries;
        let error = issue_of(&events[events.len() / 2..])
            .expect_err("its start is missing")
            .to_string();
        assert!(error.contains("is incomplete"), "{error}");
        let Issue { markdown, warnings } =
            issue_of(&[&events[..], &events[..]].concat()).expect("made");
        assert!(
            warnings[0].contains("repeated or out of order") && markdown.contains("in 1 of 1 runs"),
            "{warnings:?}\n{markdown}"
        );
    }

    #[test]
    fn a_run_that_was_killed_after_its_failure_becomes_an_issue() {
        let events = RunFixture::failing().entries;
        let end = events
            .iter()
            .position(|entry| {
                matches!(
                    entry.event,
                    Event::CaseFinished { .. } | Event::RunFinished { .. }
                )
            })
            .expect("an end");
        let Issue { markdown, warnings } = issue_of(&events[..end]).expect("made");
        assert!(
            warnings[0].contains("it was killed") && markdown.contains("in 1 of 1 runs"),
            "{warnings:?}\n{markdown}"
        );
    }

    #[test]
    fn a_kubeadm_that_printed_no_error_has_not_always_succeeded() {
        for (code, expected) in [
            (None, "**kubeadm has not finished**"),
            (Some(2), "with exit code 2"),
        ] {
            let mut events = RunFixture::failing().entries;
            for entry in &mut events {
                if let Event::KubeadmFinished {
                    exit_code: recorded_code @ Some(1),
                    error,
                    ..
                } = &mut entry.event
                {
                    *recorded_code = code;
                    *error = None;
                }
            }
            let text = issue_of(&events).expect("made").markdown;
            assert!(
                text.contains(expected) && text.contains("The last lines of kubeadm"),
                "{text}"
            );
        }
    }

    #[test]
    fn versions_and_arguments_of_a_record_stay_text() {
        let mut events = RunFixture::failing().entries;
        for entry in &mut events {
            match &mut entry.event {
                Event::CaseStarted {
                    kubernetes, etcd, ..
                } => {
                    *kubernetes = "<b>1".into();
                    *etcd = "\x1b[2J".into();
                }
                Event::KubeadmStarted { argv, .. } => argv.push("a|`b".into()),
                _ => {}
            }
        }

        let text = issue_of(&events).expect("made").markdown;

        assert!(!text.contains("<b>") && !text.contains('\x1b'), "{text}");
        assert!(
            text.contains(r"| ``kubeadm init --config /kind/kubeadm.conf 'a\|`b'`` |"),
            "{text}"
        );
    }

    #[test]
    fn an_error_names_the_file_that_was_read() {
        let dir = compressed_run_folder(&record_text(&RunFixture::passing().entries));

        let error = render_issue(dir.path()).expect_err("nothing failed");

        assert!(error.to_string().contains("events.jsonl.gz"), "{error}");
    }
}

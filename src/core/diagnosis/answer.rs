//! Words a diagnosis.

use super::knowledge::manual::{explain_command, list_prerequisites};
use super::reasoning::diagnosis::{
    Basis, Diagnosis, DiagnosisResult, ProvenCause, Undecided, UnfinishedCommand,
};
use super::row::Row;
use joinder_model::event::CheckId;

/// An answer from text with one cause gives up evidence to fit into this many rows.
const MAX_HEIGHT: usize = 15;
/// Further candidates are only counted.
const MAX_LISTED_CANDIDATES: usize = 5;
const ONLY_BUGS_ARE_KNOWN: &str =
    "known bugs have this message, but the input does not show that it is one of them";

impl Diagnosis {
    pub fn rows(&self) -> Vec<Row> {
        let mut rows = self.rows_with(MAX_LISTED_CANDIDATES);
        if matches!(self.basis, Basis::Text) && self.causes().len() == 1 {
            shorten_evidence(&mut rows);
        }
        rows
    }

    /// With all candidates and all evidence.
    pub fn verbose_rows(&self) -> Vec<Row> {
        self.rows_with(usize::MAX)
    }

    fn rows_with(&self, max_candidates: usize) -> Vec<Row> {
        let mut rows = Vec::new();
        if let Basis::ForeignLog(setup) = self.basis {
            rows.push(Row::new(
                "source",
                [format!("{}: kubeadm's procedures do not apply", setup.name)],
            ));
        }
        rows.extend(self.describe_finding(max_candidates));
        rows.push(self.list_known_bugs());
        rows.push(Row::new("warning", self.warning.clone()));
        if self.causes().is_empty() && self.clean_up.iter().any(|step| !step.commands.is_empty()) {
            rows.push(Row::new(
                "first",
                [
                    "find the cause, or keep the facts with --save: a reset deletes logs"
                        .to_owned(),
                ],
            ));
        }
        rows.push(Row::with_steps("clean up", &self.clean_up));
        rows.extend(self.describe_next_step());
        rows.extend(self.list_further_commands());
        rows.retain(|row| !row.lines.is_empty());
        rows
    }

    fn describe_finding(&self, max_candidates: usize) -> Vec<Row> {
        match &self.finding {
            DiagnosisResult::Proven { causes } => causes.iter().flat_map(ProvenCause::rows).collect(),
            DiagnosisResult::Undecided(undecided) => undecided.rows(max_candidates),
            DiagnosisResult::UnknownError { evidence, .. } if evidence.is_empty() => {
                vec![Row::new("unknown", ["a join has not finished, and the node does not show why; add kubeadm's output".to_owned()])]
            }
            DiagnosisResult::UnknownError { evidence, .. } if !self.known_bugs.is_empty() => vec![
                Row::new("undecided", [ONLY_BUGS_ARE_KNOWN.to_owned()]),
                Row::new("evidence", evidence.clone()),
            ],
            DiagnosisResult::UnknownError {
                evidence,
                is_from_kubeadm,
            } => {
                let subject = if *is_from_kubeadm {
                    "kubeadm"
                } else {
                    "a component"
                };
                vec![
                    Row::new(
                        "unknown",
                        [format!(
                            "{subject} has failed with an error that joinder knows no cause for"
                        )],
                    ),
                    Row::new("evidence", evidence.clone()),
                ]
            }
            DiagnosisResult::NoFailure {
                run_failure: Some(name),
                ..
            } => {
                let name = CheckId::parse(name).to_string();
                vec![Row::new(
                    "failed",
                    [format!(
                        "the run has failed at {name:?}, without an error of kubeadm"
                    )],
                )]
            }
            DiagnosisResult::NoFailure { part_of, harmless, unfinished: None, .. }
                if harmless.is_empty() && part_of.is_empty() && !self.known_bugs.is_empty() =>
            {
                vec![Row::new("undecided", [ONLY_BUGS_ARE_KNOWN.to_owned()])]
            }
            DiagnosisResult::NoFailure { part_of, harmless, .. } if !part_of.is_empty() && harmless.is_empty() => vec![
                Row::new("undecided", ["this is only a part of a message; give the whole line, or all of the output".to_owned()]),
                Row::new("part of", part_of.clone()),
            ],
            DiagnosisResult::NoFailure {
                succeeded,
                harmless,
                unfinished,
                ..
            } => vec![
                Row::new(
                    "no cause",
                    [self.describe_no_failure(*succeeded).to_owned()],
                ),
                Row::new("harmless", harmless.clone()),
                Row::new(
                    "note",
                    unfinished.iter().flat_map(UnfinishedCommand::describe),
                ),
            ],
        }
    }

    /// Next to a cause or its candidates, there is only room for the names.
    fn list_known_bugs(&self) -> Row {
        let bugs = self.known_bugs.iter();
        let has_repair = matches!(
            self.finding,
            DiagnosisResult::Proven { .. } | DiagnosisResult::Undecided(_)
        );
        if has_repair && !self.known_bugs.is_empty() {
            let names: Vec<String> = bugs.map(|bug| format!("bugs/{}", bug.name)).collect();
            return Row::new(
                "bugs",
                [format!("also the message of {}", names.join(", "))],
            );
        }
        Row::new(
            "bugs",
            bugs.map(|bug| format!("bugs/{}: {}", bug.name, bug.workaround)),
        )
    }

    fn describe_no_failure(&self, has_kubeadm_succeeded: bool) -> &'static str {
        match self.basis {
            Basis::Run => {
                "no kubeadm command has failed in this run; `joinder report DIR` shows its result"
            }
            Basis::Snapshot => {
                "what joinder could read shows none of the failures that it knows; there may be others"
            }
            _ if has_kubeadm_succeeded => {
                "kubeadm has succeeded. If something else has failed, joinder does not recognize it"
            }
            _ => "joinder recognizes no failure in the input, which does not rule one out",
        }
    }

    fn describe_next_step(&self) -> Option<Row> {
        let (label, introduction) = match (self.basis, &self.finding) {
            (Basis::Text, DiagnosisResult::Proven { .. }) => (
                "next",
                "on the node where kubeadm failed, best with this input as a file:",
            ),
            (Basis::Text, DiagnosisResult::Undecided(_)) => (
                "or",
                "on the node where kubeadm failed, before you reset anything:",
            ),
            (Basis::Text, _) => (
                "next",
                "reset nothing yet. On the node where something has failed:",
            ),
            (
                Basis::ForeignLog(setup),
                DiagnosisResult::UnknownError { .. } | DiagnosisResult::NoFailure { .. },
            ) => {
                return Some(Row::new("next", [setup.advice.clone()]));
            }
            _ => return None,
        };
        Some(Row::ending_with_command(
            label,
            [introduction, "sudo joinder explain --live"].map(str::to_owned),
        ))
    }

    fn list_further_commands(&self) -> Vec<Row> {
        let causes = self.causes().iter();
        let needs_manual = !matches!(self.basis, Basis::Configuration | Basis::ForeignLog(_));
        let manuals = causes
            .clone()
            .filter(|_| needs_manual)
            .map(|cause| (cause, explain_command(cause.id)))
            .filter(|(cause, command)| {
                !(cause.correction.iter()).any(|step| step.commands.contains(command))
            })
            .map(|(_, command)| ("by hand", command));
        let reproductions =
            causes.filter_map(|cause| Some(("reproduce", cause.reproduce.clone()?)));

        manuals
            .chain(reproductions)
            .map(|(label, command)| Row::ending_with_command(label, [command]))
            .collect()
    }
}

fn shorten_evidence(rows: &mut [Row]) {
    while rows.iter().map(Row::height).sum::<usize>() > MAX_HEIGHT
        && let Some(evidence) = rows
            .iter_mut()
            .find(|row| row.label == "evidence" && row.lines.len() > 1)
    {
        evidence.lines.pop();
    }
}

impl UnfinishedCommand {
    fn describe(&self) -> Vec<String> {
        let mut lines = vec![
            "kubeadm's output ends without a result. It prints errors to standard error, which `2>&1` includes".to_owned(),
            "if it hangs, wait some minutes for its error. With `--v=5` it logs what it retries".to_owned(),
        ];
        if self.has_added_member {
            lines.push("the added member stays in etcd. Do not just reset the node: that can cost the quorum".to_owned());
        }
        lines.extend(self.learners.iter().cloned());
        lines
    }
}

impl ProvenCause {
    fn rows(&self) -> Vec<Row> {
        let repair = vec![Row::with_steps("repair", &self.correction)];
        let finding = vec![
            Row::new("cause", [self.cause.clone()]),
            Row::new("evidence", self.evidence.clone()),
        ];
        [finding, list_prerequisites(&repair), repair].concat()
    }
}

impl Undecided {
    fn candidate_lines(&self, max: usize) -> Vec<String> {
        let mut candidates = Vec::new();
        for candidate in self.candidates.iter().take(max) {
            candidates.push(match &candidate.hint {
                Some(hint) => format!("- {} (hint: {hint})", candidate.title),
                None => format!("- {}", candidate.title),
            });
        }

        let unlisted = self.candidates.len() - candidates.len();
        if unlisted > 0 {
            candidates.push(format!("- {unlisted} more, which `-v` lists"));
        }
        candidates
    }

    fn rows(&self, max_candidates: usize) -> Vec<Row> {
        let symptom = vec![Row::new(
            "undecided",
            [format!("{}; the input does not show why", self.symptom)],
        )];
        let check = vec![Row::ending_with_command(
            "next",
            [format!("{}:", self.check), self.command.clone()],
        )];
        let prerequisites = list_prerequisites(&check);
        let background = vec![
            Row::new("evidence", self.evidence.clone()),
            Row::new("may be", self.candidate_lines(max_candidates)),
        ];
        [symptom, check, prerequisites, background].concat()
    }
}

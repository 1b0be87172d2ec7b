//! The answer to why kubeadm has failed, and the rows in which all formats show it.

use std::fmt::Write as _;

use serde::Serialize;

/// The longest label, `reproduce`, and a space.
const LABEL_WIDTH: usize = 10;

/// Further candidates are only counted.
const MAX_LISTED_CANDIDATES: usize = 12;

/// kubeadm installs no etcdctl, and etcd refuses one without certificates. docs/guides/recovery.md has the same lines.
const ETCDCTL_DEFINITION: [&str; 2] = [
    "export KUBECONFIG=/etc/kubernetes/admin.conf pki=/etc/kubernetes/pki/etcd",
    r#"etcdctl() { crictl exec "$(crictl ps --name '^etcd$' -q)" etcdctl --cacert $pki/ca.crt --cert $pki/server.crt --key $pki/server.key "$@"; }"#,
];

/// Its serialized form is the output of `joinder explain -o json`.
#[derive(Clone, Debug, Serialize)]
pub struct Diagnosis {
    /// The node on which kubeadm has failed, if that is known.
    pub node: Option<String>,
    #[serde(flatten)]
    pub finding: Finding,
}

#[derive(Clone, Debug, Serialize)]
#[serde(tag = "result", rename_all = "kebab-case")]
pub enum Finding {
    /// The input shows each of these, and at least one. The most frequent is the first.
    Proven { causes: Vec<ProvenCause> },
    /// The input shows how it failed, but not why.
    Undecided(Undecided),
    /// kubeadm or a component has failed with an error that no cause is known for.
    UnknownError {
        evidence: Vec<String>,
        #[serde(skip)]
        is_from_kubeadm: bool,
    },
    /// The input shows no failure.
    NoFailure {
        /// Whether kubeadm says that it has succeeded.
        succeeded: bool,
        /// Messages that only look like errors, each with the reason.
        harmless: Vec<String>,
        #[serde(skip)]
        unfinished: Option<UnfinishedCommand>,
        /// The task or invariant for which a run has failed, although no kubeadm command has.
        #[serde(rename = "failed", skip_serializing_if = "Option::is_none")]
        run_failure: Option<String>,
    },
}

/// A command whose output has neither an error nor its message of success.
#[derive(Clone, Debug)]
pub struct UnfinishedCommand {
    pub(super) has_added_member: bool,
    /// A sentence about each learner in the member list.
    pub(super) learners: Vec<String>,
}

impl UnfinishedCommand {
    fn describe_next_steps(&self) -> Vec<String> {
        let mut steps = vec![
            "kubeadm's output ends without a result. It prints errors to standard error, which `2>&1` includes".to_owned(),
            "if it hangs, wait some minutes for its error, or run `sudo joinder explain --live` on its node. With `--v=5` kubeadm logs what it retries".to_owned(),
        ];
        if self.has_added_member {
            steps.push("it has added an etcd member, so do not just reset the node: see \"Clean up after a failed join\" in docs/errors.md".to_owned());
        }
        steps.extend(self.learners.iter().cloned());
        steps
    }
}

#[derive(Clone, Debug, Serialize)]
pub struct ProvenCause {
    /// The name of its file in `causes/`.
    pub id: &'static str,
    pub(crate) cause: String,
    pub(crate) evidence: Vec<String>,
    /// Steps, in order.
    pub(crate) repair: Vec<String>,
    /// `None` if containers cannot show it.
    pub(crate) reproduce: Option<String>,
}

#[derive(Clone, Debug, Serialize)]
pub struct Undecided {
    pub(crate) symptom: String,
    pub(crate) evidence: Vec<String>,
    /// The most likely first.
    pub(crate) candidates: Vec<Candidate>,
    /// Where to run `command`, and how to read its output.
    pub(crate) check: String,
    /// It changes nothing.
    pub(crate) command: String,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct Candidate {
    pub(crate) id: &'static str,
    pub(crate) title: &'static str,
    /// A message that makes it more likely.
    pub(crate) hint: Option<String>,
}

/// A label, and the lines next to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Row {
    pub(crate) label: &'static str,
    pub lines: Vec<String>,
    /// Whether the last line is only a command. Commands within a sentence are in backticks.
    ends_with_command: bool,
}

impl Row {
    pub(super) fn new(label: &'static str, lines: impl IntoIterator<Item = String>) -> Self {
        Self {
            label,
            lines: lines.into_iter().collect(),
            ends_with_command: false,
        }
    }

    fn ending_with_command(label: &'static str, lines: impl IntoIterator<Item = String>) -> Self {
        Self {
            ends_with_command: true,
            ..Self::new(label, lines)
        }
    }

    /// Pairs the first line with the row's label, and each further line with an empty label.
    pub fn labelled_lines(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let labels = std::iter::once(self.label).chain(std::iter::repeat(""));
        labels.zip(self.lines.iter().map(String::as_str))
    }

    /// Rows as plain text in two columns. Each line ends with a line feed.
    pub fn to_text(rows: &[Self]) -> String {
        let mut text = String::new();
        for (label, line) in rows.iter().flat_map(Self::labelled_lines) {
            let begins_further_cause = label == "cause" && !text.is_empty();
            if begins_further_cause {
                text.push('\n');
            }
            let _ = writeln!(text, "{label:LABEL_WIDTH$}{line}");
        }
        text
    }
}

impl Diagnosis {
    pub fn causes(&self) -> &[ProvenCause] {
        match &self.finding {
            Finding::Proven { causes } => causes,
            _ => &[],
        }
    }

    pub fn rows(&self) -> Vec<Row> {
        let mut rows = match &self.finding {
            Finding::Proven { causes } => causes.iter().flat_map(ProvenCause::rows).collect(),
            Finding::Undecided(undecided) => undecided.rows(),
            Finding::UnknownError {
                evidence,
                is_from_kubeadm,
            } => vec![
                Row::new("unknown", [describe_unknown_error(*is_from_kubeadm)]),
                Row::new("evidence", evidence.clone()),
            ],
            Finding::NoFailure {
                run_failure: Some(name),
                ..
            } => {
                let text = format!(
                    "the run has failed at {name:?}, without an error of kubeadm; `joinder report` shows why"
                );
                vec![Row::new("no cause", [text])]
            }
            Finding::NoFailure {
                succeeded,
                harmless,
                ..
            } => vec![
                Row::new("no cause", [describe_no_failure(*succeeded).to_owned()]),
                Row::new("harmless", harmless.clone()),
            ],
        };

        rows.retain(|row| !row.lines.is_empty());
        rows
    }

    /// What a reader needs besides [`Self::rows`] to go on in a cluster of their own.
    pub fn help_row(&self) -> Option<Row> {
        match &self.finding {
            Finding::Proven { causes } if causes.iter().any(ProvenCause::uses_etcdctl) => {
                let introduction =
                    "with stacked etcd, define it first, as root on the node where you run it:";
                let lines = std::iter::once(introduction).chain(ETCDCTL_DEFINITION);
                Some(Row::new("etcdctl", lines.map(str::to_owned)))
            }
            Finding::UnknownError { .. } => {
                let step = "reset nothing yet. If the input lacks them, add kubeadm's whole output, and the node's logs with `sudo joinder explain --live FILE`";
                Some(Row::new("next", [step.to_owned()]))
            }
            Finding::NoFailure {
                unfinished: Some(command),
                ..
            } => Some(Row::new("next", command.describe_next_steps())),
            _ => None,
        }
    }
}

fn describe_unknown_error(is_from_kubeadm: bool) -> String {
    let subject = if is_from_kubeadm {
        "kubeadm"
    } else {
        "a component"
    };
    format!("{subject} has failed with an error that joinder knows no cause for")
}

fn describe_no_failure(succeeded: bool) -> &'static str {
    if succeeded {
        "kubeadm has succeeded, and nothing else in the input shows a failure"
    } else {
        "the input has no error of kubeadm, and nothing that is known to break a join"
    }
}

impl ProvenCause {
    fn uses_etcdctl(&self) -> bool {
        self.repair.iter().any(|step| step.contains("`etcdctl "))
    }

    fn rows(&self) -> [Row; 4] {
        let steps = self.repair.iter().zip(1..);

        [
            Row::new("cause", [self.cause.clone()]),
            Row::new("evidence", self.evidence.clone()),
            Row::new(
                "repair",
                steps.map(|(step, number)| format!("{number}. {step}")),
            ),
            Row::ending_with_command("reproduce", self.reproduce.clone()),
        ]
    }
}

impl Undecided {
    fn candidate_lines(&self) -> Vec<String> {
        let mut candidates = Vec::new();
        for candidate in self.candidates.iter().take(MAX_LISTED_CANDIDATES) {
            candidates.push(match &candidate.hint {
                Some(hint) => format!("- {} (hint: {hint})", candidate.title),
                None => format!("- {}", candidate.title),
            });
        }

        let unlisted = self.candidates.len() - candidates.len();
        if unlisted > 0 {
            candidates.push(format!(
                "- {unlisted} more, which `joinder explain -o json` lists"
            ));
        }
        candidates
    }

    fn rows(&self) -> Vec<Row> {
        vec![
            Row::new(
                "undecided",
                [format!("{}; the input does not show why", self.symptom)],
            ),
            Row::new("evidence", self.evidence.clone()),
            Row::new("may be", self.candidate_lines()),
            Row::ending_with_command("next", [format!("{}:", self.check), self.command.clone()]),
        ]
    }
}

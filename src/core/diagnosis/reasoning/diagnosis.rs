//! Why kubeadm has failed. `answer.rs` words it.

use serde::{Serialize, Serializer};

use crate::knowledge::catalog::ForeignSetup;
use crate::repairs::instruction::{Instruction, to_numbered_lines};

/// Its serialized form is the output of `joinder explain -o json`.
#[derive(Clone, Debug, Serialize)]
pub struct Diagnosis {
    /// The node on which kubeadm has failed, if that is known.
    pub node: Option<String>,
    #[serde(flatten)]
    pub finding: DiagnosisResult,
    /// What the failed join has left in etcd.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// The known bugs that have a message of the input.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) known_bugs: Vec<PossibleBug>,
    #[serde(skip)]
    pub(crate) basis: Basis,
    /// Only from the snapshot of a node.
    #[serde(
        serialize_with = "serialize_sentences",
        skip_serializing_if = "Vec::is_empty"
    )]
    pub(crate) clean_up: Vec<Instruction>,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct PossibleBug {
    /// The name of its workflow in `workflows/bugs`.
    pub(crate) name: &'static str,
    pub(crate) workaround: &'static str,
}

/// What a diagnosis is made from.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Basis {
    Text,
    Configuration,
    ForeignLog(&'static ForeignSetup),
    Snapshot,
    Run,
}

fn serialize_sentences<S: Serializer>(
    steps: &[Instruction],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(steps.iter().map(Instruction::to_sentence))
}

#[derive(Clone, Debug, Serialize)]
#[serde(tag = "result", rename_all = "kebab-case")]
pub enum DiagnosisResult {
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
        /// The known messages that contain the input, each with its meaning.
        #[serde(skip_serializing_if = "Vec::is_empty")]
        part_of: Vec<String>,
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
    pub(crate) has_added_member: bool,
    /// A sentence about each learner in the member list.
    pub(crate) learners: Vec<String>,
}

#[derive(Clone, Debug, Serialize)]
pub struct ProvenCause {
    /// The name of its file in `causes/`.
    pub id: &'static str,
    pub cause: String,
    pub evidence: Vec<String>,
    /// The part of the repair that is printed with the cause.
    #[serde(skip)]
    pub(crate) correction: Vec<Instruction>,
    /// All steps, in order.
    #[serde(serialize_with = "serialize_sentences")]
    pub(crate) repair: Vec<Instruction>,
    /// `None` if containers cannot show it.
    pub(crate) reproduce: Option<String>,
}

#[derive(Clone, Debug, Serialize)]
pub struct Undecided {
    pub symptom: String,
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

impl ProvenCause {
    /// The numbered steps of the repair, without a clean-up. Commands are indented.
    pub fn correction_lines(&self) -> Vec<String> {
        to_numbered_lines(&self.correction)
    }
}

impl Diagnosis {
    /// For a run in which no kubeadm command has failed. `run_failure` is the task or invariant that has.
    pub fn of_run_without_error(succeeded: bool, run_failure: Option<String>) -> Self {
        Self {
            node: None,
            finding: DiagnosisResult::NoFailure {
                succeeded,
                harmless: Vec::new(),
                part_of: Vec::new(),
                unfinished: None,
                run_failure,
            },
            warning: None,
            known_bugs: Vec::new(),
            basis: Basis::Run,
            clean_up: Vec::new(),
        }
    }

    /// What was seen of a failure whose cause is not proven.
    pub fn open_evidence(&self) -> &[String] {
        match &self.finding {
            DiagnosisResult::Undecided(Undecided { evidence, .. })
            | DiagnosisResult::UnknownError { evidence, .. } => evidence,
            DiagnosisResult::Proven { .. } | DiagnosisResult::NoFailure { .. } => &[],
        }
    }

    pub fn causes(&self) -> &[ProvenCause] {
        match &self.finding {
            DiagnosisResult::Proven { causes } => causes,
            _ => &[],
        }
    }
}

//! From clues to a diagnosis: which causes the input proves, or else which ones it leaves open.

use super::catalog::{CATALOG, Cause, Reproduction, Sign, Symptom};
use super::clues::{Clues, Message};
use super::diagnosis::{Candidate, Diagnosis, Finding, ProvenCause, Undecided};
use super::fact::FactKind;
use super::pattern::{NO_PATTERNS, Patterns};
use super::repair::{FailedJoin, repair_steps};
use super::template::Values;
use crate::event::failure::Program;

/// A symptom that the input shows.
struct SeenSymptom<'a> {
    symptom: &'static Symptom,
    message: Message<'a>,
    is_from_kubeadm: bool,
}

/// A sign that the input meets.
struct Proof {
    cause: &'static Cause,
    sign: &'static Sign,
    /// Whether it rests on the error with which kubeadm has ended.
    is_from_error: bool,
    evidence: Vec<String>,
    values: Values,
}

impl Proof {
    /// Returns whether the proven cause can be why kubeadm has failed. That is so if the cause is one of
    /// `named_causes`, which kubeadm's error proves, if it explains one of those, or if it can lead to one of the
    /// `symptoms`.
    fn fits_error(&self, named_causes: &[&str], symptoms: &[SeenSymptom<'_>]) -> bool {
        if named_causes.contains(&self.cause.id.as_str()) {
            return true;
        }
        // This proof rests on a failed attempt. kubeadm's error names another cause, so the attempt did not stop it.
        if self.is_from_kubeadm() && !named_causes.is_empty() {
            return false;
        }

        let Cause {
            ends_in, explains, ..
        } = self.cause;
        symptoms
            .iter()
            .any(|seen| ends_in.contains(&seen.symptom.id))
            || explains
                .iter()
                .any(|other| named_causes.contains(&other.as_str()))
    }

    /// Whether it rests on kubeadm's output: on its error, or on a failed attempt.
    fn is_from_kubeadm(&self) -> bool {
        self.is_from_error || !self.sign.kubeadm.written.is_empty()
    }
}

/// Draws the most specific conclusion that the clues allow: the proven causes, or else a symptom with its possible
/// causes, or else kubeadm's error without a cause, or else that nothing has failed.
pub(crate) fn diagnose(clues: &Clues) -> Diagnosis {
    let symptoms = find_symptoms(clues);
    let values = common_values(clues, &symptoms);

    let mut proofs = find_proofs(clues, &symptoms);
    drop_proofs_of_other_failures(&mut proofs, clues, &symptoms);
    drop_consequences(&mut proofs);
    let causes = state_causes(
        &proofs,
        &values,
        find_failed_join(clues, &symptoms, &proofs),
    );

    let finding = if !causes.is_empty() {
        Finding::Proven { causes }
    } else if let Some(seen) = symptoms.first() {
        Finding::Undecided(leave_undecided(seen, clues, &values))
    } else if let Some(error) = &clues.kubeadm_error {
        Finding::UnknownError {
            evidence: with_exits(error.clone(), clues),
        }
    } else {
        Finding::NoFailure {
            succeeded: clues.find(&CATALOG.success).is_some(),
            harmless: explain_harmless_messages(clues),
        }
    };

    Diagnosis {
        node: clues.failed_node.clone(),
        finding,
    }
}

/// Finds the catalog's symptoms in kubeadm's output. Symptoms in the logs of other programs are used only if kubeadm's
/// output shows no symptom, no error and no success.
fn find_symptoms(clues: &Clues) -> Vec<SeenSymptom<'_>> {
    let mut from_kubeadm = Vec::new();
    let mut from_logs = Vec::new();

    for symptom in &CATALOG.symptoms {
        let in_output = clues.find_all(Some(Program::Kubeadm), &symptom.kubeadm, &NO_PATTERNS);

        if let Some(message) = in_output.into_iter().next() {
            from_kubeadm.push(SeenSymptom {
                symptom,
                message,
                is_from_kubeadm: true,
            });
        } else if let Some(message) = clues.find(&symptom.logs) {
            from_logs.push(SeenSymptom {
                symptom,
                message,
                is_from_kubeadm: false,
            });
        }
    }

    // What kubeadm has logged while it retried only counts if its error shows no symptom.
    if from_kubeadm.iter().any(|seen| !seen.message.is_attempt()) {
        from_kubeadm.retain(|seen| !seen.message.is_attempt());
    }

    let has_kubeadm_ended = clues.kubeadm_error.is_some() || clues.find(&CATALOG.success).is_some();
    if from_kubeadm.is_empty() && !has_kubeadm_ended {
        from_logs
    } else {
        from_kubeadm
    }
}

/// The values that any sentence can use: the node, its member, and those in kubeadm's error.
fn common_values(clues: &Clues, symptoms: &[SeenSymptom<'_>]) -> Values {
    let mut values = Values::default();

    if let Some(node) = &clues.failed_node {
        values.add("node", node);
    }
    if let Some(member) = clues.find_fact(FactKind::OwnMember) {
        values.add_all(&member.values);
    }
    for seen in symptoms {
        values.add_all(seen.message.values());
    }

    values
}

fn find_proofs(clues: &Clues, symptoms: &[SeenSymptom<'_>]) -> Vec<Proof> {
    let mut proofs = Vec::new();
    for cause in &CATALOG.causes {
        proofs.extend(
            cause
                .signs
                .iter()
                .filter_map(|sign| prove(cause, sign, clues, symptoms)),
        );
    }
    proofs
}

/// Checks one sign of a cause against the input, and collects the evidence and the values for its sentences. Returns
/// `None` unless all conditions of the sign are met. `last_resort` is left to `drop_consequences`.
fn prove(
    cause: &'static Cause,
    sign: &'static Sign,
    clues: &Clues,
    symptoms: &[SeenSymptom<'_>],
) -> Option<Proof> {
    if clues.find(&sign.unless).is_some() {
        return None;
    }

    let mut evidence = Vec::new();
    let mut values = Values::default();
    let mut is_from_error = sign.symptom.is_some();

    if let Some(kind) = sign.fact {
        let fact = clues.find_fact(kind)?;
        evidence.push(fact.description.clone());
        values.add_all(&fact.values);
    }

    for (program, patterns) in sign.messages() {
        let messages = clues.find_all(program, patterns, &sign.until);
        let message = messages.first()?;
        is_from_error |= program == Some(Program::Kubeadm) && !message.is_attempt();
        evidence.push(message.describe());
        values.add_all(message.values());
    }

    if let Some([first, second]) = &sign.differ
        && values.get(first)? == values.get(second)?
    {
        return None;
    }

    if let Some(id) = &sign.symptom {
        let seen = symptoms.iter().find(|seen| seen.symptom.id == *id)?;
        evidence.push(seen.message.describe());
    }

    Some(Proof {
        cause,
        sign,
        is_from_error,
        evidence,
        values,
    })
}

/// Drops the proofs of problems that exist, but are not why kubeadm has failed.
///
/// A proof is evidence in the user's input for one known cause of a failed join. Logs can also prove unrelated causes,
/// so kubeadm's own output decides which proofs are kept.
fn drop_proofs_of_other_failures(
    proofs: &mut Vec<Proof>,
    clues: &Clues,
    symptoms: &[SeenSymptom<'_>],
) {
    let causes_in_error: Vec<&str> = proofs
        .iter()
        .filter(|proof| proof.is_from_error)
        .map(|proof| proof.cause.id.as_str())
        .collect();
    let is_error_recognized =
        !causes_in_error.is_empty() || symptoms.iter().any(|seen| seen.is_from_kubeadm);
    let has_kubeadm_failed = clues.kubeadm_error.is_some();

    if is_error_recognized {
        // Keep the causes that can lead to this error.
        proofs.retain(|proof| proof.fits_error(&causes_in_error, symptoms));
    } else if has_kubeadm_failed {
        // A cause that always prints an error of its own would have been recognized. Keep those that end in a general
        // symptom, such as a timeout.
        proofs.retain(|proof| !proof.cause.ends_in.is_empty());
    } else if clues.find(&CATALOG.success).is_some() {
        // kubeadm has succeeded, so the logs show no failure. Only the output of another join, which is still retrying, can.
        proofs.retain(Proof::is_from_kubeadm);
    }
}

/// Drops each cause that follows from another proven one, and the signs of last resort if there are others.
fn drop_consequences(proofs: &mut Vec<Proof>) {
    let firm_causes: Vec<&Cause> = proofs
        .iter()
        .filter(|proof| !proof.sign.last_resort)
        .map(|proof| proof.cause)
        .collect();
    if firm_causes.is_empty() {
        return;
    }

    proofs.retain(|Proof { cause, .. }| {
        firm_causes.iter().any(|firm| firm.id == cause.id)
            && !firm_causes
                .iter()
                .any(|firm| firm.explains.contains(&cause.id))
    });
}

/// Returns what is known about the failed join, which decides what the repair must undo.
///
/// Returns `None` if the input does not show that a join has failed, as with logs or a configuration alone. That
/// includes the output of an upgrade, whose node is in use and must not be told to reset itself.
fn find_failed_join(
    clues: &Clues,
    symptoms: &[SeenSymptom<'_>],
    proofs: &[Proof],
) -> Option<FailedJoin> {
    let has_failed = clues.kubeadm_error.is_some()
        || symptoms.iter().any(|seen| seen.is_from_kubeadm)
        || proofs.iter().any(Proof::is_from_kubeadm);

    if !has_failed || clues.find(&CATALOG.upgrade).is_some() {
        return None;
    }
    Some(FailedJoin {
        is_worker: clues.find_fact(FactKind::Worker).is_some(),
        to_undo: symptoms.iter().filter_map(|seen| seen.symptom.then).max(),
    })
}

/// One entry for each cause, in the words of its first sign that is met, and with the evidence of all.
fn state_causes(
    proofs: &[Proof],
    common_values: &Values,
    failed_join: Option<FailedJoin>,
) -> Vec<ProvenCause> {
    let mut causes = Vec::new();

    for proofs in proofs.chunk_by(|a, b| a.cause.id == b.cause.id) {
        let Proof { cause, sign, .. } = proofs[0];

        let mut values = Values::default();
        let mut evidence = Vec::new();
        for proof in proofs {
            values.add_all(&proof.values);
            for line in &proof.evidence {
                if !evidence.contains(line) {
                    evidence.push(line.clone());
                }
            }
        }
        values.add_all(common_values);

        causes.push(ProvenCause {
            id: &cause.id,
            cause: values.fill(sign.says.as_ref().unwrap_or(&cause.title)),
            evidence,
            repair: repair_steps(cause, &values, failed_join),
            reproduce: match &cause.reproduce {
                Reproduction::Run(arguments) => Some(format!("joinder run {arguments}")),
                Reproduction::Impossible(_) => None,
            },
        });
    }

    causes
}

/// Describes a symptom whose cause is not proven: the causes that can lead to it, and the command that decides between
/// them. Causes with a hint in the input come first.
fn leave_undecided(seen: &SeenSymptom<'_>, clues: &Clues, values: &Values) -> Undecided {
    let symptom = seen.symptom;

    let mut candidates: Vec<Candidate> = CATALOG
        .causes
        .iter()
        .filter(|cause| cause.ends_in.contains(&symptom.id))
        .map(|cause| Candidate {
            id: &cause.id,
            title: &cause.title,
            hint: quote(clues, &cause.hints),
        })
        .collect();
    candidates.sort_by_key(|candidate| candidate.hint.is_none());

    Undecided {
        symptom: values.fill(&symptom.says),
        evidence: with_exits(seen.message.describe(), clues),
        candidates,
        check: values.fill(&symptom.check.how),
        command: values.fill(&symptom.check.command),
    }
}

/// Returns the lines of evidence: `error`, then each component that has exited. When no cause is proven, the exits tell
/// the user where to look.
fn with_exits(error: String, clues: &Clues) -> Vec<String> {
    let exits = clues
        .facts
        .iter()
        .filter(|fact| fact.kind == FactKind::ComponentExited);

    let mut evidence = vec![error];
    evidence.extend(exits.map(|fact| fact.description.clone()));
    evidence
}

fn explain_harmless_messages(clues: &Clues) -> Vec<String> {
    CATALOG
        .harmless
        .iter()
        .filter_map(|harmless| {
            Some(format!(
                "\"{}\": {}",
                quote(clues, &harmless.message)?,
                harmless.why
            ))
        })
        .collect()
}

fn quote(clues: &Clues, patterns: &'static Patterns) -> Option<String> {
    clues.find(patterns).map(|message| message.quote())
}

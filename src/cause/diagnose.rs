//! From clues to a diagnosis: which causes the input proves, or else which ones it leaves open.

use std::collections::BTreeSet;

use super::catalog::{CATALOG, Cause, Sign, Symptom};
use super::clues::{Clues, Message};
use super::diagnosis::{Candidate, Diagnosis, Finding, ProvenCause, Undecided};
use super::fact::FactKind;
use super::pattern::Patterns;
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
    /// Returns whether the proven cause can be why kubeadm has failed. `causes_in_error` are the ids of the causes that
    /// kubeadm's final error proves.
    fn fits_error(&self, causes_in_error: &[&str], symptoms: &[SeenSymptom<'_>]) -> bool {
        let cause = self.cause;
        if causes_in_error.contains(&cause.id.as_str()) {
            return true;
        }
        // An attempt that kubeadm has retried is not why it gave up, if its final error shows another cause.
        let is_from_attempt = self.is_from_kubeadm() && !self.is_from_error;
        let error_shows_other_cause = !causes_in_error.is_empty();
        if is_from_attempt && error_shows_other_cause {
            return false;
        }

        let leads_to_symptom = symptoms.iter().any(|seen| cause.can_lead_to(seen.symptom));
        let explains_error = cause
            .explains
            .iter()
            .any(|id| causes_in_error.contains(&id.as_str()));
        leads_to_symptom || explains_error
    }

    fn add_evidence(&mut self, description: String, values: &Values) {
        self.evidence.push(description);
        self.values.add_all(values);
    }

    /// Whether it rests on kubeadm's output: on its error, or on a failed attempt.
    fn is_from_kubeadm(&self) -> bool {
        self.is_from_error || !self.sign.kubeadm.written.is_empty()
    }
}

/// Draws the most specific conclusion that the clues allow.
pub(crate) fn diagnose(clues: &Clues) -> Diagnosis {
    let symptoms = find_symptoms(clues);
    let values = common_values(clues, &symptoms);
    let causes = find_proven_causes(clues, &symptoms, &values);

    let finding = if !causes.is_empty() {
        Finding::Proven { causes }
    } else if let Some(symptom) = symptoms.first() {
        Finding::Undecided(leave_undecided(symptom, clues, &values))
    } else if let Some(error) = &clues.kubeadm_error {
        Finding::UnknownError {
            evidence: evidence_with_exited_components(error.clone(), clues),
        }
    } else {
        Finding::NoFailure {
            succeeded: clues.has_message(&CATALOG.success),
            harmless: explain_harmless_messages(clues),
        }
    };

    Diagnosis {
        node: clues.failed_node.clone(),
        finding,
    }
}

/// Returns each cause that the clues prove and that can be why kubeadm has failed, with its evidence and repair.
fn find_proven_causes(
    clues: &Clues,
    symptoms: &[SeenSymptom<'_>],
    common_values: &Values,
) -> Vec<ProvenCause> {
    let mut proofs = find_proofs(clues, symptoms);
    drop_proofs_of_other_failures(&mut proofs, clues, symptoms);
    drop_last_resorts(&mut proofs);
    drop_consequences(&mut proofs);
    let failed_join = find_failed_join(clues, symptoms, &proofs);

    // The proofs of one cause are next to each other.
    proofs
        .chunk_by(|a, b| a.cause.id == b.cause.id)
        .map(|proofs_of_cause| describe_cause(proofs_of_cause, common_values, failed_join))
        .collect()
}

/// Finds the symptoms in kubeadm's output. The logs of other programs are only used if that output shows nothing.
fn find_symptoms(clues: &Clues) -> Vec<SeenSymptom<'_>> {
    let from_kubeadm = find_symptoms_of_kubeadm(clues);
    let has_kubeadm_ended = clues.kubeadm_error.is_some() || clues.has_message(&CATALOG.success);

    if from_kubeadm.is_empty() && !has_kubeadm_ended {
        find_symptoms_in_logs(clues)
    } else {
        from_kubeadm
    }
}

fn find_symptoms_of_kubeadm(clues: &Clues) -> Vec<SeenSymptom<'_>> {
    let mut symptoms = Vec::new();
    for symptom in &CATALOG.symptoms {
        if let Some(message) = clues.find_kubeadm_message(&symptom.kubeadm) {
            symptoms.push(SeenSymptom {
                symptom,
                message,
                is_from_kubeadm: true,
            });
        }
    }

    // What kubeadm has logged while it retried only counts if its final error shows no symptom.
    let has_error_symptom = symptoms.iter().any(|seen| !seen.message.is_attempt());
    if has_error_symptom {
        symptoms.retain(|seen| !seen.message.is_attempt());
    }
    symptoms
}

fn find_symptoms_in_logs(clues: &Clues) -> Vec<SeenSymptom<'_>> {
    let mut symptoms = Vec::new();
    for symptom in &CATALOG.symptoms {
        if let Some(message) = clues.find_message(&symptom.logs) {
            symptoms.push(SeenSymptom {
                symptom,
                message,
                is_from_kubeadm: false,
            });
        }
    }
    symptoms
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
        for sign in &cause.signs {
            if let Some(proof) = prove(cause, sign, clues, symptoms) {
                proofs.push(proof);
            }
        }
    }
    proofs
}

/// Collects the evidence for a `sign`, which lists the facts, messages and symptom that together prove a cause. Returns
/// `None` if any of them is missing from the input.
fn prove(
    cause: &'static Cause,
    sign: &'static Sign,
    clues: &Clues,
    symptoms: &[SeenSymptom<'_>],
) -> Option<Proof> {
    let is_ruled_out = clues.has_message(&sign.unless);
    if is_ruled_out {
        return None;
    }

    let mut proof = Proof {
        cause,
        sign,
        is_from_error: false,
        evidence: Vec::new(),
        values: Values::default(),
    };

    if let Some(kind) = sign.fact {
        let fact = clues.find_fact(kind)?;
        proof.add_evidence(fact.description.clone(), &fact.values);
    }

    for (program, patterns) in sign.messages() {
        let message = clues.find_best_message(program, patterns, &sign.until)?;
        proof.add_evidence(message.describe(), message.values());
        if program == Some(Program::Kubeadm) && !message.is_attempt() {
            proof.is_from_error = true;
        }
    }

    // A sign can require two values in its messages to differ.
    if let Some([first_name, second_name]) = &sign.differ {
        let first_value = proof.values.get(first_name)?;
        let second_value = proof.values.get(second_name)?;
        if first_value == second_value {
            return None;
        }
    }

    if let Some(id) = &sign.symptom {
        let seen = symptoms.iter().find(|seen| seen.symptom.id == *id)?;
        proof.evidence.push(seen.message.describe());
        proof.is_from_error = true;
    }

    Some(proof)
}

/// Drops the proofs of problems that the logs show, but that are not why kubeadm has failed.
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
        // The error is unknown, so it is not that of a cause which always prints its own, known error.
        proofs.retain(|proof| !proof.cause.always_has_own_error());
    } else if clues.has_message(&CATALOG.success) {
        // Errors in the logs did no harm. Keep kubeadm's own errors: the input may also have a second, failing join.
        proofs.retain(Proof::is_from_kubeadm);
    }
}

/// Drops the causes that only have a sign marked `last_resort`, unless no other cause is proven.
fn drop_last_resorts(proofs: &mut Vec<Proof>) {
    let firm_causes: BTreeSet<&String> = proofs
        .iter()
        .filter(|proof| !proof.sign.last_resort)
        .map(|proof| &proof.cause.id)
        .collect();

    if !firm_causes.is_empty() {
        proofs.retain(|proof| firm_causes.contains(&proof.cause.id));
    }
}

/// Drops each cause that follows from another proven cause. A sign marked `last_resort` is too weak to drop a cause.
fn drop_consequences(proofs: &mut Vec<Proof>) {
    let consequences: BTreeSet<&String> = proofs
        .iter()
        .filter(|proof| !proof.sign.last_resort)
        .flat_map(|proof| &proof.cause.explains)
        .collect();

    proofs.retain(|proof| !consequences.contains(&proof.cause.id));
}

/// Returns what the repair must know about the failed join, or `None` if the input does not show a failed join.
fn find_failed_join(
    clues: &Clues,
    symptoms: &[SeenSymptom<'_>],
    proofs: &[Proof],
) -> Option<FailedJoin> {
    let has_kubeadm_failed = clues.kubeadm_error.is_some()
        || symptoms.iter().any(|seen| seen.is_from_kubeadm)
        || proofs.iter().any(Proof::is_from_kubeadm);
    if !has_kubeadm_failed {
        return None;
    }
    // A node whose upgrade has failed is in use, and must not be told to reset itself.
    if clues.has_message(&CATALOG.upgrade) {
        return None;
    }

    // Each symptom can show that the join has left something to undo. The most thorough clean-up covers the others.
    let to_undo = symptoms.iter().filter_map(|seen| seen.symptom.then).max();
    Some(FailedJoin {
        is_worker: clues.has_fact(FactKind::Worker),
        to_undo,
    })
}

/// Describes a cause in the words of its first proof, with the evidence of all its `proofs`.
fn describe_cause(
    proofs: &[Proof],
    common_values: &Values,
    failed_join: Option<FailedJoin>,
) -> ProvenCause {
    let Proof { cause, sign, .. } = proofs[0];
    let sentence = sign.says.as_ref().unwrap_or(&cause.title);

    let mut values = Values::default();
    for proof in proofs {
        values.add_all(&proof.values);
    }
    values.add_all(common_values);

    ProvenCause {
        id: &cause.id,
        cause: values.fill(sentence),
        evidence: distinct_evidence(proofs),
        repair: repair_steps(cause, &values, failed_join),
        reproduce: cause.reproduce.command(),
    }
}

fn distinct_evidence(proofs: &[Proof]) -> Vec<String> {
    let mut evidence = Vec::new();
    for line in proofs.iter().flat_map(|proof| &proof.evidence) {
        if !evidence.contains(line) {
            evidence.push(line.clone());
        }
    }
    evidence
}

/// Describes a symptom whose cause is not proven: the causes that can lead to it, and the command that decides between
/// them. Causes with a hint in the input come first.
fn leave_undecided(seen: &SeenSymptom<'_>, clues: &Clues, values: &Values) -> Undecided {
    let symptom = seen.symptom;

    let mut candidates: Vec<Candidate> = CATALOG
        .causes
        .iter()
        .filter(|cause| cause.can_lead_to(symptom))
        .map(|cause| Candidate {
            id: &cause.id,
            title: &cause.title,
            hint: quote_message(clues, &cause.hints),
        })
        .collect();
    candidates.sort_by_key(|candidate| candidate.hint.is_none());

    Undecided {
        symptom: values.fill(&symptom.says),
        evidence: evidence_with_exited_components(seen.message.describe(), clues),
        candidates,
        check: values.fill(&symptom.check.how),
        command: values.fill(&symptom.check.command),
    }
}

/// Returns the lines of evidence: `error`, then each component that has exited. When no cause is proven, the exits tell
/// the user where to look.
fn evidence_with_exited_components(error: String, clues: &Clues) -> Vec<String> {
    let exits = clues
        .facts
        .iter()
        .filter(|fact| fact.kind == FactKind::ComponentExited);

    let mut evidence = vec![error];
    evidence.extend(exits.map(|fact| fact.description.clone()));
    evidence
}

fn explain_harmless_messages(clues: &Clues) -> Vec<String> {
    let mut explanations = Vec::new();
    for harmless in &CATALOG.harmless {
        if let Some(quote) = quote_message(clues, &harmless.message) {
            explanations.push(format!("\"{quote}\": {}", harmless.why));
        }
    }
    explanations
}

fn quote_message(clues: &Clues, patterns: &'static Patterns) -> Option<String> {
    clues.find_message(patterns).map(|message| message.quote())
}

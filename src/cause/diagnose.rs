//! From clues to a diagnosis: which causes the input proves, or else which ones it leaves open.

use std::collections::BTreeSet;

use super::catalog::{CATALOG, Cause, Sign, Symptom};
use super::clues::{Clues, Message};
use super::diagnosis::{Candidate, Diagnosis, Finding, ProvenCause, Undecided};
use super::fact::FactKind;
use super::pattern::Patterns;
use super::repair::{FailedJoin, repair_steps};
use super::template::PlaceholderValues;
use crate::event::failure::Program;

/// A symptom that the input shows.
struct SeenSymptom<'a> {
    symptom: &'static Symptom,
    message: Message<'a>,
    is_from_kubeadm: bool,
}

impl SeenSymptom<'_> {
    fn is_in_final_error(&self) -> bool {
        self.is_from_kubeadm && !self.message.is_from_retry()
    }
}

/// A sign that the input meets.
struct Proof {
    cause: &'static Cause,
    sign: &'static Sign,
    /// Whether it rests on the error with which kubeadm has ended.
    rests_on_final_error: bool,
    evidence: Vec<String>,
    values: PlaceholderValues,
}

impl Proof {
    /// Returns whether the proven cause can be why kubeadm has failed. `causes_in_error` are the ids of the causes that
    /// kubeadm's final error proves.
    fn can_be_reason_for_error(
        &self,
        causes_in_error: &[&str],
        symptoms: &[SeenSymptom<'_>],
    ) -> bool {
        let cause = self.cause;
        if causes_in_error.contains(&cause.id.as_str()) {
            return true;
        }

        // kubeadm's final error proves another cause, so what it has only logged while it retried is not the reason.
        if self.rests_on_retries() && !causes_in_error.is_empty() {
            return false;
        }

        // Otherwise the cause must be able to bring about what kubeadm shows: a symptom, or a cause in its error.
        let leads_to_symptom = symptoms.iter().any(|seen| cause.can_lead_to(seen.symptom));
        let leads_to_cause_in_error = cause
            .explains
            .iter()
            .any(|id| causes_in_error.contains(&id.as_str()));
        leads_to_symptom || leads_to_cause_in_error
    }

    /// Whether it rests on what kubeadm has logged while it retried, and not on its final error.
    fn rests_on_retries(&self) -> bool {
        self.rests_on_kubeadm_output() && !self.rests_on_final_error
    }

    fn add_evidence(&mut self, description: String, values: &PlaceholderValues) {
        self.evidence.push(description);
        self.values.add_missing(values);
    }

    /// Whether it rests on kubeadm's output: on its error, or on a failed attempt.
    fn rests_on_kubeadm_output(&self) -> bool {
        self.rests_on_final_error || !self.sign.kubeadm.is_empty()
    }
}

/// Draws the most specific conclusion from the messages and facts in `clues`: proven causes, a symptom that several
/// causes share, an unknown error, or no failure.
pub(crate) fn diagnose(clues: &Clues) -> Diagnosis {
    let symptoms = find_symptoms(clues);
    let placeholders = common_placeholders(clues, &symptoms);
    let causes = find_proven_causes(clues, &symptoms, &placeholders);

    let finding = if !causes.is_empty() {
        Finding::Proven { causes }
    } else if let Some(symptom) = symptoms.first() {
        Finding::Undecided(leave_undecided(symptom, clues, &placeholders))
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

/// Returns each known cause that the input proves and that can be why kubeadm has failed, with its evidence and repair.
/// `common_placeholders` fill the `{name}`s in its texts.
fn find_proven_causes(
    clues: &Clues,
    symptoms: &[SeenSymptom<'_>],
    common_placeholders: &PlaceholderValues,
) -> Vec<ProvenCause> {
    let mut proofs = find_proofs(clues, symptoms);
    drop_proofs_of_other_failures(&mut proofs, clues, symptoms);
    drop_weak_causes(&mut proofs);
    drop_consequences(&mut proofs);
    let failed_join = find_failed_join(clues, symptoms, &proofs);

    // The proofs of one cause are next to each other.
    proofs
        .chunk_by(|a, b| a.cause.id == b.cause.id)
        .map(|proofs_of_cause| describe_cause(proofs_of_cause, common_placeholders, failed_join))
        .collect()
}

/// Finds the messages that several causes can lead to, such as a timeout. They are taken from kubeadm's output if
/// possible.
fn find_symptoms(clues: &Clues) -> Vec<SeenSymptom<'_>> {
    let from_kubeadm = find_symptoms_of_kubeadm(clues);
    let has_kubeadm_ended = clues.kubeadm_error.is_some() || clues.has_message(&CATALOG.success);

    // The logs of other programs only stand in if the input does not show how kubeadm has ended.
    if from_kubeadm.is_empty() && !has_kubeadm_ended {
        find_symptoms_in_logs(clues)
    } else {
        from_kubeadm
    }
}

fn find_symptoms_of_kubeadm(clues: &Clues) -> Vec<SeenSymptom<'_>> {
    let mut symptoms = Vec::new();
    for symptom in &CATALOG.symptoms {
        if let Some(message) = clues.find_kubeadm_message(&symptom.kubeadm_patterns) {
            symptoms.push(SeenSymptom {
                symptom,
                message,
                is_from_kubeadm: true,
            });
        }
    }

    // What kubeadm has logged while it retried only counts if its final error shows no symptom.
    if symptoms.iter().any(SeenSymptom::is_in_final_error) {
        symptoms.retain(SeenSymptom::is_in_final_error);
    }
    symptoms
}

fn find_symptoms_in_logs(clues: &Clues) -> Vec<SeenSymptom<'_>> {
    let mut symptoms = Vec::new();
    for symptom in &CATALOG.symptoms {
        if let Some(message) = clues.find_message(&symptom.log_patterns) {
            symptoms.push(SeenSymptom {
                symptom,
                message,
                is_from_kubeadm: false,
            });
        }
    }
    symptoms
}

/// Collects the values for placeholders such as `{node}` that the text of any cause can use: the failed node, its etcd
/// member, and the values in the symptoms' messages.
fn common_placeholders(clues: &Clues, symptoms: &[SeenSymptom<'_>]) -> PlaceholderValues {
    let mut values = PlaceholderValues::default();

    if let Some(node) = &clues.failed_node {
        values.add("node", node);
    }
    if let Some(member) = clues.find_fact(FactKind::OwnMember) {
        values.add_missing(&member.values);
    }
    for seen in symptoms {
        values.add_missing(seen.message.values());
    }

    values
}

/// Checks the input against all known causes. A cause lists several `signs`, each of which is enough to prove it.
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
    let is_ruled_out = clues.has_message(&sign.ruled_out_by);
    if is_ruled_out {
        return None;
    }

    let mut proof = Proof {
        cause,
        sign,
        rests_on_final_error: false,
        evidence: Vec::new(),
        values: PlaceholderValues::default(),
    };

    if let Some(kind) = sign.fact {
        let fact = clues.find_fact(kind)?;
        proof.add_evidence(fact.description.clone(), &fact.values);
    }

    for (program, patterns) in sign.required_messages() {
        let message = clues.find_unresolved_message(program, patterns, &sign.recovery_messages)?;
        proof.add_evidence(message.describe(), message.values());
        let is_final_error = program == Some(Program::Kubeadm) && !message.is_from_retry();
        if is_final_error {
            proof.rests_on_final_error = true;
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
        // A symptom, such as a timeout, counts as the error with which kubeadm has ended.
        proof.evidence.push(seen.message.describe());
        proof.rests_on_final_error = true;
    }

    Some(proof)
}

/// Each proof shows some problem in the input. This keeps only those that fit how kubeadm has ended: with a known
/// error, with an unknown error, or with success.
fn drop_proofs_of_other_failures(
    proofs: &mut Vec<Proof>,
    clues: &Clues,
    symptoms: &[SeenSymptom<'_>],
) {
    let causes_in_error: Vec<&str> = proofs
        .iter()
        .filter(|proof| proof.rests_on_final_error)
        .map(|proof| proof.cause.id.as_str())
        .collect();
    let is_error_known =
        !causes_in_error.is_empty() || symptoms.iter().any(|seen| seen.is_from_kubeadm);
    if is_error_known {
        proofs.retain(|proof| proof.can_be_reason_for_error(&causes_in_error, symptoms));
        return;
    }

    let has_unknown_error = clues.kubeadm_error.is_some();
    if has_unknown_error {
        // A cause that always prints its own error would have been recognised by that error.
        proofs.retain(|proof| !proof.cause.always_has_own_error());
        return;
    }

    let has_kubeadm_succeeded = clues.has_message(&CATALOG.success);
    if has_kubeadm_succeeded {
        // Errors in the logs did no harm. Keep kubeadm's own errors: the input may also have a second, failing join.
        proofs.retain(Proof::rests_on_kubeadm_output);
    }
}

/// If any cause has firm evidence, drops the causes whose evidence is all marked `last_resort` in the catalog.
fn drop_weak_causes(proofs: &mut Vec<Proof>) {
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
        || proofs.iter().any(Proof::rests_on_kubeadm_output);
    if !has_kubeadm_failed {
        return None;
    }
    // A node whose upgrade has failed is in use, and must not be told to reset itself.
    if clues.has_message(&CATALOG.upgrade) {
        return None;
    }

    // A symptom, such as a timeout, shows how far the join has got. The greatest `to_undo` includes all others.
    let to_undo = symptoms
        .iter()
        .filter_map(|seen| seen.symptom.to_undo)
        .max();
    Some(FailedJoin {
        is_worker: clues.has_fact(FactKind::Worker),
        to_undo,
    })
}

/// Describes a cause in the words of its first proof, with the evidence of all its `proofs`. There must be at least
/// one.
fn describe_cause(
    proofs: &[Proof],
    common_placeholders: &PlaceholderValues,
    failed_join: Option<FailedJoin>,
) -> ProvenCause {
    let first_proof = &proofs[0];
    let cause = first_proof.cause;
    let template = first_proof
        .sign
        .description
        .as_ref()
        .unwrap_or(&cause.title);

    let mut placeholders = PlaceholderValues::default();
    for proof in proofs {
        placeholders.add_missing(&proof.values);
    }
    placeholders.add_missing(common_placeholders);

    ProvenCause {
        id: &cause.id,
        cause: placeholders.fill(template),
        evidence: distinct_evidence(proofs),
        repair: repair_steps(cause, &placeholders, failed_join),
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
/// them.
fn leave_undecided(
    seen: &SeenSymptom<'_>,
    clues: &Clues,
    placeholders: &PlaceholderValues,
) -> Undecided {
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
    // Causes with a hint in the input come first.
    candidates.sort_by_key(|candidate| candidate.hint.is_none());

    Undecided {
        symptom: placeholders.fill(&symptom.meaning),
        evidence: evidence_with_exited_components(seen.message.describe(), clues),
        candidates,
        check: placeholders.fill(&symptom.check.instructions),
        command: placeholders.fill(&symptom.check.command),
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

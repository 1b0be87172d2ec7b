//! From clues to a diagnosis: which causes the input proves, or else which ones it leaves open.
//!
//! A cause is named only if a sign proves it. An error that several causes lead to is a symptom, and gets candidates. There are
//! no scores to add up.

use std::collections::BTreeSet;

use super::diagnosis::{
    Basis, Candidate, Diagnosis, DiagnosisResult, ProvenCause, Undecided, UnfinishedCommand,
};
use super::incident::Incident;
use crate::facts::clues::Clues;
use crate::facts::fact::FactKind;
use crate::facts::member_facts::fact_about;
use crate::input::attempt::{Command, Phase};
use crate::input::section::Message;
use crate::knowledge::catalog::{
    CATALOG, Cause, ForeignSetup, Reproduction, Sign, StoppedComponent, Symptom,
};
use crate::knowledge::known_bugs::find_known_bugs;
use crate::knowledge::message_part::describe_messages_containing;
use crate::knowledge::pattern::Patterns;
use crate::knowledge::template::PlaceholderValues;
use crate::repairs::instruction::Instruction;
use crate::repairs::member_warning::warn_of_added_member;
use crate::repairs::repair::{CleanUp, RepairWriter, values_of_snapshot};
use joinder_model::event::failure::Program;

/// A symptom that the input shows.
struct SeenSymptom {
    symptom: &'static Symptom,
    origin: SymptomOrigin,
    evidence: String,
    values: PlaceholderValues,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum SymptomOrigin {
    FinalError,
    Retries,
    /// joinder has inspected the node.
    NodeState,
    ComponentLog,
}

impl SeenSymptom {
    fn in_message(symptom: &'static Symptom, message: &Message<'_>, origin: SymptomOrigin) -> Self {
        Self {
            symptom,
            origin,
            evidence: message.describe(),
            values: message.values().clone(),
        }
    }

    fn is_in_final_error(&self) -> bool {
        self.origin == SymptomOrigin::FinalError
    }

    fn proves_failure(&self) -> bool {
        self.origin != SymptomOrigin::ComponentLog
    }
}

/// A sign that the input meets.
struct Proof {
    cause: &'static Cause,
    sign: &'static Sign,
    /// Whether it rests on the error with which kubeadm has ended.
    rests_on_final_error: bool,
    /// Whether it is newer than any success of kubeadm in the input.
    outlasts_success: bool,
    evidence: Vec<String>,
    values: PlaceholderValues,
}

impl Proof {
    /// Returns whether the proven cause can be why kubeadm has failed. `causes_in_error` are the ids of the causes that
    /// kubeadm's final error proves.
    fn can_be_reason_for_error(&self, causes_in_error: &[&str], symptoms: &[SeenSymptom]) -> bool {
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

/// Returns a diagnosis for each failure in the input that no later attempt has overcome, and always at least one.
pub fn diagnose(clues: &Clues) -> Vec<Diagnosis> {
    Incident::find_all(clues)
        .iter()
        .map(diagnose_incident)
        .collect()
}

/// Draws the most specific conclusion from an incident's messages and facts: proven causes, a symptom that several
/// causes share, an unknown error, or no failure.
fn diagnose_incident(incident: &Incident<'_>) -> Diagnosis {
    let symptoms = find_symptoms(incident);
    let placeholders = common_placeholders(incident, &symptoms);
    let proofs = find_relevant_proofs(incident, &symptoms);

    let repairs = RepairWriter {
        incident,
        has_kubeadm_failed: has_kubeadm_failed(incident, &symptoms, &proofs),
        // The greatest includes all others.
        to_undo: symptoms
            .iter()
            .filter_map(|seen| seen.symptom.to_undo)
            .max(),
    };
    let proven: Vec<&Cause> = proofs.iter().map(|proof| proof.cause).collect();
    let CleanUp {
        steps: clean_up,
        covers_member,
    } = repairs.clean_up(&proven, &values_of(&proofs));
    // The proofs of one cause are next to each other.
    let causes: Vec<ProvenCause> = proofs
        .chunk_by(|a, b| a.cause.id == b.cause.id)
        .map(|proofs_of_cause| describe_cause(proofs_of_cause, &placeholders, &repairs, &clean_up))
        .collect();

    let finding = if !causes.is_empty() {
        DiagnosisResult::Proven { causes }
    } else if let Some(symptom) = symptoms.first() {
        DiagnosisResult::Undecided(leave_undecided(symptom, incident, &placeholders))
    } else if incident.attempt.has_failed() || !incident.crash_lines().is_empty() {
        DiagnosisResult::UnknownError {
            evidence: evidence_with_exited_components(incident.error_lines(), incident),
            is_from_kubeadm: incident.attempt.has_failed(),
        }
    } else {
        DiagnosisResult::NoFailure {
            succeeded: incident.has_kubeadm_succeeded(),
            harmless: explain_harmless_messages(incident),
            part_of: incident
                .short_text()
                .map(describe_messages_containing)
                .unwrap_or_default(),
            unfinished: find_unfinished_command(incident),
            run_failure: None,
        }
    };

    let has_failure = !matches!(finding, DiagnosisResult::NoFailure { .. });
    Diagnosis {
        node: incident.node.clone(),
        warning: warn_of_added_member(incident).filter(|_| has_failure && !covers_member),
        known_bugs: find_known_bugs(incident, &finding),
        finding,
        basis: match proofs
            .first()
            .and_then(|proof| find_foreign_origin(proof, incident))
        {
            Some(setup) => Basis::ForeignLog(setup),
            None => incident.basis(),
        },
        clean_up,
    }
}

/// Returns the proofs of the causes that can be why kubeadm has failed.
fn find_relevant_proofs(incident: &Incident<'_>, symptoms: &[SeenSymptom]) -> Vec<Proof> {
    let mut proofs = find_proofs(incident, symptoms);
    drop_proofs_of_other_failures(&mut proofs, incident, symptoms);
    drop_weak_causes(&mut proofs);
    drop_consequences(&mut proofs);
    proofs
}

/// Finds the messages that several causes can lead to, such as a timeout. They are taken from kubeadm's output if
/// possible.
fn find_symptoms(incident: &Incident<'_>) -> Vec<SeenSymptom> {
    let mut symptoms = find_symptoms_of_kubeadm(incident);
    if symptoms.is_empty() && incident.error_lines().is_empty() {
        symptoms = find_symptoms_in_node_state(incident);
    }

    // The logs of other programs only stand in for an error of kubeadm.
    if symptoms.is_empty() && !incident.attempt.has_failed() {
        symptoms = find_symptoms_in_logs(incident);
    }
    symptoms
}

fn find_symptoms_in_node_state(incident: &Incident<'_>) -> Vec<SeenSymptom> {
    let mut symptoms = Vec::new();
    for symptom in &CATALOG.symptoms {
        if let Some(fact) = symptom.fact.and_then(|kind| incident.find_fact(kind)) {
            symptoms.push(SeenSymptom {
                symptom,
                origin: SymptomOrigin::NodeState,
                evidence: fact.description.clone(),
                values: fact.values.clone(),
            });
        }
    }
    symptoms
}

fn find_symptoms_of_kubeadm(incident: &Incident<'_>) -> Vec<SeenSymptom> {
    let mut symptoms = Vec::new();
    for symptom in &CATALOG.symptoms {
        if incident.may_be_one_of(&symptom.commands)
            && let Some(message) = incident.find_kubeadm_message(&symptom.kubeadm_patterns)
            && !has_equal_values(&message, symptom.differ.as_ref())
        {
            let origin = if message.is_from_retry() {
                SymptomOrigin::Retries
            } else {
                SymptomOrigin::FinalError
            };
            symptoms.push(SeenSymptom::in_message(symptom, &message, origin));
        }
    }

    // What kubeadm has logged while it retried only counts if its final error shows no symptom.
    if symptoms.iter().any(SeenSymptom::is_in_final_error) {
        symptoms.retain(SeenSymptom::is_in_final_error);
    }
    symptoms
}

fn has_equal_values(message: &Message<'_>, names: Option<&[String; 2]>) -> bool {
    let values = message.values();
    names.is_some_and(|[first, second]| {
        values.get(first).is_some() && values.get(first) == values.get(second)
    })
}

fn find_symptoms_in_logs(incident: &Incident<'_>) -> Vec<SeenSymptom> {
    let mut symptoms = Vec::new();
    for symptom in &CATALOG.symptoms {
        if let Some(message) = incident.find_message(&symptom.log_patterns)
            && !incident.has_kubeadm_succeeded()
        {
            symptoms.push(SeenSymptom::in_message(
                symptom,
                &message,
                SymptomOrigin::ComponentLog,
            ));
        }
    }
    symptoms
}

/// Collects the values for placeholders such as `{node}` that the text of any cause can use: the failed node, and
/// the values in the symptoms' messages.
fn common_placeholders(incident: &Incident<'_>, symptoms: &[SeenSymptom]) -> PlaceholderValues {
    let mut values = incident
        .snapshot()
        .map(values_of_snapshot)
        .unwrap_or_default();

    if let Some(node) = &incident.node {
        values.add("node", node);
    }
    for seen in symptoms {
        values.add_missing(&seen.values);
    }

    values
}

/// Returns the causes that neither the command nor a fact rules out.
fn possible_causes(incident: &Incident<'_>) -> impl Iterator<Item = &'static Cause> {
    CATALOG.causes.iter().filter(|cause| {
        incident.may_be_one_of(&cause.commands)
            && !cause
                .ruled_out_by
                .iter()
                .any(|&fact| incident.has_fact(fact))
    })
}

fn shows_failure(incident: &Incident<'_>, symptoms: &[SeenSymptom]) -> bool {
    incident.attempt.has_failed() || symptoms.iter().any(SeenSymptom::proves_failure)
}

/// Checks the input against all known causes. A cause lists several `signs`, each of which is enough to prove it.
fn find_proofs(incident: &Incident<'_>, symptoms: &[SeenSymptom]) -> Vec<Proof> {
    let mut proofs = Vec::new();
    for cause in possible_causes(incident) {
        for sign in &cause.signs {
            if let Some(proof) = prove(cause, sign, incident, symptoms) {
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
    incident: &Incident<'_>,
    symptoms: &[SeenSymptom],
) -> Option<Proof> {
    let is_ruled_out = incident.has_message(&sign.ruled_out_by);
    if is_ruled_out || (sign.needs_failure && !shows_failure(incident, symptoms)) {
        return None;
    }

    let mut proof = Proof {
        cause,
        sign,
        rests_on_final_error: false,
        outlasts_success: sign.fact.is_some() && incident.snapshot().is_some(),
        evidence: Vec::new(),
        values: PlaceholderValues::default(),
    };

    if let Some(kind) = sign.fact {
        let fact = incident.find_fact(kind)?;
        proof.add_evidence(fact.description.clone(), &fact.values);
    }

    for (program, patterns) in sign.required_messages() {
        let message =
            incident.find_unresolved_message(program, patterns, &sign.recovery_messages)?;
        proof.add_evidence(message.describe(), message.values());
        proof.outlasts_success |= incident.follows_success(&message);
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
        proof.evidence.push(seen.evidence.clone());
        proof.rests_on_final_error = true;
    }

    Some(proof)
}

/// Each proof shows some problem in the input. This keeps only those that fit how kubeadm has ended: with a known
/// error, with an unknown error, or with success.
fn drop_proofs_of_other_failures(
    proofs: &mut Vec<Proof>,
    incident: &Incident<'_>,
    symptoms: &[SeenSymptom],
) {
    // The leftovers are those of the join that has not finished, so the node's logs and facts have the real cause.
    let is_about_node = |proof: &Proof| !proof.rests_on_kubeadm_output();
    if incident.attempt.has_met_leftovers()
        && incident.has_fact(FactKind::UnfinishedJoin)
        && proofs.iter().any(is_about_node)
    {
        proofs.retain(is_about_node);
        return;
    }

    let causes_in_error: Vec<&str> = proofs
        .iter()
        .filter(|proof| proof.rests_on_final_error)
        .map(|proof| proof.cause.id.as_str())
        .collect();
    let is_error_known =
        !causes_in_error.is_empty() || symptoms.iter().any(SeenSymptom::proves_failure);
    if is_error_known {
        proofs.retain(|proof| proof.can_be_reason_for_error(&causes_in_error, symptoms));
        return;
    }

    let has_unknown_error = incident.attempt.has_failed();
    if has_unknown_error {
        // A run has many facts, and nothing shows which of them, if any, can produce this error.
        if matches!(incident.basis(), Basis::Run) && !incident.was_stopped() {
            proofs.clear();
        }

        // A cause that always prints its own error would have been recognised by that error.
        proofs.retain(|proof| !proof.cause.always_has_own_error());

        // A join starts the components one by one, and cannot fail for one that it has not got to.
        if incident.may_be_one_of(&[Command::Init, Command::Join])
            && let Some(phase) = incident.attempt.last_phase()
        {
            proofs.retain(|proof| proof.cause.can_break_phase(phase));
        }
        return;
    }

    if incident.has_kubeadm_succeeded() && incident.crash_lines().is_empty() {
        // Earlier errors in the logs did no harm. Keep kubeadm's own errors: the input may also have a second, failing join.
        proofs.retain(|proof| proof.outlasts_success || proof.rests_on_kubeadm_output());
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

/// An excerpt may show a command and its reason to fail, but not its end.
fn has_kubeadm_failed(incident: &Incident<'_>, symptoms: &[SeenSymptom], proofs: &[Proof]) -> bool {
    let has_reason =
        shows_failure(incident, symptoms) || proofs.iter().any(Proof::rests_on_kubeadm_output);
    incident.attempt.has_failed() || (incident.attempt.command.is_some() && has_reason)
}

/// Next to kubeadm's own output, only etcd's log can be from something that kubeadm has not set up.
fn find_foreign_origin(proof: &Proof, incident: &Incident<'_>) -> Option<&'static ForeignSetup> {
    let may_be_foreign =
        matches!(incident.basis(), Basis::ForeignLog(_)) || !proof.sign.etcd.is_empty();
    incident.find_foreign_setup().filter(|_| may_be_foreign)
}

/// Describes a cause in the words of its first proof, with the evidence of all its `proofs`. There must be at least
/// one.
fn describe_cause(
    proofs: &[Proof],
    common_placeholders: &PlaceholderValues,
    repairs: &RepairWriter<'_>,
    clean_up: &[Instruction],
) -> ProvenCause {
    let first_proof = &proofs[0];
    let cause = first_proof.cause;
    let template = first_proof
        .sign
        .description
        .as_ref()
        .unwrap_or(&cause.title);

    let mut placeholders = values_of(proofs);
    placeholders.add_missing(common_placeholders);

    let foreign_origin = find_foreign_origin(first_proof, repairs.incident);
    let correction = match foreign_origin {
        Some(setup) => vec![Instruction::new(&setup.advice)],
        None => repairs.correction(cause, first_proof.sign, &placeholders),
    };
    let repair = if foreign_origin.is_some() || repairs.incident.snapshot().is_some() {
        [&correction, clean_up].concat()
    } else {
        repairs.general_procedure(cause, first_proof.sign, &placeholders)
    };

    ProvenCause {
        id: &cause.id,
        cause: placeholders.fill(template),
        evidence: distinct_evidence(proofs),
        correction,
        repair,
        reproduce: cause
            .reproduce
            .as_ref()
            .filter(|_| foreign_origin.is_none())
            .map(Reproduction::command),
    }
}

fn values_of(proofs: &[Proof]) -> PlaceholderValues {
    let mut values = PlaceholderValues::default();
    for proof in proofs {
        values.add_missing(&proof.values);
    }
    values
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
    seen: &SeenSymptom,
    incident: &Incident<'_>,
    placeholders: &PlaceholderValues,
) -> Undecided {
    let symptom = seen.symptom;
    let mut placeholders = placeholders.clone();
    for message in incident.find_kubeadm_messages(&CATALOG.addresses) {
        placeholders.add_missing(message.values());
    }

    let mut candidates: Vec<Candidate> = possible_causes(incident)
        .filter(|cause| cause.can_lead_to(symptom) && !has_got_past(incident, symptom, cause.stops))
        .map(|cause| Candidate {
            id: &cause.id,
            title: &cause.title,
            hint: quote_message(incident, &cause.hints),
        })
        .collect();
    // Causes with a hint in the input come first.
    candidates.sort_by_key(|candidate| candidate.hint.is_none());

    let (check, command) = match (incident.basis(), &symptom.check.worker_command) {
        (Basis::ForeignLog(setup), _) => ("read its whole log", &setup.log),
        (_, Some(command)) if incident.has_fact(FactKind::Worker) => {
            (symptom.check.instructions.as_str(), command)
        }
        _ => (symptom.check.instructions.as_str(), &symptom.check.command),
    };
    // The catalog words a symptom as the end of a kubeadm command, and none may have run on an inspected node.
    let (description, evidence) = match seen.origin {
        SymptomOrigin::NodeState => (seen.evidence.clone(), Vec::new()),
        _ => (
            placeholders.fill(&symptom.meaning),
            vec![seen.evidence.clone()],
        ),
    };

    Undecided {
        symptom: description,
        evidence: [
            evidence_with_exited_components(evidence, incident),
            describe_learners(incident),
        ]
        .concat(),
        candidates,
        check: placeholders.fill(check),
        command: placeholders.fill(command),
    }
}

/// Whether the input shows at work what a cause would have stopped.
fn has_got_past(
    incident: &Incident<'_>,
    symptom: &Symptom,
    component: Option<StoppedComponent>,
) -> bool {
    let Some(component) = component else {
        return false;
    };
    let runs_api_server = incident.has_fact(FactKind::ApiServerWasHealthy);
    let runs_pods = runs_api_server
        || incident.snapshot().is_some_and(|snapshot| {
            snapshot.etcd.is_some()
                && snapshot.has_process(Program::Kubelet)
                && snapshot.has_process(Program::Etcd)
        });

    match component {
        // The kubelet makes requests of its own later, which have other symptoms.
        StoppedComponent::Discovery => {
            incident.attempt.has_passed_discovery() && symptom.phases.contains(&Phase::Preflight)
        }
        StoppedComponent::Kubelet => runs_pods || incident.has_fact(FactKind::KubeletWasHealthy),
        StoppedComponent::Pods => runs_pods,
        StoppedComponent::ApiServer => runs_api_server,
    }
}

/// Returns the lines of evidence: `error`, then each component that has exited. When no cause is proven, the exits tell
/// the user where to look.
fn evidence_with_exited_components(error: Vec<String>, incident: &Incident<'_>) -> Vec<String> {
    let mut exits: Vec<String> = incident
        .facts
        .iter()
        .filter(|fact| fact.kind == FactKind::ComponentExited)
        .map(|fact| fact.description.clone())
        .collect();
    if exits.is_empty() {
        exits = incident.crash_lines();
    }

    [error, exits].concat()
}

/// A learner is in the way of the next join, whatever has left it.
fn describe_learners(incident: &Incident<'_>) -> Vec<String> {
    let mut lines = Vec::new();
    for learner in incident.members().iter().filter(|member| member.is_learner) {
        lines.push(format!(
            "{}. It blocks other joins",
            fact_about(FactKind::AbandonedLearner, learner).description
        ));
    }
    lines
}

fn find_unfinished_command(incident: &Incident<'_>) -> Option<UnfinishedCommand> {
    let attempt = &incident.attempt;
    // Neither a reset nor `kubeadm upgrade plan` prints a message of success.
    let reports_success = incident.may_be_one_of(&[Command::Init, Command::Join]);
    let is_unfinished =
        reports_success && attempt.reached.is_some() && !incident.has_kubeadm_succeeded();

    is_unfinished.then(|| UnfinishedCommand {
        has_added_member: incident.has_fact(FactKind::MemberAdded),
        learners: describe_learners(incident),
    })
}

fn explain_harmless_messages(incident: &Incident<'_>) -> Vec<String> {
    let mut explanations = Vec::new();
    for harmless in &CATALOG.harmless {
        if let Some(quote) = quote_message(incident, &harmless.message) {
            explanations.push(format!("\"{quote}\": {}", harmless.why));
        }
    }
    explanations
}

fn quote_message(incident: &Incident<'_>, patterns: &'static Patterns) -> Option<String> {
    incident
        .find_message(patterns)
        .map(|message| message.quote())
}

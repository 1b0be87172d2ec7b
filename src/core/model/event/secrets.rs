//! Masks the secrets in events, before any writer gets them.

use std::borrow::Cow;

use serde_json::Value;

use super::{CallOutcome, CasePlan, EtcdSample, Event, EventRecord, Member, MemberStatus};
use joinder_system::secret::{self, MASK};

impl EventRecord {
    /// This record with its secrets replaced by a mask.
    ///
    /// The start of a case also adds the secrets in its variables and its workflow to the process-wide list of known secrets. Later
    /// records are then masked even where such a value appears without a name that gives it away.
    #[must_use]
    pub fn mask_secrets(self) -> Self {
        remember_secrets_of_case(&self.event);
        if is_sample_without_secret(&self.event) {
            return self;
        }

        let Some(event) = secret::mask_data(&self.event) else {
            // There is nothing that can be masked.
            return self;
        };
        Self { event, ..self }
    }
}

/// Samples and client calls are nearly all events, and mostly numbers. It is much quicker to search only their few texts.
fn is_sample_without_secret(event: &Event) -> bool {
    match event {
        Event::UsageSampled {
            node, component, ..
        } => has_no_secret(node) && has_no_secret(component),
        Event::MetricsSampled { node, .. } => has_no_secret(node),
        Event::ClientCallFinished { call } if call.outcome == CallOutcome::Ok => {
            has_no_secret(&call.client) && has_no_secret(&call.node) && has_no_secret(&call.key)
        }
        Event::EtcdSampled {
            node,
            sample:
                EtcdSample {
                    members: Some(members),
                    status:
                        Some(MemberStatus {
                            version, errors, ..
                        }),
                    error: None,
                    ..
                },
        } => {
            errors.is_empty()
                && has_no_secret(node)
                && has_no_secret(version)
                && members.iter().all(is_member_without_secret)
        }
        _ => false,
    }
}

fn is_member_without_secret(member: &Member) -> bool {
    has_no_secret(&member.name) && matches!(&member.peer_urls[..], [url] if has_no_secret(url))
}

fn has_no_secret(text: &str) -> bool {
    matches!(secret::mask(text), Cow::Borrowed(_))
}

/// If a case starts with this event, adds the secrets in its variables and its workflow to the known secrets.
fn remember_secrets_of_case(event: &Event) {
    let Event::CaseStarted {
        vars,
        matrix_values,
        plan,
        ..
    } = event
    else {
        return;
    };
    for (name, value) in vars.iter().chain(matrix_values) {
        secret::remember_variable(name, value);
    }
    for (name, value) in &plan.env {
        secret::remember_variable(name, value);
    }
    secret::remember_from(event);
}

impl CasePlan {
    /// The recorded workflow from which the case can be planned again.
    ///
    /// The kubeadm configuration in it is a string of YAML documents. YAML would read the mask `[redacted]` there as a list, so the
    /// mask is replaced by a plain word.
    pub fn plannable_workflow(&self) -> Value {
        let mut workflow = self.workflow.clone();
        replace_masks_in_documents(&mut workflow);
        workflow
    }
}

/// Replaces `[redacted]` with `redacted` in the kubeadm configurations of a workflow, because YAML would read the
/// brackets as a list. Those configurations are the strings under the key `kubeadm`, at any depth.
pub fn replace_masks_in_documents(value: &mut Value) {
    if let Some(Value::String(documents)) = value.get_mut("kubeadm") {
        *documents = documents.replace(MASK, "redacted");
    }
    match value {
        Value::Array(items) => items.iter_mut().for_each(replace_masks_in_documents),
        Value::Object(entries) => entries.values_mut().for_each(replace_masks_in_documents),
        _ => {}
    }
}

//! Masks the secrets in events, before any writer gets them.

use serde_json::Value;

use super::{CasePlan, Event, EventRecord};
use joinder_system::secret::{self, MASK};

impl EventRecord {
    /// This record with its secrets replaced by a mask.
    ///
    /// The start of a case also adds the secrets in its variables and its workflow to the process-wide list of known secrets. Later
    /// records are then masked even where such a value appears without a name that gives it away.
    #[must_use]
    pub fn mask_secrets(self) -> Self {
        remember_secrets_of_case(&self.event);

        let Some(event) = secret::mask_data(&self.event) else {
            // There is nothing that can be masked.
            return self;
        };
        Self { event, ..self }
    }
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
fn replace_masks_in_documents(value: &mut Value) {
    if let Some(Value::String(documents)) = value.get_mut("kubeadm") {
        *documents = documents.replace(MASK, "redacted");
    }
    match value {
        Value::Array(items) => items.iter_mut().for_each(replace_masks_in_documents),
        Value::Object(entries) => entries.values_mut().for_each(replace_masks_in_documents),
        _ => {}
    }
}

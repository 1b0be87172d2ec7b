//! Masks the secrets in events, before any writer gets them.

use serde_json::Value;

use super::{CasePlan, Event, EventRecord};
use crate::sys::secret::{self, MASK};

impl EventRecord {
    /// This record with its secrets replaced by a mask.
    ///
    /// The start of a case also adds the secrets in its variables and its workflow to the process-wide list of known secrets. Later
    /// records are then masked even where such a value appears without a name that gives it away.
    #[must_use]
    pub fn mask_secrets(self) -> Self {
        if let Event::CaseStarted {
            vars,
            matrix_values,
            ..
        } = &self.event
        {
            for (name, value) in vars.iter().chain(matrix_values) {
                secret::remember_variable(name, value);
            }
            secret::remember_from(&self.event);
        }

        match secret::mask_data(&self.event) {
            Some(masked_event) => Self {
                event: masked_event,
                ..self
            },
            // it contains no secret
            None => self,
        }
    }
}

impl CasePlan {
    /// The recorded workflow as JSON text, from which the case can be planned again.
    ///
    /// The kubeadm configuration in it is a string of YAML documents. YAML would read the mask `[redacted]` there as a list, so the
    /// mask is replaced by a plain word.
    pub fn workflow_text(&self) -> String {
        let mut workflow = self.workflow.clone();
        replace_masks_in_documents(&mut workflow);
        workflow.to_string()
    }
}

/// The cluster, single nodes and a `join` can each have documents, under the key `kubeadm`.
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

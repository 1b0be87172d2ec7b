//! Masks the secrets in events, before any writer gets them.

use serde_json::Value;

use super::{CasePlan, Event, EventRecord};
use crate::sys::secret::{self, MASK};

impl EventRecord {
    /// The entry without secrets. Those that a case names at its start are masked in later entries too, also where they have no name.
    #[must_use]
    pub fn mask_secrets(self) -> Self {
        if let Event::CaseStarted {
            vars,
            matrix_values: choice,
            ..
        } = &self.event
        {
            for (name, value) in vars.iter().chain(choice) {
                secret::remember_variable(name, value);
            }
            secret::remember_from(&self.event);
        }

        match secret::mask_data(&self.event) {
            Some(event) => Self { event, ..self },
            None => self,
        }
    }
}

impl CasePlan {
    /// The workflow as a text that can be planned again. In kubeadm's YAML documents, the brackets of a mask would be syntax.
    pub fn workflow_text(&self) -> String {
        let mut workflow = self.workflow.clone();
        if let Some(Value::String(documents)) = workflow.pointer_mut("/cluster/kubeadm") {
            *documents = documents.replace(MASK, "redacted");
        }
        workflow.to_string()
    }
}

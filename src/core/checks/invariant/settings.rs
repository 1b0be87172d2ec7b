//! `invariants`: which invariants a workflow checks.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;

use super::{Invariant, Need, OnViolation};
use joinder_model::event::{CheckId, Harm};

/// Which invariants are checked, and what a violation does.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Invariants {
    /// Whether a violation stops the ordinary tasks immediately, or only fails the case at its end. Default: it stops them, except that an
    /// installer may finish after a violation of a `same-*` invariant.
    pub fail_fast: Option<bool>,
    /// Invariants that are not checked.
    #[serde(default)]
    pub off: Vec<Invariant>,
    /// Invariants that must be violated at some time: the case fails if one of them passes.
    #[serde(default)]
    pub violated: Vec<Invariant>,
    /// kinder's workflows reset nodes in any order, and cannot declare that.
    #[serde(skip)]
    pub accepts_lost_members: bool,
}

impl Invariants {
    /// No invariant is checked.
    pub fn none() -> Self {
        Self {
            fail_fast: Some(false),
            off: Invariant::ALL.to_vec(),
            ..Self::default()
        }
    }

    /// Only those that apply to a cluster that commands create.
    pub fn of_kinder_workflow() -> Self {
        let mut settings = Self {
            accepts_lost_members: true,
            ..Self::none()
        };
        settings
            .off
            .retain(|invariant| !invariant.applies_to_watched_cluster());
        settings
    }

    /// Whether a violation of this invariant stops the ordinary tasks.
    pub fn stops_tasks_after(&self, invariant: Invariant, is_installer_running: bool) -> bool {
        match invariant.policy().on_violation {
            OnViolation::StopTasks => self.fail_fast.unwrap_or(true),
            OnViolation::StopTasksExceptInstaller => {
                self.fail_fast.unwrap_or(!is_installer_running)
            }
            OnViolation::FinishTasks | OnViolation::OnlyReport => false,
        }
    }

    /// The invariants that are checked, in the order of the documentation.
    pub fn enabled(&self) -> impl Iterator<Item = Invariant> {
        Invariant::ALL
            .into_iter()
            .filter(|invariant| !self.off.contains(invariant))
    }

    /// Whether the workflow accepts a violation of this invariant: it has turned it off, or expects the violation.
    pub fn accepts_violation_of(&self, invariant: Invariant) -> bool {
        self.off.contains(&invariant) || self.violated.contains(&invariant)
    }

    /// Whether `off` or `violated` has each invariant that would report this damage to a member.
    pub(super) fn accepts_damage(&self, damage: Harm) -> bool {
        let mut reporters = Invariant::reporters_of(damage).iter();
        reporters.all(|invariant| self.accepts_violation_of(*invariant))
            || (damage == Harm::LostMember && self.accepts_lost_members)
    }

    /// Whether an enabled invariant needs the files and settings of each control plane to be read
    /// after `init` or `join`.
    pub fn need_inspections(&self) -> bool {
        self.enabled()
            .any(|invariant| invariant.policy().needs(Need::Inspection))
    }
}

impl Invariant {
    /// Damage to a member has no invariant of its own.
    pub(super) fn reporters_of(damage: Harm) -> &'static [Self] {
        match damage {
            Harm::MembersDisagree => &[Self::SameList],
            Harm::UnstartedVoter => &[Self::Started, Self::Truthful],
            _ => &[Self::AliveAtEnd],
        }
    }

    pub fn check_id(self) -> CheckId {
        CheckId::invariant(self.info().number, self.as_str())
    }
}

impl JsonSchema for Invariant {
    fn schema_name() -> Cow<'static, str> {
        "Invariant".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({"description": "One invariant", "oneOf": Self::ALL.map(schema_of_name).to_vec()})
    }
}

fn schema_of_name(invariant: Invariant) -> Schema {
    json_schema!({
        "type": "string",
        "const": invariant.as_str(),
        "description": invariant.info().requirement,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_in_workflows_is_the_one_in_verdicts() {
        for invariant in Invariant::ALL {
            assert_eq!(
                serde_json::to_value(invariant).expect("json"),
                invariant.as_str()
            );
            assert_eq!(invariant.check_id().to_string(), invariant.as_str());
        }
    }

    #[test]
    fn all_are_enabled_by_default() {
        assert_eq!(
            Invariants::default().enabled().count(),
            Invariant::ALL.len()
        );
        assert_eq!(Invariants::none().enabled().count(), 0);
    }
}

//! The known bugs of kubeadm that lose data or the quorum. A comparison does not show those that it has no test for, or that both versions have.

use std::path::PathBuf;

use joinder_checks::expect::{Affected, Build, Builds};
use joinder_checks::plan::Plan;

use joinder_run::runner::{LoadError, base_plan_options, load_workflows};

/// The worst first.
const WORKFLOWS: [&str; 13] = [
    "bugs/rollback-loses-writes",
    "bugs/rollback-interrupted",
    "bugs/etcd-rollback",
    "bugs/rollback-when-full",
    "bugs/foreign-pod-rolls-back",
    "bugs/reset-founds-empty-cluster",
    "bugs/reset-after-failed-join",
    "bugs/reset-while-api-is-away",
    "bugs/reset-read-refused",
    "bugs/reset-without-manifest",
    "bugs/reset-list-answer-lost",
    "bugs/upgrade-takes-quorum",
    "bugs/backup-is-torn",
];

#[derive(Debug, Default)]
pub(crate) struct KnownLosses(Vec<(&'static str, Plan)>);

pub(super) struct KnownLoss<'a> {
    pub(super) workflow: &'a str,
    pub(super) summary: &'a str,
    /// Whether the old version is not known to have it.
    pub(super) is_new: bool,
}

impl KnownLosses {
    pub(crate) fn load() -> Result<Self, LoadError> {
        let options = base_plan_options(&[]);
        let mut losses = Vec::new();
        for workflow in WORKFLOWS {
            let files = load_workflows(&[PathBuf::from(workflow)], &options)?;
            let mut plans = files.into_iter().flat_map(|file| file.contents.plans);
            losses.extend(plans.next().map(|plan| (workflow, plan)));
        }
        Ok(Self(losses))
    }

    /// Those of the `new` version of kubeadm, beginning with the ones that the `old` one lacks.
    pub(super) fn select(&self, new: &str, old: &str) -> Vec<KnownLoss<'_>> {
        let mut losses: Vec<KnownLoss<'_>> = self
            .0
            .iter()
            .filter(|(_, plan)| affects(plan, new))
            .map(|(workflow, plan)| KnownLoss {
                workflow,
                summary: &plan.summary,
                is_new: !affects(plan, old),
            })
            .collect();
        losses.sort_by_key(|loss| !loss.is_new);
        losses
    }
}

fn affects(plan: &Plan, kubeadm: &str) -> bool {
    let builds = Builds {
        kubeadm: Build::Release(kubeadm.to_owned()),
        etcd: Build::Unknown,
    };
    let mut bugs = plan.known_bad.iter();
    bugs.any(|bug| bug.affects(&builds) == Affected::Yes)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use joinder_model::event::Harm;
    use joinder_run::runner::examples_in_group;

    #[test]
    fn each_known_bug_that_does_damage_is_listed() {
        let examples = examples_in_group(Path::new("bugs/"));
        let paths: Vec<PathBuf> = examples.iter().map(|bug| bug.name.clone().into()).collect();
        let files = load_workflows(&paths, &base_plan_options(&[])).expect("valid");
        assert!(files.len() > WORKFLOWS.len());

        for file in files {
            let mut bugs = file.contents.plans.iter().flat_map(|plan| &plan.known_bad);
            if bugs.any(|bug| Harm::DAMAGE.into_iter().any(|kind| bug.names_damage(kind))) {
                let name = file.path.with_extension("");
                assert!(
                    WORKFLOWS.iter().any(|listed| name.ends_with(listed)),
                    "{name:?}"
                );
            }
        }
    }

    #[test]
    fn the_rollback_is_new_only_since_the_patch_release_that_has_brought_it() {
        let losses = KnownLosses::load().expect("valid");

        for (new, old, expected) in [
            ("v1.36.8", "v1.36.0", Some(true)),
            ("v1.38.0-rc.0.12+0a1b", "v1.37.3", Some(false)),
            ("v1.36.6", "v1.36.0", None),
        ] {
            let selected = losses.select(new, old);
            let rollback = selected.iter().find(|loss| loss.workflow == WORKFLOWS[0]);
            assert_eq!(rollback.map(|loss| loss.is_new), expected, "{new}");
        }
    }
}

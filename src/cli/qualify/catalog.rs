//! The tests of `joinder qualify`: which examples run, and in which order.

use std::path::PathBuf;

use semver::Version;
use serde_json::{Value, json};

use crate::cli::args::VarArgs;
use crate::cli::{Ended, Failure, Output, load_workflows, stdout};
use crate::cluster::Topology;
use crate::plan::Step;
use crate::qualify::Test;

/// The examples that run, the most valuable first.
const TESTS: [&str; 30] = [
    "join/parallel",
    "bugs/promote-answer-lost",
    "bugs/list-answer-lost",
    "bugs/add-answer-lost",
    "bugs/list-lost-in-promotion",
    "bugs/rerun-on-voter",
    "bugs/never-starts",
    "bugs/learner-asked",
    "lifecycle/upgrade",
    "bugs/backup-under-load",
    "bugs/etcd-rollback",
    "bugs/rollback-loses-writes",
    "faults/etcd-killed",
    "faults/partition",
    "faults/pause",
    "faults/disk-full",
    "faults/managers",
    "faults/bandwidth",
    "cluster/reset-and-rejoin",
    "lifecycle/restore",
    "lifecycle/power-off",
    "lifecycle/member-lost",
    "lifecycle/quorum-lost",
    "lifecycle/certs-renewed",
    "bugs/upgrade-with-one-down",
    "join/five-parallel",
    "bugs/orphan-learner",
    "bugs/late-for-the-slot",
    "bugs/reset-takes-quorum",
    "bugs/killed-at-boundary",
];
/// The one that upgrades from the old version to the new one.
const UPGRADE: &str = "lifecycle/upgrade";

/// All cases of all examples. `versions`: the new and the old one.
pub(super) fn tests(versions: Option<(&Version, &Version)>) -> Result<Vec<Test>, Failure> {
    let mut all = Vec::new();
    for (path, loaded) in load_workflows::load(
        &TESTS.map(PathBuf::from),
        &load_workflows::request(&VarArgs::default()),
    )? {
        let workflow = path.display().to_string();
        let is_upgrade = workflow == UPGRADE;
        if is_upgrade && versions.is_some_and(|(new, old)| !can_upgrade(old, new)) {
            continue;
        }

        let takes_version = loaded.vars.contains("kubernetes");
        for plan in loaded.plans {
            let pairs: Vec<String> = plan
                .choice
                .iter()
                .map(|(name, value)| format!("{name}={value}"))
                .collect();
            let (case, options) = match versions {
                Some((new, _)) if is_upgrade => (
                    format!("to=v{new}"),
                    vec!["--var".into(), format!("to=v{new}")],
                ),
                _ if pairs.is_empty() => (String::new(), Vec::new()),
                _ => (pairs.join(" "), vec!["--case".into(), pairs.join(",")]),
            };
            let has_upgrade_step = plan
                .tasks
                .iter()
                .any(|task| matches!(task.step, Step::Upgrade(_)));
            all.push(Test {
                workflow: workflow.clone(),
                case,
                summary: plan.summary,
                options,
                is_upgrade,
                has_upgrade_step,
                takes_version,
            });
        }
    }
    Ok(all)
}

/// The cluster with the most Kubernetes nodes of all tests.
pub(super) fn largest_cluster() -> Result<Option<Topology>, Failure> {
    let workflows = load_workflows::load(
        &TESTS.map(PathBuf::from),
        &load_workflows::request(&VarArgs::default()),
    )?;
    let topologies = workflows
        .into_iter()
        .flat_map(|(_, loaded)| loaded.plans)
        .map(|plan| plan.topology);

    Ok(topologies
        .filter(|topology| topology.etcd.is_none())
        .max_by_key(|topology| topology.nodes.len()))
}

/// kubeadm upgrades by one minor version at most.
fn can_upgrade(old: &Version, new: &Version) -> bool {
    new > old && new.major == old.major && new.minor - old.minor <= 1
}

/// Prints the tests, the most valuable first.
pub(super) fn list(tests: &[Test], output: Output) -> Ended {
    let rows = tests
        .iter()
        .map(|test| [test.name(), test.summary.clone()])
        .collect();
    let data: Value = tests
        .iter()
        .map(|test| json!({"workflow": test.workflow, "case": test.case, "summary": test.summary}))
        .collect();
    stdout::rows(output, ["TEST", "SUMMARY"], rows, &data)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::arg_parsers::pair;

    #[test]
    fn each_upgrade_goes_to_the_version_and_the_image_that_are_tested() {
        let (new, old) = (Version::new(1, 37, 9), Version::new(1, 36, 9));

        let mut targets = Vec::new();
        for test in tests(Some((&new, &old))).expect("valid") {
            let args = test.arguments("v1.37.9", "first", Some("target"));
            let vars = args
                .windows(2)
                .filter(|two| two[0] == "--var")
                .map(|two| pair(&two[1]).expect("a pair"))
                .collect();
            let loaded = load_workflows::load(
                &[test.workflow.into()],
                &load_workflows::request(&VarArgs { vars }),
            )
            .expect("valid");

            for task in &loaded[0].1.plans[0].tasks {
                if let Step::Upgrade(upgrade) = &task.step {
                    assert!(
                        args.windows(2)
                            .any(|two| two == ["--upgrade-image", "target"]),
                        "{args:?}"
                    );
                    targets.push(upgrade.to.clone());
                }
            }
        }
        assert_eq!(targets, ["v1.37.9"; 3]);
    }
}

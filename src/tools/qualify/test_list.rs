//! The tests of a comparison: which built-in workflows run, and in which order.

use std::collections::BTreeSet;
use std::path::PathBuf;

use semver::Version;

use super::kubeadm_diff::OLDEST_COMPARED_MINOR;
use super::left_out::{Exclusion, LeftOutTests};
use super::test_definition::{Compared, Test};
use super::timing::MAX_TIMED_ROUNDS;
use joinder_checks::plan::{Plan, Step};
use joinder_cluster::Topology;
use joinder_cluster::node::Role;
use joinder_model::event::{Product, Substitution};
use joinder_model::ledger::file::LedgerEntry;
use joinder_run::planner::VERSION_VAR;
use joinder_run::runner::{
    ClusterOptions, LoadError, WorkflowFile, assignments, base_plan_options, load_workflows,
};
use joinder_run::split::Durations;

use Setup::{EachVersion, OldToNew, OpenBug, WithConfig};

/// The built-in workflows that run, ordered by what they find per minute, each with the first version of joinder that ran it. The
/// times of the first one are compared.
const TESTS: &[(&str, Setup, JoinderVersion)] = &[
    ("join/parallel", EachVersion, V0_2),
    (ALL_NODES_TEST, WithConfig, V0_9),
    // Cluster lifecycles run most of kubeadm's code.
    ("lifecycle/unusual", EachVersion, V0_4),
    ("lifecycle/bare", EachVersion, V0_4),
    ("lifecycle/unusual", OldToNew, V0_4),
    ("lifecycle/bare", OldToNew, V0_4),
    ("join/newer-nodes", OldToNew, V0_4),
    ("lifecycle/late-dependencies", EachVersion, V0_4),
    ("lifecycle/hosts", EachVersion, V0_4),
    // What must be refused.
    ("mistakes/token-invalid", EachVersion, V0_4),
    ("mistakes/ca-hash-wrong", EachVersion, V0_4),
    ("mistakes/certificate-key-wrong", EachVersion, V0_4),
    // Bugs that some versions have.
    ("bugs/promote-answer-lost", EachVersion, V0_2),
    ("bugs/list-answer-lost", EachVersion, V0_2),
    ("bugs/add-answer-lost", EachVersion, V0_2),
    ("bugs/list-lost-in-promotion", EachVersion, V0_2),
    ("bugs/rerun-on-voter", EachVersion, V0_2),
    ("bugs/never-starts", EachVersion, V0_2),
    ("bugs/learner-asked", EachVersion, V0_2),
    ("lifecycle/upgrade", OldToNew, V0_2),
    ("bugs/backup-under-load", EachVersion, V0_2),
    ("bugs/etcd-rollback", EachVersion, V0_2),
    ("bugs/rollback-loses-writes", EachVersion, V0_2),
    // Faults and recovery.
    ("cluster/drill", EachVersion, V0_9),
    ("faults/etcd-killed", EachVersion, V0_2),
    ("faults/partition", EachVersion, V0_2),
    ("faults/pause", EachVersion, V0_2),
    ("faults/disk-full", EachVersion, V0_2),
    ("faults/managers", EachVersion, V0_2),
    ("faults/bandwidth", EachVersion, V0_2),
    ("cluster/reset-and-rejoin", EachVersion, V0_2),
    ("lifecycle/restore", EachVersion, V0_2),
    ("lifecycle/power-off", EachVersion, V0_2),
    ("lifecycle/member-lost", EachVersion, V0_2),
    ("lifecycle/quorum-lost", EachVersion, V0_2),
    ("lifecycle/certs-renewed", EachVersion, V0_2),
    ("bugs/upgrade-with-one-down", EachVersion, V0_2),
    ("join/five-parallel", EachVersion, V0_2),
    // Open bugs, so that a fix is noticed.
    ("bugs/init-waits-one-minute", OpenBug, V0_4),
    ("bugs/patched-healthz-port", OpenBug, V0_4),
    ("bugs/upgrade-without-coredns", OpenBug, V0_4),
    ("bugs/upgrade-panics", OpenBug, V0_4),
    ("bugs/reset-after-failed-join", OpenBug, V0_4),
    ("bugs/reset-read-refused", OpenBug, V0_4),
    ("bugs/reset-while-api-is-away", OpenBug, V0_4),
    ("bugs/reset-without-manifest", OpenBug, V0_4),
    ("bugs/reset-founds-empty-cluster", OpenBug, V0_4),
    ("bugs/reset-keeps-etcd-data", OpenBug, V0_4),
    ("bugs/join-read-refused", OpenBug, V0_4),
    ("bugs/join-config-answer-lost", OpenBug, V0_4),
    ("bugs/init-read-refused", OpenBug, V0_4),
    ("bugs/upgrade-job-answer-lost", OpenBug, V0_4),
    ("bugs/voter-without-taint", OpenBug, V0_4),
    ("bugs/token-ends-during-join", OpenBug, V0_4),
    ("bugs/member-leaves-during-join", OpenBug, V0_4),
    ("bugs/corefile-answer-lost", OpenBug, V0_4),
    ("bugs/backup-is-torn", OpenBug, V0_4),
    ("bugs/upgrade-takes-quorum", OpenBug, V0_4),
    // Pitfalls of the design.
    ("bugs/orphan-learner", EachVersion, V0_2),
    ("bugs/late-for-the-slot", EachVersion, V0_2),
    ("bugs/reset-takes-quorum", EachVersion, V0_2),
    ("bugs/killed-at-boundary", EachVersion, V0_2),
];
/// The only workflow of `--quick`.
const QUICK_TEST: &str = "lifecycle/unusual";
/// Joins all nodes of `--config`. The other tests have the nodes that they need.
const ALL_NODES_TEST: &str = "join/untimed";
/// Tests the kubelet's part of an upgrade, so it takes no shortcuts.
const PLAIN_UPGRADE_TEST: &str = "lifecycle/upgrade";
/// The workflow whose times are compared.
const TIMED_TEST: &str = TESTS[0].0;
/// The workflows that joinder 0.4 has added need v1beta4, and the phases of `kubeadm upgrade apply`.
const OLDEST_MINOR_OF_V0_4: u64 = 32;

/// Major and minor.
type JoinderVersion = (u64, u64);
const V0_2: JoinderVersion = (0, 2);
const V0_4: JoinderVersion = (0, 4);
const V0_9: JoinderVersion = (0, 9);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Setup {
    EachVersion,
    /// The cluster starts with the old version, and the workflow's variable `to` is the new one.
    OldToNew,
    /// Like `EachVersion`, for the minor versions that its `knownBad` lists. With others, the bug would be an unexplained failure.
    OpenBug,
    /// Like `EachVersion`, but only with `--config`.
    WithConfig,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct VersionPair<'a> {
    pub new: &'a Version,
    pub(crate) old: &'a Version,
}

impl VersionPair<'_> {
    pub(crate) fn can_compare_kubeadm(self) -> bool {
        self.new.min(self.old).minor >= OLDEST_COMPARED_MINOR
    }

    pub(crate) fn have_same_minor(self) -> bool {
        (self.new.major, self.new.minor) == (self.old.major, self.old.minor)
    }

    /// Whether kubeadm can upgrade from the old version to the new one: only upwards, and by at most one minor version.
    fn allows_upgrade(self) -> bool {
        let Self { new, old } = self;
        new > old && new.major == old.major && new.minor - old.minor <= 1
    }
}

#[derive(Default)]
pub(crate) struct TestList {
    pub tests: Vec<Test>,
    pub(crate) left_out: LeftOutTests,
}

/// Lists the tests of a comparison: one for each set of matrix values of each workflow in [`TESTS`].
///
/// `versions` decide which tests apply. They are not needed to print the list.
pub(crate) fn load_tests(
    versions: Option<VersionPair<'_>>,
    cluster: &ClusterOptions,
    durations: &Durations,
) -> Result<TestList, LoadError> {
    // One workflow is enough to report a mistake in the options before anything starts.
    load_workflows(&[TIMED_TEST.into()], &cluster.plan_options(&[])?)?;

    let mut list = TestList::default();
    for (file, &(_, setup, since)) in load_test_workflows()?.iter().zip(TESTS) {
        if setup == WithConfig && cluster.config.is_none() {
            continue;
        }
        for plan in &file.contents.plans {
            let mut test = test_from_plan(file, plan, versions, durations);
            if setup == OldToNew {
                test = from_old_to_new(test, plan, versions);
            }

            let exclusion =
                versions.and_then(|versions| exclude_for_versions(versions, plan, setup, since));
            match exclusion.or_else(|| exclude_for_binaries(&test, cluster)) {
                Some(reason) => list.left_out.add(test.name(), reason),
                None => list.tests.push(test),
            }
        }
    }

    // Without versions, the two setups of one workflow have the same name.
    let mut names = BTreeSet::new();
    list.tests.retain(|test| names.insert(test.name()));
    Ok(list)
}

/// An upgrade keeps the user's kubeadm, but installs the kubelet and the etcd of a node image.
fn exclude_for_binaries(test: &Test, cluster: &ClusterOptions) -> Option<Exclusion> {
    let upgrades = test.has_upgrade_step || test.upgrades_old_to_new;
    let has_binary = cluster.kubelet.is_some() || cluster.etcd.is_some();
    (upgrades && has_binary).then_some(Exclusion::UpgradeReplacesBinary)
}

/// What no test of a qualification would have of the file of `--config`.
pub(crate) fn list_substitutions(
    cluster: &ClusterOptions,
    is_quick: bool,
) -> Result<Vec<Substitution>, LoadError> {
    if cluster.config.is_none() {
        return Ok(Vec::new());
    }
    let largest_test = if is_quick { QUICK_TEST } else { ALL_NODES_TEST };
    let files = load_workflows(&[largest_test.into()], &cluster.plan_options(&[])?)?;

    let mut substitutions = Vec::new();
    for plan in files.iter().flat_map(|file| &file.contents.plans) {
        // The tests have other versions of Kubernetes than the file.
        let unused_nodes = plan
            .config_substitutions()
            .iter()
            .filter(|it| matches!(it, Substitution::UnusedNode { .. }));
        substitutions.extend(unused_nodes.cloned());

        if let (Some(config), Some(version)) = (&plan.config, &plan.cluster.etcd.version)
            && config.chosen_versions.contains(&Product::Etcd)
        {
            substitutions.push(Substitution::EtcdOfRelease {
                file: config.file.display().to_string(),
                version: version.clone(),
            });
        }
    }
    Ok(substitutions)
}

pub(crate) fn load_quick_tests(
    cluster: &ClusterOptions,
    durations: &Durations,
) -> Result<Vec<Test>, LoadError> {
    let mut tests = Vec::new();
    for file in load_workflows(&[PathBuf::from(QUICK_TEST)], &cluster.plan_options(&[])?)? {
        for plan in &file.contents.plans {
            tests.push(test_from_plan(&file, plan, None, durations));
        }
    }
    Ok(tests)
}

/// `--quick` writes to the same ledger, with whichever patch release and etcd it finds. Its rounds bind no later call to those.
pub(crate) fn shows_full_qualification(round: &LedgerEntry) -> bool {
    round.workflow != QUICK_TEST
}

/// Whether this version of joinder did not have the test yet.
pub(super) fn is_added_after(test: &Test, joinder: &str) -> bool {
    let Ok(Version { major, minor, .. }) = joinder.parse() else {
        return false;
    };
    // `qualify` itself is not older than that, but it reads the ledgers of `run` too.
    let version = (major, minor).max(V0_2);
    TESTS
        .iter()
        .any(|(workflow, _, since)| test.workflow == *workflow && version < *since)
}

pub(super) fn predates_kubeadm_diff(joinder: &str) -> bool {
    Version::parse(joinder).is_ok_and(|version| (version.major, version.minor) < V0_4)
}

fn exclude_for_versions(
    versions: VersionPair<'_>,
    plan: &Plan,
    setup: Setup,
    since: JoinderVersion,
) -> Option<Exclusion> {
    if since == V0_4 && versions.new.min(versions.old).minor < OLDEST_MINOR_OF_V0_4 {
        return Some(Exclusion::NeedsMinor(OLDEST_MINOR_OF_V0_4));
    }
    for version in [versions.old, versions.new] {
        if let Err(error) = plan.check_supported_by(&format!("v{version}"), None) {
            return Some(Exclusion::Unsupported(error.to_string()));
        }
    }

    let is_bug_known = lists_minor(plan, versions.new) && lists_minor(plan, versions.old);
    match setup {
        OldToNew if !versions.allows_upgrade() => Some(Exclusion::NoUpgradePath),
        OpenBug if !is_bug_known => Some(Exclusion::BugNotKnown),
        _ => None,
    }
}

/// Whether the workflow has a known bug in one of the two minor versions, or in any if they are not known.
fn may_have_known_bug(plan: &Plan, versions: Option<VersionPair<'_>>) -> bool {
    match versions {
        Some(versions) => lists_minor(plan, versions.old) || lists_minor(plan, versions.new),
        None => !plan.known_bad.is_empty(),
    }
}

fn lists_minor(plan: &Plan, version: &Version) -> bool {
    let minor = format!("{}.{}", version.major, version.minor);
    plan.known_bad
        .iter()
        .any(|bug| bug.kubeadm.contains_key(&minor))
}

/// Makes the test run with `--var to=VERSION`. The ledger records that assignment as the round's case, so the test must have it as
/// its case too, to find its rounds.
fn from_old_to_new(test: Test, plan: &Plan, versions: Option<VersionPair<'_>>) -> Test {
    let vars =
        Vec::from_iter(versions.map(|versions| ("to".to_owned(), format!("v{}", versions.new))));
    Test {
        case: assignments(&vars).join(" "),
        vars,
        upgrades_old_to_new: true,
        has_upgrade_step: plan
            .tasks
            .iter()
            .any(|task| matches!(task.step, Step::Upgrade(_))),
        compared: Compared::Failures,
        ..test
    }
}

/// Builds the test for one case of a workflow file, that is, for one set of values from its matrix.
fn test_from_plan(
    file: &WorkflowFile,
    plan: &Plan,
    versions: Option<VersionPair<'_>>,
    durations: &Durations,
) -> Test {
    let workflow = file.path.display().to_string();
    let is_timed = workflow == TIMED_TEST;
    let has_upgrade_step = plan
        .tasks
        .iter()
        .any(|task| matches!(&task.step, Step::Upgrade(upgrade) if upgrade.installs_release()));
    let compared = if plan.tasks.iter().any(|task| task.expect.changes.is_some()) {
        Compared::Steps
    } else if is_timed || may_have_known_bug(plan, versions) {
        Compared::Results
    } else {
        Compared::Failures
    };

    Test {
        upgrades_old_to_new: false,
        compared,
        timed_rounds: if is_timed { MAX_TIMED_ROUNDS } else { 0 },
        control_plane_count: plan.topology.count_nodes(Role::ControlPlane).into(),
        round_time: durations.expected_time_of(plan),
        only_side: None,
        shortens_upgrades: workflow != PLAIN_UPGRADE_TEST
            && plan
                .tasks
                .iter()
                .any(|task| matches!(task.step, Step::Upgrade(_))),
        workflow,
        case: assignments(&plan.matrix_values).join(" "),
        summary: plan.summary.clone(),
        matrix_values: plan.matrix_values.clone(),
        vars: Vec::new(),
        has_upgrade_step,
        has_kubernetes_variable: file.contents.vars.contains(VERSION_VAR),
    }
}

/// Of the Kubernetes clusters that the tests create, the one with the most nodes. Clusters of etcd alone do not count.
pub(crate) fn largest_cluster() -> Result<Option<Topology>, LoadError> {
    let plans = load_test_workflows()?
        .into_iter()
        .flat_map(|file| file.contents.plans);
    let kubernetes_clusters = plans
        .map(|plan| plan.topology)
        .filter(|topology| topology.etcd_only.is_none());

    Ok(kubernetes_clusters.max_by_key(|topology| topology.nodes.len()))
}

fn load_test_workflows() -> Result<Vec<WorkflowFile>, LoadError> {
    let options = base_plan_options(&[]);
    let mut files = Vec::new();
    for (workflow, ..) in TESTS {
        files.extend(load_workflows(&[PathBuf::from(workflow)], &options)?);
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_upgrade_goes_to_the_version_and_the_image_that_are_tested() {
        let versions = VersionPair {
            new: &Version::new(1, 37, 9),
            old: &Version::new(1, 36, 9),
        };

        let cluster = ClusterOptions {
            upgrade_image: Some("target".into()),
            ..ClusterOptions::default()
        };

        let mut targets = Vec::new();
        for test in load_tests(Some(versions), &cluster, &Durations::default())
            .expect("valid")
            .tests
        {
            let spec = test.describe_run("v1.37.9", cluster.clone());
            for task in &spec.plan().expect("valid").tasks {
                if let Step::Upgrade(upgrade) = &task.step
                    && upgrade.installs_release()
                {
                    assert!(
                        spec.command().contains("--upgrade-image target"),
                        "{spec:?}"
                    );
                    targets.push(upgrade.to.clone());
                }
            }
        }
        assert_eq!(targets, ["v1.37.9"; 5]);
    }

    #[test]
    fn each_test_can_run_with_both_versions_whichever_its_workflow_names() {
        let cluster = ClusterOptions {
            image: Some("initial".into()),
            ..ClusterOptions::default()
        };

        for minor in [31, 38] {
            let (new, old) = (&Version::new(1, minor, 9), &Version::new(1, minor - 1, 9));
            let versions = Some(VersionPair { new, old });
            for test in load_tests(versions, &cluster, &Durations::default())
                .expect("valid")
                .tests
            {
                let new_initial = if test.upgrades_old_to_new { old } else { new };
                for initial in [old, new_initial] {
                    let spec = test.describe_run(&format!("v{initial}"), cluster.clone());

                    let plan = spec.plan();

                    let plan = plan.unwrap_or_else(|error| panic!("{}: {error}", spec.command()));
                    let support = plan.check_supported_by(&format!("v{initial}"), None);
                    assert!(support.is_ok(), "{}: {support:?}", spec.command());
                }
            }
        }
    }

    #[test]
    fn the_old_version_runs_a_fixed_bug_only_if_its_minor_version_had_it() {
        for (workflow, old_minor, is_needed) in [
            ("bugs/add-answer-lost", 31, true),
            ("bugs/add-answer-lost", 36, false),
            ("bugs/promote-answer-lost", 36, true),
            ("bugs/promote-answer-lost", 37, false),
        ] {
            let versions = VersionPair {
                new: &Version::new(1, old_minor + 1, 0),
                old: &Version::new(1, old_minor, 0),
            };

            let tests = load_tests(
                Some(versions),
                &ClusterOptions::default(),
                &Durations::default(),
            )
            .expect("valid")
            .tests;

            let test = tests
                .iter()
                .find(|test| test.workflow == workflow)
                .expect("listed");
            assert_eq!(test.needs_old_result(), is_needed, "{workflow} {old_minor}");
        }
    }

    #[test]
    fn no_test_has_a_fast_cluster_whose_rounds_would_not_count() {
        for file in load_test_workflows().expect("valid") {
            for plan in &file.contents.plans {
                assert!(!plan.cluster.fast, "{}", file.path.display());
            }
        }
    }

    #[test]
    fn a_custom_kubeadm_is_upgraded_and_open_bugs_run_where_they_are_known() {
        let has_test = |minor, workflow: &str| {
            let version = &Version::new(1, minor, 3);
            let versions = VersionPair {
                new: version,
                old: version,
            };
            let cluster = ClusterOptions {
                kubeadm: Some("kubeadm".into()),
                ..ClusterOptions::default()
            };
            let tests = load_tests(Some(versions), &cluster, &Durations::default())
                .expect("valid")
                .tests;
            tests.iter().any(|test| test.workflow == workflow)
        };

        assert!(has_test(36, "bugs/rollback-loses-writes"));
        assert!(has_test(36, "bugs/join-read-refused"));
        assert!(!has_test(34, "bugs/join-read-refused"));
    }
}

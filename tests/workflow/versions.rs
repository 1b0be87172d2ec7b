//! Versions of Kubernetes in workflows: a new default version changes no shipped file.

use std::collections::BTreeSet;
use std::path::Path;

use joinder_containers::image::default_versions::kubernetes_minor;
use joinder_run::kinder_language::{plan_workflow_file, plan_workflow_text};
use joinder_run::planner::PlanOptions;

use crate::files::files_below;

/// Files that need one version, although they have no `knownBad`.
const PINNED: [&str; 4] = [
    // It turns off a feature gate that later versions do not have.
    "capi/node-before-etcd.yaml",
    // These are parts of upgrades.
    "kinder/check-upgraded-tasks.yaml",
    "kinder/upgrade-artifacts-tasks.yaml",
    // Only kubeadm 1.31 and older can add a member as a voter.
    "legacy/learner-mode.yaml",
];

/// The minor versions of Kubernetes outside of a workflow's comments.
fn minor_versions_in(workflow: &str) -> BTreeSet<u64> {
    workflow
        .lines()
        .filter(|line| !line.trim_start().starts_with('#'))
        .flat_map(|line| line.split(|c: char| !c.is_ascii_alphanumeric() && c != '.'))
        .filter_map(|word| word.strip_prefix("v1.")?.split('.').next()?.parse().ok())
        // Lower ones are Cluster API's, or too old on purpose.
        .filter(|minor| *minor > 30)
        .collect()
}

#[test]
fn a_workflow_names_a_version_only_for_a_known_bug_an_upgrade_or_a_skew() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("workflows");

    let mut pinned = Vec::new();
    for file in files_below(&root) {
        let text = std::fs::read_to_string(&file).expect("a file");
        // An upgrade or a skew names several versions, which do not depend on the default.
        if minor_versions_in(&text).len() == 1 && !text.contains("\nknownBad:") {
            pinned.push(file.strip_prefix(&root).expect("below").to_owned());
        }
    }

    assert_eq!(
        pinned,
        PINNED.map(Path::new),
        "leave the version out, or resolve the label `default`"
    );
}

/// Stored searches and the parts of a run are identified by the planned workflow, so it must keep its version.
#[test]
fn an_example_is_planned_as_if_it_named_the_default_version() {
    for example in [
        "workflows/join/parallel.yaml",
        "workflows/explore/join.yaml",
    ] {
        let planned =
            plan_workflow_file(Path::new(example), &PlanOptions::default()).expect("a plan");
        assert_eq!(
            planned.plans[0].workflow["cluster"]["kubernetes"],
            kubernetes_minor()
        );
    }
}

#[test]
fn a_staged_join_is_refused_if_a_feature_gate_turns_its_phase_off() {
    for (version, gate, is_planned) in [
        ("v1.34.3", "false", false),
        ("v1.33", "false", false),
        ("v1.34.3", "true", true),
    ] {
        let text = format!(
            "{{version: 2, cluster: {{kubernetes: {version}, controlPlanes: 3,
              kubeadm: '{{kind: ClusterConfiguration, featureGates: {{ControlPlaneKubeletLocalMode: {gate}}}}}'}},
              tasks: [{{name: init, init: {{}}}}, {{name: join, join: {{order: staged}}}}]}}"
        );
        let result = plan_workflow_text(Path::new("x.yaml"), &text, &PlanOptions::default());
        assert_eq!(result.is_ok(), is_planned, "{version} {gate}");
    }
}

#[test]
fn a_staged_join_is_refused_only_if_no_fitting_patch_has_the_command() {
    for (version, is_planned) in [
        ("v1.32", false),
        ("v1.34", true),
        ("v1.34.2", false),
        ("v1.34.3", true),
    ] {
        let text = format!(
            "{{version: 2, cluster: {{kubernetes: {version}, controlPlanes: 3}},
              tasks: [{{name: init, init: {{}}}}, {{name: join, join: {{order: staged}}}}]}}"
        );
        let result = plan_workflow_text(Path::new("x.yaml"), &text, &PlanOptions::default());
        assert_eq!(result.is_ok(), is_planned, "{version}");
    }
}

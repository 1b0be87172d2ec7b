//! What `--config`, `lint` and `--pod-template` say about users' files. The translation itself is tested in `src/core/cluster`.

use std::fs;

use tempfile::TempDir;

use crate::labelled_inputs::check_labelled_inputs;
use crate::support::{joinder, path_arg, stderr_of};

#[test]
fn each_labelled_file_gets_its_answer() {
    check_labelled_inputs(
        "tests/data/config-mistakes",
        "create cluster --dry-run --config",
    );
}

#[test]
fn each_labelled_workflow_gets_its_answer() {
    check_labelled_inputs("tests/data/workflow-mistakes", "run --dry-run");
}

#[test]
fn the_mistakes_in_shipped_workflows_are_expected_ones() {
    let output = joinder(&["lint", "workflows"]);

    assert!(output.status.success(), "{}", stderr_of(&output));
}

#[test]
fn the_carets_stay_below_their_text_behind_a_masked_secret() {
    let key = "aaaa1111".repeat(8);
    let join = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: JoinConfiguration";
    for text in [
        format!("{join}\ncontrolPlane: {{certificateKey: {key}, oops: 1}}\n"),
        format!("{join}\ndiscovery: {{tlsBootstrapToken: abcdef.aaaa1111aaaa1111, oops: 1}}\n"),
    ] {
        let directory = TempDir::new().expect("a directory");
        let file = directory.path().join("join.yaml");
        fs::write(&file, text).expect("written");

        let printed = stderr_of(&joinder(&["lint", path_arg(&file)]));

        let column_of = |text: &str| printed.lines().find_map(|line| line.find(text));
        assert!(!printed.contains("aaaa1111"), "{printed}");
        assert!(column_of("^^^^").is_some(), "{printed}");
        assert_eq!(column_of("oops: 1"), column_of("^^^^"), "{printed}");
    }
}

#[test]
fn only_a_group_that_runs_kubeadm_can_expect_its_refusal() {
    let cluster =
        "{controlPlanes: 2, kubeadm: '{kind: InitConfiguration, bootstrapTokens: [{token: bad}]}'}";
    for (step, code) in [("cmd: 'true'", 3), ("join: {}", 0)] {
        let group =
            format!("{{name: g, ignoreError: true, group: {{tasks: [{{name: c, {step}}}]}}}}");
        let text =
            format!("version: 2\ncluster: {cluster}\ntasks: [{{name: i, init: {{}}}}, {group}]");
        let directory = TempDir::new().expect("a directory");
        let file = directory.path().join("w.yaml");
        fs::write(&file, text).expect("written");

        let output = joinder(&["lint", path_arg(&file)]);

        assert_eq!(output.status.code(), Some(code), "{}", stderr_of(&output));
    }
}

#[test]
fn capi_drops_the_identity_of_a_file_and_refuses_that_of_a_workflow() {
    let directory = TempDir::new().expect("a directory");
    let file = directory.path().join("mine.yaml");
    let workflow = directory.path().join("w.yaml");
    for document in [
        "{kind: ClusterConfiguration, clusterName: oak}",
        "{kind: InitConfiguration, bootstrapTokens: [{ttl: 24h0m0s}]}",
    ] {
        let cluster = format!("{{controlPlanes: 3, kubeadm: '{document}'}}");
        let text =
            format!("version: 2\ncluster: {cluster}\ntasks: [{{name: c, capi: {{replicas: 3}}}}]");
        fs::write(&file, document).expect("written");
        fs::write(&workflow, text).expect("written");

        let with_file = joinder(&[
            "run",
            "capi/scale",
            "--dry-run",
            "--config",
            path_arg(&file),
        ]);
        let refusal = stderr_of(&joinder(&["run", "--dry-run", path_arg(&workflow)]));

        assert!(with_file.status.success(), "{}", stderr_of(&with_file));
        assert!(refusal.contains("Cluster API sets"), "{refusal}");
    }
}

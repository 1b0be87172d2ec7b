//! Installers that do not do their job. Those that run kubeadm need real nodes.

use joinder_model::event::Outcome;

use crate::support::{FinishedRun, Rig, plan};

async fn run_installer(script: &str, timeout: &str) -> FinishedRun {
    let workflow = format!(
        "{{version: 2, cluster: {{name: one, controlPlanes: 2, workers: 1}},
          tasks: [{{name: install, timeout: {timeout}, install: {{cmd: sh, args: [-c, '{script}']}}}}]}}"
    );
    let run = Rig::with_empty_nodes()
        .run_in_real_time(&plan(&workflow))
        .await;
    run.assert_first_failure("install");
    run.assert_nothing_left();
    run
}

#[tokio::test]
async fn one_that_never_calls_kubeadm_fails_although_it_has_got_the_nodes() {
    let run = run_installer("echo $CLUSTER_CONTROL_PLANES; cat $ANSIBLE_INVENTORY", "1m").await;

    assert!(
        run.failure_reason()
            .contains("has never run `kubeadm init`")
    );
    let output = run.output().concat();
    assert!(output.contains("one-control-plane-1 one-control-plane-2"));
    assert!(output.contains(r#""one-worker-1": {"#));
}

#[tokio::test]
async fn one_that_fails_is_reported_with_its_exit_code() {
    let run = run_installer("exit 3", "1m").await;
    assert!(run.failure_reason().contains("exit code 3"));
}

#[tokio::test]
async fn one_that_hangs_times_out() {
    let run = run_installer("sleep 600", "2s").await;
    assert!(matches!(run.outcome("install"), Outcome::TimedOut { .. }));
}

#[tokio::test]
async fn its_kubeconfig_leads_to_the_test_cluster_even_before_init() {
    let run = run_installer("cat $KUBECONFIG", "1m").await;
    assert!(run.output().concat().contains("https://127.0.0.1:"));
}

#[tokio::test]
async fn an_ansible_without_the_plugin_gets_a_warning_however_it_ends() {
    for (script, timeout, is_expected) in [
        ("/missing/ansible-playbook site.yml", "1m", true),
        ("/missing/ansible all -a true || true", "1m", true),
        ("/missing/ansible all -a true; sleep 600", "2s", true),
        (
            "touch ${ANSIBLE_VARS_PLUGINS%%:*}/loaded.txt; /missing/ansible all",
            "1m",
            false,
        ),
        ("exit 3", "1m", false),
    ] {
        let messages = run_installer(script, timeout).await.messages();

        let has_warned = messages.contains("Ansible has not loaded joinder's plugin");
        assert_eq!(has_warned, is_expected, "{script}");
    }
}

//! Workflows with a configuration file, with templates for addresses, and with another network.

use std::path::Path;

use joinder_checks::plan::{Plan, Step};
use joinder_run::kinder_language::plan_workflow_text;
use joinder_run::planner::PlanOptions;

use crate::assertions::assert_contains;

const INIT: &str = "{name: init, init: {}}";

/// As if the workflow were next to the configuration files of the tests.
fn try_plan(text: &str) -> Result<Plan, String> {
    match plan_workflow_text(
        Path::new("tests/data/configs/x.yaml"),
        text,
        &PlanOptions::default(),
    ) {
        Ok(mut planned) => Ok(planned.plans.remove(0)),
        Err(problems) => Err(problems.to_string()),
    }
}

fn plan(cluster: &str, task: &str) -> Plan {
    try_plan(&format!(
        "{{version: 2, cluster: {cluster}, tasks: [{task}]}}"
    ))
    .unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn the_record_of_a_case_with_a_file_stands_alone_and_has_no_foreign_address() {
    let original = plan("{kubeadm: kubeadm-v1beta4.yaml}", INIT);

    let recorded = original.workflow.to_string();
    assert!(
        !recorded.contains("192.0.2.") && !recorded.contains(".yaml"),
        "{recorded}"
    );
    let again = try_plan(&recorded).expect("a plan");
    assert_eq!(again.cluster, original.cluster);
    assert_eq!(again.topology.nodes.len(), 3);
}

#[test]
fn the_workflows_own_settings_win_over_its_file() {
    let cluster = plan(
        "{kubeadm: kubeadm-v1beta4.yaml, kubernetes: v1.36, controlPlanes: 2}",
        INIT,
    )
    .cluster;

    assert_eq!(
        (cluster.kubernetes.as_deref(), cluster.control_planes),
        (Some("v1.36"), Some(2))
    );
}

#[test]
fn templates_have_the_addresses_of_nodes_and_of_the_endpoint() {
    let plan = plan(
        "{controlPlanes: 2, subnet: 10.213.9.0/24, ipFamily: dual-ipv6-first, endpoint: dns-name}",
        "{name: say, cmd: echo, args: ['{{ .cluster.cp2.host }} {{ .cluster.cp2.ipv4 }} {{ .cluster.endpoint.host }}']}, {name: up, create: {}}",
    );

    let Step::Cmd(cmd) = &plan.tasks[0].step else {
        panic!("no command")
    };
    assert_eq!(
        cmd.args,
        ["[fd00:10:213:9::12] 10.213.9.12 api.joinder.test"]
    );
}

#[test]
fn templates_have_the_endpoint_that_the_cluster_holds_itself() {
    let echo = "{name: say, cmd: echo, args: ['{{ .cluster.endpoint.address }} {{ .cluster.endpoint.host }} {{ .cluster.endpoint.port }}']}, {name: up, create: {}}";
    let with_endpoint = |value: &str| {
        format!(
            r#"endpoint: own, kubeadm: "kind: ClusterConfiguration\ncontrolPlaneEndpoint: {value}""#
        )
    };

    for (settings, expected) in [
        (
            "endpoint: own, ports: {endpoint: 8443}".to_owned(),
            "10.213.9.2 10.213.9.2 8443",
        ),
        (
            "endpoint: own, ipFamily: ipv6".to_owned(),
            "fd00:10:213:9::2 [fd00:10:213:9::2] 6443",
        ),
        (
            "endpoint: own, kubeadm: kubeadm-v1beta4.yaml, ports: {endpoint: 443}".to_owned(),
            "10.213.9.2 10.213.9.2 443",
        ),
        (
            with_endpoint("10.213.9.100:8443"),
            "10.213.9.100 10.213.9.100 8443",
        ),
        (
            with_endpoint("api.lab.test"),
            "10.213.9.2 api.lab.test 6443",
        ),
        (
            with_endpoint("{{ .cluster.cp2.host }}:443"),
            "10.213.9.12 10.213.9.12 443",
        ),
        (
            with_endpoint("{{ .cluster.endpoint.host }}:443"),
            "10.213.9.2 10.213.9.2 443",
        ),
        (
            with_endpoint("api.lab.test").replace("own", "load-balancer"),
            "10.213.9.2 10.213.9.2 6443",
        ),
        (
            with_endpoint("127.0.0.1:8443").replace("own", "first-node"),
            "10.213.9.11 10.213.9.11 6443",
        ),
    ] {
        let plan = plan(
            &format!("{{controlPlanes: 3, subnet: 10.213.9.0/24, {settings}}}"),
            echo,
        );

        let Step::Cmd(cmd) = &plan.tasks[0].step else {
            panic!("no command")
        };
        assert_eq!(cmd.args, [expected], "{settings}");
    }
}

#[test]
fn an_own_endpoint_that_nothing_can_hold_gets_a_warning() {
    const HOLDER: &str = "nodes: [{nodes: all, files: {/etc/kubernetes/manifests/vip.yaml: x}}]";
    let is_warned = |cluster: &str, tasks: &str| {
        let plan = plan(cluster, tasks);
        plan.warnings()
            .any(|warning| warning.contains("nothing holds"))
    };

    assert!(is_warned("{endpoint: own}", INIT));
    assert!(!is_warned(&format!("{{endpoint: own, {HOLDER}}}"), INIT));
    assert!(!is_warned(
        "{endpoint: own}",
        &format!("{{name: create, create: {{}}}}, {INIT}")
    ));
}

#[test]
fn an_own_endpoint_cannot_be_built_from_itself() {
    let documents =
        r"kind: ClusterConfiguration\ncontrolPlaneEndpoint: api.{{ .cluster.endpoint.host }}.test";
    let workflow = |kind: &str| {
        try_plan(&format!(
            r#"{{version: 2, cluster: {{endpoint: {kind}, subnet: 10.213.9.0/24, kubeadm: "{documents}"}}, tasks: [{INIT}]}}"#
        ))
    };

    let plan = workflow("load-balancer").expect("a plan");
    assert_contains(
        plan.cluster.kubeadm.as_deref().unwrap_or_default(),
        "Endpoint: api.10.213.9.2.test",
    );
    assert_contains(
        &workflow("own").expect_err("refused"),
        "{{ .cluster.endpoint.address }}",
    );
}

#[test]
fn a_cluster_gets_the_subnet_that_its_templates_were_given() {
    let plan = plan("{etcd: {args: {name: '{{ .cluster.cp1.address }}'}}}", INIT);

    let subnet = plan.cluster.subnet.expect("a subnet");
    assert_eq!(
        plan.cluster.etcd.args.0[0].1.0,
        subnet.replace(".0/24", ".11")
    );
}

#[test]
fn documents_inside_a_workflow_keep_their_addresses_and_get_a_warning_if_nodes_are_online() {
    let plan = plan(
        "{offline: false, kubeadm: '{kind: ClusterConfiguration, controlPlaneEndpoint: 203.0.113.5}'}",
        INIT,
    );

    assert_contains(
        plan.cluster.kubeadm.as_deref().unwrap_or_default(),
        "203.0.113.5",
    );
    assert_contains(&plan.topology.warnings.concat(), "may call: 203.0.113.5");
}

#[test]
fn a_configuration_file_is_refused_as_a_workflow_with_the_way_to_use_it() {
    let path = Path::new("tests/data/configs/kind.yaml");

    let problems = joinder_run::kinder_language::plan_workflow_file(path, &PlanOptions::default())
        .expect_err("no workflow");

    assert_contains(
        &problems.to_string(),
        "is a cluster of kind, not a workflow",
    );
    assert_contains(
        &problems.to_string(),
        "--config tests/data/configs/kind.yaml",
    );
}

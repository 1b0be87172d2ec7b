//! The workflows that joinder writes, such as `repro.yaml`, give the plans that they were made from.

use std::collections::BTreeMap;
use std::path::Path;

use joinder_checks::plan::Plan;
use joinder_cluster::config_file::ConfigFile;
use joinder_model::workflow::{ARTIFACTS_PLACEHOLDER, escape_workflow, templates_to_yaml, to_yaml};
use joinder_run::kinder_language::{plan_workflow_file, plan_workflow_text};
use joinder_run::planner::PlanOptions;
use joinder_system::arbitrary::check_texts;
use serde_json::{Value, json};

use crate::assertions::assert_contains;
use crate::files::files_below;

fn plan(text: &str) -> Plan {
    let file = plan_workflow_text(Path::new("a.yaml"), text, &PlanOptions::default());
    let mut file = file.unwrap_or_else(|problems| panic!("{problems}"));
    file.plans.remove(0)
}

fn write(plan: &Plan) -> String {
    let mut workflow = plan.workflow.clone();
    if !plan.chosen_addresses.is_empty() {
        workflow["cluster"]
            .as_object_mut()
            .expect("a map")
            .remove("subnet");
    }
    to_yaml(&workflow, &plan.chosen_addresses)
}

fn write_without_private_values(plan: &Plan) -> String {
    let mut workflow = escape_workflow(&plan.workflow);
    plan.private.insert_templates(&mut workflow);
    templates_to_yaml(&workflow, &BTreeMap::new())
}

fn tasks_and_documents(plan: &Plan) -> [&Value; 2] {
    [
        &plan.workflow["tasks"],
        &plan.workflow["cluster"]["kubeadm"],
    ]
}

#[test]
fn each_example_is_read_as_it_was_written() {
    let mut plans = Vec::new();
    for file in files_below(Path::new("workflows")) {
        let planned = plan_workflow_file(&file, &PlanOptions::default());
        plans.extend(planned.ok().and_then(|file| file.plans.into_iter().next()));
    }
    plans.retain(|plan| plan.workflow.is_object());
    assert!(plans.len() > 100);

    for original in plans {
        let text = to_yaml(&original.workflow, &BTreeMap::new());
        assert_eq!(plan(&text).workflow, original.workflow, "{text}");

        assert_eq!(
            plan(&write_without_private_values(&original)).tasks.len(),
            original.tasks.len()
        );

        let portable = write(&original);
        let again = plan(&portable);
        assert_eq!(
            tasks_and_documents(&again),
            tasks_and_documents(&original),
            "{portable}"
        );
        if let Some(prefix) = original.chosen_addresses.get("subnet.ipv4Prefix") {
            assert!(!portable.contains(&format!("{prefix}.")), "{portable}");
        }
    }
}

#[test]
fn text_that_looks_like_a_template_a_number_or_a_block_stays_text() {
    let words = [
        "echo",
        "{{ .a }}",
        "1e3",
        "True",
        "a: b #c",
        "ä\n",
        "a\n b",
        " a\nb",
        "a\nb\n\n",
        "a\n\n#b\n",
        "a\r\nb",
        "a\n\tb",
        "a\n  \nb",
    ];
    let exec = json!({"nodes": "cp1", "command": words});
    let workflow =
        json!({"version": 2, "tasks": [{"name": "a", "init": {}}, {"name": "b", "exec": exec}]});

    assert_eq!(
        plan(&to_yaml(&workflow, &BTreeMap::new())).workflow,
        workflow
    );
}

#[test]
fn only_the_addresses_of_a_subnet_that_joinder_has_chosen_become_templates() {
    let script = "{{ .cluster.cp1.ipv4 }}:80 [{{ .cluster.cp1.ipv6 }}] {{ .cluster.subnet.ipv4Prefix }}.110 1{{ .cluster.cp1.ipv4 }}";
    let with_cluster = |cluster: &str| {
        let tasks = json!([{"name": "a", "init": {}}, {"name": "b", "exec": {"nodes": "cp1", "script": script}}]);
        write(&plan(&format!(
            "{{version: 2, cluster: {cluster}, tasks: {tasks}}}"
        )))
    };

    assert_contains(
        &with_cluster("{ipFamily: dual}"),
        "{{ .cluster.cp1.address }}:80 [{{ .cluster.cp1.ipv6 }}] {{ .cluster.subnet.ipv4Prefix }}.110 110.213.",
    );
    assert_contains(
        &with_cluster("{ipFamily: dual, subnet: 10.9.8.0/24}"),
        "10.9.8.11:80 [fd00:10:9:8::11] 10.9.8.110",
    );
}

#[test]
fn any_text_is_read_as_it_was_written() {
    check_texts(500, |text| {
        let text = text.replace('\0', "");
        let args = [
            text.clone(),
            format!("a\n{text}b\n"),
            format!("{text}\u{7f}\u{fffe}\u{feff}"),
            format!("{text}{{{{{text}"),
            format!("{text}{{{ARTIFACTS_PLACEHOLDER}{text}"),
        ];
        let files = json!({format!("/etc/a{}b", text.replace(['/', '\n'], "")): text});
        let workflow = json!({
            "version": 2,
            "summary": text,
            "cluster": {"nodes": [{"nodes": "all", "files": files}]},
            "tasks": [{"name": "i", "init": {}}, {"name": "a", "cmd": "echo", "args": args}],
        });

        assert_eq!(
            plan(&to_yaml(&workflow, &BTreeMap::new())).workflow,
            workflow
        );
    });
}

#[test]
fn a_foreign_host_is_replaced_everywhere_and_becomes_no_node() {
    let original = plan(
        r"version: 2
cluster:
  subnet: 10.9.8.0/24
  kubeadm: |
    {kind: InitConfiguration, localAPIEndpoint: {advertiseAddress: 192.0.2.1}}
    ---
    kind: ClusterConfiguration
    networking: {podSubnet: 172.29.0.0/16}
    etcd: {local: {serverCertSANs: [etcd, 10.9.8.11, DB.Corp.Example, '2001:0db8::1']}}
    apiServer: {extraEnvs: [{name: NO_PROXY, value: '198.51.100.0/24,172.29.0.0/16'}]}
tasks:
- {name: a, init: {}}
- {name: b, exec: {nodes: cp1, script: 'ip address add 192.0.2.1/32 dev lo; ping 192.0.2.10'}}
",
    );

    let written = write_without_private_values(&original);

    for expected in [
        "advertiseAddress: 10.9.8.254}",
        "ip address add 10.9.8.254/32 dev lo; ping 192.0.2.10",
        "podSubnet: 172.29.0.0/16",
        "etcd: {local: {serverCertSANs: [etcd, 10.9.8.11, host-",
        "'10.9.8.0/24,172.29.0.0/16'",
    ] {
        assert_contains(&written, expected);
    }
    assert!(
        !written.contains("Corp") && !written.contains("db8"),
        "{written}"
    );
}

#[test]
fn a_template_keeps_its_place_when_a_configuration_file_adds_documents_and_nodes() {
    let config = "{kind: Cluster, apiVersion: kind.x-k8s.io/v1alpha4, featureGates: {A: true}, nodes: [{labels: {a: b}}]}";
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, config).unwrap();
    let options = PlanOptions {
        env: [("PRIVATE".to_owned(), "madeUp9x7".to_owned())].into(),
        ..PlanOptions::default()
    };
    let text = "version: 2
cluster:
  kubeadm: '{kind: ClusterConfiguration, clusterName: {{ .env.PRIVATE }}}'
  nodes: [{nodes: all, env: {A: '{{ .env.PRIVATE }}'}, files: {/etc/a: 'is {{ .env.PRIVATE }}'}}]
tasks: [{name: a, init: {}}]";
    let mut with_config = options.clone();
    with_config.cluster.config = Some(ConfigFile::read(file.path()).unwrap().into());
    let original = plan_workflow_text(Path::new("a.yaml"), text, &with_config)
        .unwrap()
        .plans
        .remove(0);
    assert_eq!(original.workflow["cluster"]["nodes"][0]["env"], Value::Null);

    let written = write_without_private_values(&original);

    assert!(!written.contains("madeUp"), "{written}");
    let again = plan_workflow_text(Path::new("a.yaml"), &written, &options)
        .unwrap()
        .plans
        .remove(0);
    assert_eq!(again.workflow["cluster"], original.workflow["cluster"]);
}

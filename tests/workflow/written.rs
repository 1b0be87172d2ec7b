//! The workflows that joinder writes, such as `repro.yaml`, give the plans that they were made from.

use std::collections::BTreeMap;
use std::path::Path;

use joinder_model::workflow::to_yaml;
use joinder_tasks::kinder::{plan_workflow_file, plan_workflow_text};
use joinder_tasks::plan::{Plan, PlanOptions};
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

//! Finds what a case's workflow has from the user's environment and network, and the templates that stand for it in `repro.yaml`.

use std::collections::BTreeMap;

use serde_json::Value;

use super::cluster_values::list_addresses;
use joinder_checks::plan::Plan;
use joinder_cluster::config_file::ForeignHosts;
use joinder_cluster::{Topology, preferred_subnet};
use joinder_model::event::PrivateValues;
use joinder_model::workflow::expand::Definitions;
use joinder_model::workflow::file::YamlNode;
use joinder_model::workflow::{escape_text, insert_address_templates};

/// `repro.yaml` has the values that these had in the run.
const PINNED_KEYS: [&str; 3] = [
    "/cluster/name",
    "/cluster/kubernetes",
    "/cluster/etcd/version",
];

/// The scalars of a workflow by their JSON pointers.
type Texts = BTreeMap<String, String>;

/// `written` is the tree of the plan's file, and `rendered` the same with its templates evaluated.
pub(super) fn find_private_values(
    plan: &Plan,
    written: &YamlNode,
    rendered: &YamlNode,
    definitions: &Definitions<'_>,
) -> PrivateValues {
    let mut planned = list_texts(&plan.workflow);
    let mut private = PrivateValues::default();

    // An empty entry of `invariants` is dropped, which moves the others.
    let omitted_keys = ["vars", "env", "invariants"];
    let rendered = list_texts(&rendered.to_json(&omitted_keys));
    for (pointer, template) in list_texts(&written.to_json(&omitted_keys)) {
        if definitions.find_inputs(&template, None).has_process_env()
            && !PINNED_KEYS.contains(&pointer.as_str())
            && let Some(value) = rendered.get(&pointer)
        {
            for (pointer, before, after) in find_in_plan(value, &pointer, &planned) {
                let text = escape_text(before) + &template + &escape_text(after);
                private.templates.insert(pointer.to_owned(), text);
                add_inputs(&template, None, definitions, &mut private);
            }
        }
    }

    for (name, value) in &plan.env {
        let pointer = format!("/env/{}", escape_pointer(name));
        let template = &definitions.file_env[name].text;
        if definitions
            .find_inputs(template, Some(name))
            .has_process_env()
        {
            private.templates.insert(pointer.clone(), template.clone());
            add_inputs(template, Some(name), definitions, &mut private);
        }
        planned.insert(pointer, value.clone());
    }

    // The record must not get a value that it would otherwise lack.
    for value in private.env.values_mut() {
        if !planned.values().any(|text| text.contains(value.as_str())) {
            value.clear();
        }
    }
    replace_foreign_hosts(plan, &planned, &mut private);
    private
}

/// Returns each place in the plan to which the `value` at `pointer` of the file has gone, with the text before and after it. Flags and
/// `--config` replace values, add documents to them, and add entries to `cluster.nodes`.
fn find_in_plan<'a>(
    value: &str,
    pointer: &str,
    planned: &'a Texts,
) -> Vec<(&'a str, &'a str, &'a str)> {
    if let Some((pointer, text)) = planned.get_key_value(pointer)
        && text == value
    {
        return vec![(pointer, "", "")];
    }

    let mut places = Vec::new();
    for (planned_pointer, text) in planned {
        if without_node_index(planned_pointer) == without_node_index(pointer)
            && let Some((before, after)) = text.rsplit_once(value)
        {
            places.push((planned_pointer.as_str(), before, after));
        }
    }
    places
}

fn without_node_index(pointer: &str) -> &str {
    match pointer.strip_prefix("/cluster/nodes/") {
        Some(rest) => rest.trim_start_matches(char::is_numeric),
        None => pointer,
    }
}

/// Adds the vars and the variables of the environment without which a template cannot be evaluated.
fn add_inputs(
    template: &str,
    defined_env: Option<&str>,
    definitions: &Definitions<'_>,
    private: &mut PrivateValues,
) {
    let inputs = definitions.find_inputs(template, defined_env);
    for name in inputs.process_env {
        let value = definitions.process_env[&name].clone();
        private.env.insert(name, value);
    }

    for (name, value) in &definitions.values.vars {
        if inputs.vars.contains(name) {
            let kept = definitions
                .template_of_var(name)
                .filter(|template| definitions.find_inputs(template, None).has_process_env());
            let template = kept.map_or_else(|| escape_text(value), str::to_owned);
            private.vars.insert(name.clone(), template);
        }
    }
}

/// Replaces the hosts in all texts, because a script or an expectation may name them too.
fn replace_foreign_hosts(plan: &Plan, planned: &Texts, private: &mut PrivateValues) {
    let subnet = plan
        .topology
        .subnet
        .unwrap_or_else(|| preferred_subnet(&plan.topology.name, &[]));
    let hosts = ForeignHosts::find(&plan.workflow, &plan.topology, subnet);
    if hosts.0.is_empty() {
        return;
    }
    let addresses = list_addresses(&Topology {
        subnet: Some(subnet),
        ..plan.topology.clone()
    });

    for (pointer, text) in planned {
        let kept = private.templates.get(pointer).cloned();
        let template = kept.unwrap_or_else(|| escape_text(text));
        let mut replaced = hosts.replace_in(&template);
        if replaced == template {
            continue;
        }

        // `env` cannot read `.cluster`.
        if plan.topology.subnet.is_none() && !pointer.starts_with("/env/") {
            replaced = insert_address_templates(&replaced, &addresses);
        }
        private.templates.insert(pointer.clone(), replaced);
    }
    for template in private.vars.values_mut() {
        *template = hosts.replace_in(template);
    }
    private.hosts = hosts.0;
}

fn list_texts(workflow: &Value) -> Texts {
    let mut texts = Texts::new();
    add_texts(workflow, String::new(), &mut texts);
    texts
}

fn add_texts(value: &Value, pointer: String, texts: &mut Texts) {
    match value {
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                add_texts(item, format!("{pointer}/{index}"), texts);
            }
        }
        Value::Object(entries) => {
            for (key, entry) in entries {
                add_texts(entry, format!("{pointer}/{}", escape_pointer(key)), texts);
            }
        }
        Value::String(text) => {
            texts.insert(pointer, text.clone());
        }
        other => {
            texts.insert(pointer, other.to_string());
        }
    }
}

fn escape_pointer(key: &str) -> String {
    key.replace('~', "~0").replace('/', "~1")
}

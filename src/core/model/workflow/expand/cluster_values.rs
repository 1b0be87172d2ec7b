//! `{{ .cluster.cp2.address }}`: the names and addresses of a cluster's nodes and of its endpoint.

use super::references::{Reference, contains_template, find_references};
use super::template_values::ClusterValues;
use super::unknown_name::TemplateSource;
use crate::workflow::file::{Problem, YamlNode, YamlValue, closest_name};

const CLUSTER_PREFIX: &str = ".cluster";

/// Returns whether any template in this YAML tree refers to a value below `.cluster`.
pub fn uses_cluster_values(node: &YamlNode) -> bool {
    match &node.value {
        YamlValue::Scalar(scalar) => {
            contains_template(&scalar.text) && !find_cluster_references(&scalar.text).is_empty()
        }
        YamlValue::List(items) => items.iter().any(uses_cluster_values),
        YamlValue::Map(entries) => entries.iter().any(|entry| uses_cluster_values(&entry.node)),
    }
}

/// Returns the text of a template in which each reference such as `.cluster.cp2.address` is replaced by its value in
/// quotes, so that the template engine does not need to know these values. Fails at the first reference that has no
/// value.
pub(super) fn insert_cluster_values(
    source: TemplateSource<'_>,
    values: &ClusterValues,
) -> Result<String, Problem> {
    let mut text = String::new();
    let mut copied_until = 0;

    for reference in find_cluster_references(source.text) {
        let full_reference = leading_path(&source.text[reference.offset..]);
        // `.cluster.cp2.address` has the key `cp2.address`.
        let key = full_reference[CLUSTER_PREFIX.len()..].trim_start_matches('.');
        let Some(value) = values.get(key) else {
            let problem = Problem::at(
                source.locate(&reference),
                format!("there is no `{full_reference}`"),
            );
            return Err(problem.with_help(advise_on_unknown_value(key, values)));
        };

        text += &source.text[copied_until..reference.offset];
        text.push('"');
        text += value;
        text.push('"');
        copied_until = reference.offset + full_reference.len();
    }
    Ok(text + &source.text[copied_until..])
}

/// The names and dots at the start of a text: `.cluster.cp2.address` for `.cluster.cp2.address }}:2379`.
fn leading_path(text: &str) -> &str {
    let end = text.find(|c: char| !c.is_ascii_alphanumeric() && c != '.');
    &text[..end.unwrap_or(text.len())]
}

fn find_cluster_references(text: &str) -> Vec<Reference> {
    let mut references = find_references(text);
    references.retain(|reference| reference.source_text() == CLUSTER_PREFIX);
    references
}

/// Advice for a template that uses `.cluster.NAME`, where `name`, such as `cp2.address`, is not among the `values`.
fn advise_on_unknown_value(name: &str, values: &ClusterValues) -> String {
    let machine = name.split('.').next().unwrap_or_default();
    let fields = fields_of_machine(machine, values);
    if fields.is_empty() {
        advise_on_unknown_machine(machine, values)
    } else {
        format!("{machine} has: {}", fields.join(", "))
    }
}

/// For the machine `cp2`, the value `cp2.address` gives the field `address`.
fn fields_of_machine<'a>(machine: &str, values: &'a ClusterValues) -> Vec<&'a str> {
    let prefix = format!("{machine}.");
    values
        .keys()
        .filter_map(|name| name.strip_prefix(&prefix))
        .collect()
}

/// Suggests a machine with a similar name, or lists all machines.
fn advise_on_unknown_machine(machine: &str, values: &ClusterValues) -> String {
    let initial_machines: Vec<&str> = values
        .keys()
        .filter_map(|name| name.strip_suffix(".address"))
        .collect();
    // There are no values at all if the workflow's description of the cluster has errors.
    if initial_machines.is_empty() {
        return "the cluster has no addresses before its other mistakes are fixed".to_owned();
    }

    // A numbered node is not suggested: `cp4` is similar to `cp3`, but is hardly a typo for it.
    if let Some(meant) = closest_name(machine, initial_machines.iter().copied())
        && !meant.ends_with(char::is_numeric)
    {
        return format!("did you mean `{meant}`?");
    }
    format!("the cluster begins with: {}", initial_machines.join(", "))
}

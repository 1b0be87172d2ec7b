//! `{{ .cluster.cp2.address }}`: the names and addresses of a cluster's nodes and of its endpoint.

use super::references::{Reference, contains_template, find_references};
use super::template_values::ClusterValues;
use super::unknown_name::TemplateSource;
use crate::workflow::file::{Problem, YamlNode, YamlValue, closest_name};

const PREFIX: &str = ".cluster";

/// Returns whether any template in this YAML tree refers to a value below `.cluster`.
pub(crate) fn uses_cluster_values(node: &YamlNode) -> bool {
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
        let after_prefix = &source.text[reference.offset + PREFIX.len()..];
        let after_reference =
            after_prefix.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || c == '.');
        // For `.cluster.cp2.address`, `fields` is `.cp2.address`, and `name` is `cp2.address`.
        let fields = &after_prefix[..after_prefix.len() - after_reference.len()];
        let name = fields.trim_start_matches('.');
        let Some(value) = values.get(name) else {
            let problem = Problem::at(
                source.locate(&reference),
                format!("there is no `{PREFIX}{fields}`"),
            );
            return Err(problem.with_help(advise_on_unknown_value(name, values)));
        };

        text += &source.text[copied_until..reference.offset];
        text.extend(["\"", value, "\""]);
        copied_until = source.text.len() - after_reference.len();
    }
    Ok(text + &source.text[copied_until..])
}

fn find_cluster_references(text: &str) -> Vec<Reference> {
    let mut references = find_references(text);
    references.retain(|reference| reference.source_text() == PREFIX);
    references
}

/// Returns advice for a template that uses `.cluster.NAME`, where `name` is not among the `values`. A name has the form
/// `MACHINE.FIELD`, such as `cp2.address`. If the machine exists, its fields are listed. Otherwise a similar machine is
/// suggested, or all machines are listed.
fn advise_on_unknown_value(name: &str, values: &ClusterValues) -> String {
    let machine = name.split('.').next().unwrap_or_default();
    let fields: Vec<&str> = values
        .keys()
        .filter_map(|known| known.strip_prefix(machine)?.strip_prefix('.'))
        .collect();
    if !fields.is_empty() {
        return format!("{machine} has: {}", fields.join(", "));
    }

    let machines: Vec<&str> = values
        .keys()
        .filter_map(|known| known.strip_suffix(".address"))
        .collect();
    if machines.is_empty() {
        return "the cluster has no addresses before its other mistakes are fixed".to_owned();
    }

    match closest_name(machine, machines.iter().copied()) {
        Some(meant) if !meant.ends_with(char::is_numeric) => format!("did you mean `{meant}`?"),
        _ => format!("the cluster begins with: {}", machines.join(", ")),
    }
}

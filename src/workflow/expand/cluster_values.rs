//! `{{ .cluster.cp2.address }}`: the names and addresses of a cluster's nodes and of its endpoint.

use super::references::{Reference, contains_template, find_references};
use super::template_values::ClusterValues;
use super::unknown_name::TemplateSource;
use crate::workflow::file::{Problem, YamlNode, YamlValue, closest_name};

const PREFIX: &str = ".cluster";

/// Whether a template anywhere in this tree uses one of the values.
pub(crate) fn uses_cluster_values(node: &YamlNode) -> bool {
    match &node.value {
        YamlValue::Scalar(scalar) => {
            contains_template(&scalar.text) && !find_cluster_references(&scalar.text).is_empty()
        }
        YamlValue::List(items) => items.iter().any(uses_cluster_values),
        YamlValue::Map(entries) => entries.iter().any(|entry| uses_cluster_values(&entry.node)),
    }
}

/// Replaces each use of a value in a template by a string literal, so that the template engine need not know them.
pub(super) fn insert_cluster_values(
    source: TemplateSource<'_>,
    values: &ClusterValues,
) -> Result<String, Problem> {
    let mut text = String::new();
    let mut copied_until = 0;

    for reference in find_cluster_references(source.text) {
        let after_prefix = &source.text[reference.offset + PREFIX.len()..];
        let rest = after_prefix.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || c == '.');
        let fields = &after_prefix[..after_prefix.len() - rest.len()];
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
        copied_until = source.text.len() - rest.len();
    }
    Ok(text + &source.text[copied_until..])
}

fn find_cluster_references(text: &str) -> Vec<Reference> {
    let mut references = find_references(text);
    references.retain(|reference| reference.source_text() == PREFIX);
    references
}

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
    match closest_name(machine, machines.iter().copied()) {
        _ if machines.is_empty() => {
            "the cluster has no addresses before its other mistakes are fixed".to_owned()
        }
        Some(meant) if !meant.ends_with(char::is_numeric) => format!("did you mean `{meant}`?"),
        _ => format!("the cluster begins with: {}", machines.join(", ")),
    }
}

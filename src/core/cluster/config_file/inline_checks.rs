//! Checks kubeadm's documents inside a workflow in the same way as those of a file.

use semver::Version;

use super::document::Document;
use super::hidden_mistakes::warn_of_exclusive_settings;
use super::join_hazards::{describe_hazard, hazards_of_document};
use super::read::check_values;
use super::removed_settings::{describe_removed_settings, planned_version};
use super::yaml_to_json::{Reader, text_of};
use crate::kubeadm::overrides::JOIN_CONFIGURATION;
use joinder_diagnosis::FactKind;
use joinder_model::workflow::file::{Problem, YamlNode, YamlValue};
use joinder_model::workflow::{ClusterSpec, SelectorTerm};

/// joinder adds the endpoint itself, and the other two are among the refusals.
const IGNORED_HAZARDS: [FactKind; 3] = [
    FactKind::NoEndpoint,
    FactKind::InvalidEndpoint,
    FactKind::RemovedApiServerFlag,
];

#[derive(Debug, Default)]
pub struct InlineMistakes {
    /// What stops kubeadm, or a component that it starts.
    pub refusals: Vec<Problem>,
    /// What can break a later join.
    pub hazards: Vec<Problem>,
    /// Other likely mistakes, such as unknown keys.
    pub warnings: Vec<Problem>,
}

/// Checks the documents of one `kubeadm` key in a workflow with this `cluster`.
pub fn check_inline_documents(trees: Vec<YamlNode>, cluster: &ClusterSpec) -> InlineMistakes {
    let mut reader = Reader::for_inline_documents();
    let documents: Vec<Document> = trees
        .into_iter()
        .filter_map(|tree| read_patch(tree, &mut reader))
        .collect();
    let version = planned_version(cluster);

    check_values(&documents, version.as_ref(), &mut reader);
    let mut hazards = Vec::new();
    for document in &documents {
        warn_of_exclusive_settings(document, &mut reader);
        if let Some(version) = &version {
            for message in describe_removed_settings(document, version) {
                reader.warn_of_refusal(document.position("/kind"), message);
            }
        }
        hazards.extend(find_hazards(document, version.as_ref()));
    }

    let Reader {
        errors,
        mut warnings,
        mut refusals,
        ..
    } = reader;
    warnings.retain(|warning| !refusals.contains(warning));
    refusals.extend(errors);
    InlineMistakes {
        refusals,
        hazards,
        warnings,
    }
}

/// Returns `None` for an `UpgradeConfiguration`, for which there are no checks.
fn read_patch(mut tree: YamlNode, reader: &mut Reader) -> Option<Document> {
    Document::find_known_kind(text_of(&tree, "kind")?)?;
    // A patch is converted to the version of joinder's own document, whichever version it names.
    if let YamlValue::Map(entries) = &mut tree.value {
        entries.retain(|entry| entry.key != "apiVersion");
    }

    let mut document = Document::read(&tree, reader)?;
    // Unlike those of a file, several of these are for the same nodes.
    if document.kind == JOIN_CONFIGURATION {
        document.node_selector = Some(SelectorTerm::All);
    }
    Some(document)
}

fn find_hazards(document: &Document, version: Option<&Version>) -> Vec<Problem> {
    hazards_of_document(document, version)
        .iter()
        .filter(|hazard| !IGNORED_HAZARDS.contains(&hazard.kind))
        .map(|hazard| Problem::at(document.position("/kind"), describe_hazard(hazard)))
        .collect()
}

//! Feature gates, flags and admission plugins that Kubernetes has removed. A component exits if it is given one.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use semver::Version;
use serde::Deserialize;

use super::change_report::ConfigReport;
use super::document::{ADMISSION_PLUGINS_FLAG, Document, KUBERNETES_VERSION, setting_name};
use super::kind_cluster::version_of_image;
use super::read::{ConfigFile, Format};
use crate::kubeadm::api_versions::{FLAG_LISTS, V1BETA3};
use crate::kubeadm::flags_of_one_node::{API_SERVER_FLAGS, ETCD_FLAGS};
use crate::kubeadm::overrides::CLUSTER_CONFIGURATION;
use crate::kubeadm::version_rules::{VersionError, VersionRules};
use joinder_containers::image::default_versions::kubernetes_minor;
use joinder_containers::image::version::VersionRequest;
use joinder_model::event::Substitution;
use joinder_model::workflow::ClusterSpec;

static REMOVALS: LazyLock<Vec<Removal>> = LazyLock::new(|| {
    serde_saphyr::from_str(include_str!("removed_settings.yaml"))
        .expect("the built-in list is valid")
});

/// What one minor version has removed.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct Removal {
    minor: u64,
    kubeadm_gates: Vec<String>,
    /// The feature gates that all components share.
    gates: Vec<String>,
    admission_plugins: Vec<String>,
    /// By the JSON pointer of their list.
    flags: BTreeMap<String, Vec<String>>,
}

impl Removal {
    /// Describes each removed setting that a document has.
    fn find_in(&self, document: &Document) -> Vec<String> {
        let mut settings = Vec::new();

        let gates_of_document = if document.kind == CLUSTER_CONFIGURATION {
            &self.kubeadm_gates
        } else {
            &self.gates
        };
        let gates_in_map = gates_of_document
            .iter()
            .filter(|gate| document.value["featureGates"].get(gate).is_some());
        let gates_in_flags = self
            .gates
            .iter()
            .filter(|gate| has_gate_in_flag(document, gate));
        settings.extend(
            gates_in_map
                .chain(gates_in_flags)
                .map(|gate| format!("feature gate {gate}")),
        );

        for plugin in &self.admission_plugins {
            if lists_name(
                document.flag(API_SERVER_FLAGS, ADMISSION_PLUGINS_FLAG),
                plugin,
            ) {
                settings.push(format!("admission plugin {plugin}"));
            }
        }
        for (pointer, names) in &self.flags {
            for name in names
                .iter()
                .filter(|name| document.flag(pointer, name).is_some())
            {
                settings.push(format!("flag --{name} for {}", setting_name(pointer)));
            }
        }
        settings
    }
}

fn has_gate_in_flag(document: &Document, gate: &str) -> bool {
    FLAG_LISTS
        .into_iter()
        .filter(|pointer| *pointer != ETCD_FLAGS)
        .any(|pointer| lists_name(document.flag(pointer, "feature-gates"), gate))
}

/// Whether a flag's value such as `A,B` or `A=true,B=false` has this name.
fn lists_name(value: Option<&str>, name: &str) -> bool {
    value.is_some_and(|list| list.split([',', '=']).any(|word| word.trim() == name))
}

fn removals_up_to(version: &Version) -> impl Iterator<Item = &'static Removal> {
    REMOVALS
        .iter()
        .filter(|removal| removal.minor <= version.minor)
}

/// Returns the flags of the list at `pointer` that this version lacks.
pub(super) fn removed_flags(pointer: &str, version: &Version) -> Vec<&'static str> {
    removals_up_to(version)
        .filter_map(|removal| removal.flags.get(pointer))
        .flatten()
        .map(String::as_str)
        .collect()
}

/// A message for each setting of a document that this version lacks.
pub(super) fn describe_removed_settings(document: &Document, version: &Version) -> Vec<String> {
    let minor = version.minor;
    removals_up_to(version)
        .flat_map(|removal| removal.find_in(document))
        .map(|setting| {
            format!(
                "Kubernetes 1.{minor} has no {setting}, and does not start with it; remove it, or use an older version"
            )
        })
        .collect()
}

impl ConfigFile {
    pub(super) fn warn_of_removed_settings(&self, version: &Version, report: &mut ConfigReport) {
        // A file that names no version, or another one, may be right for the user's own.
        let is_own_version = self
            .stated_version()
            .is_some_and(|stated| stated.minor == version.minor);

        let mut messages = Vec::new();
        for document in &self.documents {
            messages.extend(describe_removed_settings(document, version));
        }
        if let Some(error) = self.find_refusal_of_v1beta3(version) {
            messages.push(format!(
                "{error}. The test cluster gets converted documents"
            ));
            if is_own_version {
                let file = self.path.display().to_string();
                report
                    .substitutions
                    .push(Substitution::ConvertedDocuments { file });
            }
        }

        for message in messages {
            if is_own_version {
                report.warn_of_refusal(&message);
            } else {
                report.warn(&message);
            }
        }
    }

    fn find_refusal_of_v1beta3(&self, version: &Version) -> Option<VersionError> {
        let has_v1beta3 = self
            .documents
            .iter()
            .any(|document| document.value["apiVersion"] == V1BETA3);
        if !has_v1beta3 || self.format != Format::Kubeadm {
            return None;
        }
        let rules = VersionRules::for_version(&version.to_string()).ok()?;
        rules.with_config_api("v1beta3").err()
    }

    /// The version of Kubernetes that the file itself names.
    pub(super) fn stated_version(&self) -> Option<Version> {
        match &self.stated_cluster.image {
            Some(image) => parse_version(&version_of_image(image)?),
            None => parse_version(self.text(CLUSTER_CONFIGURATION, KUBERNETES_VERSION)?),
        }
    }
}

/// The version of a test cluster, as far as it is known without looking into its image.
pub(super) fn planned_version(spec: &ClusterSpec) -> Option<Version> {
    match (&spec.image, &spec.kubernetes) {
        (Some(image), _) => parse_version(&version_of_image(image)?),
        (None, Some(version)) => parse_version(version),
        (None, None) => parse_version(kubernetes_minor()),
    }
}

fn parse_version(text: &str) -> Option<Version> {
    let release = VersionRequest::parse(text).ok()?.oldest_release();
    Version::parse(release.trim_start_matches('v')).ok()
}

#[cfg(test)]
mod tests {
    use joinder_model::event::upstream::kubeadm::NEWEST_KNOWN_MINOR;

    use super::*;

    #[test]
    fn the_list_reaches_the_newest_known_version() {
        let newest = REMOVALS.iter().map(|removal| removal.minor).max();

        assert_eq!(newest, Some(NEWEST_KNOWN_MINOR));
    }
}

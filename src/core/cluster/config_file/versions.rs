//! The versions of Kubernetes and etcd that a user's file names.

use super::change_report::ConfigReport;
use super::document::{ETCD_IMAGE_TAG, KUBERNETES_VERSION};
use super::read::ConfigFile;
use super::value_rule::is_placeholder;
use crate::kubeadm::overrides::CLUSTER_CONFIGURATION;
use crate::kubeadm::version_rules::VersionRules;
use joinder_containers::image::version::{Version, VersionRequest};
use joinder_model::event::Product;
use joinder_model::workflow::{ClusterSpec, Problems};

/// Whose version of Kubernetes counts if both a workflow and a file name one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VersionSource {
    PreferFile,
    PreferWorkflow,
}

impl ConfigFile {
    /// Gives `spec` the version in the file's tag of etcd's image, unless a flag or the workflow has chosen a version or an image.
    pub fn choose_etcd_version(
        &self,
        spec: &mut ClusterSpec,
        is_image_named: bool,
        report: &mut ConfigReport,
    ) {
        let tag = self.text(CLUSTER_CONFIGURATION, ETCD_IMAGE_TAG);
        let Some(tag) = tag.filter(|tag| !tag.is_empty()) else {
            return;
        };
        // What follows the version, as in `3.5.16-0`, numbers the builds of the image.
        let version = tag.split(['-', '@']).next().unwrap_or(tag);

        match (&spec.etcd.version, Version::parse_etcd(version)) {
            (Some(chosen), _) => report.add_replacement("etcd", version, chosen),
            (None, Ok(version)) if !is_image_named => {
                spec.etcd.version = Some(version.to_string());
                report.chosen_versions.push(Product::Etcd);
            }
            (None, _) => report.add_replacement("etcd", tag, "that of the node image"),
        }
    }

    /// Gives `spec` the file's node image or version of Kubernetes, unless the workflow's own choice takes precedence.
    ///
    /// The first of these counts: the workflow's image, the workflow's version (only with `PreferWorkflow`), the file's
    /// image, the file's version.
    pub(super) fn choose_version(
        &self,
        spec: &mut ClusterSpec,
        source: VersionSource,
        report: &mut ConfigReport,
    ) -> Result<(), Problems> {
        let other_choice = spec.image.as_deref().or(spec.kubernetes.as_deref());
        let file_version =
            self.kubernetes_version(other_choice.unwrap_or("joinder's default"), report)?;
        let file_image = self.stated_cluster.image.as_ref();
        let Some(file_choice) = file_image.or(file_version.as_ref()) else {
            return Ok(());
        };

        let workflow_choice = match source {
            VersionSource::PreferWorkflow => spec.image.as_ref().or(spec.kubernetes.as_ref()),
            VersionSource::PreferFile => spec.image.as_ref(),
        };

        if let Some(workflow_choice) = workflow_choice {
            report.add_replacement("Kubernetes", file_choice, workflow_choice);
        } else if let Some(image) = file_image {
            spec.image = Some(image.clone());
            spec.kubernetes = None;
        } else {
            self.check_version_is_supported(file_choice)?;
            spec.kubernetes = file_version;
            report.chosen_versions.push(Product::Kubernetes);
        }
        Ok(())
    }

    /// Returns the file's `kubernetesVersion` in the form `v1.36.3` or `v1.36`. Returns `None` if the file names no
    /// particular version. The test cluster then gets `fallback`.
    fn kubernetes_version(
        &self,
        fallback: &str,
        report: &mut ConfigReport,
    ) -> Result<Option<String>, Problems> {
        let Some(written) = self.text(CLUSTER_CONFIGURATION, KUBERNETES_VERSION) else {
            return Ok(None);
        };
        let text = without_wildcard_patch(written);
        if is_placeholder(written) || text.split('.').any(is_wildcard) {
            report.add_replacement("Kubernetes", written, fallback);
            return Ok(None);
        }
        // kubeadm also accepts a prefix, as in `ci/latest-1.36`.
        let version = text.rsplit('/').next().unwrap_or(text);

        let is_release_label = version.starts_with("stable") || version.starts_with("latest");
        if is_release_label {
            let minor_version = minor_version_of_label(version);
            if minor_version.is_none() {
                // A label such as `stable` names no particular version.
                report.add_replacement("Kubernetes", text, fallback);
            }
            return Ok(minor_version);
        }

        VersionRequest::parse(version).map_err(|_| self.invalid_version_error())?;
        Ok(Some(format!("v{}", version.trim_start_matches('v'))))
    }

    fn check_version_is_supported(&self, version: &str) -> Result<(), Problems> {
        let request = VersionRequest::parse(version).map_err(|_| self.invalid_version_error())?;
        if let Err(error) = VersionRules::for_version(&request.oldest_release()) {
            let problem = self.problem_at(KUBERNETES_VERSION, &error.to_string());
            let help =
                "to test the file with a newer version, change this, or add --kubernetes VERSION";
            return Err(self.error(problem.with_help(help)));
        }
        Ok(())
    }

    fn invalid_version_error(&self) -> Problems {
        let problem = self.problem_at(KUBERNETES_VERSION, "this is not a version of Kubernetes");
        self.error(problem.with_help("write it as in v1.36.3"))
    }
}

/// Returns `v1.36` for `stable-1.36`, and `None` for `stable` or `stable-1`.
fn minor_version_of_label(label: &str) -> Option<String> {
    let (_channel, version) = label.split_once('-')?;
    version.contains('.').then(|| format!("v{version}"))
}

/// People write `v1.31.x` for any patch release of `v1.31`.
fn without_wildcard_patch(version: &str) -> &str {
    match version.rsplit_once('.') {
        Some((minor, patch)) if minor.contains('.') && is_wildcard(patch) => minor,
        _ => version,
    }
}

/// Whether this part of a version is a letter in place of a number, as in `v1.X.Y`.
fn is_wildcard(part: &str) -> bool {
    matches!(part.to_lowercase().as_str(), "x" | "xx" | "y" | "z")
}

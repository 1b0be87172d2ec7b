//! Reads a file of kubeadm, kind or Cluster API, and reports its mistakes.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use semver::Version;

use super::change_report::ConfigReport;
use super::cluster_api::{has_control_plane, read_cluster_api};
use super::conflicts::{check_repeated_kinds, warn_of_conflicts};
use super::document::{Document, KUBERNETES_VERSION};
use super::find_documents::{Paste, find_kubeadm_documents};
use super::hidden_mistakes::{
    warn_of_missing_or_exclusive_settings, warn_of_misspelt_endpoint,
    warn_of_mistakes_in_replaced_values, warn_of_wrong_api_version,
};
use super::kept_mistakes::warn_of_mistakes_in_kept_values;
use super::kind_cluster::{has_api_version_of_kind, is_kind_cluster, read_kind_cluster};
use super::needed_files::warn_of_unmounted_files;
use super::skipped_phases::warn_of_unknown_phases;
use super::subnet_checks::{
    warn_of_dns_outside_services, warn_of_invalid_subnets, warn_of_mixed_ip_families,
};
use super::yaml_to_json::{Omissions, Reader, has_template, objects_in, position_at, text_of};
use crate::kubeadm::overrides::CLUSTER_CONFIGURATION;
use joinder_model::workflow::file::{Problem, SkippedChecksNote, Sources, YamlNode};
use joinder_model::workflow::limits::{FILE_SIZE_LIMIT, MAX_PROBLEMS};
use joinder_model::workflow::{ClusterSpec, Problems};
use joinder_system::input;
use joinder_system::shell::quoted;

/// The keys under which kubeadm stores its documents in `ConfigMap`s.
const STORED_DOCUMENTS: [&str; 3] = [CLUSTER_CONFIGURATION, "kubelet", "config.conf"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Kubeadm,
    Kind,
    ClusterApi,
}

impl Format {
    /// Which program's file this is, by its documents; `None` for any other file, such as a workflow.
    pub fn detect_in_text(text: &str) -> Option<Self> {
        let paste = Paste::find(text);
        let yaml = paste.as_ref().map_or(text, |paste| &paste.yaml);
        let documents = Sources::default()
            .parse_documents(Path::new(""), yaml)
            .unwrap_or_default();

        // A workflow may have kubeadm's documents in it, but never without indentation.
        Self::of_documents(&documents).or_else(|| text.lines().find_map(Self::of_top_level_line))
    }

    /// Reads a file and tells which program it is for, as `detect_in_text` does. Also returns `None` if the file
    /// cannot be read, and for a pipe, whose contents would be used up before the caller reads them.
    pub fn detect_in_file(path: &Path) -> Option<Self> {
        if input::is_pipe(path) {
            return None;
        }
        Self::detect_in_text(&input::read_to_string(path, FILE_SIZE_LIMIT.max as u64).ok()?)
    }

    fn of_documents(documents: &[YamlNode]) -> Option<Self> {
        if documents.iter().any(is_kind_cluster) {
            Some(Self::Kind)
        } else if has_control_plane(documents) {
            Some(Self::ClusterApi)
        } else {
            documents
                .iter()
                .any(is_for_kubeadm)
                .then_some(Self::Kubeadm)
        }
    }

    fn of_top_level_line(line: &str) -> Option<Self> {
        let version = line.strip_prefix("apiVersion:")?.trim();
        let group = version.trim_start_matches(['"', '\'']).split('/').next()?;
        match group {
            "kubeadm.k8s.io" => Some(Self::Kubeadm),
            "kind.x-k8s.io" => Some(Self::Kind),
            _ if group.ends_with("cluster.x-k8s.io") => Some(Self::ClusterApi),
            _ => None,
        }
    }

    pub fn describe(self) -> &'static str {
        match self {
            Self::Kubeadm => "a configuration of kubeadm",
            Self::Kind => "a cluster of kind",
            Self::ClusterApi => "a Cluster API manifest",
        }
    }
}

fn is_for_kubeadm(document: &YamlNode) -> bool {
    let kind = text_of(document, "kind").unwrap_or_default();
    let api_version = text_of(document, "apiVersion").unwrap_or_default();

    Document::find_known_kind(kind).is_some()
        || api_version.starts_with("kubeadm.k8s.io/")
        || !texts_in_config_maps(document).is_empty()
}

/// A file without mistakes, still with the addresses of its own cluster.
#[derive(Clone, Debug)]
pub struct ConfigFile {
    pub path: PathBuf,
    pub format: Format,
    pub(super) documents: Vec<Document>,
    /// What a file of kind or Cluster API says about its nodes and their network.
    pub(super) stated_cluster: ClusterSpec,
    pub(super) warnings: Vec<Problem>,
    pub(super) sources: Sources,
    /// Those of the warnings that are about something that kubeadm refuses.
    pub(super) refusals: Vec<Problem>,
    pub(super) omissions: Omissions,
}

impl ConfigFile {
    pub fn read(path: &Path) -> Result<Self, Problems> {
        let text = input::read_to_string(path, FILE_SIZE_LIMIT.max as u64)
            .map_err(|error| unreadable_file(path, &error))?;
        Self::parse(path, &text)
    }

    /// Parses a file in any [`Format`], also from a copy of a terminal. Fails with all its errors, and keeps its
    /// warnings.
    pub fn parse(path: &Path, text: &str) -> Result<Self, Problems> {
        let mut reader = Reader::default();
        let Some(paste) = Paste::find(text) else {
            return Self::parse_yaml(path, text, reader);
        };

        reader.warnings.push(Problem::without_position(format!(
            "{} is not only YAML; the configuration is taken from lines {}",
            path.display(),
            paste.describe_lines()
        )));
        Self::parse_yaml(path, &paste.yaml, reader)
    }

    /// Each `ClusterConfiguration` and `JoinConfiguration` in a text such as a log that can be read without a mistake.
    pub fn find_embedded(path: &Path, text: &str) -> Vec<Self> {
        find_kubeadm_documents(text)
            .iter()
            .filter_map(|document| Self::parse(path, document).ok())
            .collect()
    }

    fn parse_yaml(path: &Path, text: &str, mut reader: Reader) -> Result<Self, Problems> {
        let roots = match reader.sources.parse_documents(path, text) {
            Ok(roots) => roots,
            Err(problem) => {
                reader.errors.push(problem);
                return Err(errors_with_template_advice(reader, text));
            }
        };
        let Some(format) = Format::of_documents(&roots) else {
            reader.errors.push(unknown_format(path, &roots));
            return Err(reader.into_problems());
        };
        reader.warnings.extend(reader.sources.find_unicode_space());

        let (stated_cluster, documents) = match roots.iter().find(|root| is_kind_cluster(root)) {
            Some(root) => read_kind_cluster(root, &mut reader),
            None if format == Format::ClusterApi => read_cluster_api(&roots, &mut reader),
            None => (
                ClusterSpec::default(),
                read_kubeadm_documents(&roots, &mut reader),
            ),
        };
        check_documents(&documents, format, &mut reader);
        if !reader.errors.is_empty() {
            return Err(errors_with_template_advice(reader, text));
        }

        Ok(Self {
            path: path.to_owned(),
            format,
            documents,
            stated_cluster,
            warnings: reader.warnings,
            sources: reader.sources,
            refusals: reader.refusals,
            omissions: reader.omissions,
        })
    }

    /// Whether the file has a mistake that stops kubeadm on the user's machines. One of its warnings names it.
    pub fn is_refused_by_kubeadm(&self) -> bool {
        let mut report = ConfigReport::default();
        if let Some(version) = self.stated_version() {
            self.warn_of_removed_settings(&version, &mut report);
        }
        !self.refusals.is_empty() || !report.warnings.is_empty()
    }

    pub(super) fn documents_of_kind(&self, kind: &str) -> impl Iterator<Item = &Document> {
        self.documents
            .iter()
            .filter(move |document| document.kind == kind)
    }

    /// Returns the last document of this kind that has a text at this JSON pointer.
    pub(super) fn document_with_text(&self, kind: &str, pointer: &str) -> Option<&Document> {
        self.documents
            .iter()
            .rfind(|document| document.kind == kind && document.text(pointer).is_some())
    }

    /// Returns the text at a JSON pointer. If several documents of this kind have a text there, the last one counts.
    pub(super) fn text(&self, kind: &str, pointer: &str) -> Option<&str> {
        self.document_with_text(kind, pointer)?.text(pointer)
    }

    pub(super) fn error(&self, problem: Problem) -> Problems {
        Problems::new(self.sources.clone(), vec![problem], SkippedChecksNote::Omit)
    }
}

/// The checks that `lint`, `explain` and `--config` share, because they need no test cluster.
fn check_documents(documents: &[Document], format: Format, reader: &mut Reader) {
    // kind and Cluster API merge and complete their documents. kubeadm takes them as they are.
    if format == Format::Kubeadm {
        check_repeated_kinds(documents, reader);
        warn_of_mixed_ip_families(documents, reader);
        warn_of_misspelt_endpoint(documents, reader);
        for document in documents {
            warn_of_wrong_api_version(document, reader);
            warn_of_missing_or_exclusive_settings(document, reader);
        }
    }

    let version = documents
        .iter()
        .find_map(|document| document.text(KUBERNETES_VERSION))
        .and_then(|text| Version::parse(text.trim_start_matches('v')).ok());
    check_values(documents, version.as_ref(), reader);
}

/// The checks that also hold for patches, for this `version` of Kubernetes if it is known.
pub(super) fn check_values(documents: &[Document], version: Option<&Version>, reader: &mut Reader) {
    for document in documents {
        warn_of_mistakes_in_replaced_values(document, reader);
        warn_of_mistakes_in_kept_values(document, reader);
    }
    warn_of_invalid_subnets(documents, reader);
    warn_of_dns_outside_services(documents, reader);
    warn_of_conflicts(documents, reader);
    warn_of_unknown_phases(documents, version, reader);
    warn_of_unmounted_files(documents, reader);
}

/// Returns the reader's errors. For a line with an unfilled template, advice about YAML would mislead.
fn errors_with_template_advice(mut reader: Reader, text: &str) -> Problems {
    for error in reader.errors.iter_mut().take(MAX_PROBLEMS) {
        if let Some(position) = error.position
            && let Some(line) = text
                .lines()
                .nth(input::line_number_at(text, position.start) - 1)
            && has_template(line)
        {
            error.help = Some("this is a template; fill it in first".to_owned());
        }
    }
    reader.into_problems()
}

/// Reads the documents of a file. A `ConfigMap` stands for the documents that kubeadm has stored in it.
fn read_kubeadm_documents(roots: &[YamlNode], reader: &mut Reader) -> Vec<Document> {
    let mut yaml_trees = Vec::new();
    for root in roots {
        let embedded_texts = texts_in_config_maps(root);
        let is_config_map = !embedded_texts.is_empty();
        if is_config_map {
            for text in embedded_texts {
                yaml_trees.extend(reader.parse_embedded(text));
            }
        } else {
            yaml_trees.push(root.clone());
        }
    }

    yaml_trees
        .iter()
        .filter_map(|yaml| Document::read(yaml, reader))
        .collect()
}

/// The texts of kubeadm's documents in what `kubectl get configmap -o yaml` prints: a `ConfigMap`, or a `List` of them.
fn texts_in_config_maps(root: &YamlNode) -> Vec<&YamlNode> {
    let mut texts = Vec::new();
    for object in objects_in(root) {
        // People also copy only the part `data`.
        if matches!(text_of(object, "kind"), Some("ConfigMap") | None)
            && let Some(data) = object.get("data")
        {
            texts.extend(STORED_DOCUMENTS.iter().filter_map(|key| data.get(key)));
        }
    }
    texts
}

fn unreadable_file(path: &Path, error: &io::Error) -> Problem {
    let problem = Problem::without_position(format!(
        "cannot read the configuration {}: {error}",
        path.display()
    ));
    match error.kind() {
        ErrorKind::NotFound => problem.with_help("name a file of kubeadm or of kind"),
        _ => problem,
    }
}

fn unknown_format(path: &Path, roots: &[YamlNode]) -> Problem {
    if let Some(root) = roots.iter().find(|root| has_api_version_of_kind(root)) {
        return Problem::at(
            position_at(root, "/kind"),
            "a configuration for kind needs `kind: Cluster`",
        );
    }

    let path = path.display().to_string();
    if roots.iter().any(|root| root.get("tasks").is_some()) {
        return Problem::without_position(format!("{path} is a workflow, not a configuration"))
            .with_help(format!("run it: joinder run {}", quoted(&path)));
    }

    Problem::without_position(format!("{path} has no configuration of kubeadm or kind")).with_help(
        "it needs a document such as `kind: ClusterConfiguration`, or Cluster API's `kind: KubeadmControlPlane`. A cluster prints its own with: \
         kubectl get configmap kubeadm-config -n kube-system -o yaml",
    )
}

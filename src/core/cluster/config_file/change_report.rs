//! What joinder has changed in a user's file, for the user to read.

use std::cmp::Ordering;
use std::path::PathBuf;

use joinder_model::event::{ConfigAdaptation, MissingFile, Product, Substitution};
use joinder_model::workflow::SelectorTerm;
use joinder_model::workflow::limits::MAX_PROBLEMS;

/// How a file has become the configuration of a test cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConfigReport {
    pub file: PathBuf,
    /// The addresses and host names that were replaced.
    pub addresses: Vec<Change>,
    /// The other settings that were replaced or left out.
    pub changes: Vec<Change>,
    pub missing_files: Vec<MissingFile>,
    /// The changes, other than for missing files, after which a run would not test the file.
    pub substitutions: Vec<Substitution>,
    /// The products whose versions the cluster has from the file.
    pub chosen_versions: Vec<Product>,
    pub warnings: Vec<String>,
    /// Those of the warnings that are about something that kubeadm refuses.
    pub refusals: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// A setting, or whose address it is.
    pub subject: String,
    /// Never a secret.
    pub in_file: String,
    pub in_cluster: String,
}

impl ConfigReport {
    /// What the record of a run keeps: the names of the changed settings, without their values.
    pub fn to_record(&self) -> ConfigAdaptation {
        let mut settings = Vec::new();
        if !self.addresses.is_empty() {
            settings.push("addresses and host names".to_owned());
        }
        for change in &self.changes {
            if !settings.contains(&change.subject) {
                settings.push(change.subject.clone());
            }
        }

        ConfigAdaptation {
            file: self.file.display().to_string(),
            settings,
            missing_files: self.missing_files.clone(),
        }
    }

    /// The refusals as they are printed, each with its `error:`. `None` if nothing is refused.
    pub fn refusals_as_errors(&self) -> Option<String> {
        let errors: Vec<String> = self
            .refusals
            .iter()
            .map(|refusal| format!("error: {refusal}"))
            .collect();
        (!errors.is_empty()).then(|| errors.join("\n\n"))
    }

    /// Records that the test cluster does not have a setting of the file.
    pub(super) fn add_omission(&mut self, subject: impl Into<String>) {
        self.add_replacement(subject, "set", "left out");
    }

    /// Records that a `setting` is left out, because the nodes lack the file at `path`.
    pub(super) fn add_missing_file(&mut self, path: &str, setting: &str) {
        self.add_omission(setting);

        let setting = setting.to_owned();
        match self.missing_files.iter_mut().find(|file| file.path == path) {
            Some(file) if file.settings.contains(&setting) => {}
            Some(file) => file.settings.push(setting),
            None => self.missing_files.push(MissingFile {
                path: path.to_owned(),
                settings: vec![setting],
            }),
        }
    }

    pub(super) fn warn_of_missing_files(&mut self) {
        for file in self.missing_files.clone() {
            let problem = Substitution::MissingFile(file).describe();
            self.warn(&format!("{problem}. A run cannot pass without it"));
        }
    }

    /// Records that the file has settings for a `node` that the cluster lacks.
    pub(super) fn add_unused_node(&mut self, node: &SelectorTerm) {
        self.add_omission(format!("the settings for {node}"));

        let substitution = Substitution::UnusedNode {
            file: self.file.display().to_string(),
            node: node.to_string(),
        };
        if !self.substitutions.contains(&substitution) {
            self.substitutions.push(substitution);
        }
    }

    pub(super) fn warn_of_refusal(&mut self, warning: &str) {
        self.warn(warning);

        let refusal = format!("{}: {warning}", self.file.display());
        if !self.refusals.contains(&refusal) {
            self.refusals.push(refusal);
        }
    }

    /// Records that `subject` has another value in the test cluster than in the file. Equal values and repeated changes
    /// are left out.
    pub(super) fn add_replacement(
        &mut self,
        subject: impl Into<String>,
        in_file: impl Into<String>,
        in_cluster: impl Into<String>,
    ) {
        let change = Change {
            subject: subject.into(),
            in_file: in_file.into(),
            in_cluster: in_cluster.into(),
        };
        if change.in_file != change.in_cluster && !self.changes.contains(&change) {
            self.changes.push(change);
        }
    }

    pub(super) fn warn(&mut self, warning: &str) {
        self.add_warning(format!("{}: {warning}", self.file.display()));
    }

    /// Adds a warning that already names the file.
    pub(super) fn add_warning(&mut self, warning: String) {
        if self.warnings.contains(&warning) {
            return;
        }
        match self.warnings.len().cmp(&MAX_PROBLEMS) {
            Ordering::Less => self.warnings.push(warning),
            Ordering::Equal => self.warnings.push(format!(
                "{}: only the first {MAX_PROBLEMS} warnings are shown",
                self.file.display()
            )),
            Ordering::Greater => {}
        }
    }
}

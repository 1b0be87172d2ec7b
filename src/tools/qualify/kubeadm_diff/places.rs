//! The files and objects of a change, as a row of the table names them.

use std::collections::BTreeSet;

use joinder_model::text::markdown::{code_cell, escape_markdown};

use super::kubeadm_output::TEMPORARY_DIRECTORY;
use super::observation::Subject;

const MAX_PLACES: usize = 2;
const KUBERNETES_DIRECTORY: &str = "/etc/kubernetes/";
const STATE_DIRECTORY: &str = "/var/lib/";

/// Dry runs, backups and unusual configurations have the same files in other directories. Only the first that has a file is named.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Location {
    Default,
    Temporary,
    Chosen,
}

/// In Markdown.
pub(super) fn list_places(subjects: &BTreeSet<Subject>) -> String {
    let has_better_location = |subject: &Subject| {
        subjects.iter().any(|other| {
            other.short_name() == subject.short_name() && locate(other) < locate(subject)
        })
    };
    let mut names: Vec<String> = subjects
        .iter()
        .filter(|subject| !has_better_location(subject))
        .take(MAX_PLACES)
        .map(name_place)
        .collect();

    if subjects.len() > names.len() {
        names.push(format!("and {} more", subjects.len() - names.len()));
    }
    names.join(", ")
}

fn locate(subject: &Subject) -> Location {
    let Subject::File(path) = subject else {
        return Location::Default;
    };
    if !path.starts_with(KUBERNETES_DIRECTORY) && !path.starts_with(STATE_DIRECTORY) {
        Location::Chosen
    } else if path.contains(TEMPORARY_DIRECTORY) {
        Location::Temporary
    } else {
        Location::Default
    }
}

fn name_place(subject: &Subject) -> String {
    match subject {
        Subject::File(path) => code_cell(path.strip_prefix(KUBERNETES_DIRECTORY).unwrap_or(path)),
        Subject::Object(name) => code_cell(name),
        _ => escape_markdown(&subject.to_string()),
    }
}

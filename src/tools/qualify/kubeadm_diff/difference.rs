//! Each edit of each file, object or result in each scenario.

use std::collections::BTreeSet;

use super::edit::{Edit, compare, is_printed_file, plain_words};
use super::observation::{Observations, Subject, smallest_first};
use super::release::Release;

#[derive(Clone)]
pub(super) struct Difference<'a> {
    pub(super) scenario: &'a str,
    /// The release of joinder that has added the scenario.
    pub(super) since: Release,
    pub(super) subcommand: Option<&'a str>,
    pub(super) subject: Subject,
    pub(super) edit: Edit,
    /// The error that has appeared or gone.
    pub(super) message: &'a str,
    pub(super) place: Place,
    pub(super) is_of_printed_file: bool,
}

/// Where a difference is, whatever its values and its file are.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Place {
    /// The words of the error that has appeared or gone.
    Error(Subject, BTreeSet<String>),
    /// The files and objects of a command, as far as they have no fields.
    StoredBy(String),
    /// The other results of a command, as far as they have no fields.
    ResultOf(String),
    Field(String),
}

/// The differences that have the same edit.
pub(super) struct Variant<'a> {
    pub(super) edit: Edit,
    pub(super) subjects: BTreeSet<Subject>,
    /// The smallest first.
    pub(super) scenarios: Vec<&'a str>,
    pub(super) message: &'a str,
    /// Whether dry runs have only printed its files, in all of its scenarios.
    pub(super) is_of_printed_files: bool,
}

/// Those of the smallest scenario come first.
pub(super) fn list_differences<'a>(
    old: &'a Observations,
    new: &'a Observations,
) -> Vec<Difference<'a>> {
    let mut differences = Vec::new();
    for (scenario, new) in smallest_first(new) {
        let Some(old) = old.get(scenario) else {
            continue;
        };
        for (subject, edit) in compare(old, new) {
            let mut message = "";
            let place = if matches!(subject, Subject::Exit(_)) {
                message = if new.has_succeeded() {
                    &old.message
                } else {
                    &new.message
                };
                Place::Error(subject.clone(), plain_words(message))
            } else if edit.field.is_empty() && subject.is_stored() {
                Place::StoredBy(new.command.clone())
            } else if edit.field.is_empty() {
                Place::ResultOf(new.command.clone())
            } else {
                Place::Field(edit.field.clone())
            };
            let is_of_printed_file =
                is_printed_file(&subject, old) || is_printed_file(&subject, new);
            differences.push(Difference {
                scenario,
                since: new.since,
                subcommand: new.subcommand(),
                subject,
                edit,
                message,
                place,
                is_of_printed_file,
            });
        }
    }
    differences
}

pub(super) fn collect_variants<'a: 'b, 'b>(
    differences: impl IntoIterator<Item = &'b Difference<'a>>,
) -> Vec<Variant<'a>> {
    let mut variants: Vec<Variant<'a>> = Vec::new();
    for difference in differences {
        match variants
            .iter_mut()
            .find(|known| known.edit == difference.edit)
        {
            Some(known) => {
                known.subjects.insert(difference.subject.clone());
                known.scenarios.push(difference.scenario);
                known.is_of_printed_files &= difference.is_of_printed_file;
            }
            None => variants.push(Variant {
                edit: difference.edit.clone(),
                subjects: [difference.subject.clone()].into(),
                scenarios: vec![difference.scenario],
                message: difference.message,
                is_of_printed_files: difference.is_of_printed_file,
            }),
        }
    }
    variants
}

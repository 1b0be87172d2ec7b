//! How two observations differ, field by field.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use joinder_model::event::upstream::timeout::reports_timeout;
use joinder_system::secret::{MASK, is_secret_name, mask};
use serde::{Deserialize, Serialize};

use super::field_path::{generalize, strip_item_name};
use super::minor_versions::align_minor_versions;
use super::observation::{KubeadmOutcome, Observation, Subject};
use super::requests::deletion;
use super::scenario::flag_name;
use joinder_model::event::snapshot::Fields;

const MODE_FIELD: &str = "(mode)";
const ERROR_FIELD: &str = "error";
const NOT_TOUCHED: &str = "not touched";
const DELETED: &str = "deleted";
const WRITTEN: &str = "written";
const PRINTED: &str = "printed by a dry run";
const READ_BY_GROUP_AND_OTHERS: u32 = 0o044;

/// How one field differs.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Edit {
    /// Empty for the subject as a whole.
    pub(super) field: String,
    pub(super) removed: Vec<String>,
    pub(super) added: Vec<String>,
}

/// What an edit does, whatever the rest of its values is, and whichever document has its field.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Replacement {
    general_field: String,
    /// What is gone, and what is new.
    words: [Vec<String>; 2],
}

/// If the outcomes differ, that is the only edit: all others follow from it.
pub(super) fn compare(old: &Observation, new: &Observation) -> Vec<(Subject, Edit)> {
    if old.outcome == KubeadmOutcome::Unknown || new.outcome == KubeadmOutcome::Unknown {
        return Vec::new();
    }
    if old.outcome != new.outcome {
        return vec![(
            Subject::Exit(new.command.clone()),
            Edit::of_subject(&old.outcome.to_string(), &new.outcome.to_string()),
        )];
    }

    let subjects: BTreeSet<&Subject> = old
        .documents
        .iter()
        .chain(&new.documents)
        .map(|(subject, _)| subject)
        .collect();
    let mut edits = Vec::new();
    for subject in subjects {
        // Otherwise each field of the output would be a change.
        if *subject == Subject::Output && old.has_invalid_yaml() != new.has_invalid_yaml() {
            edits.push((Subject::Output, compare_validity(old, new)));
            continue;
        }
        let [before, after] = align_minor_versions(subject, old, new);
        for edit in compare_documents(subject, before.as_deref(), after.as_deref()) {
            edits.push((subject.clone(), edit));
        }
    }
    if edits.is_empty() && matches!(new.outcome, KubeadmOutcome::Exited(1..)) {
        let edit = compare_errors(&old.message, &new.message);
        edits.extend(edit.map(|edit| (Subject::Exit(new.command.clone()), edit)));
    }
    edits
}

fn compare_validity(old: &Observation, new: &Observation) -> Edit {
    let [removed, added] =
        [old, new].map(|observation| vec![(!observation.has_invalid_yaml()).to_string()]);
    Edit {
        field: "(valid YAML)".to_owned(),
        removed,
        added,
    }
}

/// An error that was only reworded, or wrapped in more context, keeps at least half of the words of its cause.
fn compare_errors(old: &str, new: &str) -> Option<Edit> {
    let has_cause_of = |error: &str, other: &str| {
        let mut clauses = other.rsplit(": ").map(plain_words);
        let cause = clauses.find(|words| !words.is_empty()).unwrap_or_default();
        cause
            .intersection(&plain_words(&error.replace(':', " ")))
            .count()
            * 2
            >= cause.len()
    };
    if is_same_wait(old, new) || has_cause_of(old, new) || has_cause_of(new, old) {
        return None;
    }

    let [removed, added] = [old, new].map(|error| vec![without_variable_parts(error)]);
    Some(Edit {
        field: ERROR_FIELD.to_owned(),
        removed,
        added,
    })
}

/// A wait reports its last attempt, which the deadline may or may not have cut short.
pub(super) fn is_same_wait(old_error: &str, new_error: &str) -> bool {
    (reports_timeout(old_error) || reports_timeout(new_error))
        && old_error.split(": ").next() == new_error.split(": ").next()
}

/// Temporary paths and ports would give the change another ID in each run.
pub(super) fn without_variable_parts(error: &str) -> String {
    let words = error.split_whitespace().map(|word| {
        if word.contains(|c: char| c.is_ascii_digit() || c == '/') {
            "…"
        } else {
            word
        }
    });
    words.collect::<Vec<_>>().join(" ")
}

fn compare_documents(subject: &Subject, old: Option<&Fields>, new: Option<&Fields>) -> Vec<Edit> {
    if old == new {
        return Vec::new();
    }
    if subject.is_stored() && describe_action(old) != describe_action(new) {
        let mut edits = vec![Edit::of_subject(describe_action(old), describe_action(new))];
        // The contents of a new file follow from its being written, but a readable key does not.
        let mode = Edit::between(MODE_FIELD.to_owned(), &[], values_of(new, MODE_FIELD));
        let may_hold_key = subject.is_named_like_private_key()
            || new.is_some_and(|contents| subject.holds_private_key(contents));
        edits.extend(mode.filter(|edit| may_hold_key && edit.widens_read_access()));
        return edits;
    }

    let paths: BTreeSet<&String> = old.into_iter().chain(new).flat_map(Fields::keys).collect();
    paths
        .into_iter()
        .flat_map(|path| compare_values(path, values_of(old, path), values_of(new, path)))
        .collect()
}

/// Whether this is a file that a dry run has printed. One on the disk would have a mode.
pub(super) fn is_printed_file(subject: &Subject, observation: &Observation) -> bool {
    let lacks_mode = |fields: &Fields| !fields.contains_key(MODE_FIELD);
    matches!(subject, Subject::File(_))
        && observation
            .document(subject)
            .is_some_and(|fields| *fields != deletion() && lacks_mode(fields))
}

fn values_of<'a>(document: Option<&'a Fields>, path: &str) -> &'a [String] {
    document
        .and_then(|fields| fields.get(path))
        .map_or(&[], Vec::as_slice)
}

fn describe_action(document: Option<&Fields>) -> &'static str {
    match document {
        None => NOT_TOUCHED,
        Some(fields) if *fields == deletion() => DELETED,
        Some(_) => WRITTEN,
    }
}

/// In a command line, each flag counts as a field of its own, and so does the order of the flags.
fn compare_values(path: &str, old: &[String], new: &[String]) -> Vec<Edit> {
    if old == new {
        return Vec::new();
    }
    let flags: BTreeSet<Option<&str>> = old
        .iter()
        .chain(new)
        .map(|value| flag_name(value))
        .collect();

    let mut edits = Vec::new();
    for flag in flags {
        let select = |values: &[String]| {
            values
                .iter()
                .filter(|value| flag_name(value) == flag)
                .cloned()
                .collect::<Vec<_>>()
        };
        let field = flag.map_or_else(|| path.to_owned(), |name| format!("{path}[--{name}]"));
        edits.extend(Edit::between(field, &select(old), &select(new)));
    }
    if edits.is_empty() {
        edits.push(Edit::of_order(path, old, new));
    }
    edits
}

impl Edit {
    pub(super) const WORD_SEPARATORS: [char; 5] = [' ', '/', ':', '=', ','];

    /// The same for `a/etcd:1` to `a/etcd:2`, and for `b/etcd:1` to `b/etcd:2`.
    pub(super) fn to_replacement(&self) -> Replacement {
        // An error also has the names of its scenario.
        let counts = |word: &&str| !self.is_of_error() || word.chars().all(char::is_alphabetic);
        let mut words: [Vec<String>; 2] = self.replaced_words().map(|words| {
            words
                .into_iter()
                .filter(counts)
                .map(str::to_owned)
                .collect()
        });
        if words.iter().all(Vec::is_empty) {
            words = [self.removed.clone(), self.added.clone()];
        }
        Replacement {
            general_field: generalize(&self.field),
            words,
        }
    }

    /// The words that the old values have more often, and those that the new ones have more often.
    pub(super) fn replaced_words(&self) -> [BTreeSet<&str>; 2] {
        let mut growth: BTreeMap<&str, isize> = BTreeMap::new();
        for (values, step) in [(&self.removed, -1), (&self.added, 1)] {
            let words = values
                .iter()
                .flat_map(|value| value.split(Self::WORD_SEPARATORS));
            for word in words.filter(|word| !word.is_empty()) {
                *growth.entry(word).or_default() += step;
            }
        }
        [-1, 1].map(|sign| {
            let words = growth.iter().filter(|(_, count)| count.signum() == sign);
            words.map(|(word, _)| *word).collect()
        })
    }

    pub(super) fn is_of_error(&self) -> bool {
        self.field == ERROR_FIELD
    }

    /// The line `--- FILE` of `kubeadm upgrade diff` looks like a flag, but is not a field.
    pub(super) fn is_of_whole_subject(&self) -> bool {
        self.field.is_empty() || self.field.starts_with("[---")
    }

    /// Whether it says that a file or an object is written, deleted or not touched.
    pub(super) fn is_action(&self) -> bool {
        let mut values = self.removed.iter().chain(&self.added);
        values.all(|value| [NOT_TOUCHED, DELETED, WRITTEN].contains(&value.as_str()))
    }

    /// How it is shown for a file that was only printed. The edit itself says "written", because the IDs of accepted changes depend on that.
    pub(super) fn for_printed_file(&self) -> Self {
        let mut edit = self.clone();
        if self.is_action() {
            let values = edit.removed.iter_mut().chain(&mut edit.added);
            for value in values.filter(|value| *value == WRITTEN) {
                PRINTED.clone_into(value);
            }
        }
        edit
    }

    /// If it adds or removes the name of an item of a list: the path of that item, and whether it is new.
    pub(super) fn whole_item(&self) -> Option<(&str, bool)> {
        let item = strip_item_name(&self.field)?;
        (self.removed.is_empty() || self.added.is_empty())
            .then_some((item, self.removed.is_empty()))
    }

    /// Whether it lets the group or everybody read a file, which they could not before.
    pub(super) fn widens_read_access(&self) -> bool {
        let read_bits = |values: &[String]| {
            let mode = values
                .first()
                .and_then(|mode| u32::from_str_radix(mode, 8).ok());
            mode.unwrap_or(0) & READ_BY_GROUP_AND_OTHERS
        };
        self.field == MODE_FIELD && read_bits(&self.added) & !read_bits(&self.removed) != 0
    }

    pub(super) fn without_secrets(&self) -> Self {
        let mask_all = |values: &[String]| {
            values
                .iter()
                .map(|value| mask_value(&self.field, value))
                .collect()
        };
        Self {
            field: self.field.clone(),
            removed: mask_all(&self.removed),
            added: mask_all(&self.added),
        }
    }

    /// The edit of a file's mode in these lines of a diff, if they have one.
    pub(super) fn parse_mode(lines: &[&str]) -> Option<Self> {
        let [removed, added] = ['-', '+'].map(|sign| {
            let prefix = format!("{sign}   {MODE_FIELD}: ");
            let modes = lines.iter().filter_map(|line| line.strip_prefix(&prefix));
            modes.map(str::to_owned).collect::<Vec<_>>()
        });
        Self::between(MODE_FIELD.to_owned(), &removed, &added)
    }

    fn of_subject(old: &str, new: &str) -> Self {
        Self {
            field: String::new(),
            removed: vec![old.to_owned()],
            added: vec![new.to_owned()],
        }
    }

    /// Shows the first position at which two lists of the same values differ.
    fn of_order(path: &str, old: &[String], new: &[String]) -> Self {
        let first_difference = old.iter().zip(new).find(|(old, new)| old != new);
        let (removed, added) = first_difference
            .map(|(old, new)| (format!("{old} before {new}"), format!("{new} before {old}")))
            .into_iter()
            .unzip();
        Self {
            field: format!("{path}(order)"),
            removed,
            added,
        }
    }

    /// Leaves out the values that both lists have, unless only their order or number differs.
    pub(super) fn between(field: String, old: &[String], new: &[String]) -> Option<Self> {
        if old == new {
            return None;
        }
        let removed: Vec<String> = old
            .iter()
            .filter(|value| !new.contains(value))
            .cloned()
            .collect();
        let added: Vec<String> = new
            .iter()
            .filter(|value| !old.contains(value))
            .cloned()
            .collect();
        if removed.is_empty() && added.is_empty() {
            return Some(Self {
                field,
                removed: old.to_vec(),
                added: new.to_vec(),
            });
        }
        Some(Self {
            field,
            removed,
            added,
        })
    }
}

/// Lines of a diff, without secrets.
impl fmt::Display for Edit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let field = &self.field;
        let separator = if field.is_empty() { "" } else { ": " };
        for (sign, values) in [('-', &self.removed), ('+', &self.added)] {
            for value in values {
                writeln!(f, "{sign}   {field}{separator}{}", mask_value(field, value))?;
            }
        }
        Ok(())
    }
}

/// In `env[DB_PASSWORD].value`, only the field shows that the value is a secret.
fn mask_value(field: &str, value: &str) -> String {
    let name = field
        .strip_suffix("].value")
        .and_then(|item| item.rsplit('[').next());
    if name.is_some_and(is_secret_name) {
        return MASK.to_owned();
    }
    mask(value).into_owned()
}

/// Without names, paths and numbers, which differ between scenarios.
pub(super) fn plain_words(message: &str) -> BTreeSet<String> {
    message
        .split_whitespace()
        .filter(|word| word.chars().all(char::is_alphabetic))
        .map(str::to_owned)
        .collect()
}

//! What differs between the observations of two builds. Each change is reported once, however many scenarios show it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use joinder_containers::image::cache_key;
use joinder_model::event::upstream::timeout::reports_timeout;
use joinder_system::secret::{MASK, is_secret_name, mask};
use joinder_system::terminal::make_printable;
use serde::{Deserialize, Serialize};

use super::observation::{Fields, Observation, Observations, Outcome, Subject, smallest_first};
use super::requests::deletion;
use super::scenario::flag_name;

const ID_DIGITS: usize = 12;
const SCENARIO_SET_DIGITS: usize = 8;
const MAX_SHOWN_VARIANTS: usize = 3;
const MAX_SHOWN_SUBJECTS: usize = 4;
const MAX_MESSAGE_CHARS: usize = 400;

/// How one field differs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Edit {
    /// Empty for the subject as a whole.
    pub(super) field: String,
    removed: Vec<String>,
    added: Vec<String>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Change {
    /// A hash of all its edits and their subjects, also of those that `diff` has no room for.
    pub(super) id: String,
    pub(super) diff: String,
    /// Without secrets.
    #[serde(default)]
    edits: Vec<LocatedEdit>,
}

#[derive(Debug, Serialize, Deserialize)]
struct LocatedEdit {
    #[serde(flatten)]
    edit: Edit,
    /// Files are without their node. Empty in the results of joinder 0.4.
    #[serde(default)]
    subjects: BTreeSet<Subject>,
}

impl Change {
    /// Whether the `listed` changes make each of its edits to the same files and objects.
    pub(super) fn repeats(&self, listed: &[Self]) -> bool {
        self.edits.iter().all(|own| {
            let same_edits = listed
                .iter()
                .flat_map(|change| &change.edits)
                .filter(|other| other.edit == own.edit);
            let subjects: BTreeSet<&Subject> =
                same_edits.flat_map(|other| &other.subjects).collect();
            // An edit of a whole file or command says too little to be taken for an earlier one.
            !own.edit.field.is_empty()
                && own
                    .subjects
                    .iter()
                    .all(|subject| subjects.contains(subject))
        })
    }

    /// Whether a command has stopped working.
    pub(super) fn is_new_failure(&self) -> bool {
        let success = [Outcome::Exited(0).to_string()];
        self.edits
            .iter()
            .any(|located| located.edit.field.is_empty() && located.edit.removed == success)
    }
}

/// One edit, with the smallest scenario that shows it.
struct Variant<'a> {
    edit: Edit,
    subjects: BTreeSet<Subject>,
    scenario: &'a str,
    message: &'a str,
}

/// The edits of one field.
#[derive(Default)]
struct Group<'a> {
    variants: Vec<Variant<'a>>,
    scenarios: BTreeSet<&'a str>,
}

/// What the edits of one change have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum GroupKey {
    /// The words of the error that has appeared or gone.
    Error(Subject, BTreeSet<String>),
    /// The command, and whether it touches other files or objects, or else has another list as its result.
    Command(String, bool),
    Field(String),
}

pub(super) fn find_changes(old: &Observations, new: &Observations) -> Vec<Change> {
    let mut groups: BTreeMap<GroupKey, Group<'_>> = BTreeMap::new();
    for (scenario, new) in smallest_first(new) {
        let Some(old) = old.get(scenario) else {
            continue;
        };
        for (subject, edit) in compare(old, new) {
            let mut message = "";
            let key = if matches!(subject, Subject::Exit(_)) {
                message = if new.has_succeeded() {
                    &old.message
                } else {
                    &new.message
                };
                GroupKey::Error(subject.clone(), plain_words(message))
            } else if edit.field.is_empty() {
                GroupKey::Command(new.command.clone(), subject.is_stored())
            } else {
                GroupKey::Field(edit.field.clone())
            };
            groups.entry(key).or_default().add(Variant {
                edit,
                subjects: [subject].into(),
                scenario,
                message,
            });
        }
    }
    groups.values().map(Group::to_change).collect()
}

/// If the outcomes differ, that is the only edit: all others follow from it.
pub(super) fn compare(old: &Observation, new: &Observation) -> Vec<(Subject, Edit)> {
    if old.outcome == Outcome::Unknown || new.outcome == Outcome::Unknown {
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
        for edit in compare_documents(subject, old.document(subject), new.document(subject)) {
            edits.push((subject.clone(), edit));
        }
    }
    if edits.is_empty() && matches!(new.outcome, Outcome::Exited(1..)) {
        let edit = compare_errors(&old.message, &new.message);
        edits.extend(edit.map(|edit| (Subject::Exit(new.command.clone()), edit)));
    }
    edits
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
    // A wait reports its last attempt, which the deadline may or may not have cut short.
    let is_same_wait = (reports_timeout(old) || reports_timeout(new))
        && old.split(": ").next() == new.split(": ").next();
    if is_same_wait || has_cause_of(old, new) || has_cause_of(new, old) {
        return None;
    }

    let [removed, added] = [old, new].map(|error| vec![without_variable_parts(error)]);
    Some(Edit {
        field: "error".to_owned(),
        removed,
        added,
    })
}

/// Temporary paths and ports would give the change another ID in each run.
fn without_variable_parts(error: &str) -> String {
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
        return vec![Edit::of_subject(describe_action(old), describe_action(new))];
    }

    let paths: BTreeSet<&String> = old.into_iter().chain(new).flat_map(Fields::keys).collect();
    paths
        .into_iter()
        .flat_map(|path| compare_values(path, values_of(old, path), values_of(new, path)))
        .collect()
}

fn values_of<'a>(document: Option<&'a Fields>, path: &str) -> &'a [String] {
    document
        .and_then(|fields| fields.get(path))
        .map_or(&[], Vec::as_slice)
}

fn describe_action(document: Option<&Fields>) -> &'static str {
    match document {
        None => "not touched",
        Some(fields) if *fields == deletion() => "deleted",
        Some(_) => "written",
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
    fn without_secrets(&self) -> Self {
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
    fn between(field: String, old: &[String], new: &[String]) -> Option<Self> {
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

impl<'a> Group<'a> {
    fn add(&mut self, variant: Variant<'a>) {
        self.scenarios.insert(variant.scenario);
        match self
            .variants
            .iter_mut()
            .find(|known| known.edit == variant.edit)
        {
            Some(known) => known.subjects.extend(variant.subjects),
            None => self.variants.push(variant),
        }
    }

    fn to_change(&self) -> Change {
        let contents: Vec<String> = self
            .variants
            .iter()
            .map(|variant| {
                serde_json::json!([variant.edit, variant.subjects, variant.scenario]).to_string()
            })
            .collect();
        let mut id = cache_key(&contents);
        id.truncate(ID_DIGITS);

        let names: Vec<&str> = self.scenarios.iter().copied().collect();
        let mut diff = format!(
            "@@ {id} @@ in {} of the scenarios, set {}\n",
            names.len(),
            &cache_key(&names)[..SCENARIO_SET_DIGITS]
        );
        diff.extend(
            self.variants
                .iter()
                .take(MAX_SHOWN_VARIANTS)
                .map(Variant::to_diff),
        );
        if self.variants.len() > MAX_SHOWN_VARIANTS {
            let _ = writeln!(
                diff,
                "# and {} more with other values",
                self.variants.len() - MAX_SHOWN_VARIANTS
            );
        }
        Change {
            id,
            diff: make_printable(&diff),
            edits: self
                .variants
                .iter()
                .map(|variant| LocatedEdit {
                    edit: variant.edit.without_secrets(),
                    subjects: variant.subjects.iter().map(Subject::without_node).collect(),
                })
                .collect(),
        }
    }
}

impl Variant<'_> {
    fn to_diff(&self) -> String {
        let mut diff = format!("# {}\n  {}\n", self.scenario, list_subjects(&self.subjects));
        let separator = if self.edit.field.is_empty() { "" } else { ": " };
        for (sign, values) in [('-', &self.edit.removed), ('+', &self.edit.added)] {
            for value in values {
                let _ = writeln!(
                    diff,
                    "{sign}   {}{separator}{}",
                    self.edit.field,
                    mask_value(&self.edit.field, value)
                );
            }
        }
        if !self.message.is_empty() {
            let message: String = self
                .message
                .replace('\n', " ")
                .chars()
                .take(MAX_MESSAGE_CHARS)
                .collect();
            let _ = writeln!(diff, "#   {message}");
        }
        diff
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

fn list_subjects(subjects: &BTreeSet<Subject>) -> String {
    let mut names: Vec<String> = subjects
        .iter()
        .take(MAX_SHOWN_SUBJECTS)
        .map(Subject::to_string)
        .collect();
    if subjects.len() > MAX_SHOWN_SUBJECTS {
        names.push(format!("and {} more", subjects.len() - MAX_SHOWN_SUBJECTS));
    }
    names.join(", ")
}

/// Without names, paths and numbers, which differ between scenarios.
fn plain_words(message: &str) -> BTreeSet<String> {
    message
        .split_whitespace()
        .filter(|word| word.chars().all(char::is_alphabetic))
        .map(str::to_owned)
        .collect()
}

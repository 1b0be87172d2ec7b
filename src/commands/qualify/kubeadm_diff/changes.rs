//! What differs between the observations of two builds. Each change is reported once, however many scenarios show it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use joinder_containers::image::cache_key;
use joinder_system::terminal::make_printable;
use serde::{Deserialize, Serialize};

use super::edit::{Edit, compare, plain_words};
use super::example::Example;
use super::observation::{Observation, Observations, Outcome, Subject, smallest_first};

const ID_DIGITS: usize = 12;
const SCENARIO_SET_DIGITS: usize = 8;
const MAX_SHOWN_VARIANTS: usize = 3;
const MAX_SHOWN_SUBJECTS: usize = 4;
const MAX_MESSAGE_CHARS: usize = 400;
/// A change that appears in fewer of the scenarios of another one probably has a different cause.
const MIN_SHARED_PERCENT: usize = 25;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Change {
    /// A hash of all its edits and their subjects, also of those that `diff` has no room for.
    pub(super) id: String,
    pub(super) diff: String,
    /// Without secrets.
    #[serde(default)]
    edits: Vec<LocatedEdit>,
    /// The scenario under which the page lists it. Changes that appear together have the same one. Absent in the results of joinder 0.4.
    #[serde(default)]
    pub(super) example: Option<Example>,
    /// The first line that `diff` would have with only the scenarios of joinder 0.4, whose files of accepted changes name it so.
    #[serde(default)]
    pub(super) header_in_0_4: Option<String>,
    /// What the example must still show if it is made smaller.
    #[serde(skip)]
    pub(super) shown_edits: Vec<Edit>,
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
    /// Its block in the file of accepted changes.
    pub(super) fn to_block(&self) -> String {
        match &self.example {
            Some(example) => self
                .diff
                .replacen('\n', &format!("\n{}", example.to_comment()), 1),
            None => self.diff.clone(),
        }
    }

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

/// One edit, wherever it appears.
struct Variant<'a> {
    edit: Edit,
    subjects: BTreeSet<Subject>,
    /// The smallest first.
    scenarios: Vec<&'a str>,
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

/// The change in the most scenarios comes first, followed by those that appear together with it.
pub(super) fn find_changes(old: &Observations, new: &Observations) -> Vec<Change> {
    let groups_in_0_4 = group_edits(old, new, |observation| !observation.is_newer_than_0_4);
    let mut remaining = Vec::from_iter(group_edits(old, new, |_| true));
    remaining.sort_by_key(|(_, group)| Reverse(group.scenarios.len()));

    let mut changes = Vec::new();
    while let Some(example) = choose_example(remaining.iter().map(|(_, group)| group), new) {
        let together: Vec<_> = remaining
            .extract_if(.., |(_, group)| group.scenarios.contains(example))
            .collect();
        for (key, group) in together {
            let header_in_0_4 = groups_in_0_4.get(&key).map(Group::header);
            changes.push(group.to_change(example, new, header_in_0_4.clone()));

            for (key, echo) in remaining.extract_if(.., |(_, other)| other.only_echoes(&group)) {
                let own_header = groups_in_0_4.get(&key).map(Group::header);
                changes.push(echo.to_change(example, new, own_header.or(header_in_0_4.clone())));
            }
        }
    }
    changes
}

/// The smallest scenario that shows the first group, and with it the groups that appear in many of its scenarios.
fn choose_example<'a: 'b, 'b>(
    mut groups: impl Iterator<Item = &'b Group<'a>>,
    new: &Observations,
) -> Option<&'a str> {
    let first = groups.next()?;
    let mut candidates = first.scenarios.clone();
    for group in groups {
        let shared = &candidates & &group.scenarios;
        if shared.len() * 100 >= first.scenarios.len() * MIN_SHARED_PERCENT {
            candidates = shared;
        }
    }
    candidates
        .into_iter()
        .min_by_key(|name| new[*name].scenario_size)
}

fn group_edits<'a>(
    old: &'a Observations,
    new: &'a Observations,
    is_included: fn(&Observation) -> bool,
) -> BTreeMap<GroupKey, Group<'a>> {
    let mut groups: BTreeMap<GroupKey, Group<'_>> = BTreeMap::new();
    for (scenario, new) in smallest_first(new) {
        let Some(old) = old.get(scenario).filter(|_| is_included(new)) else {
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
                scenarios: vec![scenario],
                message,
            });
        }
    }
    groups
}

impl<'a> Group<'a> {
    fn add(&mut self, variant: Variant<'a>) {
        self.scenarios.extend(&variant.scenarios);
        match self
            .variants
            .iter_mut()
            .find(|known| known.edit == variant.edit)
        {
            Some(known) => {
                known.subjects.extend(variant.subjects);
                known.scenarios.extend(variant.scenarios);
            }
            None => self.variants.push(variant),
        }
    }

    /// Whether kubeadm only prints or pulls the values that the `other` group has changed.
    fn only_echoes(&self, other: &Self) -> bool {
        self.variants.iter().all(|own| {
            own.subjects
                .iter()
                .all(|subject| matches!(subject, Subject::Output | Subject::Pulls))
                && other
                    .variants
                    .iter()
                    .any(|variant| variant.edit.has_values_of(&own.edit))
        })
    }

    fn id(&self) -> String {
        let contents: Vec<String> = self
            .variants
            .iter()
            .map(|variant| {
                serde_json::json!([variant.edit, variant.subjects, variant.scenarios[0]])
                    .to_string()
            })
            .collect();
        cache_key(&contents)[..ID_DIGITS].to_owned()
    }

    fn header(&self) -> String {
        let names: Vec<&str> = self.scenarios.iter().copied().collect();
        format!(
            "@@ {} @@ in {} of the scenarios, set {}\n",
            self.id(),
            names.len(),
            &cache_key(&names)[..SCENARIO_SET_DIGITS]
        )
    }

    fn to_change(
        &self,
        example: &str,
        new: &Observations,
        header_in_0_4: Option<String>,
    ) -> Change {
        let (in_example, elsewhere): (Vec<_>, Vec<_>) = self
            .variants
            .iter()
            .partition(|variant| variant.scenarios.contains(&example));
        let first_diffs = in_example.iter().map(|variant| variant.to_diff());
        let other_diffs = elsewhere.iter().map(|variant| {
            let name = variant.scenarios[0];
            new[name].example(name).to_comment() + &variant.to_diff()
        });

        let mut diff = self.header();
        diff.extend(first_diffs.chain(other_diffs).take(MAX_SHOWN_VARIANTS));
        if self.variants.len() > MAX_SHOWN_VARIANTS {
            let _ = writeln!(
                diff,
                "# and {} more with other values",
                self.variants.len() - MAX_SHOWN_VARIANTS
            );
        }
        Change {
            id: self.id(),
            example: Some(new[example].example(example)),
            header_in_0_4,
            shown_edits: in_example
                .iter()
                .map(|variant| variant.edit.clone())
                .collect(),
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
        let mut diff = format!("  {}\n{}", list_subjects(&self.subjects), self.edit);
        // If only the error differs, the edit already has it.
        if !self.message.is_empty() && self.edit.field.is_empty() {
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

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
    pub(super) edits: Vec<LocatedEdit>,
    /// The scenario under which the page lists it. Changes that appear together have the same one. Absent in the results of joinder 0.4.
    #[serde(default)]
    pub(super) example: Option<Example>,
    /// The first line that `diff` would have with only the scenarios of joinder 0.4, whose files of accepted changes name it so.
    /// `None` if the newer scenarios show other edits.
    #[serde(default)]
    pub(super) header_in_0_4: Option<String>,
    /// What the example must still show if it is made smaller.
    #[serde(skip)]
    pub(super) shown_edits: Vec<Edit>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct LocatedEdit {
    #[serde(flatten)]
    pub(super) edit: Edit,
    /// Files are without their node. Empty in the results of joinder 0.4.
    #[serde(default)]
    pub(super) subjects: BTreeSet<Subject>,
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

    /// Whether it lets others read a private key.
    pub(super) fn exposes_private_key(&self) -> bool {
        self.list_exposed_keys().next().is_some()
    }

    /// Whether the text of a block has each private key that this change exposes, with its new mode.
    pub(super) fn has_exposed_keys_shown_in(&self, block: &str) -> bool {
        let shown = list_shown_mode_edits(block);
        self.list_exposed_keys().all(|(file, edit)| {
            shown
                .iter()
                .any(|(subject, shown_edit)| subject.without_node() == file && *shown_edit == edit)
        })
    }

    /// Results of joinder 0.4 have their files only in `diff`.
    fn list_exposed_keys(&self) -> impl Iterator<Item = (Subject, Edit)> {
        let stored = self.edits.iter().flat_map(|located| {
            let subjects = located.subjects.iter();
            subjects.map(|subject| (subject.clone(), located.edit.clone()))
        });
        let shown = list_shown_mode_edits(&self.diff).into_iter();
        stored
            .chain(shown.map(|(subject, edit)| (subject.without_node(), edit)))
            .filter(|(subject, edit)| edit.exposes_private_key_in(subject))
    }

    /// Whether a command has stopped working.
    pub(super) fn is_new_failure(&self) -> bool {
        let success = [Outcome::Exited(0).to_string()];
        self.edits
            .iter()
            .any(|located| located.edit.field.is_empty() && located.edit.removed == success)
    }
}

/// Reads back the edits of modes that a diff shows, each with one file. Its user may have edited it, so any other line is skipped.
fn list_shown_mode_edits(diff: &str) -> Vec<(Subject, Edit)> {
    let lines: Vec<&str> = diff.lines().filter(|line| !line.starts_with('#')).collect();
    let mut edits = Vec::new();
    for variant in lines.chunk_by(|_, next| next.starts_with(['-', '+'])) {
        let Some(edit) = Edit::parse_mode(&variant[1..]) else {
            continue;
        };
        for file in variant[0].trim().split(", ") {
            edits.push((Subject::File(file.to_owned()), edit.clone()));
        }
    }
    edits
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
            let header_in_0_4 = groups_in_0_4
                .get(&key)
                .and_then(|older| older.header_for(&group));
            changes.push(group.to_change(example, new, header_in_0_4.clone()));

            for (key, echo) in remaining.extract_if(.., |(_, other)| other.only_echoes(&group)) {
                let own_header = groups_in_0_4
                    .get(&key)
                    .and_then(|older| older.header_for(&echo));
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

    /// This group's header, if a group with further scenarios makes no other edits.
    fn header_for(&self, larger: &Self) -> Option<String> {
        let has_edit_like = |other: &Variant<'_>| {
            self.variants
                .iter()
                .any(|own| own.edit.replaces_like(&other.edit))
        };
        larger
            .variants
            .iter()
            .all(has_edit_like)
            .then(|| self.header())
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

        let mut diff = self.header();
        let mut hidden_count = 0;
        for (index, variant) in in_example.iter().chain(&elsewhere).enumerate() {
            if index >= MAX_SHOWN_VARIANTS && !variant.exposes_private_key() {
                hidden_count += 1;
                continue;
            }
            if index >= in_example.len() {
                let name = variant.scenarios[0];
                diff += &new[name].example(name).to_comment();
            }
            diff += &variant.to_diff();
        }
        if hidden_count > 0 {
            let _ = writeln!(diff, "# and {hidden_count} more with other values");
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
    fn exposes_private_key(&self) -> bool {
        let mut subjects = self.subjects.iter();
        subjects.any(|subject| self.edit.exposes_private_key_in(subject))
    }

    fn to_diff(&self) -> String {
        let max_subjects = if self.exposes_private_key() {
            usize::MAX
        } else {
            MAX_SHOWN_SUBJECTS
        };
        let mut diff = format!(
            "  {}\n{}",
            list_subjects(&self.subjects, max_subjects),
            self.edit
        );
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

fn list_subjects(subjects: &BTreeSet<Subject>, max: usize) -> String {
    let mut names: Vec<String> = subjects.iter().take(max).map(Subject::to_string).collect();
    if subjects.len() > max {
        names.push(format!("and {} more", subjects.len() - max));
    }
    names.join(", ")
}

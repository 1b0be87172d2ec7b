//! What differs between the observations of two builds. Each change is reported once, however many scenarios show it.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use joinder_system::terminal::make_printable;
use serde::{Deserialize, Serialize};

use super::block_header::{BlockHeader, EarlierHeaders};
use super::change_diff::{list_shown_mode_edits, write_diff};
use super::condition::describe_condition;
use super::difference::{Difference, collect_variants, list_differences};
use super::edit::{Edit, compare};
use super::example::Example;
use super::grouping::{Part, group_by_edit, is_large_share};
use super::new_tag::{find_new_tags, without_new_tags};
use super::observation::{KubeadmOutcome, Observations, Subject};
use super::release::Release;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Change {
    /// That of its header.
    pub(super) id: String,
    /// Begins with its header.
    pub(super) diff: String,
    /// Without secrets.
    #[serde(default)]
    pub(super) edits: Vec<LocatedEdit>,
    /// The scenario under which the page lists it. Changes that appear together have the same one. Absent in the results of joinder 0.4.
    #[serde(default)]
    pub(super) example: Option<Example>,
    /// "seen only if …" or "for example …", in Markdown.
    #[serde(default)]
    pub(super) condition: Option<String>,
    /// The ID of the change that has the same edit, if this one only adds the files of a real cluster to that.
    #[serde(default)]
    pub(super) extends: Option<String>,
    /// Those of its files that hold a private key, without their node. Absent in the results of joinder 0.6 and earlier.
    #[serde(default)]
    key_files: Option<BTreeSet<Subject>>,
    /// For each earlier release of joinder that could accept it, the blocks that this takes.
    #[serde(default)]
    earlier_headers: Vec<BTreeSet<BlockHeader>>,
    /// What the results of joinder 0.5 have in place of `earlier_headers`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    header_in_0_4: Option<String>,
    /// What the example must still show if it is made smaller.
    #[serde(skip)]
    pub(super) shown_edits: Vec<Edit>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct LocatedEdit {
    #[serde(flatten)]
    pub(super) edit: Edit,
    /// Files are without their node. Empty in the results of joinder 0.4.
    #[serde(default)]
    pub(super) subjects: BTreeSet<Subject>,
    /// If a command ends in another way: the new error, or the old one if it now succeeds. Empty in the results of joinder 0.6 and earlier.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) error: String,
    /// Whether dry runs have only printed its files. False in the results of joinder 0.6 and earlier.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_of_printed_files: bool,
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

    /// The sets of blocks that accept it: its own block, and those of earlier releases.
    pub(super) fn list_header_sets(&self) -> Vec<BTreeSet<BlockHeader>> {
        let in_0_4 = self.header_in_0_4.as_deref().and_then(BlockHeader::parse);
        let in_0_4 = in_0_4.map(|header| BlockHeader {
            scenario_set: None,
            ..header
        });

        let single_blocks = BlockHeader::parse(&self.diff).into_iter().chain(in_0_4);
        let mut sets: Vec<_> = single_blocks.map(|header| [header].into()).collect();
        sets.extend_from_slice(&self.earlier_headers);
        sets
    }

    /// The files and objects to which it makes this edit.
    fn list_subjects_of(&self, edit: &Edit) -> impl Iterator<Item = &Subject> {
        // An edit of a whole file or command says too little to be taken for an earlier one.
        let replacement = (!edit.field.is_empty()).then(|| edit.without_secrets().to_replacement());
        self.edits
            .iter()
            .filter(move |own| Some(own.edit.to_replacement()) == replacement)
            .flat_map(|own| &own.subjects)
    }

    /// Whether this change has the edit, or the new tag of an image from which it follows.
    fn explains(&self, edit: &Edit) -> bool {
        let own_edits = self.edits.iter().map(|located| &located.edit);
        let tags: Vec<_> = own_edits.flat_map(find_new_tags).collect();
        self.list_subjects_of(edit).next().is_some() || without_new_tags(edit, &tags).is_none()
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
            .filter(|(subject, edit)| self.exposes_key_by(edit, subject))
    }

    pub(super) fn exposes_key_by(&self, edit: &Edit, file: &Subject) -> bool {
        let holds_key = match &self.key_files {
            Some(key_files) => key_files.contains(file),
            None => file.is_named_like_private_key(),
        };
        holds_key && edit.widens_read_access()
    }

    /// Whether a command has stopped working.
    pub(super) fn is_new_failure(&self) -> bool {
        let success = [KubeadmOutcome::Exited(0).to_string()];
        self.edits
            .iter()
            .any(|located| located.edit.field.is_empty() && located.edit.removed == success)
    }
}

/// The change in the most scenarios comes first, followed by those that appear together with it.
///
/// What the `listed` changes already have is left out.
pub(super) fn find_changes(
    old: &Observations,
    new: &Observations,
    listed: &[Change],
) -> Vec<Change> {
    let mut differences = list_differences(old, new);
    let builder = ChangeBuilder {
        old,
        new,
        listed,
        earlier: [Release::V0_4, Release::V0_5]
            .map(|release| EarlierHeaders::new(&differences, release)),
    };
    differences.retain(|difference| !is_listed(difference, listed));

    let mut remaining: Vec<Group<'_>> = group_by_edit(&differences)
        .into_iter()
        .map(Group::new)
        .collect();
    remaining.sort_by_key(|group| Reverse(group.scenarios.len()));

    let mut changes = Vec::new();
    while let Some(example) = choose_example(&remaining, new) {
        let together = remaining.extract_if(.., |group| group.scenarios.contains(example));
        changes.extend(together.map(|group| builder.build(&group, example)));
    }
    changes
}

fn is_listed(difference: &Difference<'_>, listed: &[Change]) -> bool {
    let subject = difference.subject.without_node();
    listed
        .iter()
        .flat_map(|change| change.list_subjects_of(&difference.edit))
        .any(|other| *other == subject)
}

/// The differences of one change.
struct Group<'a> {
    parts: Vec<Part<'a>>,
    scenarios: BTreeSet<&'a str>,
}

impl<'a> Group<'a> {
    fn new(parts: Vec<Part<'a>>) -> Self {
        Self {
            scenarios: parts.iter().map(|part| part.difference.scenario).collect(),
            parts,
        }
    }
}

/// The smallest scenario that shows the first group, and with it the groups that appear in many of its scenarios.
fn choose_example<'a>(groups: &[Group<'a>], new: &Observations) -> Option<&'a str> {
    let (first, others) = groups.split_first()?;
    let mut candidates = first.scenarios.clone();
    for group in others {
        let shared = &candidates & &group.scenarios;
        if is_large_share(shared.len(), first.scenarios.len()) {
            candidates = shared;
        }
    }
    candidates
        .into_iter()
        .min_by_key(|name| new[*name].scenario_size)
}

struct ChangeBuilder<'a> {
    old: &'a Observations,
    new: &'a Observations,
    listed: &'a [Change],
    earlier: [EarlierHeaders; 2],
}

impl ChangeBuilder<'_> {
    fn build(&self, group: &Group<'_>, example: &str) -> Change {
        let variants = collect_variants(group.parts.iter().map(|part| &part.difference));
        let header = BlockHeader::new(&variants, Release::V0_6);
        let edits: Vec<LocatedEdit> = variants
            .iter()
            .map(|variant| LocatedEdit {
                edit: variant.edit.without_secrets(),
                subjects: variant.subjects.iter().map(Subject::without_node).collect(),
                error: variant.message.to_owned(),
                is_of_printed_files: variant.is_of_printed_files,
            })
            .collect();

        let condition = describe_condition(&group.scenarios, self.old, self.new);
        let extends = self.find_extended_change(&edits);
        let mut lines = vec![header.to_string()];
        lines.extend(
            extends
                .iter()
                .map(|id| format!("# the change {id}, in further files")),
        );
        lines.extend(
            condition
                .iter()
                .map(|text| format!("# {}", text.replace('`', ""))),
        );
        lines.push(write_diff(variants, example, self.new));

        let earlier_headers = self.earlier.iter();
        Change {
            id: header.id,
            diff: make_printable(&lines.join("\n")),
            edits,
            example: Some(self.new[example].example(example)),
            condition,
            extends,
            key_files: Some(self.list_key_files(group)),
            earlier_headers: earlier_headers
                .filter_map(|headers| headers.select(&group.parts))
                .collect(),
            header_in_0_4: None,
            shown_edits: self.list_edits_in(example, group),
        }
    }

    fn list_key_files(&self, group: &Group<'_>) -> BTreeSet<Subject> {
        let mut key_files = BTreeSet::new();
        for part in &group.parts {
            let Difference {
                scenario, subject, ..
            } = &part.difference;
            let contents = self.new[*scenario].document(subject);
            if contents.is_some_and(|contents| subject.holds_private_key(contents)) {
                key_files.insert(subject.without_node());
            }
        }
        key_files
    }

    fn find_extended_change(&self, edits: &[LocatedEdit]) -> Option<String> {
        let extended = self.listed.iter().find(|change| {
            let mut edits = edits.iter();
            edits.all(|own| change.explains(&own.edit))
        });
        extended.map(|change| change.id.clone())
    }

    /// The whole edits of which the group has a part in this scenario.
    fn list_edits_in(&self, scenario: &str, group: &Group<'_>) -> Vec<Edit> {
        let own = group.parts.iter().map(|part| &part.difference);
        let fields: BTreeSet<(&Subject, &str)> = own
            .filter(|difference| difference.scenario == scenario)
            .map(|difference| (&difference.subject, difference.edit.field.as_str()))
            .collect();

        compare(&self.old[scenario], &self.new[scenario])
            .into_iter()
            .filter(|(subject, edit)| fields.contains(&(subject, edit.field.as_str())))
            .map(|(_, edit)| edit)
            .collect()
    }
}

//! Finds the differences that one edit of kubeadm's source has caused.

use std::collections::{BTreeMap, BTreeSet};

use joinder_model::event::upstream::kubeadm::strip_phase;

use super::difference::{Difference, Place};
use super::edit::{Edit, Replacement, plain_words, without_variable_parts};
use super::field_path::name_field;
use super::new_tag::{NewTag, find_new_tags, without_new_tags};
use super::observation::Subject;

/// With fewer words, such as "no such file or directory", the end of an error does not tell its cause.
const MIN_WORDS_OF_CAUSE: usize = 8;
const MIN_SHARED_PERCENT: usize = 25;
const KUBECONFIG_LISTS: [&str; 3] = ["clusters", "contexts", "users"];

/// Differences are the same edit if they have the same identity.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Identity {
    /// The old and the new tag of an image.
    Tag(String, String),
    /// An item of a list has appeared or gone, with all its fields. A volume and its mount share their name.
    Item {
        name: String,
        is_new: bool,
    },
    /// Entries of a kubeconfig have other names. They refer to each other, and are named after nodes and clusters.
    KubeconfigNames,
    /// A command ends in another way, for this cause.
    Outcome(Edit, String),
    /// A file or an object of this name is written, deleted or left alone.
    Action(String, Edit),
    /// A preflight check fails, or no longer does. It is a warning in the scenarios that ignore it.
    Check(String, Presence),
    /// An edit of a subject that has no fields.
    Lines(Subject, Replacement),
    Field(Replacement),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Presence {
    New,
    Gone,
    /// With another severity.
    Changed,
}

/// A difference, or the part of it that one edit has caused.
pub(super) struct Part<'a> {
    pub(super) difference: Difference<'a>,
    pub(super) identity: Identity,
}

/// Each group is one change, in the order of `differences`.
pub(super) fn group_by_edit<'a>(differences: &[Difference<'a>]) -> Vec<Vec<Part<'a>>> {
    let mut parts = identify_parts(differences);
    identify_printed_values(&mut parts);
    shorten_causes(&mut parts);

    let mut groups = Groups::new(parts.len());
    groups.join_equal(parts.iter().map(|part| Some(&part.identity)));
    // The values of one edit may depend on the scenario, or on the file.
    groups.join_equal(parts.iter().map(Part::field_in_subject));
    groups.join_equal(parts.iter().map(Part::field_and_insertion));
    join_nested_groups(&parts, &mut groups);

    let mut grouped: BTreeMap<usize, Vec<Part<'a>>> = BTreeMap::new();
    for (index, part) in parts.into_iter().enumerate() {
        grouped
            .entry(groups.first_of(index))
            .or_default()
            .push(part);
    }
    grouped.into_values().collect()
}

fn identify_parts<'a>(differences: &[Difference<'a>]) -> Vec<Part<'a>> {
    let tags: BTreeSet<NewTag<'_>> = differences
        .iter()
        .flat_map(|difference| find_new_tags(&difference.edit))
        .collect();
    let tags = Vec::from_iter(tags);

    let mut parts = Vec::new();
    for of_subject in differences
        .chunk_by(|one, next| (one.scenario, &one.subject) == (next.scenario, &next.subject))
    {
        for difference in of_subject {
            if difference.subject == Subject::Preflight {
                parts.extend(split_by_check(difference));
                continue;
            }

            let with_edit = |edit| Difference {
                edit,
                ..difference.clone()
            };
            for tag in &tags {
                parts.extend(tag.find_in(&difference.edit).map(|edit| Part {
                    difference: with_edit(edit),
                    identity: Identity::Tag(tag.old.to_owned(), tag.new.to_owned()),
                }));
            }
            if let Some(rest) = without_new_tags(&difference.edit, &tags) {
                let difference = with_edit(rest);
                parts.push(Part {
                    identity: identify(&difference, of_subject),
                    difference,
                });
            }
        }
    }
    parts
}

fn identify(difference: &Difference<'_>, of_subject: &[Difference<'_>]) -> Identity {
    let Difference { subject, edit, .. } = difference;
    if let Some(item) = find_whole_item(edit, of_subject) {
        return item;
    }
    match subject {
        _ if !edit.is_of_whole_subject() => Identity::Field(edit.to_replacement()),
        Subject::Exit(_) => Identity::Outcome(edit.clone(), find_cause(difference.message)),
        _ if edit.is_action() => Identity::Action(name_generally(subject), edit.clone()),
        _ => Identity::Lines(subject.without_node(), edit.to_replacement()),
    }
}

/// Dry runs have the same files in other directories, and scenarios have nodes of other names.
fn name_generally(subject: &Subject) -> String {
    match subject {
        Subject::Object(name) if name.starts_with("nodes ") => "nodes".to_owned(),
        _ => subject.short_name(),
    }
}

/// The values of the edit are such as `ERROR Port-6443`.
fn split_by_check<'a>(difference: &Difference<'a>) -> Vec<Part<'a>> {
    let mut edits: BTreeMap<&str, Edit> = BTreeMap::new();
    let Edit { removed, added, .. } = &difference.edit;
    for value in removed.iter().chain(added) {
        let (_severity, name) = value.split_once(' ').unwrap_or_default();
        let edit = edits.entry(name).or_default();
        if removed.contains(value) {
            edit.removed.push(value.clone());
        } else {
            edit.added.push(value.clone());
        }
    }

    let to_part = |(name, edit): (&str, Edit)| {
        let presence = match (&edit.removed[..], &edit.added[..]) {
            ([], _) => Presence::New,
            (_, []) => Presence::Gone,
            _ => Presence::Changed,
        };
        Part {
            identity: Identity::Check(name.to_owned(), presence),
            difference: Difference {
                edit,
                ..difference.clone()
            },
        }
    };
    edits.into_iter().map(to_part).collect()
}

/// The outermost item that has appeared or gone, and has this field.
fn find_whole_item(edit: &Edit, of_subject: &[Difference<'_>]) -> Option<Identity> {
    let items = || {
        of_subject
            .iter()
            .filter_map(|other| other.edit.whole_item())
    };
    let (item, is_new) = items()
        .filter(|(item, _)| edit.field.starts_with(item))
        .min_by_key(|(item, _)| item.len())?;
    let (list, name) = name_field(item).split_once('[')?;

    let is_replaced = items()
        .any(|(other, is_other_new)| is_other_new != is_new && name_field(other).starts_with(list));
    if is_replaced && KUBECONFIG_LISTS.contains(&list) {
        return Some(Identity::KubeconfigNames);
    }
    Some(Identity::Item {
        name: name.to_owned(),
        is_new,
    })
}

/// Each command puts its own context before the cause.
fn find_cause(error: &str) -> String {
    let error = strip_phase(error);
    let mut tails = error
        .rmatch_indices(": ")
        .map(|(index, _)| &error[index + 1..]);
    let cause = tails.find(|tail| plain_words(tail).len() >= MIN_WORDS_OF_CAUSE);
    without_variable_parts(cause.unwrap_or(error))
}

/// If kubeadm only prints or pulls a value that has changed in a file or an object, that is the same edit.
fn identify_printed_values(parts: &mut [Part<'_>]) {
    let values = |part: &Part<'_>| {
        let edit = &part.difference.edit;
        (edit.removed.clone(), edit.added.clone())
    };
    let stored: BTreeMap<_, Identity> = parts
        .iter()
        .filter(|part| part.difference.subject.is_stored())
        .map(|part| (values(part), part.identity.clone()))
        .collect();

    for part in parts {
        if let Identity::Lines(Subject::Output | Subject::Pulls, _) = part.identity
            && let Some(identity) = stored.get(&values(part))
        {
            part.identity = identity.clone();
        }
    }
}

/// An error is the same as one that it ends with.
fn shorten_causes(parts: &mut [Part<'_>]) {
    let identities: BTreeSet<Identity> = parts.iter().map(|part| part.identity.clone()).collect();
    for part in parts {
        if let Identity::Outcome(edit, cause) = &part.identity {
            let mut shorter = cause
                .rmatch_indices(": ")
                .map(|(index, _)| Identity::Outcome(edit.clone(), cause[index + 2..].to_owned()));
            if let Some(known) = shorter.find(|identity| identities.contains(identity)) {
                part.identity = known;
            }
        }
    }
}

impl Part<'_> {
    /// Each command has an output of its own.
    fn field_in_subject(&self) -> Option<(&Place, &Subject, Option<&str>)> {
        let Difference {
            place,
            subject,
            subcommand,
            ..
        } = &self.difference;
        match self.identity {
            Identity::Lines(Subject::Output, _) => Some((place, subject, *subcommand)),
            Identity::Field(_) | Identity::Lines(..) | Identity::Outcome(..) => {
                Some((place, subject, None))
            }
            _ => None,
        }
    }

    fn field_and_insertion(&self) -> Option<(&Place, Insertion<'_>)> {
        let Identity::Field(_) = self.identity else {
            return None;
        };
        Some((
            &self.difference.place,
            find_insertion(&self.difference.edit)?,
        ))
    }
}

/// An edit that only adds something to a field, or only takes something away.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Insertion<'a> {
    is_added: bool,
    /// The prefix or suffix; `None` for whole values.
    text: Option<&'a str>,
}

fn find_insertion(edit: &Edit) -> Option<Insertion<'_>> {
    let (is_added, text) = match (&edit.removed[..], &edit.added[..]) {
        ([], _) => (true, None),
        (_, []) => (false, None),
        ([old], [new]) if new.len() > old.len() => (true, Some(find_affix(new, old)?)),
        ([old], [new]) => (false, Some(find_affix(old, new)?)),
        _ => return None,
    };
    Some(Insertion { is_added, text })
}

fn find_affix<'a>(long: &'a str, short: &str) -> Option<&'a str> {
    long.strip_prefix(short).or(long.strip_suffix(short))
}

/// What groups without fields must have in common to be joined.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum NestingKey<'a> {
    Action(&'a Edit),
    Check(Presence),
    Subject(&'a Subject),
}

/// Joins a group to one that has all its scenarios and not too many more, such as the files of a step that kubeadm has dropped.
fn join_nested_groups(parts: &[Part<'_>], groups: &mut Groups) {
    let mut scenarios: BTreeMap<(NestingKey<'_>, usize), BTreeSet<&str>> = BTreeMap::new();
    for (index, part) in parts.iter().enumerate() {
        let key = match &part.identity {
            Identity::Action(_, edit) => NestingKey::Action(edit),
            Identity::Check(_, presence) => NestingKey::Check(*presence),
            Identity::Lines(subject, _) => NestingKey::Subject(subject),
            _ => continue,
        };
        let of_group = scenarios.entry((key, groups.first_of(index))).or_default();
        of_group.insert(part.difference.scenario);
    }

    for ((key, group), own) in &scenarios {
        // A group may be within several others by chance, and must not connect them.
        let closest = scenarios
            .iter()
            .filter(|((other_key, other), _)| other_key == key && other != group)
            .filter(|(_, others)| own.is_subset(others) && is_large_share(own.len(), others.len()))
            .min_by_key(|(_, others)| others.len());
        if let Some(((_, other), _)) = closest {
            groups.join(*group, *other);
        }
    }
}

/// An edit that appears in fewer of the scenarios of another one probably has a different cause.
pub(super) fn is_large_share(shared_count: usize, scenario_count: usize) -> bool {
    shared_count * 100 >= scenario_count * MIN_SHARED_PERCENT
}

/// For each index, an earlier one of its group; for the first of a group, itself.
struct Groups(Vec<usize>);

impl Groups {
    fn new(count: usize) -> Self {
        Self((0..count).collect())
    }

    fn first_of(&self, mut index: usize) -> usize {
        while self.0[index] != index {
            index = self.0[index];
        }
        index
    }

    /// Joins the groups of the indexes that have the same key.
    fn join_equal<K: Ord>(&mut self, keys: impl Iterator<Item = Option<K>>) {
        let mut first_with_key = BTreeMap::new();
        for (index, key) in keys.enumerate() {
            let Some(key) = key else {
                continue;
            };
            self.join(index, *first_with_key.entry(key).or_insert(index));
        }
    }

    fn join(&mut self, one: usize, other: usize) {
        let (one, other) = (self.first_of(one), self.first_of(other));
        self.0[one.max(other)] = one.min(other);
    }
}

//! The text of a change: its block in the file of accepted changes, and on the page.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use super::difference::Variant;
use super::edit::Edit;
use super::field_path::generalize;
use super::observation::{KubeadmOutcome, Observations, Subject};

const MAX_VARIANTS_OF_FIELD: usize = 3;
const MAX_MESSAGE_CHARS: usize = 400;
const MAX_WIDTH_OF_SUBJECTS: usize = 140;
const SUBJECT_INDENT: &str = "  ";

/// The lines below the header. They name each subject, but leave out the values of some.
pub(super) fn write_diff(variants: Vec<Variant<'_>>, example: &str, new: &Observations) -> String {
    let mut variants = merge_owners(variants);
    variants.sort_by_key(|variant| !variant.scenarios.contains(&example));

    let mut diff = String::new();
    let mut counts_by_field: BTreeMap<String, usize> = BTreeMap::new();
    let mut shown_subjects = BTreeSet::new();
    let mut hidden = Vec::new();
    for variant in &variants {
        let count = counts_by_field
            .entry(generalize(&variant.edit.field))
            .or_default();
        *count += 1;
        if *count > MAX_VARIANTS_OF_FIELD && !variant.edit.widens_read_access() {
            hidden.push(variant);
            continue;
        }

        if !variant.scenarios.contains(&example) {
            let name = variant.scenarios[0];
            diff += &new[name].example(name).to_comment();
        }
        diff += &write_variant(variant);
        shown_subjects.extend(&variant.subjects);
    }
    diff + &summarize_hidden(&hidden, &shown_subjects)
}

/// The same edit for several users, components or documents becomes one, with the general path of its field.
fn merge_owners(variants: Vec<Variant<'_>>) -> Vec<Variant<'_>> {
    let generalize_edit = |edit: &Edit| Edit {
        field: generalize(&edit.field),
        ..edit.clone()
    };

    let mut merged: Vec<Variant<'_>> = Vec::new();
    let mut indexes = BTreeMap::new();
    for variant in variants {
        let general = generalize_edit(&variant.edit);
        if let Some(&index) = indexes.get(&general) {
            let known: &mut Variant<'_> = &mut merged[index];
            known.edit = general;
            known.subjects.extend(variant.subjects);
            known.scenarios.extend(variant.scenarios);
            known.is_of_printed_files &= variant.is_of_printed_files;
        } else {
            indexes.insert(general, merged.len());
            merged.push(variant);
        }
    }
    merged
}

fn write_variant(variant: &Variant<'_>) -> String {
    let edit = if variant.is_of_printed_files {
        &variant.edit.for_printed_file()
    } else {
        &variant.edit
    };
    let mut diff = list_subjects(&variant.subjects) + &edit.to_string();
    // If only the error differs, the edit already has it.
    if !variant.message.is_empty() && variant.edit.field.is_empty() {
        let message: String = variant
            .message
            .replace('\n', " ")
            .chars()
            .take(MAX_MESSAGE_CHARS)
            .collect();
        let is_old_error = variant.edit.added == [KubeadmOutcome::Exited(0).to_string()];
        let when = if is_old_error { "before" } else { "now" };
        let _ = writeln!(diff, "#   {when}: {message}");
    }
    diff
}

fn summarize_hidden(hidden: &[&Variant<'_>], shown_subjects: &BTreeSet<&Subject>) -> String {
    let further_subjects: BTreeSet<&Subject> = hidden
        .iter()
        .flat_map(|variant| &variant.subjects)
        .filter(|subject| !shown_subjects.contains(subject))
        .collect();

    match hidden.len() {
        0 => String::new(),
        count if further_subjects.is_empty() => format!("# and {count} more with other values\n"),
        count => format!(
            "# and {count} more with other values, also in:\n{}",
            list_subjects(further_subjects)
        ),
    }
}

fn list_subjects<'a>(subjects: impl IntoIterator<Item = &'a Subject>) -> String {
    let mut lines: Vec<String> = Vec::new();
    for name in subjects.into_iter().map(Subject::to_string) {
        match lines.last_mut() {
            Some(line) if line.len() + name.len() < MAX_WIDTH_OF_SUBJECTS => {
                line.extend([", ", &name]);
            }
            _ => lines.push(format!("{SUBJECT_INDENT}{name}")),
        }
    }
    lines.join("\n") + "\n"
}

/// The subjects in a line of a diff.
pub(super) fn parse_subjects(line: &str) -> impl Iterator<Item = &str> {
    let list = line.strip_prefix(SUBJECT_INDENT);
    list.into_iter().flat_map(|list| list.trim().split(", "))
}

/// Reads back the edits of modes that a diff shows, each with one file. Its user may have edited it, so any other line is skipped.
pub(super) fn list_shown_mode_edits(diff: &str) -> Vec<(Subject, Edit)> {
    let is_value = |line: &str| line.starts_with(['-', '+']);
    let lines: Vec<&str> = diff.lines().filter(|line| !line.starts_with('#')).collect();
    let continues = |line: &&str, next: &&str| {
        is_value(next) || (line.starts_with(SUBJECT_INDENT) && next.starts_with(SUBJECT_INDENT))
    };

    let mut edits = Vec::new();
    for variant in lines.chunk_by(continues) {
        let Some(edit) = Edit::parse_mode(variant) else {
            continue;
        };
        for file in variant.iter().flat_map(|line| parse_subjects(line)) {
            edits.push((Subject::File(file.to_owned()), edit.clone()));
        }
    }
    edits
}

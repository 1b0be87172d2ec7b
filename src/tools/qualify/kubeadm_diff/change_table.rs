//! The changes of kubeadm as a table that says what has changed. A new image is one row, wherever it appears.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use joinder_model::text::markdown::code_cell;
use joinder_model::text::style::truncate_to_width;

use super::changes::{Change, LocatedEdit};
use super::edit::{Edit, Replacement};
use super::error_text::{quote_changed_error, quote_error};
use super::field_path::name_field;
use super::new_tag::{NewTag, find_new_tags, without_new_tags};
use super::observation::{KubeadmOutcome, Subject};
use super::places::list_places;

const MAX_VALUE_WIDTH: usize = 70;
/// The values of one edit may differ in each scenario. Beyond these rows, only an edit of a further file gets one.
const MAX_ROWS_FOR_SAME_FILES: usize = 3;

#[derive(Default)]
pub(super) struct ChangeTable {
    rows: Vec<Row>,
}

struct Row {
    change_id: String,
    /// `None` for a new tag.
    replacement: Option<Replacement>,
    /// In Markdown.
    change: String,
    subjects: BTreeSet<Subject>,
}

/// The edits of a change that share a row.
struct EditGroup<'a> {
    main: &'a LocatedEdit,
    subjects: BTreeSet<Subject>,
    /// Further replacements, which only the diff shows.
    hidden_count: usize,
}

impl ChangeTable {
    pub(super) fn new<'a>(changes: impl Iterator<Item = &'a Change>) -> Self {
        let changes: Vec<&Change> = changes.collect();
        let edits = || changes.iter().flat_map(|change| &change.edits);
        let tags: Vec<NewTag<'_>> = edits()
            .flat_map(|located| find_new_tags(&located.edit))
            .collect();

        let mut table = Self::default();
        for change in &changes {
            if !table.extend_rows(change) {
                table.add_change(change, &tags);
            }
        }
        table
    }

    /// Empty without changes.
    pub(super) fn to_markdown(&self) -> String {
        if self.rows.is_empty() {
            return String::new();
        }
        let mut text = "| what has changed | where |\n|---|---|\n".to_owned();
        for row in &self.rows {
            let _ = writeln!(text, "| {} | {} |", row.change, list_places(&row.subjects));
        }
        text
    }

    /// A line of Markdown for each row.
    pub(super) fn to_lines(&self) -> Vec<String> {
        let describe = |row: &Row| match row.subjects.first() {
            // The text about a command's result begins with that command.
            None | Some(Subject::Exit(_)) => row.change.clone(),
            Some(_) => format!("{}: {}", list_places(&row.subjects), row.change),
        };
        self.rows.iter().map(describe).collect()
    }

    fn add_change(&mut self, change: &Change, tags: &[NewTag<'_>]) {
        if change.edits.is_empty() {
            let description = format!("see the diff {}", code_cell(&change.id));
            self.add_row(change, &description, None, &BTreeSet::new());
        }

        let mut others = Vec::new();
        for located in &change.edits {
            for tag in find_new_tags(&located.edit) {
                self.add_row(
                    change,
                    &describe_new_tag(&tag, tags),
                    None,
                    &located.subjects,
                );
            }
            others.extend(
                without_new_tags(&located.edit, tags).map(|edit| LocatedEdit {
                    edit,
                    ..located.clone()
                }),
            );
        }

        let others = combine_checks(others);
        for group in group_into_rows(change, &others) {
            let replacement = Some(group.main.edit.to_replacement());
            self.add_row(
                change,
                &describe_group(change, &group),
                replacement,
                &group.subjects,
            );
        }
    }

    fn add_row(
        &mut self,
        change: &Change,
        description: &str,
        replacement: Option<Replacement>,
        subjects: &BTreeSet<Subject>,
    ) {
        let description = add_condition(description, change);
        // That a file is written says nothing without the file.
        let may_share_row = !change.edits.iter().any(|located| located.edit.is_action());
        match self
            .rows
            .iter_mut()
            .find(|row| may_share_row && row.change == description)
        {
            Some(row) => row.subjects.extend(subjects.iter().cloned()),
            None => self.rows.push(Row {
                change_id: change.id.clone(),
                replacement,
                change: description,
                subjects: subjects.clone(),
            }),
        }
    }

    /// Returns whether the change only adds files to the rows of another one.
    fn extend_rows(&mut self, change: &Change) -> bool {
        let is_extended = |row: &&mut Row| change.extends.as_ref() == Some(&row.change_id);
        let mut rows: Vec<&mut Row> = self.rows.iter_mut().filter(is_extended).collect();
        if rows.is_empty() {
            return false;
        }

        for located in &change.edits {
            let replacement = Some(located.edit.to_replacement());
            let index = rows.iter().position(|row| row.replacement == replacement);
            let subjects = &mut rows[index.unwrap_or(0)].subjects;
            subjects.extend(located.subjects.iter().cloned());
        }
        true
    }
}

fn add_condition(description: &str, change: &Change) -> String {
    match &change.condition {
        Some(condition) => format!("{description}, {}", condition.replace('|', "\\|")),
        None => description.to_owned(),
    }
}

/// Preflight checks that fail together are one edit.
fn combine_checks(edits: Vec<LocatedEdit>) -> Vec<LocatedEdit> {
    let Some(first) = edits
        .first()
        .filter(|first| first.subjects.contains(&Subject::Preflight))
    else {
        return edits;
    };

    let collect = |select: fn(&Edit) -> &Vec<String>| {
        let values = edits.iter().flat_map(|located| select(&located.edit));
        Vec::from_iter(values.cloned().collect::<BTreeSet<_>>())
    };
    let edit = Edit {
        field: String::new(),
        removed: collect(|edit| &edit.removed),
        added: collect(|edit| &edit.added),
    };
    vec![LocatedEdit {
        edit,
        ..first.clone()
    }]
}

/// Each replacement gets a row, but an item of a list that is new or gone says more than its fields.
fn group_into_rows<'a>(change: &Change, edits: &'a [LocatedEdit]) -> Vec<EditGroup<'a>> {
    let groups = group_by_replacement(change, edits);
    let is_item = groups
        .iter()
        .any(|group| group.main.edit.whole_item().is_some());

    let mut rows: Vec<EditGroup<'a>> = Vec::new();
    for group in groups {
        let same_files = |row: &&mut EditGroup<'_>| has_files_of(row, &group);
        let mut earlier: Vec<_> = rows
            .iter_mut()
            .filter(|row| is_item || same_files(row))
            .collect();
        let is_hidden = is_item || earlier.len() >= MAX_ROWS_FOR_SAME_FILES;
        match earlier.last_mut() {
            Some(row) if is_hidden => {
                row.hidden_count += 1;
                row.subjects.extend(group.subjects);
            }
            _ => rows.push(group),
        }
    }
    rows
}

/// An exposed key comes first, then a whole item.
fn group_by_replacement<'a>(change: &Change, edits: &'a [LocatedEdit]) -> Vec<EditGroup<'a>> {
    let mut sorted: Vec<&LocatedEdit> = edits.iter().collect();
    sorted.sort_by_key(|LocatedEdit { edit, subjects, .. }| {
        let exposes_key = subjects
            .iter()
            .any(|subject| change.exposes_key_by(edit, subject));
        (!exposes_key, edit.whole_item().is_none())
    });

    let mut groups: Vec<EditGroup<'a>> = Vec::new();
    for located in sorted {
        let replacement = located.edit.to_replacement();
        let mut known = groups.iter_mut();
        match known.find(|group| group.main.edit.to_replacement() == replacement) {
            Some(group) => group.subjects.extend(located.subjects.iter().cloned()),
            None => groups.push(EditGroup {
                main: located,
                subjects: located.subjects.clone(),
                hidden_count: 0,
            }),
        }
    }
    groups
}

fn has_files_of(group: &EditGroup<'_>, other: &EditGroup<'_>) -> bool {
    let names: BTreeSet<String> = group.subjects.iter().map(Subject::short_name).collect();
    let mut other_subjects = other.subjects.iter();
    other_subjects.all(|subject| names.contains(&subject.short_name()))
}

fn describe_group(change: &Change, group: &EditGroup<'_>) -> String {
    let main = group.main;
    let mut text = describe_edit(main);
    // An exit code, a flag, or that a file is written, means nothing without the command.
    let needs_command = main.edit.field.is_empty()
        || main.edit.is_of_error()
        || main.subjects.contains(&Subject::Help);
    if let Some(example) = change.example.as_ref().filter(|_| needs_command) {
        text = format!("{}: {text}", code_cell(example.command_without_flags()));
    }

    match group.hidden_count {
        0 => text,
        count => format!("{text}, and {count} more in the diff"),
    }
}

fn describe_edit(located: &LocatedEdit) -> String {
    let error = &located.error;
    let edit = if located.is_of_printed_files {
        &located.edit.for_printed_file()
    } else {
        &located.edit
    };
    if let Some((item, is_new)) = edit.whole_item() {
        let state = if is_new { "new" } else { "gone" };
        return format!("{} is {state}", code_cell(name_field(item)));
    }
    if let ([old], [new]) = (&edit.removed[..], &edit.added[..]) {
        if edit.is_of_error() {
            return quote_changed_error(old, new);
        }
        if !error.is_empty() {
            return describe_changed_outcome(old, new, error);
        }
    }

    let [old, new] = shown_values(edit);
    let values = match (&edit.removed[..], &edit.added[..]) {
        ([], _) => format!("{new} is new"),
        (_, []) => format!("{old} is gone"),
        _ => format!("{old} → {new}"),
    };
    match name_field(&edit.field) {
        "" => values,
        field => format!("{}: {values}", code_cell(field)),
    }
}

fn describe_changed_outcome(old: &str, new: &str, error: &str) -> String {
    let error = quote_error(error);
    if new == KubeadmOutcome::Exited(0).to_string() {
        format!("{old} ({error}) → {new}")
    } else {
        format!("{old} → {new} ({error})")
    }
}

/// Of long values, only the words that differ.
fn shown_values(edit: &Edit) -> [String; 2] {
    let whole = [edit.removed.join(", "), edit.added.join(", ")];
    let words = edit
        .replaced_words()
        .map(|words| Vec::from_iter(words).join(" "));

    let is_long = whole.iter().any(|text| text.len() > MAX_VALUE_WIDTH);
    let shown = if is_long && words.iter().all(|text| !text.is_empty()) {
        words
    } else {
        whole
    };
    shown.map(|text| code_cell(&truncate_to_width(&text, MAX_VALUE_WIDTH)))
}

/// Images that share their old and their new tag, as those of Kubernetes do, share a row.
fn describe_new_tag(tag: &NewTag<'_>, all: &[NewTag<'_>]) -> String {
    let alike = all
        .iter()
        .filter(|other| (other.old, other.new) == (tag.old, tag.new));
    let names: BTreeSet<String> = alike.map(|other| code_cell(other.name)).collect();
    format!(
        "image {}: {} → {}",
        Vec::from_iter(names).join(", "),
        code_cell(tag.old),
        code_cell(tag.new)
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn change(file: &str, field: &str, removed: &[&str], added: &[&str]) -> Change {
        let edit = json!({"field": field, "removed": removed, "added": added, "subjects": [Subject::File(file.into())]});
        serde_json::from_value(json!({"id": "1", "diff": "", "edits": [edit]})).unwrap()
    }

    #[test]
    fn a_new_image_is_one_row_and_hides_no_other_change() {
        let changes = [
            change(
                "/a/etcd.yaml",
                "spec.containers[etcd].image",
                &["a.test/etcd:3.6.8-0"],
                &["a.test/etcd:3.7.0-0"],
            ),
            change(
                "/b/list",
                "",
                &["b.test:5000/own/etcd:3.6.8-0", "b.test/pause:3"],
                &["b.test:5000/own/etcd:3.7.0-0"],
            ),
            change("/c/plan", "plan", &["etcd 3.6.8-0"], &["etcd 3.7.0-0"]),
            change("/d/proxy", "data.conf.mode", &["a|b"], &["iptables"]),
        ];

        assert_eq!(
            ChangeTable::new(changes.iter()).to_markdown(),
            "| what has changed | where |\n|---|---|\n\
             | image `etcd`: `3.6.8-0` → `3.7.0-0` | `/a/etcd.yaml`, `/b/list` |\n\
             | `b.test/pause:3` is gone | `/b/list` |\n\
             | `mode`: `a\\|b` → `iptables` | `/d/proxy` |\n"
        );
    }
}

//! The changes of kubeadm as a table that says what has changed. A new image is one row, wherever it appears.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use joinder_model::text::markdown::{code_cell, escape_markdown};
use joinder_model::text::style::truncate_to_width;

use super::changes::{Change, LocatedEdit};
use super::edit::Edit;
use super::field_path::name_field;
use super::new_tag::{NewTag, find_new_tags, without_new_tags};
use super::observation::Subject;

const MAX_VALUE_WIDTH: usize = 70;
const MAX_PLACES: usize = 2;

#[derive(Default)]
struct Table {
    rows: Vec<Row>,
}

struct Row {
    change_id: String,
    /// In Markdown.
    change: String,
    places: BTreeSet<String>,
}

/// Empty without changes.
pub(super) fn tabulate_changes<'a>(changes: impl Iterator<Item = &'a Change>) -> String {
    let changes: Vec<&Change> = changes.collect();
    let edits = || changes.iter().flat_map(|change| &change.edits);
    let tags: Vec<NewTag<'_>> = edits()
        .flat_map(|located| find_new_tags(&located.edit))
        .collect();

    let mut table = Table::default();
    for change in &changes {
        if table.extend_row(change) {
            continue;
        }

        let mut others = Vec::new();
        for LocatedEdit { edit, subjects } in &change.edits {
            for tag in find_new_tags(edit) {
                table.add(change, &describe_new_tag(&tag, &tags), subjects);
            }
            others.extend(without_new_tags(edit, &tags).map(|edit| LocatedEdit {
                edit,
                subjects: subjects.clone(),
            }));
        }

        if let Some(main) = find_main_edit(change, &others) {
            let subjects = collect_subjects(main, &others);
            table.add(change, &describe_edits(change, main, &others), &subjects);
        } else if change.edits.is_empty() {
            table.add(change, &describe_change(change), &BTreeSet::new());
        }
    }
    table.to_markdown()
}

/// One line of Markdown.
pub(super) fn describe_change(change: &Change) -> String {
    let Some(main) = find_main_edit(change, &change.edits) else {
        return format!("see the diff {}", code_cell(&change.id));
    };
    let subjects = collect_subjects(main, &change.edits);
    format!(
        "{}: {}",
        list_places(&subjects.iter().map(name_place).collect()),
        add_condition(&describe_edits(change, main, &change.edits), change)
    )
}

impl Table {
    fn add(&mut self, change: &Change, description: &str, subjects: &BTreeSet<Subject>) {
        let description = add_condition(description, change);
        let places = subjects.iter().map(name_place);
        // That a file is written says nothing without the file.
        let may_share_row = !change.edits.iter().any(|located| located.edit.is_action());
        match self
            .rows
            .iter_mut()
            .find(|row| may_share_row && row.change == description)
        {
            Some(row) => row.places.extend(places),
            None => self.rows.push(Row {
                change_id: change.id.clone(),
                change: description,
                places: places.collect(),
            }),
        }
    }

    /// Returns whether the change only adds files to a row.
    fn extend_row(&mut self, change: &Change) -> bool {
        let mut rows = self.rows.iter_mut();
        let Some(row) = rows.find(|row| change.extends.as_ref() == Some(&row.change_id)) else {
            return false;
        };
        let subjects = change.edits.iter().flat_map(|located| &located.subjects);
        row.places.extend(subjects.map(name_place));
        true
    }

    fn to_markdown(&self) -> String {
        if self.rows.is_empty() {
            return String::new();
        }
        let mut text = "| what has changed | where |\n|---|---|\n".to_owned();
        for row in &self.rows {
            let _ = writeln!(text, "| {} | {} |", row.change, list_places(&row.places));
        }
        text
    }
}

fn add_condition(description: &str, change: &Change) -> String {
    match &change.condition {
        Some(condition) => format!("{description}, {}", condition.replace('|', "\\|")),
        None => description.to_owned(),
    }
}

/// An exposed key must not hide behind another edit of the same field. A new item says more than one of its fields.
fn find_main_edit<'a>(change: &Change, edits: &'a [LocatedEdit]) -> Option<&'a LocatedEdit> {
    edits.iter().min_by_key(|LocatedEdit { edit, subjects }| {
        let exposes_key = subjects
            .iter()
            .any(|subject| change.exposes_key_by(edit, subject));
        (!exposes_key, edit.whole_item().is_none())
    })
}

/// The subjects of the edits that make the replacement of the `main` one.
fn collect_subjects(main: &LocatedEdit, all: &[LocatedEdit]) -> BTreeSet<Subject> {
    let replacement = main.edit.to_replacement();
    all.iter()
        .filter(|other| other.edit.to_replacement() == replacement)
        .flat_map(|other| other.subjects.iter().cloned())
        .collect()
}

fn describe_edits(change: &Change, main: &LocatedEdit, all: &[LocatedEdit]) -> String {
    let is_of_checks = main.subjects.contains(&Subject::Preflight);
    let mut text = if is_of_checks {
        describe_edit(&combine_values(all))
    } else {
        describe_edit(&main.edit)
    };
    // An exit code, a flag, or that a file is written, means nothing without the command.
    if let Some(example) = change
        .example
        .as_ref()
        .filter(|_| main.edit.field.is_empty() || main.subjects.contains(&Subject::Help))
    {
        text = format!("{}: {text}", code_cell(example.command_without_flags()));
    }
    let replacements: BTreeSet<_> = all
        .iter()
        .map(|other| other.edit.to_replacement())
        .collect();
    match replacements.len() - 1 {
        0 => text,
        _ if is_of_checks => text,
        count => format!("{text}, and {count} more in the diff"),
    }
}

fn combine_values(edits: &[LocatedEdit]) -> Edit {
    let collect = |select: fn(&Edit) -> &Vec<String>| {
        let values = edits.iter().flat_map(|located| select(&located.edit));
        Vec::from_iter(values.cloned().collect::<BTreeSet<_>>())
    };
    Edit {
        field: String::new(),
        removed: collect(|edit| &edit.removed),
        added: collect(|edit| &edit.added),
    }
}

fn describe_edit(edit: &Edit) -> String {
    if let Some((item, is_new)) = edit.whole_item() {
        let state = if is_new { "new" } else { "gone" };
        return format!("{} is {state}", code_cell(name_field(item)));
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

/// Dry runs and backups have the same files in other directories.
fn name_place(subject: &Subject) -> String {
    if subject.is_stored() {
        code_cell(&subject.short_name())
    } else {
        escape_markdown(&subject.to_string())
    }
}

fn list_places(places: &BTreeSet<String>) -> String {
    let mut names: Vec<String> = places.iter().take(MAX_PLACES).cloned().collect();
    if places.len() > MAX_PLACES {
        names.push(format!("and {} more", places.len() - MAX_PLACES));
    }
    names.join(", ")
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
            tabulate_changes(changes.iter()),
            "| what has changed | where |\n|---|---|\n\
             | image `etcd`: `3.6.8-0` → `3.7.0-0` | `etcd.yaml`, `list` |\n\
             | `b.test/pause:3` is gone | `list` |\n\
             | `mode`: `a\\|b` → `iptables` | `proxy` |\n"
        );
    }
}

//! The changes of kubeadm as a table that says what has changed. A new image is one row, wherever it appears.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use joinder_model::text::markdown::{code_cell, escape_markdown};
use joinder_model::text::style::truncate_to_width;

use super::changes::{Change, LocatedEdit};
use super::edit::Edit;
use super::observation::Subject;

const MAX_VALUE_WIDTH: usize = 70;
const MAX_PLACES: usize = 2;

/// An image that has got another tag.
#[derive(PartialEq, Eq)]
struct NewTag<'a> {
    /// Without its registry, which a scenario may have set.
    name: &'a str,
    old: &'a str,
    new: &'a str,
}

#[derive(Default)]
struct Table {
    rows: Vec<Row>,
}

struct Row {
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
        let mut others = Vec::new();
        for located in &change.edits {
            for tag in find_new_tags(&located.edit) {
                table.add(describe_new_tag(&tag, &tags), &located.subjects);
            }
            let edit = without_new_tags(&located.edit, &tags);
            if !edit.removed.is_empty() || !edit.added.is_empty() {
                others.push(LocatedEdit {
                    edit,
                    subjects: located.subjects.clone(),
                });
            }
        }

        if let Some(main) = find_main_edit(&others) {
            table.add(describe_edits(change, main, &others), &main.subjects);
        } else if change.edits.is_empty() {
            table.add(describe_change(change), &BTreeSet::new());
        }
    }
    table.to_markdown()
}

/// One line of Markdown.
pub(super) fn describe_change(change: &Change) -> String {
    let Some(main) = find_main_edit(&change.edits) else {
        return format!("see the diff {}", code_cell(&change.id));
    };
    let places = list_places(&main.subjects.iter().map(name_place).collect());
    format!("{places}: {}", describe_edits(change, main, &change.edits))
}

impl Table {
    fn add(&mut self, change: String, subjects: &BTreeSet<Subject>) {
        let places = subjects.iter().map(name_place);
        match self.rows.iter_mut().find(|row| row.change == change) {
            Some(row) => row.places.extend(places),
            None => self.rows.push(Row {
                change,
                places: places.collect(),
            }),
        }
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

/// An exposed key must not hide behind another edit of the same field.
fn find_main_edit(edits: &[LocatedEdit]) -> Option<&LocatedEdit> {
    edits.iter().min_by_key(|LocatedEdit { edit, subjects }| {
        !subjects
            .iter()
            .any(|subject| edit.exposes_private_key_in(subject))
    })
}

fn describe_edits(change: &Change, main: &LocatedEdit, all: &[LocatedEdit]) -> String {
    let mut text = describe_edit(&main.edit);
    // An exit code, or that a file is written, means nothing without the command.
    if let Some(example) = change
        .example
        .as_ref()
        .filter(|_| main.edit.field.is_empty())
    {
        text = format!("{}: {text}", code_cell(example.command_without_flags()));
    }
    match all
        .iter()
        .filter(|other| !other.edit.replaces_like(&main.edit))
        .count()
    {
        0 => text,
        count => format!("{text}, and {count} more in the diff"),
    }
}

fn describe_edit(edit: &Edit) -> String {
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

/// The last part of a path, because one setting has different paths in a file, an object and kubeadm's output.
fn name_field(path: &str) -> &str {
    let mut depth = 0;
    let last_dot = path.rfind(|c| {
        depth += i32::from(c == ']') - i32::from(c == '[');
        c == '.' && depth == 0
    });
    last_dot.map_or(path, |position| &path[position + 1..])
}

/// Dry runs and backups have the same files in other directories.
fn name_place(subject: &Subject) -> String {
    match subject {
        Subject::File(path) => {
            let name = path.trim_end_matches('/').rsplit('/').next();
            code_cell(name.unwrap_or(path))
        }
        Subject::Object(name) => code_cell(name),
        _ => escape_markdown(&subject.to_string()),
    }
}

fn list_places(places: &BTreeSet<String>) -> String {
    let mut names: Vec<String> = places.iter().take(MAX_PLACES).cloned().collect();
    if places.len() > MAX_PLACES {
        names.push(format!("and {} more", places.len() - MAX_PLACES));
    }
    names.join(", ")
}

/// Splits `registry/etcd:3.6.8-0` into its repository and its tag.
fn split_image(value: &str) -> Option<(&str, &str)> {
    let (repository, tag) = value.rsplit_once(':')?;
    let is_image = repository.contains('/')
        && !value.contains([' ', '='])
        && !value.contains("://")
        && !tag.contains('/');
    is_image.then_some((repository, tag))
}

fn find_new_tags(edit: &Edit) -> impl Iterator<Item = NewTag<'_>> {
    edit.removed.iter().filter_map(|value| {
        let (repository, old) = split_image(value)?;
        let new = find_tag(&edit.added, repository)?;
        let name = repository.rsplit('/').next()?;
        Some(NewTag { name, old, new })
    })
}

fn find_tag<'a>(values: &'a [String], repository: &str) -> Option<&'a str> {
    let mut images = values.iter().filter_map(|value| split_image(value));
    images
        .find(|(other, _)| *other == repository)
        .map(|(_, tag)| tag)
}

/// What is left of an edit without the new versions of images. The plan of an upgrade has them too, among other words.
fn without_new_tags(edit: &Edit, tags: &[NewTag<'_>]) -> Edit {
    let mut rest = edit.clone();
    for tag in tags {
        if !edit.added.iter().any(|value| value.contains(tag.new)) {
            continue;
        }
        for value in &mut rest.removed {
            *value = value.replace(tag.old, tag.new);
        }
    }
    if rest.removed != edit.removed {
        let updated = rest.removed.clone();
        rest.removed.retain(|value| !edit.added.contains(value));
        rest.added.retain(|value| !updated.contains(value));
    }
    rest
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

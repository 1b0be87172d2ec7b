//! Puts the keys of a file and of its imports together as one file of version 2.

use std::collections::BTreeSet;

use super::files::{SourceFile, text_value};
use super::layout::{Field, Item, Layout, header_comments, top_fields};
use super::quote::{escape_templates, quoted};
use super::steps::Steps;
use super::values::{ValueKind, write_field};
use crate::kinder::language::tree::find_value;

/// The default of version 1. That of version 2 is longer.
const DEFAULT_TIMEOUT: &str = "timeout: 5m\n";

/// The whole text, with the notes of `steps` at its top.
pub(super) fn write_workflow(file: &SourceFile, steps: &Steps, layout: Layout) -> String {
    let mut text = join_lines(header_comments(file));
    text += &join_lines(steps.notes.iter().map(|note| format!("# {note}.")));

    for field in top_fields(file, layout) {
        for (key, kind) in [
            ("version", ValueKind::Version),
            ("summary", ValueKind::Literal),
        ] {
            if field.has_key(key) {
                text += &join_lines(&field.comments);
                text += &write_field(&field, key, kind);
            }
        }
    }

    for key in ["vars", "env"] {
        let variables = write_variables(file, key, layout, &mut BTreeSet::new());
        text += &section(key, &variables);
    }
    text += &section("cluster", &join_lines(&steps.cluster));

    let mut tasks = TaskWriter {
        steps,
        layout,
        written_count: 0,
        used_names: BTreeSet::new(),
    };
    text + "tasks:\n" + &tasks.write_tasks(file)
}

/// The entries of `vars` or `env` of a file, then those of its imports. Of two with one name, the first counts.
fn write_variables(
    file: &SourceFile,
    key: &str,
    layout: Layout,
    defined: &mut BTreeSet<String>,
) -> String {
    let mut text = String::new();
    for map in top_fields(file, layout)
        .iter()
        .filter(|field| field.has_key(key))
    {
        text += &join_lines(&map.comments);
        text += &join_lines(map.comment_after_key());

        for variable in map.fields() {
            text += &join_lines(&variable.comments);
            if defined.insert(variable.entry.key.clone()) {
                text += &write_field(&variable, &variable.entry.key, ValueKind::Template);
            }
        }
    }

    for import in file.imports.iter().flatten() {
        let imported = write_variables(import, key, layout, defined);
        if !imported.is_empty() {
            text += &join_lines([format!("# of {}", import.name())]);
            text += &imported;
        }
    }
    text
}

struct TaskWriter<'a> {
    steps: &'a Steps,
    layout: Layout,
    /// Of the tasks of all files.
    written_count: usize,
    used_names: BTreeSet<String>,
}

/// A key of a task in version 2.
struct TaskKey {
    comments: Vec<String>,
    /// Empty if only the comments stay.
    text: String,
}

impl TaskKey {
    fn added(text: String) -> Self {
        Self {
            comments: Vec::new(),
            text,
        }
    }

    /// Takes the place of a field, and keeps its comments.
    fn replacing(field: &Field<'_>, text: String) -> Self {
        Self {
            comments: [field.comments.clone(), field.inner_comments()].concat(),
            text,
        }
    }
}

impl TaskWriter<'_> {
    fn write_tasks(&mut self, file: &SourceFile) -> String {
        let Some(tasks) = top_fields(file, self.layout)
            .into_iter()
            .find(|field| field.has_key("tasks"))
        else {
            return String::new();
        };
        let mut text = join_lines(&tasks.comments) + &join_lines(tasks.comment_after_key());

        let list = tasks.list();
        for (task, import) in list.items.iter().zip(&file.imports) {
            text += &join_lines(&task.comments);
            text += &match import {
                Some(imported) => self.write_import(task, imported),
                None => self.write_task(task),
            };
        }
        text + &join_lines(list.trailing_comments)
    }

    /// The comments of the task that imports, then the imported tasks.
    fn write_import(&mut self, task: &Item<'_>, imported: &SourceFile) -> String {
        let mut comments = Vec::new();
        for field in &task.fields {
            comments.extend(field.comments.clone());
            comments.extend(field.comment_after_value());
            comments.extend(field.inner_comments());
        }
        comments.push(format!("# tasks of {}", imported.name()));
        comments.extend(header_comments(imported));

        join_lines(comments) + &self.write_tasks(imported)
    }

    fn write_task(&mut self, task: &Item<'_>) -> String {
        let step = self.steps.step_for_task(self.written_count);
        self.written_count += 1;

        let old_name = text_value(task.node, "name");
        let name = self.choose_name(&old_name);

        let mut keys = Vec::new();
        if old_name.is_empty() {
            keys.push(TaskKey::added(format!("name: {name}\n")));
        }
        for field in &task.fields {
            if !field.has_key("name") || name == old_name {
                keys.extend(convert_key(field, step));
            } else if !old_name.is_empty() {
                keys.push(renamed_key(field, &name));
            }
        }
        if find_value(task.node, "timeout").is_none() {
            keys.push(TaskKey::added(DEFAULT_TIMEOUT.to_owned()));
        }
        write_list_item(&keys)
    }

    /// In version 2, each task has a name of one line that no other task has.
    fn choose_name(&mut self, old_name: &str) -> String {
        let one_line = old_name.trim().replace(char::is_control, " ");
        let base = if one_line.is_empty() {
            format!("step {}", self.written_count)
        } else {
            one_line
        };

        let mut name = base.clone();
        let mut number = 1;
        while !self.used_names.insert(name.clone()) {
            number += 1;
            name = format!("{base} ({number})");
        }
        name
    }
}

fn renamed_key(field: &Field<'_>, name: &str) -> TaskKey {
    let comment = field
        .comment_after_value()
        .map(|comment| format!("   {comment}"))
        .unwrap_or_default();
    TaskKey {
        comments: field.comments.clone(),
        text: format!("name: {}{comment}\n", quoted(&escape_templates(name))),
    }
}

/// `step` replaces the task's command. `None` for a key that has no effect.
fn convert_key(field: &Field<'_>, step: Option<&str>) -> Option<TaskKey> {
    let (key, kind) = match (field.entry.key.to_ascii_lowercase().as_str(), step) {
        ("cmd", Some(step)) => return Some(TaskKey::replacing(field, format!("{step}\n"))),
        ("args", Some(_)) => return Some(TaskKey::replacing(field, String::new())),
        ("cmd", None) => ("cmd", ValueKind::Template),
        ("args", None) => ("args", ValueKind::Template),
        ("dir", None) => ("dir", ValueKind::Literal),
        ("name", _) => ("name", ValueKind::Literal),
        ("description", _) => ("description", ValueKind::Literal),
        ("force", _) => ("force", ValueKind::Boolean),
        ("ignoreerror", _) => ("ignoreError", ValueKind::Boolean),
        ("timeout", _) => ("timeout", ValueKind::Timeout),
        _ => return None,
    };
    Some(TaskKey {
        comments: field.comments.clone(),
        text: write_field(field, key, kind),
    })
}

fn write_list_item(keys: &[TaskKey]) -> String {
    let mut text = String::new();
    let mut has_dash = false;
    for key in keys {
        if has_dash {
            text += &indent(&(join_lines(&key.comments) + &key.text));
            continue;
        }
        text += &join_lines(&key.comments);
        if !key.text.is_empty() {
            text += &indent(&key.text).replacen(' ', "-", 1);
            has_dash = true;
        }
    }
    text
}

/// A key at the top of the file; nothing if its body is empty.
fn section(key: &str, body: &str) -> String {
    if body.is_empty() {
        String::new()
    } else {
        format!("{key}:\n{}", indent(body))
    }
}

/// Ends each line with a newline.
fn join_lines(lines: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let mut text = String::new();
    for line in lines {
        text += line.as_ref();
        text.push('\n');
    }
    text
}

fn indent(text: &str) -> String {
    let mut indented = String::new();
    for line in text.lines() {
        if !line.trim().is_empty() {
            indented += "  ";
            indented += line;
        }
        indented.push('\n');
    }
    indented
}

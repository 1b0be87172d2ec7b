//! Puts the keys of a file and of its imports together as one file of version 2.

use std::collections::BTreeSet;

use super::files::{File, text_value, value};
use super::layout::{Field, Item, Layout, header_comments, top_fields};
use super::quote::{escape_templates, quoted};
use super::steps::Steps;
use super::values::{Kind, write_field};

/// The default of version 1. That of version 2 is longer.
const DEFAULT_TIMEOUT: &str = "timeout: 5m\n";

/// The whole text, with the notes of `steps` at its top.
pub(super) fn write_workflow(file: &File, steps: &Steps, layout: Layout) -> String {
    let mut text = lines(header_comments(file));
    text += &lines(steps.notes.iter().map(|note| format!("# {note}.")));

    for field in top_fields(file, layout) {
        for (key, kind) in [("version", Kind::Version), ("summary", Kind::Literal)] {
            if field.has_key(key) {
                text += &lines(&field.comments);
                text += &write_field(&field, key, kind);
            }
        }
    }

    for key in ["vars", "env"] {
        text += &section(
            key,
            &write_variables(file, key, layout, &mut BTreeSet::new()),
        );
    }
    text += &section("cluster", &lines(&steps.cluster));

    let mut tasks = TaskWriter {
        steps,
        layout,
        count: 0,
        names: BTreeSet::new(),
    };
    text + "tasks:\n" + &tasks.write_tasks(file)
}

/// The entries of `vars` or `env` of a file, then those of its imports. Of two with one name, the first counts.
fn write_variables(
    file: &File,
    key: &str,
    layout: Layout,
    defined: &mut BTreeSet<String>,
) -> String {
    let mut text = String::new();
    for map in top_fields(file, layout)
        .iter()
        .filter(|field| field.has_key(key))
    {
        text += &lines(&map.comments);
        text += &lines(map.comment_after_key());

        for variable in map.fields() {
            text += &lines(&variable.comments);
            if defined.insert(variable.entry.key.clone()) {
                text += &write_field(&variable, &variable.entry.key, Kind::Template);
            }
        }
    }

    for import in file.imports.iter().flatten() {
        let imported = write_variables(import, key, layout, defined);
        if !imported.is_empty() {
            text += &lines([format!("# of {}", import.name())]);
            text += &imported;
        }
    }
    text
}

struct TaskWriter<'a> {
    steps: &'a Steps,
    layout: Layout,
    /// The tasks of all files that are written so far, and their names.
    count: usize,
    names: BTreeSet<String>,
}

/// A key of a task in version 2.
struct TaskKey {
    comments: Vec<String>,
    /// Empty if only the comments stay.
    text: String,
}

impl TaskWriter<'_> {
    fn write_tasks(&mut self, file: &File) -> String {
        let Some(tasks) = top_fields(file, self.layout)
            .into_iter()
            .find(|field| field.has_key("tasks"))
        else {
            return String::new();
        };
        let mut text = lines(&tasks.comments) + &lines(tasks.comment_after_key());

        let list = tasks.list();
        for (task, import) in list.items.iter().zip(&file.imports) {
            text += &lines(&task.comments);
            text += &match import {
                Some(imported) => self.write_import(task, imported),
                None => self.write_task(task),
            };
        }
        text + &lines(list.trailing_comments)
    }

    /// The comments of the task that imports, then the imported tasks.
    fn write_import(&mut self, task: &Item<'_>, imported: &File) -> String {
        let mut comments = Vec::new();
        for field in &task.fields {
            comments.extend(field.comments.clone());
            comments.extend(field.comment_after_value());
            comments.extend(field.inner_comments());
        }
        comments.push(format!("# tasks of {}", imported.name()));
        comments.extend(header_comments(imported));

        lines(comments) + &self.write_tasks(imported)
    }

    fn write_task(&mut self, task: &Item<'_>) -> String {
        let step = self.steps.of_task(self.count);
        self.count += 1;

        let old_name = text_value(task.node, "name");
        let name = self.choose_name(&old_name);

        let mut keys = Vec::new();
        if old_name.is_empty() {
            keys.push(TaskKey {
                comments: Vec::new(),
                text: format!("name: {name}\n"),
            });
        }
        for field in &task.fields {
            if !field.has_key("name") || name == old_name {
                keys.extend(convert_key(field, step));
            } else if !old_name.is_empty() {
                keys.push(rename(field, &name));
            }
        }
        if value(task.node, "timeout").is_none() {
            keys.push(TaskKey {
                comments: Vec::new(),
                text: DEFAULT_TIMEOUT.to_owned(),
            });
        }
        write_list_item(&keys)
    }

    /// In version 2, each task has a name of one line that no other task has.
    fn choose_name(&mut self, old_name: &str) -> String {
        let one_line = old_name.trim().replace(char::is_control, " ");
        let base = if one_line.is_empty() {
            format!("step {}", self.count)
        } else {
            one_line
        };

        let mut name = base.clone();
        let mut number = 1;
        while !self.names.insert(name.clone()) {
            number += 1;
            name = format!("{base} ({number})");
        }
        name
    }
}

fn rename(field: &Field<'_>, name: &str) -> TaskKey {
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
    let replace_by = |text: String| TaskKey {
        comments: [field.comments.clone(), field.inner_comments()].concat(),
        text,
    };

    let (key, kind) = match (field.entry.key.to_ascii_lowercase().as_str(), step) {
        ("cmd", Some(step)) => return Some(replace_by(format!("{step}\n"))),
        ("args", Some(_)) => return Some(replace_by(String::new())),
        ("cmd", None) => ("cmd", Kind::Template),
        ("args", None) => ("args", Kind::Template),
        ("dir", None) => ("dir", Kind::Literal),
        ("name", _) => ("name", Kind::Literal),
        ("description", _) => ("description", Kind::Literal),
        ("force", _) => ("force", Kind::Boolean),
        ("ignoreerror", _) => ("ignoreError", Kind::Boolean),
        ("timeout", _) => ("timeout", Kind::Timeout),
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
            text += &indent(&(lines(&key.comments) + &key.text));
            continue;
        }
        text += &lines(&key.comments);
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
fn lines(lines: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let mut text = String::new();
    for line in lines {
        text += line.as_ref();
        text.push('\n');
    }
    text
}

fn indent(text: &str) -> String {
    lines(text.lines().map(|line| {
        if line.trim().is_empty() {
            String::new()
        } else {
            format!("  {line}")
        }
    }))
}

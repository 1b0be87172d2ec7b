//! Puts the keys of a file and of its imports together as one file of version 2.

use std::collections::BTreeSet;

use super::fields::{Field, Item, Layout, header_comments, top_fields};
use super::quote::{escape_templates, quoted};
use super::source_file::{SourceFile, text_value};
use super::steps::Steps;
use super::values::{ValueKind, write_field};
use crate::kinder::language::tree::find_value;

/// The default of version 1. That of version 2 is longer.
const DEFAULT_TIMEOUT: &str = "timeout: 5m\n";

/// Writes one of kinder's workflows, with everything that it imports, as a single file in version 2 of the workflow
/// language. `steps` replace the commands that could be converted, and their notes become comments at the top.
pub(super) fn write_workflow(file: &SourceFile, steps: &Steps, layout: Layout) -> String {
    let mut text = join_lines(header_comments(file));
    text += &join_lines(steps.notes.iter().map(|note| format!("# {note}.")));
    text += &write_version_and_summary(file, layout);

    for key in ["vars", "env"] {
        let mut defined_names = BTreeSet::new();
        let variables = write_variables(file, key, layout, &mut defined_names);
        text += &section(key, &variables);
    }
    text += &section("cluster", &join_lines(&steps.cluster));

    let mut task_writer = TaskWriter {
        steps,
        layout,
        written_count: 0,
        used_names: BTreeSet::new(),
    };
    text + "tasks:\n" + &task_writer.write_tasks(file)
}

/// Writes the keys `version` and `summary` with their comments, in the order that they have in the file.
fn write_version_and_summary(file: &SourceFile, layout: Layout) -> String {
    let mut text = String::new();
    for field in top_fields(file, layout) {
        let written = if field.has_key("version") {
            write_field(&field, "version", ValueKind::Version)
        } else if field.has_key("summary") {
            write_field(&field, "summary", ValueKind::Literal)
        } else {
            continue;
        };
        text += &join_lines(&field.comments);
        text += &written;
    }
    text
}

/// Writes the entries below `key`, which is `vars` or `env`: first those of the file, then those of its imports.
/// `defined_names` collects the names that were written; a later entry with such a name is left out.
fn write_variables(
    file: &SourceFile,
    key: &str,
    layout: Layout,
    defined_names: &mut BTreeSet<String>,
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
            let is_new_name = defined_names.insert(variable.entry.key.clone());
            if is_new_name {
                text += &write_field(&variable, &variable.entry.key, ValueKind::Template);
            }
        }
    }

    for import in file.imports.iter().flatten() {
        let imported = write_variables(import, key, layout, defined_names);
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
    /// How many tasks were written so far, including imported ones.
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
    /// A key that the original task does not have.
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
    /// Writes the tasks of a file as items of a YAML list, with their comments. A task that imports another file is
    /// replaced by the tasks of that file.
    fn write_tasks(&mut self, file: &SourceFile) -> String {
        let Some(tasks_field) = top_fields(file, self.layout)
            .into_iter()
            .find(|field| field.has_key("tasks"))
        else {
            return String::new();
        };
        let mut text =
            join_lines(&tasks_field.comments) + &join_lines(tasks_field.comment_after_key());

        let list = tasks_field.list();
        for (task, import) in list.items.iter().zip(&file.imports) {
            text += &join_lines(&task.comments);
            text += &match import {
                Some(imported) => self.write_import(task, imported),
                None => self.write_task(task),
            };
        }
        text + &join_lines(list.trailing_comments)
    }

    /// Writes the tasks of the file that `task` imports. The importing task itself disappears, so its comments go above
    /// them.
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

    /// Writes the next task as an item of a YAML list, for version 2 of the workflow language.
    ///
    /// Its command is replaced by one of joinder's steps if it was converted. The task gets a unique name, which version 2
    /// requires, and an explicit timeout, because version 2 has a longer default.
    fn write_task(&mut self, task: &Item<'_>) -> String {
        let step = self.steps.step_for_task(self.written_count);
        self.written_count += 1;

        let old_name = text_value(task.node, "name");
        let new_name = self.reserve_unique_name(&old_name);
        let was_unnamed = old_name.is_empty();

        let mut keys = Vec::new();
        if was_unnamed {
            keys.push(TaskKey::added(format!("name: {new_name}\n")));
        }
        for field in &task.fields {
            let is_outdated_name = field.has_key("name") && new_name != old_name;
            if !is_outdated_name {
                keys.extend(convert_key(field, step));
            } else if !was_unnamed {
                keys.push(renamed_key(field, &new_name));
            }
        }
        if find_value(task.node, "timeout").is_none() {
            keys.push(TaskKey::added(DEFAULT_TIMEOUT.to_owned()));
        }
        write_list_item(&keys)
    }

    /// Returns a name of one line for the current task that no earlier task has, and records it as used. It is the
    /// `old_name`, or `step N` if that is empty, followed by a number such as `(2)` if necessary.
    fn reserve_unique_name(&mut self, old_name: &str) -> String {
        let one_line = old_name.trim().replace(char::is_control, " ");
        let base = if one_line.is_empty() {
            format!("step {}", self.written_count)
        } else {
            one_line
        };

        let mut name = base.clone();
        let mut number = 1;
        while self.used_names.contains(&name) {
            number += 1;
            name = format!("{base} ({number})");
        }
        self.used_names.insert(name.clone());
        name
    }
}

/// A task's key `name` with a new value, and with the comments of the old one.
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

/// Converts one key of a task to version 2 of the workflow language. `None` for a key that is dropped.
///
/// `step` is the line of YAML that replaces the task's command, if that was converted to one of joinder's steps. It
/// takes the place of `cmd`; of `args` only the comments stay, and `dir` is dropped.
fn convert_key(field: &Field<'_>, step: Option<&str>) -> Option<TaskKey> {
    let old_key = field.entry.key.to_ascii_lowercase();

    if let Some(step) = step {
        match old_key.as_str() {
            "cmd" => return Some(TaskKey::replacing(field, format!("{step}\n"))),
            "args" => return Some(TaskKey::replacing(field, String::new())),
            "dir" => return None,
            _ => {}
        }
    }

    let (new_key, kind) = match old_key.as_str() {
        "cmd" => ("cmd", ValueKind::Template),
        "args" => ("args", ValueKind::Template),
        "dir" => ("dir", ValueKind::Literal),
        "name" => ("name", ValueKind::Literal),
        "description" => ("description", ValueKind::Literal),
        "force" => ("force", ValueKind::Boolean),
        "ignoreerror" => ("ignoreError", ValueKind::Boolean),
        "timeout" => ("timeout", ValueKind::Timeout),
        _ => return None,
    };
    Some(TaskKey {
        comments: field.comments.clone(),
        text: write_field(field, new_key, kind),
    })
}

/// Writes the keys of a task as one item of a YAML list. The first key that has a text gets the item's dash, and the
/// comments up to there stand above the item. Everything after it is indented.
fn write_list_item(keys: &[TaskKey]) -> String {
    let mut item = String::new();
    let mut has_written_dash = false;

    for key in keys {
        let comments = join_lines(&key.comments);
        if has_written_dash {
            item += &indent(&comments);
            item += &indent(&key.text);
        } else {
            item += &comments;
            if !key.text.is_empty() {
                // The dash replaces the first space of the indentation.
                item += &indent(&key.text).replacen(' ', "-", 1);
                has_written_dash = true;
            }
        }
    }
    item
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

/// Indents each line by two spaces. Blank lines become empty.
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

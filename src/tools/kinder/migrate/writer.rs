//! Puts the keys of a file and of its imports together as one file of version 2.

use std::collections::BTreeSet;

use super::commands_to_steps::Steps;
use super::fields::{Field, Item, Layout, header_comments, top_level_fields};
use super::quote::quote_if_needed;
use super::source_file::{SourceFile, text_value};
use super::values::{ValueKind, write_field};
use joinder_model::workflow::expand::escape_templates;
use joinder_run::kinder_language::tree::find_value;

/// The default of version 1. That of version 2 is longer.
const KINDER_DEFAULT_TIMEOUT_LINE: &str = "timeout: 5m\n";

/// Writes one of kinder's workflows, with everything that it imports, as a single YAML file in joinder's language.
///
/// `steps` has the built-in steps that replace kinder's commands, the settings of their cluster, and notes, which become
/// comments at the top. `layout` says whether the original lines and comments are kept.
pub(super) fn write_workflow(file: &SourceFile, steps: &Steps, layout: Layout) -> String {
    let mut text = join_lines(header_comments(file));
    text += &join_lines(steps.notes.iter().map(|note| format!("# {note}.")));
    text += &write_version_and_summary(file, layout);

    for key in ["vars", "env"] {
        text += &write_variable_section(file, key, layout);
    }
    text += &write_section("cluster", &join_lines(&steps.cluster_yaml_lines));

    let mut task_writer = TaskWriter {
        steps,
        layout,
        written_count: 0,
        used_names: BTreeSet::new(),
    };
    text + "tasks:\n" + &task_writer.write_tasks(file)
}

/// Writes `vars` or `env` (the `key`), with the variables of the file and of its imports.
fn write_variable_section(file: &SourceFile, key: &str, layout: Layout) -> String {
    let mut defined_names = BTreeSet::new();
    let variables = write_variables(file, key, layout, &mut defined_names);
    write_section(key, &variables)
}

/// Writes the keys `version` and `summary` with their comments, in the order that they have in the file.
fn write_version_and_summary(file: &SourceFile, layout: Layout) -> String {
    let mut text = String::new();
    for field in top_level_fields(file, layout) {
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

/// Writes the variables that a workflow defines below `key`, which is `vars` or `env`: first its own, then those of the files that it
/// imports. The first definition of a name wins; `defined_names` collects the names that were written so far.
fn write_variables(
    file: &SourceFile,
    key: &str,
    layout: Layout,
    defined_names: &mut BTreeSet<String>,
) -> String {
    let mut text = String::new();
    for field in top_level_fields(file, layout) {
        if field.has_key(key) {
            text += &write_new_variables(&field, defined_names);
        }
    }

    let imported_files = file.imports.iter().flatten();
    for imported_file in imported_files {
        let imported_variables = write_variables(imported_file, key, layout, defined_names);
        if !imported_variables.is_empty() {
            text += &join_lines([format!("# of {}", imported_file.name())]);
            text += &imported_variables;
        }
    }
    text
}

/// Writes the variables in a workflow's `vars` or `env` map, and adds their names to `defined_names`. A variable that
/// is already in `defined_names` is skipped, but the comments above it are still written.
fn write_new_variables(map: &Field<'_>, defined_names: &mut BTreeSet<String>) -> String {
    let mut text = write_comments_of_key(map);

    for variable in map.fields() {
        text += &join_lines(&variable.comments);

        let name = &variable.entry.key;
        let is_new_name = defined_names.insert(name.clone());
        if is_new_name {
            text += &write_field(&variable, name, ValueKind::Template);
        }
    }
    text
}

/// Writes the comments above a field's key, and the comment on the line of that key.
fn write_comments_of_key(field: &Field<'_>) -> String {
    join_lines(&field.comments) + &join_lines(field.comment_after_key())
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

    /// Creates a key that is written as `text` in the place of `field`, and keeps that field's comments.
    fn replacing(field: &Field<'_>, text: String) -> Self {
        Self {
            comments: [field.comments.clone(), field.comments_below_key()].concat(),
            text,
        }
    }
}

impl TaskWriter<'_> {
    /// Writes the tasks of a file as items of a YAML list, with their comments. A task that imports another file is
    /// replaced by the tasks of that file.
    fn write_tasks(&mut self, file: &SourceFile) -> String {
        let fields = top_level_fields(file, self.layout);
        let Some(tasks_field) = fields.iter().find(|field| field.has_key("tasks")) else {
            return String::new();
        };
        let mut text = write_comments_of_key(tasks_field);

        // `file.imports` has an entry for each task: the file that it imports, if any.
        let list = tasks_field.list_items();
        for (task, import) in list.items.iter().zip(&file.imports) {
            text += &join_lines(&task.comments);
            text += &match import {
                Some(imported) => self.write_import(task, imported),
                None => self.write_task(task),
            };
        }
        text + &join_lines(list.trailing_comments)
    }

    /// Writes the tasks of the `imported` file in the place of the `task` that imports it.
    ///
    /// They are preceded by the comments of the importing task, a comment that names the imported file, and the
    /// comments from the top of that file.
    fn write_import(&mut self, task: &Item<'_>, imported: &SourceFile) -> String {
        let mut comments = Vec::new();
        for field in &task.fields {
            comments.extend(field.comments.clone());
            comments.extend(field.comment_after_value());
            comments.extend(field.comments_below_key());
        }
        comments.push(format!("# tasks of {}", imported.name()));
        comments.extend(header_comments(imported));

        join_lines(comments) + &self.write_tasks(imported)
    }

    /// Writes the next task of a kinder workflow as an item of a YAML list, in joinder's language.
    fn write_task(&mut self, task: &Item<'_>) -> String {
        let built_in_step = self.steps.step_for_task(self.written_count);
        self.written_count += 1;

        let old_name = text_value(task.node, "name");
        let new_name = self.reserve_unique_name(&old_name);

        let mut keys = Vec::new();
        if old_name.is_empty() {
            keys.push(TaskKey::added(format!("name: {new_name}\n")));
        }
        for field in &task.fields {
            if field.has_key("name") {
                keys.extend(rename_task(field, &old_name, &new_name));
            } else if let Some(step) = built_in_step {
                keys.extend(replace_command_key(field, step));
            } else {
                keys.extend(translate_key(field));
            }
        }
        // joinder's default timeout is longer than kinder's.
        if find_value(task.node, "timeout").is_none() {
            keys.push(TaskKey::added(KINDER_DEFAULT_TIMEOUT_LINE.to_owned()));
        }
        write_list_item(&keys)
    }

    /// Chooses a name for the current task that no earlier task has, and records it as used.
    ///
    /// The name is `old_name` on a single line, or `step N` if `old_name` is empty. If that is taken, a number such
    /// as `(2)` is appended.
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

/// Converts a task's `name` key so that it has `new_name` as its value, and keeps its comments. An empty name is
/// dropped, because `write_task` adds a new key for it.
fn rename_task(field: &Field<'_>, old_name: &str, new_name: &str) -> Option<TaskKey> {
    if old_name.is_empty() {
        return None;
    }
    if new_name == old_name {
        return translate_key(field);
    }

    let value = quote_if_needed(&escape_templates(new_name));
    let text = match field.comment_after_value() {
        Some(comment) => format!("name: {value}   {comment}\n"),
        None => format!("name: {value}\n"),
    };
    Some(TaskKey {
        comments: field.comments.clone(),
        text,
    })
}

/// Translates one key of a task whose command is replaced by a built-in `step`, such as `init: {}`. Returns `None` if
/// the key is dropped.
fn replace_command_key(field: &Field<'_>, step: &str) -> Option<TaskKey> {
    match field.entry.key.to_ascii_lowercase().as_str() {
        "cmd" => Some(TaskKey::replacing(field, format!("{step}\n"))),
        // The step includes the arguments, so only their comments stay.
        "args" => Some(TaskKey::replacing(field, String::new())),
        "dir" => None,
        _ => translate_key(field),
    }
}

/// Translates one key of a kinder task, with its value and comments. kinder ignores the case of keys, whereas joinder
/// needs their exact spelling. Returns `None` for a key that joinder's tasks do not have.
fn translate_key(field: &Field<'_>) -> Option<TaskKey> {
    let (new_key, kind) = match field.entry.key.to_ascii_lowercase().as_str() {
        // kinder expands Go templates in these two, and takes other texts literally.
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

/// Writes the keys of a task, each below its comments, as one item of a YAML list:
///
/// ```yaml
/// # comment of the first key
/// - first: 1
///   # comment of the second key
///   second: 2
/// ```
///
/// The dash goes to the first key that has a text. A key without a text only contributes its comments.
fn write_list_item(keys: &[TaskKey]) -> String {
    let mut item = String::new();
    let mut has_written_dash = false;

    for key in keys {
        let comments = join_lines(&key.comments);
        if has_written_dash {
            item += &indent(&comments);
            item += &indent(&key.text);
        } else if key.text.is_empty() {
            item += &comments;
        } else {
            item += &comments;
            item += &indent_with_dash(&key.text);
            has_written_dash = true;
        }
    }
    item
}

/// Indents each line by two spaces, and puts the dash of a list item in the place of the very first space.
fn indent_with_dash(text: &str) -> String {
    indent(text).replacen(' ', "-", 1)
}

/// Writes a top-level `key` with `body` indented below it. Returns an empty string if the body is empty.
fn write_section(key: &str, body: &str) -> String {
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

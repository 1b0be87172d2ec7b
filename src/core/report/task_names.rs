//! Names of tasks in files and reports: kinder's `task-NN-NAME`, the same in every run of a workflow.

use joinder_model::text::style::one_line;

/// Maximum bytes of a task's name in a file name; file systems allow 255 for the whole.
const MAX_NAME_BYTES: usize = 80;
/// The same for tasks in kinder's language, whose names are used unchanged.
const MAX_KINDER_NAME_BYTES: usize = 200;

/// A task's name as kinder reports it: `task-NN-NAME`, or `task-NN` for a task without a name.
pub(super) fn numbered_name(index: usize, name: &str) -> String {
    let number = format!("task-{index:02}");
    // in kinder's language, a task without a name is called by its number
    if name == number {
        number
    } else {
        format!("{number}-{}", one_line(name))
    }
}

/// The name of a task's log file in a workflow of kinder's. The task's name is only changed where a
/// file name requires it.
pub(super) fn kinder_log_file_name(index: usize, name: &str) -> String {
    let mut name = one_line(name).replace('/', "-");
    name.truncate(name.floor_char_boundary(MAX_KINDER_NAME_BYTES));
    format!("{}-log.txt", numbered_name(index, &name))
}

/// The name of a task's log file. Tasks with different indexes never get the same one.
pub(super) fn log_file_name(index: usize, name: &str) -> String {
    format!("task-{index:02}-{}-log.txt", sanitize(name))
}

/// Makes a task's name safe for a shell, a path and an archive, and cuts off a long one. For
/// example, `join (cp2, cp3)` becomes `join-cp2-cp3`.
fn sanitize(name: &str) -> String {
    let mut sanitized = replace_unusual_characters(name);
    sanitized.truncate(MAX_NAME_BYTES);

    let trimmed = sanitized.trim_matches(['.', '-']);
    if trimmed.is_empty() {
        "unnamed".into()
    } else {
        trimmed.into()
    }
}

/// Keeps ASCII letters, digits, `.` and `_`, and replaces each run of other characters with one `-`.
fn replace_unusual_characters(name: &str) -> String {
    let mut replaced = String::new();
    for c in name.chars() {
        if c.is_ascii_alphanumeric() || c == '.' || c == '_' {
            replaced.push(c);
        } else if !replaced.ends_with('-') {
            replaced.push('-');
        }
    }
    replaced
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_names_are_safe_bounded_and_never_the_same() {
        let long = "x".repeat(500);
        let names = [
            (1, "init", "task-01-init-log.txt"),
            (2, "a/../b", "task-02-a-..-b-log.txt"),
            (3, "../../etc/passwd", "task-03-etc-passwd-log.txt"),
            (4, ".hidden", "task-04-hidden-log.txt"),
            (5, "two words\n\0\x1b[2J", "task-05-two-words-2J-log.txt"),
            (6, "日本", "task-06-unnamed-log.txt"),
            (7, "...", "task-07-unnamed-log.txt"),
            (10, "0-x", "task-10-0-x-log.txt"),
            (100, "x", "task-100-x-log.txt"),
            (11, "-rf $(rm)", "task-11-rf-rm-log.txt"),
        ];
        for (index, name, expected) in names {
            assert_eq!(log_file_name(index, name), expected);
        }
        assert!(log_file_name(8, &long).len() < 120);
        assert_ne!(log_file_name(8, &long), log_file_name(9, &long));
        assert_ne!(log_file_name(6, "日本"), log_file_name(7, "日本"));
    }
}

//! Names of tasks in files and reports: kinder's `task-NN-NAME`, the same in every run of a workflow.

use crate::text::style::one_line;

/// Maximum bytes of a task's name in a file name; file systems allow 255 for the whole.
const KEPT: usize = 80;
/// The same for tasks in kinder's language, whose names are used unchanged.
const KINDERS: usize = 200;

/// The name in reports.
pub(super) fn task(index: usize, name: &str) -> String {
    let number = format!("task-{index:02}");
    // in kinder's language, a task without a name is called by its number
    if name == number {
        number
    } else {
        format!("{number}-{}", one_line(name))
    }
}

/// The log of a task in kinder's language: its name, changed only where a file name requires it.
pub(super) fn kinders_log(index: usize, name: &str) -> String {
    let mut safe = one_line(name).replace('/', "-");
    safe.truncate(safe.floor_char_boundary(KINDERS));
    format!("{}-log.txt", task(index, &safe))
}

/// The task's log file. Names are unique, because the number ends at the first `-`.
pub(super) fn log(index: usize, name: &str) -> String {
    format!("task-{index:02}-{}-log.txt", safe(name))
}

/// `name` with `-` for all characters that may cause trouble in a shell, a path or an archive.
fn safe(name: &str) -> String {
    let mut safe = String::new();
    for c in name.chars() {
        let c = if c.is_ascii_alphanumeric() || "._".contains(c) {
            c
        } else {
            '-'
        };
        if safe.len() < KEPT && !(c == '-' && safe.ends_with('-')) {
            safe.push(c);
        }
    }
    let safe = safe
        .trim_start_matches(['.', '-'])
        .trim_end_matches(['.', '-']);
    if safe.is_empty() {
        "unnamed".into()
    } else {
        safe.into()
    }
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
        for (index, name, want) in names {
            assert_eq!(log(index, name), want);
        }
        assert!(log(8, &long).len() < 120);
        assert_ne!(log(8, &long), log(9, &long));
        assert_ne!(log(6, "日本"), log(7, "日本"));
    }
}

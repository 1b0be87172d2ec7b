//! GitLab CI: a section for each case, with a folded section for each task.
//!
//! A section starts with the line `section_start:UNIXTIME:NAME\r\x1b[0KHEADER`. Text from other programs cannot imitate it, because its
//! carriage returns are made visible.

use crate::state::Case;
use crate::sys::clock::Stamp;

/// Opens the section of a case, or of a task in it, which is folded. Its header follows on the same line.
pub(crate) fn open(case: &Case, task: Option<usize>, at: Stamp) -> String {
    let options = if task.is_some() {
        "[collapsed=true]"
    } else {
        ""
    };
    format!(
        "section_start:{}:{}{options}\r\x1b[0K",
        at.wall.as_second(),
        name(case, task)
    )
}

/// Closes a section.
pub(crate) fn close(case: &Case, task: Option<usize>, at: Stamp) -> String {
    format!(
        "section_end:{}:{}\r\x1b[0K\n",
        at.wall.as_second(),
        name(case, task)
    )
}

fn name(case: &Case, task: Option<usize>) -> String {
    let task = task
        .map(|index| format!("_task_{index}"))
        .unwrap_or_default();
    format!("joinder_case_{}{task}", case.index)
}

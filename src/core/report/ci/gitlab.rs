//! GitLab CI: a section for each case, with a folded section for each task.
//!
//! A section starts with the line `section_start:UNIXTIME:NAME\r\x1b[0KHEADER`. Text from other programs cannot imitate it, because its
//! carriage returns are made visible.

use joinder_model::state::Case;
use joinder_system::clock::Stamp;

/// Returns to the start of the line and erases it, so that a terminal does not show the marker before it.
const HIDE_MARKER: &str = "\r\x1b[0K";

#[derive(Clone, Copy)]
pub(crate) enum Section {
    Case,
    Task { index: usize },
}

impl Section {
    /// The marker that opens this section in a GitLab job log. It has no line end, because GitLab
    /// takes the rest of the line as the section's header.
    pub(crate) fn start(self, case: &Case, time: Stamp) -> String {
        let options = match self {
            Self::Case => "",
            Self::Task { .. } => "[collapsed=true]",
        };
        format!(
            "section_start:{}:{}{options}{HIDE_MARKER}",
            time.wall.as_second(),
            self.name(case)
        )
    }

    pub(crate) fn end(self, case: &Case, time: Stamp) -> String {
        format!(
            "section_end:{}:{}{HIDE_MARKER}\n",
            time.wall.as_second(),
            self.name(case)
        )
    }

    fn name(self, case: &Case) -> String {
        match self {
            Self::Case => format!("joinder_case_{}", case.index),
            Self::Task { index } => format!("joinder_case_{}_task_{index}", case.index),
        }
    }
}

//! The limits of a workflow. Each is far above what people write, and keeps time and memory small for any file. `docs/reference/limits.md`
//! lists them by the same names.

use super::file::{Position, Problem};
use joinder_system::size::human_size;

/// A maximum, with the name by which messages and the documentation call it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limit {
    /// As in the documentation.
    pub(crate) name: &'static str,
    /// The largest value that is accepted.
    pub max: usize,
    counts_bytes: bool,
}

/// The size of one file, after it is unpacked.
pub const FILE_SIZE_LIMIT: Limit = Limit::mebibytes("file size", 10);
/// The size of a file and its imports, plus the texts that aliases repeat.
pub(crate) const EXPANDED_SIZE_LIMIT: Limit = Limit::mebibytes("size with aliases and imports", 16);
/// Keys, texts, lists and maps in a file and its imports, with all aliases expanded.
pub(crate) const VALUES_LIMIT: Limit = Limit::count("values with aliases and imports", 200_000);
/// Lists and maps inside each other.
pub(crate) const DEPTH_LIMIT: Limit = Limit::count("depth of lists and maps", 64);
/// Repeated imports count each time.
pub(crate) const IMPORTS_LIMIT: Limit = Limit::count("imports", 1_000);
/// Imports inside imports.
pub(crate) const IMPORT_DEPTH_LIMIT: Limit = Limit::count("depth of imports", 16);
/// Vars that use vars.
pub(crate) const VAR_DEPTH_LIMIT: Limit = Limit::count("depth of vars", 100);
/// Combinations of a matrix.
pub(crate) const CASES_LIMIT: Limit = Limit::count("cases", 10_000);
/// Each case has a plan of its own with all tasks.
pub const PLANNED_TASKS_LIMIT: Limit = Limit::count("cases times tasks", 30_000);
/// Each case has a copy of the file's values.
pub const PLANNED_SIZE_LIMIT: Limit = Limit::mebibytes("cases times size", 64);
/// The result of one template. A script has a few thousand bytes.
pub(crate) const TEMPLATE_OUTPUT_LIMIT: Limit = Limit::mebibytes("output of a template", 1);
/// Parentheses, and branches of one `if`: the engine recurses for each, and could overflow its stack.
pub(crate) const TEMPLATE_DEPTH_LIMIT: Limit = Limit::count("depth of a template", 100);
/// The results of all templates in all cases of a file.
pub(crate) const TOTAL_TEMPLATE_OUTPUT_LIMIT: Limit =
    Limit::mebibytes("output of all templates", 32);
/// A template that may use any name, such as one with `range .vars`, gets a copy of all vars and of the environment.
pub(crate) const COPIED_VALUES_LIMIT: Limit = Limit::mebibytes("vars copied for templates", 64);
/// `--repeat`.
pub const ROUNDS_LIMIT: Limit = Limit::count("rounds", 10_000);
/// The order of a run is made before its first case.
pub const SCHEDULED_CASES_LIMIT: Limit = Limit::count("cases times rounds", 1_000_000);

/// The memory of a value in addition to its text, as the limits count it.
pub const OVERHEAD_BYTES_PER_VALUE: usize = 64;

/// After this many mistakes, the rest of a file is not checked.
pub const MAX_PROBLEMS: usize = 100;

impl Limit {
    const fn count(name: &'static str, max: usize) -> Self {
        Self {
            name,
            max,
            counts_bytes: false,
        }
    }

    const fn mebibytes(name: &'static str, max: usize) -> Self {
        Self {
            name,
            max: max << 20,
            counts_bytes: true,
        }
    }

    /// Formats the maximum for a message, such as `16MiB` or `1000`.
    fn format_max(self) -> String {
        if self.counts_bytes {
            human_size(self.max as u64)
        } else {
            self.max.to_string()
        }
    }

    pub fn exceeded_message(self) -> String {
        format!(
            "this exceeds the limit {:?} of {}",
            self.name,
            self.format_max()
        )
    }

    /// Checks that `value` does not exceed this limit. The error points at `position`.
    pub fn check(self, value: usize, position: Position) -> Result<(), Problem> {
        if value <= self.max {
            Ok(())
        } else {
            Err(self.exceeded_at(position))
        }
    }

    /// The error for a file that is above this limit.
    pub(crate) fn exceeded_at(self, position: Position) -> Problem {
        Problem {
            exceeds_limit: true,
            ..Problem::at(position, self.exceeded_message())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_documentation_has_each_limit_by_its_name() {
        let page = include_str!("../../../../docs/reference/limits.md").replace(',', "");
        let of_files = [
            FILE_SIZE_LIMIT,
            EXPANDED_SIZE_LIMIT,
            VALUES_LIMIT,
            DEPTH_LIMIT,
            IMPORTS_LIMIT,
            IMPORT_DEPTH_LIMIT,
            VAR_DEPTH_LIMIT,
        ];
        let of_templates = [
            TEMPLATE_OUTPUT_LIMIT,
            TEMPLATE_DEPTH_LIMIT,
            TOTAL_TEMPLATE_OUTPUT_LIMIT,
            COPIED_VALUES_LIMIT,
        ];
        let of_runs = [
            CASES_LIMIT,
            PLANNED_TASKS_LIMIT,
            PLANNED_SIZE_LIMIT,
            ROUNDS_LIMIT,
            SCHEDULED_CASES_LIMIT,
        ];
        for limit in [&of_files[..], &of_templates, &of_runs].concat() {
            assert!(
                page.contains(&format!("| {} | {} |", limit.name, limit.format_max())),
                "{}",
                limit.name
            );
        }
    }
}

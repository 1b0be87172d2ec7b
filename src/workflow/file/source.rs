//! Reads files, and keeps the text of each.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::tree::{self, Amount, Tree};
use super::{Dialect, Node, Place, Problem};
use crate::sys::input;
use crate::workflow::examples::example;
use crate::workflow::limits::{EXPANDED_SIZE, FILE_SIZE, IMPORT_DEPTH, IMPORTS, TEMPLATE_OUTPUT};

/// All files that positions refer to.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sources {
    files: Vec<(PathBuf, String)>,
    next_id: usize,
    /// What all files so far amount to.
    amount: Amount,
    /// A limit for all files together was exceeded and reported, so no more are read.
    is_full: bool,
    template_output_bytes: Arc<AtomicUsize>,
}

impl Sources {
    /// A file's name as written by the user, and its text.
    pub(crate) fn get(&self, file: usize) -> (String, &str) {
        self.files
            .get(file)
            .map_or_else(Default::default, |(path, text)| {
                (path.display().to_string(), text.as_str())
            })
    }

    /// As in `w.yaml:3`.
    pub(crate) fn line_of(&self, place: Place) -> String {
        let (name, text) = self.get(place.file);
        format!("{name}:{}", text[..place.start].matches('\n').count() + 1)
    }

    /// The first false space in any file. It explains mistakes that seem to be elsewhere.
    pub(super) fn false_space(&self) -> Option<Problem> {
        self.files
            .iter()
            .enumerate()
            .find_map(|(file, (_, text))| super::advice::false_space(file, text))
    }

    /// Counts the result of a template, and checks the limit for all of them.
    pub(crate) fn add_template_output(&self, bytes: usize, place: Place) -> Result<(), Problem> {
        TEMPLATE_OUTPUT.check(
            self.template_output_bytes
                .fetch_add(bytes, Ordering::Relaxed)
                + bytes,
            place,
        )
    }

    /// Reads the file `name`, which `file` imports; `above` are `file` and those that import it. Also returns its path.
    pub(crate) fn import(
        &mut self,
        name: &str,
        place: Place,
        file: &Path,
        above: &[PathBuf],
        dialect: Dialect,
        problems: &mut Vec<Problem>,
    ) -> Option<(PathBuf, Node)> {
        if self.is_full {
            return None;
        }
        let target = file.parent().unwrap_or(Path::new("")).join(name);
        let real = target.canonicalize().unwrap_or_else(|_| target.clone());
        let refused = if let Some(from) = above.iter().position(|open| *open == real) {
            let short = |path: &PathBuf| {
                path.file_name()
                    .unwrap_or_default()
                    .to_string_lossy()
                    .into_owned()
            };
            let circle: Vec<String> = above[from..].iter().chain([&real]).map(short).collect();
            Problem::at(
                place,
                format!(
                    "files import each other in a circle: {}",
                    circle.join(" → ")
                ),
            )
        } else if let Err(problem) = IMPORT_DEPTH.check(above.len(), place) {
            problem
        } else if let Err(problem) = IMPORTS.check(self.files.len(), place) {
            self.is_full = true;
            problem.help("a file that is imported again counts again")
        } else if let Err(e) = std::fs::metadata(&target) {
            let problem = Problem::at(place, format!("cannot import {}: {e}", target.display()));
            problem.help("the path is relative to the folder of the importing file")
        } else {
            match read(&target).and_then(|text| {
                Ok(self
                    .parse(&target, &text)?
                    .read_as(dialect, &text, problems))
            }) {
                Ok(root) => return Some((target, root)),
                Err(problem) if self.is_full => Problem {
                    place: Some(place),
                    ..problem
                },
                Err(problem) => Problem {
                    place: problem.place.or(Some(place)),
                    ..problem
                },
            }
        };
        problems.push(refused);
        None
    }

    /// Parses a text as if it had been read from `path`.
    ///
    /// # Errors
    /// Errors that prevent reading the text.
    pub(crate) fn parse(&mut self, path: &Path, text: &str) -> Result<Tree, Problem> {
        let file = self.files.len();
        self.files.push((path.to_owned(), text.to_owned()));
        if text.trim_start_matches('\u{feff}').trim().is_empty() {
            return Err(Problem::of(format!(
                "{} is not a workflow: it is empty",
                path.display()
            )));
        }
        let first_id = self.next_id;
        // ids are unique across files: a file has fewer values than bytes
        self.next_id += text.len() + 1;
        self.amount.bytes += text.len();

        let parsed = EXPANDED_SIZE
            .check(
                self.amount.bytes,
                Place {
                    file,
                    start: 0,
                    end: 0,
                },
            )
            .and_then(|()| tree::parse(file, text, first_id, &mut self.amount));
        self.is_full |= self.amount.is_above_limits();
        parsed
    }
}

/// The text of a file, or of the example with this name.
pub(crate) fn read(path: &Path) -> Result<String, Problem> {
    let file = path.display();
    if !input::is_pipe(path) {
        match std::fs::metadata(path) {
            Err(e) if e.kind() == ErrorKind::NotFound => {
                return example(path).map_err(|hint| {
                    Problem::of(format!("cannot read workflow {file}: {e}")).help(hint)
                });
            }
            Ok(found) if found.is_dir() => return Err(not_a_workflow(path, "it is a folder")),
            Ok(found) if !found.is_file() => {
                return Err(not_a_workflow(path, "it is not a regular file"));
            }
            _ => {}
        }
    }

    input::read_to_string(path, FILE_SIZE.max as u64).map_err(|error| match error.kind() {
        ErrorKind::FileTooLarge => not_a_workflow(path, &FILE_SIZE.exceeded()),
        ErrorKind::InvalidData => not_a_workflow(path, &error.to_string()),
        _ => Problem::of(format!("cannot read workflow {file}: {error}")),
    })
}

fn not_a_workflow(path: &Path, why: &str) -> Problem {
    Problem::of(format!("{} is not a workflow: {why}", path.display()))
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::fd::AsRawFd;

    use super::*;

    #[test]
    fn what_is_no_regular_file_is_not_waited_for() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("a.yaml");
        // a device: with a FIFO, a failing test would block
        std::os::unix::fs::symlink("/dev/null", &path).expect("linked");
        let refused = read(&path).expect_err("a device");
        assert_eq!(
            refused.what,
            format!(
                "{} is not a workflow: it is not a regular file",
                path.display()
            )
        );
    }

    #[test]
    fn what_a_shell_hands_over_is_read() {
        for dir in ["/dev/fd", "/proc/self/fd"] {
            let (reader, mut writer) = std::io::pipe().expect("a pipe");
            writer.write_all(b"version: 2").expect("written");
            drop(writer);
            assert_eq!(
                read(Path::new(&format!("{dir}/{}", reader.as_raw_fd()))).expect("read"),
                "version: 2"
            );
        }
    }
}

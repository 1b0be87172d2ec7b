//! Reads files, and keeps the text of each.

use std::fs::Metadata;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::embedding::Embedding;
use super::parse::{Document, parse_all_documents, parse_document};
use super::tree::TreeSize;
use super::{Dialect, Position, Problem, YamlNode, syntax_advice};
use crate::workflow::limits::{
    COPIED_VALUES_LIMIT, EXPANDED_SIZE_LIMIT, FILE_SIZE_LIMIT, IMPORT_DEPTH_LIMIT, IMPORTS_LIMIT,
    TOTAL_TEMPLATE_OUTPUT_LIMIT,
};
use joinder_system::input;

const BYTE_ORDER_MARK: char = '\u{feff}';

/// All files that positions refer to.
#[derive(Clone, Debug, Default)]
pub struct Sources {
    files: Vec<SourceFile>,
    next_node_id: usize,
    total_size: TreeSize,
    /// A limit for all files together was exceeded and reported, so no more are read.
    has_exceeded_total_limit: bool,
    template_output_bytes: Arc<AtomicUsize>,
    copied_value_bytes: Arc<AtomicUsize>,
}

#[derive(Clone, Debug)]
struct SourceFile {
    path: PathBuf,
    text: String,
    /// The offset of each line feed. Each task of a plan needs its line number, so counting them each time would be quadratic.
    line_ends: Vec<usize>,
}

impl SourceFile {
    fn new(path: &Path, text: String) -> Self {
        let line_ends = text.match_indices('\n').map(|(offset, _)| offset).collect();
        Self {
            path: path.to_owned(),
            text,
            line_ends,
        }
    }

    /// Counted from 1.
    fn line_number_at(&self, offset: usize) -> usize {
        self.line_ends.partition_point(|end| *end < offset) + 1
    }
}

impl Sources {
    /// A file's name as written by the user.
    pub(super) fn name(&self, file: usize) -> String {
        match self.files.get(file) {
            Some(source) => source.path.display().to_string(),
            None => String::new(),
        }
    }

    pub fn paths(&self) -> Vec<PathBuf> {
        self.files.iter().map(|file| file.path.clone()).collect()
    }

    pub(crate) fn text(&self, file: usize) -> &str {
        self.files.get(file).map_or("", |source| &source.text)
    }

    /// Formats a position as its file and line, such as `w.yaml:3`.
    pub fn format_line(&self, position: Position) -> String {
        let file = self.files.get(position.file);
        let line = file.map_or(1, |file| file.line_number_at(position.start));
        format!("{}:{line}", self.name(position.file))
    }

    /// Formats a position as its file, line and column, such as `w.yaml:3:9`.
    pub(super) fn format_line_and_column(&self, position: Position) -> String {
        let column = position.column_in(self.text(position.file));
        format!("{}:{column}", self.format_line(position))
    }

    /// Reports the first character in any file that only looks like a space, and stands where YAML needs a real one.
    pub fn find_unicode_space(&self) -> Option<Problem> {
        self.files
            .iter()
            .enumerate()
            .find_map(|(index, source)| syntax_advice::find_unicode_space(index, &source.text))
    }

    /// Adds `bytes` to the total size of the values that were copied for templates. Fails at `position` if the total
    /// exceeds its limit.
    pub(crate) fn charge_copy_budget(
        &self,
        bytes: usize,
        position: Position,
    ) -> Result<(), Problem> {
        let earlier_bytes = self.copied_value_bytes.fetch_add(bytes, Ordering::Relaxed);
        COPIED_VALUES_LIMIT.check(earlier_bytes + bytes, position)
    }

    /// Adds `bytes` to the total output of all templates. Fails at `position` if the total exceeds its limit.
    pub(crate) fn charge_output_budget(
        &self,
        bytes: usize,
        position: Position,
    ) -> Result<(), Problem> {
        let earlier_bytes = self
            .template_output_bytes
            .fetch_add(bytes, Ordering::Relaxed);
        TOTAL_TEMPLATE_OUTPUT_LIMIT.check(earlier_bytes + bytes, position)
    }

    /// Reads the file `name`, which the task at `position` imports, relative to the folder of `importing_file`. Returns its path and its
    /// tree, or `None` after an error, which is added to `problems`. `import_chain` has the importing file and those that import it.
    pub fn import(
        &mut self,
        name: &str,
        position: Position,
        importing_file: &Path,
        import_chain: &[PathBuf],
        dialect: Dialect,
        problems: &mut Vec<Problem>,
    ) -> Option<(PathBuf, YamlNode)> {
        // Once all files together are above a limit, no more are read. That has been reported already.
        if self.has_exceeded_total_limit {
            return None;
        }

        let path = importing_file.parent().unwrap_or(Path::new("")).join(name);
        if let Err(problem) = self.check_import(&path, position, import_chain) {
            problems.push(problem);
            return None;
        }

        match self.read_tree(&path, dialect, problems) {
            Ok(root) => Some((path, root)),
            Err(problem) => {
                problems.push(self.locate_import_problem(problem, position));
                None
            }
        }
    }

    /// If no line of an imported file is to blame for its error, makes the error point at the task that imports the
    /// file.
    fn locate_import_problem(&self, mut problem: Problem, import_position: Position) -> Problem {
        let is_about_whole_file = self.has_exceeded_total_limit || problem.position.is_none();
        if is_about_whole_file {
            problem.position = Some(import_position);
        }
        problem
    }

    /// Adds a text to the sources as the file `path`, and parses it.
    ///
    /// # Errors
    /// If it is empty or not YAML, or if it takes all files together above a size limit.
    pub fn parse(&mut self, path: &Path, text: &str) -> Result<Document, Problem> {
        let text = &input::replace_cr_line_ends(text);
        let file_index = self.files.len();
        self.files.push(SourceFile::new(path, text.clone()));
        if text.trim_start_matches(BYTE_ORDER_MARK).trim().is_empty() {
            return Err(not_a_workflow(path, "it is empty"));
        }

        let result = self.add_size_and_parse(file_index, text);
        if self.total_size.is_above_limits() {
            // This stops further files from being imported.
            self.has_exceeded_total_limit = true;
        }
        result
    }

    /// Parses the text of the file with the index `file`, and adds its size to the total of all files.
    fn add_size_and_parse(&mut self, file: usize, text: &str) -> Result<Document, Problem> {
        let node_id_offset = self.reserve_node_ids(text);

        self.total_size.bytes += text.len();
        EXPANDED_SIZE_LIMIT.check(self.total_size.bytes, Position::start_of_file(file))?;
        parse_document(file, text, node_id_offset, &mut self.total_size)
    }

    /// Reserves a range of ids for the nodes of a text, so that ids are unique across files, and returns its start. A
    /// text cannot have more values than bytes.
    fn reserve_node_ids(&mut self, text: &str) -> usize {
        let node_id_offset = self.next_node_id;
        self.next_node_id += text.len() + 1;
        node_id_offset
    }

    /// Adds the text of another program's file to the sources, and parses each of its documents.
    ///
    /// # Errors
    /// If it is not YAML, or above a size limit.
    pub fn parse_documents(&mut self, path: &Path, text: &str) -> Result<Vec<YamlNode>, Problem> {
        let text = input::replace_cr_line_ends(text);
        let file_index = self.files.len();
        let result = parse_all_documents(file_index, &text, &mut self.total_size);
        self.files.push(SourceFile::new(path, text));
        result
    }

    /// Parses YAML that is embedded in a file as the value `text` at `position`, such as the data of a `ConfigMap`. The
    /// positions in the result, and in an error, refer to the outer file.
    pub fn parse_embedded(
        &mut self,
        text: &str,
        position: Position,
    ) -> Result<Vec<YamlNode>, Problem> {
        let result = parse_all_documents(position.file, text, &mut self.total_size);
        let embedding = Embedding::find(text, position, self.text(position.file));

        match result {
            Ok(mut documents) => {
                for document in &mut documents {
                    embedding.translate_tree(document);
                }
                Ok(documents)
            }
            Err(mut problem) => {
                problem.position = problem.position.map(|inner| embedding.translate(inner));
                Err(problem)
            }
        }
    }

    /// Finds a line, counted from 1, of the block of `text` that starts at `position`. `None` if the file has something else in that
    /// place, as after an alias, a `>`, or a template that has written lines.
    pub(crate) fn locate_line(
        &self,
        text: &str,
        position: Position,
        number: usize,
    ) -> Option<Position> {
        let index = number.checked_sub(1)?;
        let content = text.lines().nth(index)?.trim();
        // A block's position is that of its first line that is not blank.
        let blank_lines = text
            .lines()
            .take_while(|line| line.trim().is_empty())
            .count();
        let index_in_file = index.checked_sub(blank_lines)?;

        let from_block = &self.text(position.file)[position.start..];
        let lines_in_file = || from_block.split_inclusive('\n');
        let line = lines_in_file().nth(index_in_file)?;
        if content.is_empty() || line.trim() != content {
            return None;
        }

        let earlier_bytes: usize = lines_in_file().take(index_in_file).map(str::len).sum();
        let indentation = line.len() - line.trim_start().len();
        let start = position.start + earlier_bytes + indentation;
        Some(Position {
            file: position.file,
            start,
            end: start + content.len(),
        })
    }

    /// Checks that the file at `path` exists, and that importing it at `position` makes no circle and exceeds no limit. `import_chain` has the
    /// importing file and those that import it.
    fn check_import(
        &mut self,
        path: &Path,
        position: Position,
        import_chain: &[PathBuf],
    ) -> Result<(), Problem> {
        check_import_circle(path, position, import_chain)?;
        IMPORT_DEPTH_LIMIT.check(import_chain.len(), position)?;

        if let Err(problem) = IMPORTS_LIMIT.check(self.files.len(), position) {
            // This limit is for all files together, so every further import would fail too. The flag skips them.
            self.has_exceeded_total_limit = true;
            return Err(problem.with_help("a file that is imported again counts again"));
        }
        if let Err(error) = std::fs::metadata(path) {
            let problem = Problem::at(
                position,
                format!("cannot import {}: {error}", path.display()),
            );
            return Err(
                problem.with_help("the path is relative to the directory of the importing file")
            );
        }
        Ok(())
    }

    fn read_tree(
        &mut self,
        path: &Path,
        dialect: Dialect,
        problems: &mut Vec<Problem>,
    ) -> Result<YamlNode, Problem> {
        let text = read_workflow(path)?;
        let document = self.parse(path, &text)?;
        Ok(document.into_tree(dialect, &text, problems))
    }
}

/// Refuses to import a file that is already in `import_chain`, the canonical paths of the files whose imports are being resolved.
fn check_import_circle(
    path: &Path,
    position: Position,
    import_chain: &[PathBuf],
) -> Result<(), Problem> {
    let canonical = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let Some(start) = import_chain
        .iter()
        .position(|importer| *importer == canonical)
    else {
        return Ok(());
    };

    let circle = import_chain[start..].iter().chain([&canonical]);
    let names: Vec<_> = circle
        .map(|path| path.file_name().unwrap_or_default().to_string_lossy())
        .collect();
    Err(Problem::at(
        position,
        format!("files import each other in a circle: {}", names.join(" → ")),
    ))
}

/// The text of the workflow file or pipe at `path`.
pub fn read_workflow(path: &Path) -> Result<String, Problem> {
    if !input::is_pipe(path) {
        let metadata = std::fs::metadata(path).map_err(|error| cannot_read(path, &error))?;
        check_is_regular_file(path, &metadata)?;
    }
    read_text(path)
}

fn check_is_regular_file(path: &Path, metadata: &Metadata) -> Result<(), Problem> {
    if metadata.is_dir() {
        return Err(not_a_workflow(path, "it is a directory"));
    }
    if !metadata.is_file() {
        return Err(not_a_workflow(path, "it is not a regular file"));
    }
    Ok(())
}

fn read_text(path: &Path) -> Result<String, Problem> {
    let result = input::read_to_string(path, FILE_SIZE_LIMIT.max as u64);
    result.map_err(|error| match error.kind() {
        ErrorKind::FileTooLarge => not_a_workflow(path, &FILE_SIZE_LIMIT.exceeded_message()),
        ErrorKind::InvalidData => not_a_workflow(path, &error.to_string()),
        _ => cannot_read(path, &error),
    })
}

fn cannot_read(path: &Path, error: &std::io::Error) -> Problem {
    Problem::without_position(format!("cannot read workflow {}: {error}", path.display()))
}

fn not_a_workflow(path: &Path, reason: &str) -> Problem {
    Problem::without_position(format!("{} is not a workflow: {reason}", path.display()))
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::fd::AsRawFd;

    use super::*;

    #[test]
    fn a_device_is_refused_without_reading_it() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("a.yaml");
        // a device: with a FIFO, a failing test would block
        std::os::unix::fs::symlink("/dev/null", &path).expect("linked");
        let refused = read_workflow(&path).expect_err("a device");
        assert_eq!(
            refused.message,
            format!(
                "{} is not a workflow: it is not a regular file",
                path.display()
            )
        );
    }

    #[test]
    fn a_pipe_from_a_shell_is_read() {
        for dir in ["/dev/fd", "/proc/self/fd"] {
            let (reader, mut writer) = std::io::pipe().expect("a pipe");
            writer.write_all(b"version: 2").expect("written");
            drop(writer);
            assert_eq!(
                read_workflow(Path::new(&format!("{dir}/{}", reader.as_raw_fd()))).expect("read"),
                "version: 2"
            );
        }
    }
}

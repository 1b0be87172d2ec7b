//! The file of accepted changes. It has a block for each change, from a line `@@ ID @@` to the next empty line.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use joinder_system::file::write_atomic;
use joinder_system::input;

use super::block_header::BlockHeader;
use super::change_diff::parse_subjects;
use super::changes::Change;
use super::example::{Example, ScenarioId};

const MAX_FILE_SIZE: u64 = 64 << 20;
const TITLE: &str = "# Intended changes of kubeadm";
const EXPLANATION: &str =
    "written by `joinder qualify --quick --accept`. The line with @@ identifies each change.";
const MERGE_MARKERS: [&str; 2] = ["<<<<<<<", ">>>>>>>"];

#[derive(Debug, thiserror::Error)]
pub(crate) enum AcceptedFileError {
    #[error("cannot read {}", path.display())]
    Read { path: PathBuf, source: io::Error },
    #[error("cannot write {}", path.display())]
    Write { path: PathBuf, source: io::Error },
    #[error("{}:{line}: this is an unresolved merge conflict; keep the blocks that are intended, and remove the markers", path.display())]
    MergeConflict { path: PathBuf, line: usize },
    #[error("{} is not a file of accepted changes, so --accept does not write to it; name another one with --accepted", path.display())]
    OtherFile { path: PathBuf },
}

#[derive(Clone, Debug, Default)]
pub(crate) struct AcceptedChanges {
    /// The blocks, and the user's text between them.
    paragraphs: Vec<String>,
}

impl AcceptedChanges {
    /// `None` if the file does not exist.
    pub(crate) fn read(path: &Path) -> Result<Option<Self>, AcceptedFileError> {
        let text = match input::read_to_string(path, MAX_FILE_SIZE) {
            Ok(text) => input::replace_cr_line_ends(&text),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => {
                return Err(AcceptedFileError::Read {
                    path: path.to_owned(),
                    source,
                });
            }
        };

        let is_marker = |line: &str| MERGE_MARKERS.iter().any(|marker| line.starts_with(marker));
        if let Some(index) = text.lines().position(is_marker) {
            return Err(AcceptedFileError::MergeConflict {
                path: path.to_owned(),
                line: index + 1,
            });
        }
        Ok(Some(Self::parse(&text)))
    }

    pub(super) fn parse(text: &str) -> Self {
        let lines: Vec<&str> = text.lines().map(str::trim_end).collect();
        let paragraphs = lines
            .split(|line| line.is_empty())
            .flat_map(|lines| lines.chunk_by(|_, next| !next.starts_with("@@")))
            .map(|lines| lines.join("\n") + "\n");
        Self {
            paragraphs: paragraphs.collect(),
        }
    }

    /// Keeps a mistyped `--accepted` from changing some other file.
    pub(crate) fn check_may_be_written(&self, path: &Path) -> Result<(), AcceptedFileError> {
        let has_title = self.paragraphs.iter().any(|text| text.contains(TITLE));
        if has_title || self.paragraphs.is_empty() || self.blocks().next().is_some() {
            return Ok(());
        }
        Err(AcceptedFileError::OtherFile {
            path: path.to_owned(),
        })
    }

    pub(crate) fn write(&self, path: &Path) -> Result<(), AcceptedFileError> {
        write_atomic(path, self.to_text().as_bytes(), 0o644).map_err(|source| {
            AcceptedFileError::Write {
                path: path.to_owned(),
                source,
            }
        })
    }

    pub(super) fn to_text(&self) -> String {
        self.paragraphs.join("\n")
    }

    pub(super) fn accepts(&self, change: &Change) -> bool {
        self.has_all_blocks(change, BlockHeader::accepts)
    }

    /// Whether it might accept the change, had each scenario given a result.
    pub(super) fn may_accept(&self, change: &Change, undecided_count: usize) -> bool {
        let may_accept = |header: &BlockHeader, current: &BlockHeader| {
            header.accepts(current)
                || (header.id == current.id
                    && header.exceeds_by_undecided(current, undecided_count))
        };
        self.has_all_blocks(change, may_accept)
            || self
                .blocks()
                .any(|(header, text)| is_rest_of_block(change, &header, text, undecided_count))
    }

    /// Whether it has a block that `fits` each header that some release of joinder gives the change.
    fn has_all_blocks(
        &self,
        change: &Change,
        fits: impl Fn(&BlockHeader, &BlockHeader) -> bool,
    ) -> bool {
        let blocks: Vec<(BlockHeader, &str)> = self.blocks().collect();
        let find_blocks = |current: &BlockHeader| {
            let fitting = blocks.iter().filter(|(header, _)| fits(header, current));
            let text: String = fitting.map(|(_, text)| *text).collect();
            (!text.is_empty()).then_some(text)
        };

        change.list_header_sets().iter().any(|headers| {
            let text: Option<String> = headers.iter().map(find_blocks).collect();
            text.is_some_and(|text| change.has_exposed_keys_shown_in(&text))
        })
    }

    /// Accepts all `changes`. A block without a change is removed if its scenario was `compared`; returns the IDs of those.
    pub(super) fn update(
        &mut self,
        changes: &[Change],
        compared: &BTreeSet<String>,
        undecided_count: usize,
    ) -> Vec<String> {
        if self.paragraphs.is_empty() {
            self.paragraphs.push(format!("{TITLE}, {EXPLANATION}\n"));
        }

        let earlier_ids: BTreeSet<String> = changes
            .iter()
            .flat_map(Change::list_header_sets)
            .flatten()
            .map(|header| header.id)
            .collect();
        let mut removed = Vec::new();
        for text in std::mem::take(&mut self.paragraphs) {
            let Some(header) = BlockHeader::parse(&text) else {
                self.paragraphs.push(text);
                continue;
            };
            if changes
                .iter()
                .any(|change| is_rest_of_block(change, &header, &text, undecided_count))
            {
                self.paragraphs.push(text);
                continue;
            }
            match changes.iter().find(|change| change.id == header.id) {
                // It is written again below, with all of its keys.
                Some(change) if !change.has_exposed_keys_shown_in(&text) => {}
                Some(change) => self.paragraphs.push(with_header_of(change, &text)),
                None if earlier_ids.contains(&header.id) => self.paragraphs.push(text),
                None if names_any_scenario(&text, compared) => removed.push(header.id),
                None => self.paragraphs.push(text),
            }
        }

        for change in changes {
            if !self.may_accept(change, undecided_count) {
                self.paragraphs.push(change.to_block());
            }
        }
        removed
    }

    fn blocks(&self) -> impl Iterator<Item = (BlockHeader, &str)> {
        self.paragraphs
            .iter()
            .filter_map(|text| Some((BlockHeader::parse(text)?, text.as_str())))
    }
}

/// Whether the change may be what remains of the block's change if some scenarios give no result. Its ID then differs if the smallest
/// of them is missing.
fn is_rest_of_block(
    change: &Change,
    header: &BlockHeader,
    block: &str,
    undecided_count: usize,
) -> bool {
    let lacks_undecided_scenarios = BlockHeader::parse(&change.diff)
        .is_some_and(|current| header.exceeds_by_undecided(&current, undecided_count));

    let is_shown = |line: &str| {
        if line.starts_with(['-', '+']) {
            block.lines().any(|shown| shown == line.trim_end())
        } else {
            parse_subjects(line).all(|subject| block.contains(subject))
        }
    };
    let shows_its_edits = change.diff.lines().all(is_shown);
    lacks_undecided_scenarios
        && (header.id == change.id || shows_its_edits)
        && change.has_exposed_keys_shown_in(block)
}

/// The rest of the block stays, because it may have the user's comments.
fn with_header_of(change: &Change, block: &str) -> String {
    let header = change.diff.split_inclusive('\n').take(1);
    header.chain(block.split_inclusive('\n').skip(1)).collect()
}

fn names_any_scenario(block: &str, scenarios: &BTreeSet<String>) -> bool {
    let mut ids = block.lines().filter_map(Example::id_in_comment);
    ids.any(|id| {
        scenarios
            .iter()
            .any(|name| ScenarioId::from_name(name).hash == id.hash)
    })
}

//! Reads the pages of the documentation: their fenced blocks, their headings and their links.

use std::collections::BTreeSet;
use std::path::Path;

use crate::files::files_below;

/// A fenced block of a page.
#[derive(Debug)]
pub(crate) struct Block {
    /// The page's path below the root.
    pub(crate) page: String,
    /// The number, from 1, of the first line inside the fences.
    pub(crate) line: usize,
    /// The word after the opening fence, such as `yaml`.
    pub(crate) language: String,
    pub(crate) text: String,
}

impl Block {
    /// `PAGE:LINE`, for messages.
    pub(crate) fn place(&self) -> String {
        format!("{}:{}", self.page, self.line)
    }
}

pub(crate) fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Reads a file by its path below the root.
pub(crate) fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// The paths of all pages below the root, sorted.
pub(crate) fn pages() -> Vec<String> {
    let top_pages = [
        "README.md",
        "ARCHITECTURE.md",
        "CHANGELOG.md",
        "CONTRIBUTING.md",
        "SECURITY.md",
        "workflows/README.md",
        "workflows/oracle/README.md",
    ];

    let mut pages = top_pages.map(str::to_owned).to_vec();
    for path in files_below(&root().join("docs")) {
        if path.extension().is_some_and(|extension| extension == "md") {
            let below_root = path.strip_prefix(root()).expect("below the root");
            pages.push(below_root.display().to_string());
        }
    }
    pages.sort();
    pages
}

/// The fenced blocks of a page, without those that are indented.
pub(crate) fn blocks(page: &str) -> Vec<Block> {
    let mut blocks = Vec::new();
    let mut open_block: Option<Block> = None;
    for (number, line) in (1..).zip(read(page).lines()) {
        if let Some(after_fence) = line.strip_prefix("```") {
            if let Some(finished) = open_block.take() {
                blocks.push(finished);
            } else {
                open_block = Some(Block {
                    page: page.to_owned(),
                    line: number + 1,
                    language: after_fence.trim().to_owned(),
                    text: String::new(),
                });
            }
        } else if let Some(block) = &mut open_block {
            block.text.push_str(line);
            block.text.push('\n');
        }
    }

    assert!(open_block.is_none(), "{page}: a block does not end");
    blocks
}

pub(crate) fn blocks_of_all_pages() -> Vec<Block> {
    pages().iter().flat_map(|page| blocks(page)).collect()
}

/// The lines outside of fenced blocks, with their numbers from 1.
pub(crate) fn unfenced(text: &str) -> Vec<(usize, &str)> {
    let mut lines = Vec::new();
    let mut is_in_block = false;
    for (number, line) in (1..).zip(text.lines()) {
        if line.trim_start().starts_with("```") {
            is_in_block = !is_in_block;
        } else if !is_in_block {
            lines.push((number, line));
        }
    }
    lines
}

/// The fragments by which GitHub and mdBook link to the headings of a page: lower case, no punctuation, dashes for spaces.
pub(crate) fn anchors(text: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for (_, line) in unfenced(text) {
        if line.starts_with('#') {
            let mut heading = line.trim_start_matches('#').trim().to_lowercase();
            heading.retain(|c| c.is_alphanumeric() || " -_".contains(c));
            anchors.insert(heading.replace(' ', "-"));
        }
    }
    anchors
}

/// The targets of the links in a line that do not lead to another site. Inline code has no links.
pub(crate) fn local_links(line: &str) -> Vec<String> {
    let without_code: String = line.split('`').step_by(2).collect();
    without_code
        .split("](")
        .skip(1)
        .filter_map(|rest| rest.split(')').next())
        .filter(|target| !target.contains("://"))
        .map(str::to_owned)
        .collect()
}

/// The words in the inline code of a text, outside of fenced blocks.
pub(crate) fn inline_code_words(text: &str) -> BTreeSet<String> {
    let mut words = BTreeSet::new();
    for (_, line) in unfenced(text) {
        // Every second piece is between two backticks.
        for code in line.split('`').skip(1).step_by(2) {
            let pieces = code.split(|c: char| !(c.is_alphanumeric() || c == '-'));
            words.extend(pieces.map(str::to_owned));
        }
    }
    words
}

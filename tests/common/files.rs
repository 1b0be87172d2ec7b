//! A walk through a folder, which several test programs include by its path.

use std::path::{Path, PathBuf};

/// All files in a folder and in the folders below it, sorted, without the READMEs that describe those folders.
pub(crate) fn files_below(dir: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(dir).expect("a folder") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            files.extend(files_below(&path));
        } else if !path.ends_with("README.md") {
            files.push(path);
        }
    }
    files.sort();
    files
}

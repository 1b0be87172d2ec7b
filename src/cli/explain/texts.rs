//! Reads the files and folders that `joinder explain` is given, whatever is in them.

use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use anyhow::Context;

use crate::cause::{Clues, Source};
use crate::cli::stderr;
use crate::config_file::{ConfigFile, Format};
use crate::record::events_file;
use crate::sys::input;
use crate::workflow::Problems;

/// So much of the start of a file is searched for a configuration.
const HEAD_BYTES: u64 = 1 << 20;

/// A log may have zero bytes where it was truncated, but not between its first characters.
const BINARY_TEST_BYTES: usize = 512;

/// What has been read so far.
#[derive(Default)]
pub(super) struct Texts {
    pub(super) clues: Clues,
    pub(super) configs: Vec<ConfigFile>,
    /// Of each configuration that cannot be read.
    pub(super) config_mistakes: Vec<Problems>,
    pub(super) has_any_file: bool,
}

impl Texts {
    /// Reads a file, or all files below a folder. An empty or binary file only gets a warning.
    pub(super) fn read(&mut self, path: &Path) -> anyhow::Result<()> {
        let name = if path == Path::new("-") {
            Path::new("stdin")
        } else {
            path
        };

        let result = if path.is_dir() {
            self.read_folder(path)
        } else {
            self.read_file(path, name)
        };
        result.with_context(|| format!("cannot read {}", name.display()))
    }

    /// Whether there is a configuration, and no output of a cluster.
    pub(super) fn has_only_configuration(&self) -> bool {
        let has_config = !self.configs.is_empty() || !self.config_mistakes.is_empty();
        has_config && !self.clues.has_output()
    }

    fn read_file(&mut self, path: &Path, name: &Path) -> io::Result<()> {
        let mut text = input::open(path)?;
        let mut head = Vec::new();
        text.by_ref().take(HEAD_BYTES).read_to_end(&mut head)?;

        if let Some(problem) = describe_unusable(&head) {
            stderr::warn(format!("{} {problem}", name.display()));
            return Ok(());
        }

        self.has_any_file = true;
        self.read_configurations(name, &String::from_utf8_lossy(&head));

        let source = Source::File(name.display().to_string());
        self.clues
            .read_text(source, io::Cursor::new(head).chain(text))
    }

    /// A file in it that cannot be read only gets a warning.
    fn read_folder(&mut self, folder: &Path) -> io::Result<()> {
        let mut paths = fs::read_dir(folder)?
            .map(|entry| Ok(entry?.path()))
            .collect::<io::Result<Vec<PathBuf>>>()?;
        paths.sort();

        for path in paths {
            // A link to a folder could lead in a circle.
            let is_readable = path.is_file() || (path.is_dir() && !path.is_symlink());

            if events_file(&path).is_file() {
                stderr::warn(format!(
                    "{} is a run, and is left out; name it by itself",
                    path.display()
                ));
            } else if is_readable && let Err(error) = self.read(&path) {
                stderr::warn(format!("{error:#}"));
            }
        }

        Ok(())
    }

    fn read_configurations(&mut self, name: &Path, text: &str) {
        if !text.contains("Configuration") {
            return;
        }

        let is_configuration = Format::of_text(text) == Some(Format::Kubeadm);
        let configs = match is_configuration.then(|| ConfigFile::parse(name, text)) {
            Some(Ok(config)) => vec![config],
            None => ConfigFile::find_embedded(name, text),
            Some(Err(mistakes)) => {
                // The mistakes may only be prompts or output around the documents.
                let embedded = ConfigFile::find_embedded(name, text);
                if embedded.is_empty() || is_yaml_file(name) {
                    self.config_mistakes.push(mistakes);
                }
                embedded
            }
        };

        for fact in configs.iter().flat_map(ConfigFile::find_join_hazards) {
            self.clues.add_fact(fact);
        }
        self.configs.extend(configs);
    }
}

fn is_yaml_file(path: &Path) -> bool {
    path.extension()
        .is_some_and(|ending| ending == "yaml" || ending == "yml")
}

/// Why a file that begins like this is of no use, in words that follow its name.
fn describe_unusable(head: &[u8]) -> Option<&'static str> {
    let mut first_characters = head
        .iter()
        .skip_while(|byte| **byte == 0)
        .take(BINARY_TEST_BYTES);

    if head.trim_ascii().is_empty() {
        Some("is empty; kubeadm prints its errors to standard error, which `2>&1` includes")
    } else if first_characters.any(|byte| *byte == 0) {
        Some(
            "is not text, and is left out; unpack an archive first, and read a journal with `journalctl --file`",
        )
    } else {
        None
    }
}

//! The fixtures of the releases, and a folder in which today's program runs.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::read_to_string;
use std::path::{Path, PathBuf};
use std::process::Command;

use flate2::read::GzDecoder;
use serde_json::Value;
use tempfile::TempDir;

pub(crate) const FIRST: Release = Release("65aaddb");
pub(crate) const SECOND: Release = Release("3386907");
pub(crate) const THIRD: Release = Release("e096be70");
pub(crate) const FOURTH: Release = Release("870258d0");
pub(crate) const FIFTH: Release = Release("ec4a185b");
pub(crate) const SIXTH: Release = Release("624590a8");
pub(crate) const SEVENTH: Release = Release("0f45bb0f");
pub(crate) const EIGHTH: Release = Release("d170a997");
pub(crate) const RELEASES: [Release; 8] =
    [FIRST, SECOND, THIRD, FOURTH, FIFTH, SIXTH, SEVENTH, EIGHTH];

/// A released commit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Release(&'static str);

impl Release {
    pub(crate) fn path(self, name: &str) -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("tests/data/released")
            .join(self.0)
            .join(name)
    }

    pub(crate) fn read(self, name: &str) -> String {
        read_text(&self.path(name))
    }

    /// Unpacks the files that were kept from this release's repository into a new folder.
    pub(crate) fn unpack(self) -> Folder {
        self.unpack_archive("files.tar.gz")
    }

    pub(crate) fn unpack_archive(self, name: &str) -> Folder {
        let folder = Folder::new();
        let archive = File::open(self.path(name)).expect("an archive");
        tar::Archive::new(GzDecoder::new(archive))
            .unpack(folder.path(""))
            .expect("unpacked");
        folder
    }
}

/// The text of a file, unpacked if its name ends with `.gz`.
pub(crate) fn read_text(path: &Path) -> String {
    let is_packed = path.extension().is_some_and(|extension| extension == "gz");
    let text = File::open(path).and_then(|file| {
        if is_packed {
            read_to_string(GzDecoder::new(file))
        } else {
            read_to_string(file)
        }
    });
    text.unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

pub(crate) fn parse_json(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|error| panic!("{error}: {text}"))
}

/// Splits a command line at spaces, except between single quotes.
fn split_words(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    for (index, part) in line.split('\'').enumerate() {
        let is_quoted = index % 2 == 1;
        if is_quoted {
            words.push(part.to_owned());
        } else {
            words.extend(part.split_whitespace().map(str::to_owned));
        }
    }
    words
}

/// The fields of `old` that `new` lacks, or has with another type, as in `.nodes[].name: string`.
pub(crate) fn lost_fields(old: &Value, new: &Value) -> Vec<String> {
    let mut old_fields = BTreeSet::new();
    let mut new_fields = BTreeSet::new();
    collect_fields(old, "", &mut old_fields);
    collect_fields(new, "", &mut new_fields);
    old_fields.difference(&new_fields).cloned().collect()
}

/// Adds the path of this value and of everything in it to `fields`. A boolean, number or string is also added with its type.
fn collect_fields(value: &Value, path: &str, fields: &mut BTreeSet<String>) {
    fields.insert(path.to_owned());
    match value {
        Value::Null => {}
        Value::Bool(_) => fields.extend([format!("{path}: boolean")]),
        Value::Number(_) => fields.extend([format!("{path}: number")]),
        Value::String(_) => fields.extend([format!("{path}: string")]),
        Value::Array(items) => {
            for item in items {
                collect_fields(item, &format!("{path}[]"), fields);
            }
        }
        Value::Object(entries) => {
            for (key, item) in entries {
                collect_fields(item, &format!("{path}.{key}"), fields);
            }
        }
    }
}

/// A temporary folder, which is also the program's home.
pub(crate) struct Folder(TempDir);

impl Folder {
    /// The engine's socket. Nothing listens on it unless a test does.
    pub(crate) const SOCKET: &str = "engine.sock";

    pub(crate) fn new() -> Self {
        Self(tempfile::tempdir().expect("a folder"))
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(crate) fn read(&self, name: &str) -> String {
        read_text(&self.path(name))
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        let path = self.path(name);
        fs::create_dir_all(path.parent().expect("a folder")).expect("created");
        fs::write(path, text).expect("written");
    }

    /// Runs today's program, and checks its exit code.
    pub(crate) fn joinder(&self, arguments: &str, exit_code: i32) -> Output {
        let output = Command::new(env!("CARGO_BIN_EXE_joinder"))
            .args(split_words(arguments))
            .current_dir(self.path(""))
            .env("HOME", self.path(""))
            .env(
                "DOCKER_HOST",
                format!("unix://{}", self.path(Self::SOCKET).display()),
            )
            .env("JOINDER_RELEASES", self.path("releases"))
            .env_remove("ARTIFACTS")
            .env_remove("GITHUB_STEP_SUMMARY")
            .env_remove("JOINDER_OFFLINE")
            .output()
            .expect("joinder starts");

        let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(
            output.status.code(),
            Some(exit_code),
            "joinder {arguments}\n{stdout}\n{stderr}"
        );
        Output { stdout, stderr }
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Output {
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

#[test]
fn a_field_is_lost_if_it_is_missing_or_has_another_type() {
    let old = parse_json(r#"{"kept": 1, "gone": null, "list": [{"count": 1}]}"#);
    let new = parse_json(r#"{"kept": 2, "added": 1, "list": [{"count": "1"}]}"#);

    assert_eq!(lost_fields(&old, &new), [".gone", ".list[].count: number"]);
}

//! Runs shell scripts in a temporary directory, with stubs in place of the commands that would change a machine.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use tempfile::TempDir;

/// Only these and the stubs are on `PATH`, so a script cannot reach the network or a service.
const REAL_COMMANDS: [&str; 19] = [
    "awk", "bash", "cat", "cp", "cut", "date", "env", "grep", "ls", "mkdir", "mktemp", "mv", "rm",
    "sed", "sh", "tail", "tr", "wc", "xargs",
];

pub(crate) struct StubMachine(TempDir);

impl StubMachine {
    pub(crate) fn new() -> Self {
        let machine = Self(tempfile::tempdir().expect("a directory"));
        machine.write("calls", "");

        let bin = machine.path("bin");
        fs::create_dir(&bin).expect("created");
        for name in REAL_COMMANDS {
            symlink(Path::new("/usr/bin").join(name), bin.join(name)).expect("linked");
        }
        machine
    }

    pub(crate) fn root(&self) -> &Path {
        self.0.path()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// `None` if there is no such file.
    pub(crate) fn read(&self, name: &str) -> Option<String> {
        fs::read_to_string(self.path(name)).ok()
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        let path = self.path(name);
        fs::create_dir_all(path.parent().expect("a directory")).expect("created");
        fs::write(path, text).expect("written");
    }

    /// Writes a command that records its call and then runs `script`. Those in `bin/` are on `PATH`.
    pub(crate) fn stub(&self, name: &str, script: &str) {
        let record_call = r#"echo "${0##*/} $*" >>"$HOME/calls""#;
        self.write(name, &format!("#!/bin/sh\n{record_call}\n{script}\n"));
        fs::set_permissions(self.path(name), fs::Permissions::from_mode(0o755)).expect("set");
    }

    /// The command lines of all stubs that have run.
    pub(crate) fn calls(&self) -> String {
        self.read("calls").expect("a file")
    }

    pub(crate) fn run(&self, script: &str, variables: &[(&str, &str)]) -> Output {
        Command::new(self.path("bin/bash"))
            .args(["-c", script])
            .current_dir(self.0.path())
            .env_clear()
            .env("HOME", self.0.path())
            .env("PATH", self.path("bin"))
            .envs(variables.iter().copied())
            .output()
            .expect("bash starts")
    }
}

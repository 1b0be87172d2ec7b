//! Every command and flag of the releases, under the names `joinder` and `kinder`.

use std::collections::BTreeSet;
use std::ffi::OsString;

use clap::error::ErrorKind;

use super::support::{RELEASES, split_words};

/// The parsed command line as text, so that two can be compared; for `--help` and `--version`, what they print. `Err` if it is refused.
pub(crate) fn meaning(line: &str) -> Result<String, clap::Error> {
    let words: Vec<OsString> = split_words(line).into_iter().map(OsString::from).collect();
    match joinder::cli::parse(&words) {
        Ok(cli) => Ok(format!("{cli:?}")),
        Err(error)
            if matches!(
                error.kind(),
                ErrorKind::DisplayHelp | ErrorKind::DisplayVersion
            ) =>
        {
            Ok(error.to_string())
        }
        Err(error) => Err(error),
    }
}

pub(crate) fn assert_same_meaning(line: &str, other: &str) {
    let first = meaning(line).unwrap_or_else(|error| panic!("{line}: {error}"));
    let second = meaning(other).unwrap_or_else(|error| panic!("{other}: {error}"));
    assert_eq!(first, second, "{line}");
}

/// Expands a paragraph of `command-lines.txt` into each command alone and with each flag. Indented lines are the flags.
/// A command that names no program is meant for both `joinder` and `kinder`.
fn expand_block(block: &str) -> Vec<String> {
    let lines = block.lines().filter(|line| !line.starts_with('#'));
    let (flags, commands): (Vec<&str>, Vec<&str>) = lines.partition(|line| line.starts_with(' '));

    let mut expanded = Vec::new();
    for command in commands {
        let has_program = command.starts_with("joinder ") || command.starts_with("kinder ");
        let programs: &[&str] = if has_program {
            &[""]
        } else {
            &["joinder ", "kinder "]
        };
        for program in programs {
            expanded.push(format!("{program}{command}"));
            expanded.extend(flags.iter().map(|flag| format!("{program}{command}{flag}")));
        }
    }
    expanded
}

#[test]
fn every_released_command_line_is_accepted() {
    let mut lines = BTreeSet::new();
    for release in RELEASES {
        lines.extend(
            release
                .read("command-lines.txt")
                .split("\n\n")
                .flat_map(expand_block),
        );
    }
    assert!(lines.len() > 1000, "only {} lines", lines.len());

    let mut refused = Vec::new();
    for line in lines {
        if let Err(error) = meaning(&line) {
            refused.push(format!("{line}: {}", error.kind()));
        }
    }
    assert!(refused.is_empty(), "{}", refused.join("\n"));
}

#[test]
fn defaults_stay() {
    for (command, defaults) in [
        (
            "joinder create cluster",
            "--control-plane-nodes 1 --worker-nodes 0 --order parallel",
        ),
        ("joinder delete cluster", "--name joinder"),
        ("kinder delete cluster", "--name kind"),
        ("joinder explore join", "--budget 2h"),
        (
            "joinder scale --worker-nodes 1",
            "--name joinder --order parallel",
        ),
        ("joinder load a:b", "--name joinder --nodes all"),
        ("joinder build etcd-image", "--source go"),
        (
            "joinder build node-image-variant",
            "--with-kubeadm-additional-images=true",
        ),
        ("joinder test e2e", "--conformance=true"),
        ("joinder get runs", "_artifacts"),
        ("joinder get build-artifacts v1.37.2", "."),
        ("joinder doctor", "--nodes 3"),
        ("joinder man", "man"),
    ] {
        assert_same_meaning(command, &format!("{command} {defaults}"));
    }
}

#[test]
fn short_flags_keep_their_meaning() {
    for (short, long) in [
        (
            "run a.yaml -n b -v --list -o json",
            "run a.yaml --name b --verbose --list --output json",
        ),
        ("run a.yaml -j 2", "run a.yaml --jobs 2"),
        ("create cluster -v", "create cluster --verbose"),
        ("delete clusters -A", "delete clusters --all"),
        ("exec -it cp1 bash", "exec --interactive --tty cp1 bash"),
        (
            "do kubeadm-join -v 6",
            "do kubeadm-join --kubeadm-verbosity 6",
        ),
    ] {
        assert_same_meaning(&format!("joinder {short}"), &format!("joinder {long}"));
    }
}

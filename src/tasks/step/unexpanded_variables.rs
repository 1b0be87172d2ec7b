//! Warns of `$NAME` in the arguments of a command, which has no shell unless it starts one.

use std::collections::BTreeSet;

use super::Cmd;
use super::shell_words::{find_script, program_name};
use joinder_model::workflow::{Findings, KeyPath};

/// These have variables of their own, or pass their arguments to a shell.
const INTERPRETERS: [&str; 12] = [
    "ansible", "awk", "envsubst", "gawk", "jq", "make", "perl", "python", "python3", "ruby", "ssh",
    "watch",
];
const ENDPOINT_VARIABLE: &str = "CLUSTER_ENDPOINT";
const SHELL_ADVICE: &str = "start the command with `cmd: sh` and `args: [-c, 'COMMAND']`";

impl Cmd {
    pub(crate) fn warn_of_unexpanded_variables(
        &self,
        args_path: &KeyPath,
        findings: &mut Findings<'_>,
    ) {
        let words = self.words();
        let script = find_script(&words, 0);
        let literal_words = words
            .iter()
            .enumerate()
            .filter(|(index, _)| Some(*index) != script)
            .map(|(_, word)| word)
            .take_while(|word| !INTERPRETERS.contains(&program_name(word)));
        let names: BTreeSet<&str> = literal_words
            .flat_map(|word| list_variables(word))
            .collect();

        for name in names {
            let alternative = if name == ENDPOINT_VARIABLE {
                "write {{ .cluster.endpoint.address }}:{{ .cluster.endpoint.port }}, or "
            } else {
                ""
            };
            findings.warn(
                args_path,
                format!("no shell expands ${name}, so the program gets that text; {alternative}{SHELL_ADVICE}"),
            );
        }
    }
}

/// The names of `$NAME` and `${NAME}`. Only capitals count, and a bare `$` only where a word begins: it could be part of a password.
fn list_variables(word: &str) -> Vec<&str> {
    let mut names = Vec::new();
    for (index, _) in word.match_indices('$') {
        let (before, after) = (&word[..index], &word[index + 1..]);
        let is_escaped = before.ends_with(['\\', '$']);
        let is_inside_word = before.ends_with(is_name_character) && !after.starts_with('{');

        let mut parts = after
            .trim_start_matches('{')
            .split(|c| !is_name_character(c));
        let name = parts.next().unwrap_or_default();
        let is_in_capitals =
            name.starts_with(char::is_uppercase) && !name.contains(char::is_lowercase);
        if is_in_capitals && !is_escaped && !is_inside_word {
            names.push(name);
        }
    }
    names
}

fn is_name_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

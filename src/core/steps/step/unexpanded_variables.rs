//! Warns of `$NAME` in the arguments of a command, which has no shell unless it starts one.

use std::collections::BTreeSet;

use super::Cmd;
use super::shell_words::{find_script, program_name};
use joinder_model::workflow::{Findings, KeyPath};

/// These have variables of their own, or pass their arguments to a shell.
const INTERPRETERS: [&str; 10] = [
    "ansible", "awk", "envsubst", "gawk", "jq", "make", "perl", "ruby", "ssh", "watch",
];
/// One of the arguments of these is another program.
const LAUNCHERS: [&str; 13] = [
    "docker", "env", "joinder", "kinder", "kubectl", "nice", "nohup", "podman", "sshpass", "sudo",
    "timeout", "uv", "xargs",
];
const ENDPOINT_VARIABLE: &str = "CLUSTER_ENDPOINT";
const ENDPOINT_ADVICE: &str = "write {{ .cluster.endpoint.host }}:{{ .cluster.endpoint.port }}";
const SHELL_ADVICE: &str = "start the command with `cmd: sh` and `args: [-c, 'COMMAND']`";

impl Cmd {
    pub fn warn_of_unexpanded_variables(&self, args_path: &KeyPath, findings: &mut Findings<'_>) {
        let words = self.words();
        let script = find_script(&words, 0);
        let interpreter = find_interpreter(&words).unwrap_or(words.len());
        let literal_words = words[..interpreter]
            .iter()
            .enumerate()
            .filter(|(index, _)| Some(*index) != script)
            .map(|(_, word)| word);
        let names: BTreeSet<&str> = literal_words
            .flat_map(|word| list_variables(word))
            .collect();

        for name in names {
            let advice = if name == ENDPOINT_VARIABLE {
                ENDPOINT_ADVICE
            } else {
                SHELL_ADVICE
            };
            findings.warn(
                args_path,
                format!("no shell expands ${name}, so the program gets that text; {advice}"),
            );
        }
    }
}

/// The index of the interpreter that the command starts, itself or through a launcher.
fn find_interpreter(words: &[String]) -> Option<usize> {
    let program = program_name(words.first()?);
    if !LAUNCHERS.contains(&program) {
        return INTERPRETERS.contains(&program).then_some(0);
    }

    words.iter().position(|word| {
        let is_name_or_absolute_path = word.starts_with('/') || !word.contains('/');
        is_name_or_absolute_path && INTERPRETERS.contains(&program_name(word))
    })
}

/// The names of `$NAME`, `${NAME}` and `$(NAME)`. Only capitals count, and a bare `$` only where a word begins: it could be part of a password.
fn list_variables(word: &str) -> Vec<&str> {
    let mut names = Vec::new();
    for (index, _) in word.match_indices('$') {
        let (before, after) = (&word[..index], &word[index + 1..]);
        let is_escaped = before.ends_with(['\\', '$']);
        let is_inside_word = before.ends_with(is_name_character) && !after.starts_with('{');

        let mut parts = after
            .trim_start_matches(['{', '('])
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

//! A rough reading of a command line that may contain a shell script. It is good enough for advice, and protects nothing.

use std::mem::take;
use std::str::Chars;

/// The words of a simple command, without quotes.
pub(super) type Words = Vec<String>;

const SHELLS: [&str; 6] = ["sh", "bash", "dash", "zsh", "su", "runuser"];
/// What follows one of these runs in a container.
const CONTAINER_CLIENTS: [&str; 4] = ["docker", "podman", "joinder", "kinder"];
/// These only mention what follows.
const MENTIONS: [&str; 11] = [
    "echo", "printf", "which", "type", "cp", "mv", "chmod", "install", "test", "[", "-v",
];
const MAX_NESTING: usize = 8;

/// The simple commands that `words` runs. Those of `sh -c SCRIPT` each begin with the words before the script.
pub(super) fn split_commands(words: Words) -> Vec<Words> {
    expand_scripts(words, 0, MAX_NESTING)
}

fn expand_scripts(words: Words, launcher_length: usize, depth: usize) -> Vec<Words> {
    let Some(script) = find_script(&words, launcher_length).filter(|_| depth > 0) else {
        return vec![words];
    };

    read_script(&mut words[script].chars(), None, MAX_NESTING)
        .into_iter()
        .flat_map(|command| {
            expand_scripts([&words[..script], &command].concat(), script, depth - 1)
        })
        .collect()
}

/// The index of SCRIPT in the first `sh -c SCRIPT` after the launcher.
pub(super) fn find_script(words: &[String], launcher_length: usize) -> Option<usize> {
    let is_script_flag =
        |word: &str| word.starts_with('-') && !word.starts_with("--") && word.contains('c');
    (launcher_length..words.len())
        .skip_while(|index| !SHELLS.contains(&program_name(&words[*index])))
        .skip_while(|index| !is_script_flag(&words[*index]))
        .nth(1)
}

/// Reads up to `end`, which closes a command substitution.
fn read_script(text: &mut Chars<'_>, end: Option<char>, depth: usize) -> Vec<Words> {
    let mut commands = Vec::new();
    let mut command = Words::new();
    let mut word = String::new();
    let mut quote = None;

    while let Some(character) = text.next() {
        match (quote, character) {
            (None, _) if Some(character) == end => break,
            (Some(open), _) if open == character => quote = None,
            (None | Some('"'), '\\') => word.extend(text.next().filter(|next| *next != '\n')),
            (None | Some('"'), '`') if depth > 0 => {
                commands.extend(read_script(text, Some('`'), depth - 1));
            }
            (None | Some('"'), '(') if depth > 0 && word.ends_with('$') => {
                commands.extend(read_script(text, Some(')'), depth - 1));
            }
            (None, '"' | '\'') => quote = Some(character),
            (None, '#') if word.is_empty() => {
                text.find(|next| *next == '\n');
                commands.push(take(&mut command));
            }
            (None, ' ' | '\t') => end_word(&mut word, &mut command),
            (None, ';' | '&' | '|' | '(' | ')' | '\n') => {
                end_word(&mut word, &mut command);
                commands.push(take(&mut command));
            }
            _ => word.push(character),
        }
    }

    end_word(&mut word, &mut command);
    commands.push(command);
    commands
}

fn end_word(word: &mut String, command: &mut Words) {
    if !word.is_empty() {
        command.push(take(word));
    }
}

/// A program that runs on this machine.
pub(super) struct LocalCall<'a> {
    /// What comes before it, such as `sudo` or assignments.
    pub(super) launcher: &'a [String],
    pub(super) arguments: &'a [String],
}

impl<'a> LocalCall<'a> {
    pub(super) fn find(words: &'a [String], programs: &[&str]) -> Option<Self> {
        let index = words
            .iter()
            .map(|word| program_name(word))
            .take_while(|name| !CONTAINER_CLIENTS.contains(name) && !MENTIONS.contains(name))
            .position(|name| programs.contains(&name))?;
        Some(Self {
            launcher: &words[..index],
            arguments: &words[index + 1..],
        })
    }

    /// Whether a shell reads the call, and so expands its variables.
    pub(super) fn is_in_script(&self) -> bool {
        let mut programs = self.launcher.iter().map(|word| program_name(word));
        programs.any(|program| SHELLS.contains(&program))
    }
}

pub(super) fn program_name(word: &str) -> &str {
    word.rsplit('/').next().unwrap_or(word)
}

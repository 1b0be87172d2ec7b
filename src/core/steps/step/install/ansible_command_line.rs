//! Refuses the usual command lines with which Ansible would run on the user's real machines. This only gives an early error for a
//! mistake, and needs no further spellings: the plugin of `ansible_guard` checks each connection, and the step warns if it has not loaded.

use crate::step::Cmd;
use crate::step::shell_words::{LocalCall, Words, program_name};
use joinder_model::workflow::{Findings, KeyPath};

const PROGRAM: &str = "ansible-playbook";
const INVENTORY_VARIABLE: &str = "ANSIBLE_INVENTORY";
const PLUGINS_VARIABLE: &str = "ANSIBLE_VARS_PLUGINS";
/// The variables that joinder sets to the test nodes.
const NODE_VARIABLES: [&str; 5] = [
    INVENTORY_VARIABLE,
    "CLUSTER_CONTROL_PLANES",
    "CLUSTER_CONTROL_PLANE_ADDRESSES",
    "CLUSTER_WORKERS",
    "CLUSTER_WORKER_ADDRESSES",
];
/// Ansible's short flags without a value, after which another flag can follow in the same word.
const SWITCHES: [char; 7] = ['b', 'C', 'D', 'J', 'k', 'K', 'v'];

pub(super) fn mentions_ansible(installer: &Cmd) -> bool {
    let commands = installer.simple_commands();
    let mut words = commands.iter().flatten();
    words.any(|word| matches!(program_name(word), "ansible" | PROGRAM))
}

pub(super) fn check_command_line(installer: &Cmd, path: &KeyPath, findings: &mut Findings<'_>) {
    let commands = installer.simple_commands();
    for (index, words) in commands.iter().enumerate() {
        let Some(call) = LocalCall::find(words, &[PROGRAM]) else {
            continue;
        };

        let other_commands = [&commands[..index], &commands[index + 1..]].concat();
        if has_foreign_inventory(&call, &other_commands) {
            findings.report_with_help(
                &path.key("args"),
                "with its own inventory, Ansible would run on the machines in that inventory, not on the test nodes",
                "remove that flag; joinder sets ANSIBLE_INVENTORY, and takes your `groups` and `groupVars`",
            );
        }
        check_launcher(call.launcher, &path.key("cmd"), findings);
    }
}

fn check_launcher(launcher: &[String], path: &KeyPath, findings: &mut Findings<'_>) {
    if replaces_plugin(launcher) {
        findings.report_with_help(
            path,
            "this replaces the plugin that keeps Ansible on the test nodes",
            "set ANSIBLE_VARS_PLUGINS in the workflow's `env`",
        );
    }

    if let Some(program) = find_environment_reset(launcher) {
        findings.report_with_help(
            path,
            format!("{program} drops ANSIBLE_INVENTORY, so Ansible would run on the machines of its default inventory"),
            format!("call Ansible without {program}"),
        );
    }
}

fn replaces_plugin(launcher: &[String]) -> bool {
    let mut assignments = launcher.iter().filter_map(|word| word.split_once('='));
    assignments.any(|(name, value)| name == PLUGINS_VARIABLE && !expands(value, PLUGINS_VARIABLE))
}

/// Next to an inventory of the test nodes, another one can add groups, as long as the plugin refuses its hosts.
fn has_foreign_inventory(call: &LocalCall<'_>, other_commands: &[Words]) -> bool {
    let (of_test_nodes, others): (Vec<&str>, Vec<&str>) = list_inventories(call.arguments)
        .into_iter()
        .partition(|inventory| {
            call.is_in_script()
                && (names_test_nodes(inventory)
                    || may_be_made_from_test_nodes(inventory, other_commands))
        });

    !others.is_empty() && (of_test_nodes.is_empty() || replaces_plugin(call.launcher))
}

/// The value of each `-i` and `--inventory`.
fn list_inventories(arguments: &[String]) -> Vec<&str> {
    let mut inventories = Vec::new();
    for (index, word) in arguments.iter().enumerate() {
        let next_word = arguments.get(index + 1).map_or("", String::as_str);
        let short_flags = word.strip_prefix('-').unwrap_or_default();

        if word.starts_with("--inventory") {
            inventories.push(word.split_once('=').map_or(next_word, |(_, value)| value));
        } else if let Some(value) = short_flags.trim_start_matches(SWITCHES).strip_prefix('i') {
            inventories.push(if value.is_empty() { next_word } else { value });
        }
    }
    inventories
}

fn names_test_nodes(word: &str) -> bool {
    NODE_VARIABLES.iter().any(|name| expands(word, name))
}

/// Whether the script takes the test nodes from joinder, and computes this inventory or has another command that names it.
fn may_be_made_from_test_nodes(inventory: &str, other_commands: &[Words]) -> bool {
    let words = || other_commands.iter().flatten();
    let is_computed = inventory.is_empty() || inventory.contains('$');

    words().any(|word| names_test_nodes(word))
        && (is_computed || words().any(|word| word.contains(inventory)))
}

/// Whether a shell would put the value of this variable into the word.
fn expands(word: &str, variable: &str) -> bool {
    word.split('$').skip(1).any(|after_dollar| {
        let mut names = after_dollar
            .trim_start_matches('{')
            .split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        names.next() == Some(variable)
    })
}

/// The program that starts Ansible without joinder's variables, if there is one.
fn find_environment_reset(launcher: &[String]) -> Option<&str> {
    let passes_on = |variable| {
        let is_preserved =
            |word: &String| word.starts_with("--preserve-env=") && word.contains(variable);
        launcher
            .iter()
            .any(|word| expands(word, variable) || is_preserved(word))
    };
    if passes_on(INVENTORY_VARIABLE) && passes_on(PLUGINS_VARIABLE) {
        return None;
    }

    let has_flag = |flags: &[&str]| launcher.iter().any(|word| flags.contains(&word.as_str()));
    // `-u NAME`, `-uNAME` or `--unset=NAME`
    let unsets = |variable| {
        launcher
            .iter()
            .any(|word| word.ends_with(variable) && !word.contains('$'))
    };
    let mut programs = launcher.iter().map(|word| program_name(word));
    programs.find(|program| match *program {
        "sudo" => !has_flag(&["-E", "--preserve-env"]),
        "su" | "runuser" => has_flag(&["-", "-l", "--login"]),
        "env" => {
            has_flag(&["-", "-i", "--ignore-environment"])
                || unsets(INVENTORY_VARIABLE)
                || unsets(PLUGINS_VARIABLE)
        }
        "doas" | "pkexec" | "run0" => true,
        _ => false,
    })
}

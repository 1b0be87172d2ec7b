//! Replaces kinder's commands by joinder's steps.
//!
//! Either all commands that change the cluster become steps, or none: steps only work on a cluster that steps have made.

use std::collections::BTreeSet;

use thiserror::Error;

use super::kinder_call::{DroppedFlag, KinderCall, Subcommand};
use super::quote::{bracketed_list, number_or_text, quote_flow_item, quote_if_needed};
use super::source_file::Command;

/// Actions of `kinder do` that change the cluster, and that are not converted to a step.
const UNCONVERTIBLE_CLUSTER_CHANGES: [&str; 4] = [
    "kubeadm-upgrade",
    "setup-external-ca",
    "copy-certs",
    "loadbalancer",
];

/// The steps of a workflow, as YAML.
#[derive(Debug, Default)]
pub(super) struct Steps {
    /// The lines below `cluster:`.
    pub(super) cluster_yaml_lines: Vec<String>,
    /// For each task its step, such as `init: {}`; `None` if it stays a command.
    tasks: Vec<Option<String>>,
    /// What the steps do in another way than the commands.
    pub(super) notes: Vec<String>,
}

impl Steps {
    /// Replaces no command by a step.
    pub(super) fn only_notes(notes: Vec<String>) -> Self {
        Self {
            notes,
            ..Self::default()
        }
    }

    pub(super) fn step_for_task(&self, index: usize) -> Option<&str> {
        self.tasks.get(index)?.as_deref()
    }
}

/// Why kinder's commands stay commands.
#[derive(Debug, Error)]
pub(super) enum Obstacle {
    #[error("no task makes a cluster")]
    NoCluster,
    #[error("several tasks make a cluster")]
    SeveralClusters,
    #[error("no task runs kubeadm-init")]
    NoInit,
    #[error("kubeadm-init comes before the cluster is made")]
    InitBeforeCreate,
    #[error("a task runs {0}")]
    Action(String),
    #[error("{command} is about another cluster, {cluster}")]
    OtherCluster { command: String, cluster: String },
    #[error("{command} has --{flag}")]
    Flag { command: String, flag: String },
    #[error("--only-node names the node {0}")]
    Node(String),
    #[error("{0} takes its paths from a directory of its own")]
    HasDir(String),
    #[error("{0} has the wrong number of arguments")]
    Arguments(&'static str),
}

/// Converts the commands that call kinder, kubeadm's test tool, into joinder's built-in steps. There is one command for
/// each task. Other commands stay as they are.
///
/// A built-in step cannot work on a cluster that kinder has made. So the whole conversion fails if a single call that
/// changes the cluster cannot be converted.
pub(super) fn convert_commands(commands: &[Command]) -> Result<Steps, Obstacle> {
    let kinder_calls: Vec<KinderCall> = commands.iter().filter_map(KinderCall::parse).collect();
    let create = find_only_create(&kinder_calls)?;

    let mut step_of_each_task = Vec::new();
    for command in commands {
        step_of_each_task.push(convert_command(command, create.cluster_name())?);
    }
    check_init_follows_create(&kinder_calls)?;

    let mut cluster_yaml_lines = translate_create_flags(create);
    let has_join = find_position(&kinder_calls, Subcommand::KubeadmJoin).is_some();
    if has_join {
        // Nodes join with a token by default in kinder, but with a discovery file in joinder.
        cluster_yaml_lines.push("discovery: token".into());
    }

    Ok(Steps {
        cluster_yaml_lines,
        tasks: step_of_each_task,
        notes: describe_differences(&kinder_calls),
    })
}

/// Returns the built-in step that replaces a command, as a line of YAML, or `None` if the command stays as it is.
/// `cluster` is the name of the workflow's cluster.
fn convert_command(command: &Command, cluster: &str) -> Result<Option<String>, Obstacle> {
    match KinderCall::parse(command) {
        Some(call) => convert_call(&call, cluster),
        None => Ok(None),
    }
}

/// Checks that the calls include `kinder do kubeadm-init`, and that it comes after `kinder create cluster`.
fn check_init_follows_create(calls: &[KinderCall]) -> Result<(), Obstacle> {
    let init_position = find_position(calls, Subcommand::KubeadmInit).ok_or(Obstacle::NoInit)?;
    match find_position(calls, Subcommand::CreateCluster) {
        Some(create_position) if init_position < create_position => Err(Obstacle::InitBeforeCreate),
        _ => Ok(()),
    }
}

fn find_position(calls: &[KinderCall], subcommand: Subcommand<'_>) -> Option<usize> {
    calls
        .iter()
        .position(|call| call.subcommand() == subcommand)
}

/// The call `kinder create cluster`, of which there must be exactly one.
fn find_only_create(calls: &[KinderCall]) -> Result<&KinderCall, Obstacle> {
    let creates: Vec<&KinderCall> = calls
        .iter()
        .filter(|call| call.subcommand() == Subcommand::CreateCluster)
        .collect();

    match creates[..] {
        [] => Err(Obstacle::NoCluster),
        [create] => Ok(create),
        _ => Err(Obstacle::SeveralClusters),
    }
}

/// Translates the flags of `kinder create cluster` into the lines of YAML below the key `cluster` of a workflow.
fn translate_create_flags(create: &KinderCall) -> Vec<String> {
    let mut keys = vec![format!("name: {}", quote_if_needed(create.cluster_name()))];
    if let Some(image) = create.flag("image") {
        keys.push(format!("image: {}", quote_if_needed(image)));
    }
    if let Some(count) = create.flag("control-plane-nodes") {
        keys.push(format!("controlPlanes: {}", number_or_text(count)));
    }
    if let Some(count) = create.flag("worker-nodes") {
        keys.push(format!("workers: {}", number_or_text(count)));
    }
    if create.flag("external-load-balancer") == Some("true") {
        keys.push("loadBalancer: true".into());
    }
    keys
}

/// Notes for the user on what joinder's steps do differently from these calls of kinder, which they replace.
fn describe_differences(calls: &[KinderCall]) -> Vec<String> {
    let mut notes = Vec::new();

    if calls.iter().any(copies_certificates) {
        notes.push(
            "kubeadm uploads the certificates, as with --copy-certs=auto; kinder copied them"
                .to_owned(),
        );
    }

    let dropped_flags: BTreeSet<&DroppedFlag> =
        calls.iter().flat_map(|call| &call.dropped_flags).collect();
    for flag in dropped_flags {
        notes.push(flag.note().to_owned());
    }
    notes
}

/// Returns whether a call is an init or a join for which kinder does not let kubeadm upload the certificates.
fn copies_certificates(call: &KinderCall) -> bool {
    let is_init_or_join = matches!(
        call.subcommand(),
        Subcommand::KubeadmInit | Subcommand::KubeadmJoin
    );
    is_init_or_join && call.flag("copy-certs") != Some("auto")
}

/// Translates a call of kinder into a built-in step, as a line of YAML. Returns `None` if the call does not change the
/// cluster, and so can stay a command. `cluster` is the name of the workflow's cluster.
fn convert_call(call: &KinderCall, cluster: &str) -> Result<Option<String>, Obstacle> {
    let step = match call.subcommand() {
        Subcommand::CreateCluster => "create: {}".to_owned(),
        Subcommand::KubeadmInit => "init: {}".to_owned(),
        Subcommand::KubeadmJoin => join_step(call)?,
        Subcommand::KubeadmReset => reset_step(call)?,
        Subcommand::Exec => exec_step(call)?,
        Subcommand::Copy => copy_step(call)?,
        Subcommand::ExportLogs => export_step(call)?,
        Subcommand::DeleteCluster => "delete: {}".to_owned(),
        Subcommand::OtherDoAction(action) if UNCONVERTIBLE_CLUSTER_CHANGES.contains(&action) => {
            return Err(Obstacle::Action(action.to_owned()));
        }
        Subcommand::OtherDoAction(_) | Subcommand::Other => return Ok(None),
    };

    check_flags(call, cluster)?;
    Ok(Some(step))
}

/// The flags, other than `--name`, that the call's step can express.
fn supported_flags(call: &KinderCall) -> &'static [&'static str] {
    match call.subcommand() {
        Subcommand::CreateCluster => &[
            "image",
            "control-plane-nodes",
            "worker-nodes",
            "external-load-balancer",
        ],
        Subcommand::KubeadmInit => &["copy-certs"],
        Subcommand::KubeadmJoin => &["copy-certs", "only-node", "discovery-mode"],
        Subcommand::KubeadmReset => &["only-node"],
        _ => &[],
    }
}

/// Fails if a call is about another cluster than `cluster`, or has a flag that joinder's step for it cannot express.
fn check_flags(call: &KinderCall, cluster: &str) -> Result<(), Obstacle> {
    let (first_word, second_word) = call.first_two_words();
    let command = format!("{first_word} {second_word}");
    if call.cluster_name() != cluster {
        return Err(Obstacle::OtherCluster {
            command,
            cluster: call.cluster_name().to_owned(),
        });
    }

    match find_inexpressible_flag(call) {
        Some(flag) => Err(Obstacle::Flag { command, flag }),
        None => Ok(()),
    }
}

/// Finds a flag of a kinder call that the corresponding built-in step cannot express. Returns `NAME` if the flag is
/// not supported at all, or `NAME=VALUE` if only this value is unsupported.
fn find_inexpressible_flag(call: &KinderCall) -> Option<String> {
    if let Some(flag) = call.unsupported_flag(supported_flags(call)) {
        return Some(flag.to_owned());
    }
    if let Some(mode) = call.flag("discovery-mode")
        && mode != "token"
    {
        return Some(format!("discovery-mode={mode}"));
    }
    if call.flag("copy-certs") == Some("none") {
        return Some("copy-certs=none".to_owned());
    }
    None
}

fn join_step(call: &KinderCall) -> Result<String, Obstacle> {
    // kinder joins one node after the other, and succeeds even if no node is left to join.
    Ok(match only_node_selector(call)? {
        Some(node) => format!("join: {{nodes: {node}, order: serial}}"),
        None => "join: {order: serial, allowEmpty: true}".to_owned(),
    })
}

fn reset_step(call: &KinderCall) -> Result<String, Obstacle> {
    let nodes = only_node_selector(call)?.unwrap_or_else(|| "all".to_owned());
    Ok(format!("reset: {{nodes: {nodes}}}"))
}

/// Translates `kinder exec NODE COMMAND… [-- ARGUMENT…]` into the step `exec`, as a line of YAML.
fn exec_step(call: &KinderCall) -> Result<String, Obstacle> {
    let [_exec, node, command @ ..] = call.positionals.as_slice() else {
        return Err(Obstacle::Arguments("exec"));
    };
    // The name of a container becomes joinder's short name, such as `cp2`. Anything else, such as kinder's `@all`, stays.
    let nodes = node_selector(node).unwrap_or_else(|| node.clone());
    let argv = [command, &call.trailing_args].concat();

    Ok(format!(
        "exec: {{nodes: {}, command: {}}}",
        quote_flow_item(&nodes),
        bracketed_list(&argv)
    ))
}

/// Translates `kinder cp FROM TO` into the step `copy`, as a line of YAML.
fn copy_step(call: &KinderCall) -> Result<String, Obstacle> {
    refuse_working_dir(call)?;
    let [_cp, from, to] = call.positionals.as_slice() else {
        return Err(Obstacle::Arguments("cp"));
    };
    Ok(format!(
        "copy: {{from: {}, to: {}}}",
        quote_flow_item(from),
        quote_flow_item(to)
    ))
}

/// Translates `kinder export logs [FOLDER]` into the step `export`, as a line of YAML. The artifacts folder is the
/// step's default, and is left out.
fn export_step(call: &KinderCall) -> Result<String, Obstacle> {
    refuse_working_dir(call)?;
    Ok(match call.positionals.as_slice() {
        [_export, _logs, dir] if !is_artifacts_folder(dir) => {
            format!("export: {{to: {}}}", quote_flow_item(dir))
        }
        _ => "export: {}".to_owned(),
    })
}

/// Fails if the call's task has a working folder (`dir`). Built-in steps have no working folder, so relative paths
/// would refer to other files.
fn refuse_working_dir(call: &KinderCall) -> Result<(), Obstacle> {
    if call.has_working_dir {
        let (command, _) = call.first_two_words();
        Err(Obstacle::HasDir(command.to_owned()))
    } else {
        Ok(())
    }
}

/// joinder's selector, such as `cp2`, for the node that the call names with `--only-node`. `None` without that flag.
fn only_node_selector(call: &KinderCall) -> Result<Option<String>, Obstacle> {
    let Some(node) = call.flag("only-node") else {
        return Ok(None);
    };
    match node_selector(node) {
        Some(selector) => Ok(Some(selector)),
        None => Err(Obstacle::Node(node.to_owned())),
    }
}

/// Translates the name of a node's container into joinder's selector: `[CLUSTER-]control-plane-2` into `cp2`, and
/// `[CLUSTER-]worker-1` into `worker1`. `None` for any other name.
fn node_selector(container: &str) -> Option<String> {
    let (name, number) = container.rsplit_once('-')?;
    let number: u8 = number.parse().ok()?;

    for (role, prefix) in [("control-plane", "cp"), ("worker", "worker")] {
        if name == role || name.ends_with(&format!("-{role}")) {
            return Some(format!("{prefix}{number}"));
        }
    }
    None
}

/// Whether a text is just the Go template `{{ .env.ARTIFACTS }}`, with or without the dashes that trim space.
fn is_artifacts_folder(text: &str) -> bool {
    let Some(after_braces) = text.trim().strip_prefix("{{") else {
        return false;
    };
    let Some(expression) = after_braces.strip_suffix("}}") else {
        return false;
    };
    expression.trim_matches('-').trim() == ".env.ARTIFACTS"
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kinder(line: &str) -> Command {
        Command {
            program: "kinder".into(),
            args: line.split(' ').map(str::to_owned).collect(),
            has_working_dir: false,
        }
    }

    fn convert_lines(lines: &[&str]) -> Result<Steps, Obstacle> {
        convert_commands(&lines.iter().map(|line| kinder(line)).collect::<Vec<_>>())
    }

    #[test]
    fn commands_become_steps() {
        let table = [
            (
                "create cluster --name=x --image=i --control-plane-nodes=3 --loglevel=debug",
                Some("create: {}"),
            ),
            (
                "do kubeadm-init --name x --copy-certs=auto --kubeadm-verbosity=6",
                Some("init: {}"),
            ),
            (
                "do kubeadm-join --name=x --only-node=x-worker-2",
                Some("join: {nodes: worker2, order: serial}"),
            ),
            (
                "do kubeadm-join --name=x",
                Some("join: {order: serial, allowEmpty: true}"),
            ),
            (
                "exec --name=x @cp* /script --loglevel=debug",
                Some("exec: {nodes: '@cp*', command: [/script]}"),
            ),
            (
                "exec --name=x cp1 -- ls -l",
                Some("exec: {nodes: cp1, command: [ls, '-l']}"),
            ),
            (
                "exec --name=x worker-1 id",
                Some("exec: {nodes: worker1, command: [id]}"),
            ),
            (
                "cp --name=x ./a @cp*:/kinder/a",
                Some("copy: {from: ./a, to: '@cp*:/kinder/a'}"),
            ),
            (
                "export logs --name=x {{.env.ARTIFACTS}}",
                Some("export: {}"),
            ),
            ("export logs --name=x ./logs", Some("export: {to: ./logs}")),
            ("do cluster-info --name=x", None),
            ("test e2e --name=x --parallel", None),
            ("do kubeadm-reset --name=x", Some("reset: {nodes: all}")),
            ("delete cluster --name=x", Some("delete: {}")),
        ];

        let steps = convert_lines(&table.map(|(line, _)| line)).expect("all have steps");

        for (index, (line, expected)) in table.into_iter().enumerate() {
            assert_eq!(steps.step_for_task(index), expected, "{line}");
        }
    }

    #[test]
    fn what_steps_do_in_another_way_is_noted() {
        let steps = convert_lines(&[
            "create cluster",
            "do kubeadm-init -v 6 --wait=10m",
            "do kubeadm-join",
        ])
        .expect("all have steps");
        for flag in ["--copy-certs=auto", "--kubeadm-verbosity", "--wait"] {
            assert!(
                steps.notes.iter().any(|note| note.contains(flag)),
                "{flag}: {steps:?}"
            );
        }
        assert_eq!(steps.cluster_yaml_lines, ["name: kind", "discovery: token"]);

        let steps = convert_lines(&[
            "create cluster",
            "do kubeadm-init --copy-certs=auto --loglevel=debug",
        ])
        .expect("all have steps");
        assert!(steps.notes.is_empty(), "{steps:?}");
        assert_eq!(steps.cluster_yaml_lines, ["name: kind"]);
    }

    #[test]
    fn one_command_without_a_step_keeps_all() {
        let create = "create cluster";
        let init = "do kubeadm-init";
        let table: [(&[&str], &str); 10] = [
            (
                &[create, init, "do kubeadm-join --discovery-mode=file"],
                "has --discovery-mode=file",
            ),
            (
                &[create, init, "do kubeadm-join --copy-certs=none"],
                "has --copy-certs=none",
            ),
            (&[create, init, "do kubeadm-join --wait=0s"], "has --wait"),
            (
                &[create, init, "do kubeadm-upgrade --upgrade-version=v1"],
                "runs kubeadm-upgrade",
            ),
            (
                &[create, init, "delete cluster --name=y"],
                "another cluster",
            ),
            (&[create, init, "create cluster --name=y"], "several tasks"),
            (
                &["create cluster --external-etcd", init],
                "has --external-etcd",
            ),
            (&[init], "no task makes a cluster"),
            (&[create], "no task runs kubeadm-init"),
            (&[init, create], "comes before"),
        ];
        for (lines, expected) in table {
            let obstacle = convert_lines(lines).expect_err(expected).to_string();
            assert!(obstacle.contains(expected), "{lines:?}: {obstacle}");
        }
    }
}

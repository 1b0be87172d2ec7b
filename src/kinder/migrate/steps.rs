//! Replaces kinder's commands by joinder's steps.
//!
//! Either all commands that change the cluster become steps, or none: steps only work on a cluster that steps have made.

use std::collections::BTreeSet;

use thiserror::Error;

use super::call::{Call, DroppedFlag};
use super::files::Command;
use super::quote::{flow_list, number_or_text, quoted, quoted_in_flow};

const CREATE: (&str, &str) = ("create", "cluster");
const INIT: (&str, &str) = ("do", "kubeadm-init");
const JOIN: (&str, &str) = ("do", "kubeadm-join");
const RESET: (&str, &str) = ("do", "kubeadm-reset");
const EXPORT: (&str, &str) = ("export", "logs");
const DELETE: (&str, &str) = ("delete", "cluster");

/// The steps of a workflow, as YAML.
#[derive(Debug, Default)]
pub(super) struct Steps {
    /// The lines below `cluster:`.
    pub(super) cluster: Vec<String>,
    /// For each task its step, such as `init: {}`; `None` if it stays a command.
    tasks: Vec<Option<String>>,
    /// What the steps do in another way than the commands.
    pub(super) notes: Vec<String>,
}

impl Steps {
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
    #[error("{0} takes its paths from a folder of its own")]
    HasDir(String),
    #[error("{0} has the wrong number of arguments")]
    Arguments(&'static str),
}

/// The steps for the commands of all tasks, or why they must stay commands.
pub(super) fn convert_commands(commands: &[Command]) -> Result<Steps, Obstacle> {
    let parsed: Vec<Option<Call>> = commands.iter().map(Call::parse).collect();
    let calls: Vec<&Call> = parsed.iter().flatten().collect();
    let create = find_create(&calls)?;

    let mut tasks = Vec::new();
    for call in &parsed {
        match call {
            Some(call) => tasks.push(convert_call(call, create.cluster_name())?),
            None => tasks.push(None),
        }
    }

    let init_position = find_position(&calls, INIT).ok_or(Obstacle::NoInit)?;
    if find_position(&calls, CREATE).is_some_and(|create_position| init_position < create_position)
    {
        return Err(Obstacle::InitBeforeCreate);
    }

    let mut cluster = cluster_keys(create);
    if find_position(&calls, JOIN).is_some() {
        // kinder's default; joinder's is by file
        cluster.push("discovery: token".into());
    }
    Ok(Steps {
        cluster,
        tasks,
        notes: describe_differences(&calls),
    })
}

fn find_position(calls: &[&Call], subcommand: (&str, &str)) -> Option<usize> {
    calls
        .iter()
        .position(|call| call.subcommand() == subcommand)
}

fn find_create<'a>(calls: &[&'a Call]) -> Result<&'a Call, Obstacle> {
    let mut creates = calls.iter().filter(|call| call.subcommand() == CREATE);
    let create = creates.next().ok_or(Obstacle::NoCluster)?;
    if creates.next().is_some() {
        Err(Obstacle::SeveralClusters)
    } else {
        Ok(create)
    }
}

fn cluster_keys(create: &Call) -> Vec<String> {
    let mut keys = vec![format!("name: {}", quoted(create.cluster_name()))];
    if let Some(image) = create.flag("image") {
        keys.push(format!("image: {}", quoted(image)));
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

fn describe_differences(calls: &[&Call]) -> Vec<String> {
    let mut notes = Vec::new();

    let mut kubeadm_calls = calls
        .iter()
        .filter(|call| matches!(call.subcommand(), INIT | JOIN));
    if kubeadm_calls.any(|call| call.flag("copy-certs") != Some("auto")) {
        notes.push(
            "kubeadm uploads the certificates, as with --copy-certs=auto; kinder copied them"
                .to_owned(),
        );
    }

    let dropped_flags: BTreeSet<&DroppedFlag> =
        calls.iter().flat_map(|call| &call.dropped_flags).collect();
    notes.extend(dropped_flags.into_iter().map(|flag| flag.note().to_owned()));
    notes
}

/// The step for a call; `None` if it does not change the cluster, and can stay a command.
fn convert_call(call: &Call, cluster: &str) -> Result<Option<String>, Obstacle> {
    let step = match call.subcommand() {
        CREATE => "create: {}".to_owned(),
        INIT => "init: {}".to_owned(),
        JOIN => join_step(call)?,
        RESET => reset_step(call)?,
        ("exec", _) => exec_step(call)?,
        ("cp", _) => copy_step(call)?,
        EXPORT => export_step(call)?,
        DELETE => "delete: {}".to_owned(),
        (
            "do",
            action @ ("kubeadm-upgrade" | "setup-external-ca" | "copy-certs" | "loadbalancer"),
        ) => {
            return Err(Obstacle::Action(action.to_owned()));
        }
        _ => return Ok(None),
    };

    check_flags(call, cluster)?;
    Ok(Some(step))
}

/// The flags, other than `--name`, that the call's step can express.
fn supported_flags(call: &Call) -> &'static [&'static str] {
    match call.subcommand() {
        CREATE => &[
            "image",
            "control-plane-nodes",
            "worker-nodes",
            "external-load-balancer",
        ],
        INIT => &["copy-certs"],
        JOIN => &["copy-certs", "only-node", "discovery-mode"],
        RESET => &["only-node"],
        _ => &[],
    }
}

fn check_flags(call: &Call, cluster: &str) -> Result<(), Obstacle> {
    let (first, second) = call.subcommand();
    let command = format!("{first} {second}");
    if call.cluster_name() != cluster {
        return Err(Obstacle::OtherCluster {
            command,
            cluster: call.cluster_name().to_owned(),
        });
    }

    let flag = if let Some(flag) = call.unsupported_flag(supported_flags(call)) {
        flag.to_owned()
    } else if let Some(mode) = call.flag("discovery-mode").filter(|mode| *mode != "token") {
        format!("discovery-mode={mode}")
    } else if call.flag("copy-certs") == Some("none") {
        "copy-certs=none".to_owned()
    } else {
        return Ok(());
    };
    Err(Obstacle::Flag { command, flag })
}

fn join_step(call: &Call) -> Result<String, Obstacle> {
    // kinder joins one node after the other, and does not mind if none is left
    Ok(match only_node_selector(call)? {
        Some(node) => format!("join: {{nodes: {node}, order: serial}}"),
        None => "join: {order: serial, allowEmpty: true}".to_owned(),
    })
}

fn reset_step(call: &Call) -> Result<String, Obstacle> {
    let nodes = only_node_selector(call)?.unwrap_or_else(|| "all".to_owned());
    Ok(format!("reset: {{nodes: {nodes}}}"))
}

fn exec_step(call: &Call) -> Result<String, Obstacle> {
    let [_, node, command @ ..] = call.positionals.as_slice() else {
        return Err(Obstacle::Arguments("exec"));
    };
    let nodes = node_selector(node).unwrap_or_else(|| node.clone());
    Ok(format!(
        "exec: {{nodes: {}, command: {}}}",
        quoted_in_flow(&nodes),
        flow_list(&[command, &call.rest].concat())
    ))
}

fn copy_step(call: &Call) -> Result<String, Obstacle> {
    refuse_dir(call)?;
    let [_, from, to] = call.positionals.as_slice() else {
        return Err(Obstacle::Arguments("cp"));
    };
    Ok(format!(
        "copy: {{from: {}, to: {}}}",
        quoted_in_flow(from),
        quoted_in_flow(to)
    ))
}

fn export_step(call: &Call) -> Result<String, Obstacle> {
    refuse_dir(call)?;
    Ok(match call.positionals.as_slice() {
        [_, _, dir] if !is_artifacts_folder(dir) => {
            format!("export: {{to: {}}}", quoted_in_flow(dir))
        }
        _ => "export: {}".to_owned(),
    })
}

/// Steps have no `dir`, so relative paths would mean other files.
fn refuse_dir(call: &Call) -> Result<(), Obstacle> {
    if call.has_dir {
        Err(Obstacle::HasDir(call.subcommand().0.to_owned()))
    } else {
        Ok(())
    }
}

fn only_node_selector(call: &Call) -> Result<Option<String>, Obstacle> {
    let Some(node) = call.flag("only-node") else {
        return Ok(None);
    };
    node_selector(node)
        .map(Some)
        .ok_or_else(|| Obstacle::Node(node.to_owned()))
}

/// `cp2` for a container whose name is `control-plane-2`, or ends with `-control-plane-2`.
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

fn is_artifacts_folder(text: &str) -> bool {
    let action = text
        .trim()
        .strip_prefix("{{")
        .and_then(|rest| rest.strip_suffix("}}"));
    action.is_some_and(|action| action.trim_matches('-').trim() == ".env.ARTIFACTS")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kinder(line: &str) -> Command {
        Command {
            program: "kinder".into(),
            args: line.split(' ').map(str::to_owned).collect(),
            has_dir: false,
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
        assert_eq!(steps.cluster, ["name: kind", "discovery: token"]);

        let steps = convert_lines(&[
            "create cluster",
            "do kubeadm-init --copy-certs=auto --loglevel=debug",
        ])
        .expect("all have steps");
        assert!(steps.notes.is_empty(), "{steps:?}");
        assert_eq!(steps.cluster, ["name: kind"]);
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

//! `joinder exec`: runs a command in one or more nodes and returns its exit code.

use std::collections::BTreeMap;
use std::io;

use anyhow::bail;

use super::exec_args::ExecArgs;
use super::exec_interactive;
use super::exec_interactive::UNKNOWN_EXIT_CODE;
use super::select_nodes::{SelectedNodes, select_container_without_agent, select_nodes};
use joinder_cluster::AbsentNode;
use joinder_cluster::agent_client::{AgentError, ProcessEvent};
use joinder_cluster::node::Node;
use joinder_containers::engine::ContainerEngine;
use joinder_frontend::connect::attach_cluster;
use joinder_frontend::signals::connect_engine_unless_stopped;
use joinder_frontend::{
    CommandResult, EnvironmentError, Exit, InvokedAs, OutputError, Signals, UsageError, stderr,
    stdout,
};
use joinder_system::stop::Stop;

/// As in a shell: for a program that was ended by a signal, this plus the signal's number.
const SIGNAL_EXIT_CODE_BASE: i32 = 128;
/// As in a shell: for a program that was ended by SIGKILL.
const KILLED_EXIT_CODE: u8 = 137;
/// As in a shell: for a missing program.
const NOT_FOUND_EXIT_CODE: u8 = 127;

/// Runs `joinder exec`. Its exit code is that of the command in the nodes.
pub(crate) async fn exec(args: &ExecArgs, invoked_as: InvokedAs) -> CommandResult {
    let signals = Signals::listen();
    let result = select_and_run(args, invoked_as, &signals).await;

    // If the reader of the output has ended, as with `| head -1`, exit without a message.
    if result.as_ref().is_err_and(is_broken_output_pipe) {
        return Ok(Exit::Unexpected);
    }
    signals.finish_command(result)
}

fn is_broken_output_pipe(error: &anyhow::Error) -> bool {
    error
        .downcast_ref::<OutputError>()
        .is_some_and(|OutputError(cause)| cause.kind() == io::ErrorKind::BrokenPipe)
}

/// Finds what the selector names, and runs the command there. The load balancer and the external etcd have no agent of joinder,
/// so the engine runs the command in them.
async fn select_and_run(
    args: &ExecArgs,
    invoked_as: InvokedAs,
    signals: &Signals,
) -> anyhow::Result<Exit> {
    let engine = connect_engine_unless_stopped(signals).await?.runtime;
    let containers = joinder_cluster::find_cluster(engine.as_ref(), &args.cluster.name).await?;
    if let Some(container) = select_container_without_agent(&containers, &args.node)? {
        let code = run_through_engine(engine.as_ref(), &container, args, &signals.stop).await?;
        return Ok(Exit::Remote(code));
    }

    let cluster = attach_cluster(&engine, &args.cluster.name).await?;
    let nodes = select_nodes(&cluster, &args.node).await?;
    if args.interactive {
        let node = only_node(&nodes, &args.node)?;
        let code = exec_interactive::run_interactively(&node.name, args, node.env(), &signals.stop)
            .await?;
        return Ok(Exit::Remote(code));
    }
    run_in_each_node(&nodes, &args.command, invoked_as, &signals.stop).await
}

/// Runs the command in a container as `docker exec` does, and returns its exit code. The engine cannot stop such a command, so it
/// continues after Ctrl-C.
async fn run_through_engine(
    engine: &dyn ContainerEngine,
    container: &str,
    args: &ExecArgs,
    stop: &Stop,
) -> anyhow::Result<u8> {
    if args.interactive {
        let extra_env = BTreeMap::new();
        return exec_interactive::run_interactively(container, args, extra_env, stop).await;
    }
    let exec = engine.exec(container, &args.command).await?;
    exec_interactive::forward_output(engine, &exec.id, exec.output, container, stop).await
}

/// Returns the single selected node, as `--interactive` requires. Fails if several nodes are selected, or if the only
/// one is not running.
fn only_node<'a>(nodes: &'a SelectedNodes, selector: &str) -> anyhow::Result<&'a Node> {
    if nodes.running.len() + nodes.absent.len() != 1 {
        bail!(UsageError(format!(
            "{selector:?} is several nodes; -i needs a single one, such as cp1"
        )));
    }
    if let Some(absent) = nodes.absent.first() {
        bail!(EnvironmentError(absent.to_string()));
    }
    Ok(&nodes.running[0])
}

/// Runs the command in one running node after the other, and prints an error for each selected node that does not run.
/// Returns the first exit code other than 0. Under the name `kinder`, the nodes after that failure are skipped.
async fn run_in_each_node(
    nodes: &SelectedNodes,
    command: &[String],
    invoked_as: InvokedAs,
    stop: &Stop,
) -> anyhow::Result<Exit> {
    for node in &nodes.absent {
        stderr::print(&format!("error: {node}"));
    }

    let has_several_nodes = nodes.running.len() > 1;
    let mut overall_code = 0;
    for node in &nodes.running {
        if has_several_nodes {
            stderr::print(&format!("# {}", node.name));
        }

        let code = run_in_node(node, command, stop).await?;
        if overall_code == 0 {
            overall_code = code;
        }
        if stop.soft.is_cancelled() || !invoked_as.continues_after(overall_code) {
            break;
        }
    }
    Ok(overall_exit(overall_code, &nodes.absent))
}

/// Returns the exit code of `joinder exec`, which is normally the command's `code`. If the command has succeeded, but
/// some selected nodes were `absent` and could not run it, that is an error of the environment.
fn overall_exit(code: u8, absent: &[AbsentNode]) -> Exit {
    if code == 0 && !absent.is_empty() {
        Exit::BadEnvironment
    } else {
        Exit::Remote(code)
    }
}

/// Runs the command in one node, passes on its output, and returns its exit code as a shell would report it.
async fn run_in_node(node: &Node, command: &[String], stop: &Stop) -> anyhow::Result<u8> {
    let mut process = node.spawn(command.to_vec(), BTreeMap::new());
    while let Some(output) = process.next_or_stop(stop).await {
        match output {
            Ok(ProcessEvent::Line {
                pipe,
                text,
                continues,
                ..
            }) => {
                let line_end = if continues { "" } else { "\n" };
                stdout::forward(pipe, format!("{text}{line_end}").as_bytes())
                    .map_err(OutputError)?;
            }
            Ok(ProcessEvent::Exited { code, signal }) => return Ok(shell_exit_code(code, signal)),
            // The node's agent could not start the program.
            Err(error @ AgentError::Refused { .. }) => {
                stderr::print(&format!("error: {error}"));
                return Ok(NOT_FOUND_EXIT_CODE);
            }
            Err(error) => return Err(error.into()),
        }
    }
    // The command was stopped, and has not reported an exit code.
    Ok(KILLED_EXIT_CODE)
}

/// The exit code that a shell reports for a program that has exited with `code`, or was ended by `signal`.
fn shell_exit_code(code: Option<i32>, signal: Option<i32>) -> u8 {
    let code = match (code, signal) {
        (Some(code), _) => code,
        (None, Some(signal)) => SIGNAL_EXIT_CODE_BASE + signal,
        (None, None) => return UNKNOWN_EXIT_CODE,
    };
    u8::try_from(code).unwrap_or(UNKNOWN_EXIT_CODE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_cluster::node::Role;

    #[test]
    fn a_node_that_does_not_run_is_no_pass() {
        let absent = [AbsentNode {
            name: "c-worker-1".into(),
            role: Role::Worker,
            index: 2,
            state: "exited".into(),
        }];
        assert_eq!(
            absent[0].to_string(),
            "c-worker-1 does not run: it is exited"
        );

        assert_eq!(overall_exit(0, &absent).code(), 4);
        assert_eq!(overall_exit(7, &absent).code(), 7);
        assert_eq!(overall_exit(0, &[]).code(), 0);
        assert_eq!(overall_exit(7, &[]).code(), 7);
    }
}

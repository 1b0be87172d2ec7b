//! The state and the recent log of the node's kubelet, etcd and API server.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use jiff::Timestamp;
use tokio::process::Command;

use crate::etcd_log::{POD_LOGS_DIR, list_container_logs};
use joinder_model::event::failure::{ComponentFacts, ProcessState, Program};
use joinder_model::event::upstream::klog::append_continuation;
use joinder_model::event::{Collected, NotCollected};
use joinder_system::repeated_lines::{FoldedLine, FoldedLog};
use joinder_system::wait::timeout;

const COMMAND_TIMEOUT: Duration = Duration::from_secs(3);

/// How many distinct lines are kept from the end of a log.
const MAX_LINES: usize = 120;
const MAX_LINE_BYTES: usize = 1_000;

/// The messages of the level "info" that are kept. They show that a component has recovered from its earlier errors, or
/// why it has ended.
const IMPORTANT_INFO_MESSAGES: [&str; 7] = [
    "Started kubelet",
    "Serving securely",
    "published local member",
    "elected leader",
    "peer became active",
    "starting a new election",
    "received signal",
];

/// Collects the state of the kubelet, etcd and the API server, and what each has logged since the given time.
pub(super) async fn inspect_components(since: Timestamp) -> BTreeMap<Program, ComponentFacts> {
    let (kubelet, etcd, api_server) = tokio::join!(
        inspect_kubelet(since),
        inspect_static_pod(Program::Etcd, since),
        inspect_static_pod(Program::ApiServer, since),
    );

    BTreeMap::from([
        (Program::Kubelet, kubelet),
        (Program::Etcd, etcd),
        (Program::ApiServer, api_server),
    ])
}

/// Collects the kubelet's state, and what it has written to the systemd journal since the given time.
async fn inspect_kubelet(since: Timestamp) -> ComponentFacts {
    let since_flag = format!("--since=@{}", since.as_second());
    let journal: Collected<String> = run_for_output(
        "journalctl",
        &["--unit=kubelet", "--output=cat", "--quiet", &since_flag],
    )
    .await;

    ComponentFacts {
        state: kubelet_state().await,
        log: journal.map(|text| condense_log(text.lines())),
    }
}

/// Returns whether the kubelet is running, is suspended, has not been started or has exited. If it has no process,
/// systemd is asked which of the last two is the case.
async fn kubelet_state() -> Collected<ProcessState> {
    if let Some(state) = find_process_state("kubelet") {
        return Ok(state);
    }

    let unit = run_for_output(
        "systemctl",
        &["show", "kubelet", "--property=ActiveState,ExecMainStatus"],
    )
    .await?;
    // A kubelet that has crashed leaves its unit `activating` or `failed`, not `inactive`.
    if unit.contains("ActiveState=inactive") {
        return Ok(ProcessState::NotStarted);
    }

    // `ExecMainStatus` is the exit code. If it is missing, parsing the empty text gives the error.
    let code = unit
        .lines()
        .find_map(|line| line.strip_prefix("ExecMainStatus="));
    parse_exit_code(code.unwrap_or_default())
}

/// Collects the state of a static pod's container, and what the pod has logged since the given time.
async fn inspect_static_pod(program: Program, since: Timestamp) -> ComponentFacts {
    let lines = read_pod_logs(program, since).map_err(NotCollected::from_error);

    ComponentFacts {
        state: container_state(program).await,
        log: lines.map(|lines| condense_log(lines.iter().map(String::as_str))),
    }
}

/// Returns whether the program of a static pod is running, is suspended, has not been started or has exited. If it has
/// no process, `crictl` is asked about its latest container.
async fn container_state(program: Program) -> Collected<ProcessState> {
    if let Some(state) = find_process_state(program.as_str()) {
        return Ok(state);
    }

    let name_flag = format!("--name=^{}$", program.as_str());
    let ps_output = run_for_output(
        "crictl",
        &["ps", "--all", "--latest", "--quiet", &name_flag],
    )
    .await?;
    let container_id = ps_output.trim();
    if container_id.is_empty() {
        return Ok(ProcessState::NotStarted);
    }

    read_exit_state(container_id).await
}

/// Asks `crictl` for the exit code of a container that has no process. If the container has not exited, it counts as
/// not started.
async fn read_exit_state(container_id: &str) -> Collected<ProcessState> {
    let template_flag = "--template={{.status.state}} {{.status.exitCode}}";
    let status = run_for_output(
        "crictl",
        &[
            "inspect",
            "--output=go-template",
            template_flag,
            container_id,
        ],
    )
    .await?;

    match status.trim().strip_prefix("CONTAINER_EXITED ") {
        Some(code) => parse_exit_code(code),
        None => Ok(ProcessState::NotStarted),
    }
}

fn parse_exit_code(text: &str) -> Collected<ProcessState> {
    text.parse()
        .map(ProcessState::Exited)
        .map_err(NotCollected::from_error)
}

/// Returns whether the process with this name is running or suspended. Returns `None` if there is no such process.
pub(super) fn find_process_state(name: &str) -> Option<ProcessState> {
    const ZOMBIE: char = 'Z';
    const STOPPED_BY_SIGNAL: char = 'T';

    let processes = procfs::process::all_processes().ok()?.flatten();
    let stat = processes
        .filter_map(|process| process.stat().ok())
        .find(|stat| stat.comm == name && stat.state != ZOMBIE)?;

    Some(match stat.state {
        STOPPED_BY_SIGNAL => ProcessState::Suspended,
        _ => ProcessState::Running,
    })
}

/// Reads the lines that the containers of a static pod have logged since the given time, sorted by time. The kubelet
/// keeps only the logs of the last two containers.
fn read_pod_logs(program: Program, since: Timestamp) -> io::Result<Vec<String>> {
    let mut lines = Vec::new();
    for path in list_container_logs(Path::new(POD_LOGS_DIR), program.as_str()) {
        lines.extend(read_container_log(&path, since)?);
    }

    lines.sort_by_key(|line| line.time);
    Ok(lines.into_iter().map(|line| line.text).collect())
}

/// Reads the lines that a container has logged since the given time, up to the first line that cannot be read.
fn read_container_log(path: &Path, since: Timestamp) -> io::Result<Vec<ContainerLine>> {
    let reader = BufReader::new(fs::File::open(path)?);
    let lines = reader
        .lines()
        .map_while(Result::ok)
        .filter_map(|line| ContainerLine::parse(&line))
        .filter(|line| line.time >= since);
    Ok(lines.collect())
}

struct ContainerLine {
    time: Timestamp,
    text: String,
}

impl ContainerLine {
    /// Parses a line of a container's log, which containerd writes as `TIME stderr F TEXT`.
    fn parse(line: &str) -> Option<Self> {
        let (time, rest) = line.split_once(' ')?;
        let (_stream, rest) = rest.split_once(' ')?;
        let (_tag, text) = rest.split_once(' ')?;
        Some(Self {
            time: time.parse().ok()?,
            text: text.to_owned(),
        })
    }
}

/// Condenses a log: drops unimportant lines, shortens long ones, merges repetitions, and keeps the last [`MAX_LINES`].
fn condense_log<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<FoldedLine> {
    let mut log = FoldedLog::default();

    let mut lines = lines.peekable();
    while let Some(line) = lines.next() {
        let mut entry = line.to_owned();
        while lines
            .next_if(|next| append_continuation(&mut entry, next, MAX_LINE_BYTES))
            .is_some()
        {}

        if is_worth_keeping(&entry) {
            log.push(shorten(&entry), MAX_LINES);
        }
    }

    log.lines().cloned().collect()
}

/// Shortens a line to at most [`MAX_LINE_BYTES`]. The cut is made between words, because a secret that is cut in half
/// would no longer be recognised and masked.
fn shorten(line: &str) -> &str {
    if line.len() <= MAX_LINE_BYTES {
        return line;
    }

    let start = &line[..line.floor_char_boundary(MAX_LINE_BYTES)];
    let end_of_last_word = start.rfind([' ', ',']).unwrap_or(0);
    &start[..end_of_last_word]
}

/// Returns whether a log line may help to explain a failure. Indented lines (stack traces and help texts) do not, and
/// neither do lines of the level "info", except for the [`IMPORTANT_INFO_MESSAGES`].
fn is_worth_keeping(line: &str) -> bool {
    let is_etcd_info = line.starts_with("{\"level\":\"info\"");
    // Kubernetes' components begin a line with its level and the date, as in `I0131` or `I1231`.
    let is_kubernetes_info = line.starts_with("I0") || line.starts_with("I1");
    if is_etcd_info || is_kubernetes_info {
        return IMPORTANT_INFO_MESSAGES
            .iter()
            .any(|text| line.contains(text));
    }

    let is_indented = line.starts_with([' ', '\t']);
    !line.is_empty() && !is_indented
}

/// Runs a command and returns its standard output. Fails if the command fails or takes longer than [`COMMAND_TIMEOUT`].
pub(super) async fn run_for_output(program: &str, args: &[&str]) -> Collected<String> {
    let mut command = Command::new(program);
    command.args(args).stdin(Stdio::null()).kill_on_drop(true);

    let output = match timeout(COMMAND_TIMEOUT, command.output()).await {
        Ok(Ok(output)) => output,
        Ok(Err(error)) => return Err(NotCollected(format!("{program}: {error}"))),
        Err(_elapsed) => return Err(NotCollected(format!("{program} did not end in time"))),
    };

    if !output.status.success() {
        let errors = String::from_utf8_lossy(&output.stderr);
        return Err(NotCollected(format!("{program}: {}", errors.trim())));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_are_kept_and_most_information_is_not() {
        let log = [
            "I1227 10:00:00.1 server.go:1] \"Kubelet version\"",
            "E1227 10:00:00.2 run.go:72] \"command failed\"",
            "      --help   help for kubelet",
            "E1227 10:00:01.2 run.go:72] \"command failed\"",
            "I1227 10:00:02.1 server.go:9] \"Started kubelet\"",
        ];

        let kept: Vec<String> = condense_log(log.into_iter())
            .iter()
            .map(ToString::to_string)
            .collect();

        assert_eq!(kept, [&format!("{} (2 times)", log[3]), log[4]]);
    }
}

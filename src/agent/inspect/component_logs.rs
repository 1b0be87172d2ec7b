//! The state and the recent log of the node's kubelet, etcd and API server.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use jiff::Timestamp;
use tokio::process::Command;

use crate::agent::etcd_log::{POD_LOGS_DIR, file_name, list_dir};
use crate::event::failure::{ComponentFacts, ProcessState, Program};
use crate::event::{Collected, NotCollected};
use crate::sys::fold::{FoldedLine, FoldedLog};
use crate::sys::wait::timeout;

const COMMAND_TIMEOUT: Duration = Duration::from_secs(3);

/// Of the different lines in a log, so many of the last ones are kept.
const MAX_LINES: usize = 120;
const MAX_LINE_BYTES: usize = 1_000;

/// Of the lines that only inform, these say that a component has got over its earlier errors, or why it has ended.
const TELLING_INFORMATION: [&str; 7] = [
    "Started kubelet",
    "Serving securely",
    "published local member",
    "elected leader",
    "peer became active",
    "starting a new election",
    "received signal",
];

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

async fn inspect_kubelet(since: Timestamp) -> ComponentFacts {
    let since_flag = format!("--since=@{}", since.as_second());
    let journal = run(&[
        "journalctl",
        "--unit=kubelet",
        "--output=cat",
        "--quiet",
        &since_flag,
    ])
    .await;

    ComponentFacts {
        state: kubelet_state().await,
        log: journal.map(|text| fold(text.lines())),
    }
}

async fn kubelet_state() -> Collected<ProcessState> {
    if let Some(state) = find_process_state("kubelet") {
        return Ok(state);
    }

    let unit = run(&[
        "systemctl",
        "show",
        "kubelet",
        "--property=ActiveState,ExecMainStatus",
    ])
    .await?;
    if unit.contains("ActiveState=inactive") {
        return Ok(ProcessState::NotStarted);
    }

    let code = unit
        .lines()
        .find_map(|line| line.strip_prefix("ExecMainStatus="));
    parse_exit_code(code.unwrap_or_default())
}

async fn inspect_static_pod(program: Program, since: Timestamp) -> ComponentFacts {
    let lines = read_pod_logs(program, since).map_err(NotCollected::from_error);

    ComponentFacts {
        state: container_state(program).await,
        log: lines.map(|lines| fold(lines.iter().map(String::as_str))),
    }
}

async fn container_state(program: Program) -> Collected<ProcessState> {
    if let Some(state) = find_process_state(program.as_str()) {
        return Ok(state);
    }

    let name_flag = format!("--name=^{}$", program.as_str());
    let id = run(&["crictl", "ps", "--all", "--latest", "--quiet", &name_flag]).await?;
    if id.trim().is_empty() {
        return Ok(ProcessState::NotStarted);
    }

    let template_flag = "--template={{.status.state}} {{.status.exitCode}}";
    let status = run(&[
        "crictl",
        "inspect",
        "--output=go-template",
        template_flag,
        id.trim(),
    ])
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

/// `None` if no process has this name.
pub(super) fn find_process_state(name: &str) -> Option<ProcessState> {
    let processes = procfs::process::all_processes().ok()?.flatten();
    let stat = processes
        .filter_map(|process| process.stat().ok())
        .find(|stat| stat.comm == name && stat.state != 'Z')?;

    Some(match stat.state {
        'T' => ProcessState::Suspended,
        _ => ProcessState::Running,
    })
}

/// What all containers of a static pod have logged since a time, in order. The kubelet keeps the logs of the last two.
fn read_pod_logs(program: Program, since: Timestamp) -> io::Result<Vec<String>> {
    let pod_prefix = format!("kube-system_{}-", program.as_str());
    let mut pods = list_dir(Path::new(POD_LOGS_DIR));
    pods.retain(|pod| file_name(pod).starts_with(&pod_prefix));

    let mut lines = Vec::new();
    for path in pods
        .iter()
        .flat_map(|pod| list_dir(&pod.join(program.as_str())))
    {
        for line in BufReader::new(fs::File::open(path)?)
            .lines()
            .map_while(Result::ok)
        {
            if let Some((time, text)) = split_container_line(&line)
                && time >= since
            {
                lines.push((time, text.to_owned()));
            }
        }
    }

    lines.sort_by_key(|(time, _)| *time);
    Ok(lines.into_iter().map(|(_, text)| text).collect())
}

/// containerd writes `TIME stderr F TEXT`.
fn split_container_line(line: &str) -> Option<(Timestamp, &str)> {
    let mut fields = line.splitn(4, ' ');
    let time = fields.next()?.parse().ok()?;

    Some((time, fields.nth(2)?))
}

fn fold<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<FoldedLine> {
    let mut log = FoldedLog::default();

    for line in lines.filter(|line| is_worth_keeping(line)) {
        log.push(shorten(line), MAX_LINES);
    }

    log.lines().cloned().collect()
}

/// Cuts a long line after a word, because half a secret would not be masked.
fn shorten(line: &str) -> &str {
    if line.len() <= MAX_LINE_BYTES {
        return line;
    }

    let start = &line[..line.floor_char_boundary(MAX_LINE_BYTES)];
    start.rsplit_once([' ', ',']).map_or("", |(words, _)| words)
}

/// Leaves out stack traces, the help that follows a wrong flag, and most of what only informs.
fn is_worth_keeping(line: &str) -> bool {
    let is_indented = line.is_empty() || line.starts_with([' ', '\t']);
    let only_informs = line.starts_with("{\"level\":\"info\"")
        || line
            .strip_prefix('I')
            .is_some_and(|date| date.starts_with(['0', '1']));

    if only_informs {
        TELLING_INFORMATION.iter().any(|text| line.contains(text))
    } else {
        !is_indented
    }
}

/// The standard output of a command that succeeds.
async fn run(argv: &[&str]) -> Collected<String> {
    let mut command = Command::new(argv[0]);
    command
        .args(&argv[1..])
        .stdin(Stdio::null())
        .kill_on_drop(true);

    let output = timeout(COMMAND_TIMEOUT, command.output())
        .await
        .map_err(|_| NotCollected(format!("{} did not end in time", argv[0])))?
        .map_err(|error| NotCollected(format!("{}: {error}", argv[0])))?;

    if !output.status.success() {
        let errors = String::from_utf8_lossy(&output.stderr);
        return Err(NotCollected(format!("{}: {}", argv[0], errors.trim())));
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

        let kept: Vec<String> = fold(log.into_iter())
            .iter()
            .map(ToString::to_string)
            .collect();

        assert_eq!(kept, [&format!("{} (2 times)", log[3]), log[4]]);
    }
}

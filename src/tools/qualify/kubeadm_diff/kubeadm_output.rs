//! The parts of kubeadm's output that are data, and not the wording of a log. Seen in 1.35 to 1.37.

use std::collections::BTreeSet;

/// Where dry runs and upgrades create directories with random names: below `/etc/kubernetes`, and again below those.
pub(super) const TEMPORARY_DIRECTORY: &str = "/tmp/";

/// A request that a dry run would have sent.
pub(super) struct DryRunRequest<'a> {
    pub(super) verb: &'a str,
    pub(super) resource: &'a str,
    /// Both are empty if only the object has them.
    pub(super) name: &'a str,
    pub(super) namespace: &'a str,
    /// YAML.
    pub(super) object: &'a str,
}

pub(super) fn dry_run_requests(stdout: &str) -> impl Iterator<Item = DryRunRequest<'_>> {
    stdout
        .split("[dryrun] Would perform action ")
        .skip(1)
        .filter_map(parse_dry_run_request)
}

fn parse_dry_run_request(text: &str) -> Option<DryRunRequest<'_>> {
    let name_line = text
        .lines()
        .nth(1)
        .and_then(|line| line.strip_prefix("[dryrun] Resource name"));
    let mut quoted = name_line.unwrap_or_default().split('"').skip(1).step_by(2);
    let attached = text
        .split("[dryrun] Attached object:\n")
        .nth(1)
        .unwrap_or_default();
    // An empty line ends the object, unless it is inside an indented text.
    let end = attached
        .match_indices("\n\n")
        .map(|(index, _)| index)
        .find(|index| !attached[index + 2..].starts_with(' '));

    Some(DryRunRequest {
        verb: text.split(' ').next()?,
        resource: text.split('"').nth(1)?,
        name: quoted.next().unwrap_or_default(),
        namespace: quoted.next().unwrap_or_default(),
        object: &attached[..end.unwrap_or(attached.len())],
    })
}

/// The path and the content of each file that a dry run prints. It deletes some of them before it ends.
pub(super) fn dry_run_files(stdout: &str) -> impl Iterator<Item = (&str, &str)> {
    stdout
        .split("[dryrun] Would write file \"")
        .skip(1)
        .filter_map(|text| {
            let (path, rest) = text.split_once("\" with content:\n")?;
            Some((path, rest.split("\n[").next()?))
        })
}

/// As `ERROR Port-6443`. Users name these in `--ignore-preflight-errors`.
pub(super) fn failed_preflight_checks(stderr: &str) -> BTreeSet<&str> {
    stderr
        .lines()
        .filter_map(|line| line.trim().strip_prefix('[')?.split_once("]:"))
        .map(|(check, _)| check)
        .filter(|check| check.starts_with("ERROR ") || check.starts_with("WARNING "))
        .collect()
}

pub(super) fn join_commands(stdout: &str) -> Vec<String> {
    stdout
        .replace("\\\n", " ")
        .lines()
        .filter(|line| line.trim_start().starts_with("kubeadm join "))
        .map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "))
        .collect()
}

/// Without lines such as `[upgrade] Reading …`, and without the requests of a dry run.
pub(super) fn without_log_lines(stdout: &str) -> String {
    let before_requests = stdout.split("[dryrun]").next().unwrap_or_default();
    before_requests
        .split_inclusive('\n')
        .filter(|line| !line.starts_with('['))
        .collect()
}

/// The message of a Go panic, and the innermost function of kubeadm.
pub(super) fn find_panic(stderr: &str) -> Option<String> {
    let mut lines = stderr
        .lines()
        .skip_while(|line| !line.starts_with("panic: ") && !line.starts_with("fatal error: "));
    let message = lines.next()?;
    let call = lines.find_map(|line| {
        line.strip_prefix("k8s.io/kubernetes/cmd/kubeadm/")?
            .rsplit_once('(')
    });
    Some(match call {
        Some((function, _arguments)) => format!("{message}, in {function}"),
        None => message.to_owned(),
    })
}

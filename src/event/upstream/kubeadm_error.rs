//! Finds kubeadm's error in its output. It is written to one stream in one piece, and may have several lines.
//!
//! - Since 1.34: `error: MESSAGE`, then a stack or a hint (`util/errors/errors.go`).
//! - Before, with `--v=5`: the cause first, then each message that wraps it, each followed by a stack (`util/error.go`).
//! - Before, with a lower level: `MESSAGE`, then a hint.

use crate::sys::process::Pipe;

/// Precedes each error of a phase (`cmd/phases/workflow/runner.go`).
const PHASE_PREFIX: &str = "error execution phase ";
/// Precedes each error since 1.34.
const ERROR_PREFIX: &str = "error: ";
/// What follows an error in place of a stack.
const HINTS: [&str; 2] = ["no stack trace", "To see the stack trace of this error"];
/// Begins a failed preflight check. Since 1.34 these are printed before the error, and are not a part of it.
const FAILED_CHECK: &str = "[ERROR ";

/// kubeadm's whole error, with the preflight checks that failed. `None` if it printed none.
pub fn find_error(output: &[(Pipe, String)]) -> Option<String> {
    let (stream, _) = output
        .iter()
        .rfind(|(_, line)| begins_error(line) || is_source_location(line) || is_hint(line))?;
    let lines: Vec<&str> = output
        .iter()
        .filter(|(pipe, _)| pipe == stream)
        .map(|(_, line)| line.as_str())
        .collect();

    let mut error = match start_of_message(&lines) {
        Some(start) => message_from(&lines[start..]),
        None => join_causes(&lines)?,
    };

    if error.contains("preflight") {
        for (_, line) in output {
            let check = line.trim();
            if check.starts_with(FAILED_CHECK) && !error.contains(check) {
                error.extend(["\n  ", check]);
            }
        }
    }
    Some(error)
}

/// The phase that an error names, as kubeadm's help calls it: `etcd-join`.
pub fn failed_phase(error: &str) -> Option<&str> {
    error.strip_prefix(PHASE_PREFIX)?.split([':', '\n']).next()
}

/// An error without the phase that it occurred in.
pub fn strip_phase(error: &str) -> &str {
    if let Some(rest) = error.strip_prefix(PHASE_PREFIX)
        && let Some((_phase, reason)) = rest.split_once(':')
    {
        reason.trim_start()
    } else {
        error
    }
}

/// Where an error begins that is printed as one message. `None` if it is printed cause by cause.
fn start_of_message(lines: &[&str]) -> Option<usize> {
    if lines.iter().any(|line| names_only_phase(line)) {
        return None;
    }

    if let Some(start) = lines.iter().rposition(|line| begins_phase_error(line)) {
        return Some(start);
    }

    // the message may quote another program, whose lines begin in the same way
    let last = lines.iter().rposition(|line| begins_error(line))?;
    (end_of_log(&lines[..last])..=last).find(|index| begins_error(lines[*index]))
}

/// The message that these lines begin with.
fn message_from(lines: &[&str]) -> String {
    let end = (1..lines.len())
        .find(|index| is_after_message(lines, *index))
        .unwrap_or(lines.len());
    let message = lines[..end].join("\n");

    message
        .strip_prefix(ERROR_PREFIX)
        .unwrap_or(&message)
        .trim_end()
        .to_owned()
}

/// Joins an error that is printed cause by cause into the message that newer versions print.
fn join_causes(lines: &[&str]) -> Option<String> {
    // a panic has a stack too, but is not an error that kubeadm reports
    if lines.iter().any(|line| line.starts_with("goroutine ")) {
        return None;
    }

    let first_stack = (0..lines.len()).find(|index| is_after_message(lines, *index))?;
    let last_stack = (0..lines.len()).rfind(|index| is_after_message(lines, *index))?;

    let mut messages = Vec::new();
    let mut current = Vec::new();
    for index in end_of_log(&lines[..first_stack])..=last_stack {
        if is_after_message(lines, index) {
            messages.extend(split_off_wrapper(&current));
            current.clear();
        } else {
            current.push(lines[index]);
        }
    }

    if messages.is_empty() {
        return None;
    }
    messages.reverse();
    Some(messages.join(": "))
}

/// A cause from another library has no stack, so the message that wraps it follows in the next line.
fn split_off_wrapper(lines: &[&str]) -> Vec<String> {
    let messages = match lines.split_last() {
        Some((last, cause)) if cause.len() == 1 || names_only_phase(last) => {
            vec![cause.join("\n"), (*last).to_owned()]
        }
        _ => vec![lines.join("\n")],
    };
    messages
        .iter()
        .map(|message| message.trim().to_owned())
        .filter(|message| !message.is_empty())
        .collect()
}

/// The index after the last line that is a log entry or a warning.
fn end_of_log(lines: &[&str]) -> usize {
    lines
        .iter()
        .rposition(|line| is_log_entry(line))
        .map_or(0, |index| index + 1)
}

/// `I0512 09:32:58.6 …`, a line of the etcd client, or a preflight warning.
fn is_log_entry(line: &str) -> bool {
    is_klog_entry(line)
        || line.starts_with("{\"level\"")
        || line.trim_start().starts_with("[WARNING ")
}

fn is_klog_entry(line: &str) -> bool {
    let Some(after_level) = line.strip_prefix(['I', 'W', 'E']) else {
        return false;
    };
    let Some((date, _)) = after_level.split_once(' ') else {
        return false;
    };
    date.len() == 4 && date.bytes().all(|byte| byte.is_ascii_digit())
}

fn begins_error(line: &str) -> bool {
    line.starts_with(ERROR_PREFIX) || line.starts_with(PHASE_PREFIX)
}

fn begins_phase_error(line: &str) -> bool {
    let message = line.strip_prefix(ERROR_PREFIX).unwrap_or(line);
    message.starts_with(PHASE_PREFIX)
}

fn names_only_phase(line: &str) -> bool {
    line.starts_with(PHASE_PREFIX) && !line.contains(':')
}

/// Whether the line belongs to a stack, which has a function and its place in the source in turn, or is a hint.
fn is_after_message(lines: &[&str], index: usize) -> bool {
    let line = lines[index];
    let is_before_location = lines
        .get(index + 1)
        .is_some_and(|next| is_source_location(next));
    let is_function =
        !line.contains(' ') && (is_before_location || line.starts_with("k8s.io/kubernetes/"));

    is_function || is_source_location(line) || is_hint(line)
}

/// A tab, then `cmd/kubeadm/app/kubeadm.go:47`.
fn is_source_location(line: &str) -> bool {
    let Some((file, number)) = line
        .strip_prefix('\t')
        .and_then(|rest| rest.rsplit_once(':'))
    else {
        return false;
    };
    let extension = file.rsplit('.').next();

    matches!(extension, Some("go" | "s")) && number.parse::<u32>().is_ok()
}

fn is_hint(line: &str) -> bool {
    HINTS.iter().any(|hint| line.starts_with(hint))
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG: &str =
        "I1226 13:27:46.857914     104 join.go:567] [preflight] Fetching init configuration";
    const STACK: &str = "k8s.io/kubernetes/cmd/kubeadm/app/cmd/phases/workflow.(*Runner).Run\n\tcmd/kubeadm/app/cmd/phases/workflow/runner.go:262\n\
                         runtime.goexit\n\truntime/asm_amd64.s:1771";
    const HINT: &str = "To see the stack trace of this error execute with --v=5 or higher";
    const CAUSE: &str = "One or more conditions are not satisfied.\n\nno stable controlPlaneEndpoint address\n\nPlease ensure that:\n* it has one";
    const CHECKS: &str = "[preflight] Some fatal errors occurred:\n\t[ERROR Port-6443]: in use\n[preflight] If you know what you are doing";

    fn standard_error(text: &str) -> Vec<(Pipe, String)> {
        text.lines()
            .map(|line| (Pipe::Err, line.to_owned()))
            .collect()
    }

    fn error_after_log(text: &str) -> Option<String> {
        find_error(&standard_error(&format!("{LOG}\n{text}")))
    }

    #[test]
    fn an_error_of_several_lines_is_kept_whatever_follows_it() {
        let message = format!("error execution phase preflight: \n{CAUSE}");
        for prefix in [ERROR_PREFIX, ""] {
            for end in [STACK, "no stack trace", HINT, ""] {
                assert_eq!(
                    error_after_log(&format!("{prefix}{message}\n\n\n{end}")).as_ref(),
                    Some(&message),
                    "{prefix}{end}"
                );
            }
        }
        assert_eq!(
            (failed_phase(&message), strip_phase(&message)),
            (Some("preflight"), CAUSE)
        );
    }

    #[test]
    fn lines_of_the_other_stream_are_not_part_of_the_error() {
        let mut output = standard_error(&format!("error: first\nsecond\n{STACK}"));
        output.insert(1, (Pipe::Out, "[etcd] Waiting".into()));
        output.push((Pipe::Out, "[etcd] Still waiting".into()));
        assert_eq!(find_error(&output).as_deref(), Some("first\nsecond"));
    }

    #[test]
    fn a_quoted_error_does_not_hide_the_one_that_quotes_it() {
        for first in [
            "error execution phase addon: output:",
            "cannot apply: output:",
        ] {
            let message = format!("{first}\nerror: no such file");
            assert_eq!(
                error_after_log(&format!("error: {message}\n{STACK}")),
                Some(message)
            );
        }
    }

    #[test]
    fn causes_that_versions_before_1_34_print_one_by_one_are_joined() {
        for (printed, expected) in [
            (
                format!("context deadline exceeded\nerror creating manifest\n{STACK}\nerror execution phase etcd-join\n{STACK}"),
                "error execution phase etcd-join: error creating manifest: context deadline exceeded".to_owned(),
            ),
            (
                format!("\n{CAUSE}\n\n{STACK}\nerror execution phase preflight\n{STACK}"),
                format!("error execution phase preflight: {CAUSE}"),
            ),
            (format!("{CHECKS}\nerror execution phase preflight\n{STACK}"), format!("error execution phase preflight: {CHECKS}")),
            (format!("unknown API version\n{STACK}"), "unknown API version".to_owned()),
            (format!("unknown API version\n{HINT}"), "unknown API version".to_owned()),
        ] {
            assert_eq!(error_after_log(&printed), Some(expected));
        }
    }

    #[test]
    fn failed_checks_are_part_of_the_error() {
        let printed = format!(
            "{CHECKS}\nerror: error execution phase preflight: preflight checks failed\n{STACK}"
        );
        let expected =
            "error execution phase preflight: preflight checks failed\n  [ERROR Port-6443]: in use";
        assert_eq!(error_after_log(&printed).as_deref(), Some(expected));
    }

    #[test]
    fn output_without_an_error_has_none() {
        assert_eq!(error_after_log("all well"), None);
        assert_eq!(
            error_after_log(&format!(
                "panic: nil map\n\ngoroutine 1 [running]:\n{STACK}"
            )),
            None
        );
        assert_eq!(failed_phase("it was killed"), None);
    }
}

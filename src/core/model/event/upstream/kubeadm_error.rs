//! Finds kubeadm's error in its output. It is written to one stream in one piece, and may have several lines.
//!
//! - Since 1.34: `error: MESSAGE`, then a stack or a hint (`util/errors/errors.go`).
//! - Before, with `--v=5`: the cause first, then each message that wraps it, each followed by a stack (`util/error.go`).
//! - Before, with a lower level: `MESSAGE`, then a hint.
//! - A crash: `panic: MESSAGE`, then the stack of the goroutine.

use joinder_system::process::Pipe;

/// Precedes each error of a phase (`cmd/phases/workflow/runner.go`).
const PHASE_PREFIX: &str = "error execution phase ";
/// Precedes each error since 1.34.
const ERROR_PREFIX: &str = "error: ";
/// What follows an error in place of a stack.
const HINTS: [&str; 2] = ["no stack trace", "To see the stack trace of this error"];
/// Begins a failed preflight check. Since 1.34 these are printed before the error, and are not a part of it.
const FAILED_CHECK: &str = "[ERROR ";
const PANIC_PREFIX: &str = "panic: ";
/// Begins the names of kubeadm's own functions in a stack.
const OWN_PACKAGES: &str = "k8s.io/kubernetes/cmd/kubeadm/app/";

/// Extracts kubeadm's whole error message from its output, with the preflight checks that failed. `None` if it printed no error.
pub fn find_error(output: &[(Pipe, String)]) -> Option<String> {
    let all_lines: Vec<&str> = output.iter().map(|(_pipe, line)| line.as_str()).collect();

    // A panic only counts if there is no ordinary error, because an error may quote the panic of another program.
    let has_error = all_lines.iter().any(|line| begins_error(line));
    if !has_error && let Some(panic) = find_panic(&all_lines) {
        return Some(panic);
    }

    let error_pipe = find_pipe_with_error(output)?;
    let mut error = read_error(&lines_of_pipe(output, error_pipe))?;
    if error.contains("preflight") {
        append_failed_checks(&mut error, &all_lines);
    }
    Some(error)
}

/// Reads the error in the lines of one stream, whether it is printed as one message or cause by cause.
fn read_error(lines: &[&str]) -> Option<String> {
    match start_of_single_message(lines) {
        Some(start) => Some(read_single_message(&lines[start..])),
        None => join_causes(lines),
    }
}

/// Finds a crash of Go, which prints `panic: MESSAGE`, then `goroutine 1 [running]:`, and then a stack trace. Returns
/// `panic: MESSAGE, in FUNCTION`, or only the first part if the trace has no function of kubeadm.
fn find_panic(lines: &[&str]) -> Option<String> {
    let mut remaining = lines.iter().copied();
    let message = remaining.find(|line| line.starts_with(PANIC_PREFIX))?;
    let _goroutine_header = remaining.find(|line| line.starts_with("goroutine "))?;

    match first_kubeadm_function(remaining) {
        Some(function) => Some(format!("{message}, in {function}")),
        None => Some(message.to_owned()),
    }
}

/// The first function of kubeadm in a stack trace: `cmd.runJoin` for `k8s.io/…/kubeadm/app/cmd.runJoin(0x1)`.
fn first_kubeadm_function<'a>(mut stack_trace: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let call = stack_trace.find_map(|line| line.strip_prefix(OWN_PACKAGES))?;
    let (function, _arguments) = call.rsplit_once('(')?;
    Some(function)
}

/// The stream, stdout or stderr, that has the last line that belongs to an error.
fn find_pipe_with_error(output: &[(Pipe, String)]) -> Option<Pipe> {
    for (pipe, line) in output.iter().rev() {
        if begins_error(line) || is_source_location(line) || is_hint_about_stack_trace(line) {
            return Some(*pipe);
        }
    }
    None
}

fn lines_of_pipe(output: &[(Pipe, String)], wanted: Pipe) -> Vec<&str> {
    output
        .iter()
        .filter(|(pipe, _line)| *pipe == wanted)
        .map(|(_pipe, line)| line.as_str())
        .collect()
}

/// Appends each `[ERROR …]` line of a failed preflight check that the error does not contain yet.
fn append_failed_checks(error: &mut String, lines: &[&str]) {
    for line in lines {
        let check = line.trim();
        if check.starts_with(FAILED_CHECK) && !error.contains(check) {
            error.extend(["\n  ", check]);
        }
    }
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

/// Finds the line at which kubeadm's error begins, if it is printed as one message, such as
/// `error execution phase etcd-join: REASON`.
///
/// Returns `None` if there is no error. It also does if `REASON` and `error execution phase etcd-join` are printed as
/// separate messages, as kubeadm before 1.34 does with `--v=5`.
fn start_of_single_message(lines: &[&str]) -> Option<usize> {
    let has_separate_messages = lines.iter().any(|line| names_only_phase(line));
    if has_separate_messages {
        return None;
    }

    // kubeadm prints its error at the end, so the last such line counts.
    match lines.iter().rposition(|line| begins_phase_error(line)) {
        Some(start) => Some(start),
        None => start_of_error_without_phase(lines),
    }
}

/// The index of the line at which kubeadm's final error begins, if that error names no phase.
///
/// The message may quote another program whose lines also begin with `error: `. It contains no log lines, though, so it
/// begins at the first such line after the log.
fn start_of_error_without_phase(lines: &[&str]) -> Option<usize> {
    let last_error_line = lines.iter().rposition(|line| begins_error(line))?;
    let after_log = first_line_after_log(&lines[..last_error_line]);
    (after_log..=last_error_line).find(|index| begins_error(lines[*index]))
}

/// The error message that begins at the first of these lines and ends before the stack trace, without the prefix `error: `.
fn read_single_message(lines: &[&str]) -> String {
    // The first line always belongs to the message, so the search starts after it.
    let end = find_stack_trace_line(lines, 1).unwrap_or(lines.len());
    let message = lines[..end].join("\n");

    message
        .strip_prefix(ERROR_PREFIX)
        .unwrap_or(&message)
        .trim_end()
        .to_owned()
}

/// Rebuilds an error that kubeadm before 1.34 prints in pieces: the root cause first, then each message that wraps it, each followed
/// by a stack trace. Returns it as newer versions print it, `outer: inner: cause`; `None` if the lines hold no such error.
fn join_causes(lines: &[&str]) -> Option<String> {
    let is_go_panic = lines.iter().any(|line| line.starts_with("goroutine "));
    if is_go_panic {
        return None;
    }

    let mut messages = messages_before_stack_traces(lines);
    if messages.is_empty() {
        return None;
    }
    messages.reverse();
    Some(messages.join(": "))
}

/// Extracts the error messages from output that consists of kubeadm's log, then a message and its Go stack trace, then
/// the next message and its stack trace, and so on. Whatever follows the last stack trace is left out.
fn messages_before_stack_traces(lines: &[&str]) -> Vec<String> {
    let Some(first_stack_line) = find_stack_trace_line(lines, 0) else {
        return Vec::new();
    };

    let mut messages = Vec::new();
    let mut message_start = first_line_after_log(&lines[..first_stack_line]);
    while let Some(stack_line) = find_stack_trace_line(lines, message_start) {
        // Between two lines of the same stack trace, this slice is empty and adds nothing.
        messages.extend(split_into_messages(&lines[message_start..stack_line]));
        message_start = stack_line + 1;
    }
    messages
}

/// The index of the first line from `start` on that belongs to a stack trace, or is the hint in place of a trace.
fn find_stack_trace_line(lines: &[&str], start: usize) -> Option<usize> {
    (start..lines.len()).find(|index| is_stack_trace_line(lines, *index))
}

/// Splits the lines between two stack traces of a Go error into its non-empty messages.
///
/// Usually they are one message. But an error from another library has no stack trace, so the message that wraps it
/// follows directly. These lines are two messages:
///
/// ```text
/// context deadline exceeded
/// error execution phase etcd-join
/// ```
fn split_into_messages(lines: &[&str]) -> Vec<String> {
    let Some((last_line, earlier_lines)) = lines.split_last() else {
        return Vec::new();
    };

    // The output does not mark where a message ends. So two lines are taken for two messages, and more lines for one,
    // unless the last is `error execution phase NAME`.
    let last_line_is_wrapper = lines.len() == 2 || names_only_phase(last_line);
    let messages = if last_line_is_wrapper {
        vec![earlier_lines.join("\n"), (*last_line).to_owned()]
    } else {
        vec![lines.join("\n")]
    };

    messages
        .iter()
        .map(|message| message.trim().to_owned())
        .filter(|message| !message.is_empty())
        .collect()
}

/// The index after the last line that is a log entry or a warning.
fn first_line_after_log(lines: &[&str]) -> usize {
    lines
        .iter()
        .rposition(|line| is_log_entry(line))
        .map_or(0, |index| index + 1)
}

/// Whether the line is a log line of kubeadm or of its etcd client, or a preflight warning.
fn is_log_entry(line: &str) -> bool {
    is_klog_entry(line)
        || line.starts_with("{\"level\"")
        || line.trim_start().starts_with("[WARNING ")
}

/// Whether the line begins as klog's lines do, with a level, month and day: `I0512 09:32:58.6 …`.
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

/// Whether the line is `error execution phase NAME` without a reason after it.
fn names_only_phase(line: &str) -> bool {
    line.starts_with(PHASE_PREFIX) && !line.contains(':')
}

/// Whether the line at `index` belongs to a Go stack trace, or is a hint such as `no stack trace` that kubeadm prints
/// instead. A stack trace has two lines for each function, such as `runtime.main` and then, after a tab,
/// `runtime/proc.go:272`.
fn is_stack_trace_line(lines: &[&str], index: usize) -> bool {
    let line = lines[index];
    let is_before_location = lines
        .get(index + 1)
        .is_some_and(|next| is_source_location(next));
    let is_one_word = !line.contains(' ');
    // Kubernetes' own functions are recognised even if no location follows.
    let is_in_kubernetes = line.starts_with("k8s.io/kubernetes/");
    let is_function = is_one_word && (is_before_location || is_in_kubernetes);

    is_function || is_source_location(line) || is_hint_about_stack_trace(line)
}

/// Whether the line gives a place in Go or assembly source, as in a stack trace: a tab, then `cmd/kubeadm/app/kubeadm.go:47`.
pub(crate) fn is_source_location(line: &str) -> bool {
    let Some(location) = line.strip_prefix('\t') else {
        return false;
    };
    let Some((file, line_number)) = location.rsplit_once(':') else {
        return false;
    };

    let extension = file.rsplit('.').next();
    matches!(extension, Some("go" | "s")) && line_number.parse::<u32>().is_ok()
}

/// The line may have a prefix, such as its node.
pub fn has_preflight_error(line: &str) -> bool {
    line.contains(&format!("{PHASE_PREFIX}preflight"))
}

pub fn is_failed_check(line: &str) -> bool {
    line.trim_start().starts_with(FAILED_CHECK)
}

pub fn is_hint_about_stack_trace(line: &str) -> bool {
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
        assert_eq!(failed_phase("it was killed"), None);
    }

    #[test]
    fn a_crash_is_named_with_the_first_function_of_kubeadm() {
        let crash = "panic: nil map\n\ngoroutine 1 [running]:\n\
                     panic({0x26c4820?, 0x4b34b00?})\n\truntime/panic.go:860 +0x13a\n\
                     k8s.io/kubernetes/cmd/kubeadm/app/util/etcd.(*Client).Sync.func1({0xf6e0?})\n\tetcd.go:742 +0x361";

        assert_eq!(
            error_after_log(crash).as_deref(),
            Some("panic: nil map, in util/etcd.(*Client).Sync.func1")
        );
        let quoted = error_after_log(&format!("error: the kubelet says:\n{crash}"));
        assert!(quoted.is_some_and(|error| error.starts_with("the kubelet says")));
    }
}

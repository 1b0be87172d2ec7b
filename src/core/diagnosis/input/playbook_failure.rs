//! Says which task has failed a playbook, and why. Ansible's own last lines only have counts.

use serde_json::Value;

use super::ansible::RESULT_START;
use joinder_model::event::upstream::kubeadm::find_error;
use joinder_model::state::PlaybookLog;
use joinder_system::process::Pipe;

/// The heading of the failed task, and its host with the error.
pub fn describe_playbook_failure(log: &PlaybookLog) -> Option<Vec<String>> {
    let failure = log.first_fatal_failure()?;
    let result = parse_json(&failure.result).or_else(|| parse_yaml(&failure.result));

    let error = match result.as_ref().and_then(find_message) {
        Some(message) => format!("{}: {message}", failure.host),
        None => failure.result.lines().next()?.to_owned(),
    };
    Some(failure.heading.iter().cloned().chain([error]).collect())
}

fn parse_json(text: &str) -> Option<Value> {
    let json = &text[text.find(RESULT_START)? + RESULT_START.len() - 1..];
    let mut values = serde_json::Deserializer::from_str(json).into_iter();
    values.next()?.ok()
}

fn parse_yaml(text: &str) -> Option<Value> {
    let (_first_line, yaml) = text.split_once('\n')?;
    serde_saphyr::from_str(yaml).ok()
}

/// A command's `msg` only says that it has failed, so its `stderr` comes first.
fn find_message(result: &Value) -> Option<String> {
    let stderr = result["stderr"].as_str().unwrap_or_default().trim();
    let output: Vec<(Pipe, String)> = stderr
        .lines()
        .map(|line| (Pipe::Err, line.to_owned()))
        .collect();
    let kubeadm_error = find_error(&output);

    let message = kubeadm_error
        .as_deref()
        .or_else(|| stderr.lines().last())
        .or_else(|| result["msg"].as_str())?;
    Some(message.lines().next()?.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The output, followed by a recap in which only these hosts have failed.
    fn describe(output: &str, failed_hosts: &[&str]) -> Option<String> {
        let mut log = PlaybookLog::default();
        for line in output.lines().chain(["", "PLAY RECAP ****"]) {
            log.record_line(line);
        }
        for host in ["cp1", "cp2"] {
            let failed = usize::from(failed_hosts.contains(&host));
            log.record_line(&format!(
                "{host}      : ok=71  changed=14  unreachable=0  failed={failed}  rescued=1"
            ));
        }
        describe_playbook_failure(&log).map(|lines| lines.join(" / "))
    }

    #[test]
    fn the_failed_task_is_named_with_its_error() {
        for (output, expected) in [
            (
                "TASK [packages : Unhold] ****\nfailed: [cp2] (item=a) => {\"item\": \"a\", \"msg\": \"No package 'a'.\"}",
                "TASK [packages : Unhold] / cp2: No package 'a'.",
            ),
            (
                "RUNNING HANDLER [reload] **\nfatal: [cp2]: FAILED! => {\n  \"msg\": \"non-zero return code\",\n  \"stderr\": \"a\\nno such unit\\n\"\n}\nok: [cp1]",
                "RUNNING HANDLER [reload] / cp2: no such unit",
            ),
            (
                "\x1b[1;31mfatal: [cp2 -> cp1]: UNREACHABLE! => {\"stderr\": \"\", \"msg\": \"Permission denied\"}\x1b[0m",
                "cp2: Permission denied",
            ),
            (
                "TASK [token] *\nfatal: [cp2]: FAILED! => \n    msg: non-zero return code\n    stderr: |-\n        error: no such file\n        To see the stack trace of this error execute with --v=5 or higher",
                "TASK [token] / cp2: no such file",
            ),
            (
                "TASK [key] *\nfatal: [cp2]: FAILED! => {\"msg\": \"cut o",
                "TASK [key] / fatal: [cp2]: FAILED! => {\"msg\": \"cut o",
            ),
        ] {
            assert_eq!(describe(output, &["cp2"]).as_deref(), Some(expected));
        }
    }

    #[test]
    fn the_first_fatal_failure_counts_whatever_comes_before_and_after_it() {
        let output = [
            "TASK [rescued probe] *\nfatal: [cp1]: FAILED! => {\"msg\": \"harmless\"}\n",
            "TASK [join] *\nfatal: [cp2]: FAILED! => {\"msg\": \"no quorum\"}\n",
            "TASK [always] *\nfailed: [cp2] (item=a) => {}\nfailed: [cp2] (item=b) => {}\n...ignoring\n",
            &"TASK [debug] *\nok: [cp1]\n".repeat(50),
            "TASK [wait] *\nfatal: [cp1]: FAILED! => {\"msg\": \"timeout\"}",
        ];

        assert_eq!(
            describe(&output.concat(), &["cp1", "cp2"]).as_deref(),
            Some("TASK [join] / cp2: no quorum")
        );
    }

    #[test]
    fn a_failure_that_the_playbook_has_got_over_is_not_named() {
        let failure = "fatal: [cp1]: FAILED! => {\"msg\": \"harmless\"}";
        let failed_attempt = format!("{failure}\nPLAY RECAP *\ncp1 : ok=1 unreachable=0 failed=1");

        assert_eq!(describe(failure, &[]), None);
        assert_eq!(describe(&failed_attempt, &[]), None);

        let mut unfinished_retry = PlaybookLog::default();
        for line in failed_attempt.lines().chain(["PLAY [all] *"]) {
            unfinished_retry.record_line(line);
        }
        assert_eq!(describe_playbook_failure(&unfinished_retry), None);
    }
}

//! Finds the task that has failed a playbook. Ansible ends with a table of counts, which does not say what went wrong.

use serde_json::Value;

use super::ansible::RESULT_START;

const RECAP_HEADING: &str = "PLAY RECAP";
const TASK_HEADINGS: [&str; 2] = ["TASK [", "RUNNING HANDLER ["];
const FAILURE_STARTS: [&str; 2] = ["fatal: [", "failed: ["];
const IGNORED_MARK: &str = "...ignoring";

/// The heading of the last failed task, if the lines still have it, and its host with the error.
pub fn describe_playbook_failure(last_lines: &[&str]) -> Option<Vec<String>> {
    let recap = rfind_line(last_lines, &[RECAP_HEADING])?;
    let failure = rfind_line(&last_lines[..recap], &FAILURE_STARTS)?;
    if last_lines[failure..recap].contains(&IGNORED_MARK) {
        return None;
    }

    let heading = rfind_line(&last_lines[..failure], &TASK_HEADINGS)
        .map(|index| last_lines[index].trim_end_matches(['*', ' ']).to_owned());
    let result = last_lines[failure..recap].join("\n");
    let error = describe_result(&result).unwrap_or_else(|| last_lines[failure].to_owned());
    Some(heading.into_iter().chain([error]).collect())
}

fn rfind_line(lines: &[&str], starts: &[&str]) -> Option<usize> {
    lines
        .iter()
        .rposition(|line| starts.iter().any(|start| line.starts_with(start)))
}

/// A command's `msg` only says that it has failed, so the end of its `stderr` comes first.
fn describe_result(text: &str) -> Option<String> {
    let (heading, json) = text.split_at(text.find(RESULT_START)? + RESULT_START.len() - 1);
    let (host, _) = heading.split_once('[')?.1.split_once(']')?;
    let result: Value = serde_json::Deserializer::from_str(json)
        .into_iter()
        .next()?
        .ok()?;

    let last_error_line = result["stderr"]
        .as_str()
        .and_then(|text| text.trim().lines().last());
    let message = last_error_line.or_else(|| result["msg"].as_str()?.lines().next())?;
    Some(format!("{host}: {message}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const RECAP: &str = "\nPLAY RECAP ****\ncp1 : ok=71 changed=14 unreachable=0 failed=1";

    fn describe(output: &str) -> Option<String> {
        let lines: Vec<&str> = output.lines().collect();
        describe_playbook_failure(&lines).map(|lines| lines.join(" / "))
    }

    #[test]
    fn the_failed_task_is_named_with_its_error() {
        for (output, expected) in [
            (
                "TASK [packages : Unhold] ****\nfailed: [cp1] (item=a) => {\"item\": \"a\", \"msg\": \"No package 'a'.\"}",
                "TASK [packages : Unhold] / cp1: No package 'a'.",
            ),
            (
                "RUNNING HANDLER [reload] **\nfatal: [cp2]: FAILED! => {\n  \"msg\": \"non-zero return code\",\n  \"stderr\": \"a\\nno such unit\\n\"\n}\nok: [cp1]",
                "RUNNING HANDLER [reload] / cp2: no such unit",
            ),
            (
                "fatal: [cp3]: UNREACHABLE! => {\"stderr\": \"\", \"msg\": \"Permission denied\"}",
                "cp3: Permission denied",
            ),
            (
                "TASK [key] *\nfatal: [cp1]: FAILED! => changed=false\n  msg: YAML",
                "TASK [key] / fatal: [cp1]: FAILED! => changed=false",
            ),
        ] {
            assert_eq!(
                describe(&format!("{output}{RECAP}")).as_deref(),
                Some(expected)
            );
        }
    }

    #[test]
    fn other_output_is_left_as_it_is() {
        let failure = "fatal: [cp1]: FAILED! => {\"msg\": \"harmless\"}";

        assert_eq!(describe(failure), None);
        assert_eq!(describe(&format!("{failure}\n...ignoring{RECAP}")), None);
        assert_eq!(describe(&format!("ok: [cp1]{RECAP}")), None);
    }
}

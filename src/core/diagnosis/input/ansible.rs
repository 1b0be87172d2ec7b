//! Decodes the results that Ansible prints as JSON or as YAML back into the output of their commands.

use serde_json::{Map, Value};

/// Precedes a result, as in `fatal: [cp2]: FAILED! => {`.
pub(crate) const RESULT_START: &str = " => {";
/// These end the heading of a result in any format, as in `fatal: [cp2]: FAILED! => changed=true`.
const HEADING_ENDS: [&str; 3] = ["! =>", "] =>", ") =>"];
/// Precedes the results of a task, by host, in the output of the callback `json`.
const HOSTS_START: &str = "\"hosts\": {";
const MAX_RESULT_BYTES: usize = 8 << 20;
/// These are read in their order, or only repeat the task's arguments.
const SPECIAL_KEYS: [&str; 6] = [
    "cmd",
    "invocation",
    "stdout",
    "stdout_lines",
    "stderr",
    "stderr_lines",
];

/// Passes on lines with their numbers. A result that is cut off, or damaged by pasting, stays as it is.
#[derive(Default)]
pub(crate) struct AnsibleDecoder {
    /// The lines of a result that is not complete yet.
    pending: String,
    first_line_number: usize,
}

impl AnsibleDecoder {
    pub(crate) fn read_line(
        &mut self,
        line: &str,
        line_number: usize,
        on_line: &mut impl FnMut(&str, usize),
    ) {
        let begins_result =
            line.contains(RESULT_START) || is_heading_of_yaml(line) || line.trim() == HOSTS_START;
        if begins_result || self.pending.len() > MAX_RESULT_BYTES {
            self.finish(on_line);
        }
        if begins_result {
            self.first_line_number = line_number;
        } else if self.pending.is_empty() {
            return on_line(line, line_number);
        }
        self.pending.extend([line, "\n"]);
    }

    /// Passes on the pending result, and the lines that have followed it.
    pub(crate) fn finish(&mut self, on_line: &mut impl FnMut(&str, usize)) {
        let pending = std::mem::take(&mut self.pending);
        let (decoded, length) = decode_yaml_result(&pending)
            .or_else(|| decode_result(&pending))
            .or_else(|| decode_hosts(&pending))
            .unwrap_or_default();
        for line in decoded.lines() {
            on_line(line, self.first_line_number);
        }

        let (result, rest) = pending.split_at(length);
        let next_line_number = self.first_line_number + result.matches('\n').count();
        for (line_number, line) in (next_line_number..).zip(rest.lines()) {
            on_line(line, line_number);
        }
    }
}

/// Returns the heading and the output of the result with which `text` begins, and its length in `text`.
fn decode_result(text: &str) -> Option<(String, usize)> {
    let (heading, json) = text.split_at(text.find(RESULT_START)? + RESULT_START.len() - 1);
    let mut values = serde_json::Deserializer::from_str(json).into_iter();
    let result = values.next()?.ok()?;

    let mut output = format!("{heading}\n\n");
    write_texts(&result, &mut output);
    Some((output, heading.len() + values.byte_offset()))
}

fn is_heading_of_yaml(line: &str) -> bool {
    let heading = line.trim_end();
    let heading = heading
        .strip_suffix(" changed=true")
        .or_else(|| heading.strip_suffix(" changed=false"))
        .unwrap_or(heading);
    HEADING_ENDS.iter().any(|end| heading.ends_with(end))
}

/// The same for a result in YAML, which is indented below its heading.
fn decode_yaml_result(text: &str) -> Option<(String, usize)> {
    let (heading, rest) = text
        .split_once('\n')
        .filter(|(line, _)| is_heading_of_yaml(line))?;
    let indent = |line: &str| line.len() - line.trim_start_matches(' ').len();
    let yaml: String = rest
        .split_inclusive('\n')
        .take_while(|line| line.trim().is_empty() || indent(line) > indent(heading))
        .collect();
    let result: Map<String, Value> = serde_saphyr::from_str(&yaml).ok()?;

    let mut output = format!("{heading}\n\n");
    write_result(&result, &mut output);
    Some((output, text.len() - rest.len() + yaml.len()))
}

/// The same for the results of all hosts, each with the heading that Ansible prints by default.
fn decode_hosts(text: &str) -> Option<(String, usize)> {
    let (heading, json) = text.split_at(text.find(HOSTS_START)? + HOSTS_START.len() - 1);
    let mut values = serde_json::Deserializer::from_str(json).into_iter();
    let results: Map<String, Value> = values.next()?.ok()?;

    let mut output = String::new();
    for (host, result) in &results {
        output.extend(["changed: [", host, "]\n\n"]);
        write_texts(result, &mut output);
    }
    Some((output, heading.len() + values.byte_offset()))
}

fn write_texts(value: &Value, output: &mut String) {
    match value {
        Value::String(text) => output.extend([text, "\n"]),
        Value::Array(items) => items.iter().for_each(|item| write_texts(item, output)),
        Value::Object(result) => write_result(result, output),
        _ => {}
    }
}

fn write_result(result: &Map<String, Value>, output: &mut String) {
    // The stream with the command's last words comes last.
    let mut streams = ["stdout", "stderr"];
    if result.get("rc").is_some_and(|code| code == 0) {
        streams.reverse();
    } else if let Some(command) = result.get("cmd").and_then(find_kubeadm_command) {
        output.extend(["+ kubeadm ", &command, "\n\n"]);
    }

    let streams = streams.iter().filter_map(|name| {
        result
            .get(*name)
            .or_else(|| result.get(&format!("{name}_lines")))
    });
    let others = result
        .iter()
        .filter(|(key, _)| !SPECIAL_KEYS.contains(&key.as_str()));
    for value in streams.chain(others.map(|(_, value)| value)) {
        write_texts(value, output);
        output.push('\n');
    }
}

/// Returns the first two arguments, such as `init phase`, if the command runs kubeadm once.
fn find_kubeadm_command(command: &Value) -> Option<String> {
    let mut text = String::new();
    write_texts(command, &mut text);
    let words: Vec<&str> = text.split_whitespace().collect();

    let parts: Vec<&[&str]> = words
        .split(|word| word.rsplit('/').next() == Some("kubeadm"))
        .collect();
    let [_, arguments] = parts[..] else {
        return None;
    };
    Some(arguments[..arguments.len().min(2)].join(" "))
}

//! Folds the lines of a log that only repeat an earlier one.

use std::collections::VecDeque;
use std::fmt;
use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};

/// Linux gives the ports from here on to clients, so they differ between two attempts at the same thing.
const FIRST_CLIENT_PORT: u16 = 32_768;

/// The last of several lines that differ only in times and counters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoldedLine {
    pub text: String,
    /// How many lines it stands for.
    pub count: u64,
}

impl fmt::Display for FoldedLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.count {
            0 | 1 => f.write_str(&self.text),
            count => write!(f, "{} ({count} times)", self.text),
        }
    }
}

/// The end of a log, in which each kind of line stands once, where it last occurred.
#[derive(Clone, Debug, Default)]
pub struct FoldedLog {
    /// Each line with what it has in common with its repetitions.
    lines: VecDeque<(String, FoldedLine)>,
}

impl FoldedLog {
    /// Appends a line. If an earlier line differs from it only in its numbers, that line is removed, and its count is
    /// carried over to the new one. The oldest line is dropped if there are then more than `max_lines`.
    pub(crate) fn push(&mut self, text: &str, max_lines: usize) {
        let shape = without_counters(text);
        let position = self.lines.iter().position(|(other, _)| *other == shape);
        let earlier = position.and_then(|position| self.lines.remove(position));

        let line = FoldedLine {
            text: text.to_owned(),
            count: earlier.map_or(1, |(_, line)| line.count + 1),
        };
        self.lines.push_back((shape, line));

        if self.lines.len() > max_lines {
            self.lines.pop_front();
        }
    }

    pub(crate) fn lines(&self) -> impl Iterator<Item = &FoldedLine> {
        self.lines.iter().map(|(_, line)| line)
    }

    /// The lines as they are printed, each with its count.
    pub(crate) fn to_texts(&self) -> Vec<String> {
        self.lines().map(ToString::to_string).collect()
    }
}

/// Removes the numbers from a log line, so that repetitions with different times or counters compare equal. IP
/// addresses and the ports of servers are kept.
fn without_counters(line: &str) -> String {
    let mut shape = String::with_capacity(line.len());
    let mut rest = line;

    while let Some(start) = rest.find(|c: char| c.is_ascii_digit()) {
        let (text, from_number) = rest.split_at(start);
        let length = from_number
            .find(|c: char| !c.is_ascii_digit() && c != '.' && c != ':')
            .unwrap_or(from_number.len());
        let (number, after_number) = from_number.split_at(length);

        shape.push_str(text);
        if let Some(address) = as_address(number.trim_end_matches([':', '.'])) {
            shape.push_str(&address);
        }
        rest = after_number;
    }

    shape + rest
}

/// Returns `number` as an address if it is `IP` or `IP:PORT`, and `None` otherwise. A client's port is left out,
/// because it changes with each connection.
fn as_address(number: &str) -> Option<String> {
    match number.parse::<SocketAddr>() {
        Ok(client) if client.port() >= FIRST_CLIENT_PORT => Some(client.ip().to_string()),
        Ok(server) => Some(server.to_string()),
        Err(_) => Some(number.parse::<IpAddr>().ok()?.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fold(lines: &[&str], max_lines: usize) -> Vec<String> {
        let mut log = FoldedLog::default();
        for line in lines {
            log.push(line, max_lines);
        }
        log.to_texts()
    }

    #[test]
    fn lines_that_differ_in_times_and_client_ports_are_one() {
        let lines = [
            "12:00:01.5 rejected 10.0.0.2:40001",
            "other",
            "12:00:02.25 rejected 10.0.0.2:40002",
        ];

        assert_eq!(
            fold(&lines, 9),
            ["other", "12:00:02.25 rejected 10.0.0.2:40002 (2 times)"]
        );
    }

    #[test]
    fn lines_about_different_servers_stay_apart() {
        let lines = [
            "dial 10.0.0.1:2379: refused",
            "dial 10.0.0.1:2380: refused",
            "dial 10.0.0.2:2380: refused",
        ];

        assert_eq!(fold(&lines, 9), lines);
        assert_eq!(fold(&lines, 2), lines[1..]);
    }
}

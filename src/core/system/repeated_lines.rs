//! Folds the lines of a log that only repeat an earlier one.

use std::collections::VecDeque;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::ops::Range;

use serde::{Deserialize, Serialize};

/// Linux gives the ports from here on to clients, so they differ between two attempts at the same thing.
const FIRST_CLIENT_PORT: u16 = 32_768;
/// kubeadm names each preflight check of a port like `Port-6443`.
const PORT_CHECK_PREFIX: &str = "Port-";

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

#[derive(Clone, Debug)]
struct Entry {
    /// What the line has in common with its repetitions.
    shape: String,
    line: FoldedLine,
}

/// The end of a log, in which each kind of line stands once, where it last occurred.
#[derive(Clone, Debug, Default)]
pub struct FoldedLog {
    entries: VecDeque<Entry>,
}

impl FoldedLog {
    /// Appends a line. If an earlier line differs from it only in its numbers, that line is removed, and its count is
    /// carried over to the new one. The oldest line is dropped if there are then more than `max_lines`.
    pub fn push(&mut self, text: &str, max_lines: usize) {
        let shape = without_counters(text);
        let count = match self.remove_by_shape(&shape) {
            Some(earlier) => earlier.line.count + 1,
            None => 1,
        };

        let line = FoldedLine {
            text: text.to_owned(),
            count,
        };
        self.entries.push_back(Entry { shape, line });

        if self.entries.len() > max_lines {
            self.entries.pop_front();
        }
    }

    fn remove_by_shape(&mut self, shape: &str) -> Option<Entry> {
        let index = self.entries.iter().position(|entry| entry.shape == shape)?;
        self.entries.remove(index)
    }

    pub fn lines(&self) -> impl Iterator<Item = &FoldedLine> {
        self.entries.iter().map(|entry| &entry.line)
    }

    /// The lines as they are printed, each with its count.
    pub fn to_texts(&self) -> Vec<String> {
        self.lines().map(ToString::to_string).collect()
    }
}

/// Removes the numbers from a log line, so that repetitions with different times or counters compare equal. IP
/// addresses and the ports of servers are kept: `try 3 to 10.0.0.1:2379` becomes `try  to 10.0.0.1:2379`.
fn without_counters(line: &str) -> String {
    let mut kept = String::with_capacity(line.len());
    let mut rest = line;

    while let Some(token) = find_numeric_token(rest) {
        kept.push_str(&rest[..token.start]);
        if let Some(address) = address_to_keep(&rest[token.clone()]) {
            kept.push_str(&address);
        } else if kept.ends_with(PORT_CHECK_PREFIX) {
            kept.push_str(&rest[token.clone()]);
        }
        rest = &rest[token.end..];
    }

    kept + rest
}

/// Finds the first digit together with the digits, dots and colons that follow it, such as `7`, `12:30:05.1` or
/// `10.0.0.1:2379`.
fn find_numeric_token(text: &str) -> Option<Range<usize>> {
    let start = text.find(|c: char| c.is_ascii_digit())?;
    let after_number =
        text[start..].trim_start_matches(|c: char| c.is_ascii_digit() || c == '.' || c == ':');
    Some(start..text.len() - after_number.len())
}

/// Returns the address in a run of digits, dots and colons such as `10.0.0.1:2379`, or `None` if the run is no address.
/// A client's port is left out, because it changes with each connection.
fn address_to_keep(text: &str) -> Option<String> {
    let without_punctuation = text.trim_end_matches([':', '.']);
    if let Ok(ip) = without_punctuation.parse::<IpAddr>() {
        return Some(ip.to_string());
    }

    let address: SocketAddr = without_punctuation.parse().ok()?;
    if address.port() >= FIRST_CLIENT_PORT {
        Some(address.ip().to_string())
    } else {
        Some(address.to_string())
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
    fn each_port_that_kubeadm_finds_in_use_keeps_its_line() {
        let lines = [
            "[ERROR Port-6443]: Port 6443 is in use",
            "[ERROR Port-2380]: Port 2380 is in use",
        ];

        assert_eq!(fold(&lines, 9), lines);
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

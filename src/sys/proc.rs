//! Reads the files in `/proc/PID`.

use std::str::FromStr;

/// A field of `stat`, counted from 0 after the command, which may contain spaces and brackets. `None` if the process has ended, also if it
/// is a zombie: its parent has not read its exit status yet.
pub fn stat<T: FromStr>(stat: &str, field: usize) -> Option<T> {
    let fields: Vec<&str> = stat.rsplit_once(") ")?.1.split_whitespace().collect();
    if matches!(fields[..], ["Z" | "X", ..]) {
        None
    } else {
        fields.get(field)?.parse().ok()
    }
}

/// The number after a name at the beginning of a line, as in `status` and `io`.
pub fn number(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| {
        line.strip_prefix(name)?
            .trim()
            .trim_end_matches(" kB")
            .parse()
            .ok()
    })
}

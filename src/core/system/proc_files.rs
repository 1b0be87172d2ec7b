//! Parses the files in `/proc/PID`.

use procfs::FromRead;
use procfs::process::Stat;

/// The unit of times in `stat`: `USER_HZ`, which Linux fixes at 100.
pub const MICROS_PER_TICK: u64 = 10_000;

/// Parses the text of `/proc/PID/stat`. Returns `None` if the text is invalid, or if the process has ended: it is a
/// zombie (state `Z`) or dead (state `X`).
pub fn parse_running_stat(text: &str) -> Option<Stat> {
    let stat = Stat::from_read(text.as_bytes()).ok()?;
    match stat.state {
        'Z' | 'X' => None,
        _ => Some(stat),
    }
}

/// The CPU time of a process in user and kernel mode, without that of its children.
pub fn cpu_micros(stat: &Stat) -> u64 {
    (stat.utime + stat.stime) * MICROS_PER_TICK
}

/// Finds the line that begins with `name` in a file such as `/proc/PID/status`, and returns the number in it. Unlike
/// the parsers of the `procfs` crate, this does not depend on the other lines.
pub fn find_number(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| {
        let value = line.strip_prefix(name)?.trim();
        value.trim_end_matches(" kB").parse().ok()
    })
}

#[cfg(any(test, feature = "test-support"))]
pub mod test_support {
    use std::time::Duration;

    use super::parse_running_stat;

    /// The `stat` of a sleeping process whose name contains a bracket. Times are in ticks.
    pub fn stat_text(user_time: u64, system_time: u64, start_time: u64) -> String {
        let after_start_time = " 0".repeat(30);
        format!(
            "7 (a) b) S 1 7 7 0 -1 0 0 0 0 0 {user_time} {system_time} 3 4 20 0 1 0 {start_time}{after_start_time}\n"
        )
    }

    pub fn is_running(pid: &str) -> bool {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        parse_running_stat(&stat).is_some()
    }

    pub async fn assert_ends_within(pid: &str, limit: Duration) {
        const CHECKS: u32 = 100;

        for _ in 0..CHECKS {
            if !is_running(pid) {
                return;
            }
            tokio::time::sleep(limit / CHECKS).await;
        }
        panic!("process {pid} still runs");
    }
}

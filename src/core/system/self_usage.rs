//! Resource usage of this process.

use std::fs;
use std::time::Duration;

use super::clock::human_duration;
use super::proc_files;
use super::size::human_size;

const BYTES_PER_KIB: u64 = 1024;

/// Usage since the process started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProcessUsage {
    cpu_time: Duration,
    /// Resident memory, in bytes.
    peak_memory: u64,
}

impl ProcessUsage {
    /// What this process has used so far; `None` without `/proc`.
    pub fn current() -> Option<Self> {
        let stat = fs::read_to_string("/proc/self/stat").ok()?;
        let status = fs::read_to_string("/proc/self/status").ok()?;
        Self::parse(&stat, &status)
    }

    fn parse(stat: &str, status: &str) -> Option<Self> {
        let stat = proc_files::parse_running_stat(stat)?;
        let peak_kib = proc_files::find_number(status, "VmHWM:")?;
        Some(Self {
            cpu_time: Duration::from_micros(proc_files::cpu_micros(&stat)),
            peak_memory: peak_kib * BYTES_PER_KIB,
        })
    }

    /// Describes the usage in a sentence. The share of a core is the CPU time divided by `elapsed`.
    pub fn describe(self, elapsed: Duration) -> String {
        // The lower bound avoids a division by zero.
        let nonzero_seconds = elapsed.as_secs_f64().max(f64::MIN_POSITIVE);
        let percent = 100.0 * self.cpu_time.as_secs_f64() / nonzero_seconds;

        format!(
            "{} of CPU time, {percent:.1} % of a core, and at most {} of memory",
            human_duration(self.cpu_time),
            human_size(self.peak_memory)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proc_files::test_support::stat_text;

    #[test]
    fn the_kernels_files_are_read_and_described() {
        let stat = stat_text(45, 25, 1_595_388);
        let usage = ProcessUsage::parse(&stat, "Name:\ta\nVmHWM:\t   31744 kB\n").expect("valid");

        assert_eq!(usage.cpu_time, Duration::from_millis(700));
        assert_eq!(usage.peak_memory, 31 << 20);
        assert_eq!(
            usage.describe(Duration::from_secs(35)),
            "700ms of CPU time, 2.0 % of a core, and at most 31MiB of memory"
        );
        assert_eq!(ProcessUsage::parse("", ""), None);
    }

    #[test]
    fn this_process_has_used_memory() {
        assert!(ProcessUsage::current().is_some_and(|usage| usage.peak_memory > 1 << 20));
    }
}

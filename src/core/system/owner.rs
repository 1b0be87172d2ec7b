//! The process that created something, and whether that process has certainly ended.

use std::str::FromStr;
use std::{fmt, fs};

use nix::errno::Errno;
use nix::sys::signal::kill;
use nix::unistd::Pid;
use sha2::{Digest, Sha256};
use thiserror::Error;

use super::{env, proc_files};

/// Stands for a start time that could not be read.
const UNKNOWN_START: u64 = 0;

/// A process: `PID@STARTTIME@BOOT@NAMESPACE`. Released versions remove an object whose owner has any other form, so no part may be added.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Owner {
    pid: u32,
    /// In clock ticks since boot, because the kernel reuses ids.
    start_ticks: u64,
    /// The first eight digits of the kernel's boot id; empty if unknown.
    boot_id: String,
    /// The number of its PID namespace; empty if unknown.
    namespace: String,
}

/// A text that is not an [`Owner`].
#[derive(Debug, Error, PartialEq, Eq)]
#[error("an owner is written as PID@STARTTIME@BOOT@NAMESPACE")]
pub struct ParseOwnerError;

/// What this process can find out about another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Liveness {
    /// It runs.
    Running,
    /// It has certainly ended.
    Ended,
    /// It may still run.
    Unknown(Uncertainty),
}

/// Why a process may still run although it cannot be seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum Uncertainty {
    /// Its description is damaged or incomplete.
    #[error("its label does not identify its process")]
    Unidentified,
    /// It has another boot id.
    #[error("it was started on another machine, or before this one was restarted")]
    OtherKernel,
    /// It has another PID namespace.
    #[error("it was started in another container or PID namespace")]
    OtherNamespace,
    /// `/proc` is missing, restricted, or belongs to another namespace.
    #[error("its process cannot be looked up in /proc")]
    Hidden,
}

impl Owner {
    /// This process.
    pub fn current() -> Self {
        let stat = read_stat("self").and_then(|text| proc_files::parse_running_stat(&text));
        Self {
            pid: std::process::id(),
            start_ticks: stat.map_or(UNKNOWN_START, |stat| stat.starttime),
            boot_id: boot_id(),
            namespace: pid_namespace(),
        }
    }

    /// Finds out whether the process that `self` describes still runs, as far as the calling process can tell.
    pub fn liveness(&self) -> Liveness {
        match self.check_visible_from(&Self::current()) {
            Ok(()) => self.look_up_process(),
            Err(uncertainty) => Liveness::Unknown(uncertainty),
        }
    }

    /// Its PID, if it still runs and the calling process can see it.
    pub fn running_pid(&self) -> Option<i32> {
        (self.liveness() == Liveness::Running).then_some(self.pid.cast_signed())
    }

    /// Checks that the process `observer` can look up the process `self` by its PID. For that, both must have run on
    /// the same boot of one kernel and in the same PID namespace.
    fn check_visible_from(&self, observer: &Self) -> Result<(), Uncertainty> {
        if !observer.has_boot_id_and_namespace() {
            // The observer cannot read `/proc`.
            Err(Uncertainty::Hidden)
        } else if !self.has_boot_id_and_namespace() {
            Err(Uncertainty::Unidentified)
        } else if self.boot_id != observer.boot_id {
            Err(Uncertainty::OtherKernel)
        } else if self.namespace != observer.namespace {
            Err(Uncertainty::OtherNamespace)
        } else {
            Ok(())
        }
    }

    fn has_boot_id_and_namespace(&self) -> bool {
        !self.boot_id.is_empty() && !self.namespace.is_empty()
    }

    /// Asks the kernel whether the process that `self` describes still runs. PIDs are reused, so the start time that
    /// was recorded in `self` must match too.
    fn look_up_process(&self) -> Liveness {
        let pid = match i32::try_from(self.pid) {
            Ok(pid) if pid > 0 => pid,
            _ => return Liveness::Unknown(Uncertainty::Unidentified),
        };

        if !process_exists(pid) {
            return Liveness::Ended;
        }

        let Some(stat_text) = read_stat(&pid.to_string()) else {
            // It exists, but `/proc` does not show it.
            return Liveness::Unknown(Uncertainty::Hidden);
        };
        let Some(stat) = proc_files::parse_running_stat(&stat_text) else {
            // It is a zombie.
            return Liveness::Ended;
        };

        if self.start_ticks == UNKNOWN_START {
            Liveness::Unknown(Uncertainty::Unidentified)
        } else if stat.starttime == self.start_ticks {
            Liveness::Running
        } else {
            // A later process has the same PID.
            Liveness::Ended
        }
    }
}

impl fmt::Display for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}@{}@{}@{}",
            self.pid, self.start_ticks, self.boot_id, self.namespace
        )
    }
}

impl FromStr for Owner {
    type Err = ParseOwnerError;

    /// Parses `PID@STARTTIME@BOOT@NAMESPACE`, which identifies the process that owns a container or another object. The
    /// start time is in clock ticks since boot, and the last two parts are the kernel's boot id and the PID namespace.
    fn from_str(text: &str) -> Result<Self, ParseOwnerError> {
        let parts: Vec<&str> = text.split('@').collect();
        let [pid, start_ticks, boot_id, namespace] = parts[..] else {
            return Err(ParseOwnerError);
        };

        Ok(Self {
            pid: pid.parse().map_err(|_| ParseOwnerError)?,
            start_ticks: start_ticks.parse().map_err(|_| ParseOwnerError)?,
            boot_id: boot_id.to_owned(),
            namespace: namespace.to_owned(),
        })
    }
}

/// Whether a process with this PID exists, even if `/proc` hides it because it belongs to another user.
fn process_exists(pid: i32) -> bool {
    // Without a signal, `kill` only looks for the process.
    let no_signal = None;
    kill(Pid::from_raw(pid), no_signal) != Err(Errno::ESRCH)
}

/// Returns the name of this machine for display: the variable `JOINDER_MACHINE`, or else the host name.
pub fn machine_name() -> Option<String> {
    if let Some(name) = env::var("JOINDER_MACHINE") {
        return Some(name);
    }
    let host_name = fs::read_to_string("/proc/sys/kernel/hostname").ok()?;
    Some(host_name.trim().to_owned())
}

/// Identifies this machine across restarts; `None` if it has no machine id.
pub fn machine_fingerprint() -> Option<String> {
    let machine_id = fs::read_to_string("/etc/machine-id").ok()?;
    let host_name = fs::read_to_string("/proc/sys/kernel/hostname").ok()?;
    fingerprint(machine_id.trim(), host_name.trim())
}

/// Hashes a machine id and a host name to 16 hexadecimal digits. `None` if the id is zero or not hexadecimal.
///
/// The id is hashed because it is confidential (machine-id(5)). The host name is included because copies of one disk image often
/// share their id.
fn fingerprint(machine_id: &str, host_name: &str) -> Option<String> {
    let id_as_number = u128::from_str_radix(machine_id, 16).ok()?;
    if id_as_number == 0 {
        return None;
    }

    let digest = Sha256::digest(format!("joinder {machine_id} {host_name}"));
    let first_bytes: [u8; 8] = *digest.first_chunk()?;
    Some(format!("{:016x}", u64::from_be_bytes(first_bytes)))
}

/// When this machine was started, by its wall clock.
pub fn boot_time() -> Option<jiff::Timestamp> {
    let stat = fs::read_to_string("/proc/stat").ok()?;
    let seconds = proc_files::find_number(&stat, "btime")?;
    jiff::Timestamp::from_second(i64::try_from(seconds).ok()?).ok()
}

/// The first eight digits of the id that the kernel chooses at each boot; empty if it cannot be read.
fn boot_id() -> String {
    fs::read_to_string("/proc/sys/kernel/random/boot_id")
        .unwrap_or_default()
        .chars()
        .take(8)
        .collect()
}

/// The number of this process' PID namespace, as in `pid:[4026531836]`.
fn pid_namespace() -> String {
    let link = fs::read_link("/proc/self/ns/pid").unwrap_or_default();
    link.to_string_lossy()
        .chars()
        .filter(char::is_ascii_digit)
        .collect()
}

/// Reads `/proc/PROCESS/stat`, where `process` is a PID or `self`.
///
/// Returns `None` if the file cannot be read, or if its values cannot be compared with those that other processes see.
/// That is the case if `/proc` belongs to another PID namespace, or if a time namespace shifts the start times.
fn read_stat(process: &str) -> Option<String> {
    if !is_proc_of_own_namespace() || is_boot_time_shifted() {
        return None;
    }
    fs::read_to_string(format!("/proc/{process}/stat")).ok()
}

/// Whether `/proc` shows the PID namespace of this process. If so, the link `/proc/self` points to this process's PID.
fn is_proc_of_own_namespace() -> bool {
    let own_pid = std::process::id().to_string();
    fs::read_link("/proc/self").is_ok_and(|target| target.to_str() == Some(&own_pid))
}

/// Whether this process is in a time namespace in which the kernel adds an offset to the start times of all processes.
fn is_boot_time_shifted() -> bool {
    // The file has a line `boottime SECONDS NANOSECONDS`.
    let offsets = fs::read_to_string("/proc/self/timens_offsets").unwrap_or_default();
    let offset = offsets
        .lines()
        .find_map(|line| line.strip_prefix("boottime"))
        .unwrap_or_default();
    offset.split_whitespace().any(|number| number != "0")
}

#[cfg(test)]
mod tests {
    use super::Uncertainty::{Hidden, OtherKernel, OtherNamespace, Unidentified};
    use super::*;

    /// Above the kernel's limit for process ids.
    const UNUSED_PID: u32 = 1 << 23;

    #[test]
    fn a_process_has_ended_only_if_that_is_certain() {
        let current = Owner::current();
        let ended = Owner {
            pid: UNUSED_PID,
            ..current.clone()
        };

        for (owner, liveness) in [
            (current.clone(), Liveness::Running),
            (ended.clone(), Liveness::Ended),
            (
                Owner {
                    start_ticks: current.start_ticks + 1,
                    ..current.clone()
                },
                Liveness::Ended,
            ),
            (
                Owner {
                    start_ticks: UNKNOWN_START,
                    ..current.clone()
                },
                Liveness::Unknown(Unidentified),
            ),
            (Owner { pid: 0, ..current }, Liveness::Unknown(Unidentified)),
            (
                Owner {
                    boot_id: "00000000".into(),
                    ..ended.clone()
                },
                Liveness::Unknown(OtherKernel),
            ),
            (
                Owner {
                    boot_id: String::new(),
                    ..ended.clone()
                },
                Liveness::Unknown(Unidentified),
            ),
            (
                Owner {
                    namespace: "1".into(),
                    ..ended
                },
                Liveness::Unknown(OtherNamespace),
            ),
        ] {
            assert_eq!(owner.liveness(), liveness, "{owner}");
        }
    }

    #[test]
    fn two_machines_without_proc_are_not_the_same_one() {
        let without_proc: Owner = "7@0@@".parse().expect("an owner");
        assert_eq!(without_proc.check_visible_from(&without_proc), Err(Hidden));
    }

    #[test]
    fn the_released_form_is_read_and_written() {
        let label = "4711@1595388@0a1b2c3d@4026531836";
        assert_eq!(label.parse::<Owner>().expect("an owner").to_string(), label);
        assert_eq!("12".parse::<Owner>(), Err(ParseOwnerError));
    }

    #[test]
    fn a_missing_machine_id_identifies_nothing_and_a_cloned_one_not_alone() {
        for missing in ["", "uninitialized", &"0".repeat(32)] {
            assert_eq!(fingerprint(missing, "a"), None);
        }

        let id = "0123456789abcdef".repeat(2);
        assert_ne!(
            fingerprint(&id, "a").expect("valid"),
            fingerprint(&id, "b").expect("valid")
        );
    }
}

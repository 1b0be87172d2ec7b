//! What an exit code and the last log lines say about the end of etcd.

use nix::sys::signal::Signal;

use super::LogTail;
use joinder_model::event::ProcessEnd;
use joinder_system::clock::Stamp;

/// A shell reports the end by a signal as this plus the signal's number.
pub(super) const SIGNAL_BASE: i32 = 128;
/// Go exits so after a panic, but also if the first process of a container gets a SIGTERM that it does not handle yet.
const GO_ABORT_CODE: i32 = 2;

#[derive(Clone, Debug, Default)]
pub(super) struct Exit {
    pub(super) time: Stamp,
    /// As a shell reports it.
    pub(super) code: i32,
    pub(super) is_out_of_memory: bool,
    pub(super) log: LogTail,
}

impl Exit {
    pub(super) fn classify(&self) -> ProcessEnd {
        let is_by = |signal: Signal| self.code == SIGNAL_BASE + signal as i32;
        let is_early_sigterm = self.code == GO_ABORT_CODE && self.log.ends_in_normal_operation();

        if self.code == 0 || is_by(Signal::SIGTERM) {
            ProcessEnd::Orderly
        } else if self.is_out_of_memory {
            ProcessEnd::OutOfMemory
        } else if is_early_sigterm || (is_by(Signal::SIGKILL) && self.log.shows_shutdown()) {
            // A shutdown that outlasts its grace period ends with SIGKILL.
            ProcessEnd::Orderly
        } else if is_by(Signal::SIGKILL) {
            ProcessEnd::Killed
        } else {
            ProcessEnd::Failed {
                exit_code: self.code,
                message: self.log.find_fatal_error(),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: &str = r#"{"level":"info","msg":"starting an etcd server"}"#;
    const SHUTDOWN: &str = r#"{"level":"info","msg":"received signal; shutting down"}"#;
    const FATAL: &str = r#"{"level":"fatal","msg":"discovery failed","error":"member 1 has already been bootstrapped"}"#;

    fn classify(code: i32, is_out_of_memory: bool, lines: &[&str]) -> ProcessEnd {
        let exit = Exit {
            code,
            is_out_of_memory,
            log: LogTail::from_text(&lines.join("\n")),
            ..Exit::default()
        };
        exit.classify()
    }

    fn failed(exit_code: i32, message: &str) -> ProcessEnd {
        let message = Some(message.to_owned());
        ProcessEnd::Failed { exit_code, message }
    }

    #[test]
    fn an_end_on_sigterm_is_orderly_whatever_its_exit_code() {
        for (code, lines) in [
            (0, &[START, SHUTDOWN][..]),
            (143, &[START]),
            (137, &[START, SHUTDOWN]),
            (2, &[START]),
        ] {
            assert_eq!(classify(code, false, lines), ProcessEnd::Orderly, "{code}");
        }
    }

    #[test]
    fn the_shutdown_of_an_earlier_process_does_not_hide_a_kill() {
        assert_eq!(classify(137, false, &[]), ProcessEnd::Killed);
        assert_eq!(
            classify(137, false, &[START, SHUTDOWN, START]),
            ProcessEnd::Killed
        );
        assert_eq!(classify(137, true, &[SHUTDOWN]), ProcessEnd::OutOfMemory);
    }

    #[test]
    fn a_panic_is_no_sigterm_even_if_its_first_line_is_missing() {
        for lines in [&[][..], &["\tmain.go:31 +0x28"]] {
            assert_ne!(classify(2, false, lines), ProcessEnd::Orderly);
        }
    }

    #[test]
    fn a_component_of_kubernetes_fails_with_its_last_error() {
        let lines = [
            r#"E0109 10:00:00.1 1 leaderelection.go:445] "Error retrieving lease lock""#,
            r#"E0109 10:00:00.2 1 controllermanager.go:340] "leaderelection lost""#,
            r#"I0109 10:00:00.3 1 gc.go:12] "Shutting down""#,
        ];
        assert_eq!(
            classify(1, false, &lines),
            failed(1, r#""leaderelection lost""#)
        );
    }

    #[test]
    fn a_failure_has_the_error_from_the_log() {
        let from_runtime = [
            &format!("2027-01-05T10:00:00.1Z stderr F {START}"),
            "2027-01-05T10:00:00.2Z stderr F panic: tocommit(9) is out of range",
            "2027-01-05T10:00:00.2Z stderr F \tmain.go:31 +0x28",
        ];
        assert_eq!(
            classify(2, false, &from_runtime),
            failed(2, "panic: tocommit(9) is out of range")
        );
        assert_eq!(
            classify(1, false, &[START, FATAL]),
            failed(
                1,
                "discovery failed: member 1 has already been bootstrapped"
            )
        );
        assert_eq!(
            classify(2, false, &["flag provided but not defined: -x", "Usage:"]),
            failed(2, "flag provided but not defined: -x")
        );
    }
}

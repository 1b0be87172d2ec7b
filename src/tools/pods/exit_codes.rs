//! The exit codes of docs/reference/exit-codes.md that a Job tells apart.

pub(super) const EXIT_UNEXPECTED: u8 = 1;
pub(super) const EXIT_TEST_FAILED: u8 = 100;
const EXIT_LEFTOVERS: u8 = 101;
pub(super) const EXIT_INCONCLUSIVE: u8 = 102;
pub(super) const EXIT_TERMINATED: u8 = 143;

/// The codes for a wrong command line or a wrong file. Another attempt would fail in the same way.
pub(super) const HOPELESS_EXIT_CODES: [u8; 2] = [2, 3];
/// The codes besides 0 with which a part has done its work. Such a part is not run again, because repeating a failed
/// test would falsify the failure rate.
pub(super) const RESULT_EXIT_CODES: [u8; 3] = [EXIT_TEST_FAILED, EXIT_LEFTOVERS, EXIT_INCONCLUSIVE];

/// Returns whether a command that exits with this code has done its work, whether its tests have passed or not.
pub(super) fn is_work_done(exit_code: u8) -> bool {
    exit_code == 0 || RESULT_EXIT_CODES.contains(&exit_code)
}

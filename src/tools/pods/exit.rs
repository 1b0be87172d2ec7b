//! The exit code of each error of `--on kubernetes`.

use crate::PodsError;
use joinder_frontend::Exit;

pub fn classify_pods_error(error: &PodsError) -> Exit {
    match error {
        PodsError::BadTemplate(_) | PodsError::AbsolutePath(_) => Exit::BadFile,
        PodsError::OtherInputs(_) => Exit::BadCommandLine,
        PodsError::FailedInPod { exit_code, .. } => classify_exit_code_of_pod(*exit_code),
        PodsError::DynamicBinary
        | PodsError::OtherArchitecture(_)
        | PodsError::NoKubectl(_)
        | PodsError::NoContext(_)
        | PodsError::Unreachable(_)
        | PodsError::Kubectl { .. }
        | PodsError::MissingRights(_)
        | PodsError::InboxInUse(_)
        | PodsError::CannotStart { .. }
        | PodsError::OtherVersion { .. }
        | PodsError::ConnectionLost { .. }
        | PodsError::UnusableResult(_)
        | PodsError::File { .. } => Exit::BadEnvironment,
    }
}

/// A pod runs the user's command line with the user's files, so a mistake in those is reported as it would be here.
fn classify_exit_code_of_pod(exit_code: u8) -> Exit {
    if exit_code == Exit::BadCommandLine.code() {
        Exit::BadCommandLine
    } else if exit_code == Exit::BadFile.code() {
        Exit::BadFile
    } else {
        Exit::BadEnvironment
    }
}

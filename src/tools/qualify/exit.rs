//! The exit code of each error of `qualify`. For that of a comparison's result, see `exit_code` in `command/qualify_args.rs`.

use crate::{DiffError, QualifyError};
use joinder_frontend::Exit;

pub fn classify_diff_error(error: &DiffError) -> Exit {
    match error {
        DiffError::NotKubeadm { .. }
        | DiffError::WrongVersion { .. }
        | DiffError::NoStamp { .. }
        | DiffError::NoCoverage
        | DiffError::UnknownScenario(_) => Exit::BadCommandLine,
        DiffError::Scenarios(_) => Exit::Unexpected,
        DiffError::Engine(_)
        | DiffError::Session(_)
        | DiffError::Covdata(_)
        | DiffError::Prepare { .. }
        | DiffError::WriteFile { .. }
        | DiffError::Stopped => Exit::BadEnvironment,
    }
}

pub fn classify_qualify_error(error: &QualifyError) -> Exit {
    match error {
        QualifyError::SameContents { .. }
        | QualifyError::WrongVersion { .. }
        | QualifyError::NotTheRelease { .. } => Exit::BadCommandLine,
        QualifyError::Image(_)
        | QualifyError::CreateFolder { .. }
        | QualifyError::OpenFolder { .. }
        | QualifyError::ShareLock(_)
        | QualifyError::WaitForLock(_)
        | QualifyError::ReadLedger(_)
        | QualifyError::WriteFile { .. }
        | QualifyError::NoResults(_)
        | QualifyError::Deliver(_) => Exit::BadEnvironment,
    }
}

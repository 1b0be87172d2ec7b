//! The exit code of each error of `explore`.

use crate::ExploreError;
use joinder_frontend::{Exit, classify};

pub fn classify_explore_error(error: &ExploreError) -> Exit {
    match error {
        // The user has named a task that cannot be explored, or a folder that belongs to another search.
        ExploreError::UnknownTask { .. }
        | ExploreError::UnsuitableTask { .. }
        | ExploreError::NoPoints { .. }
        | ExploreError::OtherSearch(_) => Exit::BadCommandLine,
        ExploreError::FailsWithoutFault { .. } => Exit::Failed,
        ExploreError::RepeatedSetupFailure { .. }
        | ExploreError::FolderInUse(_)
        | ExploreError::DamagedJournal { .. }
        | ExploreError::File { .. } => Exit::BadEnvironment,
        // joinder has generated that workflow itself, so this is a bug in joinder.
        ExploreError::InvalidWorkflow(_) => Exit::Unexpected,
        ExploreError::Run(cause) => classify(cause),
    }
}

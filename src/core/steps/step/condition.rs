//! Conditions that steps wait for.

use std::fmt::Display;

use joinder_model::event::MemberStatus;
use joinder_system::wait::Attempt;

/// What a check found instead of its condition. The wait goes on, and shows this if its time is up.
///
/// Errors convert to it, so a check can use `?` for a node that does not answer yet.
#[derive(Debug)]
pub(super) struct NotYet {
    pub(super) observation: String,
}

impl<T: Display> From<T> for NotYet {
    fn from(observation: T) -> Self {
        Self {
            observation: observation.to_string(),
        }
    }
}

pub(super) fn to_attempt<T>(result: Result<T, NotYet>) -> Attempt<T> {
    match result {
        Ok(value) => Attempt::Done(value),
        Err(not_yet) => Attempt::NotYet(not_yet.observation),
    }
}

pub(super) fn check_knows_leader(status: &MemberStatus) -> Result<(), NotYet> {
    if !status.knows_leader() {
        return Err("it knows no leader".into());
    }
    Ok(())
}

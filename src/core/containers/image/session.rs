//! What every operation on images needs from its caller.

use super::error::ImageError;
use crate::engine::ContainerEngine;
use joinder_system::stop::Stop;

/// Receives messages about the progress, one line each.
pub(crate) type OnProgress<'a> = dyn Fn(&str) + Send + Sync + 'a;

/// The engine to work in, the user's request to stop, and where the progress is reported.
#[derive(Clone, Copy)]
pub(crate) struct Session<'a> {
    pub(crate) engine: &'a dyn ContainerEngine,
    pub(crate) stop: &'a Stop,
    pub(crate) on_progress: &'a OnProgress<'a>,
}

impl Session<'_> {
    pub(crate) fn report(&self, message: &str) {
        (self.on_progress)(message);
    }

    /// Passes on the `result` of some work, and makes sure that the user learns what could not be removed afterwards:
    /// as a part of the error if the work has failed, and as warnings otherwise.
    pub(crate) fn pass_on_and_report_leftovers<T>(
        &self,
        result: Result<T, ImageError>,
        leftovers: &[String],
    ) -> Result<T, ImageError> {
        let value = result.map_err(|error| error.with_leftovers(leftovers))?;
        self.warn_about_leftovers(leftovers);
        Ok(value)
    }

    /// Tells the user what could not be removed after work that has otherwise succeeded.
    pub(crate) fn warn_about_leftovers(&self, leftovers: &[String]) {
        for leftover in leftovers {
            self.report(&format!("warning: cannot remove {leftover}"));
        }
    }
}

//! Talks to the container [`engine`], and finds, pulls or builds each [`image`] that a cluster needs.
//!
//! Knows nothing of workflows or of running clusters.

pub mod engine;
pub mod image;

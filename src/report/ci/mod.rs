//! What CI systems read.

pub(crate) mod github;
pub(crate) mod gitlab;
pub(crate) mod junit;

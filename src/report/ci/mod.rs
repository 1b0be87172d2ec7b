//! What CI systems read.

pub(super) mod github;
pub(super) mod gitlab;
pub(super) mod junit;
mod junit_xml;
pub(super) mod test_result;

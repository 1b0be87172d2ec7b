//! What CI systems read.

pub(super) mod github;
pub(super) mod gitlab;
pub(super) mod junit;
pub(super) mod test_result;
mod xml_writer;

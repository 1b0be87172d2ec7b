//! Reads the files in `causes/`, and shows them as a manual.

pub(crate) mod catalog;
#[cfg(test)]
pub(crate) mod doc_page;
pub(crate) mod known_bugs;
pub(crate) mod manual;
pub(crate) mod message_part;
pub(crate) mod pattern;
pub(crate) mod template;

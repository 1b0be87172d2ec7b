//! `joinder qualify`: runs the examples with two versions of Kubernetes, and writes a page with what differs.

mod catalog;
mod folder;
mod images;
mod rounds;
mod verb;

pub(super) use verb::{QualifyArgs, qualify};

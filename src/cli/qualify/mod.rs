//! `joinder qualify`: runs the examples with two versions of Kubernetes, and writes a page with what differs.

mod catalog;
mod command;
mod folder;
mod images;
mod rounds;

pub(super) use command::{QualifyArgs, qualify};

//! Reads everything that kubeadm has written in a cluster, field by field, so that two moments or two builds can be compared.

pub mod credentials;
mod facts;
mod fields;
mod file_facts;
mod files;
mod objects;
mod take;

pub use fields::{FieldCache, Segment, split_document};

//! How workflows are planned: the rules of the language, and the known bugs that are shipped.

#[path = "../common/assertions.rs"]
mod assertions;
mod bugs;
#[path = "../common/files.rs"]
mod files;
mod language;
mod own_cluster;
mod versions;
mod written;

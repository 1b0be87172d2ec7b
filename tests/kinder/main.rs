//! kinder's language and verbs from outside: the binary with real processes, and stand-ins for `kinder` and `docker`. Needs no engine.

mod actions;
mod artifacts;
#[path = "../common/assertions.rs"]
mod assertions;
mod bench;
mod docs;
mod e2e;
#[path = "../common/files.rs"]
mod files;
mod language;
mod migrate;
mod name;
mod runs;
mod shapes;
mod stops;
mod support;
mod watch;

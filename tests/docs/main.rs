//! The documentation and the JSON Schema agree with the program. `JOINDER_UPDATE=1` rewrites the generated files.

mod language;
mod pages;
mod reference;
mod schema;

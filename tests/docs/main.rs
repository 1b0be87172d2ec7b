//! The documentation and the JSON Schema agree with the program. `JOINDER_UPDATE=1` rewrites the generated files.

mod broken_probes;
mod ci_cache;
mod confined_curl;
#[path = "../common/files.rs"]
mod files;
mod installers;
mod language;
mod markdown;
mod pages;
mod printed_blocks;
mod recorded_output;
mod recovery;
mod reference;
mod schema;
#[cfg(feature = "schema-tests")]
mod schema_validator;
mod scripts;
mod secrets;
mod stub_machine;
mod verifiers;

//! Masks secrets in texts, in data and in the output of programs. `SECURITY.md` has the rules.
//!
//! | to mask | change |
//! |---|---|
//! | the value of another variable, flag or field | `secret_names` |
//! | a secret that is recognised by its format | `secret_formats` |
//! | a value in another syntax after its name | `name_value_pairs` |
//! | a value that joinder has made or read | nothing: call [`remember`] of `known_values` |
//! | a value that only YAML shows to be secret, in an error about a file | `src/core/model/workflow/file/yaml_secrets.rs` |
//! | less | `ordinary_values` |
//!
//! `mask_text`, `mask_data` and `mask_output` apply these rules. Output needs its own, because one secret may span several lines.

mod base64_forms;
mod known_values;
mod mask_data;
mod mask_output;
mod mask_text;
mod name_value_pairs;
mod ordinary_values;
#[cfg(test)]
mod password_tests;
mod replacement;
mod secret_formats;
mod secret_names;
mod value_bounds;

pub use known_values::{remember, remember_variable};
pub use mask_data::{mask_data, mask_json, remember_from};
pub use mask_output::{LineRedactor, Redactor};
pub use mask_text::{find_secrets, mask};
pub use name_value_pairs::find_secret_argument;
pub use ordinary_values::is_ordinary_in_text;
pub use replacement::MASK;
pub use secret_names::is_secret_name;
pub use value_bounds::find_leading_value;

//! Masks all strings in data of any type, by way of its JSON form, so that no field can be forgotten.

use std::borrow::Cow;
use std::collections::BTreeSet;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::known_values::{mask_known_secrets, remember};
use super::mask_text::mask;
use super::name_value_pairs::{find_login_password, find_named_values};
use super::ordinary_values::{is_harmless_value, reads_like_a_flag};
use super::replacement::MASK;
use super::secret_names::{is_flag, is_in_capitals, is_secret_name, takes_login};
use super::value_bounds::list_possible_values;

/// Returns a copy of `data` with its secrets masked, or `None` if nothing was masked. A secret stays where a mask would
/// make the copy an invalid `T`, as in a date.
pub fn mask_data<T: Serialize + DeserializeOwned>(data: &T) -> Option<T> {
    let mut json = serde_json::to_value(data).ok()?;
    let secret_count = mask_all(&mut json);
    if secret_count == 0 {
        return None;
    }

    match serde_json::from_value(json) {
        Ok(masked) => Some(masked),
        // Some mask has made the copy invalid, so each of the secrets is tried separately.
        Err(_) => mask_secrets_one_by_one(data, secret_count),
    }
}

/// Returns a copy of `data` with each secret masked whose mask leaves it a valid `T`, or `None` if there is no such
/// secret. A mask is not valid within a date, an address or the name of an enum variant, for example.
///
/// The secrets are identified by their order in the JSON form of `data`, which has `secret_count` of them.
fn mask_secrets_one_by_one<T: Serialize + DeserializeOwned>(
    data: &T,
    secret_count: usize,
) -> Option<T> {
    let mut indexes_to_mask = BTreeSet::new();
    let mut last_valid_copy = None;

    for secret_index in 0..secret_count {
        indexes_to_mask.insert(secret_index);
        match copy_with_secrets_masked(data, &indexes_to_mask) {
            Some(copy) => last_valid_copy = Some(copy),
            None => {
                indexes_to_mask.remove(&secret_index);
            }
        }
    }
    last_valid_copy
}

/// Returns a copy of `data` in which only the secrets with these indexes are masked, if that is still a valid `T`.
fn copy_with_secrets_masked<T: Serialize + DeserializeOwned>(
    data: &T,
    indexes: &BTreeSet<usize>,
) -> Option<T> {
    let mut json = serde_json::to_value(data).ok()?;
    SecretMasker::new(Selection::Only(indexes)).mask_value(&mut json);
    serde_json::from_value(json).ok()
}

/// Returns a copy of a JSON value with all its secrets masked.
pub fn mask_json(json: &Value) -> Value {
    let mut masked = json.clone();
    mask_all(&mut masked);
    masked
}

/// Masks all secrets in `json`, and returns how many there were.
fn mask_all(json: &mut Value) -> usize {
    let mut masker = SecretMasker::new(Selection::All);
    masker.mask_value(json);
    masker.secret_count
}

/// Which secrets of a JSON value are masked.
#[derive(Clone, Copy)]
enum Selection<'a> {
    All,
    /// Those with these indexes. Secrets are numbered from 0 in the order in which they are found, which is always the same.
    Only(&'a BTreeSet<usize>),
}

/// Walks through a JSON value, counts its secrets, and masks the selected ones.
struct SecretMasker<'a> {
    selection: Selection<'a>,
    secret_count: usize,
}

impl<'a> SecretMasker<'a> {
    fn new(selection: Selection<'a>) -> Self {
        Self {
            selection,
            secret_count: 0,
        }
    }

    /// Counts a secret that was just found, and returns whether it is to be masked.
    fn count_secret_and_check_selected(&mut self) -> bool {
        let index = self.secret_count;
        self.secret_count += 1;
        match self.selection {
            Selection::All => true,
            Selection::Only(indexes) => indexes.contains(&index),
        }
    }

    /// Masks the secrets in a JSON value, at any depth. If `self.selection` names only some secrets, the others stay.
    fn mask_value(&mut self, json: &mut Value) {
        match json {
            Value::String(text) => {
                if let Some(masked) = masked_if_secret(text) {
                    self.replace_secret_if_selected(json, masked.into());
                }
            }
            // YAML reads a password of digits as a number.
            Value::Number(number) => {
                if is_known_secret(&number.to_string()) {
                    self.replace_secret_if_selected(json, MASK.into());
                }
            }
            Value::Array(items) => self.mask_array(items),
            Value::Object(map) => self.mask_object(map),
            Value::Null | Value::Bool(_) => {}
        }
    }

    fn replace_secret_if_selected(&mut self, secret: &mut Value, masked: Value) {
        if self.count_secret_and_check_selected() {
            *secret = masked;
        }
    }

    /// Masks the selected secrets in a JSON array, which may be a command line: first each item that follows a flag such as
    /// `--token`, then the secrets within the items.
    fn mask_array(&mut self, items: &mut [Value]) {
        for index in find_secret_arguments(items) {
            self.replace_secret_if_selected(&mut items[index], MASK.into());
        }

        for item in items {
            self.mask_value(item);
        }
    }

    /// Masks the secrets in the values of a JSON object, and then those in its keys. Secrets are numbered as they are
    /// found, and only those whose numbers are in `self.selection` are masked.
    fn mask_object(&mut self, map: &mut Map<String, Value>) {
        if is_variable_with_secret(map) {
            self.replace_secret_if_selected(&mut map["value"], MASK.into());
        }
        for value in map.values_mut() {
            self.mask_value(value);
        }

        // A key cannot be changed in place, so its entry is removed and inserted again.
        let keys_with_secret: Vec<String> = map
            .keys()
            .filter(|key| masked_if_secret(key).is_some())
            .cloned()
            .collect();
        for key in keys_with_secret {
            if self.count_secret_and_check_selected() {
                let value = map.remove(&key).unwrap_or_default();
                map.insert(mask(&key).into_owned(), value);
            }
        }
    }
}

/// Whether an object is an entry of a container's `env` such as `{name: API_TOKEN, value: …}`.
fn is_variable_with_secret(map: &Map<String, Value>) -> bool {
    let (Some(Value::String(name)), Some(Value::String(value))) =
        (map.get("name"), map.get("value"))
    else {
        return false;
    };
    is_in_capitals(name) && is_secret_name(name) && !is_harmless_value(value)
}

/// Whether the whole text is a secret whose value is known, such as that of an environment variable.
fn is_known_secret(text: &str) -> bool {
    mask_known_secrets(text) == MASK
}

/// The text with its secrets masked. `None` if it has no secret.
fn masked_if_secret(text: &str) -> Option<String> {
    match mask(text) {
        Cow::Owned(masked) => Some(masked),
        Cow::Borrowed(_) => None,
    }
}

/// The indexes of the arguments of a command line that are secrets because they follow a flag such as `--token`.
/// Harmless values, such as paths and very short words, are left out.
fn find_secret_arguments(arguments: &[Value]) -> Vec<usize> {
    let mut indexes = Vec::new();
    for index in 1..arguments.len() {
        if let Some(previous) = arguments[index - 1].as_str()
            && let Some(argument) = arguments[index].as_str()
            && (expects_secret_argument(previous) || is_login_argument(previous, argument))
            && !reads_like_a_flag(argument)
            && !is_harmless_value(argument)
        {
            indexes.push(index);
        }
    }
    indexes
}

fn is_login_argument(flag: &str, argument: &str) -> bool {
    takes_login(flag) && find_login_password(argument).is_some()
}

/// Whether an argument is a flag whose value is secret and stands in the next argument: `--token`, but not `--token=x`.
fn expects_secret_argument(argument: &str) -> bool {
    let includes_value = argument.contains(['=', ' ']);
    is_flag(argument) && !includes_value && is_secret_name(argument)
}

/// Finds the values that a flag, a key or an assignment in `data` names as secret, and masks them everywhere from now on.
pub fn remember_from(data: &impl Serialize) {
    if let Ok(json) = serde_json::to_value(data) {
        remember_from_json(&json);
    }
}

/// Adds the secrets in `json`, at any depth, to the values that are masked everywhere.
fn remember_from_json(json: &Value) {
    match json {
        Value::String(text) => remember_from_text(text),
        Value::Array(items) => remember_from_array(items),
        Value::Object(map) => remember_from_object(map),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Remembers the secrets that follow their name in a text, as in `TOKEN=x`.
fn remember_from_text(text: &str) {
    for range in find_named_values(text) {
        list_possible_values(&text[range]).for_each(remember);
    }
}

/// Remembers the items that follow a flag such as `--token`, and the secrets within all items.
fn remember_from_array(items: &[Value]) {
    for index in find_secret_arguments(items) {
        remember_scalar(&items[index]);
    }
    for item in items {
        remember_from_json(item);
    }
}

/// Remembers the values of keys such as `password`, and the secrets within all values.
fn remember_from_object(map: &Map<String, Value>) {
    for (key, value) in map {
        if is_secret_name(key) {
            remember_scalar(value);
        }
        remember_from_json(value);
    }
}

fn remember_scalar(json: &Value) {
    match json {
        Value::String(text) => remember(text),
        Value::Number(number) => remember(&number.to_string()),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use serde_json::json;

    use super::*;

    #[test]
    fn values_keys_and_arguments_are_masked_at_any_depth() {
        let token = "nested.0123456789abcdef";
        let data = json!({"a": [{token: token}], "argv": ["--password", "after-flag-1", "secret", "my-object-1"]});

        let expected =
            json!({"a": [{MASK: MASK}], "argv": ["--password", MASK, "secret", "my-object-1"]});
        assert_eq!(mask_data(&data), Some(expected.clone()));
        assert_eq!(mask_data(&expected), None);
    }

    #[test]
    fn a_value_that_was_named_once_is_masked_without_its_name() {
        remember_from(
            &json!({"env": {"DB_PASSWORD": 918_273_645}, "args": ["--api-key", "named-once-1"]}),
        );

        assert_eq!(
            mask_json(&json!([918_273_645, "x named-once-1"])),
            json!([MASK, "x [redacted]"])
        );
    }

    #[test]
    fn a_secret_that_is_also_a_typed_value_is_masked_in_the_texts() {
        let address = Ipv4Addr::new(192, 0, 2, 199);
        remember(&address.to_string());

        assert_eq!(
            mask_data(&(address, address.to_string())),
            Some((address, MASK.to_owned()))
        );
    }
}

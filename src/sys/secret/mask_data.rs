//! Masks all strings in data of any type, by way of its JSON form, so that no field can be forgotten.

use std::borrow::Cow;
use std::collections::BTreeSet;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::known_values::{remember, replace_known};
use super::mask_text::mask;
use super::name_value_pairs::find_named_values;
use super::ordinary_values::is_ordinary;
use super::replacement::MASK;
use super::secret_names::is_secret_name;

/// Returns a copy of `data` with its secrets masked. `None` if it has no secret, or if no masked form of it is a valid `T`.
pub fn mask_data<T: Serialize + DeserializeOwned>(data: &T) -> Option<T> {
    let mut json = serde_json::to_value(data).ok()?;
    let secret_count = mask_all(&mut json);
    if secret_count == 0 {
        return None;
    }

    match serde_json::from_value(json) {
        Ok(masked) => Some(masked),
        Err(_) => mask_where_type_allows(data, secret_count),
    }
}

/// Masks the `secret_count` secrets in `data` one after the other, and skips each one whose mask would not be a valid `T`. That
/// happens if a secret is by chance also part of a date, an address or the name of a variant. `None` if all are skipped.
fn mask_where_type_allows<T: Serialize + DeserializeOwned>(
    data: &T,
    secret_count: usize,
) -> Option<T> {
    let mut indexes_to_mask = BTreeSet::new();
    let mut last_valid_copy = None;

    for secret_index in 0..secret_count {
        indexes_to_mask.insert(secret_index);
        let mut json = serde_json::to_value(data).ok()?;
        mask_selected(&mut json, &|index| indexes_to_mask.contains(&index));

        match serde_json::from_value(json) {
            Ok(copy) => last_valid_copy = Some(copy),
            Err(_) => {
                indexes_to_mask.remove(&secret_index);
            }
        }
    }
    last_valid_copy
}

/// A copy without secrets.
pub fn mask_json(json: &Value) -> Value {
    let mut masked = json.clone();
    mask_all(&mut masked);
    masked
}

/// Masks all secrets in `json`, and returns how many there were.
fn mask_all(json: &mut Value) -> usize {
    mask_selected(json, &|_index| true)
}

/// Numbers the secrets in `json` from 0, masks those whose number `is_selected` accepts, and returns how many secrets there are.
fn mask_selected(json: &mut Value, is_selected: &dyn Fn(usize) -> bool) -> usize {
    let mut secret_count = 0;
    let mut should_mask_next = || {
        let index = secret_count;
        secret_count += 1;
        is_selected(index)
    };

    mask_value(json, &mut should_mask_next);
    secret_count
}

/// Masks the secrets in a JSON value, at any depth. `should_mask` is called once for each secret that is found, always in the same
/// order, and decides whether that one is masked.
fn mask_value(json: &mut Value, should_mask: &mut dyn FnMut() -> bool) {
    match json {
        Value::String(text) => {
            // `mask` returns an owned text only if it has found a secret.
            if let Cow::Owned(masked) = mask(text)
                && should_mask()
            {
                *text = masked;
            }
        }
        // YAML reads a password of digits as a number
        Value::Number(number) if replace_known(&number.to_string()) == MASK && should_mask() => {
            *json = MASK.into();
        }
        Value::Array(items) => mask_array(items, should_mask),
        Value::Object(map) => mask_object(map, should_mask),
        _ => {}
    }
}

/// Masks the secrets in a JSON array, which may be a command line: first each item that follows a flag such as `--token`, then the
/// secrets within the items. `should_mask` decides for each secret.
fn mask_array(items: &mut [Value], should_mask: &mut dyn FnMut() -> bool) {
    for index in find_secret_arguments(items) {
        if should_mask() {
            items[index] = MASK.into();
        }
    }

    for item in items {
        mask_value(item, should_mask);
    }
}

/// Masks the secrets in the values of a JSON object, and then those in its keys. `should_mask` decides for each secret.
fn mask_object(map: &mut Map<String, Value>, should_mask: &mut dyn FnMut() -> bool) {
    for value in map.values_mut() {
        mask_value(value, should_mask);
    }

    let secret_keys: Vec<String> = map
        .keys()
        .filter(|key| matches!(mask(key), Cow::Owned(_)))
        .cloned()
        .collect();
    for key in secret_keys {
        if should_mask() {
            let value = map.remove(&key).unwrap_or_default();
            map.insert(mask(&key).into_owned(), value);
        }
    }
}

/// The indexes of the arguments of a command line that are secrets because they follow a flag such as `--token`.
fn find_secret_arguments(arguments: &[Value]) -> Vec<usize> {
    let mut indexes = Vec::new();
    for index in 1..arguments.len() {
        let (Some(previous), Some(argument)) =
            (arguments[index - 1].as_str(), arguments[index].as_str())
        else {
            continue;
        };

        let follows_flag = previous.starts_with('-') && !previous.contains(['=', ' ']);
        let is_flag = argument.starts_with('-');
        if follows_flag && is_secret_name(previous) && !is_flag && !is_ordinary(argument) {
            indexes.push(index);
        }
    }
    indexes
}

/// Finds the values that a flag, a key or an assignment in `data` names as secret, and masks them everywhere from now on.
pub fn remember_from(data: &impl Serialize) {
    if let Ok(json) = serde_json::to_value(data) {
        remember_from_json(&json);
    }
}

/// Adds the secrets in `json` to the values that are masked everywhere. They are recognised by the name before them: in a text
/// (`TOKEN=x`), in a list of arguments (`--token`, `x`), or as the key of an object.
fn remember_from_json(json: &Value) {
    match json {
        Value::String(text) => {
            for range in find_named_values(text) {
                remember(&text[range]);
            }
        }
        Value::Array(items) => {
            for index in find_secret_arguments(items) {
                remember_scalar(&items[index]);
            }
            items.iter().for_each(remember_from_json);
        }
        Value::Object(map) => {
            for (key, value) in map {
                if is_secret_name(key) {
                    remember_scalar(value);
                }
                remember_from_json(value);
            }
        }
        _ => {}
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

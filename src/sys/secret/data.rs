//! Masks all strings in data of any type, by way of its JSON form, so that no field can be forgotten.

use std::borrow::Cow;
use std::collections::BTreeSet;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::known::{remember, replace_known};
use super::rules::{MASK, is_ordinary, is_secret_name};
use super::text::{find_named_values, mask};

/// A copy without secrets; `None` if it has no secret.
pub fn mask_data<T: Serialize + DeserializeOwned>(data: &T) -> Option<T> {
    let mut json = serde_json::to_value(data).ok()?;
    let secret_count = mask_selected(&mut json, &|_| true);
    if secret_count == 0 {
        return None;
    }
    serde_json::from_value(json)
        .ok()
        .or_else(|| mask_free_text(data, secret_count))
}

/// Masks only where the type allows any text. A secret may by chance be part of a date, an address or the name of a variant.
fn mask_free_text<T: Serialize + DeserializeOwned>(data: &T, secret_count: usize) -> Option<T> {
    let mut selected = BTreeSet::new();
    let mut result = None;

    for index in 0..secret_count {
        selected.insert(index);
        let mut json = serde_json::to_value(data).ok()?;
        mask_selected(&mut json, &|index| selected.contains(&index));

        match serde_json::from_value(json) {
            Ok(valid) => result = Some(valid),
            Err(_) => {
                selected.remove(&index);
            }
        }
    }
    result
}

/// A copy without secrets.
pub fn mask_json(json: &Value) -> Value {
    let mut json = json.clone();
    mask_selected(&mut json, &|_| true);
    json
}

/// Numbers the strings with secrets from 0, masks the selected ones, and returns how many there are.
fn mask_selected(json: &mut Value, is_selected: &dyn Fn(usize) -> bool) -> usize {
    let mut count = 0;
    mask_value(json, &mut || {
        count += 1;
        is_selected(count - 1)
    });
    count
}

/// Asks `should_mask` once for each secret, always in the same order.
fn mask_value(json: &mut Value, should_mask: &mut dyn FnMut() -> bool) {
    match json {
        Value::String(text) => {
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

fn mask_array(items: &mut [Value], should_mask: &mut dyn FnMut() -> bool) {
    for index in find_flag_values(items) {
        if should_mask() {
            items[index] = MASK.into();
        }
    }

    for item in items {
        mask_value(item, should_mask);
    }
}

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

/// The indexes of the arguments that follow flags such as `--token`.
fn find_flag_values(arguments: &[Value]) -> Vec<usize> {
    let mut indexes = Vec::new();
    for (index, pair) in arguments.windows(2).enumerate() {
        let [Value::String(flag), Value::String(value)] = pair else {
            continue;
        };
        let is_flag = flag.starts_with('-') && !flag.contains(['=', ' ']);
        if is_flag && is_secret_name(flag) && !value.starts_with('-') && !is_ordinary(value) {
            indexes.push(index + 1);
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

fn remember_from_json(json: &Value) {
    match json {
        Value::String(text) => {
            for range in find_named_values(text) {
                remember(&text[range]);
            }
        }
        Value::Array(items) => {
            for index in find_flag_values(items) {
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

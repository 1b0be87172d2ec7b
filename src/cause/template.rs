//! Sentences and commands with places for values: `remove member {member}`.

use std::collections::BTreeMap;

/// Longer words are not a name, an address or a path.
pub(super) const MAX_VALUE_LENGTH: usize = 120;

/// Names, addresses and paths that the input has shown.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct PlaceholderValues {
    by_name: BTreeMap<String, String>,
}

impl PlaceholderValues {
    /// Adds a value, unless `name` already has a value or this value is unsafe to copy into a shell.
    pub(super) fn add(&mut self, name: &str, value: &str) {
        if is_safe_in_command(value) {
            self.by_name
                .entry(name.to_owned())
                .or_insert_with(|| value.to_owned());
        }
    }

    pub(super) fn add_missing(&mut self, other: &Self) {
        for (name, value) in &other.by_name {
            self.add(name, value);
        }
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.by_name.get(name).map(String::as_str)
    }

    /// Replaces each `{name}` by its value. Without a value, `remove {member}` becomes `remove MEMBER`.
    pub(super) fn fill(&self, template: &str) -> String {
        let mut text = String::new();
        let mut rest = template;

        while let Some((before, from_name)) = rest.split_once('{')
            && let Some((name, after)) = from_name.split_once('}')
        {
            text.push_str(before);
            match self.get(name) {
                Some(value) => text.push_str(value),
                None if name == "node" => text.push_str("the joining node"),
                None => text.push_str(&name.to_uppercase()),
            }
            rest = after;
        }

        text + rest
    }
}

/// Values end up in commands that people copy. So a value must have nothing that a shell would interpret, and no `@`,
/// before which a password can stand.
fn is_safe_in_command(value: &str) -> bool {
    let is_plain_word = value
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "-_.:/[]=+,".contains(c));
    is_plain_word && (1..=MAX_VALUE_LENGTH).contains(&value.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_that_a_shell_would_interpret_is_not_filled_in() {
        let mut values = PlaceholderValues::default();
        values.add("member", "1;reboot");
        values.add("path", "/etc/a.yaml");

        assert_eq!(
            values.fill("remove {member}, copy {path}"),
            "remove MEMBER, copy /etc/a.yaml"
        );
    }
}

//! Sentences and commands with places for values: `remove member {member}`.

use std::collections::BTreeMap;

/// Longer words are not a name, an address or a path.
pub(super) const MAX_VALUE_LENGTH: usize = 120;

/// Names, addresses and paths that the input has shown, by the name of their place.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Values(BTreeMap<String, String>);

impl Values {
    /// Keeps the first value for each name. Values end up in commands that people copy, so one that a shell would interpret is dropped,
    /// as is one with `@`, before which a password can stand.
    pub(super) fn add(&mut self, name: &str, value: &str) {
        let is_plain_word = value
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "-_.:/[]=+,".contains(c));

        if is_plain_word && (1..=MAX_VALUE_LENGTH).contains(&value.len()) {
            self.0
                .entry(name.to_owned())
                .or_insert_with(|| value.to_owned());
        }
    }

    pub(super) fn add_all(&mut self, other: &Self) {
        for (name, value) in &other.0 {
            self.add(name, value);
        }
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// Fills in a template. A place without a value gets its name in capitals, for the reader to fill in.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_that_a_shell_would_interpret_is_not_filled_in() {
        let mut values = Values::default();
        values.add("member", "1;reboot");
        values.add("path", "/etc/a.yaml");

        assert_eq!(
            values.fill("remove {member}, copy {path}"),
            "remove MEMBER, copy /etc/a.yaml"
        );
    }
}

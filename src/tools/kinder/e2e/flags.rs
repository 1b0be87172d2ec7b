//! Flags for ginkgo and a test suite: parsed, completed, and joined again.

use anyhow::bail;

/// `--NAME=VALUE`, in the order of first use; if a name is repeated, the last value counts.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Flags(Vec<Flag>);

#[derive(Debug, PartialEq, Eq)]
struct Flag {
    name: String,
    value: String,
}

impl Flag {
    /// Parses `--NAME=VALUE`. Only the value may be empty.
    fn parse(word: &str) -> Option<Self> {
        let (name, value) = word.strip_prefix("--")?.split_once('=')?;
        if name.is_empty() {
            return None;
        }
        Some(Self {
            name: name.to_owned(),
            value: value.to_owned(),
        })
    }
}

impl Flags {
    /// Parses flags that are separated by spaces, as in `--a=b --c=d`.
    pub(super) fn parse(text: &str) -> anyhow::Result<Self> {
        let mut flags = Self::default();
        for word in text.split_ascii_whitespace() {
            let Some(flag) = Flag::parse(word) else {
                bail!("{word:?}: write each flag as --NAME=VALUE, without spaces");
            };
            flags.set(&flag.name, &flag.value);
        }
        Ok(flags)
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        self.0.iter().any(|flag| flag.name == name)
    }

    pub(super) fn set(&mut self, name: &str, value: &str) {
        match self.find_mut(name) {
            Some(flag) => value.clone_into(&mut flag.value),
            None => self.0.push(Flag {
                name: name.to_owned(),
                value: value.to_owned(),
            }),
        }
    }

    pub(super) fn set_default(&mut self, name: &str, value: &str) {
        if !self.contains(name) {
            self.set(name, value);
        }
    }

    /// Adds `pattern` as an alternative to the regular expression in the flag `name`. If the flag is not set, sets it
    /// to `pattern`.
    pub(super) fn add_pattern(&mut self, name: &str, pattern: &str) {
        match self.find_mut(name) {
            Some(flag) => flag.value = format!("{}|{pattern}", flag.value),
            None => self.set(name, pattern),
        }
    }

    pub(super) fn arguments(&self) -> Vec<String> {
        self.0
            .iter()
            .map(|flag| format!("--{}={}", flag.name, flag.value))
            .collect()
    }

    fn find_mut(&mut self, name: &str) -> Option<&mut Flag> {
        self.0.iter_mut().find(|flag| flag.name == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_keep_their_order_and_the_last_of_a_name_counts() {
        let mut flags = Flags::parse(" --b=1  --a=x=y --b=2 --c= ").expect("fine");
        flags.set_default("a", "no");
        flags.add_pattern("skip", "one");
        flags.add_pattern("skip", "two");

        assert_eq!(
            flags.arguments().join(" "),
            "--b=2 --a=x=y --c= --skip=one|two"
        );
        assert_eq!(Flags::parse("").expect("fine"), Flags::default());
    }

    #[test]
    fn what_is_no_flag_with_a_value_is_named() {
        for text in ["--v", "-v=1", "x", "--=1", "--a=1 b"] {
            let error = Flags::parse(text).expect_err(text).to_string();
            assert!(error.contains("--NAME=VALUE"), "{error}");
        }
    }
}

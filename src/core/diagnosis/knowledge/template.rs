//! Sentences and commands with places for values: `remove member {member}`.

use std::collections::BTreeMap;

/// Longer words are not a name, an address or a path.
pub(crate) const MAX_VALUE_LENGTH: usize = 120;

/// The settings that kubeadm's preflight checks want to be 1.
const CHECKED_SYSCTLS: [&str; 5] = [
    "/proc/sys/net/ipv4/ip_forward",
    "/proc/sys/net/ipv6/conf/all/forwarding",
    "/proc/sys/net/ipv6/conf/default/forwarding",
    "/proc/sys/net/bridge/bridge-nf-call-iptables",
    "/proc/sys/net/bridge/bridge-nf-call-ip6tables",
];

/// Names, addresses and paths that the input has shown.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PlaceholderValues {
    by_name: BTreeMap<String, String>,
}

impl PlaceholderValues {
    /// Adds a value, unless `name` already has a value or this value is unsafe to copy into a command.
    pub(crate) fn add(&mut self, name: &str, value: &str) {
        if is_safe_in_command(value) && has_type_of(name, value) {
            self.by_name
                .entry(name.to_owned())
                .or_insert_with(|| value.to_owned());
        }
    }

    pub(crate) fn add_missing(&mut self, other: &Self) {
        for (name, value) in &other.by_name {
            self.add(name, value);
        }
    }

    pub(crate) fn remove(&mut self, name: &str) {
        self.by_name.remove(name);
    }

    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.by_name.get(name).map(String::as_str)
    }

    /// Replaces each `{name}` by its value. Without a value, `remove {member}` becomes `remove MEMBER`.
    pub(crate) fn fill(&self, template: &str) -> String {
        let mut text = String::new();
        let mut rest = template;

        while let Some((before, from_name)) = rest.split_once('{') {
            text.push_str(before);
            let Some((name, after)) = split_off_name(from_name) else {
                // The shell and kubectl's JSONPath have braces too.
                text.push('{');
                rest = from_name;
                continue;
            };
            match self.get(name) {
                Some(value) => text.push_str(value),
                None if name == "node" => text.push_str("the affected node"),
                None => text.push_str(&name.to_uppercase()),
            }
            rest = after;
        }

        text + rest
    }
}

/// Splits `name} rest`, if that is the name of a placeholder.
fn split_off_name(text: &str) -> Option<(&str, &str)> {
    let (name, rest) = text.split_once('}')?;
    let is_name = !name.is_empty() && name.chars().all(|c| c.is_ascii_lowercase() || c == '_');
    is_name.then_some((name, rest))
}

/// Values end up in commands that people copy. So a value must have nothing that a shell would interpret, and no `@`,
/// before which a password can stand.
fn is_safe_in_command(value: &str) -> bool {
    let is_plain_word = value
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "-_.:/[]=+,".contains(c));
    is_plain_word && (1..=MAX_VALUE_LENGTH).contains(&value.len())
}

/// Whether a value is what its placeholder stands for. A log can have `--all` in the place of a name.
fn has_type_of(name: &str, value: &str) -> bool {
    match name {
        "member" | "learner" | "voter" => u64::from_str_radix(value, 16).is_ok_and(|id| id != 0),
        "port" => value.parse::<u16>().is_ok(),
        "path" | "folder" | "data_dir" => value.starts_with('/') && !value.contains(".."),
        "sysctl" => CHECKED_SYSCTLS.contains(&value),
        "flag" => true,
        _ => value.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '[' || c == ':'),
    }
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

//! Finds the addresses and host names in the texts of a configuration.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use serde_json::Value;

/// What stands for a machine, or for several.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Mention {
    Address(IpAddr),
    Range(IpNet),
    /// A word that is a host by its place: in a URL, before a port, or in a list of hosts. In lower case.
    Name(String),
    /// Any other word with a dot, which may be a host that is known from elsewhere. In lower case.
    Word(String),
}

impl Mention {
    /// A value that is nothing but a host, whatever it looks like: people also write placeholders there.
    pub(super) fn of_host(host: &str) -> Self {
        match host.trim_matches(['[', ']']).parse() {
            Ok(address) => Self::Address(address),
            Err(_) => Self::Name(host.to_lowercase()),
        }
    }

    /// Whether it means the same in every cluster: loopback, all interfaces, or a Service.
    pub(super) fn is_universal(&self) -> bool {
        match self {
            Self::Address(address) => address.is_loopback() || address.is_unspecified(),
            Self::Range(range) => range.addr().is_loopback() || range.addr().is_unspecified(),
            Self::Name(name) | Self::Word(name) => {
                let is_service =
                    name.split('.').any(|label| label == "svc") || name.ends_with("cluster.local");
                is_service
                    || matches!(
                        name.as_str(),
                        "localhost" | "localhost.localdomain" | "kubernetes" | "kubernetes.default"
                    )
            }
        }
    }
}

impl std::fmt::Display for Mention {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Address(address) => address.fmt(f),
            Self::Range(range) => range.fmt(f),
            Self::Name(name) | Self::Word(name) => f.write_str(name),
        }
    }
}

/// Splits `HOST`, `HOST:PORT` or `[IPV6]:PORT`.
pub(super) fn split_endpoint(endpoint: &str) -> (&str, Option<&str>) {
    match endpoint.rsplit_once(':') {
        Some((host, port)) if !host.contains(':') || host.ends_with(']') => (host, Some(port)),
        _ => (endpoint, None),
    }
}

/// Calls `visit` for each text in a document, with the name of its key, or of its flag or variable.
pub(super) fn visit_texts(
    value: &mut Value,
    field: &str,
    visit: &mut impl FnMut(&str, &mut String),
) {
    match value {
        Value::String(text) => visit(field, text),
        Value::Array(items) => {
            for item in items {
                visit_texts(item, field, visit);
            }
        }
        Value::Object(fields) => {
            let flag = fields
                .get("name")
                .and_then(Value::as_str)
                .map(str::to_owned);
            for (key, child) in fields {
                let field = flag.as_deref().filter(|_| key == "value").unwrap_or(key);
                visit_texts(child, field, visit);
            }
        }
        _ => {}
    }
}

/// Returns the text with each mention replaced for which `replace` has a replacement. With `is_host_list`, every word is a host.
pub(super) fn replace_mentions(
    text: &str,
    is_host_list: bool,
    mut replace: impl FnMut(&Mention) -> Option<String>,
) -> String {
    let mut result = String::new();
    let mut offset = 0;

    while let Some(character) = text[offset..].chars().next() {
        let (before, rest) = text.split_at(offset);
        let found = find_address(before, rest).or_else(|| find_name(before, rest, is_host_list));
        let replaced = found.and_then(|(mention, length)| Some((replace(&mention)?, length)));

        if let Some((replacement, length)) = replaced {
            result += &replacement;
            offset += length;
        } else {
            // A word that stays may still have an address in it, as in `etcd-10.0.0.1`.
            result.push(character);
            offset += character.len_utf8();
        }
    }
    result
}

fn is_name_char(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '.' | '-' | '_')
}

fn leading(text: &str, is_part: impl Fn(char) -> bool) -> &str {
    &text[..text.len() - text.trim_start_matches(is_part).len()]
}

/// The address or range that `rest` begins with, and its length.
fn find_address(before: &str, rest: &str) -> Option<(Mention, usize)> {
    let (address, length) = find_ipv4(before, rest).or_else(|| find_ipv6(before, rest))?;

    // In a URL, a slash after the address begins the path, and not the length of a prefix.
    let is_in_url = before.ends_with("//");
    if let Some(after_slash) = rest[length..].strip_prefix('/')
        && !is_in_url
    {
        let digits = leading(after_slash, |c| c.is_ascii_digit());
        if let Some(range) = digits
            .parse()
            .ok()
            .and_then(|prefix| IpNet::new(address, prefix).ok())
        {
            return Some((Mention::Range(range), length + "/".len() + digits.len()));
        }
    }
    Some((Mention::Address(address), length))
}

fn find_ipv4(before: &str, rest: &str) -> Option<(IpAddr, usize)> {
    let is_inside_number = before
        .trim_end_matches('.')
        .ends_with(|c: char| c.is_ascii_digit());
    if is_inside_number {
        return None;
    }

    let digits_and_dots = leading(rest, |c| c.is_ascii_digit() || c == '.').trim_end_matches('.');
    let address: Ipv4Addr = digits_and_dots.parse().ok()?;
    // A name such as `10.0.0.1.example.com` is replaced as a whole.
    let after = &rest[digits_and_dots.len()..];
    let begins_name = !before.ends_with(is_name_char)
        && after
            .strip_prefix('.')
            .is_some_and(|after| after.starts_with(char::is_alphabetic));
    (!begins_name).then_some((address.into(), digits_and_dots.len()))
}

fn find_ipv6(before: &str, rest: &str) -> Option<(IpAddr, usize)> {
    if before.ends_with(|c: char| c.is_ascii_alphanumeric() || c == ':') {
        return None;
    }

    let candidate = leading(rest, |c| c.is_ascii_alphanumeric() || c == ':' || c == '.');
    let address: Ipv6Addr = candidate.parse().ok()?;
    Some((address.into(), candidate.len()))
}

/// The name that `rest` begins with, and its length. `*.` and `.` before a domain are not part of it.
fn find_name(before: &str, rest: &str, is_host_list: bool) -> Option<(Mention, usize)> {
    let is_inside_word = before
        .strip_suffix('.')
        .unwrap_or(before)
        .ends_with(is_name_char);
    if is_inside_word || !rest.starts_with(|c: char| c.is_ascii_alphanumeric()) {
        return None;
    }

    let word = leading(rest, is_name_char).trim_end_matches('.');
    let after = &rest[word.len()..];
    let is_part_of_address = !word.contains(char::is_alphabetic)
        || before.ends_with([':', '['])
        || after.starts_with("://");
    if is_part_of_address || find_ipv6(before, rest).is_some() {
        return None;
    }

    let has_port = after
        .strip_prefix(':')
        .is_some_and(|port| port.starts_with(|c: char| c.is_ascii_digit()));
    let is_host = is_host_list || before.ends_with("://") || (has_port && word.contains('.'));
    let name = word.to_lowercase();
    match (is_host, word.contains('.')) {
        (true, _) => Some((Mention::Name(name), word.len())),
        (false, true) => Some((Mention::Word(name), word.len())),
        (false, false) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mark(text: &str, is_host_list: bool) -> String {
        replace_mentions(text, is_host_list, |mention| match mention {
            _ if mention.is_universal() => None,
            Mention::Address(_) => Some("ADDRESS".into()),
            Mention::Range(_) => Some("RANGE".into()),
            Mention::Name(_) => Some("NAME".into()),
            Mention::Word(_) => None,
        })
    }

    #[test]
    fn hosts_are_found_wherever_flags_have_them() {
        for (text, expected) in [
            (
                "https://127.0.0.1:2379,https://192.0.2.11:2379",
                "https://127.0.0.1:2379,https://ADDRESS:2379",
            ),
            (
                "a=https://[2001:db8::a]:2380,b=https://[::1]:2380",
                "a=https://[ADDRESS]:2380,b=https://[::1]:2380",
            ),
            (
                "192.0.2.1,2001:db8::1,192.0.2.0/24,0.0.0.0/0",
                "ADDRESS,ADDRESS,RANGE,0.0.0.0/0",
            ),
            ("https://192.0.2.1/2/keys", "https://ADDRESS/2/keys"),
            ("https://Login.example.org/issuer", "https://NAME/issuer"),
            ("http://proxy:3128", "http://NAME:3128"),
            ("https://192.0.2.1.example.org", "https://NAME"),
            ("tracing.example.org:4317", "NAME:4317"),
            ("etcd-192.0.2.1", "etcd-ADDRESS"),
        ] {
            assert_eq!(mark(text, false), expected);
        }
    }

    #[test]
    fn other_texts_stay() {
        for text in [
            "https://kubernetes.default.svc.cluster.local",
            "unix:///run/containerd/containerd.sock",
            "node-role.kubernetes.io/control-plane=",
            "system:bootstrappers:kubeadm:default-node-token",
            "v1.36.3",
            "1.2.840.113549.1.1",
            "memory.available<100Mi",
            "24h0m0s",
            "größe",
        ] {
            assert_eq!(mark(text, false), text);
        }
    }

    #[test]
    fn in_a_list_of_hosts_every_word_is_one() {
        assert_eq!(
            mark(
                "master1,*.example.org,.svc,localhost,127.0.0.1,::1,fd00::/8,kubernetes.default",
                true
            ),
            "NAME,*.NAME,.svc,localhost,127.0.0.1,::1,RANGE,kubernetes.default"
        );
    }
}

//! Finds the addresses and host names in the texts of a configuration.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::IpNet;
use serde_json::Value;

use crate::split_endpoint;

/// An address, a range of addresses or a host name, as a user's file has it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum WrittenHost {
    Address(IpAddr),
    Range(IpNet),
    /// A word that is a host by its place: in a URL, before a port, or in a list of hosts. In lower case.
    Name(String),
    /// Any other word with a dot, which may be a host that is known from elsewhere. In lower case.
    PossibleName(String),
}

impl WrittenHost {
    /// A value that is nothing but a host, whatever it looks like: people also write placeholders there.
    pub(crate) fn of_host(host: &str) -> Self {
        match host.trim_matches(['[', ']']).parse() {
            Ok(address) => Self::Address(address),
            Err(_) => Self::Name(host.to_lowercase()),
        }
    }

    /// Returns the host of `HOST` or `HOST:PORT`.
    pub(crate) fn of_endpoint(endpoint: &str) -> Self {
        let (host, _port) = split_endpoint(endpoint);
        Self::of_host(host)
    }

    pub(crate) fn as_address(&self) -> Option<IpAddr> {
        match self {
            Self::Address(address) => Some(*address),
            _ => None,
        }
    }

    /// Whether it means the same in every cluster: loopback, all interfaces, or a Service.
    pub(crate) fn is_local_or_service(&self) -> bool {
        match self {
            Self::Address(address) => address.is_loopback() || address.is_unspecified(),
            Self::Range(range) => range.addr().is_loopback() || range.addr().is_unspecified(),
            Self::Name(name) | Self::PossibleName(name) => {
                is_loopback_name(name) || is_service_name(name)
            }
        }
    }
}

impl std::fmt::Display for WrittenHost {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Address(address) => address.fmt(f),
            Self::Range(range) => range.fmt(f),
            Self::Name(name) | Self::PossibleName(name) => f.write_str(name),
        }
    }
}

fn is_loopback_name(name: &str) -> bool {
    matches!(name, "localhost" | "localhost.localdomain")
}

/// Whether only the cluster's DNS knows a name. People also give machines names such as `lb.cluster.local` or
/// `login.svc.example.com`.
fn is_service_name(name: &str) -> bool {
    let labels: Vec<&str> = name.split('.').collect();
    matches!(
        labels[..],
        ["kubernetes"]
            | ["kubernetes", "default"]
            | ["kubernetes", "default", "svc", ..]
            | ["cluster", "local"]
            | [.., "svc"]
            | [.., "svc", "cluster", "local"]
    )
}

/// Calls `visit` for each text in a document, with the name of its key, or of its flag or variable.
pub(crate) fn visit_texts(document: &mut Value, visit: &mut impl FnMut(&str, &mut String)) {
    visit_texts_of_field("", document, visit);
}

fn visit_texts_of_field(field: &str, value: &mut Value, visit: &mut impl FnMut(&str, &mut String)) {
    match value {
        Value::String(text) => visit(field, text),
        Value::Array(items) => {
            for item in items {
                visit_texts_of_field(field, item, visit);
            }
        }
        Value::Object(map) => {
            let name = map.get("name").and_then(Value::as_str).map(str::to_owned);
            for (key, child) in map {
                // In `{name: node-ip, value: 10.0.0.1}`, the address belongs to the field `node-ip`.
                let field = match &name {
                    Some(name) if key == "value" => name,
                    _ => key,
                };
                visit_texts_of_field(field, child, visit);
            }
        }
        _ => {}
    }
}

/// Calls `replace` with each address and host name in a text, and puts its result, if any, in that place.
///
/// `is_host_list` says that the text has nothing but hosts, as `certSANs` does, so that every word is a host name.
pub(crate) fn replace_hosts(
    text: &str,
    is_host_list: bool,
    mut replace: impl FnMut(&WrittenHost) -> Option<String>,
) -> String {
    let mut result = String::new();
    let mut offset = 0;

    while let Some(character) = text[offset..].chars().next() {
        let (before, rest) = text.split_at(offset);
        let token = find_address(before, rest).or_else(|| find_name(before, rest, is_host_list));

        if let Some(token) = token
            && let Some(replacement) = replace(&token.host)
        {
            result += &replacement;
            offset += token.length;
        } else {
            // Advance by only one character, because a word may have an address in it, as in `etcd-10.0.0.1`.
            result.push(character);
            offset += character.len_utf8();
        }
    }
    result
}

/// Returns the addresses and host names in a text. With `is_host_list`, every word counts as a host name.
pub(crate) fn find_hosts(text: &str, is_host_list: bool) -> Vec<WrittenHost> {
    let mut hosts = Vec::new();
    replace_hosts(text, is_host_list, |host| {
        hosts.push(host.clone());
        None
    });
    hosts
}

fn is_name_char(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '.' | '-' | '_')
}

fn leading_chars(text: &str, is_part: impl Fn(char) -> bool) -> &str {
    &text[..text.len() - text.trim_start_matches(is_part).len()]
}

/// A host at the start of a text.
struct Token {
    host: WrittenHost,
    /// How many bytes of the text it takes up.
    length: usize,
}

/// Finds an address such as `10.0.0.1`, or a range such as `10.0.0.0/24`, at the start of `rest`.
fn find_address(before: &str, rest: &str) -> Option<Token> {
    let (address, length) = find_ipv4(before, rest).or_else(|| find_ipv6(before, rest))?;

    // In a URL, a slash after the address begins the path, and not the length of a prefix.
    let is_in_url = before.ends_with("//");
    if !is_in_url && let Some((range, suffix_length)) = parse_range(address, &rest[length..]) {
        return Some(Token {
            host: WrittenHost::Range(range),
            length: length + suffix_length,
        });
    }

    Some(Token {
        host: WrittenHost::Address(address),
        length,
    })
}

/// If the text after an address begins with a suffix such as `/24`, returns the range and the length of that suffix.
fn parse_range(address: IpAddr, after_address: &str) -> Option<(IpNet, usize)> {
    let digits = leading_chars(after_address.strip_prefix('/')?, |c| c.is_ascii_digit());
    let range = IpNet::new(address, digits.parse().ok()?).ok()?;
    Some((range, "/".len() + digits.len()))
}

/// Returns the IPv4 address that `rest` begins with, and its length. `before` is the text that precedes `rest`.
fn find_ipv4(before: &str, rest: &str) -> Option<(IpAddr, usize)> {
    // In `110.0.0.1` or `1.10.0.0.1`, no address begins at `10`.
    let is_inside_number = before
        .trim_end_matches('.')
        .ends_with(|c: char| c.is_ascii_digit());
    if is_inside_number {
        return None;
    }

    let candidate = leading_chars(rest, |c| c.is_ascii_digit() || c == '.').trim_end_matches('.');
    let address: Ipv4Addr = candidate.parse().ok()?;

    // `10.0.0.1.example.com` is a host name. But `etcd-10.0.0.1.log` is only a word with an address in it.
    let is_start_of_word = !before.ends_with(is_name_char);
    let is_start_of_name = is_start_of_word && begins_with_domain(&rest[candidate.len()..]);
    if is_start_of_name {
        return None;
    }
    Some((address.into(), candidate.len()))
}

/// Returns whether a text begins with a dot and a letter, as `.example.com` does.
fn begins_with_domain(text: &str) -> bool {
    text.strip_prefix('.')
        .is_some_and(|domain| domain.starts_with(char::is_alphabetic))
}

/// Returns whether a text begins with a colon and a digit, as `:6443` does.
fn begins_with_port(text: &str) -> bool {
    text.strip_prefix(':')
        .is_some_and(|port| port.starts_with(|c: char| c.is_ascii_digit()))
}

fn find_ipv6(before: &str, rest: &str) -> Option<(IpAddr, usize)> {
    if before.ends_with(|c: char| c.is_ascii_alphanumeric() || c == ':') {
        return None;
    }

    let candidate = leading_chars(rest, |c| c.is_ascii_alphanumeric() || c == ':' || c == '.');
    let address: Ipv6Addr = candidate.parse().ok()?;
    Some((address.into(), candidate.len()))
}

/// Finds a host name at the start of `rest`, or a word with a dot that may be a host name. `before` is the text that
/// precedes `rest`.
fn find_name(before: &str, rest: &str, is_host_list: bool) -> Option<Token> {
    let word = find_word(before, rest)?;
    let after = &rest[word.len()..];

    let is_number = !word.contains(char::is_alphabetic);
    let is_url_scheme = after.starts_with("://");
    // In `[fd00::ab]`, `fd00` and `ab` only look like names.
    let is_in_ipv6_address = before.ends_with([':', '[']) || find_ipv6(before, rest).is_some();
    if is_number || is_url_scheme || is_in_ipv6_address {
        return None;
    }

    let has_dot = word.contains('.');
    // As in `https://registry`.
    let is_host_of_url = before.ends_with("://");
    // As in `api.example.com:6443`.
    let is_domain_with_port = has_dot && begins_with_port(after);
    let host = if is_host_list || is_host_of_url || is_domain_with_port {
        WrittenHost::Name(word.to_lowercase())
    } else if has_dot {
        WrittenHost::PossibleName(word.to_lowercase())
    } else {
        return None;
    };

    Some(Token {
        host,
        length: word.len(),
    })
}

/// Returns the word that begins where `rest` begins. In `*.example.org`, a word begins at `example`, but not at `org`.
fn find_word<'a>(before: &str, rest: &'a str) -> Option<&'a str> {
    let before_dot = before.strip_suffix('.').unwrap_or(before);
    let is_inside_word = before_dot.ends_with(is_name_char);
    if is_inside_word || !rest.starts_with(|c: char| c.is_ascii_alphanumeric()) {
        return None;
    }

    Some(leading_chars(rest, is_name_char).trim_end_matches('.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mark(text: &str, is_host_list: bool) -> String {
        replace_hosts(text, is_host_list, |host| match host {
            _ if host.is_local_or_service() => None,
            WrittenHost::Address(_) => Some("ADDRESS".into()),
            WrittenHost::Range(_) => Some("RANGE".into()),
            WrittenHost::Name(_) => Some("NAME".into()),
            WrittenHost::PossibleName(_) => None,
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

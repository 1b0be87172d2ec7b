//! Tells whether an entry of a log reports an error, and what it says. It knows klog, etcd's JSON and containerd's logfmt.

use serde_json::Value;

use joinder_model::event::upstream::klog;

/// In a line without a level, one of these shows an error.
const WORDS_OF_ERRORS: [&str; 11] = [
    "error",
    "fail",
    "fatal",
    "panic",
    "denied",
    "refused",
    "cannot",
    "unable",
    "invalid",
    "forbidden",
    "[alert]",
];
/// How Go programs begin their last words.
const STARTS_OF_FATAL_LINES: [&str; 4] = ["panic: ", "fatal error: ", "Error: ", "[FATAL] "];
const LAST_MESSAGE_OF_KUBERNETES: &str = "command failed";
/// Of an ID such as a container's, this many characters are kept.
const SHORT_ID_LENGTH: usize = 12;

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ErrorMessage {
    /// The message and its error, without the other fields of the entry.
    pub(crate) text: String,
    pub(crate) is_fatal: bool,
}

impl ErrorMessage {
    /// `None` unless the entry is a warning or worse.
    pub(crate) fn parse(entry: &str) -> Option<Self> {
        if let Some((level, text)) = klog::split_header(entry) {
            Self::from_klog(level, text)
        } else if entry.starts_with(r#"{"level":"#) {
            Self::from_json(entry)
        } else if entry.starts_with("time=") {
            let level = find_value(entry, "level")?;
            let error = find_value(entry, "error");
            Self::with_level(&level, &find_value(entry, "msg")?, error.as_deref())
        } else {
            Self::from_plain_text(entry)
        }
    }

    pub(crate) fn new(text: &str, is_fatal: bool) -> Self {
        let words: Vec<String> = text.split_whitespace().map(shorten_word).collect();
        Self {
            text: words.join(" "),
            is_fatal,
        }
    }

    fn from_klog(level: char, text: &str) -> Option<Self> {
        let message = match text.strip_prefix('"') {
            Some(quoted) => unquote(quoted),
            None => text.to_owned(),
        };
        let level = match level {
            'I' => return None,
            'F' => "fatal",
            _ if message == LAST_MESSAGE_OF_KUBERNETES => "fatal",
            _ => "error",
        };

        let error = find_value(text, "err").filter(|_| text.starts_with('"'));
        Self::with_level(level, &message, error.as_deref())
    }

    fn from_json(entry: &str) -> Option<Self> {
        // Most lines are informational, and not worth parsing.
        if entry.starts_with(r#"{"level":"info""#) {
            return None;
        }
        let fields: Value = serde_json::from_str(entry).ok()?;
        let (level, message) = (fields["level"].as_str()?, fields["msg"].as_str()?);
        Self::with_level(level, message, fields["error"].as_str())
    }

    fn from_plain_text(entry: &str) -> Option<Self> {
        let is_part_of_stack_trace = entry.starts_with([' ', '\t']) || !entry.contains(' ');
        let lowercase = entry.to_ascii_lowercase();
        let is_error = WORDS_OF_ERRORS.iter().any(|word| lowercase.contains(word));
        if !is_error || is_part_of_stack_trace || lowercase.contains("(0x") {
            return None;
        }

        let mut starts = STARTS_OF_FATAL_LINES.iter();
        Some(Self::new(
            entry,
            starts.any(|start| entry.starts_with(start)),
        ))
    }

    fn with_level(level: &str, message: &str, error: Option<&str>) -> Option<Self> {
        let is_fatal = match level {
            "trace" | "debug" | "info" => return None,
            _ => matches!(level, "fatal" | "panic"),
        };
        Some(match error {
            Some(error) => Self::new(&format!("{message}: {error}"), is_fatal),
            None => Self::new(message, is_fatal),
        })
    }
}

/// The value of `KEY=word`, `KEY="quoted text"` or `KEY=< several lines >`.
fn find_value(entry: &str, key: &str) -> Option<String> {
    let rest = find_after_unquoted(entry, &format!(" {key}="))?;
    if let Some(quoted) = rest.strip_prefix('"') {
        return Some(unquote(quoted));
    }
    let value = match rest.strip_prefix('<') {
        Some(lines) => lines.split(" >").next(),
        None => rest.split(' ').next(),
    };
    value.map(str::to_owned)
}

/// What follows `marker`. A value in quotes may hold a whole entry of another log, whose keys do not count.
fn find_after_unquoted<'a>(entry: &'a str, marker: &str) -> Option<&'a str> {
    let mut is_quoted = false;
    let mut characters = entry.char_indices();
    while let Some((index, character)) = characters.next() {
        match character {
            '"' => is_quoted = !is_quoted,
            '\\' => drop(characters.next()),
            _ if !is_quoted && entry[index..].starts_with(marker) => {
                return Some(&entry[index + marker.len()..]);
            }
            _ => {}
        }
    }
    None
}

/// The text up to the closing quote. Quotes within it lose their backslashes, however deeply they are nested.
fn unquote(after_opening_quote: &str) -> String {
    let mut text = String::new();
    let mut characters = after_opening_quote.chars();
    while let Some(character) = characters.next() {
        match character {
            '"' => break,
            '\\' => match characters.next() {
                Some('n' | 't') => text.push(' '),
                Some('\\') | None => {}
                Some(escaped) => text.push(escaped),
            },
            _ => text.push(character),
        }
    }
    text
}

/// Cuts off the query of a URL and the end of a long ID, which take the room of the reason.
fn shorten_word(word: &str) -> String {
    if word.contains("://")
        && let Some((url, query)) = word.split_once('?')
    {
        let punctuation = &query[query.trim_end_matches(['"', ':', ',']).len()..];
        return format!("{url}{punctuation}");
    }

    let id = word.trim_matches(|c: char| !c.is_ascii_hexdigit());
    if id.len() > 2 * SHORT_ID_LENGTH && id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return word.replace(id, &id[..SHORT_ID_LENGTH]);
    }
    word.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_format_gives_its_message_and_error() {
        for (entry, text, is_fatal) in [
            (
                r#"E0104 06:45:39.1 12 controller.go:145] "No lease" err="Get \"https://10.0.0.1:6443/x?timeout=10s\": EOF" interval="3.2s""#,
                r#"No lease: Get "https://10.0.0.1:6443/x": EOF"#,
                false,
            ),
            (
                r#"E0104 06:45:46.4 172 run.go:72] "command failed" err=< bad flags: x must be y >"#,
                "command failed: bad flags: x must be y",
                true,
            ),
            ("W1231 23:59:59.9 1 auth.go:7] no CA", "no CA", false),
            (
                r#"{"level":"fatal","ts":"x","msg":"discovery failed","error":"no space"}"#,
                "discovery failed: no space",
                true,
            ),
            (
                r#"time="x" level=error msg="Stop \"0123456789abcdef0123456789abcdef\" failed" error="gone""#,
                r#"Stop "0123456789ab" failed: gone"#,
                false,
            ),
            (
                r#"time="x" level=warning msg="dead shim" warnings="msg=\"a\" error=\"b c\"" error=gone"#,
                "dead shim: gone",
                false,
            ),
            (
                r#"E0104 06:45:39.1 12 a.go:1] "Saw err=7" output="x err=\"y\"" err="late""#,
                "Saw err=7: late",
                false,
            ),
            ("panic: out of range", "panic: out of range", true),
            (
                "[FATAL] plugin/loop: Loop",
                "[FATAL] plugin/loop: Loop",
                true,
            ),
            (
                "[ALERT]    (606) : proxy 'api' has no server available!",
                "[ALERT] (606) : proxy 'api' has no server available!",
                false,
            ),
        ] {
            let text = text.to_owned();
            assert_eq!(
                ErrorMessage::parse(entry),
                Some(ErrorMessage { text, is_fatal })
            );
        }
    }

    #[test]
    fn information_and_stack_traces_are_no_errors() {
        for entry in [
            r#"I0104 06:45:39.1 12 status.go:1] "Failed to get status" err="x""#,
            r#"{"level":"info","msg":"failed"}"#,
            r#"time="x" level=info msg="skip plugin" error="not supported""#,
            "\tgo.etcd.io/raft/v3/log.go:324 panic",
            "go.uber.org/zap.(*SugaredLogger).Panicf(0xc0001, {0x1, 0x2})",
            "Started kubelet",
        ] {
            assert_eq!(ErrorMessage::parse(entry), None, "{entry}");
        }
    }
}

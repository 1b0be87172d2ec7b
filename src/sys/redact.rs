//! Removes secrets from the output of programs, which arrives line by line or in pieces.
//!
//! When in doubt, a text is removed: the mask shows that something was there.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::secret::{MASK, in_base64, mask, mask_keys_in_line, mask_words, replace_known};

/// Keys whose values are secret, as spelled in kubeconfigs, kubeadm's configuration, command lines and Secret objects.
const KEYS: &[&str] = &[
    "client-key-data",
    "certificate-key",
    "certificateKey",
    "tlsBootstrapToken",
    "tls-bootstrap-token",
    "discovery-token",
    "token-secret",
    "refresh-token",
    "access-token",
    "id-token",
    "token",
    "password",
    "Bearer",
    "bearer",
];
/// Shorter values are ordinary words or numbers.
const SHORTEST: usize = 16;
/// How much of the end of an unfinished long line is held back: more than a key in base64.
const HELD: usize = 6 * 1024;
/// Number of places tried for splitting a long line, spread over another [`HELD`] bytes.
const TRIES: usize = 24;
/// The width of a PEM line (RFC 7468).
const PEM_WIDTH: usize = 64;

/// Replaces known secrets and texts that look like secrets.
#[derive(Clone, Default)]
pub struct Redactor(Vec<String>);

impl Redactor {
    /// Empty secrets are ignored. The base64 form of each is replaced too, as used in Secret objects.
    pub fn new(secrets: impl IntoIterator<Item = String>) -> Self {
        let both = |s: String| [STANDARD.encode(&s), s];
        Self(
            secrets
                .into_iter()
                .filter(|s| !s.is_empty())
                .flat_map(both)
                .collect(),
        )
    }

    /// `text`, of one or many lines, without the secrets.
    pub fn apply(&self, text: &str) -> String {
        let mut lines = self.lines();
        let mut kept: Vec<String> = Vec::new();
        for line in text.split_inclusive('\n') {
            // The text begins in the middle of a key: the lines above its end belong to the key.
            if lines.block == Block::None
                && has_key("-----END ", line)
                && !has_key("-----BEGIN ", line)
            {
                for before in kept
                    .iter_mut()
                    .rev()
                    .take_while(|line| is_base64(line.trim()) || line.trim() == MASK)
                {
                    *before = ending(MASK, before);
                }
            }
            kept.push(mask(&lines.apply(line)).into_owned());
        }
        kept.concat()
    }

    /// Returns a redactor for text that arrives line by line.
    pub fn lines(&self) -> Lines<'_> {
        Lines {
            secrets: &self.0,
            block: Block::None,
            held: String::new(),
            hidden: false,
            masks_variables: true,
        }
    }

    /// The same for output that expectations search. It keeps the values of secret variables, which are masked when it is published.
    pub fn lines_to_judge(&self) -> Lines<'_> {
        Lines {
            masks_variables: false,
            ..self.lines()
        }
    }
}

/// The lines of one stream. Needs state, since a key spans several lines.
#[derive(Clone)]
pub struct Lines<'a> {
    secrets: &'a [String],
    block: Block,
    /// The held back end of a long line, which may turn out to be part of a secret.
    held: String,
    /// Whether the next piece continues a secret that was replaced.
    hidden: bool,
    /// Whether the values of secret variables are replaced too.
    masks_variables: bool,
}

/// The kind of PEM block that the last line belongs to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Block {
    None,
    Key,
    Other,
}

impl Lines<'_> {
    /// The next piece of a long line; `more` if the line continues. The end is held back until the next piece is known.
    pub fn piece(&mut self, text: &str, more: bool) -> String {
        let mut whole = std::mem::take(&mut self.held) + text;
        if self.hidden {
            let end = whole.find(ends_value);
            self.hidden = more && end.is_none();
            if self.hidden {
                return String::new();
            }
            whole.drain(..end.unwrap_or(whole.len()));
        }
        if !more {
            return self.apply(&whole);
        }
        let clean = self.clone().apply(&whole);
        let mut cuts = (1..=TRIES).map(|n| {
            whole.floor_char_boundary(whole.len().saturating_sub(HELD + (n - 1) * HELD / TRIES))
        });
        // A cut is safe if both sides, processed separately, give the same text as the whole.
        let harmless = cuts.find_map(|cut| {
            let (front, back) = whole.split_at(cut);
            let mut after = self.clone();
            let front = after.apply(front);
            (front.clone() + &after.clone().apply(back) == clean).then_some((front, back, after))
        });
        let Some((front, back, after)) = harmless else {
            // No safe cut: this is longer than any secret should be, so hide everything up to the end of the word.
            self.block = self.block.after(&whole);
            self.hidden = !whole.ends_with(ends_value);
            return MASK.to_owned();
        };
        self.block = after.block;
        self.held = back.to_owned();
        front
    }

    /// The next line without secrets; keeps its line ending.
    pub fn apply(&mut self, line: &str) -> String {
        let block = self.block;
        self.block = block.after(line);
        let bare = line.trim();
        match block {
            // A log puts a prefix before each line, so only the last word is checked.
            Block::Key
                if has_key("-----END ", line)
                    || is_base64(last_word(bare))
                    || is_pem_header(bare) =>
            {
                return ending(MASK, line);
            }
            // A full line of a PEM block whose beginning is missing, or a certificate key alone on its line.
            Block::None if bare.len() == PEM_WIDTH && is_base64(bare) => return ending(MASK, line),
            _ => {}
        }
        let line = if self.masks_variables {
            replace_known(line)
        } else {
            line.into()
        };
        let known = self
            .secrets
            .iter()
            .fold(line.into_owned(), |text, secret| text.replace(secret, MASK));
        values(&mask_words(&mask_keys_in_line(&known)))
    }
}

impl Block {
    fn after(self, line: &str) -> Self {
        let ends = line.rfind("-----END ");
        match line
            .rfind("-----BEGIN ")
            .filter(|begin| ends.is_none_or(|end| end < *begin))
        {
            Some(begin) if has_key("-----BEGIN ", &line[begin..]) => Self::Key,
            Some(_) => Self::Other,
            None if ends.is_some() => Self::None,
            // Only the last line of a key is shorter. If its end is missing, the following output is still shown.
            None if self == Self::Key
                && !is_pem_header(line.trim())
                && !is_whole_line(last_word(line)) =>
            {
                Self::None
            }
            None => self,
        }
    }
}

/// Whether this is a full line of a PEM block, which all but the last are.
fn is_whole_line(text: &str) -> bool {
    text.len() >= PEM_WIDTH && is_base64(text)
}

/// Is there a line that begins or ends a private key?
fn has_key(edge: &str, text: &str) -> bool {
    text.find(edge).is_some_and(|at| {
        text[at..]
            .split("-----")
            .nth(1)
            .is_some_and(|name| name.ends_with("PRIVATE KEY"))
    })
}

/// A header line of an old encrypted key, or the empty line after it.
fn is_pem_header(line: &str) -> bool {
    line.is_empty() || line.starts_with("Proc-Type:") || line.starts_with("DEK-Info:")
}

fn last_word(line: &str) -> &str {
    line.split_whitespace().next_back().unwrap_or_default()
}

fn is_base64(text: &str) -> bool {
    !text.is_empty() && text.chars().all(in_base64)
}

/// `text` with the line ending of `line`.
fn ending(text: &str, line: &str) -> String {
    let end = &line[line.trim_end_matches(['\n', '\r']).len()..];
    format!("{text}{end}")
}

/// Replaces the values of [`KEYS`].
fn values(line: &str) -> String {
    let mut out = line.to_owned();
    for key in KEYS {
        let mut from = 0;
        while let Some(at) = out[from..].find(key).map(|at| from + at) {
            let behind = at + key.len();
            let alone = out[..at]
                .chars()
                .next_back()
                .is_none_or(|c| !c.is_alphanumeric());
            let gap = out[behind..]
                .find(|c: char| !matches!(c, ' ' | '\t' | '"' | '\'' | ':' | '=' | '\\' | '['))
                .unwrap_or(0);
            let value = behind + gap;
            let length = out[value..].find(ends_value).unwrap_or(out.len() - value);
            from = behind;
            if alone && gap > 0 && length >= SHORTEST {
                out.replace_range(value..value + length, MASK);
            }
        }
    }
    out
}

fn ends_value(c: char) -> bool {
    c.is_whitespace() || matches!(c, '"' | '\'' | ',' | '\\' | '}' | ']' | ')')
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOKEN: &str = "abcdef.0123456789abcdef";

    /// As long as a real key, with all lines different.
    fn pem(name: &str) -> String {
        let body: Vec<String> = (0..24).map(|n| STANDARD.encode([n; 48])).collect();
        format!(
            "-----BEGIN {name}-----\n{}\nAbC0+/==\n-----END {name}-----\n",
            body.join("\n")
        )
    }

    fn shapes(text: &str) -> String {
        Redactor::default().apply(text)
    }

    #[test]
    fn replaces_every_occurrence() {
        let redact = Redactor::new(["short one".into(), String::new()]);
        assert_eq!(
            redact.apply("--token short one again short one"),
            "--token [redacted] again [redacted]"
        );
        assert_eq!(
            redact.apply(&format!("data: {}", STANDARD.encode("short one"))),
            "data: [redacted]"
        );
    }

    #[test]
    fn what_looks_like_a_secret_is_one() {
        let hex = "0123456789abcdef".repeat(4);
        let key = STANDARD.encode(pem("EC PRIVATE KEY"));
        let jwt = format!(
            "eyJ{}.eyJ{}.{}",
            "a".repeat(20),
            "b".repeat(20),
            "c".repeat(20)
        );
        for (text, want) in [
            (
                format!("kubeadm join --token {TOKEN} 10.0.0.1:6443"),
                "kubeadm join --token [redacted] 10.0.0.1:6443",
            ),
            (format!("token={TOKEN}, x"), "token=[redacted], x"),
            (
                format!("\"token\":\"{TOKEN}\"}}"),
                "\"token\":\"[redacted]\"}",
            ),
            (format!("found {TOKEN}."), "found [redacted]."),
            (
                format!("--certificate-key {hex}"),
                "--certificate-key [redacted]",
            ),
            (
                format!("certificateKey: {hex}\nx"),
                "certificateKey: [redacted]\nx",
            ),
            (
                format!("\t--control-plane --certificate-key {hex}\r\n"),
                "\t--control-plane --certificate-key [redacted]\r\n",
            ),
            (format!("{hex}\n"), "[redacted]\n"),
            (
                format!("    client-key-data: {key}\n"),
                "    client-key-data: [redacted]\n",
            ),
            (
                format!("{{\"client-key-data\":\"{key}\"}}"),
                "{\"client-key-data\":\"[redacted]\"}",
            ),
            (format!("  ca.key: {key}"), "  ca.key: [redacted]"),
            (
                format!("Authorization: Bearer {jwt}"),
                "Authorization: Bearer [redacted]",
            ),
            (format!("data {jwt} end"), "data [redacted] end"),
            (
                format!("a {} b", pem("PRIVATE KEY").replace('\n', "\\n")),
                "a -----BEGIN PRIVATE KEY-----[redacted]-----END PRIVATE KEY-----\\n b",
            ),
        ] {
            assert_eq!(shapes(&text), want);
        }
    }

    #[test]
    fn what_is_none_stays() {
        let certificate = pem("CERTIFICATE");
        let in_base64 = format!(
            "certificate-authority-data: {}",
            STANDARD.encode(&certificate)
        );
        for text in [
            certificate.as_str(),
            &in_base64,
            "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
            "Created bootstrap token for a node; the token is valid",
            "[certs] Generating \"ca\" certificate and key\n[bootstrap-token] Using token",
            "joinder-control-plane-1.1857f0a1b2c3d4e5 at 10.213.0.11:6443, v1.36.3",
            "ümläut \u{1b}[0m \n\n",
        ] {
            assert_eq!(shapes(text), text);
        }
    }

    #[test]
    fn a_key_is_found_wherever_the_text_is_cut() {
        let key = pem("RSA PRIVATE KEY");
        let body: Vec<&str> = key.lines().filter(|l| !l.contains("-----")).collect();
        let whole = format!("before\n{key}after\n");
        assert_eq!(shapes(&whole).lines().next(), Some("before"));
        assert_eq!(shapes(&whole).lines().next_back(), Some("after"));
        for cut in 0..whole.len() {
            for piece in [&whole[..cut], &whole[cut..]] {
                let shown = shapes(piece);
                assert!(
                    !body.iter().any(|line| shown.contains(line)),
                    "cut at {cut}: {shown}"
                );
            }
        }
        // with a prefix, as in a journal
        let logged: String = whole
            .lines()
            .map(|l| format!("Dec 01 node x[1]: {l}\n"))
            .collect::<Vec<_>>()
            .concat();
        let shown = shapes(&logged);
        assert!(
            !body.iter().any(|line| shown.contains(line)) && shown.ends_with("after\n"),
            "{shown}"
        );
    }

    #[test]
    fn a_secret_across_the_cut_of_a_long_line_is_not_shown() {
        let key = STANDARD.encode(format!(
            "-----BEGIN RSA PRIVATE KEY-----\n{}",
            "MIIEow".repeat(400)
        ));
        let redact = Redactor::new(["a secret of words".to_owned()]);
        for secret in [
            "a secret of words",
            "abcdef.0123456789abcdef",
            "\"password\": \"hunter2hunter2hunter2\"",
            &key,
        ] {
            for cut in (1..secret.len()).step_by(secret.len() / 16) {
                let (before, behind) = secret.split_at(cut);
                let first = format!("{}ä, {before}", "x y ".repeat(4 * 1024));
                let second = format!("{behind}, ö{}", " x y".repeat(4 * 1024));
                let mut lines = redact.lines();
                let told = [
                    lines.piece(&first, true),
                    lines.piece(&second, true),
                    lines.piece("end", false),
                ];
                assert_eq!(
                    told.concat(),
                    redact.apply(&(first + &second + "end")),
                    "{cut} of {secret}"
                );
                assert!(
                    told.concat().contains(MASK)
                        && told.concat().ends_with("x yend")
                        && told[0].len() > 8 * 1024
                );
            }
        }
    }

    #[test]
    fn of_a_secret_that_is_longer_than_what_is_kept_back_nothing_is_shown() {
        let redact = Redactor::default();
        let mut lines = redact.lines();
        let body = "Zm9v".repeat(4 * 1024);
        let told = [
            format!("token: {body}"),
            body.clone(),
            format!("{body} end"),
        ]
        .map(|text| lines.piece(&text, true));
        assert!(!told.concat().contains("Zm9v"), "{told:?}");
        assert_eq!(lines.piece("", false), " end");
    }

    #[test]
    fn a_key_that_never_ends_does_not_take_the_stream() {
        let redact = Redactor::default();
        let mut lines = redact.lines();
        let body = STANDARD.encode([7; 48]);
        for (line, want) in [
            ("-----BEGIN PRIVATE KEY-----", "-----BEGIN PRIVATE KEY-----"),
            (body.as_str(), MASK),
            ("all is well, still", MASK),
            ("all is well, still", "all is well, still"),
        ] {
            assert_eq!(lines.apply(line), want);
        }
    }

    proptest::proptest! {
        #![proptest_config(crate::sys::arbitrary::seeded())]

        #[test]
        fn a_secret_is_removed_wherever_its_line_is_cut(around in crate::sys::arbitrary::texts(), cut in 0..TOKEN.len()) {
            let redactor = Redactor::new([TOKEN.to_owned()]);
            let mut lines = redactor.lines();
            let first = lines.piece(&format!("{around}{}", &TOKEN[..cut]), true);
            let second = lines.piece(&format!("{}{around}", &TOKEN[cut..]), false);
            assert!(!(first + &second).contains(TOKEN));
        }
    }
}

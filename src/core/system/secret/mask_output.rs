//! Removes secrets from the output of programs, which arrives line by line or in pieces.
//!
//! When in doubt, a text is removed: the mask shows that something was there.

use std::ops::Range;

use super::known_values::{SecretValues, mask_known_secrets};
use super::mask_text::mask;
use super::name_value_pairs::{find_trailing_name, mask_named_values};
use super::replacement::MASK;
use super::secret_formats::{
    PEM_BEGIN, PEM_DASHES, PEM_END, is_base64_char, mask_between_key_markers, mask_each_secret_word,
};
use super::secret_names::SECRET_FIELDS;

/// Shorter values are ordinary words or numbers.
const MIN_VALUE_LENGTH: usize = 16;
/// How much of the end of an unfinished long line is held back: more than a key in base64.
const HELD_BACK_BYTES: usize = 6 * 1024;
/// Number of places tried for cutting a long line, spread over another [`HELD_BACK_BYTES`].
const CUT_ATTEMPTS: usize = 24;
/// The key follows on a line of its own, to which a job may add a prefix.
const CERTIFICATE_KEY_ANNOUNCEMENT: &str = "Using certificate key:";
/// The width of a PEM line (RFC 7468).
const PEM_WIDTH: usize = 64;

/// Replaces known secrets and texts that look like secrets.
#[derive(Clone, Default)]
pub struct Redactor {
    secrets: SecretValues,
}

impl Redactor {
    /// A redactor that replaces these secrets, and also their base64 forms, which Kubernetes' Secret objects contain. Empty secrets
    /// are ignored.
    pub fn new(secrets: impl IntoIterator<Item = String>) -> Self {
        let mut redactor = Self::default();
        for secret in secrets.into_iter().filter(|secret| !secret.is_empty()) {
            redactor.secrets.add(&secret);
        }
        redactor
    }

    /// Returns a complete text, of one line or many, with its secrets masked.
    pub fn redact(&self, text: &str) -> String {
        let mut line_redactor = self.lines();
        let mut masked_lines: Vec<String> = Vec::new();

        for line in text.split_inclusive('\n') {
            // A private key is lines of base64 between `-----BEGIN` and `-----END`. If the text begins in the middle of
            // one, its lines are only recognised at the `-----END`, and are masked afterwards.
            if line_redactor.pem_block.is_unexpected_end_of_key(line) {
                mask_trailing_base64_lines(&mut masked_lines);
            }

            // The line redactor handles keys that span lines. `mask` adds further rules, such as for passwords in URLs.
            let partly_masked = line_redactor.redact(line);
            let fully_masked = mask(&partly_masked).into_owned();
            masked_lines.push(fully_masked);
        }
        masked_lines.concat()
    }

    /// Returns a redactor for text that arrives line by line.
    pub fn lines(&self) -> LineRedactor<'_> {
        LineRedactor {
            secrets: &self.secrets,
            pem_block: PemBlock::Outside,
            held_back_text: String::new(),
            trailing_name: None,
            expects_certificate_key: false,
            is_within_masked_secret: false,
            masks_process_secrets: true,
        }
    }

    /// Returns a redactor like [`Self::lines`] for output that a workflow's expectations search. It leaves the values
    /// of secret variables in place; they are masked later, when the output is published.
    pub fn lines_to_judge(&self) -> LineRedactor<'_> {
        LineRedactor {
            masks_process_secrets: false,
            ..self.lines()
        }
    }
}

/// Redacts the lines of one stream. Needs state, since a key spans several lines.
#[derive(Clone)]
pub struct LineRedactor<'a> {
    secrets: &'a SecretValues,
    /// Where the last line ended.
    pem_block: PemBlock,
    /// The end of a long line, which may turn out to be part of a secret.
    held_back_text: String,
    /// The name of a secret with which the last line ended.
    trailing_name: Option<String>,
    /// Whether the last line was kubeadm's [`CERTIFICATE_KEY_ANNOUNCEMENT`].
    expects_certificate_key: bool,
    /// Whether the next piece continues a secret that was replaced.
    is_within_masked_secret: bool,
    /// Whether the secrets that the whole process knows, such as the values of secret variables, are replaced too.
    masks_process_secrets: bool,
}

impl LineRedactor<'_> {
    /// Masks the secrets in the next piece of a very long line, which arrives in several pieces. `continues` says that
    /// another piece follows.
    ///
    /// A secret may span two pieces. So the end of each piece but the last is held back, and is masked and returned
    /// together with the next piece.
    pub fn redact_piece(&mut self, piece: &str, continues: bool) -> String {
        let joined = std::mem::take(&mut self.held_back_text) + piece;
        let mut text = joined.as_str();

        // The previous piece has ended within a secret, whose mask was returned then. The rest of it is dropped.
        if self.is_within_masked_secret {
            text = text_after_value(text);
            if text.is_empty() && continues {
                return String::new();
            }
            self.is_within_masked_secret = false;
        }

        if continues {
            self.redact_and_hold_back_end(text)
        } else {
            self.redact(text)
        }
    }

    /// Masks the secrets in the next line of a program's output, and keeps its line ending.
    ///
    /// A private key in PEM spans several lines, each of which is masked entirely. For that, `self` remembers whether the
    /// previous line was within a PEM block.
    pub(crate) fn redact(&mut self, line: &str) -> String {
        let is_private_key_line = self.pem_block.is_private_key_line(line);
        self.pem_block = self.pem_block.after_line(line);
        let announces_key = line.trim_end().ends_with(CERTIFICATE_KEY_ANNOUNCEMENT);
        let is_announced_key = std::mem::replace(&mut self.expects_certificate_key, announces_key)
            && is_full_pem_line(last_word(line));
        if is_private_key_line || is_announced_key {
            return mask_line(line);
        }

        let mut masked = self.mask_listed_secrets(line);
        masked = mask_between_key_markers(&masked);
        masked = mask_each_secret_word(&masked);
        for name in SECRET_FIELDS {
            mask_values_of_field(&mut masked, name);
        }
        if self.masks_process_secrets {
            masked = self.mask_value_of_trailing_name(&masked).unwrap_or(masked);
            self.trailing_name = find_trailing_name(line).map(str::to_owned);
        }
        masked
    }

    /// Indented JSON and YAML have a name and its value on separate lines.
    fn mask_value_of_trailing_name(&self, line: &str) -> Option<String> {
        let name = self.trailing_name.as_ref()?;
        let masked = mask_named_values(&format!("{name}\n{line}"))?;
        let (_name, masked_line) = masked.split_once('\n')?;
        Some(masked_line.to_owned())
    }

    /// Masks the secrets whose values are known beforehand: those that this redactor was created with, and optionally
    /// those of the whole process, such as the value of an environment variable `API_TOKEN`.
    fn mask_listed_secrets(&self, line: &str) -> String {
        if self.masks_process_secrets {
            self.secrets.mask(&mask_known_secrets(line)).into_owned()
        } else {
            self.secrets.mask(line).into_owned()
        }
    }

    /// Masks the secrets in the front part of a line that will continue, and returns that part. The back part may be
    /// the beginning of a secret, so it is held back until the next piece of the line arrives.
    fn redact_and_hold_back_end(&mut self, text: &str) -> String {
        let Some(cut) = self.find_safe_cut(text) else {
            // A very long secret covers every possible cut, so nothing of this text is shown.
            return self.replace_piece_with_mask(text);
        };

        let (front, back) = text.split_at(cut);
        back.clone_into(&mut self.held_back_text);
        self.redact(front)
    }

    /// Returns the mask for a piece of a line, and remembers whether a key or another secret continues after it.
    fn replace_piece_with_mask(&mut self, text: &str) -> String {
        self.pem_block = self.pem_block.after_line(text);
        let has_secret_ended = text.ends_with(ends_value);
        self.is_within_masked_secret = !has_secret_ended;
        MASK.to_owned()
    }

    /// Finds a position near the end of `text` at which it can be cut without splitting a secret. A cut is safe if both
    /// parts, masked separately, give the same result as the whole text. `None` if no tried position is safe.
    fn find_safe_cut(&self, text: &str) -> Option<usize> {
        // Masking changes the state of a redactor, so clones are used.
        let masked_whole = self.clone().redact(text);

        for cut in candidate_cuts(text) {
            let (front, back) = text.split_at(cut);
            let mut redactor = self.clone();
            let masked_in_parts = redactor.redact(front) + &redactor.redact(back);
            if masked_in_parts == masked_whole {
                return Some(cut);
            }
        }
        None
    }
}

/// The kind of PEM block that a position in a text is in.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PemBlock {
    Outside,
    PrivateKey,
    OtherBlock,
}

impl PemBlock {
    /// Returns the kind of PEM block that a text is in after `line`. `self` is the kind before that line.
    fn after_line(self, line: &str) -> Self {
        if let Some(new_block) = find_unclosed_pem_block(line) {
            return if has_begin_marker_of_key(new_block) {
                Self::PrivateKey
            } else {
                Self::OtherBlock
            };
        }

        // A block that lacks its `-----END` must end too: a key would hide all later output, and a certificate all later keys.
        if line.contains(PEM_END) || !may_key_continue_after(line) {
            Self::Outside
        } else {
            self
        }
    }

    /// Whether `line` ends a private key whose `-----BEGIN` is neither in this line nor in an earlier one.
    fn is_unexpected_end_of_key(self, line: &str) -> bool {
        self == Self::Outside && has_end_marker_of_key(line) && !has_begin_marker_of_key(line)
    }

    /// Whether `line` is part of a private key in PEM, and so has to be masked entirely. `self` is the state after the
    /// previous line.
    fn is_private_key_line(self, line: &str) -> bool {
        let trimmed = line.trim();
        match self {
            Self::PrivateKey => {
                // A log puts a prefix before each line, so only the last word is checked.
                let is_body = is_base64(last_word(trimmed));
                is_body || is_pem_header(trimmed) || has_end_marker_of_key(line)
            }
            // A line of exactly 64 base64 characters may be from a key whose `-----BEGIN` is missing. kubeadm's certificate
            // key, which is secret too, has the same form.
            Self::Outside => trimmed.len() == PEM_WIDTH && is_base64(trimmed),
            // Certificates and public keys are not secret.
            Self::OtherBlock => false,
        }
    }
}

/// If a line opens a PEM block and does not close it, returns the line from that block's `-----BEGIN` on.
fn find_unclosed_pem_block(line: &str) -> Option<&str> {
    let last_begin = line.rfind(PEM_BEGIN)?;
    let last_block = &line[last_begin..];
    if last_block.contains(PEM_END) {
        None
    } else {
        Some(last_block)
    }
}

/// Whether more of a private key can follow this line of it. That is so after a header and after a line of full width.
fn may_key_continue_after(line: &str) -> bool {
    is_pem_header(line.trim()) || is_full_pem_line(last_word(line))
}

/// Returns whether `text` is base64 of at least the full width of a PEM line. In a PEM block, only the last line is
/// shorter.
fn is_full_pem_line(text: &str) -> bool {
    text.len() >= PEM_WIDTH && is_base64(text)
}

fn has_begin_marker_of_key(text: &str) -> bool {
    has_private_key_boundary(text, PEM_BEGIN)
}

fn has_end_marker_of_key(text: &str) -> bool {
    has_private_key_boundary(text, PEM_END)
}

/// Whether the first `boundary` in the text, `-----BEGIN` or `-----END`, is that of a private key.
fn has_private_key_boundary(text: &str, boundary: &str) -> bool {
    let Some(start) = text.find(boundary) else {
        return false;
    };
    // The text between the first two groups of dashes, such as `BEGIN RSA PRIVATE KEY`.
    let label = text[start..].split(PEM_DASHES).nth(1);
    label.is_some_and(|label| label.ends_with("PRIVATE KEY"))
}

/// Returns whether a line is a header of an encrypted key in the old PEM format, or the empty line that follows those
/// headers.
fn is_pem_header(line: &str) -> bool {
    line.is_empty() || line.starts_with("Proc-Type:") || line.starts_with("DEK-Info:")
}

fn last_word(line: &str) -> &str {
    line.split_whitespace().next_back().unwrap_or_default()
}

fn is_base64(text: &str) -> bool {
    !text.is_empty() && text.chars().all(is_base64_char)
}

/// Replaces the content of a line with the mask, and keeps its line ending.
fn mask_line(line: &str) -> String {
    let content_length = line.trim_end_matches(['\n', '\r']).len();
    format!("{MASK}{}", &line[content_length..])
}

/// Masks the run of base64 lines at the end of `lines`. Lines that are already masked count as part of the run.
fn mask_trailing_base64_lines(lines: &mut [String]) {
    for line in lines.iter_mut().rev() {
        if !is_base64(line.trim()) && line.trim() != MASK {
            break;
        }
        *line = mask_line(line);
    }
}

/// Masks each value that follows the field name `name` in a line, as in `name: VALUE`, `--name=VALUE` or `"name":"VALUE"`. Short
/// values are ordinary words, and stay.
fn mask_values_of_field(line: &mut String, name: &str) {
    let mut search_start = 0;
    while let Some(name_end) = find_end_of_name(line, name, search_start) {
        if let Some(value) = find_field_value(line, name_end)
            && value.len() >= MIN_VALUE_LENGTH
        {
            line.replace_range(value, MASK);
        }
        search_start = name_end;
    }
}

/// Finds the next `name` from `search_start` on that is not just the end of a longer word, and returns where it ends.
fn find_end_of_name(line: &str, name: &str, search_start: usize) -> Option<usize> {
    for (offset, _) in line[search_start..].match_indices(name) {
        let name_start = search_start + offset;
        let is_end_of_longer_word = line[..name_start].ends_with(char::is_alphanumeric);
        if !is_end_of_longer_word {
            return Some(name_start + name.len());
        }
    }
    None
}

/// The position in `line` of the value of a field whose name ends at `name_end`. `None` if no separator, such as `=` or
/// `: `, follows the name.
fn find_field_value(line: &str, name_end: usize) -> Option<Range<usize>> {
    let after_name = &line[name_end..];
    if !after_name.starts_with(separates_name_and_value) {
        return None;
    }

    let from_value = after_name.trim_start_matches(separates_name_and_value);
    let start = line.len() - from_value.len();
    let length = from_value.find(ends_value).unwrap_or(from_value.len());
    Some(start..start + length)
}

/// The positions at which to try cutting `text`, from back to front. They are spread evenly between one and two times
/// [`HELD_BACK_BYTES`] before its end.
fn candidate_cuts(text: &str) -> impl Iterator<Item = usize> {
    const BYTES_BETWEEN_CUTS: usize = HELD_BACK_BYTES / CUT_ATTEMPTS;

    (0..CUT_ATTEMPTS).map(|attempt| {
        let distance_from_end = HELD_BACK_BYTES + attempt * BYTES_BETWEEN_CUTS;
        text.floor_char_boundary(text.len().saturating_sub(distance_from_end))
    })
}

/// Returns what follows the value with which `text` begins: `, b` for `abc, b`.
fn text_after_value(text: &str) -> &str {
    text.trim_start_matches(|c| !ends_value(c))
}

fn separates_name_and_value(c: char) -> bool {
    matches!(c, ' ' | '\t' | '"' | '\'' | ':' | '=' | '\\' | '[')
}

fn ends_value(c: char) -> bool {
    c.is_whitespace() || matches!(c, '"' | '\'' | ',' | '\\' | '}' | ']' | ')')
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;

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

    fn redact_by_format(text: &str) -> String {
        Redactor::default().redact(text)
    }

    #[test]
    fn replaces_every_occurrence() {
        let redactor = Redactor::new(["short one".into(), String::new()]);
        assert_eq!(
            redactor.redact("--token short one again short one"),
            "--token [redacted] again [redacted]"
        );
        assert_eq!(
            redactor.redact(&format!("data: {}", STANDARD.encode("short one"))),
            "data: [redacted]"
        );
    }

    #[test]
    fn secrets_are_recognised_by_shape_and_key() {
        let hex = "0123456789abcdef".repeat(4);
        let key = STANDARD.encode(pem("EC PRIVATE KEY"));
        let jwt = format!(
            "eyJ{}.eyJ{}.{}",
            "a".repeat(20),
            "b".repeat(20),
            "c".repeat(20)
        );
        for (text, expected) in [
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
            assert_eq!(redact_by_format(&text), expected);
        }
    }

    #[test]
    fn a_value_on_the_line_after_its_name_is_masked() {
        for (first, second) in [
            ("- name: DB_PASSWORD", "  value: §"),
            ("- name: oidc-client-secret", "  value: '§'"),
            (r#"  "name": "DB_PASSWORD","#, r#"  "value": "§""#),
            (r#"  "--certificate-key","#, r#"  "§","#),
            ("- --user", "- root:§"),
        ] {
            let redactor = Redactor::default();
            let mut lines = redactor.lines();
            let with_secret = second.replace('§', "nextLine4711");

            assert_eq!(lines.redact(first), first);
            assert_eq!(lines.redact(&with_secret), second.replace('§', MASK));
            assert_eq!(lines.redact(&with_secret), with_secret);
        }
    }

    #[test]
    fn ordinary_text_stays() {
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
            assert_eq!(redact_by_format(text), text);
        }
    }

    #[test]
    fn a_key_is_found_wherever_the_text_is_cut() {
        let key = pem("RSA PRIVATE KEY");
        let body: Vec<&str> = key.lines().filter(|line| !line.contains("-----")).collect();
        let text = format!("before\n{key}after\n");
        assert_eq!(redact_by_format(&text).lines().next(), Some("before"));
        assert_eq!(redact_by_format(&text).lines().next_back(), Some("after"));

        for cut in 0..text.len() {
            for piece in [&text[..cut], &text[cut..]] {
                let redacted = redact_by_format(piece);
                assert!(
                    !body.iter().any(|line| redacted.contains(line)),
                    "cut at {cut}: {redacted}"
                );
            }
        }

        let journal: Vec<String> = text
            .lines()
            .map(|line| format!("Dec 01 node x[1]: {line}\n"))
            .collect();
        let redacted = redact_by_format(&journal.concat());
        assert!(
            !body.iter().any(|line| redacted.contains(line)),
            "{redacted}"
        );
        assert!(redacted.ends_with("after\n"), "{redacted}");
    }

    #[test]
    fn a_secret_across_the_cut_of_a_long_line_is_not_shown() {
        let key = STANDARD.encode(format!(
            "-----BEGIN RSA PRIVATE KEY-----\n{}",
            "MIIEow".repeat(400)
        ));
        let redactor = Redactor::new(["a secret of words".to_owned()]);
        for secret in [
            "a secret of words",
            "abcdef.0123456789abcdef",
            "\"password\": \"hunter2hunter2hunter2\"",
            &key,
        ] {
            for cut in (1..secret.len()).step_by(secret.len() / 16) {
                let (before, after) = secret.split_at(cut);
                let first = format!("{}ä, {before}", "x y ".repeat(4 * 1024));
                let second = format!("{after}, ö{}", " x y".repeat(4 * 1024));
                let mut lines = redactor.lines();
                let pieces = [
                    lines.redact_piece(&first, true),
                    lines.redact_piece(&second, true),
                    lines.redact_piece("end", false),
                ];
                assert_eq!(
                    pieces.concat(),
                    redactor.redact(&(first + &second + "end")),
                    "{cut} of {secret}"
                );
                assert!(pieces.concat().contains(MASK));
                assert!(pieces.concat().ends_with("x yend"));
                assert!(pieces[0].len() > 8 * 1024);
            }
        }
    }

    #[test]
    fn a_secret_longer_than_the_held_back_bytes_is_hidden() {
        let redactor = Redactor::default();
        let mut lines = redactor.lines();
        let body = "Zm9v".repeat(4 * 1024);
        let pieces = [
            format!("token: {body}"),
            body.clone(),
            format!("{body} end"),
        ]
        .map(|text| lines.redact_piece(&text, true));
        assert!(!pieces.concat().contains("Zm9v"), "{pieces:?}");
        assert_eq!(lines.redact_piece("", false), " end");
    }

    #[test]
    fn a_key_without_an_end_does_not_hide_later_output() {
        let redactor = Redactor::default();
        let mut lines = redactor.lines();
        let body = STANDARD.encode([7; 48]);
        for (line, expected) in [
            ("-----BEGIN PRIVATE KEY-----", "-----BEGIN PRIVATE KEY-----"),
            (body.as_str(), MASK),
            ("all is well, still", MASK),
            ("all is well, still", "all is well, still"),
        ] {
            assert_eq!(lines.redact(line), expected);
        }
    }

    proptest::proptest! {
        #![proptest_config(crate::arbitrary::seeded())]

        #[test]
        fn a_secret_is_removed_wherever_its_line_is_cut(around in crate::arbitrary::texts(), cut in 0..TOKEN.len()) {
            let redactor = Redactor::new([TOKEN.to_owned()]);
            let mut lines = redactor.lines();
            let first = lines.redact_piece(&format!("{around}{}", &TOKEN[..cut]), true);
            let second = lines.redact_piece(&format!("{}{around}", &TOKEN[cut..]), false);
            assert!(!(first + &second).contains(TOKEN));
        }
    }
}

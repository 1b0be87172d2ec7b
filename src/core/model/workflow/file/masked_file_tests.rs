//! Errors about broken files with random passwords.

use std::path::Path;

use joinder_system::arbitrary::seeded;
use proptest::prelude::proptest;
use proptest::test_runner::Config;

use super::{Position, Problem, Problems, SkippedChecksNote, Sources};

/// `§` stands for the password. Each of these is broken further.
const FILES: [&str; 24] = [
    "env:\n- name: AWS_SECRET_ACCESS_KEY\n  value: a\n  value: §\n",
    "env:\n- value: §\n  value: a\n  name: DB_PASS\n",
    "env:\n- name: DB_PASS\n- value: §\n",
    "env:\n- name: AWS_SECRET_ACCESS_KEY\n  §\n- name: b\n",
    "env:\n- name: AWS_SECRET_ACCESS_KEY\n  value: §\n",
    "env:\n- name: AWS_SECRET_ACCESS_KEY\n  valeu: §\n",
    "env:\n- name: AWS_SECRET_ACCESS_KEY\n  value §\n",
    "env:\n- name: \"DB_PASS\" # for the hook\n\n  value: \"§\"\n",
    "env:\n- value: §\n  name: oidc-client-secret\n",
    "env:\n- name: DB_PASS\n  value:\n    §\n",
    "env: [{name: DB_PASS, vlaue: §}]\n",
    "env: [{value: '§', name: DB_PASS}]\n",
    "password: §\n",
    "password §\n",
    "password: first words §\n",
    "password:\n§\n",
    "password: |\n  first line\n\n  §\nuser: root\n",
    "password: >-\n  §\n",
    "args: [--password, §]\n",
    "args: [\"--certificate-key\", \"§\"]\n",
    "args: [--user, root:§]\n",
    "args:\n- --password # see the vault\n- §\n",
    "{\n  \"password\":\n    \"§\"\n}\n",
    "key: |\n  -----BEGIN PRIVATE KEY-----\n  §\n  -----END PRIVATE KEY-----\n",
];

/// The file itself, and what typical mistakes make of it.
fn break_in_each_way(file: &str) -> Vec<String> {
    let mut files = vec![file.to_owned(), file.replace('\n', "\r\n")];
    for typo in ["*§", "@§", "&§", "!§", "§: x", "§\"", "§{{"] {
        files.push(file.replace('§', typo));
    }
    files.push(file.replace(" §", " \"§"));
    files.push(file.replace("§\"", "§"));
    files.push(file.replace("\n  v", "\n v"));
    files.push(file.replace("\n  v", "\n   v"));
    files.push(file.replace("\n  ", "\n\t"));
    files.push(file.replace("- name", "-name"));
    files.push(file.replace(['}', ']'], ""));
    files
}

/// The text of an error with this message about a range of `text`.
fn render_error(text: &str, start: usize, end: usize, message: &str) -> String {
    let mut sources = Sources::default();
    let _ = sources.parse_documents(Path::new("w.yaml"), text);
    let position = Position {
        file: 0,
        start,
        end,
    };
    let problems = vec![Problem::at(position, message)];
    Problems::new(sources, problems, SkippedChecksNote::Omit).to_string()
}

/// The part of the quoted line that has carets below it.
fn find_underlined(error: &str) -> &str {
    let lines: Vec<&str> = error.lines().collect();
    let index = lines.iter().rposition(|line| line.ends_with('^')).unwrap();
    let carets = lines[index];
    &lines[index - 1][carets.find('^').unwrap()..carets.len()]
}

proptest! {
    #![proptest_config(Config { cases: 12, max_shrink_iters: 0, ..seeded() })]

    #[test]
    fn an_error_does_not_quote_a_password(password in "[a-zA-Z0-9][a-zA-Z0-9+/=%!_-]{8,20}[0-9]") {
        for file in FILES.into_iter().flat_map(break_in_each_way) {
            let start = file.find('§').unwrap();
            let text = file.replace('§', &password);

            let error = render_error(&text, start, start + 1, &format!("cannot use `{password}`"));

            assert!(!error.contains(&password[..6]), "{text}\n{error}");
            assert!(!error.contains(&password[password.len() - 6..]), "{text}\n{error}");
        }
    }
}

#[test]
fn the_caret_and_the_column_are_those_of_the_mistake_after_a_secret() {
    for secret in ["short1", "much-longer-than-the-mask-4711", "pä§wört-4711"] {
        let line = format!("- {{args: [--password, {secret}], timout: 1m}}");
        let text = format!(
            "key: |\n  -----BEGIN PRIVATE KEY-----\n  AAAA\n  BBBB\n  -----END PRIVATE KEY-----\n{line}\n"
        );
        let start = text.find("timout").unwrap();

        let error = render_error(&text, start, start + "timout".len(), "unknown key");

        let column = line.chars().count() - "imout: 1m}".len();
        assert!(error.contains(&format!("w.yaml:6:{column}\n")), "{error}");
        assert_eq!(find_underlined(&error), "timout");
    }
}

#[test]
fn a_mistake_within_a_secret_is_at_its_mask() {
    let text = "password: \"Zq{{9xKw7.abc\"\n";
    let start = text.find("9x").unwrap();

    let error = render_error(text, start, start + 2, "bad number 9x before abc in it");

    assert!(
        error.starts_with("error: bad number [redacted] before [redacted] in it\n"),
        "{error}"
    );
    assert_eq!(find_underlined(&error), "[redacted]");
}

#[test]
fn lines_next_to_a_secret_stay_readable() {
    let digest = format!("  - sha256:{}", "0a".repeat(32));
    for (before, line) in [
        ("bootstrapToken:", "  apiServerEndpoint: cp1.example:6443"),
        ("caCertHashes:", digest.as_str()),
        ("password: hunter22", "user: somebody-1"),
        ("password: |\n  hunter22", "user: somebody-1"),
        ("- name: create-token", "  timeout: 10m30x"),
        (
            "- name: DB_PASS\n  value: hunter22\n- name: REGION",
            "  value: eu-west-1",
        ),
        ("env:", "  API_TOKEN: \"{{ .vars.tokn }}\""),
        ("args:\n- --password", "timeout: 10m30x"),
        (
            "- cmd: tool",
            "  args: [--token, --discovery-file, cluster-1]",
        ),
    ] {
        let start = before.len() + 1;

        let error = render_error(&format!("{before}\n{line}\n"), start, start + 1, "wrong");

        assert!(error.contains(line), "{error}");
    }
}

//! Random passwords in each form that is masked.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use proptest::collection::vec;
use proptest::prelude::{Strategy, any, proptest};
use proptest::test_runner::Config;
use serde_json::json;

use super::{MASK, Redactor, mask, mask_json, remember, remember_from};
use crate::arbitrary::seeded;

/// `§` stands for the password.
const UNQUOTED_FORMS: [&str; 14] = [
    "DB_PASS=§ make",
    "-e ansible_become_password=§",
    "login --password § --v=5",
    "password:§ was refused",
    "registry_password: § was refused",
    "password = §",
    "{user: root, password: §, port: 22}",
    "- name: DB_PASSWORD\n  value: §\n",
    "- --password\n- §\n",
    "GET /login?password=§&page=2 HTTP/1.1",
    r#"{"msg":"vault_password: §","level":"info"}"#,
    r"stdout: db_pass: first-one-1\napi_token: §\nuser: root",
    "etcdctl --user root:§ get",
    "-H 'Authorization: Basic §' -v",
];
/// `§` stands for the password with its quotes.
const QUOTED_FORMS: [&str; 6] = [
    "export DB_PASS=§; make",
    "login --password § --v=5",
    "password: §\nuser: root",
    "password = §",
    r#"{"password":§,"user":"root"}"#,
    r#"["--password",§,"--v=5"]"#,
];

/// Without those that SECURITY.md lists as not masked: words, and what begins like a placeholder or a relative path.
fn passwords(pattern: &'static str) -> impl Strategy<Value = String> {
    pattern.prop_filter("it is not masked", |password| {
        let starts = ["${", "$(", "{{", "./", "~/"];
        let is_word = password.chars().all(char::is_alphabetic);
        !is_word && !starts.iter().any(|start| password.starts_with(start))
    })
}

/// As JSON, JSON in JSON, YAML, two shells and Python write it.
fn quote_in_each_way(password: &str) -> [String; 6] {
    let in_json = json!(password).to_string();
    [
        in_json.replace('\\', r"\\").replace('"', "\\\""),
        in_json,
        format!("'{}'", password.replace('\'', "''")),
        format!("'{}'", password.replace('\'', r"'\''")),
        format!("'{}'", password.replace('\'', r#"'"'"'"#)),
        format!("'{}'", password.replace('\\', r"\\").replace('\'', r"\'")),
    ]
}

/// Only quotes, a leading `=` and closing punctuation may be left of it. The mask may also cover what follows it.
fn assert_is_masked(form: &str, password: &str) {
    let (before, after) = form.split_once('§').unwrap();
    let text = format!("{before}{password}{after}");

    for masked in [mask(&text).into_owned(), Redactor::default().redact(&text)] {
        let (start, end) = masked.rsplit_once(MASK).unwrap_or((&masked, password));
        let start = start.trim_end_matches(['"', '\'', '\\', '=']);
        let end = end.trim_start_matches(|c| ",;)]}\"'`\\".contains(c));
        assert!(
            mask(before).starts_with(start) || before.starts_with(start),
            "{text} became {masked}"
        );
        assert!(after.ends_with(end), "{text} became {masked}");
        assert_eq!(mask(&masked), masked, "a second pass changes nothing");
    }
}

/// How many bytes of `secret` can be decoded from `masked`, if the secret was encoded at `offset` in lines of `width` characters.
fn count_readable_bytes(masked: &str, width: usize, offset: usize, secret: &str) -> usize {
    let bytes_per_line = width / 4 * 3;
    let readable_lines = masked.lines().enumerate().filter(|(_, line)| *line != MASK);
    readable_lines
        .flat_map(|(index, _)| index * bytes_per_line..(index + 1) * bytes_per_line)
        .filter(|byte| (offset..offset + secret.len()).contains(byte))
        .count()
}

proptest! {
    #![proptest_config(Config { cases: 400, ..seeded() })]

    /// One that begins with a quote is a quoted one.
    #[test]
    fn a_password_without_quotes_is_masked(password in passwords(r#"[!-~&&[^"'\\]][!-~]{9,30}"#)) {
        for form in UNQUOTED_FORMS {
            assert_is_masked(form, &password);
        }
    }

    #[test]
    fn a_password_in_quotes_is_masked(password in passwords("[!-~][ -~]{9,30}")) {
        for form in QUOTED_FORMS {
            for quoted in quote_in_each_way(&password) {
                assert_is_masked(form, &quoted);
            }
        }
    }

    /// One that begins with a digit may be a port.
    #[test]
    fn a_password_in_a_url_is_masked(password in passwords("[!-~&&[^0-9]][!-~]{9,30}")) {
        assert_is_masked("proxy https://user:§@proxy.example:3128/ refused", &password);
    }

    #[test]
    fn a_known_password_is_masked_in_base64_at_each_offset(
        password in passwords("[!-~]{10,60}"),
        before in vec(any::<u8>(), 2..9),
        after in vec(any::<u8>(), 0..9),
    ) {
        let redactor = Redactor::new([password.clone()]);
        for skipped in 0..3 {
            let encoded = STANDARD.encode([&before[skipped..], password.as_bytes(), &after].concat());

            assert_eq!(redactor.redact(&format!("data={encoded}, x")), format!("data={MASK}, x"));
        }
    }

    /// Where a line has only a few characters of it, they cannot be told from others.
    #[test]
    fn a_known_password_is_masked_in_wrapped_base64(
        password in passwords("[!-~]{10,200}"),
        before in vec(any::<u8>(), 0..120),
        after in vec(any::<u8>(), 0..9),
    ) {
        let redactor = Redactor::new([password.clone()]);
        let encoded = STANDARD.encode([&before, password.as_bytes(), &after].concat());
        for width in [60, 64, 76] {
            let lines: Vec<_> = encoded.as_bytes().chunks(width).map(String::from_utf8_lossy).collect();

            let masked = redactor.redact(&lines.join("\n"));

            assert!(count_readable_bytes(&masked, width, before.len(), &password) <= 6, "{masked}");
        }
    }

    #[test]
    fn a_password_in_data_is_masked(password in passwords("[!-~][ -~]{9,30}")) {
        let data = |password: &str, login: &str| {
            json!([["--password", password], ["--user", login], {"name": "DB_PASSWORD", "value": password}])
        };

        assert_eq!(mask_json(&data(&password, &format!("root:{password}"))), data(MASK, MASK));
    }
}

#[test]
fn a_password_in_a_script_is_masked_without_its_name_wherever_the_shell_ends_it() {
    remember_from(&"A_PASS=inScript4711;make B_PASS=in}Script4712");

    assert_eq!(mask("inScript4711 in}Script4712"), format!("{MASK} {MASK}"));
}

#[test]
fn a_known_secret_does_not_unmask_a_password_that_begins_with_it() {
    remember_from(&"A_PASS=known4713");

    assert_eq!(mask("B_PASS=known4713)Tail"), format!("B_PASS={MASK}"));
}

#[test]
fn a_remembered_password_is_masked_in_base64_with_its_user_and_a_line_feed() {
    remember("encoded4715");

    for login in ["encoded4715\n", "bot:encoded4715", "bot1:encoded4715\n"] {
        assert_eq!(mask(&STANDARD.encode(login)), MASK);
    }
}

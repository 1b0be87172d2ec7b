//! The accounts of recorded runs that have failed: what they say, and that every format says the same.

use std::fs;
use std::path::Path;

use joinder_model::text::Account;
use joinder_model::text::style::display_width;
use joinder_report::{read_account, rebuild_report, render_issue};

use crate::files::files_below;

/// `accounts` has all of `workflows/breaks`, and other failures. Those in `runs` are from earlier releases.
const DIRECTORIES: [&str; 2] = ["tests/data/accounts", "tests/data/runs"];

fn copy_to_run_directory(record: &Path) -> tempfile::TempDir {
    let directory = tempfile::tempdir().expect("a directory");
    fs::copy(record, directory.path().join("events.jsonl.gz")).expect("copied");
    directory
}

fn assert_fits_on_a_screen(name: &str, account: &Account) {
    assert!(account.height() <= 15, "{name}");
    assert!(account.events.len() <= 5, "{name}");
    for line in account.lines().iter().filter(|line| !line.is_verbatim) {
        assert!(
            display_width(&line.text) + 13 <= 100,
            "{name}: {}",
            line.text
        );
    }
}

#[test]
fn each_failed_run_has_an_account_that_fits_on_a_screen() {
    for directory in DIRECTORIES {
        let records = files_below(Path::new(directory));

        let mut text = String::new();
        for record in records {
            let Some(account) = read_account(copy_to_run_directory(&record).path()) else {
                continue;
            };
            let name = record.file_name().expect("a name").to_string_lossy();
            assert_fits_on_a_screen(&name, &account);
            text += &["# ", &name, "\n", &account.to_text(), "\n\n"].concat();
        }
        insta::assert_snapshot!(directory.rsplit('/').next(), text);
    }
}

#[test]
fn every_format_begins_with_the_same_account() {
    for record in [
        "tests/data/accounts/rebuild.jsonl.gz",
        "tests/data/runs/failed-five.jsonl.gz",
    ] {
        let run = copy_to_run_directory(Path::new(record));
        let account = read_account(run.path()).expect("an account");

        let summary = rebuild_report(run.path()).expect("a report").summary;
        let issue = render_issue(run.path()).expect("an issue").markdown;
        let [page, junit] = ["report.html", "junit_runner.xml"]
            .map(|name| fs::read_to_string(run.path().join(name)).expect("written"));
        let (top_of_page, _) = page.split_once("</header>").expect("a header");

        for text in [&summary, &issue, top_of_page, &junit] {
            assert!(text.contains(&account.title()), "{text}");
            assert!(
                account
                    .events
                    .iter()
                    .all(|event| text.contains(event.text.split(['"', '\'']).next().unwrap())),
                "{text}"
            );
            assert!(!text.contains("; saw "), "{text}");
        }
    }
}

#[test]
fn kubeadms_error_is_said_once() {
    let run = copy_to_run_directory(Path::new("tests/data/runs/breaks-joins.jsonl.gz"));

    let summary = rebuild_report(run.path()).expect("a report").summary;

    assert_eq!(summary.matches("already exists").count(), 1, "{summary}");
}

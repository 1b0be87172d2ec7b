//! The output that the pages show is what joinder prints for recorded runs and logs.
//!
//! A comment `<!-- Output of: joinder ARGUMENTS -->` stands directly before its block. The command runs in `tests/data`. It may end
//! in `| head -N`, `| tail -N`, `| grep TEXT` or `| grep -v TEXT`.

use std::process::Command;

use crate::markdown::{pages, read, root};
use crate::reference::assert_page_is_up_to_date;

const BEFORE_COMMAND: &str = "\n<!-- Output of: joinder ";
const AFTER_COMMAND: &str = " -->\n```text\n";
const FENCE: &str = "```\n";

fn run_joinder(arguments: &str) -> String {
    let data = root().join("tests/data");
    // `report` writes next to the events, so it gets a copy.
    let run = tempfile::tempdir().expect("a directory");

    let mut command = Command::new(env!("CARGO_BIN_EXE_joinder"));
    for word in arguments.split(' ') {
        if word.ends_with(".jsonl.gz") {
            std::fs::copy(data.join(word), run.path().join("events.jsonl.gz")).expect("copied");
            command.arg(run.path());
        } else {
            command.arg(word);
        }
    }
    let output = command.current_dir(data).output().expect("joinder starts");

    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(
        matches!(output.status.code(), Some(0 | 100 | 102)),
        "{arguments}: {stderr}"
    );
    // After a summary on standard error, standard output has only the path of the page.
    let stdout = String::from_utf8_lossy(&output.stdout);
    if stdout.is_empty() || stdout.ends_with(".html\n") {
        stderr.into_owned()
    } else {
        stdout.into_owned()
    }
}

fn output_of(pipeline: &str) -> String {
    let mut stages = pipeline.split(" | ");
    let output = run_joinder(stages.next().expect("arguments"));

    let mut lines: Vec<&str> = output.split_inclusive('\n').collect();
    for filter in stages {
        if let Some(count) = filter.strip_prefix("head -") {
            lines.truncate(count.parse().expect("a number"));
        } else if let Some(count) = filter.strip_prefix("tail -") {
            lines.drain(..lines.len() - count.parse::<usize>().expect("a number"));
        } else if let Some(text) = filter.strip_prefix("grep -v ") {
            lines.retain(|line| !line.contains(text));
        } else {
            let text = filter.strip_prefix("grep ").expect("head, tail or grep");
            lines.retain(|line| line.contains(text));
        }
    }
    assert!(!lines.is_empty(), "{pipeline} prints nothing");
    lines.concat()
}

fn with_current_output(page: &str) -> String {
    let mut sections = page.split(BEFORE_COMMAND);
    let mut text = sections.next().unwrap_or_default().to_owned();
    for section in sections {
        let (command, rest) = section.split_once(AFTER_COMMAND).expect("a text block");
        let (_, rest) = rest.split_once(FENCE).expect("the block's end");
        text += &[
            BEFORE_COMMAND,
            command,
            AFTER_COMMAND,
            &output_of(command),
            FENCE,
            rest,
        ]
        .concat();
    }
    text
}

#[test]
fn the_shown_output_is_up_to_date() {
    let mut pages = pages();
    pages.retain(|page| read(page).contains(BEFORE_COMMAND));
    assert!(pages.len() >= 5, "{pages:?}");

    for page in pages {
        assert_page_is_up_to_date(&page, &with_current_output(&read(&page)));
    }
}

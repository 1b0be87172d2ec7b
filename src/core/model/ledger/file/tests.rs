use std::path::{Path, PathBuf};

use super::reader::NAME_A_LEDGER_ADVICE;
use super::round::{MAX_REASON_CHARS, collect_reasons};
use super::table::LedgerSummary;
use super::*;
use crate::event::{CallKind, CallOutcome, ClientCall, Event, EventRecord, Verdict};
use crate::state::fixture::{RunFixture, final_state, fixture_time};

/// Writes the ledger of a run of ten rounds: eight passed, one failed, one is inconclusive.
fn write_ledger(dir: &Path) -> PathBuf {
    let path = dir.join("new/rounds.jsonl");
    let run = final_state(&RunFixture::rounds());

    let mut ledger = LedgerWriter::open(&path).expect("opened");
    for case in &run.finished_cases {
        ledger.append(&run, case, None, None).expect("appended");
    }
    path
}

#[track_caller]
fn only_warning(warnings: &[String]) -> &str {
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    &warnings[0]
}

#[test]
fn rounds_become_a_table_with_reasons() {
    let dir = tempfile::tempdir().expect("a folder");
    let merged = merge_ledgers(&[write_ledger(dir.path())]).expect("read");
    assert_eq!(merged.warnings, [""; 0]);
    insta::assert_snapshot!("ledger_table", merged.table);
}

/// The table of a passed round and a copy of it in which `from` is replaced by `to`.
fn merge_with_changed_copy(from: &str, to: &str) -> LedgerSummary {
    let dir = tempfile::tempdir().expect("a folder");
    let path = write_ledger(dir.path());
    let intact = std::fs::read_to_string(&path).expect("text");
    let first = intact.lines().next().expect("a round");
    std::fs::write(&path, format!("{first}\n{}\n", first.replace(from, to))).expect("written");
    merge_ledgers(&[path]).expect("read")
}

#[test]
fn cases_of_one_run_that_only_differ_in_a_version_are_all_counted() {
    for (from, to) in [("v1.36.3", "v1.37.3"), ("3.6.16", "3.7.3")] {
        let LedgerSummary {
            table, warnings, ..
        } = merge_with_changed_copy(from, to);
        assert!(
            warnings.is_empty() && table.contains(from) && table.contains(to),
            "{warnings:?}\n{table}"
        );
    }
}

#[test]
fn a_custom_image_has_separate_rows() {
    let LedgerSummary {
        table, warnings, ..
    } = merge_with_changed_copy(r#""custom":"#, r#""own_id":"0123456789ab","custom":"#);
    assert!(
        warnings.is_empty() && table.matches("0123456789ab").count() == 1,
        "{warnings:?}\n{table}"
    );
}

#[test]
fn fast_rounds_have_separate_rows() {
    let LedgerSummary {
        table, warnings, ..
    } = merge_with_changed_copy(r#""custom":"#, r#""fast":true,"custom":"#);
    assert!(
        warnings.is_empty() && table.matches(", fast |").count() == 1,
        "{warnings:?}\n{table}"
    );
}

#[test]
fn a_folder_and_another_kind_of_file_get_advice() {
    let dir = tempfile::tempdir().expect("a folder");
    let path = write_ledger(dir.path());

    let error = read_ledgers(&[dir.path().join("new")])
        .expect_err("a folder")
        .to_string();
    assert!(
        error.ends_with(&format!(
            "is a directory; name the results file in it: {}",
            path.display()
        )),
        "{error}"
    );
    assert!(
        read_ledgers(&[dir.path().to_owned()])
            .expect_err("a folder")
            .to_string()
            .ends_with(NAME_A_LEDGER_ADVICE)
    );

    std::fs::write(&path, "# Kubernetes\n\n{\"seq\":1}\n").expect("written");
    let rounds = read_ledgers(&[path]).expect("read");
    assert!(rounds.is_incomplete, "{rounds:?}");
    let warning = only_warning(&rounds.warnings);
    assert!(warning.contains("is not a results file"), "{warning}");
}

#[test]
fn a_known_bug_is_listed_although_its_round_passed() {
    let table = merge_with_changed_copy(
        r#""known":[]"#,
        r#""known":[{"check":"join","saw":"3 writes are gone"}]"#,
    )
    .table;
    assert!(
        table.contains("Known bugs") && table.contains("1 round: join: 3 writes are gone"),
        "{table}"
    );
}

#[test]
fn a_copy_that_passed_does_not_hide_a_failure() {
    let LedgerSummary {
        table, warnings, ..
    } = merge_with_changed_copy(r#""outcome":"passed""#, r#""outcome":"failed""#);
    assert!(table.contains("| 1 | 1 | ≤ 100.0 % |"), "{table}");
    let warning = only_warning(&warnings);
    assert!(warning.contains("another result"), "{warning}");
}

#[test]
fn a_known_bug_is_listed_although_its_round_is_inconclusive() {
    let known = r#""outcome":"inconclusive","reasons":[],"known":[{"check":"join","saw":"3 writes are gone"}]"#;
    let table =
        merge_with_changed_copy(r#""outcome":"passed","reasons":[],"known":[]"#, known).table;
    assert!(
        table.contains("1 round: join: 3 writes are gone"),
        "{table}"
    );
}

#[test]
fn a_round_counts_whatever_is_next_to_it_in_its_line() {
    let dir = tempfile::tempdir().expect("a folder");
    let path = write_ledger(dir.path());
    let intact = std::fs::read_to_string(&path).expect("text");
    for (damaged, is_incomplete) in [
        (format!("\u{feff}{intact}"), false),
        (intact.replace('\n', ""), false),
        (format!("{}{intact}", &intact[..50]), true),
        (intact.replace('\n', "\0\0\0"), true),
    ] {
        std::fs::write(&path, &damaged).expect("written");
        let rounds = read_ledgers(std::slice::from_ref(&path)).expect("read");
        assert_eq!(
            (rounds.entries.len(), rounds.is_incomplete),
            (10, is_incomplete),
            "{damaged}"
        );
    }
}

#[test]
fn a_warning_says_where_a_ledger_is_damaged() {
    let dir = tempfile::tempdir().expect("a folder");
    let path = write_ledger(dir.path());
    let intact = std::fs::read_to_string(&path).expect("text");
    for (text, expected) in [
        ("\n".to_owned(), " is empty"),
        (
            format!("{intact}{0}{0}\n", &intact[..50]),
            ": line 11 skipped: not a valid round: ",
        ),
        (
            format!("\nx\n{intact}x\n"),
            ": 2 lines skipped, of which the first is line 2: not a valid round: expected value",
        ),
    ] {
        std::fs::write(&path, text).expect("written");
        let rounds = read_ledgers(std::slice::from_ref(&path)).expect("read");

        let warning = only_warning(&rounds.warnings);
        let expected_start = format!("{}{expected}", path.display());
        assert!(warning.starts_with(&expected_start), "{warning}");
        assert!(rounds.is_incomplete);
    }
}

#[test]
fn a_long_reason_still_says_why_the_round_is_inconclusive() {
    let mut run = final_state(&RunFixture::rounds());
    // the seventh round is the inconclusive one
    let case = &mut run.finished_cases[6];
    case.tasks[0].verdicts[0].judgement.actual = format!(
        "4.3s{}; but the disk was slow",
        ", reader: 9 failed".repeat(30)
    );
    assert_eq!(
        collect_reasons(case, Verdict::Inconclusive)[0].actual,
        case.tasks[0].verdicts[0].judgement.actual,
        "its middle is kept"
    );

    case.tasks[0].verdicts[0]
        .judgement
        .actual
        .insert_str(4, &" ".repeat(MAX_REASON_CHARS));
    let actual = &collect_reasons(case, Verdict::Inconclusive)[0].actual;
    assert!(
        actual.starts_with("4.3s")
            && actual.ends_with("; but the disk was slow")
            && actual.chars().count() <= MAX_REASON_CHARS,
        "{actual}"
    );
}

#[test]
fn a_round_that_was_stopped_is_not_recorded() {
    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join("rounds.jsonl");
    let run = final_state(&RunFixture::stopped());

    let mut ledger = LedgerWriter::open(&path).expect("opened");
    ledger
        .append(&run, &run.finished_cases[0], None, None)
        .expect("nothing to do");
    assert_eq!(path.metadata().expect("it exists").len(), 0);
}

#[test]
fn a_line_that_cannot_be_used_costs_no_other() {
    let dir = tempfile::tempdir().expect("a folder");
    let path = write_ledger(dir.path());
    let intact = std::fs::read_to_string(&path).expect("text");
    let first = intact.lines().next().expect("a round");
    let newer = first
        .replacen(r#""format":1"#, r#""format":2"#, 1)
        .replace("k3v9x2ab", "other");
    std::fs::write(
        &path,
        format!("{intact}{first}\n{newer}\n\nnot a round\n{}", &first[..50]),
    )
    .expect("written");
    let merged = merge_ledgers(std::slice::from_ref(&path)).expect("read");
    assert_eq!(merged.warnings.len(), 4, "{:?}", merged.warnings);
    assert!(
        merged.table.contains("| 9 | 1 | ≤ 42.9 % |"),
        "{}",
        merged.table
    );

    // appending after an incomplete line must not lose the new one
    let run = final_state(&RunFixture::passing());
    LedgerWriter::open(&path)
        .expect("opened")
        .append(&run, &run.finished_cases[0], None, None)
        .expect("appended");
    let last = std::fs::read_to_string(&path)
        .expect("text")
        .lines()
        .last()
        .map(serde_json::from_str::<LedgerEntry>);
    assert!(last.is_some_and(|last| last.is_ok()));
}

#[test]
fn a_round_is_read_as_it_was_written_whatever_its_texts() {
    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join("rounds.jsonl");

    joinder_system::arbitrary::check_texts(200, |text| {
        let mut run = final_state(&RunFixture::passing());
        run.finished_cases[0].matrix_values =
            vec![("axis".to_owned(), format!(r#"{text}{{"format":1}}"#))];
        std::fs::write(&path, "").expect("emptied");
        LedgerWriter::open(&path)
            .expect("opened")
            .append(&run, &run.finished_cases[0], None, None)
            .expect("appended");

        let rounds = read_ledgers(std::slice::from_ref(&path)).expect("read");
        assert_eq!(rounds.warnings, [""; 0]);
        let written = std::fs::read_to_string(&path).expect("text");
        assert_eq!(
            serde_json::to_string(&rounds.entries[0]).expect("JSON") + "\n",
            written
        );
    });
}

#[test]
fn a_gap_in_the_numbers_of_rounds_is_pointed_out() {
    let merged = merge_with_changed_copy(r#""round":1,"#, r#""round":3,"#);

    assert!(only_warning(&merged.warnings).starts_with("round 2 of "));
}

#[test]
fn a_write_gap_that_never_ends_is_in_the_ledger() {
    let mut run = final_state(&RunFixture::rounds());
    let call = ClientCall {
        client: "writer".into(),
        node: "cp-1".into(),
        kind: CallKind::Write,
        key: "key".into(),
        value: None,
        began: fixture_time(0),
        ended: fixture_time(30_000),
        outcome: CallOutcome::Failed {
            reason: "no leader".into(),
        },
        revision: 0,
    };
    for time in [call.began, call.ended] {
        let event = Event::ClientCallFinished {
            call: ClientCall {
                ended: time,
                ..call.clone()
            },
        };
        run.apply(&EventRecord {
            seq: 1_000,
            time,
            event,
        });
    }

    let round = LedgerEntry::from_case(&run, &run.finished_cases[0]).expect("a round");

    assert_eq!(serde_json::json!(round)["ms"]["write_gap"], 30_000);
}

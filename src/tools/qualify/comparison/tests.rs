use std::fmt::Write as _;

use serde_json::{Value, json};

use super::*;
use crate::folder::ComparisonFolder;
use crate::kubeadm_diff::DiffReport;
use crate::next_round::{PRIORITY_TESTS, Round, next_round, next_round_during};
use crate::page::Page;
use crate::test_definition::Compared;
use crate::timing::MAX_TIMED_ROUNDS;

const NEW: &str = "v1.37.3";
const OLD: &str = "v1.36.3";
const OWN_IMAGE_NAME: &str = "my/node:fix";

const JOIN: &str = "join/parallel";
const BUG_ONE: &str = "bugs/one";
const BUG_TWO: &str = "bugs/two";
const UPGRADE: &str = "lifecycle/upgrade";

#[derive(Clone, Copy)]
enum RoundResult {
    Passes,
    /// Passes, and its joins take this many milliseconds.
    JoinsIn(u64),
    KnownBug,
    OtherKnownBug,
    Fails,
    Panics,
    FailsWithoutReason,
    LosesWrites,
    FailsAndLosesWrites,
    KnownBugAndLaterFailure,
    KnownBugButTooBusy,
    TooBusy,
}
use RoundResult::*;

impl RoundResult {
    fn outcome(self) -> &'static str {
        match self {
            Passes | JoinsIn(_) | KnownBug | OtherKnownBug => "passed",
            KnownBugButTooBusy | TooBusy => "inconclusive",
            _ => "failed",
        }
    }

    fn reasons(self) -> Vec<Value> {
        match self {
            Fails => vec![reason("join", "etcd|mvcc: no space")],
            Panics => vec![reason("join", "panic: nil pointer dereference")],
            LosesWrites => vec![reason("join / lostWrites", "3 lost")],
            FailsAndLosesWrites => vec![
                reason("join", "no space"),
                reason("join / lostWrites", "3 lost"),
            ],
            KnownBugAndLaterFailure => vec![reason("later / lostWrites", "3 lost")],
            KnownBugButTooBusy | TooBusy => vec![reason("join / promotion", "busy")],
            _ => Vec::new(),
        }
    }

    fn known_bugs(self) -> Vec<Value> {
        match self {
            KnownBug | KnownBugAndLaterFailure | KnownBugButTooBusy => vec![reason(
                "join / known bad: kubernetes#1",
                "task \"join\" failed: <tocommit>",
            )],
            OtherKnownBug => vec![reason(
                "join / known bad: kubernetes/test_infra#2",
                "a panic",
            )],
            _ => Vec::new(),
        }
    }

    fn join_milliseconds(self) -> u64 {
        match self {
            Passes => 1,
            JoinsIn(milliseconds) => milliseconds,
            _ => 9_000,
        }
    }
}

/// A workflow, a version, and the result.
type RoundRow = (&'static str, &'static str, RoundResult);

fn reason(check: &str, actual: &str) -> Value {
    json!({"check": check, "saw": actual})
}

fn case_of(workflow: &str) -> &'static str {
    if workflow == UPGRADE {
        "to=v1.37.3"
    } else {
        ""
    }
}

/// The text of a ledger with one line for each of these rounds.
fn ledger(rounds: &[RoundRow]) -> String {
    let mut text = String::new();
    for (index, (workflow, version, result)) in rounds.iter().enumerate() {
        let line = json!({
            "format": 1, "run": index.to_string(), "joinder": "0.2.0", "began": "2026-12-24T00:00:00Z",
            "workflow": workflow, "case": case_of(workflow), "round": 1, "seed": 1,
            "kubernetes": version, "etcd": "3.6.16", "image": format!("joinder/node:{version}"), "custom": [],
            "outcome": result.outcome(), "reasons": result.reasons(), "known": result.known_bugs(),
            "ms": {"case": 60_000, "init": 9_000 + index, "joins": result.join_milliseconds()},
        });
        let _ = writeln!(text, "{line}");
    }
    text
}

/// A copy of a ledger in which each round has these `keys` added or replaced. The rounds get new run ids, so that they
/// are not taken for duplicates of the original ones.
fn with_keys(ledger: &str, keys: &Value) -> String {
    let mut text = String::new();
    for line in ledger.lines() {
        let mut round: serde_json::Map<String, Value> =
            serde_json::from_str(line).expect("a round");
        round.insert("run".into(), json!(format!("{} {keys}", round["run"])));
        round.extend(keys.as_object().expect("keys").clone());
        let _ = writeln!(text, "{}", json!(round));
    }
    text
}

fn ledger_of_own_image(id: &str, rounds: &[RoundRow]) -> String {
    with_keys(
        &ledger(rounds),
        &json!({"image": OWN_IMAGE_NAME, "own_id": id}),
    )
}

fn ledger_with_etcd(version: &str, rounds: &[RoundRow]) -> String {
    with_keys(&ledger(rounds), &json!({"etcd": version}))
}

fn release(version: &str) -> Candidate {
    Candidate::new(version.into(), ClusterOptions::default())
}

fn own_candidate() -> Candidate {
    let cluster = ClusterOptions {
        image: Some(OWN_IMAGE_NAME.into()),
        ..ClusterOptions::default()
    };
    Candidate::new(NEW.into(), cluster)
}

fn own_image(id: &str) -> UsedImage {
    UsedImage {
        name: OWN_IMAGE_NAME.into(),
        kubernetes: NEW.into(),
        etcd: "3.6.16".into(),
        custom_id: Some(id.into()),
    }
}

fn example_test(workflow: &str, summary: &str) -> Test {
    Test {
        workflow: workflow.into(),
        case: case_of(workflow).into(),
        summary: summary.into(),
        matrix_values: Vec::new(),
        vars: Vec::new(),
        upgrades_old_to_new: workflow == UPGRADE,
        shortens_upgrades: false,
        has_upgrade_step: workflow == UPGRADE,
        compared: if workflow == UPGRADE {
            Compared::Failures
        } else {
            Compared::Results
        },
        has_kubernetes_variable: workflow.starts_with("bugs/"),
        timed_rounds: if workflow == JOIN {
            MAX_TIMED_ROUNDS
        } else {
            0
        },
        control_plane_count: 2,
        round_time: std::time::Duration::ZERO,
        only_side: None,
    }
}

/// A comparison of four tests that has read this ledger. `in_use` is the image that the new side is tested with, if one
/// is set.
fn compare(new: Candidate, old: Candidate, in_use: Option<&UsedImage>, ledger: &str) -> Comparison {
    let tests = vec![
        example_test(JOIN, "Two join"),
        example_test(BUG_ONE, "A bug"),
        example_test(BUG_TWO, "Another"),
        example_test(UPGRADE, "An upgrade"),
    ];
    let mut comparison = Comparison::new(new, old, tests);
    comparison.kubeadm_exemption = Some(Exemption::OtherPart);
    comparison.load_kubeadm_result(&[]);
    if let Some(image) = in_use {
        comparison.use_image(Side::New, image);
    }

    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, ledger).expect("written");
    comparison
        .read_ledgers(&[file.path().to_owned()])
        .expect("read");
    comparison
}

fn compare_releases(ledger: &str) -> Comparison {
    compare(release(NEW), release(OLD), None, ledger)
}

impl Page {
    fn worst(&self) -> Conclusion {
        [
            Conclusion::Failed,
            Conclusion::Unfinished,
            Conclusion::Missing,
            Conclusion::Inconclusive,
            Conclusion::NotAttempted,
        ]
        .into_iter()
        .find(|conclusion| self.conclusions.contains(conclusion))
        .unwrap_or(Conclusion::Passed)
    }
}

fn page_of_ledger(ledger: &str) -> Page {
    Page::render(&compare_releases(ledger))
}

fn page_of_rounds(rounds: &[RoundRow]) -> Page {
    page_of_ledger(&ledger(rounds))
}

fn next_after(rounds: &[RoundRow]) -> Option<Round> {
    next_round(&compare_releases(&ledger(rounds)), &[])
}

fn round(test_index: usize, side: Side) -> Round {
    Round { test_index, side }
}

fn results_of_both_sides(comparison: &Comparison, test_index: usize) -> [String; 2] {
    Side::BOTH.map(|side| comparison.describe_result(comparison.test(test_index), side))
}

#[track_caller]
fn assert_contains(page: &Page, text: &str) {
    assert!(
        page.markdown.contains(text),
        "{text:?} in {}",
        page.markdown
    );
}

#[track_caller]
fn assert_lacks(page: &Page, text: &str) {
    assert!(
        !page.markdown.contains(text),
        "{text:?} in {}",
        page.markdown
    );
}

#[test]
fn the_new_version_comes_first_and_what_fails_is_compared_at_once() {
    assert_eq!(next_after(&[]), Some(round(0, Side::New)));
    assert_eq!(
        next_after(&[(JOIN, NEW, Passes)]),
        Some(round(1, Side::New))
    );
    assert_eq!(
        next_after(&[(JOIN, NEW, Passes), (BUG_ONE, NEW, KnownBug)]),
        Some(round(1, Side::Old))
    );

    // once may be chance
    assert_eq!(next_after(&[(JOIN, NEW, Fails)]), Some(round(0, Side::New)));
    assert_eq!(
        next_after(&[(JOIN, NEW, Fails), (JOIN, NEW, Passes), (JOIN, NEW, Fails)]),
        Some(round(0, Side::Old))
    );

    // a machine that is always busy must not keep the other tests from running
    assert_eq!(
        next_after(&[(JOIN, NEW, TooBusy); 3]),
        Some(round(1, Side::New))
    );
}

#[test]
fn the_old_version_runs_the_rest_and_then_times_are_measured_in_turn() {
    let mut rounds = vec![
        (JOIN, NEW, Passes),
        (BUG_ONE, NEW, Passes),
        (BUG_TWO, NEW, Passes),
        (UPGRADE, OLD, Passes),
    ];
    assert_eq!(next_after(&rounds), Some(round(0, Side::Old)));
    assert_eq!(
        next_round(&compare_releases(&ledger(&rounds)), &[round(0, Side::Old)]),
        Some(round(1, Side::Old)),
        "one that does not start is left out"
    );

    rounds.extend([
        (JOIN, OLD, Passes),
        (BUG_ONE, OLD, Passes),
        (BUG_TWO, OLD, Passes),
    ]);
    assert_eq!(next_after(&rounds), Some(round(0, Side::New)));

    let mut new_is_ahead = rounds.clone();
    new_is_ahead.push((JOIN, NEW, Passes));
    assert_eq!(next_after(&new_is_ahead), Some(round(0, Side::Old)));

    rounds.extend([(JOIN, NEW, Passes), (JOIN, OLD, Passes)].repeat(MAX_TIMED_ROUNDS));
    assert_eq!(next_after(&rounds), None);
}

#[test]
fn the_timed_test_runs_alone_and_others_run_together() {
    let during = |rounds: &[RoundRow], running: Round| {
        next_round_during(&compare_releases(&ledger(rounds)), &[running], &[], 2)
    };

    assert_eq!(during(&[], round(0, Side::New)), None);
    assert_eq!(during(&[], round(1, Side::New)), None);
    assert_eq!(
        during(&[(JOIN, NEW, Passes)], round(1, Side::New)),
        Some(round(2, Side::New))
    );
}

#[test]
fn an_inconclusive_round_is_repeated_alone() {
    let comparison = compare_releases(&ledger(&[(JOIN, NEW, Passes), (BUG_ONE, NEW, TooBusy)]));
    let during = |running: &[Round]| next_round_during(&comparison, running, &[], 2);

    assert_eq!(during(&[round(2, Side::New)]), None);
    assert_eq!(during(&[]), Some(round(1, Side::New)));
    assert_eq!(during(&[round(1, Side::New)]), None);
}

#[test]
fn a_smaller_cluster_overtakes_one_that_would_overload_the_machine() {
    let mut comparison = compare_releases(&ledger(&[(JOIN, NEW, Passes)]));
    comparison.tests[1].control_plane_count = 3;
    comparison.tests[2].control_plane_count = 3;
    let with_cpus = |count| next_round_during(&comparison, &[round(1, Side::New)], &[], count);

    assert_eq!(with_cpus(1), None);
    assert_eq!(with_cpus(2), Some(round(3, Side::New)));
    assert_eq!(with_cpus(4), Some(round(2, Side::New)));
}

#[test]
fn a_part_without_the_timed_test_repeats_nothing() {
    let mut comparison =
        compare_releases(&ledger(&[(BUG_ONE, NEW, Passes), (BUG_ONE, OLD, Passes)]));
    comparison.tests = vec![example_test(BUG_ONE, "")];

    assert_eq!(next_round(&comparison, &[]), None);
}

#[test]
fn a_part_with_one_version_of_a_test_runs_the_other_only_to_confirm_a_failure() {
    let next_of = |side, rounds: &[RoundRow]| {
        let mut comparison = compare_releases(&ledger(rounds));
        comparison.tests = vec![Test {
            only_side: Some(side),
            ..example_test(BUG_ONE, "")
        }];
        next_round(&comparison, &[]).map(|round| round.side)
    };

    assert_eq!(next_of(Side::Old, &[]), Some(Side::Old));
    assert_eq!(next_of(Side::Old, &[(BUG_ONE, OLD, Fails)]), None);
    assert_eq!(next_of(Side::New, &[(BUG_ONE, NEW, KnownBug)]), None);
    assert_eq!(
        next_of(Side::New, &[(BUG_ONE, NEW, Fails); 3]),
        Some(Side::Old)
    );
}

#[test]
fn the_most_valuable_tests_are_compared_before_the_others_start() {
    let mut comparison = compare_releases(&ledger(&[(JOIN, NEW, Passes)]));
    let passed_tests = vec![comparison.tests[0].clone(); PRIORITY_TESTS];
    comparison.tests.splice(..1, passed_tests);

    assert_eq!(next_round(&comparison, &[]), Some(round(0, Side::Old)));
}

#[test]
fn a_failure_of_the_old_version_only_excuses_the_same_one() {
    let table: [(&[RoundResult], &[RoundResult], Conclusion); 19] = [
        (&[Fails], &[Fails], Conclusion::Inconclusive),
        (&[KnownBug], &[KnownBug], Conclusion::NotAttempted),
        (&[Fails], &[KnownBug], Conclusion::Failed),
        (&[LosesWrites], &[KnownBug], Conclusion::Failed),
        (&[OtherKnownBug], &[KnownBug], Conclusion::Failed),
        (&[KnownBug], &[LosesWrites], Conclusion::Failed),
        (
            &[FailsAndLosesWrites; 3],
            &[FailsAndLosesWrites, Fails, Fails],
            Conclusion::Failed,
        ),
        (
            &[Fails, Fails, Passes],
            &[Fails, Passes, Passes],
            Conclusion::Inconclusive,
        ),
        (&[Fails, LosesWrites], &[Fails], Conclusion::Failed),
        (
            &[Fails, Fails, Fails],
            &[Fails, Passes, Passes],
            Conclusion::Failed,
        ),
        (&[FailsWithoutReason], &[Passes], Conclusion::Failed),
        (&[FailsAndLosesWrites], &[Fails], Conclusion::Failed),
        (&[KnownBugAndLaterFailure], &[KnownBug], Conclusion::Failed),
        (&[KnownBugButTooBusy], &[Passes], Conclusion::Failed),
        (&[Fails], &[], Conclusion::Inconclusive),
        (&[Panics; 3], &[Fails, Fails, Passes], Conclusion::Failed),
        (&[TooBusy; 3], &[Passes], Conclusion::Inconclusive),
        (&[KnownBugButTooBusy], &[KnownBug], Conclusion::Inconclusive),
        (&[KnownBug], &[TooBusy; 3], Conclusion::Inconclusive),
    ];

    for (row, (new, old, conclusion)) in table.into_iter().enumerate() {
        let mut rounds = vec![(JOIN, NEW, Passes)];
        rounds.extend(new.iter().map(|result| (BUG_ONE, NEW, *result)));
        rounds.extend(old.iter().map(|result| (BUG_ONE, OLD, *result)));
        assert_eq!(page_of_rounds(&rounds).worst(), conclusion, "row {row}");
    }
}

#[test]
fn the_errors_of_both_versions_are_shown() {
    let page = page_of_rounds(&[(BUG_ONE, NEW, Fails), (BUG_ONE, OLD, OtherKnownBug)]);

    assert_contains(&page, "no space");
    assert_contains(&page, "With v1.36.3:\n    ```\n    FAIL     join: a panic");
    assert_contains(&page, "/test_infra/issues/2>");
}

#[test]
fn a_rare_failure_is_only_fixed_after_enough_rounds_without_it() {
    for (passes, is_fixed) in [(4, false), (5, true)] {
        let mut rounds = vec![(BUG_ONE, NEW, Passes); passes];
        rounds.extend([(BUG_ONE, OLD, Fails), (BUG_ONE, OLD, Passes)]);

        let page = page_of_rounds(&rounds);
        assert_eq!(
            page.markdown.contains("Fixed since"),
            is_fixed,
            "{passes} rounds"
        );
    }
}

#[test]
fn a_failure_before_the_upgrade_is_not_one_of_the_new_version() {
    let workflow = include_str!("../../../../workflows/lifecycle/upgrade.yaml");
    assert!(workflow.contains("- name: upgrade\n"));

    let before_upgrade = ledger(&[(UPGRADE, OLD, Fails)]);
    assert_eq!(
        page_of_ledger(&before_upgrade).worst(),
        Conclusion::Inconclusive
    );

    let in_upgrade = before_upgrade.replace(r#""ms":{"#, r#""ms":{"tasks":{"upgrade":1},"#);
    assert_eq!(page_of_ledger(&in_upgrade).worst(), Conclusion::Failed);
}

#[test]
fn a_line_that_cannot_be_read_makes_the_result_inconclusive_but_a_double_does_not() {
    let good_line = ledger(&[(JOIN, NEW, Passes)]);
    for (second_line, conclusion) in [
        ("{\"format\":99}\n", Conclusion::Unfinished),
        (&good_line[..50], Conclusion::Unfinished),
        (&good_line, Conclusion::NotAttempted),
    ] {
        let page = page_of_ledger(&format!("{good_line}{second_line}"));

        assert_contains(&page, "line 2 skipped");
        assert_eq!(page.worst(), conclusion);
    }
}

#[test]
fn copies_of_a_round_that_differ_give_the_same_result_in_any_order() {
    let old = ledger(&[(BUG_ONE, OLD, Fails)]);
    let same_failure = ledger(&[(BUG_ONE, NEW, Fails)]);
    let other_failure = ledger(&[(BUG_ONE, NEW, LosesWrites)]);

    for merged in [
        format!("{old}{same_failure}{other_failure}"),
        format!("{old}{other_failure}{same_failure}"),
    ] {
        assert_eq!(page_of_ledger(&merged).worst(), Conclusion::Failed);
    }
}

#[test]
fn a_round_with_a_custom_program_does_not_count_for_the_release() {
    let custom =
        ledger(&[(JOIN, NEW, Passes)]).replace(r#""custom":[]"#, r#""custom":["kubeadm"]"#);

    assert_contains(&page_of_ledger(&custom), "No test has finished.");
}

#[test]
fn a_fast_round_does_not_count_for_the_release() {
    let fast = with_keys(&ledger(&[(JOIN, NEW, Passes)]), &json!({"fast": true}));

    assert_contains(&page_of_ledger(&fast), "No test has finished.");
}

#[test]
fn the_name_of_an_image_cannot_end_its_command() {
    let odd_name = ledger(&[(JOIN, NEW, Passes)]).replace("joinder/node", r"`\n# x");

    assert_contains(
        &page_of_ledger(&odd_name),
        r"| ``joinder run join/parallel --image $'`\n# x:v1.37.3'`` |",
    );
}

#[test]
fn the_page_begins_with_what_is_new() {
    let mut rounds = Vec::new();
    for seconds in 0..6 {
        rounds.push((JOIN, NEW, JoinsIn(30_000 + seconds * 1_000)));
        rounds.push((JOIN, OLD, JoinsIn(20_000 + seconds * 1_000)));
    }
    rounds.extend([
        (BUG_ONE, NEW, KnownBug),
        (BUG_ONE, OLD, Passes),
        (BUG_TWO, NEW, Passes),
        (BUG_TWO, OLD, Fails),
        (UPGRADE, OLD, TooBusy),
    ]);

    let page = page_of_rounds(&rounds);
    assert_eq!(page.worst(), Conclusion::Failed);
    insta::assert_snapshot!("qualify", page.markdown);

    assert_eq!(page_of_rounds(&[]).worst(), Conclusion::Unfinished);
    assert_eq!(
        page_of_rounds(&[(JOIN, NEW, Passes), (JOIN, OLD, Passes)]).worst(),
        Conclusion::NotAttempted
    );
}

#[test]
fn only_a_result_of_every_test_rules_out_a_new_problem() {
    let mut rounds = vec![
        (JOIN, NEW, Passes),
        (BUG_ONE, NEW, Passes),
        (BUG_TWO, NEW, Passes),
    ];
    let page = page_of_rounds(&rounds);
    assert_eq!(page.worst(), Conclusion::NotAttempted);
    assert_lacks(&page, "No new problem");

    rounds.push((UPGRADE, OLD, Passes));
    let page = page_of_rounds(&rounds);
    assert_eq!(page.worst(), Conclusion::NotAttempted);
    assert_contains(&page, "have not run with the old version");

    rounds.extend([JOIN, BUG_ONE, BUG_TWO].map(|test| (test, OLD, Passes)));
    let page = page_of_rounds(&rounds);
    assert_eq!(page.worst(), Conclusion::NotAttempted);
    assert_contains(&page, "some have yet to be repeated");

    for _ in 1..MAX_TIMED_ROUNDS {
        rounds.extend([(JOIN, NEW, Passes), (JOIN, OLD, Passes)]);
    }
    let page = page_of_rounds(&rounds);
    assert_eq!(page.worst(), Conclusion::Passed);
    assert_contains(&page, "**No new problem was found.**");
}

#[test]
fn a_minor_version_that_joinder_does_not_know_is_named() {
    let unknown = Comparison::new(release("v1.99.0-rc.0"), release(OLD), Vec::new());
    assert_contains(&Page::render(&unknown), "With 1.99, a test may fail");

    let known = Comparison::new(release(NEW), release(OLD), Vec::new());
    assert_lacks(&Page::render(&known), "Warning");
}

#[test]
fn each_side_has_its_own_etcd() {
    let new = ledger_with_etcd("3.7.0", &[(BUG_ONE, NEW, Fails)]);
    let old = ledger(&[(BUG_ONE, OLD, Passes)]);

    let page = page_of_ledger(&format!("{new}{old}"));

    assert_contains(
        &page,
        "v1.37.3 ran with etcd 3.7.0 and v1.36.3 with etcd 3.6.16, so",
    );
    assert_lacks(&page, "Warning");
}

#[test]
fn rounds_of_one_version_with_two_versions_of_etcd_are_not_mixed() {
    let majority = ledger_with_etcd("3.7.0", &[(JOIN, NEW, Passes), (BUG_ONE, NEW, Passes)]);
    let minority = ledger(&[(BUG_TWO, NEW, Passes)]);

    for merged in [
        format!("{majority}{minority}"),
        format!("{minority}{majority}"),
    ] {
        let comparison = compare_releases(&merged);

        assert_eq!(comparison.etcd_version(Side::New), Some("3.7.0"));
        assert_eq!(results_of_both_sides(&comparison, 2)[0], "not run");
        assert_contains(
            &Page::render(&comparison),
            "1 round does not count: it ran with v1.37.3 and etcd 3.6.16, and not etcd 3.7.0",
        );
    }
}

#[test]
fn rounds_without_a_version_of_etcd_count_with_any() {
    let unknown = ledger_with_etcd("", &[(JOIN, NEW, Passes), (BUG_ONE, NEW, Passes)]);
    let known = ledger(&[(BUG_TWO, NEW, Passes)]);

    let comparison = compare_releases(&format!("{unknown}{known}"));

    for test in &comparison.tests()[..3] {
        assert_eq!(comparison.round_count(test, Side::New), 1, "{test:?}");
    }
}

#[test]
fn rounds_of_another_version_are_pointed_out() {
    let page = page_of_rounds(&[(BUG_ONE, "v1.37.2", Passes), (BUG_TWO, "v1.37.2", Fails)]);

    assert_contains(
        &page,
        "2 rounds do not count: they ran with Kubernetes v1.37.2, and not v1.37.3 or v1.36.3",
    );
}

#[test]
fn an_own_build_and_its_release_are_two_sides() {
    let merged =
        ledger_of_own_image("a1", &[(BUG_ONE, NEW, Passes)]) + &ledger(&[(BUG_ONE, NEW, KnownBug)]);

    let with_own_build = compare(own_candidate(), release(NEW), None, &merged);
    assert_eq!(
        results_of_both_sides(&with_own_build, 1),
        ["passed", "failed"]
    );
    assert_contains(
        &Page::render(&with_own_build),
        "# Kubernetes v1.37.3 \\(my/node:fix\\) compared with v1.37.3\n",
    );

    let of_releases = compare_releases(&merged);
    assert_eq!(
        results_of_both_sides(&of_releases, 1),
        ["failed", "not run"]
    );
    assert_contains(
        &Page::render(&of_releases),
        "it ran with the image my/node:fix; name it with",
    );
}

#[test]
fn an_image_that_was_built_again_is_tested_again() {
    let of_first_build = ledger_of_own_image("a1", &[(JOIN, NEW, Passes)]);

    let comparison = compare(
        own_candidate(),
        release(OLD),
        Some(&own_image("b2")),
        &of_first_build,
    );

    assert_eq!(next_round(&comparison, &[]), Some(round(0, Side::New)));
    assert_contains(
        &Page::render(&comparison),
        "another build of my/node:fix, which had the ID a1",
    );
}

#[test]
fn an_upgrade_counts_only_for_the_image_that_it_went_to() {
    let to_release = ledger(&[(UPGRADE, OLD, Passes)]);
    let to_own_build = with_keys(&to_release, &json!({"upgrade": own_image("a1")}));

    for (new, rounds, result) in [
        (release(NEW), &to_release, "passed"),
        (release(NEW), &to_own_build, "not run"),
        (own_candidate(), &to_release, "not run"),
        (own_candidate(), &to_own_build, "passed"),
    ] {
        let comparison = compare(new, release(OLD), None, rounds);
        assert_eq!(results_of_both_sides(&comparison, 3)[0], result, "{rounds}");
    }

    let comparison = compare(own_candidate(), release(OLD), None, &to_own_build);
    assert_contains(&Page::render(&comparison), "--upgrade-image my/node:fix`");
}

#[test]
fn a_known_bug_of_both_sides_is_not_new_in_an_own_build() {
    let bug = reason("join / known bad: kubernetes#1", "this build has the bug");
    let step = reason("join", "tocommit");
    let besides = reason("join / besides the known bug", "3 lost");
    let other_symptom = reason(
        "join / known bad: kubernetes#1",
        "task \"join\" failed: panic",
    );
    let later = reason("later", "no space");
    let failed_own_build = ledger_of_own_image("a1", &[(BUG_ONE, NEW, Fails)]);

    for (reasons, conclusion) in [
        (json!([step, bug]), Conclusion::NotAttempted),
        (json!([step, bug, besides]), Conclusion::Failed),
        (json!([step, other_symptom]), Conclusion::Failed),
        (json!([step, bug, later]), Conclusion::Failed),
    ] {
        let new = with_keys(&failed_own_build, &json!({"reasons": reasons}));
        let old = ledger(&[(BUG_ONE, OLD, KnownBug)]);

        let comparison = compare(own_candidate(), release(OLD), None, &format!("{new}{old}"));
        assert_eq!(Page::render(&comparison).worst(), conclusion, "{reasons}");
    }
}

#[test]
fn a_known_bug_is_not_new_because_its_reference_was_corrected() {
    let with_bug = |version, task: &str, number: u32| {
        let check = format!("{task} / known bad: kubernetes/kubernetes#{number}");
        with_keys(
            &ledger(&[(BUG_ONE, version, KnownBug)]),
            &json!({"known": [reason(&check, "tocommit")]}),
        )
    };

    for (old, new, new_task, conclusion) in [
        (143_432, 143_087, "upgrade", Conclusion::NotAttempted),
        (143_087, 143_432, "upgrade", Conclusion::NotAttempted),
        (143_432, 143_087, "join", Conclusion::Failed),
        (143_432, 138_403, "upgrade", Conclusion::Failed),
    ] {
        let rounds = with_bug(OLD, "upgrade", old) + &with_bug(NEW, new_task, new);
        assert_eq!(page_of_ledger(&rounds).worst(), conclusion, "{rounds}");
    }
}

#[test]
fn an_error_is_the_same_on_other_nodes_and_after_other_times() {
    let failed_with = |version, error| {
        with_keys(
            &ledger(&[(JOIN, version, Fails)]),
            &json!({"reasons": [reason("join", error)]}),
        )
    };
    let new = failed_with(NEW, "cp-2: timeout after 3.1s; cp-3: timeout after 4s");
    let old = failed_with(OLD, "cp-3: timeout after 2.9s");

    assert_eq!(
        page_of_ledger(&(new + &old)).worst(),
        Conclusion::Inconclusive
    );
}

#[test]
fn no_budget_excuses_a_test_whose_process_has_left_no_result() {
    let mut comparison = compare_releases(&ledger(&[(JOIN, NEW, Passes)]));

    comparison.record_attempt_without_result(1, Side::New);

    assert_eq!(Page::render(&comparison).worst(), Conclusion::Inconclusive);
}

#[test]
fn a_part_with_one_version_of_a_test_leaves_the_comparison_to_the_merge() {
    for (side, version, result, conclusion) in [
        (Side::New, NEW, KnownBug, Conclusion::Known),
        (Side::New, NEW, TooBusy, Conclusion::Inconclusive),
        (Side::Old, OLD, Fails, Conclusion::Passed),
    ] {
        let mut comparison = compare_releases(&ledger(&[(BUG_ONE, version, result)]));
        comparison.tests = vec![Test {
            only_side: Some(side),
            ..example_test(BUG_ONE, "")
        }];

        assert_eq!(
            comparison.conclusions(),
            [conclusion, Conclusion::NotApplicable]
        );
    }
}

#[test]
fn data_that_was_lost_in_one_round_is_on_the_page() {
    for rounds in [
        [
            (JOIN, NEW, Fails),
            (JOIN, NEW, LosesWrites),
            (JOIN, OLD, Passes),
        ],
        [
            (JOIN, NEW, Passes),
            (JOIN, OLD, LosesWrites),
            (JOIN, OLD, Passes),
        ],
    ] {
        assert_contains(&page_of_rounds(&rounds), "3 lost");
    }
}

#[test]
fn a_merge_of_two_builds_under_one_name_does_not_pass() {
    let passes = ledger_of_own_image("a1", &[(BUG_ONE, NEW, Passes); 2])
        + &ledger(&[(BUG_ONE, OLD, Passes)]);
    let failure = ledger_of_own_image("b2", &[(BUG_ONE, NEW, Fails)]);
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, passes + &failure).expect("written");
    let mut comparison = Comparison::new(
        own_candidate(),
        release(OLD),
        vec![example_test(BUG_ONE, "A bug")],
    );

    comparison
        .merge_parts(&[file.path().to_owned()])
        .expect("read");

    let page = Page::render(&comparison);
    assert_eq!(page.worst(), Conclusion::Inconclusive);
    assert_contains(&page, "several builds of one image");
}

#[test]
fn a_stored_comparison_of_kubeadm_outlasts_the_budget_but_not_a_rebuilt_image() {
    let dir = tempfile::tempdir().expect("a directory");
    let with_image = |id| {
        let mut comparison = compare(own_candidate(), release(OLD), Some(&own_image(id)), "");
        comparison.kubeadm_exemption = None;
        comparison.load_kubeadm_result(&[dir.path()]);
        comparison
    };
    let mut first = with_image("first");
    first.set_kubeadm_report(DiffReport::default());
    ComparisonFolder::new(dir.path().into())
        .write_kubeadm_diff(&first)
        .expect("written");

    let mut same = with_image("first");
    same.record_kubeadm_gap(Gap::BudgetEnded);

    assert_eq!(same.kubeadm.conclusion(), Conclusion::Inconclusive);
    assert_eq!(
        with_image("rebuilt").kubeadm.conclusion(),
        Conclusion::Missing
    );
}

#[test]
fn a_quick_qualification_needs_the_steps_of_the_old_build() {
    let mut comparison = compare_releases(&ledger(&[(JOIN, NEW, Passes), (JOIN, OLD, Fails)]));
    comparison.is_quick = true;

    assert_eq!(
        comparison.conclude(comparison.test(0)),
        Conclusion::Inconclusive
    );
}

#[test]
fn a_quick_qualification_repeats_a_failure_only_while_it_may_be_chance() {
    let next_side = |rounds: &[RoundRow]| {
        let mut comparison = compare_releases(&ledger(rounds));
        comparison.is_quick = true;
        comparison.tests.retain(|test| test.workflow == BUG_ONE);
        next_round(&comparison, &[]).map(|round| round.side)
    };
    let (fails, old_passes) = ((BUG_ONE, NEW, Fails), (BUG_ONE, OLD, Passes));

    assert_eq!(next_side(&[fails]), Some(Side::Old));
    assert_eq!(next_side(&[fails, old_passes]), Some(Side::New));
    assert_eq!(next_side(&[fails, old_passes, fails]), None);
    assert!(next_side(&[fails, old_passes, (BUG_ONE, NEW, Passes)]).is_some());
}

#[test]
fn twice_the_memory_is_reported_and_only_informs() {
    let rounds = |version, mebibytes: u64| {
        let resources = json!({"etcd": {"rss_bytes": mebibytes << 20, "cpu_ms": 4_000}});
        with_keys(
            &ledger(&[(JOIN, version, Passes); 5]),
            &json!({"resources": resources}),
        )
    };

    let page = Page::render(&compare_releases(&(rounds(NEW, 80) + &rounds(OLD, 40))));

    assert!(
        page.markdown
            .contains("- Resource use: 2.00 times the memory of etcd\n"),
        "{}",
        page.markdown
    );
    assert!(
        page.markdown
            .contains("| memory of etcd | 80.0 MiB (80.0–80.0) | 40.0 MiB")
    );
    assert!(!page.conclusions.contains(&Conclusion::Failed));
}

#[test]
fn the_images_that_two_machines_have_derived_for_a_ci_build_are_one_build() {
    const CI_VERSION: &str = "v1.38.0-rc.0.12+0a1b";
    let on_machine = |id: &str, workflow| {
        let image = json!({"image": "joinder/release:v1.38.0-rc.0.12_0a1b", "own_id": id});
        with_keys(&ledger(&[(workflow, CI_VERSION, Passes)]), &image)
    };
    let rounds = on_machine("first", BUG_ONE) + &on_machine("second", BUG_TWO);

    let comparison = compare(release(CI_VERSION), release(OLD), None, &rounds);

    assert_eq!(comparison.warnings(), [""; 0]);
    for index in [1, 2] {
        assert!(comparison.has_begun(comparison.test(index)));
    }
}

#[test]
fn a_quick_page_names_the_binary_its_known_losses_and_what_was_not_tested() {
    let own = ClusterOptions {
        kubeadm: Some("kubeadm".into()),
        ..ClusterOptions::default()
    };
    let mut comparison = Comparison::new(Candidate::new(OLD.into(), own), release(OLD), Vec::new());
    comparison.is_quick = true;
    comparison.known_losses = KnownLosses::load().expect("valid");
    let mut report = DiffReport::default();
    report.binary_versions[0] = Some("v1.36.8".into());
    comparison.set_kubeadm_report(report);

    let page = Page::render(&comparison);

    for text in [
        "# kubeadm v1.36.8 \\(custom kubeadm, in v1.36.3\\) compared with v1.36.3\n",
        "| `bugs/rollback-loses-writes` | **not as far as known** |",
        "| `bugs/reset-after-failed-join` | yes |",
        "## Not tested\n\nNo cluster has run",
    ] {
        assert!(page.markdown.contains(text), "{text} in {}", page.markdown);
    }
    assert!(
        page.headline
            .contains("v1.36.8 has 4 known bugs that can lose")
    );
}

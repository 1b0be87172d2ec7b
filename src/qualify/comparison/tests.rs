use serde_json::json;

use super::*;

/// What a round shows.
#[derive(Clone)]
enum Showed {
    Passes(u64),
    KnownBug,
    OtherKnownBug,
    Fails,
    FailsWithoutReason,
    LosesWrites,
    FailsAndLosesWrites,
    KnownBugAndLaterFailure,
    KnownBugButTooBusy,
    TooBusy,
}
use Showed::*;

fn release(version: &str) -> Candidate {
    Candidate {
        version: version.into(),
        image: None,
    }
}

fn comparison_of(ledger: &str) -> Comparison {
    compare(release(NEW), release(OLD), None, ledger)
}

/// `in_use` is the image of the new side.
fn compare(new: Candidate, old: Candidate, in_use: Option<&UsedImage>, ledger: &str) -> Comparison {
    let test = |(workflow, summary): (&str, &str)| Test {
        workflow: workflow.into(),
        case: if workflow == "lifecycle/upgrade" {
            "to=v1.37.3".into()
        } else {
            String::new()
        },
        summary: summary.into(),
        options: Vec::new(),
        is_upgrade: workflow == "lifecycle/upgrade",
        has_upgrade_step: workflow == "lifecycle/upgrade",
        takes_version: workflow.starts_with("bugs/"),
    };
    let tests = [
        ("join/parallel", "Two join"),
        ("bugs/one", "A bug"),
        ("bugs/two", "Another"),
        ("lifecycle/upgrade", "An upgrade"),
    ];
    let mut all = Comparison::new(new, old, tests.map(test).into());
    if let Some(image) = in_use {
        all.use_image(Side::New, image);
    }

    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, ledger).expect("written");
    all.read(&[file.path().to_owned()]).expect("read");
    all
}

fn ledger(rounds: &[(&str, &str, Showed)]) -> String {
    let round = |(at, (workflow, version, showed)): (usize, &(&str, &str, Showed))| {
        let why = |check: &str, saw: &str| json!([{"check": check, "saw": saw}]);
        let bug = why(
            "join / known bad: kubernetes#1",
            "task \"join\" failed: <tocommit>",
        );
        let (outcome, reasons, known) = match showed {
            Passes(_) => ("passed", json!([]), json!([])),
            KnownBug => ("passed", json!([]), bug),
            OtherKnownBug => (
                "passed",
                json!([]),
                why("join / known bad: kubernetes/test_infra#2", "a panic"),
            ),
            KnownBugAndLaterFailure => ("failed", why("later / lostWrites", "3 lost"), bug),
            KnownBugButTooBusy => ("inconclusive", why("join / promotion", "busy"), bug),
            FailsAndLosesWrites => (
                "failed",
                json!([
                    why("join", "no space")[0],
                    why("join / lostWrites", "3 lost")[0]
                ]),
                json!([]),
            ),
            Fails => ("failed", why("join", "etcd|mvcc: no space"), json!([])),
            FailsWithoutReason => ("failed", json!([]), json!([])),
            LosesWrites => ("failed", why("join / lostWrites", "3 lost"), json!([])),
            TooBusy => ("inconclusive", why("join / promotion", "busy"), json!([])),
        };
        let joins = if let Passes(joins) = showed {
            *joins
        } else {
            9_000
        };
        let case = if *workflow == "lifecycle/upgrade" {
            "to=v1.37.3"
        } else {
            ""
        };
        let line = json!({
            "format": 1, "run": at.to_string(), "joinder": "0.2.0", "began": "2026-12-24T00:00:00Z", "workflow": workflow, "case": case,
            "kubernetes": version, "etcd": "3.6.16", "image": format!("joinder/node:{version}"), "custom": [], "round": 1, "seed": 1,
            "outcome": outcome, "reasons": reasons, "known": known, "ms": {"case": 60_000, "init": 9_000 + at, "joins": joins},
        });
        format!("{line}\n")
    };
    rounds.iter().enumerate().map(round).collect()
}

fn comparison(rounds: &[(&str, &str, Showed)]) -> Comparison {
    comparison_of(&ledger(rounds))
}

const NEW: &str = "v1.37.3";
const OLD: &str = "v1.36.3";

#[test]
fn the_new_version_comes_first_and_what_fails_is_compared_at_once() {
    let next = |rounds: &[(&str, &str, Showed)]| comparison(rounds).next(&[]);
    assert_eq!(next(&[]), Some((0, Side::New)));
    assert_eq!(
        next(&[("join/parallel", NEW, Passes(1))]),
        Some((1, Side::New))
    );
    assert_eq!(
        next(&[
            ("join/parallel", NEW, Passes(1)),
            ("bugs/one", NEW, KnownBug)
        ]),
        Some((1, Side::Old))
    );
    // once may be chance
    assert_eq!(next(&[("join/parallel", NEW, Fails)]), Some((0, Side::New)));
    assert_eq!(
        next(&[
            ("join/parallel", NEW, Fails),
            ("join/parallel", NEW, Passes(1)),
            ("join/parallel", NEW, Fails)
        ]),
        Some((0, Side::Old))
    );
    // a machine that is always busy must not keep the other tests from running
    let busy = [
        ("join/parallel", NEW, TooBusy),
        ("join/parallel", NEW, TooBusy),
        ("join/parallel", NEW, TooBusy),
    ];
    assert_eq!(next(&busy), Some((1, Side::New)));
}

#[test]
fn the_old_version_runs_the_rest_and_then_times_are_measured_in_turn() {
    let all = |more: Vec<(&'static str, &'static str, Showed)>| {
        let new =
            ["join/parallel", "bugs/one", "bugs/two"].map(|workflow| (workflow, NEW, Passes(1)));
        let upgrade = [("lifecycle/upgrade", OLD, Passes(1))];
        comparison(
            &new.into_iter()
                .chain(upgrade)
                .chain(more)
                .collect::<Vec<_>>(),
        )
    };
    assert_eq!(all(vec![]).next(&[]), Some((0, Side::Old)));
    assert_eq!(
        all(vec![]).next(&[(0, Side::Old)]),
        Some((1, Side::Old)),
        "one that does not start is left out"
    );
    let old = || {
        ["join/parallel", "bugs/one", "bugs/two"]
            .map(|workflow| (workflow, OLD, Passes(1)))
            .into_iter()
    };
    assert_eq!(all(old().collect()).next(&[]), Some((0, Side::New)));
    assert_eq!(
        all(old().chain([("join/parallel", NEW, Passes(1))]).collect()).next(&[]),
        Some((0, Side::Old))
    );
    let enough = (0..TIMED).flat_map(|_| {
        [
            ("join/parallel", NEW, Passes(1)),
            ("join/parallel", OLD, Passes(1)),
        ]
    });
    assert_eq!(all(old().chain(enough).collect()).next(&[]), None);
}

#[test]
fn the_most_valuable_tests_are_compared_before_the_others_start() {
    let mut all = comparison(&[("join/parallel", NEW, Passes(1))]);
    all.tests
        .splice(..1, vec![all.tests[0].clone(); FIRST_PART]);
    assert_eq!(all.next(&[]), Some((0, Side::Old)));
}

#[test]
fn a_failure_of_the_old_version_only_excuses_the_same_one() {
    for (at, (new, old, finding)) in [
        (vec![Fails], vec![Fails], Finding::Incomplete),
        (vec![KnownBug], vec![KnownBug], Finding::Incomplete),
        (vec![Fails], vec![KnownBug], Finding::Worse),
        (vec![LosesWrites], vec![KnownBug], Finding::Worse),
        (vec![OtherKnownBug], vec![KnownBug], Finding::Worse),
        (vec![KnownBug], vec![LosesWrites], Finding::Worse),
        (
            vec![FailsAndLosesWrites; 3],
            vec![FailsAndLosesWrites, Fails, Fails],
            Finding::Worse,
        ),
        (
            vec![Fails, Fails, Passes(1)],
            vec![Fails, Passes(1), Passes(1)],
            Finding::Incomplete,
        ),
        (vec![Fails, LosesWrites], vec![Fails], Finding::Worse),
        (
            vec![Fails, Fails, Fails],
            vec![Fails, Passes(1), Passes(1)],
            Finding::Worse,
        ),
        (vec![FailsWithoutReason], vec![Passes(1)], Finding::Worse),
        (vec![FailsAndLosesWrites], vec![Fails], Finding::Worse),
        (
            vec![KnownBugAndLaterFailure],
            vec![KnownBug],
            Finding::Worse,
        ),
        (vec![KnownBugButTooBusy], vec![Passes(1)], Finding::Worse),
        (vec![Fails], vec![], Finding::Unknown),
    ]
    .into_iter()
    .enumerate()
    {
        let mut rounds = vec![("join/parallel", NEW, Passes(1))];
        rounds.extend(new.into_iter().map(|showed| ("bugs/one", NEW, showed)));
        rounds.extend(old.into_iter().map(|showed| ("bugs/one", OLD, showed)));
        assert_eq!(comparison(&rounds).page().1, finding, "row {at}");
    }
}

#[test]
fn the_errors_of_both_versions_are_shown() {
    let page = comparison(&[("bugs/one", NEW, Fails), ("bugs/one", OLD, OtherKnownBug)])
        .page()
        .0;
    assert!(
        page.contains("no space")
            && page.contains("v1.36.3: a panic")
            && page.contains("/test_infra/issues/2>"),
        "{page}"
    );
}

#[test]
fn a_rare_failure_is_only_fixed_after_enough_rounds_without_it() {
    for (passes, is_fixed) in [(4, false), (5, true)] {
        let mut rounds = vec![("bugs/one", NEW, Passes(1)); passes];
        rounds.extend([("bugs/one", OLD, Fails), ("bugs/one", OLD, Passes(1))]);
        assert_eq!(
            comparison(&rounds).page().0.contains("Fixed since"),
            is_fixed,
            "{passes} rounds"
        );
    }
}

#[test]
fn a_failure_before_the_upgrade_is_not_one_of_the_new_version() {
    assert!(
        include_str!("../../../workflows/lifecycle/upgrade.yaml")
            .contains(&format!("- name: {UPGRADE_TASK}\n"))
    );
    let before = ledger(&[("lifecycle/upgrade", OLD, Fails)]);
    assert_eq!(comparison_of(&before).page().1, Finding::Unknown);
    assert_eq!(
        comparison_of(&before.replace(r#""ms":{"#, r#""ms":{"tasks":{"upgrade":1},"#))
            .page()
            .1,
        Finding::Worse
    );
}

#[test]
fn a_line_that_cannot_be_read_makes_the_result_inconclusive_but_a_double_does_not() {
    let good = ledger(&[("join/parallel", NEW, Passes(1))]);
    for (more, wanted) in [
        ("{\"format\":99}\n", Finding::Unknown),
        (&good[..50], Finding::Unknown),
        (&good, Finding::Incomplete),
    ] {
        let (page, finding) = comparison_of(&format!("{good}{more}")).page();
        assert!(
            page.contains("line 2 skipped") && finding == wanted,
            "{page}"
        );
    }
}

#[test]
fn copies_of_a_round_that_differ_give_the_same_result_in_any_order() {
    let old = ledger(&[("bugs/one", OLD, Fails)]);
    let [same, other] = [Fails, LosesWrites].map(|showed| ledger(&[("bugs/one", NEW, showed)]));
    for all in [format!("{old}{same}{other}"), format!("{old}{other}{same}")] {
        assert_eq!(comparison_of(&all).page().1, Finding::Worse);
    }
}

#[test]
fn a_round_with_a_custom_program_does_not_count_for_the_release() {
    let custom = ledger(&[("join/parallel", NEW, Passes(1))])
        .replace(r#""custom":[]"#, r#""custom":["kubeadm"]"#);
    assert!(
        comparison_of(&custom)
            .page()
            .0
            .contains("No test has finished.")
    );
}

#[test]
fn the_name_of_an_image_cannot_end_its_command() {
    let page = comparison_of(
        &ledger(&[("join/parallel", NEW, Passes(1))]).replace("joinder/node", r"`\n# x"),
    )
    .page()
    .0;
    assert!(
        page.contains(r"| ``joinder run join/parallel --image $'`\n# x:v1.37.3'`` |"),
        "{page}"
    );
}

#[test]
fn the_page_begins_with_what_is_new() {
    let joins = (0..6).flat_map(|n| {
        [
            ("join/parallel", NEW, Passes(30_000 + n * 1_000)),
            ("join/parallel", OLD, Passes(20_000 + n * 1_000)),
        ]
    });
    let others = [
        ("bugs/one", NEW, KnownBug),
        ("bugs/one", OLD, Passes(1)),
        ("bugs/two", NEW, Passes(1)),
        ("bugs/two", OLD, Fails),
    ];
    let all = comparison(
        &joins
            .chain(others)
            .chain([("lifecycle/upgrade", OLD, TooBusy)])
            .collect::<Vec<_>>(),
    );
    let (page, finding) = all.page();
    assert_eq!(finding, Finding::Worse);
    insta::assert_snapshot!("qualify", page);
    assert_eq!(comparison(&[]).page().1, Finding::Unknown);
    assert_eq!(
        comparison(&[
            ("join/parallel", NEW, Passes(1)),
            ("join/parallel", OLD, Passes(1))
        ])
        .page()
        .1,
        Finding::Incomplete
    );
}

#[test]
fn only_a_result_of_every_test_rules_out_a_new_problem() {
    let mut rounds = vec![
        ("join/parallel", NEW, Passes(1)),
        ("bugs/one", NEW, Passes(1)),
        ("bugs/two", NEW, Passes(1)),
    ];
    let (page, finding) = comparison(&rounds).page();
    assert!(
        finding == Finding::Incomplete && !page.contains("No new problem"),
        "{page}"
    );

    rounds.push(("lifecycle/upgrade", OLD, Passes(1)));
    let (page, finding) = comparison(&rounds).page();
    assert!(
        finding == Finding::Nothing && page.contains("**No new problem was found.**"),
        "{page}"
    );
}

#[test]
fn a_minor_version_that_joinder_does_not_know_is_named() {
    let page = |new: &str| {
        Comparison::new(release(new), release(OLD), Vec::new())
            .page()
            .0
    };
    assert!(
        page("v1.99.0-rc.0").contains("If 1.99 words it differently")
            && !page(NEW).contains("Warning")
    );
}

const OWN_NAME: &str = "my/node:fix";

fn own_candidate() -> Candidate {
    Candidate {
        version: NEW.into(),
        image: Some(OWN_NAME.into()),
    }
}

fn own_image(id: &str) -> UsedImage {
    UsedImage {
        name: OWN_NAME.into(),
        kubernetes: NEW.into(),
        etcd: "3.6.16".into(),
        own_id: Some(id.into()),
    }
}

/// The ledger with these keys in each round, in runs of their own.
fn with_keys(ledger: &str, keys: &serde_json::Value) -> String {
    let mut text = String::new();
    for line in ledger.lines() {
        let mut round: serde_json::Map<String, serde_json::Value> =
            serde_json::from_str(line).expect("a round");
        round.insert("run".into(), json!(format!("{} {keys}", round["run"])));
        round.extend(keys.as_object().expect("keys").clone());
        let _ = writeln!(text, "{}", json!(round));
    }
    text
}

fn in_own_image(id: &str, rounds: &[(&str, &str, Showed)]) -> String {
    with_keys(&ledger(rounds), &json!({"image": OWN_NAME, "own_id": id}))
}

fn results(comparison: &Comparison, index: usize) -> [String; 2] {
    [Side::New, Side::Old].map(|side| comparison.result(comparison.test(index), side))
}

#[test]
fn each_side_has_its_own_etcd() {
    let new = with_keys(
        &ledger(&[("bugs/one", NEW, Fails)]),
        &json!({"etcd": "3.7.0"}),
    );
    let page = comparison_of(&(new + &ledger(&[("bugs/one", OLD, Passes(1))])))
        .page()
        .0;

    assert!(
        page.contains("v1.37.3 ran with etcd 3.7.0 and v1.36.3 with etcd 3.6.16, so")
            && !page.contains("Warning"),
        "{page}"
    );
}

#[test]
fn rounds_of_one_version_with_two_versions_of_etcd_are_not_mixed() {
    let most = with_keys(
        &ledger(&[
            ("join/parallel", NEW, Passes(1)),
            ("bugs/one", NEW, Passes(1)),
        ]),
        &json!({"etcd": "3.7.0"}),
    );
    let other = ledger(&[("bugs/two", NEW, Passes(1))]);

    for all in [format!("{most}{other}"), format!("{other}{most}")] {
        let comparison = comparison_of(&all);
        assert_eq!(
            (comparison.etcd(Side::New), &*results(&comparison, 2)[0]),
            (Some("3.7.0"), "not run")
        );
        assert!(comparison.page().0.contains(
            "1 round does not count: it ran with v1.37.3 and etcd 3.6.16, and not etcd 3.7.0"
        ));
    }
}

#[test]
fn rounds_without_a_version_of_etcd_count_with_any() {
    let unknown = with_keys(
        &ledger(&[
            ("join/parallel", NEW, Passes(1)),
            ("bugs/one", NEW, Passes(1)),
        ]),
        &json!({"etcd": ""}),
    );
    let comparison = comparison_of(&(unknown + &ledger(&[("bugs/two", NEW, Passes(1))])));

    assert_eq!(
        [0, 1, 2].map(|index| comparison.count(comparison.test(index), Side::New)),
        [1; 3]
    );
}

#[test]
fn rounds_of_another_version_are_pointed_out() {
    let page = comparison(&[
        ("bugs/one", "v1.37.2", Passes(1)),
        ("bugs/two", "v1.37.2", Fails),
    ])
    .page()
    .0;
    assert!(
        page.contains(
            "2 rounds do not count: they ran with Kubernetes v1.37.2, and not v1.37.3 or v1.36.3"
        ),
        "{page}"
    );
}

#[test]
fn an_own_build_and_its_release_are_two_sides() {
    let all = in_own_image("a1", &[("bugs/one", NEW, Passes(1))])
        + &ledger(&[("bugs/one", NEW, KnownBug)]);

    let comparison = compare(own_candidate(), release(NEW), None, &all);
    assert_eq!(results(&comparison, 1), ["passed", "failed"]);
    assert!(
        comparison
            .page()
            .0
            .contains("# Kubernetes v1.37.3 \\(my/node:fix\\) compared with v1.37.3\n")
    );

    let of_releases = comparison_of(&all);
    assert_eq!(results(&of_releases, 1), ["failed", "not run"]);
    assert!(
        of_releases
            .page()
            .0
            .contains("it ran with the image my/node:fix; name it with")
    );
}

#[test]
fn an_image_that_was_built_again_is_tested_again() {
    let comparison = compare(
        own_candidate(),
        release(OLD),
        Some(&own_image("b2")),
        &in_own_image("a1", &[("join/parallel", NEW, Passes(1))]),
    );

    assert_eq!(comparison.next(&[]), Some((0, Side::New)));
    assert!(
        comparison
            .page()
            .0
            .contains("another build of my/node:fix, which had the ID a1")
    );
}

#[test]
fn an_upgrade_counts_only_for_the_image_that_it_went_to() {
    let to_release = ledger(&[("lifecycle/upgrade", OLD, Passes(1))]);
    let to_own = with_keys(&to_release, &json!({"upgrade": own_image("a1")}));

    for (new, rounds, result) in [
        (release(NEW), &to_release, "passed"),
        (release(NEW), &to_own, "not run"),
        (own_candidate(), &to_release, "not run"),
        (own_candidate(), &to_own, "passed"),
    ] {
        assert_eq!(
            results(&compare(new, release(OLD), None, rounds), 3)[0],
            result,
            "{rounds}"
        );
    }
    assert!(
        compare(own_candidate(), release(OLD), None, &to_own)
            .page()
            .0
            .contains("--upgrade-image my/node:fix`")
    );
}

#[test]
fn a_known_bug_of_both_sides_is_not_new_in_an_own_build() {
    let bug = json!({"check": "join / known bad: kubernetes#1", "saw": "this build has the bug"});
    let step = json!({"check": "join", "saw": "tocommit"});
    let besides = json!({"check": "join / besides the known bug", "saw": "3 lost"});
    let later = json!({"check": "later", "saw": "no space"});

    for (reasons, finding) in [
        (json!([step, bug]), Finding::Incomplete),
        (json!([step, bug, besides]), Finding::Worse),
        (json!([step, bug, later]), Finding::Worse),
    ] {
        let own = with_keys(
            &in_own_image("a1", &[("bugs/one", NEW, Fails)]),
            &json!({"reasons": reasons}),
        );
        let all = own + &ledger(&[("bugs/one", OLD, KnownBug)]);
        assert_eq!(
            compare(own_candidate(), release(OLD), None, &all).page().1,
            finding,
            "{reasons}"
        );
    }
}

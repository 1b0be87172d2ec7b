//! Tests of the predictions, and the table of `workflows/oracle/README.md`.

use std::time::Duration;

use super::rules::RULES;
use super::{Prediction, Unpredictable};
use joinder_model::event::{ExistingMembership, JoinPreconditions, JoinTimeouts};

#[derive(Clone, Copy)]
struct Versions {
    kubeadm: &'static str,
    etcd: &'static str,
}

const NEW_RELEASE: Versions = Versions {
    kubeadm: "v1.36.3",
    etcd: "3.6.16",
};
const OLD_RELEASE: Versions = Versions {
    kubeadm: "v1.34.4",
    etcd: "3.6.5",
};

/// As the workflows in `workflows/oracle` set them, so that a row takes one or two minutes.
const SHORT_TIMEOUTS: JoinTimeouts = JoinTimeouts {
    etcd_api_call: Duration::from_secs(30),
    tls_bootstrap: Duration::from_mins(1),
    discovery: Duration::from_mins(1),
};

/// The state before one new node joins a cluster with this many voters and the versions in [`NEW_RELEASE`]. All voters
/// answer, and earlier joins have left nothing behind.
fn healthy_voters(voters: usize) -> JoinPreconditions {
    JoinPreconditions {
        kubeadm_version: NEW_RELEASE.kubeadm.into(),
        etcd_version: NEW_RELEASE.etcd.into(),
        voters,
        down_voters: 0,
        stale_learners: 0,
        max_learners: 1,
        membership: ExistingMembership::Nothing,
        has_nospace_alarm: false,
        joiners: 1,
        // only matters to the tests that raise `joiners`
        in_parallel: true,
        timeouts: SHORT_TIMEOUTS,
    }
}

fn one_voter_down_of(voters: usize) -> JoinPreconditions {
    JoinPreconditions {
        down_voters: 1,
        ..healthy_voters(voters)
    }
}

fn two_voters_down_of(voters: usize) -> JoinPreconditions {
    JoinPreconditions {
        down_voters: 2,
        ..healthy_voters(voters)
    }
}

fn predict(preconditions: &JoinPreconditions) -> Result<Prediction, Unpredictable> {
    super::predict(Vec::new(), preconditions.clone())
}

/// Predicts the joins in the state `preconditions` as if the cluster ran these versions of kubeadm and etcd.
fn predict_for_versions(
    preconditions: &JoinPreconditions,
    versions: Versions,
) -> Result<Prediction, Unpredictable> {
    predict(&JoinPreconditions {
        kubeadm_version: versions.kubeadm.into(),
        etcd_version: versions.etcd.into(),
        ..preconditions.clone()
    })
}

/// A row of the table of situations.
struct Row {
    name: &'static str,
    /// The workflow in `workflows/oracle` that runs it, with its case.
    workflow: &'static str,
    preconditions: JoinPreconditions,
}

/// The situations that `workflows/oracle/README.md` lists, in its order.
fn rows() -> Vec<Row> {
    let mut rows = rows_of_healthy_clusters();
    rows.extend(rows_with_voters_down());
    rows.extend(rows_with_stale_learner());
    rows.push(row_with_own_unstarted_learner());
    rows.extend(rows_with_own_wiped_learner());
    rows.extend(rows_with_own_wiped_voter());
    rows.push(row_with_full_database());
    rows.push(row_with_queue());
    rows
}

/// The rows of the documentation's table in which nothing is wrong. Each names the workflow that runs it on a real cluster.
fn rows_of_healthy_clusters() -> Vec<Row> {
    vec![
        Row {
            name: "one",
            workflow: "healthy --case voters=1",
            preconditions: healthy_voters(1),
        },
        Row {
            name: "three",
            workflow: "healthy --case voters=3",
            preconditions: healthy_voters(3),
        },
    ]
}

/// The rows of the documentation's table in which some voters do not answer. Each names the workflow that runs it on a real cluster.
fn rows_with_voters_down() -> Vec<Row> {
    vec![
        Row {
            name: "three-one-down",
            workflow: "one-down --case voters=3",
            preconditions: one_voter_down_of(3),
        },
        Row {
            name: "four-one-down",
            workflow: "one-down --case voters=4",
            preconditions: one_voter_down_of(4),
        },
        Row {
            name: "five-one-down",
            workflow: "one-down --case voters=5",
            preconditions: one_voter_down_of(5),
        },
        Row {
            name: "five-two-down",
            workflow: "two-down --case voters=5",
            preconditions: two_voters_down_of(5),
        },
        Row {
            name: "three-two-down",
            workflow: "two-down --case voters=3",
            preconditions: two_voters_down_of(3),
        },
    ]
}

/// The rows of the documentation's table in which a failed join of another node has left a "stale" learner, which nobody will promote.
/// etcd's `--max-learners` is 1 in the first row, and 2 in the second.
fn rows_with_stale_learner() -> Vec<Row> {
    vec![
        Row {
            name: "stale-learner",
            workflow: "stale-learner --case limit=1",
            preconditions: JoinPreconditions {
                stale_learners: 1,
                max_learners: 1,
                ..healthy_voters(1)
            },
        },
        Row {
            name: "stale-learner-of-two",
            workflow: "stale-learner --case limit=2",
            preconditions: JoinPreconditions {
                stale_learners: 1,
                max_learners: 2,
                ..healthy_voters(1)
            },
        },
    ]
}

/// The row of the documentation's table in which an earlier join of the same node has added it to etcd as a learner,
/// which never started. The row is called "unnamed" because a member only gets its name in etcd's list when it starts.
fn row_with_own_unstarted_learner() -> Row {
    Row {
        name: "own-unnamed",
        workflow: "own-unnamed",
        preconditions: JoinPreconditions {
            membership: ExistingMembership::Unstarted,
            ..healthy_voters(1)
        },
    }
}

/// The rows of the documentation's table in which the joining node is still in etcd's member list as a learner from an
/// earlier join, but its data was wiped.
///
/// In all of them, etcd still has the same leader (`followed_leader`). They differ in whether the learner had caught up
/// with that leader's log (`in_sync`), and in the number of voters.
fn rows_with_own_wiped_learner() -> Vec<Row> {
    let learner_in_sync = ExistingMembership::Wiped {
        is_learner: true,
        followed_leader: Some(true),
        in_sync: Some(true),
    };
    let learner_behind = ExistingMembership::Wiped {
        is_learner: true,
        followed_leader: Some(true),
        in_sync: Some(false),
    };

    vec![
        Row {
            name: "own-learner",
            workflow: "own-learner --case row=own-learner",
            preconditions: JoinPreconditions {
                membership: learner_in_sync,
                ..healthy_voters(1)
            },
        },
        Row {
            name: "own-learner-behind",
            workflow: "own-learner --case row=own-learner-behind",
            preconditions: JoinPreconditions {
                membership: learner_behind,
                ..healthy_voters(1)
            },
        },
        Row {
            name: "own-learner-of-three",
            workflow: "own-learner --case row=own-learner-of-three",
            preconditions: JoinPreconditions {
                membership: learner_in_sync,
                ..healthy_voters(3)
            },
        },
    ]
}

/// The rows of the documentation's table in which the joining node is still one of three voters, but is down because its data was wiped.
/// They differ in whether the leader that it followed is still the current one (`followed_leader`).
fn rows_with_own_wiped_voter() -> Vec<Row> {
    let voter_of_same_leader = ExistingMembership::Wiped {
        is_learner: false,
        followed_leader: Some(true),
        in_sync: Some(true),
    };
    let voter_of_earlier_leader = ExistingMembership::Wiped {
        is_learner: false,
        followed_leader: Some(false),
        in_sync: Some(true),
    };

    vec![
        Row {
            name: "own-voter",
            workflow: "own-voter --case leader=same",
            preconditions: JoinPreconditions {
                membership: voter_of_same_leader,
                ..one_voter_down_of(3)
            },
        },
        Row {
            name: "own-voter-new-leader",
            workflow: "own-voter --case leader=new",
            preconditions: JoinPreconditions {
                membership: voter_of_earlier_leader,
                ..one_voter_down_of(3)
            },
        },
    ]
}

/// The row of the documentation's table in which etcd has exceeded its quota, and raised the alarm NOSPACE.
fn row_with_full_database() -> Row {
    Row {
        name: "no-space",
        workflow: "no-space",
        preconditions: JoinPreconditions {
            has_nospace_alarm: true,
            ..healthy_voters(1)
        },
    }
}

/// The row of the documentation's table in which three nodes join in parallel. etcd takes one learner at a time, and kubeadm's timeout is
/// so short that not all of them get their turn.
fn row_with_queue() -> Row {
    let timeouts = JoinTimeouts {
        // Shorter than the 15 s for which one join may be etcd's only learner, so only the first join is certain to
        // succeed.
        etcd_api_call: Duration::from_secs(7),
        ..SHORT_TIMEOUTS
    };

    Row {
        name: "queue",
        workflow: "queue",
        preconditions: JoinPreconditions {
            joiners: 3,
            timeouts,
            ..healthy_voters(1)
        },
    }
}

/// Builds the Markdown table that shows, for each example situation, the prediction for a new and an old release of kubeadm, and the
/// workflow that checks it on a real cluster.
fn table_of_situations() -> String {
    let mut lines = vec![
        "| situation | before the join | kubeadm 1.36.3 | kubeadm 1.34.4 | `joinder run oracle/…` |\n".to_owned(),
        "|---|---|---|---|---|\n".to_owned(),
    ];

    for row in rows() {
        let new_prediction = describe_prediction(&row.preconditions, NEW_RELEASE);
        let old_prediction = describe_prediction(&row.preconditions, OLD_RELEASE);
        lines.push(format!(
            "| {} | {} | {new_prediction} | {old_prediction} | `{}` |\n",
            row.name, row.preconditions, row.workflow
        ));
    }

    lines.concat()
}

/// Says how a join will end with these versions. The ids of the rules that decide this follow in parentheses.
fn describe_prediction(preconditions: &JoinPreconditions, versions: Versions) -> String {
    let prediction = predict_for_versions(preconditions, versions).expect("a prediction");
    let rules: Vec<&str> = prediction.rules.iter().map(|rule| rule.id).collect();

    if rules.is_empty() {
        prediction.to_string()
    } else {
        format!("{prediction} ({})", rules.join(", "))
    }
}

/// Replaces the table whose first line begins with `head`.
fn replace_table(page: &str, head: &str, table: &str) -> String {
    let start = page.find(head).expect("a table");
    let end = start + page[start..].find("\n\n").expect("its end") + 1;

    format!("{}{table}{}", &page[..start], &page[end..])
}

/// With `JOINDER_UPDATE` set, this rewrites the table instead of comparing it.
fn assert_table_is_up_to_date(file: &str, head: &str, table: &str) {
    let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../..")
        .join(file);
    let page = std::fs::read_to_string(&path).expect("the page");

    let expected = replace_table(&page, head, table);

    if joinder_system::env::var("JOINDER_UPDATE").is_some() {
        std::fs::write(&path, &expected).expect("written");
    } else {
        assert!(
            page == expected,
            "{file} is out of date: JOINDER_UPDATE=1 cargo test --lib predict. Then run the workflows of the rows that have changed"
        );
    }
}

#[test]
fn the_page_has_the_predictions() {
    assert_table_is_up_to_date(
        "workflows/oracle/README.md",
        "| situation |",
        &table_of_situations(),
    );
}

/// The predictions for the old kubeadm must be the same with the old and the new etcd. The documentation shows them for
/// the old etcd, but they were confirmed on real clusters with the new one.
#[test]
fn predictions_for_the_older_release_hold_with_either_etcd() {
    let with_new_etcd = Versions {
        etcd: NEW_RELEASE.etcd,
        ..OLD_RELEASE
    };

    for Row {
        name,
        preconditions,
        ..
    } in rows()
    {
        let old = predict_for_versions(&preconditions, OLD_RELEASE).expect(name);
        let new = predict_for_versions(&preconditions, with_new_etcd).expect(name);
        assert_eq!(old.to_string(), new.to_string(), "{name}");
    }
}

/// The documentation's table of example situations must show each rule of kubeadm and etcd at work. Some rules only
/// apply to an older kubeadm, so each row is predicted with both versions of kubeadm.
#[test]
fn each_rule_decides_some_row() {
    let mut applied = Vec::new();
    for row in rows() {
        for kubeadm in [NEW_RELEASE.kubeadm, OLD_RELEASE.kubeadm] {
            let prediction = predict_for_versions(
                &row.preconditions,
                Versions {
                    kubeadm,
                    ..NEW_RELEASE
                },
            )
            .expect("a prediction");
            applied.extend(prediction.rules);
        }
    }

    for rule in &RULES {
        assert!(applied.contains(&rule), "{}", rule.id);
    }
}

#[test]
fn versions_with_unknown_rules_have_no_prediction() {
    for (kubeadm, etcd, expected_error) in [
        // kubeadm is too old
        ("v1.32.9", "3.5.16", "1.33 or newer"),
        // etcd is too old: before 3.5, it lists its members even without a quorum
        ("v1.36.3", "3.4.23", "need no quorum"),
        // kubeadm's version cannot be parsed
        ("nonsense", "3.6.16", "not a Kubernetes version"),
    ] {
        let result = predict_for_versions(&healthy_voters(3), Versions { kubeadm, etcd });
        assert!(
            result.is_err_and(|error| error.to_string().contains(expected_error)),
            "{kubeadm} {etcd}"
        );
    }
}

#[test]
fn joins_that_no_rule_covers_have_no_prediction() {
    let nobody_joins = JoinPreconditions {
        joiners: 0,
        ..healthy_voters(3)
    };
    assert!(predict(&nobody_joins).is_err());

    // the rules only cover a node that is already in etcd's member list if it joins alone
    let one_of_two_joiners_is_already_a_member = JoinPreconditions {
        joiners: 2,
        membership: ExistingMembership::Unstarted,
        ..healthy_voters(3)
    };
    assert!(predict(&one_of_two_joiners_is_already_a_member).is_err());

    // Whether a voter that has lost its data can start again depends on which leader it followed, and that is unknown
    // here.
    let wiped_voter_with_unknown_past = JoinPreconditions {
        membership: ExistingMembership::Wiped {
            is_learner: false,
            followed_leader: None,
            in_sync: None,
        },
        ..one_voter_down_of(3)
    };
    assert!(predict(&wiped_voter_with_unknown_past).is_err());
}

/// A join only succeeds while a voter is down if neither kubeadm nor etcd insists on all voters. Among the versions
/// below, that is so since kubeadm 1.35.5 and 1.36.1, and since etcd 3.6.11.
#[test]
fn the_rules_follow_the_versions_of_etcd_and_kubeadm() {
    for (kubeadm, etcd, preconditions, expected_successes) in [
        ("v1.36.3", "3.6.12", one_voter_down_of(5), 1),
        // etcd is too old
        ("v1.36.3", "3.6.8", one_voter_down_of(5), 0),
        // kubeadm is too old
        ("v1.35.4", "3.6.12", one_voter_down_of(5), 0),
        // three voters are no quorum of the six with the new member
        ("v1.36.3", "3.6.12", two_voters_down_of(5), 0),
        // later minor versions are new enough
        ("v1.37.2", "3.7.0", one_voter_down_of(5), 1),
        // old versions do not matter if all voters answer
        ("v1.34.0", "3.6.4", healthy_voters(5), 1),
        // the versions in kind's images
        ("v1.34.11", "3.6.5", healthy_voters(5), 1),
        ("v1.34.11", "3.6.5", one_voter_down_of(5), 0),
        ("v1.35.8", "3.6.6", one_voter_down_of(5), 0),
        ("v1.35.8", "3.6.16", one_voter_down_of(5), 1),
    ] {
        let prediction =
            predict_for_versions(&preconditions, Versions { kubeadm, etcd }).expect("a prediction");
        assert_eq!(
            prediction.successes,
            expected_successes..=expected_successes,
            "{kubeadm} {etcd}, {preconditions}: {prediction}"
        );
    }
}

/// Three of four voters answer, which is a quorum of the five with the new member. Each successful join adds a voter
/// that answers, so the later joins succeed too. `successes` is the range of how many may succeed.
#[test]
fn joins_in_sequence_all_succeed_if_the_first_does() {
    let preconditions = JoinPreconditions {
        joiners: 3,
        in_parallel: false,
        ..one_voter_down_of(4)
    };

    let prediction = predict(&preconditions).expect("a prediction");

    assert_eq!(prediction.successes, 3..=3);
    assert_eq!(prediction.failure, None);
}

/// etcd takes one learner at a time, each for up to 15 s. The ninth join waits for at most 8 × 15 s = 120 s, which is
/// just within kubeadm's timeout. The tenth may wait longer. `successes` is the range of how many may succeed.
#[test]
fn with_kubeadms_default_timeouts_nine_can_join_in_parallel() {
    let mut preconditions = JoinPreconditions {
        joiners: 9,
        timeouts: JoinTimeouts::default(),
        ..healthy_voters(1)
    };
    let nine = predict(&preconditions).expect("a prediction");
    assert_eq!(nine.successes, 9..=9);
    assert_eq!(nine.failure, None);

    preconditions.joiners = 10;
    let ten = predict(&preconditions).expect("a prediction");
    assert_eq!(ten.successes, 9..=10);
}

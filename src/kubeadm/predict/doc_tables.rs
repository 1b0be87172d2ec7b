//! Tests of the predictions, and the tables of `docs/reference/predictions.md`.

use std::time::Duration;

use super::{Prediction, RULES, Unpredictable};
use crate::event::{ExistingMembership, JoinPreconditions, JoinTimeouts};

#[derive(Clone, Copy)]
struct Versions {
    kubeadm: &'static str,
    etcd: &'static str,
}

const NEW: Versions = Versions {
    kubeadm: "v1.36.3",
    etcd: "3.6.16",
};
const OLD: Versions = Versions {
    kubeadm: "v1.34.4",
    etcd: "3.6.5",
};

/// As the workflows in `workflows/oracle` set them, so that a row takes one or two minutes.
const SHORT_TIMEOUTS: JoinTimeouts = JoinTimeouts {
    etcd_api_call: Duration::from_secs(30),
    tls_bootstrap: Duration::from_mins(1),
    discovery: Duration::from_mins(1),
};

/// A cluster with this many voters, of which `down` do not answer, before one new node joins.
fn cluster(voters: usize, down: usize) -> JoinPreconditions {
    JoinPreconditions {
        kubeadm_version: NEW.kubeadm.into(),
        etcd_version: NEW.etcd.into(),
        voters,
        down_voters: down,
        stale_learners: 0,
        max_learners: 1,
        membership: ExistingMembership::Nothing,
        has_nospace_alarm: false,
        joiners: 1,
        in_parallel: true,
        timeouts: SHORT_TIMEOUTS,
    }
}

fn predict(before: &JoinPreconditions) -> Result<Prediction, Unpredictable> {
    super::predict(Vec::new(), before.clone())
}

fn predict_with(
    before: &JoinPreconditions,
    versions: Versions,
) -> Result<Prediction, Unpredictable> {
    predict(&JoinPreconditions {
        kubeadm_version: versions.kubeadm.into(),
        etcd_version: versions.etcd.into(),
        ..before.clone()
    })
}

/// A row of the table of situations.
struct Row {
    name: &'static str,
    /// The workflow in `workflows/oracle` that runs it, with its case.
    workflow: &'static str,
    before: JoinPreconditions,
}

fn row(name: &'static str, workflow: &'static str, before: JoinPreconditions) -> Row {
    Row {
        name,
        workflow,
        before,
    }
}

/// The joining node's member from an earlier join, whose data is lost.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OldMember {
    LearnerInSync,
    LearnerBehind,
    VoterOfSameLeader,
    VoterOfEarlierLeader,
}

fn with_wiped_member(before: JoinPreconditions, old: OldMember) -> JoinPreconditions {
    JoinPreconditions {
        membership: ExistingMembership::Wiped {
            is_learner: matches!(old, OldMember::LearnerInSync | OldMember::LearnerBehind),
            followed_leader: Some(old != OldMember::VoterOfEarlierLeader),
            in_sync: Some(old != OldMember::LearnerBehind),
        },
        ..before
    }
}

/// The situations that the page lists, each with the workflow that runs it on a real cluster.
fn rows() -> Vec<Row> {
    let stale_learner = JoinPreconditions {
        stale_learners: 1,
        ..cluster(1, 0)
    };
    let stale_learner_of_two = JoinPreconditions {
        max_learners: 2,
        ..stale_learner.clone()
    };
    let unnamed_learner = JoinPreconditions {
        membership: ExistingMembership::Unstarted,
        ..cluster(1, 0)
    };
    let no_space = JoinPreconditions {
        has_nospace_alarm: true,
        ..cluster(1, 0)
    };
    let mut queue = JoinPreconditions {
        joiners: 3,
        ..cluster(1, 0)
    };
    queue.timeouts.etcd_api_call = Duration::from_secs(7);

    vec![
        row("one", "healthy --case voters=1", cluster(1, 0)),
        row("three", "healthy --case voters=3", cluster(3, 0)),
        row("three-one-down", "one-down --case voters=3", cluster(3, 1)),
        row("four-one-down", "one-down --case voters=4", cluster(4, 1)),
        row("five-one-down", "one-down --case voters=5", cluster(5, 1)),
        row("five-two-down", "two-down --case voters=5", cluster(5, 2)),
        row("three-two-down", "two-down --case voters=3", cluster(3, 2)),
        row(
            "stale-learner",
            "stale-learner --case limit=1",
            stale_learner,
        ),
        row(
            "stale-learner-of-two",
            "stale-learner --case limit=2",
            stale_learner_of_two,
        ),
        row("own-unnamed", "own-unnamed", unnamed_learner),
        row(
            "own-learner",
            "own-learner --case row=own-learner",
            with_wiped_member(cluster(1, 0), OldMember::LearnerInSync),
        ),
        row(
            "own-learner-behind",
            "own-learner --case row=own-learner-behind",
            with_wiped_member(cluster(1, 0), OldMember::LearnerBehind),
        ),
        row(
            "own-learner-of-three",
            "own-learner --case row=own-learner-of-three",
            with_wiped_member(cluster(3, 0), OldMember::LearnerInSync),
        ),
        row(
            "own-voter",
            "own-voter --case leader=same",
            with_wiped_member(cluster(3, 1), OldMember::VoterOfSameLeader),
        ),
        row(
            "own-voter-new-leader",
            "own-voter --case leader=new",
            with_wiped_member(cluster(3, 1), OldMember::VoterOfEarlierLeader),
        ),
        row("no-space", "no-space", no_space),
        row("queue", "queue", queue),
    ]
}

fn table_of_rules() -> String {
    let rows =
        RULES.map(|rule| format!("| `{}` | {} | {} |\n", rule.id, rule.statement, rule.source));

    format!("| rule | says | source |\n|---|---|---|\n{}", rows.concat())
}

fn table_of_situations() -> String {
    let mut lines = vec![
        "| situation | before the join | kubeadm 1.36.3 | kubeadm 1.34.4 | `joinder run oracle/…` |\n".to_owned(),
        "|---|---|---|---|---|\n".to_owned(),
    ];

    for Row {
        name,
        workflow,
        before,
    } in rows()
    {
        let new = describe_prediction(&before, NEW);
        let old = describe_prediction(&before, OLD);
        lines.push(format!(
            "| {name} | {before} | {new} | {old} | `{workflow}` |\n"
        ));
    }

    lines.concat()
}

/// The prediction, and the rules that decide it.
fn describe_prediction(before: &JoinPreconditions, versions: Versions) -> String {
    let prediction = predict_with(before, versions).expect("a prediction");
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

#[test]
fn the_page_has_the_rules_and_their_predictions() {
    let path =
        std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/reference/predictions.md");
    let page = std::fs::read_to_string(&path).expect("the page");

    let expected = replace_table(&page, "| rule |", &table_of_rules());
    let expected = replace_table(&expected, "| situation |", &table_of_situations());

    if crate::sys::env::var("JOINDER_UPDATE").is_some() {
        std::fs::write(&path, &expected).expect("written");
    } else {
        assert!(
            page == expected,
            "{} is out of date: JOINDER_UPDATE=1 cargo test --lib predict. Run what has changed",
            path.display()
        );
    }
}

/// Its rows name its default etcd, and were run with a newer one.
#[test]
fn predictions_for_the_older_release_hold_with_either_etcd() {
    let with_new_etcd = Versions {
        etcd: NEW.etcd,
        ..OLD
    };

    for Row { name, before, .. } in rows() {
        let old = predict_with(&before, OLD).expect(name);
        let new = predict_with(&before, with_new_etcd).expect(name);
        assert_eq!(old.to_string(), new.to_string(), "{name}");
    }
}

#[test]
fn each_rule_decides_some_row() {
    let mut applied = Vec::new();
    for row in rows() {
        for kubeadm in [NEW.kubeadm, OLD.kubeadm] {
            let prediction =
                predict_with(&row.before, Versions { kubeadm, ..NEW }).expect("a prediction");
            applied.extend(prediction.rules);
        }
    }

    for rule in &RULES {
        assert!(applied.contains(&rule), "{}", rule.id);
    }
}

#[test]
fn versions_with_unknown_rules_have_no_prediction() {
    for (kubeadm, etcd, expected) in [
        ("v1.32.9", "3.5.16", "1.33 or newer"),
        ("v1.36.3", "3.4.23", "need no quorum"),
        ("nonsense", "3.6.16", "not a Kubernetes version"),
    ] {
        let result = predict_with(&cluster(3, 0), Versions { kubeadm, etcd });
        assert!(
            result.is_err_and(|error| error.to_string().contains(expected)),
            "{kubeadm} {etcd}"
        );
    }
}

#[test]
fn joins_that_no_rule_covers_have_no_prediction() {
    let no_joiner = JoinPreconditions {
        joiners: 0,
        ..cluster(3, 0)
    };
    assert!(predict(&no_joiner).is_err());

    let member_among_several = JoinPreconditions {
        joiners: 2,
        membership: ExistingMembership::Unstarted,
        ..cluster(3, 0)
    };
    assert!(predict(&member_among_several).is_err());

    let unknown_old_member = JoinPreconditions {
        membership: ExistingMembership::Wiped {
            is_learner: false,
            followed_leader: None,
            in_sync: None,
        },
        ..cluster(3, 1)
    };
    assert!(predict(&unknown_old_member).is_err());
}

#[test]
fn the_rules_follow_the_versions_of_etcd_and_kubeadm() {
    // 5 voters, some of them down: does a join succeed?
    for (kubeadm, etcd, down, joins) in [
        ("v1.36.3", "3.6.12", 1, true),
        ("v1.36.3", "3.6.8", 1, false),
        ("v1.35.4", "3.6.12", 1, false),
        ("v1.36.3", "3.6.12", 2, false),
        ("v1.37.2", "3.7.0", 1, true),
        ("v1.34.0", "3.6.4", 0, true),
        // kind's images
        ("v1.34.11", "3.6.5", 0, true),
        ("v1.34.11", "3.6.5", 1, false),
        ("v1.35.8", "3.6.6", 1, false),
        ("v1.35.8", "3.6.16", 1, true),
    ] {
        let prediction =
            predict_with(&cluster(5, down), Versions { kubeadm, etcd }).expect("a prediction");
        assert_eq!(
            prediction.successes == (1..=1),
            joins,
            "{kubeadm} {etcd}, {down} down: {prediction}"
        );
    }
}

#[test]
fn each_join_in_a_row_meets_one_voter_more() {
    let before = JoinPreconditions {
        joiners: 3,
        in_parallel: false,
        ..cluster(4, 1)
    };

    let prediction = predict(&before).expect("a prediction");

    assert_eq!(prediction.successes, 3..=3);
    assert_eq!(prediction.failure, None);
}

#[test]
fn with_kubeadms_default_timeouts_nine_can_join_in_parallel() {
    let mut before = JoinPreconditions {
        joiners: 9,
        timeouts: JoinTimeouts::default(),
        ..cluster(1, 0)
    };
    let nine = predict(&before).expect("a prediction");
    assert_eq!(nine.successes, 9..=9);
    assert_eq!(nine.failure, None);

    before.joiners = 10;
    let ten = predict(&before).expect("a prediction");
    assert_eq!(ten.successes, 9..=10);
}

//! Tests of the predictions, and the tables of `docs/reference/predictions.md`.

use std::time::Duration;

use super::{Prediction, RULES};
use crate::event::{Before, Limits, Own};

fn predict(before: &Before) -> Result<Prediction, String> {
    super::predict(Vec::new(), before.clone())
}

/// kubeadm and etcd of the two releases.
const NEW: (&str, &str) = ("v1.36.3", "3.6.16");
const OLD: (&str, &str) = ("v1.34.4", "3.6.5");

/// As the workflows in `workflows/oracle` set them, so that a row takes one or two minutes.
const SHORT: Limits = Limits {
    etcd_api_call: Duration::from_secs(30),
    tls_bootstrap: Duration::from_mins(1),
    discovery: Duration::from_mins(1),
};

fn base(voters: usize, down: usize) -> Before {
    Before {
        kubeadm: NEW.0.into(),
        etcd: NEW.1.into(),
        voters,
        down,
        stale: 0,
        limit: 1,
        own: Own::Nothing,
        no_space: false,
        joiners: 1,
        at_once: true,
        limits: SHORT,
    }
}

/// Each situation by its name.
fn situations() -> Vec<(&'static str, Before)> {
    let wiped = |learner, followed, in_sync| Own::Wiped {
        learner,
        followed: Some(followed),
        in_sync: Some(in_sync),
    };
    let own = |voters, down, own| Before {
        own,
        ..base(voters, down)
    };
    let queue = Limits {
        etcd_api_call: Duration::from_secs(7),
        ..SHORT
    };
    vec![
        ("one", base(1, 0)),
        ("three", base(3, 0)),
        ("three-one-down", base(3, 1)),
        ("four-one-down", base(4, 1)),
        ("five-one-down", base(5, 1)),
        ("five-two-down", base(5, 2)),
        ("three-two-down", base(3, 2)),
        (
            "stale-learner",
            Before {
                stale: 1,
                ..base(1, 0)
            },
        ),
        (
            "stale-learner-of-two",
            Before {
                stale: 1,
                limit: 2,
                ..base(1, 0)
            },
        ),
        ("own-unnamed", own(1, 0, Own::Unstarted)),
        ("own-learner", own(1, 0, wiped(true, true, true))),
        ("own-learner-behind", own(1, 0, wiped(true, true, false))),
        ("own-learner-of-three", own(3, 0, wiped(true, true, true))),
        ("own-voter", own(3, 1, wiped(false, true, true))),
        ("own-voter-new-leader", own(3, 1, wiped(false, false, true))),
        (
            "no-space",
            Before {
                no_space: true,
                ..base(1, 0)
            },
        ),
        (
            "queue",
            Before {
                joiners: 3,
                limits: queue,
                ..base(1, 0)
            },
        ),
    ]
}

/// The workflow in `workflows/oracle` that runs each situation, with its case.
const WORKFLOWS: [(&str, &str); 17] = [
    ("one", "healthy --case voters=1"),
    ("three", "healthy --case voters=3"),
    ("three-one-down", "one-down --case voters=3"),
    ("four-one-down", "one-down --case voters=4"),
    ("five-one-down", "one-down --case voters=5"),
    ("five-two-down", "two-down --case voters=5"),
    ("three-two-down", "two-down --case voters=3"),
    ("stale-learner", "stale-learner --case limit=1"),
    ("stale-learner-of-two", "stale-learner --case limit=2"),
    ("own-unnamed", "own-unnamed"),
    ("own-learner", "own-learner --case row=own-learner"),
    (
        "own-learner-behind",
        "own-learner --case row=own-learner-behind",
    ),
    (
        "own-learner-of-three",
        "own-learner --case row=own-learner-of-three",
    ),
    ("own-voter", "own-voter --case leader=same"),
    ("own-voter-new-leader", "own-voter --case leader=new"),
    ("no-space", "no-space"),
    ("queue", "queue"),
];

fn table_of_rules() -> String {
    let rows = RULES.map(|rule| format!("| `{}` | {} | {} |\n", rule.id, rule.says, rule.source));

    format!("| rule | says | source |\n|---|---|---|\n{}", rows.concat())
}

fn table_of_situations() -> String {
    let mut rows = vec![
        "| situation | before the join | kubeadm 1.36.3 | kubeadm 1.34.4 | `joinder run oracle/…` |\n".to_owned(),
        "|---|---|---|---|---|\n".to_owned(),
    ];

    for (name, before) in situations() {
        let [new, old] = [NEW, OLD].map(|(kubeadm, etcd)| {
            describe(&Before {
                kubeadm: kubeadm.into(),
                etcd: etcd.into(),
                ..before.clone()
            })
        });
        let (_, workflow) = WORKFLOWS
            .iter()
            .find(|(situation, _)| *situation == name)
            .expect(name);
        rows.push(format!(
            "| {name} | {before} | {new} | {old} | `{workflow}` |\n"
        ));
    }

    rows.concat()
}

/// The prediction, and the rules that decide it.
fn describe(before: &Before) -> String {
    let prediction = predict(before).expect("a prediction");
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

    let wanted = replace_table(&page, "| rule |", &table_of_rules());
    let wanted = replace_table(&wanted, "| situation |", &table_of_situations());

    if crate::sys::env::var("JOINDER_UPDATE").is_some() {
        std::fs::write(&path, &wanted).expect("written");
    } else {
        assert!(
            page == wanted,
            "{} is out of date: JOINDER_UPDATE=1 cargo test --lib predict. Run what has changed",
            path.display()
        );
    }
}

/// Its rows name its default etcd, and were run with a newer one.
#[test]
fn predictions_for_the_older_release_hold_with_either_etcd() {
    for (name, before) in situations() {
        let with = |etcd: &str| {
            predict(&Before {
                kubeadm: OLD.0.into(),
                etcd: etcd.into(),
                ..before.clone()
            })
            .expect(name)
            .to_string()
        };
        assert_eq!(with(OLD.1), with(NEW.1), "{name}");
    }
}

#[test]
fn each_rule_decides_some_row() {
    let used: Vec<&str> = situations()
        .into_iter()
        .flat_map(|(_, before)| {
            [NEW, OLD].map(|(kubeadm, _)| Before {
                kubeadm: kubeadm.into(),
                ..before.clone()
            })
        })
        .flat_map(|before| predict(&before).expect("a prediction").rules)
        .map(|rule| rule.id)
        .collect();
    for rule in RULES {
        assert!(used.contains(&rule.id), "{}", rule.id);
    }
}

#[test]
fn versions_with_unknown_rules_have_no_prediction() {
    for (kubeadm, etcd, why) in [
        ("v1.32.9", "3.5.16", "1.33 or newer"),
        ("v1.36.3", "3.4.23", "need no quorum"),
        ("nonsense", "3.6.16", "not a Kubernetes version"),
    ] {
        let before = Before {
            kubeadm: kubeadm.into(),
            etcd: etcd.into(),
            ..base(3, 0)
        };
        assert!(
            predict(&before).is_err_and(|said| said.contains(why)),
            "{kubeadm} {etcd}"
        );
    }
    assert!(
        predict(&Before {
            joiners: 0,
            ..base(3, 0)
        })
        .is_err()
    );
    assert!(
        predict(&Before {
            joiners: 2,
            own: Own::Unstarted,
            ..base(3, 0)
        })
        .is_err()
    );
    let unknown = Own::Wiped {
        learner: false,
        followed: None,
        in_sync: None,
    };
    assert!(
        predict(&Before {
            own: unknown,
            ..base(3, 1)
        })
        .is_err()
    );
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
        let before = Before {
            kubeadm: kubeadm.into(),
            etcd: etcd.into(),
            ..base(5, down)
        };
        let prediction = predict(&before).expect("a prediction");
        assert_eq!(
            prediction.succeed == (1, 1),
            joins,
            "{kubeadm} {etcd}, {down} down: {prediction}"
        );
    }
}

#[test]
fn each_join_in_a_row_meets_one_voter_more() {
    let three = Before {
        joiners: 3,
        at_once: false,
        ..base(4, 1)
    };
    let prediction = predict(&three).expect("a prediction");
    assert_eq!((prediction.succeed, prediction.fails), ((3, 3), None));
    // with kubeadm's default limits nine can join in parallel
    let many = |joiners| {
        predict(&Before {
            joiners,
            limits: Limits::default(),
            ..base(1, 0)
        })
        .expect("a prediction")
    };
    assert_eq!((many(9).succeed, many(9).fails.is_none()), ((9, 9), true));
    assert_eq!(many(10).succeed, (9, 10));
}

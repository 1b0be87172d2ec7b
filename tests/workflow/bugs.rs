//! The files of `workflows/bugs`: each says of which kind it is and with which versions it passes or fails, its `knownBad` means just
//! those, and the tables of `docs/results/known-bugs.md` say the same.

use std::collections::BTreeSet;
use std::path::Path;

use joinder::expect::{Affected, Build, Builds, KnownBad};
use joinder::kinder::plan_workflow_file;
use joinder::plan::{Plan, PlanOptions, Step};

const PAGE: &str = "docs/results/known-bugs.md";
/// The column of the page that is made from `knownBad`.
const AFFECTED: &str = "affected versions";
/// No minor version has had half as many patch versions.
const LAST_PATCH: u32 = 200;

const KINDS: [&str; 4] = ["regression", "open", "by-design", "guard"];

struct Bug {
    name: String,
    kind: String,
    /// `kubernetes v1.36.3, v1.37.2`; what `scripts/verify-bugs` reads.
    good: Option<String>,
    bad: Option<String>,
    /// With each version that is named: is it a good one, and the plans with it.
    cases: Vec<(String, bool, Vec<Plan>)>,
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// `kubernetes v1.36.3, v1.37.2` as `[("kubernetes", "v1.36.3"), ("kubernetes", "v1.37.2")]`.
fn versions(line: &str) -> Vec<(String, String)> {
    let (var, versions) = line.split_once(' ').unwrap_or_default();
    versions
        .split(", ")
        .map(|version| (var.to_owned(), version.to_owned()))
        .collect()
}

fn bugs() -> Vec<Bug> {
    let folder = root().join("workflows/bugs");
    let mut all = Vec::new();
    for entry in std::fs::read_dir(&folder).expect("a folder") {
        let path = entry.expect("an entry").path();
        let name = path
            .file_stem()
            .expect("a name")
            .to_string_lossy()
            .into_owned();
        let text = std::fs::read_to_string(&path).expect("a file");
        let stated = |key: &str| {
            let mut lines = text
                .lines()
                .filter_map(|line| line.strip_prefix(&format!("# {key}: ")));
            let first = lines.next().map(str::to_owned);
            assert!(lines.next().is_none(), "{name}: two lines `# {key}:`");
            first
        };
        let kind = KINDS.into_iter().find(|kind| stated(kind).is_some());
        let kind = kind
            .unwrap_or_else(|| panic!("{name}: no line `# KIND: REPORT…` with one of {KINDS:?}"))
            .to_owned();
        let (good, bad) = (stated("good"), stated("bad"));
        let mut cases = Vec::new();
        for (line, is_good) in [(&good, true), (&bad, false)] {
            for (var, version) in line.iter().flat_map(|line| versions(line)) {
                let request = PlanOptions {
                    vars: [(var, version.clone())].into(),
                    ..PlanOptions::default()
                };
                let loaded = plan_workflow_file(&path, &request)
                    .unwrap_or_else(|problems| panic!("{name}: {problems}"));
                cases.push((version, is_good, loaded.plans));
            }
        }
        all.push(Bug {
            name,
            kind,
            good,
            bad,
            cases,
        });
    }
    all.sort_by(|a, b| a.name.cmp(&b.name));
    all
}

impl Bug {
    fn known_bad(&self) -> &[KnownBad] {
        let (_, _, plans) = &self.cases[0];
        &plans[0].known_bad
    }
}

#[test]
fn each_names_its_kind_and_its_versions() {
    for bug in bugs() {
        let name = &bug.name;
        let is_open = bug.kind == "open";
        assert_eq!(
            bug.good.is_none(),
            is_open,
            "{name}: all but an open bug have a line `# good: VAR VERSION, …`"
        );
        assert_eq!(
            bug.bad.is_some(),
            is_open || bug.kind == "regression",
            "{name}: only a regression and an open bug have bad versions"
        );
        let named: Vec<&String> = bug.cases.iter().map(|(version, _, _)| version).collect();
        assert_eq!(
            named.iter().collect::<BTreeSet<_>>().len(),
            named.len(),
            "{name}: a version twice: {named:?}"
        );
    }
}

fn is_about(entry: &KnownBad, kubeadm: Option<&str>, etcd: Option<&str>) -> bool {
    let release = |version: Option<&str>| {
        version.map_or(Build::Unknown, |version| Build::Release(version.to_owned()))
    };
    entry.affects(&Builds {
        kubeadm: release(kubeadm),
        etcd: release(etcd),
    }) == Affected::Yes
}

#[test]
fn known_bad_means_just_the_bad_versions() {
    for bug in bugs() {
        for (version, good, plans) in &bug.cases {
            for plan in plans {
                // the version that a failed task has run
                let upgraded = plan.tasks.iter().find_map(|task| {
                    if let Step::Upgrade(upgrade) = &task.step {
                        Some(&*upgrade.to)
                    } else {
                        None
                    }
                });
                let (kubeadm, etcd) = (
                    upgraded.or(plan.cluster.kubernetes.as_deref()),
                    plan.cluster.etcd.version.as_deref(),
                );
                let about: Vec<_> = plan
                    .known_bad
                    .iter()
                    .filter(|entry| is_about(entry, kubeadm, etcd))
                    .collect();
                assert_eq!(about.is_empty(), *good, "{} with {version}", bug.name);
                assert!(
                    about
                        .iter()
                        .all(|entry| entry.strict && entry.fails.error.is_some()),
                    "{} with {version} is not exact",
                    bug.name
                );
            }
        }
    }
}

/// A minor version that `knownBad` lacks counts as good, so its users would get a failure that nothing explains.
#[test]
fn bugs_without_a_fix_are_known_in_the_newest_version_whose_code_was_read() {
    for name in [
        "etcd-rollback",
        "rollback-loses-writes",
        "rollback-when-full",
        "reset-while-api-is-away",
    ] {
        let path = root().join(format!("workflows/bugs/{name}.yaml"));
        let loaded = plan_workflow_file(&path, &PlanOptions::default())
            .unwrap_or_else(|problems| panic!("{name}: {problems}"));

        let known_bad = &loaded.plans[0].known_bad;
        assert!(
            known_bad
                .iter()
                .any(|entry| is_about(entry, Some("v1.38.0-rc.0"), None)),
            "{name}"
        );
    }
}

/// By the sources of these releases, of which `images/kindest-node` lists an image.
#[test]
fn known_bad_covers_the_images_that_kind_has_published() {
    let expected = [
        "backup-under-load",
        "list-answer-lost",
        "reset-while-api-is-away",
    ];

    for version in ["v1.34.11", "v1.35.8", "v1.36.4", "v1.37.0"] {
        let is_affected = |bug: &Bug| {
            bug.known_bad()
                .iter()
                .any(|entry| is_about(entry, Some(version), None))
        };
        let affected: Vec<String> = bugs()
            .into_iter()
            .filter(is_affected)
            .map(|bug| bug.name)
            .collect();
        assert_eq!(affected, expected, "{version}");
    }
}

/// Users have other patch versions than joinder's default.
#[test]
fn an_example_names_a_patch_version_only_to_show_a_bug_of_it() {
    let folders = std::fs::read_dir(root().join("workflows"))
        .expect("a folder")
        .flatten();

    for file in folders
        .flat_map(|folder| std::fs::read_dir(folder.path()).expect("a folder"))
        .flatten()
    {
        let text = std::fs::read_to_string(file.path()).expect("a file");
        let bad_versions = text
            .lines()
            .find_map(|line| line.strip_prefix("# bad: "))
            .unwrap_or_default();
        let lines = text
            .lines()
            .filter(|line| !line.trim_start().starts_with('#'));
        let words =
            lines.flat_map(|line| line.split(|c: char| !c.is_ascii_alphanumeric() && c != '.'));

        // Cluster API's versions begin with v1.1
        for version in words.filter(|word| word.starts_with("v1.3") && word.split('.').count() == 3)
        {
            let is_needed = text.contains("\n# regression: ") && bad_versions.contains(version);
            assert!(
                is_needed,
                "{}: write a minor version in place of {version}",
                file.path().display()
            );
        }
    }
}

#[test]
fn the_page_of_known_bugs_is_up_to_date() {
    let page = std::fs::read_to_string(root().join(PAGE)).expect("a file");
    let is_row = |line: &&str| line.starts_with("| [`");
    for Bug {
        name,
        kind,
        good,
        bad,
        ..
    } in bugs()
    {
        let heading = format!("(`{kind}`)\n");
        let section = page
            .split("\n## ")
            .find(|section| section.contains(&heading))
            .unwrap_or_else(|| panic!("no section of {kind}"));
        let link = format!("](../../workflows/bugs/{name}.yaml)");
        let rows: Vec<&str> = section
            .lines()
            .filter(|line| is_row(line) && line.contains(&link))
            .collect();
        let [row] = rows[..] else {
            panic!("{name}: {} rows in the section of {kind}", rows.len())
        };
        let cells: Vec<&str> = row.split('|').map(str::trim).collect();
        for versions in [good, bad].into_iter().flatten() {
            assert!(
                cells.contains(&versions.as_str()),
                "{name}: no cell {versions:?} in {row}"
            );
        }
    }
    assert_eq!(
        page.lines().filter(is_row).count(),
        bugs().len(),
        "rows of files that do not exist"
    );
}

/// `1.31.x, 1.32.12+, 1.34.4–1.34.9`.
fn describe_affected(known_bad: &[KnownBad]) -> String {
    let mut ranges = BTreeSet::new();
    for (minor, demand) in known_bad
        .iter()
        .flat_map(|entry| entry.kubeadm.iter().chain(&entry.etcd))
    {
        let patches: Vec<u32> = (0..=LAST_PATCH)
            .filter(|patch| demand.matches(&format!("{minor}.{patch}")))
            .collect();
        ranges.insert((minor, patches[0], patches[patches.len() - 1]));
    }

    let words = ranges
        .into_iter()
        .map(|(minor, first, last)| match (first, last) {
            (0, LAST_PATCH) => format!("{minor}.x"),
            (_, LAST_PATCH) => format!("{minor}.{first}+"),
            _ if first == last => format!("{minor}.{first}"),
            _ => format!("{minor}.{first}–{minor}.{last}"),
        });
    words.collect::<Vec<_>>().join(", ")
}

#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "the environment asks a test to write"
)]
fn the_affected_versions_on_the_page_are_made_from_known_bad() {
    let (page, bugs) = (
        std::fs::read_to_string(root().join(PAGE)).expect("a file"),
        bugs(),
    );

    let (mut updated, mut column) = (String::new(), None);
    for line in page.lines() {
        let mut cells: Vec<String> = line.split('|').map(str::to_owned).collect();
        if line.starts_with("| bug ") || line.starts_with("| problem ") {
            column = cells.iter().position(|cell| cell.trim() == AFFECTED);
        }
        if let Some(bug) = bugs.iter().find(|bug| {
            line.starts_with(&format!("| [`{}`]", bug.name)) && !bug.known_bad().is_empty()
        }) {
            let column = column
                .unwrap_or_else(|| panic!("the table of {} has no column {AFFECTED:?}", bug.name));
            cells[column] = format!(" {} ", describe_affected(bug.known_bad()));
        }
        updated += &cells.join("|");
        updated.push('\n');
    }

    if std::env::var_os("JOINDER_UPDATE").is_some() {
        std::fs::write(root().join(PAGE), updated).expect("written");
    } else {
        assert!(
            updated == page,
            "{PAGE} is out of date: JOINDER_UPDATE=1 cargo test --test workflow"
        );
    }
}

//! The files of `workflows/bugs`: each states its kind and the versions with which it passes or fails, its `knownBad` covers exactly
//! the bad ones, and the tables of `docs/results/known-bugs.md` say the same.

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;

use joinder_checks::expect::{Affected, Build, Builds, KnownBad};
use joinder_checks::invariant::list_watch_bugs;
use joinder_checks::plan::{Plan, Step};
use joinder_run::kinder_language::plan_workflow_file;
use joinder_run::planner::PlanOptions;

use crate::files::files_below;

const PAGE: &str = "docs/results/known-bugs.md";
/// The column of the page that is made from `knownBad`.
const AFFECTED: &str = "affected versions";
/// No minor version has had half as many patch versions.
const LAST_PATCH: u32 = 200;

const KINDS: [&str; 4] = ["regression", "open", "by-design", "guard"];

struct Bug {
    name: String,
    kind: String,
    /// What follows the kind in its line.
    report: String,
    /// The file's line `# good: VAR VERSION, …`, without its key. `scripts/verify bugs` reads it too.
    good: Option<String>,
    /// The same for `# bad:`.
    bad: Option<String>,
    /// The good versions, and then the bad ones.
    versions: Vec<StatedVersion>,
}

/// A version that a bug's file names as good or bad.
struct StatedVersion {
    version: String,
    is_good: bool,
    /// The file's cases with this version.
    plans: Vec<Plan>,
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Plans the file with each version in a line such as `kubernetes v1.36.3, v1.37.2`, whose first word is the variable to set.
fn plan_stated_versions(path: &Path, line: &str, is_good: bool) -> Vec<StatedVersion> {
    let (var, versions) = line.split_once(' ').unwrap_or_default();

    let mut stated = Vec::new();
    for version in versions.split(", ") {
        let options = PlanOptions {
            vars: [(var.to_owned(), version.to_owned())].into(),
            ..PlanOptions::default()
        };
        let planned = plan_workflow_file(path, &options)
            .unwrap_or_else(|problems| panic!("{}: {problems}", path.display()));
        stated.push(StatedVersion {
            version: version.to_owned(),
            is_good,
            plans: planned.plans,
        });
    }
    stated
}

/// The value in the comment `# KEY: VALUE`, of which a file may have at most one.
fn comment_value(text: &str, key: &str) -> Option<String> {
    let prefix = format!("# {key}: ");
    let values: Vec<&str> = text
        .lines()
        .filter_map(|line| line.strip_prefix(&prefix))
        .collect();

    assert!(values.len() <= 1, "two lines `# {key}:` in\n{text}");
    values.first().map(|value| (*value).to_owned())
}

fn read_bug(path: &Path) -> Bug {
    let name = path
        .file_stem()
        .expect("a name")
        .to_string_lossy()
        .into_owned();
    let text = std::fs::read_to_string(path).expect("a file");
    let Some(kind) = KINDS
        .into_iter()
        .find(|kind| comment_value(&text, kind).is_some())
    else {
        panic!("{name}: no line `# KIND: REPORT…` with one of {KINDS:?}")
    };
    let good = comment_value(&text, "good");
    let bad = comment_value(&text, "bad");

    let mut versions = Vec::new();
    for (line, is_good) in [(&good, true), (&bad, false)] {
        if let Some(line) = line {
            versions.extend(plan_stated_versions(path, line, is_good));
        }
    }
    Bug {
        name,
        kind: kind.to_owned(),
        report: comment_value(&text, kind).unwrap_or_default(),
        good,
        bad,
        versions,
    }
}

/// All files of `workflows/bugs`, sorted by name.
fn bugs() -> Vec<Bug> {
    let entries = std::fs::read_dir(root().join("workflows/bugs")).expect("a folder");
    let mut bugs: Vec<Bug> = entries
        .map(|entry| read_bug(&entry.expect("an entry").path()))
        .collect();
    bugs.sort_by(|left, right| left.name.cmp(&right.name));
    bugs
}

impl Bug {
    fn known_bad(&self) -> &[KnownBad] {
        &self.versions[0].plans[0].known_bad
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
        let named: Vec<&String> = bug.versions.iter().map(|stated| &stated.version).collect();
        assert_eq!(
            named.iter().collect::<BTreeSet<_>>().len(),
            named.len(),
            "{name}: a version twice: {named:?}"
        );
    }
}

fn build_of(version: Option<&str>) -> Build {
    match version {
        Some(version) => Build::Release(version.to_owned()),
        None => Build::Unknown,
    }
}

/// Whether an entry of `knownBad` certainly applies to these releases. `None` is a version that is not known.
fn applies_to(entry: &KnownBad, kubeadm: Option<&str>, etcd: Option<&str>) -> bool {
    let builds = Builds {
        kubeadm: build_of(kubeadm),
        etcd: build_of(etcd),
    };
    entry.affects(&builds) == Affected::Yes
}

fn is_known_bad_in_kubeadm(known_bad: &[KnownBad], version: &str) -> bool {
    known_bad
        .iter()
        .any(|entry| applies_to(entry, Some(version), None))
}

/// The version of the kubeadm under test: the target of the plan's upgrade if it has one, else the cluster's.
fn tested_kubeadm_version(plan: &Plan) -> Option<&str> {
    for task in &plan.tasks {
        if let Step::Upgrade(upgrade) = &task.step
            && upgrade.installs_release()
        {
            return Some(&upgrade.to);
        }
    }
    plan.cluster.kubernetes.as_deref()
}

#[test]
fn known_bad_means_just_the_bad_versions() {
    for bug in bugs() {
        for stated in &bug.versions {
            let case = format!("{} with {}", bug.name, stated.version);
            for plan in &stated.plans {
                let kubeadm = tested_kubeadm_version(plan);
                let etcd = plan.cluster.etcd.version.as_deref();

                let applying: Vec<&KnownBad> = plan
                    .known_bad
                    .iter()
                    .filter(|entry| applies_to(entry, kubeadm, etcd))
                    .collect();

                let is_known_to_invariant = list_watch_bugs()
                    .iter()
                    .any(|entry| entry.issue == bug.report && applies_to(entry, kubeadm, etcd));
                let is_known = !applying.is_empty() || is_known_to_invariant;
                assert_eq!(is_known, !stated.is_good, "{case}");
                for entry in applying {
                    assert!(entry.strict, "{case} is not exact");
                    assert!(entry.fails.error.is_some(), "{case} is not exact");
                }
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
        assert!(is_known_bad_in_kubeadm(known_bad, "v1.38.0-rc.0"), "{name}");
    }
}

/// The expected bugs follow from reading the sources of these releases, for which `images/kindest-node` lists an image.
#[test]
fn known_bad_covers_the_images_that_kind_has_published() {
    let expected = [
        "backup-under-load",
        "list-answer-lost",
        "reset-list-answer-lost",
        "reset-while-api-is-away",
    ];

    let examined_from_1_36 = [
        "backup-is-torn",
        "corefile-answer-lost",
        "foreign-pod-rolls-back",
        "init-read-refused",
        "init-waits-one-minute",
        "join-config-answer-lost",
        "join-read-refused",
        "killed-between-renames",
        "member-leaves-during-join",
        "patched-healthz-port",
        "printed-manifest-invalid",
        "reset-after-failed-join",
        "reset-founds-empty-cluster",
        "reset-keeps-etcd-data",
        "reset-read-refused",
        "reset-without-manifest",
        "token-ends-during-join",
        "upgrade-addon-refused",
        "upgrade-config-answer-lost",
        "upgrade-job-answer-lost",
        "upgrade-node-goes-back",
        "upgrade-panics",
        "upgrade-read-refused",
        "upgrade-takes-quorum",
        "upgrade-without-coredns",
        "voter-without-taint",
    ];
    let in_1_37 = [&examined_from_1_36[..], &["free-port-in-use"]].concat();

    for (version, further) in [
        ("v1.34.11", &[][..]),
        ("v1.35.8", &[]),
        ("v1.36.4", &examined_from_1_36),
        ("v1.37.0", &in_1_37),
    ] {
        let mut expected = [&expected, further].concat();
        expected.sort_unstable();

        let affected: Vec<String> = bugs()
            .into_iter()
            .filter(|bug| is_known_bad_in_kubeadm(bug.known_bad(), version))
            .map(|bug| bug.name)
            .collect();
        assert_eq!(affected, expected, "{version}");
    }
}

/// The Kubernetes versions with a patch number, such as `v1.36.3`, outside of a workflow's comments.
fn patch_versions_in(workflow: &str) -> Vec<&str> {
    workflow
        .lines()
        .filter(|line| !line.trim_start().starts_with('#'))
        .flat_map(|line| line.split(|c: char| !c.is_ascii_alphanumeric() && c != '.'))
        // Cluster API's versions begin with v1.1.
        .filter(|word| word.starts_with("v1.3") && word.split('.').count() == 3)
        .collect()
}

/// Users have other patch versions than joinder's default.
#[test]
fn an_example_names_a_patch_version_only_to_show_a_bug_of_it() {
    for file in files_below(&root().join("workflows")) {
        let text = std::fs::read_to_string(&file).expect("a file");
        let is_regression = text.contains("\n# regression: ");
        let bad_versions = comment_value(&text, "bad").unwrap_or_default();

        for version in patch_versions_in(&text) {
            assert!(
                is_regression,
                "{}: write a minor version in place of {version}",
                file.display()
            );
            assert!(
                bad_versions.contains(version),
                "{}: write a minor version in place of {version}",
                file.display()
            );
        }
    }
}

/// The rows of tables in a part of the page that are about a bug: those that begin with a link.
fn bug_rows(markdown: &str) -> Vec<&str> {
    markdown
        .lines()
        .filter(|line| line.starts_with("| [`"))
        .collect()
}

#[test]
fn the_page_of_known_bugs_is_up_to_date() {
    let page = std::fs::read_to_string(root().join(PAGE)).expect("a file");
    let bugs = bugs();
    assert_eq!(bug_rows(&page).len(), bugs.len(), "one row for each file");

    for Bug { name, kind, .. } in bugs {
        let heading = format!("(`{kind}`)\n");
        let section = page
            .split("\n## ")
            .find(|section| section.contains(&heading))
            .unwrap_or_else(|| panic!("no section of {kind}"));
        let link = format!("](../../workflows/bugs/{name}.yaml)");
        let mut rows = bug_rows(section);
        rows.retain(|row| row.contains(&link));
        assert_eq!(rows.len(), 1, "{name} in the section of {kind}");
    }
}

/// The versions of kubeadm and etcd that these entries cover, as the page writes them: `1.29.x–1.31.x, 1.32.12+, 1.34.4–1.34.9`.
fn describe_affected(known_bad: &[KnownBad]) -> String {
    let mut ranges = BTreeSet::new();
    for (minor, constraint) in known_bad
        .iter()
        .flat_map(|entry| entry.kubeadm.iter().chain(&entry.etcd))
    {
        let patches: Vec<u32> = (0..=LAST_PATCH)
            .filter(|patch| constraint.matches(&format!("{minor}.{patch}")))
            .collect();
        ranges.insert(PatchRange {
            minor: minor.clone(),
            first: patches[0],
            last: patches[patches.len() - 1],
        });
    }

    let ranges = Vec::from_iter(ranges);
    let mut words = Vec::new();
    for run in ranges.chunk_by(PatchRange::is_continued_by) {
        match run {
            [first, _, .., last] => words.push(format!("{first}–{last}")),
            _ => words.extend(run.iter().map(ToString::to_string)),
        }
    }
    words.join(", ")
}

/// The affected patch versions of one minor version.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct PatchRange {
    minor: String,
    first: u32,
    last: u32,
}

impl PatchRange {
    fn is_whole(&self) -> bool {
        (self.first, self.last) == (0, LAST_PATCH)
    }

    /// Whether both are whole minor versions, with none between them.
    fn is_continued_by(&self, next: &Self) -> bool {
        self.is_whole() && next.is_whole() && self.minor_number() + 1 == next.minor_number()
    }

    fn minor_number(&self) -> u32 {
        let (_, number) = self.minor.split_once('.').expect("a minor version");
        number.parse().expect("a number")
    }
}

impl fmt::Display for PatchRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let minor = &self.minor;
        match (self.first, self.last) {
            (0, LAST_PATCH) => write!(f, "{minor}.x"),
            (first, LAST_PATCH) => write!(f, "{minor}.{first}+"),
            (first, last) if first == last => write!(f, "{minor}.{first}"),
            (first, last) => write!(f, "{minor}.{first}–{minor}.{last}"),
        }
    }
}

#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "the environment asks a test to write"
)]
fn the_affected_versions_on_the_page_are_made_from_known_bad() {
    let page = std::fs::read_to_string(root().join(PAGE)).expect("a file");
    let mut bugs = bugs();
    bugs.retain(|bug| !bug.known_bad().is_empty());

    let mut expected_page = String::new();
    let mut affected_column = None;
    for line in page.lines() {
        let mut cells: Vec<String> = line.split('|').map(str::to_owned).collect();
        if line.starts_with("| bug ") || line.starts_with("| problem ") {
            affected_column = cells.iter().position(|cell| cell.trim() == AFFECTED);
        }

        let bug_of_row = bugs
            .iter()
            .find(|bug| line.starts_with(&format!("| [`{}`]", bug.name)));
        if let Some(bug) = bug_of_row {
            let column = affected_column
                .unwrap_or_else(|| panic!("the table of {} has no column {AFFECTED:?}", bug.name));
            cells[column] = format!(" {} ", describe_affected(bug.known_bad()));
        }
        expected_page += &cells.join("|");
        expected_page.push('\n');
    }

    if std::env::var_os("JOINDER_UPDATE").is_some() {
        std::fs::write(root().join(PAGE), expected_page).expect("written");
    } else {
        assert!(
            expected_page == page,
            "{PAGE} is out of date: JOINDER_UPDATE=1 cargo test --test workflow"
        );
    }
}

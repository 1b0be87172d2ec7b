//! The guide shows the summary of a real search, whose journal is recorded.

use std::fs;
use std::path::Path;
use std::time::Duration;

use serde_json::Value;

use super::case_runner::{CaseRunner, NoExecutor};
use super::explored_task::Subject;
use super::folder::SearchFolder;
use super::options::{ConfirmationOrder, Method, OtherVersion, SearchOptions};
use super::search::Search;
use super::workflows::plan_yaml;
use joinder_run::runner::ClusterOptions;
use joinder_run::split::Part;
use joinder_system::stop::Stop;

fn read(path: &str) -> String {
    fs::read_to_string(
        Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("../../..")
            .join(path),
    )
    .unwrap()
}

fn folder_with_journal(path: &Path, journal: &str) -> SearchFolder {
    fs::write(path.join("search.jsonl"), journal).unwrap();
    let started: Value = serde_json::from_str(journal.lines().next().unwrap()).unwrap();
    SearchFolder::open(path, started["fingerprint"].as_str().unwrap()).unwrap()
}

fn summarize(workflow: &str, folder: SearchFolder) -> String {
    let plan = plan_yaml(Path::new("my.yaml"), workflow).unwrap();
    let subjects = &[Subject::new(&plan, "tokens").unwrap()];
    let runner = || CaseRunner::new(&NoExecutor, &ClusterOptions::default());
    let options = SearchOptions {
        subjects,
        is_deep: false,
        method: Method::default(),
        confirmation_order: ConfirmationOrder::default(),
        is_own_build: false,
        budget: Duration::ZERO,
        runner: runner(),
        other_version: Some(OtherVersion {
            version: "v1.36.3".to_owned(),
            subjects,
            runner: runner(),
        }),
        part: Part::WHOLE,
        stop: &Stop::new(),
        show: &|_| {},
    };
    Search::new(&options, folder).conclude().unwrap().summary
}

#[test]
fn the_guide_has_the_workflow_and_the_summary_of_the_recorded_search() {
    let workflow = read("tests/data/explore/token-search/my.yaml");
    let journal = read("tests/data/explore/token-search/search.jsonl");
    let directory = tempfile::tempdir().unwrap();

    let summary = summarize(&workflow, folder_with_journal(directory.path(), &journal));

    let summary = summary.replace(directory.path().to_str().unwrap(), "token-search");
    let guide = read("docs/guides/explore.md");
    assert!(guide.contains(&workflow), "{workflow}");
    assert!(
        guide.contains(&format!("```text\n{summary}\n```")),
        "{summary}"
    );
}

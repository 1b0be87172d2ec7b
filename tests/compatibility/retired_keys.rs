//! What was stored of a workflow with a key that is retired.

use super::mock_engine;
use super::support::{Folder, SEVENTH};

const WORKFLOW: &str = "version: 2
cluster: {controlPlanes: 2}
invariants: {off: [write-gap], aliveAtEnd: true}
tasks: [{name: init, init: {}}, {name: join, join: {}}]";

#[test]
fn a_record_is_judged_again() {
    let folder = Folder::new();
    let events = SEVENTH.read("runs/retired-key.jsonl.gz");
    assert!(events.contains("aliveAtEnd"));
    folder.write("run/events.jsonl", &events);

    let output = folder.joinder("report run", 0);

    assert!(!output.stderr.contains("warning"), "{output:?}");
    assert!(output.stderr.contains("exit code 0"), "{output:?}");
}

#[test]
fn a_search_is_found_once_its_user_has_deleted_the_key() {
    let folder = Folder::new();
    mock_engine::start(&folder, SEVENTH);
    let journal = SEVENTH.read("explore/retired-key.jsonl");
    folder.write("_artifacts/explore-join-53bd3815/search.jsonl", &journal);
    let explore = "explore search.yaml --task join";

    folder.write("search.yaml", WORKFLOW);
    let refusal = folder.joinder(explore, 3);
    assert!(refusal.stderr.contains("help: delete it"), "{refusal:?}");

    // The search is opened before the engine refuses the first cluster.
    folder.write("search.yaml", &WORKFLOW.replace(", aliveAtEnd: true", ""));
    folder.joinder(explore, 4);
    let entries = std::fs::read_dir(folder.path("_artifacts")).expect("listed");
    let names = entries.map(|entry| entry.expect("an entry").file_name());
    let searches = names.filter(|name| name.to_string_lossy().starts_with("explore-"));
    assert_eq!(searches.collect::<Vec<_>>(), ["explore-join-53bd3815"]);
    let path = "_artifacts/explore-join-53bd3815/search.jsonl";
    assert_eq!(folder.read(path), journal);
}

//! The folder of `joinder explore`.

use std::fs;

use super::mock_engine;
use super::support::{EIGHTH, FIFTH, FOURTH, Folder, SEVENTH, SIXTH, THIRD, parse_json};

const SEARCH: &str = "_artifacts/explore-join-107e23a4";
const FINDING: &str = "findings/join-cp2-memberpromote-after-memberadd-answer-lost.yaml";

/// A finished `joinder explore join --against v1.35.0`, with one finding.
pub(crate) fn stored_search() -> Folder {
    let folder = THIRD.unpack_archive("explore/search.tar.gz");
    mock_engine::start(&folder, THIRD);
    folder
}

#[test]
fn a_stored_search_opens_with_its_findings() {
    let folder = stored_search();
    let [journal, finding, page] =
        ["search.jsonl", FINDING, "explore.html"].map(|name| format!("{SEARCH}/{name}"));
    let released_journal = folder.read(&journal);
    folder.joinder(&format!("run {finding} --dry-run"), 0);
    // Both must be written again from the journal.
    fs::remove_file(folder.path(&finding)).expect("removed");
    fs::remove_file(folder.path(&page)).expect("removed");

    // Without a budget, trials that were added after the release do not start.
    let output = folder.joinder("explore join --against v1.35.0 --budget 0s", 100);

    for expected in [
        "false success: cp2: MemberPromote after MemberAdd, answer lost (new)",
        "not seen with v1.35.0: cp2: MemberPromote after MemberAdd, refused",
        "7 passed",
        "3 with 1 finding",
    ] {
        assert!(output.stderr.contains(expected), "{expected}: {output:?}");
    }
    assert!(folder.read(&journal).starts_with(&released_journal));
    assert!(folder.read(&page).contains("finding 1"));
    folder.joinder(&format!("run {finding} --dry-run"), 0);
}

#[test]
fn a_search_that_has_begun_online_goes_on_online() {
    let folder = stored_search();

    // The next workflow is written before the engine refuses its cluster.
    folder.joinder("explore join --against v1.35.0 --deep", 4);
    folder.joinder("explore join --artifacts new", 4);

    let continued = folder.read(&format!("{SEARCH}/runs/012-good/workflow.yaml"));
    assert!(continued.contains("offline: false"), "{continued}");
    let begun = folder.read("new/runs/001-good/workflow.yaml");
    assert!(!begun.contains("offline"), "{begun}");
}

/// A search finds and accepts its folder by the fingerprint. That changes with an edit of an example in `workflows/explore`, or
/// with a new key of `cluster` whose default is serialized.
#[test]
fn the_same_command_has_the_same_fingerprint() {
    for release in [THIRD, FOURTH, FIFTH, SIXTH, SEVENTH, EIGHTH] {
        let folder = release.unpack();
        mock_engine::start(&folder, release);

        for line in release.read("explore/fingerprints.txt").lines() {
            let (fingerprint, arguments) = line.split_once(' ').expect("two columns");

            // The journal is begun before the engine refuses the first cluster.
            folder.joinder(&format!("explore {arguments} --artifacts {fingerprint}"), 4);

            let started = parse_json(&folder.read(&format!("{fingerprint}/search.jsonl")));
            assert_eq!(started["fingerprint"], fingerprint, "explore {arguments}");
        }
    }
}

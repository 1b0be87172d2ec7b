//! When a change happens.

use super::one_edit::wrote_files;
use super::*;

/// The table's row for an edit that only the scenarios with a `true` show.
fn describe(suites: &str, shows: &[bool]) -> String {
    let write = |is_new| wrote_files(&[("/a", &format!("isNew: {is_new}"))]);
    let old: Vec<Record> = shows.iter().map(|_| write(false)).collect();
    let new: Vec<Record> = shows.iter().copied().map(write).collect();

    let scenarios = expand(suites);
    assert_eq!(scenarios.len(), shows.len());
    let findings = report(&scenarios, &old, &new).findings();
    let row = findings.lines().find(|line| line.contains("`isNew`"));
    row.expect("a row").to_owned()
}

#[test]
fn a_change_names_the_setting_that_only_its_scenarios_have() {
    let suites = "
- {config: plain, run: [init phase certs ca], vary: [key-types]}
- {config: with-endpoint, run: [init], save: initialized}
- {from: initialized, run: [certs renew all]}
- run: [init]";

    let row = describe(suites, &[true, false, false, true, true, true, false]);

    assert!(
        row.contains(
            ", seen only if `ClusterConfiguration.encryptionAlgorithm` is `ECDSA-P256` or `ECDSA-P384` |"
        ),
        "{row}"
    );
}

#[test]
fn flags_and_facts_about_the_host_are_conditions_too() {
    let suites = "
- run: [join, join --dry-run]
  with: [{given: swap is on, setup: a}, {set: {Join.skipPhases: [a]}}]";

    for (shows, expected) in [
        (
            [false, true, false, false, true, false],
            ", seen only if swap is on |",
        ),
        (
            [false, false, false, true, true, true],
            ", seen only if `--dry-run` is passed |",
        ),
        (
            [false, false, false, false, true, false],
            ", seen only if `--dry-run` is passed and swap is on |",
        ),
    ] {
        let row = describe(suites, &shows);
        assert!(row.contains(expected), "{row}");
    }
}

#[test]
fn a_setting_that_makes_no_difference_is_no_condition() {
    let suites = "
- {config: plain, run: [init], with: [{set: {Cluster.clusterName: own}}]}
- run: [reset]";

    for shows in [[true, true, false], [true, false, false], [true; 3]] {
        let row = describe(suites, &shows);
        assert!(!row.contains("only if"), "{row}");
    }
}

#[test]
fn a_configuration_with_many_settings_is_named_by_its_description() {
    let suites = "
- {config: plain, run: [config migrate]}
- {config: v1beta3, run: [config migrate, init]}";

    let row = describe(suites, &[false, true, true]);

    assert!(
        row.contains(", for example if kubeadm.yaml has the API version v1beta3 |"),
        "{row}"
    );
}

#[test]
fn a_flag_that_other_scenarios_have_too_is_not_the_whole_condition() {
    let suites = "
- {config: plain, run: [init, init --print-manifest]}
- {config: unusual, run: [init, init --print-manifest]}";

    let row = describe(suites, &[false, false, false, true]);

    assert!(
        row.contains("is passed, for example if nearly nothing in kubeadm.yaml has its default |"),
        "{row}"
    );
}

#[test]
fn settings_that_only_appear_together_are_an_example() {
    for (variation, expected) in [
        (
            "{set: {Cluster.controlPlaneEndpoint: 'a.test:1'}, given: the kubeconfigs are missing, setup: a}",
            ", for example with `ClusterConfiguration.controlPlaneEndpoint: a.test:1`, if the kubeconfigs are missing |",
        ),
        (
            "{given: the host name has changed; the host name has capital letters, setup: a}",
            ", for example if the host name has capital letters and the host name has changed |",
        ),
    ] {
        let row = describe(
            &format!("- {{run: [init], with: [{variation}]}}"),
            &[false, true],
        );

        assert!(row.contains(expected), "{row}");
    }
}

#[test]
fn a_scenario_on_another_node_confirms_no_condition() {
    let suites = "
- {run: [init], save: initialized}
- {from: initialized, run: [reset --force]}
- run: [reset]";

    let row = describe(suites, &[false, true, false]);

    assert!(row.contains(", for example with `--force` |"), "{row}");
}

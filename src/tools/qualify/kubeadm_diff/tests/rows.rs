//! What the rows of the table say.

use super::one_edit::wrote_files;
use super::*;

fn list_rows(report: &DiffReport) -> Vec<String> {
    let findings = report.findings();
    let rows = findings.lines().filter(|line| line.starts_with("| "));
    rows.skip(1).map(str::to_owned).collect()
}

#[test]
fn a_changed_error_is_shown_as_its_two_sentences() {
    let old = "error: error execution phase preflight: could not load the file: the current context must have a cluster";
    let new = "error: error execution phase preflight: could not load the file: discovery found several unnamed entries, of which none is usable";

    let rows = list_rows(&report_of("join", failed("1", old), failed("1", new)));

    assert_eq!(
        rows,
        [
            "| `kubeadm join`: `the current context must have a cluster` → \
             `discovery found several unnamed entries, of which none is usable` | result of kubeadm join |"
        ]
    );
}

#[test]
fn a_changed_exit_code_is_shown_with_its_error() {
    let error = || failed("1", "error: port 0 is invalid");

    for (old, new, expected) in [
        (
            printed(""),
            error(),
            "exit code 0 → exit code 1 (`port 0 is invalid`)",
        ),
        (
            error(),
            printed(""),
            "exit code 1 (`port 0 is invalid`) → exit code 0",
        ),
    ] {
        let mut report = report_of("init", old, new);
        report.require_acceptance("");

        assert!(
            list_rows(&report)[0].contains(expected),
            "{}",
            report.findings()
        );
        assert!(report.list_failures()[0].contains(expected));
    }
}

#[test]
fn reworded_errors_are_counted_and_need_no_acceptance() {
    let scenarios = expand("- run: [init, join, reset]");
    let [old, new] = ["", ", so restore it"].map(|advice| {
        [
            failed("1", &format!("error: the file /a1 is missing{advice}")),
            failed(
                "1",
                &format!("error: phase certs: the file /b is missing{advice}"),
            ),
            failed("1", &format!("error: cannot remove /tmp/{}", advice.len())),
        ]
    });

    let mut report = report(&scenarios, &old, &new);
    report.require_acceptance("");

    assert_eq!(report.conclusion(), Conclusion::Passed);
    assert!(
        report.summary().ends_with("; reworded errors: 1"),
        "{}",
        report.summary()
    );
    assert!(
        report
            .background()
            .contains("is missing, so restore it` | 2 |")
    );
}

#[test]
fn a_reworded_error_is_shown_where_it_differs() {
    let error = |advice: &str, number: u8| {
        let cause = format!("open /tmp/{number}/ca.crt: no such file or directory");
        failed(
            "1",
            &format!("error: phase a: the CA is missing{advice}: {cause}"),
        )
    };

    let report = report_of("init", error("", 1), error(", so create it", 2));

    let row = "| `the CA is missing` → `the CA is missing, so create it` |";
    assert!(report.background().contains(row), "{}", report.background());
}

#[test]
fn different_edits_of_one_field_have_their_own_rows_and_share_their_acceptance() {
    let certificates = |api_server: &str, etcd: &str| {
        wrote_files(&[
            (
                "/etc/kubernetes/pki/apiserver.crt",
                &format!("names: [{api_server}]"),
            ),
            (
                "/etc/kubernetes/pki/etcd/server.crt",
                &format!("names: [{etcd}]"),
            ),
        ])
    };

    let report = report_of(
        "init",
        certificates("a, localhost", "a, 192.0.2.10"),
        certificates("a", "a"),
    );

    assert_eq!(report.changes.len(), 1);
    assert_eq!(
        list_rows(&report),
        [
            "| `names`: `localhost` is gone | `pki/apiserver.crt` |",
            "| `names`: `192.0.2.10` is gone | `pki/etcd/server.crt` |"
        ]
    );
}

#[test]
fn values_that_differ_in_each_scenario_do_not_fill_the_table() {
    let scenarios = expand("- run: [init --a, init --b, init --c, init --d, init --e]");
    let old = [(); 5].map(|()| wrote_flags("--x"));
    let new = ["a", "b", "c", "d", "e"].map(|name| wrote_flags(&format!("--x, --name={name}")));

    let rows = list_rows(&report(&scenarios, &old, &new));

    assert_eq!(rows.len(), 3, "{rows:?}");
    assert!(rows[2].contains("and 2 more in the diff"), "{rows:?}");
}

#[test]
fn files_of_one_name_are_told_apart_and_their_copies_are_only_counted() {
    let files = |value: u8| {
        let yaml = format!("hours: {value}");
        wrote_files(&[
            ("/etc/kubernetes/pki/ca.crt", &yaml),
            ("/etc/kubernetes/pki/etcd/ca.crt", &yaml),
            ("/etc/kubernetes/tmp/kubeadm-init-dryrun/ca.crt", &yaml),
            ("/srv/pki/ca.crt", &yaml),
        ])
    };

    let rows = list_rows(&report_of("init", files(1), files(2)));

    assert!(
        rows[0].ends_with("| `pki/ca.crt`, `pki/etcd/ca.crt`, and 2 more |"),
        "{rows:?}"
    );
}

#[test]
fn another_file_that_fails_first_is_no_rewording() {
    let [old, new] = ["open /pki/ca.crt", "mkdir /pki/etcd"].map(|call| {
        failed(
            "1",
            &format!("error: cannot write: {call}: read-only file system"),
        )
    });

    let report = report_of("join", old, new);

    assert!(
        !report.summary().contains("reworded"),
        "{}",
        report.summary()
    );
}

#[test]
fn the_tag_of_a_ci_builds_images_is_no_change() {
    let scenario = expand("- run: [init]").remove(0);
    let [old, new] = ["1.37.0", "1.37.4-rc.0.12+0a1b"].map(|version| {
        let manifest = format!("image: a.test/kube-proxy:v{}", version.replace('+', "_"));
        let observation = Observer::new(version.parse().expect("a version"))
            .observe(&scenario, &wrote_files(&[("/a", &manifest)]));
        BuildResults {
            observations: [(scenario.name(), observation)].into(),
            ..BuildResults::default()
        }
    });

    assert_eq!(DiffReport::new(&old, &new).findings(), "");
}

//! Spellings that the help does not show do what they did. `tests/kinder/migrate.rs` has the tests of `migrate`.

use std::fs;

use super::command_lines::{assert_same_meaning, meaning};
use super::support::{FIRST, Folder};

#[test]
fn old_spellings_mean_what_the_new_ones_mean() {
    for (old, new) in [
        ("watch b --once", "watch --name b --once"),
        ("advise b -o json", "advise --name b -o json"),
        (
            "build node-image --print-plan --tag a:b",
            "build node-image --dry-run --image a:b",
        ),
        (
            "build etcd-image --print-plan --version 3.5.16",
            "build etcd-image --dry-run --etcd-version 3.5.16",
        ),
        (
            "build node-image --etcd 3.7.3",
            "build node-image --etcd-version 3.7.3",
        ),
        (
            "build node-image --etcd go:v3.7.3",
            "build node-image --etcd-version v3.7.3",
        ),
        (
            "build node-image --etcd path:bin",
            "build node-image --etcd bin",
        ),
        ("get nodes -o wide", "get nodes -o table"),
        ("get artifacts", "get runs"),
        ("get artifacts out -o wide", "get runs out -o table"),
    ] {
        assert_same_meaning(&format!("joinder {old}"), &format!("joinder {new}"));
    }
}

#[test]
fn what_no_release_accepted_is_refused() {
    for line in [
        "joinder watch a --name b",
        "joinder report --compare other",
        "joinder report out --compare other --issue",
        "joinder get artifacts --only-kubeadm",
        "joinder build node-image --etcd 3.7.3 --etcd-version 3.7.3",
        "kinder get artifacts",
    ] {
        assert!(meaning(line).is_err(), "{line}");
    }
}

#[test]
fn version_after_a_command_never_swallows_a_value() {
    assert!(
        meaning("joinder create cluster --version")
            .is_ok_and(|text| text.contains(env!("CARGO_PKG_VERSION")))
    );
    assert!(meaning("joinder create cluster --version v1.36").is_err());
    assert!(meaning("kinder exec cp1 kubeadm --version").is_err());
    assert_same_meaning(
        "joinder exec cp1 kubeadm --version",
        "joinder exec cp1 -- kubeadm --version",
    );
}

#[test]
fn help_and_completions_show_no_old_spelling() {
    let folder = Folder::new();

    for arguments in [
        "--help",
        "report --help",
        "build node-image --help",
        "build etcd-image --help",
        "doctor --help",
        "completion zsh",
    ] {
        let text = folder.joinder(arguments, 0).stdout;
        for old in ["migrate", "--compare", "--print-plan", "--tag", "wide"] {
            assert!(!text.contains(old), "joinder {arguments} shows {old}");
        }
    }

    assert!(
        folder
            .joinder("watch --help", 0)
            .stdout
            .contains("joinder watch [OPTIONS]\n")
    );
}

#[test]
fn etcd_is_a_version_unless_there_is_such_a_path() {
    let folder = Folder::new();
    let plan = folder.joinder("build node-image --etcd 3.7.3 --print-plan", 0);
    assert_eq!(
        plan,
        folder.joinder("build node-image --etcd-version 3.7.3 --dry-run", 0)
    );

    fs::create_dir(folder.path("3.7.3")).expect("created");
    for path in ["3.7.3", "misspelt"] {
        let refused = folder.joinder(&format!("build node-image --etcd {path} --dry-run"), 2);
        assert!(
            refused.stderr.contains("cannot be a source of etcd"),
            "{refused:?}"
        );
    }
}

#[test]
fn get_artifacts_lists_a_folder_of_runs_unless_it_has_the_files_of_a_release() {
    let folder = FIRST.unpack();
    assert_eq!(
        folder.joinder("get artifacts tests/data", 0).stdout,
        "invariants\njoined\nfailed\n"
    );

    // a script that expects kubeadm must not go on without it
    for without_runs in ["workflows", "misspelt"] {
        folder.joinder(&format!("get artifacts {without_runs}"), 4);
    }

    let images = [
        "kube-apiserver.tar",
        "kube-controller-manager.tar",
        "kube-scheduler.tar",
        "kube-proxy.tar",
    ];
    for file in ["version", "kubeadm", "kubelet", "kubectl"]
        .iter()
        .chain(&images)
    {
        folder.write(&format!("tests/data/{file}"), "v1.37.2");
    }
    assert_eq!(folder.joinder("get artifacts tests/data", 0).stdout, "");
    assert!(folder.path("kubeadm").is_file());
}

#[test]
fn report_compares_two_runs_on_a_page_in_the_first() {
    let folder = FIRST.unpack();

    let output = folder.joinder("report tests/data/joined --compare tests/data/failed", 0);

    assert_eq!(output.stdout, "tests/data/joined/compare.html\n");
    assert!(
        output
            .stderr
            .contains("warning: tests/data/failed: 755 events are missing"),
        "{output:?}"
    );
    assert!(folder.path("tests/data/joined/report.html").is_file());
    assert!(!folder.path("tests/data/failed/report.html").exists());

    let page = folder
        .read("tests/data/joined/compare.html")
        .replace("&#x2f;", "/");
    for row in [
        r#"<tr><th scope="row">init / members</th>"#,
        r#"<tr class="differs"><th scope="row">join / members</th>"#,
        r#"<th scope="row">control-plane-2: join</th><td>34.5s</td><td>28.4s</td>"#,
    ] {
        assert!(page.contains(row), "{row}");
    }
    assert_eq!(page.matches(r#"<div class="timeline">"#).count(), 2);
    folder.joinder("report tests/data/joined --compare missing", 4);
}

//! Files as they come from bug reports.

use crate::assertions::assert_contains;
use crate::support::{assert_exit_code, joinder, path_arg, stderr_of, stdout_of};

#[test]
fn each_file_gets_its_result_and_the_reason() {
    const CREATE: &str = "create cluster --dry-run --config";
    for (command, file, code, expected) in [
        (
            CREATE,
            "cluster-class.yaml",
            0,
            "patches are ignored: anonymous",
        ),
        (CREATE, "cluster-class.yaml", 0, "control-plane-5"),
        (CREATE, "cluster-class.yaml", 0, "Kubernetes v1.35"),
        (
            CREATE,
            "kind-two-patch-versions.yaml",
            0,
            "patch is ignored",
        ),
        (
            CREATE,
            "cluster-dns-outside-services.yaml",
            0,
            "outside the Service subnet",
        ),
        (CREATE, "paste-prompt.txt", 0, "is not only YAML"),
        (
            "lint",
            "configmap-data-only.yaml",
            0,
            "a configuration of kubeadm",
        ),
        ("explain", "kubelet-field-as-flag.yaml", 100, "--maxPods"),
        (
            "explain",
            "value-that-kubeadm-refuses.yaml",
            100,
            "feature-gates",
        ),
        ("explain", "example-address.yaml", 100, "example address"),
        (
            "explain",
            "cluster-api-one-name.yaml",
            100,
            "all joining nodes",
        ),
        ("explain", "facts-then-text.txt", 4, "separate files"),
        (
            "explain",
            "facts-peer-url-is-a-name.json",
            102,
            "destroys the cluster",
        ),
    ] {
        let path = format!("tests/data/own-files/{file}");
        let args: Vec<&str> = command.split(' ').chain([path.as_str()]).collect();

        let output = joinder(&args);

        assert_exit_code(&output, code);
        assert_contains(&(stdout_of(&output) + &stderr_of(&output)), expected);
    }
}

#[test]
fn a_paste_from_a_web_page_may_have_no_break_spaces() {
    let paste = std::fs::read_to_string("tests/data/own-files/paste-prompt.txt").unwrap();
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("paste.txt");

    for text in [paste.replace(' ', "\u{a0}"), paste.replace("  ", "\u{a0} ")] {
        std::fs::write(&path, text).unwrap();
        for command in ["explain", "lint"] {
            assert_exit_code(&joinder(&[command, path_arg(&path)]), 0);
        }
    }
}

#[test]
fn no_break_spaces_are_a_mistake_in_a_file_for_kubeadm_itself() {
    let config = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\ncontrolPlaneEndpoint: api.test\ndns:\n  disabled: true\n";
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("kubeadm.conf");
    std::fs::write(&path, config.replace(' ', "\u{a0}")).unwrap();

    assert_exit_code(&joinder(&["explain", path_arg(&path)]), 100);
}

#[test]
fn a_configuration_that_was_read_in_part_gets_no_all_clear() {
    let paste = std::fs::read_to_string("tests/data/own-files/paste-prompt.txt").unwrap();
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("long.txt");
    std::fs::write(&path, paste + &format!("#{:99}\n", "").repeat(11_000)).unwrap();

    let output = joinder(&["explain", path_arg(&path)]);

    assert_exit_code(&output, 102);
    assert_contains(&stdout_of(&output), "the rest was not checked");
}

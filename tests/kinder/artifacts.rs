//! `get artifacts`, and what `build node-image-variant` refuses, under both names. Files come from a folder and from a server.

use std::fmt::Write as _;
use std::fs;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};

use nix::sys::signal::Signal;

use crate::support::{ProcessOutput, Rig};

const PROGRAMS: [&str; 3] = ["kubeadm", "kubectl", "kubelet"];
const IMAGES: [&str; 4] = [
    "kube-apiserver.tar",
    "kube-controller-manager.tar",
    "kube-proxy.tar",
    "kube-scheduler.tar",
];

fn arch() -> &'static str {
    if cfg!(target_arch = "aarch64") {
        "arm64"
    } else {
        "amd64"
    }
}

impl Rig {
    /// A rig with the files of this release in the layout of Kubernetes' download server, and an empty folder `to`.
    fn with_release(version: &str) -> Self {
        let rig = Self::new();
        for name in PROGRAMS.iter().chain(&IMAGES) {
            rig.write(
                &format!("labels/release/{version}/bin/linux/{}/{name}", arch()),
                name,
            );
        }
        fs::create_dir(rig.path("to")).expect("made");
        rig
    }

    fn get_artifacts(&self, args: &[&str]) -> ProcessOutput {
        self.joinder(&[&["get", "build-artifacts"], args].concat())
    }
}

#[test]
fn a_label_leads_to_all_files_and_the_version_and_what_came_is_a_source_again() {
    let rig = Rig::with_release("v1.37.2");

    let output = rig
        .get_artifacts(&["release/stable", "to"])
        .assert_exit_code(0);

    output.assert_stderr_contains("labels/release/v1.37.2/bin/linux/");
    assert!(output.stderr.ends_with("in to\n"), "{}", output.stderr);
    let mut all_files = [&PROGRAMS[..], &IMAGES, &["version"]].concat();
    all_files.sort_unstable();
    assert_eq!(rig.names("to"), all_files);
    assert_eq!(
        rig.read("to/version"),
        "v1.37.2",
        "as kinder writes it, without a line feed"
    );

    fs::create_dir(rig.path("again")).expect("made");
    for source in ["./to", &format!("file://{}", rig.path("to").display())] {
        rig.get_artifacts(&[source, "again"]).assert_exit_code(0);
        assert_eq!(rig.names("again"), all_files, "{source}");
    }
}

#[test]
fn one_flag_takes_some_files_without_the_version_and_two_are_refused() {
    for (flag, expected_files) in [
        ("--only-kubeadm", &["kubeadm"][..]),
        ("--only-kubelet", &["kubelet"]),
        ("--only-binaries", &PROGRAMS),
        ("--only-images", &IMAGES),
    ] {
        let rig = Rig::with_release("v1.37.2");

        rig.get_artifacts(&["v1.37.2", "to", flag])
            .assert_exit_code(0);

        assert_eq!(rig.names("to"), expected_files, "{flag}");
    }

    let rig = Rig::with_release("v1.37.2");

    rig.get_artifacts(&["v1.37.2", "to", "--only-kubeadm", "--only-images"])
        .assert_exit_code(2)
        .assert_stderr_contains("cannot be used with");

    assert_eq!(rig.names("to"), [""; 0]);
}

#[test]
fn artifacts_are_released_files_under_both_names() {
    let rig = Rig::with_release("v1.37.2");

    for (verb, to) in [
        ("artifacts", "to"),
        ("build-artifacts", "to/b"),
        ("release-artifacts", "to/c"),
        ("ci-artifacts", "to/d"),
    ] {
        fs::create_dir_all(rig.path(to)).expect("made");

        // Without a target, the files go into the current folder.
        rig.kinder_in(
            to,
            &["get", verb, "--only-kubeadm", "--loglevel=debug", "v1.37.2"],
        )
        .assert_exit_code(0);

        assert!(rig.names(to).contains(&"kubeadm".to_owned()), "{verb}");
    }

    fs::create_dir_all(rig.path("to/e")).expect("made");

    rig.joinder(&["get", "artifacts", "--only-kubeadm", "v1.37.2", "to/e"])
        .assert_exit_code(0);

    assert_eq!(rig.names("to/e"), ["kubeadm"]);
}

#[test]
fn what_is_wrong_with_a_source_is_reported() {
    let rig = Rig::with_release("v1.37.2");
    rig.write("few/kubeadm", "x");
    rig.write("few/kubeadm.sha256", &"0".repeat(64));
    let dir = rig.path("").display().to_string();
    let mut transcript = String::new();

    for args in [
        &["v1.99.0", "to"][..],
        &["ci/none", "to"],
        &["./few", "to"],
        &["./few", "to", "--only-kubeadm"],
        &["./few/kubeadm", "to"],
        &["./nowhere", "to"],
        &["v1.37.2", "no/such/folder"],
        &["http://127.0.0.1:1/k8s", "to", "--only-kubelet"],
        &["", "to"],
    ] {
        let output = rig.get_artifacts(args);

        assert!(
            matches!(output.code, Some(2 | 4)),
            "{args:?}: {}",
            output.stderr
        );
        let _ = write!(
            transcript,
            "$ get build-artifacts {}\n{}\n",
            args.join(" "),
            output.stderr.replace(&dir, "…/").replace(arch(), "ARCH")
        );
    }

    assert_eq!(rig.names("to"), [""; 0]);
    insta::assert_snapshot!("sources_that_are_none", transcript);
}

#[test]
fn what_is_wrong_with_a_variants_flags_is_reported_before_anything_is_made() {
    let rig = Rig::new();
    let mut transcript = String::new();

    for args in [
        &["--with-path", "a"][..],
        &["--with-path", "a:b"],
        &["--with-path", "a:/b:c"],
        &["--with-path", "a:/b/../c"],
        &["--with-kubeadm", "image:"],
        &["--with-kubeadm-additional-images=maybe"],
        &["--with-everything"],
        &["more"],
    ] {
        let output = rig
            .joinder(&[&["build", "node-image-variant"], args].concat())
            .assert_exit_code(2);
        let _ = write!(
            transcript,
            "$ build node-image-variant {}\n{}\n",
            args.join(" "),
            output.stderr
        );
    }

    insta::assert_snapshot!("flags_of_a_variant_that_are_none", transcript);
}

/// The flags are accepted if the command gets as far as the engine, which does not exist.
#[test]
fn a_variant_takes_all_flags_of_kinders_under_each_of_its_names() {
    let rig = Rig::new();

    for verb in ["node-image-variant", "node-variant", "variant", "nv"] {
        rig.assert_kinder_accepts(&[
            "build",
            verb,
            "--image=a/b:c",
            "--base-image=d",
            "--with-init-artifacts=ci/latest",
            "--with-upgrade-artifacts=",
            "--with-kubeadm=v1.37.2",
            "--with-kubelet=http://127.0.0.1:1/x",
            "--with-images=a.tar,./b",
            "--with-images=release/stable",
            "--image-name-prefix=x",
            "--with-kubeadm-additional-images=false",
            "--with-path=a:/b,c:/d",
            "--loglevel=debug",
        ]);
    }

    rig.assert_kinder_accepts(&["build", "nv", "--with-kubeadm-additional-images"]);
}

/// Answers two requests for checksums with 404, and the request for the program with half of it.
/// Returns the connections, which must stay open for the download to hang.
fn serve_half_a_download(listener: &TcpListener) -> Vec<TcpStream> {
    let not_found = "HTTP/1.1 404 no\r\ncontent-length: 0\r\n\r\n";
    let half_of_program = "HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nhalf";

    let mut connections = Vec::new();
    for answer in [not_found, not_found, half_of_program] {
        let (mut stream, _) = listener.accept().expect("a request");
        let mut request = [0; 4096];
        assert!(stream.read(&mut request).expect("read") > 0);
        stream.write_all(answer.as_bytes()).expect("answered");
        connections.push(stream);
    }
    connections
}

#[test]
fn a_signal_in_a_download_leaves_nothing() {
    let rig = Rig::with_release("v1.37.2");
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    let joinder = rig.spawn(&["get", "build-artifacts", "--only-kubeadm", &url, "to"]);
    let _connections = serve_half_a_download(&listener);

    joinder.signal(Signal::SIGINT);

    joinder.wait().assert_exit_code(130);
    assert_eq!(rig.names("to"), [""; 0]);
}

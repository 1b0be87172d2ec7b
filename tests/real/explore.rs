//! `joinder explore` on a real cluster, as far as its second trial.

use std::io::{BufRead, BufReader, Read};
use std::process::Stdio;

use nix::sys::signal::Signal;

use crate::assertions::assert_contains;
use crate::{capacity, joinder, leftovers, send_signal, succeeds};

const CLUSTER: &str = "real-explore";

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_search_records_its_points_tries_them_and_keeps_its_results_after_a_stop() {
    let _room = capacity::reserve(2);
    let folder = tempfile::tempdir().expect("a folder");
    let artifacts = folder.path().to_str().expect("text");
    let args = [
        "explore",
        "join",
        "--method=single",
        "--name",
        CLUSTER,
        "--artifacts",
        artifacts,
    ];
    let mut search = joinder(&args)
        .stderr(Stdio::piped())
        .spawn()
        .expect("joinder starts");
    let mut stderr = BufReader::new(search.stderr.take().expect("a pipe"));

    let mut output = String::new();
    while !output.contains("[2/") && stderr.read_line(&mut output).expect("text") > 0 {}
    send_signal(&search, Signal::SIGINT);
    stderr.read_to_string(&mut output).expect("text");

    assert_eq!(
        search.wait().expect("its end").code(),
        Some(130),
        "{output}"
    );
    assert_contains(&output, "cp2: MemberAdd, answer lost: passed");
    assert_contains(&output, "cp2: MemberAdd, refused: passed");
    assert_contains(&output, "the same command continues the search");
    assert_eq!(leftovers(CLUSTER), Vec::<String>::new());

    let list = succeeds(&[args.as_slice(), &["--find-points"]].concat());
    assert!(!list.contains("recording"), "{list}");
    for point in [
        "cp2: get secrets/kubeadm-certs",
        "cp2: MemberList after MemberAdd",
        "cp2: phase kubelet-start",
    ] {
        assert_contains(&list, point);
    }
}

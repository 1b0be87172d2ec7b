//! Machines and programs with which nodes cannot work.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use joinder::cluster::node::{FileOverrides, NodeError, check_agent_starts};
use joinder::engine::label::{self, Lifetime};
use joinder::image::lookup::local_images;
use tokio_util::sync::CancellationToken;

use crate::{binary, block_on, combined_output, engine, leftovers, run};

/// Creates one node; only joinder sees the lower limit.
fn create_with_16_inotify_instances(cluster: &str, dir: &Path, skip_preflight: &str) -> Output {
    let limit = dir.join("limit");
    fs::write(&limit, "16").expect("written");

    let script =
        "mount --bind \"$1\" /proc/sys/fs/inotify/max_user_instances && shift && exec \"$@\"";
    Command::new("unshare")
        .args(["--mount", "sh", "-c", script, "-"])
        .args([&limit, &binary()])
        .args([
            "create",
            "cluster",
            "--nodes-only",
            "--name",
            cluster,
            "--artifacts",
        ])
        .arg(dir)
        .env("JOINDER_SKIP_PREFLIGHT", skip_preflight)
        .output()
        .expect("unshare starts")
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn too_few_inotify_instances_stop_the_creation_unless_the_user_insists() {
    let (cluster, dir) = ("real-i", tempfile::tempdir().expect("a folder"));
    let fix = "sudo sysctl -w fs.inotify.max_user_instances=8192 | sudo tee -a /etc/sysctl.d/";

    let refused = create_with_16_inotify_instances(cluster, dir.path(), "");
    let left_after_refusal = leftovers(cluster);
    let forced = create_with_16_inotify_instances(cluster, dir.path(), "1");
    run(&["delete", "cluster", "--name", cluster]);

    assert_eq!(
        (refused.status.code(), left_after_refusal),
        (Some(4), Vec::new()),
        "{}",
        combined_output(&refused)
    );
    assert!(
        combined_output(&refused).contains(fix),
        "{}",
        combined_output(&refused)
    );

    assert_eq!(
        forced.status.code(),
        Some(0),
        "{}",
        combined_output(&forced)
    );
    let events = fs::read_to_string(dir.path().join("events.jsonl")).expect("written");
    let warning = events.find(fix);
    assert!(
        warning.is_some() && warning < events.find(r#""type":"worked""#),
        "{}",
        combined_output(&forced)
    );
}

/// Writes a program that prints nothing and needs this version of glibc, whether that exists or not.
fn program_for_glibc(version: &str, dir: &Path) -> FileOverrides {
    let (source, program) = (dir.join("main.c"), dir.join(version));
    fs::write(&source, "int main(void) { return 0; }").expect("written");
    assert!(
        Command::new("cc")
            .arg(&source)
            .arg("-o")
            .arg(&program)
            .status()
            .expect("cc starts")
            .success()
    );

    // the version of `__libc_start_main`
    let mut bytes = fs::read(&program).expect("read");
    let start = bytes
        .windows(version.len())
        .position(|window| window == b"GLIBC_2.34")
        .expect("linked with glibc 2.34 or newer");
    bytes[start..start + version.len()].copy_from_slice(version.as_bytes());
    fs::write(&program, bytes).expect("written");

    FileOverrides {
        joinder: Some(program),
        ..FileOverrides::default()
    }
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_program_that_needs_a_newer_glibc_than_the_image_has_is_refused() {
    let (cluster, dir) = ("real-glibc", tempfile::tempdir().expect("a folder"));

    let [usual, newer] = ["GLIBC_2.34", "GLIBC_9.99"].map(|version| {
        block_on(async {
            let engine = engine().await;
            let images = local_images::list_built_node_images(&engine)
                .await
                .expect("listed");
            let labels = label::for_cluster(cluster, cluster, Lifetime::Process);
            let program = program_for_glibc(version, dir.path());

            check_agent_starts(
                &engine,
                local_images::image_reference(&images[0]),
                &program,
                labels,
                &CancellationToken::new(),
            )
            .await
        })
    });

    usual.expect("it starts");
    let Err(NodeError::Linking(error)) = newer else {
        panic!("{newer:?}")
    };
    assert!(
        error.to_string().contains("`GLIBC_9.99' not found")
            && error.to_string().contains("+crt-static"),
        "{error}"
    );
    assert_eq!(leftovers(cluster), [""; 0]);
}

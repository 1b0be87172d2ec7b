//! `joinder qualify --quick` with the real kubeadm, without its cluster.

use std::path::Path;
use std::process::{Command, Stdio};

use joinder_containers::engine::api::read_single_file;
use joinder_containers::engine::{ContainerEngine, TarBuilder, label};
use joinder_containers::image::container_that_may_mount;

use crate::assertions::assert_contains;
use crate::{assert_exit_code, block_on, capacity, combined_output, engine, joinder};

const VERSION: &str = "v1.36.3";

/// The name of a node image, and its kubeadm. Tests run in parallel, so each needs its own `container_name`.
pub(crate) async fn read_release(container_name: &str) -> (String, Vec<u8>) {
    let engine = engine().await;
    let labels = [
        format!("{}={VERSION}", label::KUBERNETES),
        format!("{}=node", label::IMAGE),
    ];
    let images = engine.list_images(&labels).await.expect("listed");
    let image = images
        .into_iter()
        .flat_map(|image| image.tags)
        .filter(|tag| tag.contains(VERSION))
        .min()
        .expect("a node image");

    let container = container_that_may_mount(container_name, &image);
    let mut archive = Vec::new();
    engine.create_container(&container).await.expect("created");
    let download = engine
        .download_archive(&container.name, "/usr/bin/kubeadm", &mut archive)
        .await;
    engine
        .remove_container(&container.name)
        .await
        .expect("removed");
    download.expect("downloaded");
    (image, read_single_file(&archive).expect("a file"))
}

/// Plants a bug by changing a constant in the binary. Both texts have the same length.
pub(crate) fn replace_text(binary: &[u8], old: &str, new: &str) -> Vec<u8> {
    let mut changed = binary.to_vec();
    for start in 0..binary.len() {
        if binary[start..].starts_with(old.as_bytes()) {
            changed[start..start + old.len()].copy_from_slice(new.as_bytes());
        }
    }
    changed
}

fn qualify(directory: &Path, image: &str, kubeadm: &[u8], flags: &[&str]) -> Command {
    std::fs::write(directory.join("kubeadm"), kubeadm).expect("written");
    let mut command = joinder(&[
        "qualify",
        VERSION,
        "--against",
        VERSION,
        "--quick",
        "--no-cluster",
    ]);
    command
        .args([
            "--kubeadm",
            "kubeadm",
            "--image",
            image,
            "--against-image",
            image,
        ])
        .args(flags)
        .current_dir(directory);
    command
}

#[test]
#[ignore = "needs an engine, joinder's images and Go"]
fn long_planted_changes_are_the_only_ones_of_a_branch_and_fail_until_they_are_accepted() {
    let _room = capacity::reserve_all();
    let directory = tempfile::tempdir().expect("a directory");
    let (image, _) = block_on(read_release("real-qualify-planted"));
    let branch =
        std::fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("target/branch-kubeadm/kubeadm"))
            .expect("run: scripts/support/build-branch-kubeadm target/branch-kubeadm");
    let planted = replace_text(&branch, "X-Remote-Group", "X-Remote-Grope");
    // This flag also makes a small pod subnet valid, which only combinations of settings have.
    let planted = replace_text(&planted, "allocate-node-cidrs", "allocate-node-cidrz");
    let diff =
        "+++ b/cmd/kubeadm/kubeadm.go\n@@ -24,0 +25 @@\n+\tutilerrors.HandleError(app.Run())\n";
    std::fs::write(directory.path().join("branch.diff"), diff).expect("written");
    let run = |flags: &[&str], code| {
        let output = qualify(directory.path(), &image, &planted, flags)
            .output()
            .expect("joinder starts");
        assert_exit_code(&output, code);
        combined_output(&output)
    };

    let page = run(&["--diff", "branch.diff"], 100);
    assert_contains(&page, "--requestheader-group-headers=X-Remote-Grope");
    assert_contains(&page, "new problems: 0;");
    assert_contains(
        &page,
        "Changed lines that no scenario has executed: 0 of 1.",
    );
    for change in page.split("\n@@ ").skip(1) {
        let is_planted = ["X-Remote-Grope", "allocate-node-cidr", "podSubnet"]
            .iter()
            .any(|text| change.contains(text));
        assert!(is_planted, "{change}");
    }

    let mut ids = page
        .split("--scenario ")
        .skip(1)
        .filter_map(|rest| rest.split('`').next());
    let reduced = ids
        .find(|id| id.ends_with(":0"))
        .expect("a combination that is reduced to its subnet");
    assert_contains(
        &run(&["--scenario", reduced], 100),
        "the new kubeadm: exit code 1",
    );

    run(&["--accept"], 0);
    run(&[], 0);

    std::fs::rename(
        directory.path().join("kubeadm-changes.diff"),
        directory.path().join("moved.diff"),
    )
    .expect("moved");
    let mut cat = Command::new("cat")
        .arg(directory.path().join("moved.diff"))
        .stdout(Stdio::piped())
        .spawn()
        .expect("cat starts");
    let with_pipe = qualify(directory.path(), &image, &planted, &["--accepted", "-"])
        .stdin(cat.stdout.take().expect("a pipe"))
        .output()
        .expect("joinder starts");
    cat.wait().expect("cat ends");
    assert_exit_code(&with_pipe, 0);
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_binary_that_does_not_fit_is_refused() {
    let _room = capacity::reserve(1);
    let directory = tempfile::tempdir().expect("a directory");
    let (image, release) = block_on(read_release("real-qualify-refused"));

    for (binary, error) in [
        (
            std::fs::read("/bin/true").expect("a binary"),
            "is not a kubeadm",
        ),
        (
            replace_text(&release, VERSION, "v1.34.3"),
            "is kubeadm v1.34.3, which does not fit",
        ),
    ] {
        let output = qualify(directory.path(), &image, &binary, &[])
            .output()
            .expect("joinder starts");
        assert_exit_code(&output, 2);
        assert_contains(&combined_output(&output), error);
    }
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_ci_label_is_compared_in_the_image_that_was_derived_for_it() {
    const CI_VERSION: &str = "v1.36.99-5+0123456789abcd";
    const SCENARIO: &str = "5cce163e";
    let _room = capacity::reserve(1);
    let server = tempfile::tempdir().expect("a directory");
    std::fs::create_dir(server.path().join("ci")).expect("created");
    std::fs::write(server.path().join("ci/latest.txt"), CI_VERSION).expect("written");

    // `scripts/verify internet` also derives the image, which takes a minute.
    let derived = format!("joinder/release:{}", CI_VERSION.replace('+', "_"));
    block_on(async {
        let (base, _) = read_release("real-qualify-label").await;
        let dockerfile = format!("FROM {base}\nLABEL {}={CI_VERSION}\n", label::KUBERNETES);
        let mut context = TarBuilder::default();
        context
            .add_file("/Dockerfile", 0o644, dockerfile.as_bytes())
            .expect("added");
        let context = context.finish().expect("packed");
        let built = engine().await.build_image(&derived, context).await;
        built.expect("built");
    });

    let output = joinder(&["qualify", "ci/latest", "--against", VERSION, "--quick"])
        .args(["--scenario", SCENARIO])
        .env("JOINDER_RELEASES", server.path())
        .output()
        .expect("joinder starts");
    block_on(async { engine().await.remove_image(&derived).await }).expect("removed");

    assert_exit_code(&output, 0);
    assert_contains(&combined_output(&output), "the new kubeadm: exit code 0");
}

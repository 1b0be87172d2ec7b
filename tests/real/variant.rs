//! A variant of a node image, made for real.

use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Command, Stdio};

use joinder_containers::engine::docker::DockerEngine;
use joinder_containers::engine::{ContainerEngine, ContainerSpec, Image, label};
use joinder_containers::image::default_versions::KUBERNETES;
use joinder_containers::image::lookup::local_images;
use nix::sys::signal::Signal;
use sha2::{Digest, Sha256};

use crate::assertions::assert_contains;
use crate::qualify::{read_release, replace_text};
use crate::{assert_exit_code, binary, block_on, capacity, engine, joinder, send_signal};

/// A local node image from which a variant takes the files for an upgrade.
struct UpgradeSource {
    image: String,
    kubernetes_version: String,
}

fn kubernetes_version_of(image: &Image) -> String {
    image
        .labels
        .get(label::KUBERNETES)
        .cloned()
        .unwrap_or_default()
}

/// Prefers an image of another version than the default, so that the upgrade differs from the variant's base.
async fn find_upgrade_source() -> UpgradeSource {
    let images = local_images::list_built_node_images(&engine().await)
        .await
        .expect("listed");
    let image = images
        .iter()
        .find(|image| kubernetes_version_of(image) != KUBERNETES)
        .or(images.first())
        .expect("a node image");

    UpgradeSource {
        image: local_images::image_reference(image).to_owned(),
        kubernetes_version: kubernetes_version_of(image),
    }
}

/// The build containers and the untagged variant images in the engine.
async fn build_leftovers(engine: &DockerEngine) -> Vec<String> {
    let build_label = format!("{}=build", label::ROLE);
    let containers = engine
        .list_containers(&[build_label])
        .await
        .expect("listed");
    let mut images = engine
        .list_images(&[label::VARIANT.to_owned()])
        .await
        .expect("listed");
    images.retain(|image| image.tags.is_empty());

    let mut leftovers = Vec::new();
    leftovers.extend(containers.into_iter().map(|container| container.name));
    leftovers.extend(images.into_iter().map(|image| image.id));
    leftovers
}

fn assert_cache_has_only_locks(cache_home: &Path) {
    let entries = std::fs::read_dir(cache_home.join("joinder/image")).expect("a cache");
    assert_eq!(entries.count(), 1, "only the locks");
}

/// The command that builds the variant `image`, with the upgrade from `source` and the folder `files` at `/kinder/files`.
fn build_variant_command(
    image: &str,
    source: &UpgradeSource,
    files: &Path,
    cache_home: &Path,
) -> Command {
    let mut command = Command::new(binary());
    command
        .args(["build", "node-image-variant", "--image", image])
        .arg("--with-upgrade-artifacts")
        .arg(format!("image:{}", source.image))
        .arg("--with-path")
        .arg(format!("{}:/kinder/files", files.display()))
        .env("XDG_CACHE_HOME", cache_home);
    command
}

#[derive(Debug)]
struct ListedFile {
    path: String,
    mode: u32,
    size: u64,
}

/// Everything in the folder `dir` of a container. The paths begin with the folder's own name.
async fn list_files(engine: &DockerEngine, container: &str, dir: &str) -> Vec<ListedFile> {
    let mut tar = Vec::new();
    engine
        .download_archive(container, dir, &mut tar)
        .await
        .expect("read");

    let mut files = Vec::new();
    for entry in tar::Archive::new(&tar[..]).entries().expect("a tar") {
        let entry = entry.expect("an entry");
        files.push(ListedFile {
            path: entry.path().expect("a path").display().to_string(),
            mode: entry.header().mode().expect("a mode") & 0o777,
            size: entry.size(),
        });
    }
    files
}

fn sha256_hex(bytes: &[u8]) -> String {
    format!("{:x}", Sha256::digest(bytes))
}

fn tar_of(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut tar = tar::Builder::new(Vec::new());
    for (name, bytes) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(bytes.len() as u64);
        tar.append_data(&mut header, name, *bytes).expect("added");
    }
    tar.into_inner().expect("finished")
}

/// Writes a small image in the format of `docker save`, and returns the digest of its configuration.
fn write_small_image(path: &Path) -> String {
    let layer = tar_of(&[("hello", b"hello")]);
    let rootfs = format!(
        r#"{{"type":"layers","diff_ids":["sha256:{}"]}}"#,
        sha256_hex(&layer)
    );
    let architecture = joinder_containers::image::host_arch();
    let config = format!(
        r#"{{"architecture":"{architecture}","os":"linux","config":{{}},"rootfs":{rootfs}}}"#
    );
    let manifest =
        br#"[{"Config":"config.json","RepoTags":["example.com/small:1"],"Layers":["layer.tar"]}]"#;

    let archive = tar_of(&[
        ("config.json", config.as_bytes()),
        ("layer.tar", &layer),
        ("manifest.json", manifest),
    ]);
    std::fs::write(path, archive).expect("written");
    sha256_hex(config.as_bytes())
}

async fn read_file(engine: &DockerEngine, container: &str, path: &str) -> String {
    let mut tar = Vec::new();
    engine
        .download_archive(container, path, &mut tar)
        .await
        .expect("read");
    String::from_utf8(joinder_containers::engine::api::read_single_file(&tar).expect("a file"))
        .expect("UTF-8")
}

/// Asserts that a variant has the Kubernetes version of its base, but is never chosen as the node image of that version.
async fn assert_variant_is_no_node_image(engine: &DockerEngine, name: &str) {
    let variant = engine
        .inspect_image(name)
        .await
        .expect("inspected")
        .expect("it exists");
    assert_eq!(variant.labels[label::KUBERNETES], KUBERNETES);

    let node_images = local_images::list_built_node_images(engine)
        .await
        .expect("listed");
    assert!(!node_images.iter().any(|image| image.id == variant.id));
}

/// Asserts that the programs and images of an upgrade are there, with their modes and more than 1 MiB each.
fn assert_upgrade_files(files: &[ListedFile], version: &str) {
    for (name, mode) in [
        ("kubeadm", 0o755),
        ("kubelet", 0o755),
        ("kubectl", 0o755),
        ("kube-apiserver.tar", 0o644),
        ("coredns.tar", 0o644),
    ] {
        let path = format!("{version}/{name}");
        let file = files.iter().find(|file| file.path == path).expect(name);
        assert_eq!(file.mode, mode, "{file:?}");
        assert!(file.size > 1 << 20, "{file:?}");
    }
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_variant_has_its_upgrade_at_kinders_paths_and_all_else_of_its_base() {
    let _room = capacity::reserve_all();
    let dir = tempfile::tempdir().expect("a folder");
    let variant = format!("joinder/node:variant-test-{}", std::process::id());
    let files = dir.path().join("files");
    std::fs::create_dir(&files).expect("made");
    std::fs::write(files.join("note"), "hello").expect("written");
    let source = block_on(find_upgrade_source());
    let small_image = dir.path().join("small.tar");
    let config_digest = write_small_image(&small_image);

    let output = build_variant_command(&variant, &source, &files, dir.path())
        .arg("--with-images")
        .arg(&small_image)
        .output()
        .expect("it starts");

    assert_exit_code(&output, 0);
    block_on(async {
        let engine = engine().await;
        assert_variant_is_no_node_image(&engine, &variant).await;

        // Everything is read and removed first, so that a failing assertion leaves no container.
        let container = format!("joinder-variant-test-{}", std::process::id());
        let spec = ContainerSpec {
            name: container.clone(),
            image: variant.clone(),
            ..ContainerSpec::default()
        };
        engine.create_container(&spec).await.expect("made");
        let version = &source.kubernetes_version;
        let upgrade_dir = format!("/kinder/upgrade/{version}");
        let config_blob =
            format!("/kind/store/io.containerd.content.v1.content/blobs/sha256/{config_digest}");
        let upgrade_version = read_file(&engine, &container, "/kinder/upgrade/version").await;
        let base_version = read_file(&engine, &container, "/kind/version").await;
        let note = read_file(&engine, &container, "/kinder/files/note").await;
        let stored_config = read_file(&engine, &container, &config_blob).await;
        let upgrade_files = list_files(&engine, &container, &upgrade_dir).await;
        engine.remove_container(&container).await.expect("removed");
        engine.remove_image(&variant).await.expect("removed");

        assert_contains(&stored_config, "diff_ids");
        assert_eq!(upgrade_version, format!("{version}\n"));
        assert_eq!(base_version, format!("{KUBERNETES}\n"));
        assert_eq!(note, "hello");
        assert_upgrade_files(&upgrade_files, version);
        assert_eq!(build_leftovers(&engine).await, [""; 0]);
    });
    assert_cache_has_only_locks(dir.path());
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_signal_ends_a_build_and_leaves_nothing() {
    let _room = capacity::reserve_all();
    let dir = tempfile::tempdir().expect("a folder");
    let variant = format!("joinder/node:variant-stop-{}", std::process::id());
    let source = block_on(find_upgrade_source());
    let mut build = build_variant_command(&variant, &source, dir.path(), dir.path())
        .stderr(Stdio::piped())
        .spawn()
        .expect("it starts");
    let mut stderr = BufReader::new(build.stderr.take().expect("piped"));

    let mut printed = String::new();
    while !printed.contains("taking files out of it") {
        let bytes_read = stderr.read_line(&mut printed).expect("read");
        assert!(bytes_read > 0, "the build ended too early: {printed}");
    }
    send_signal(&build, Signal::SIGINT);
    stderr.read_to_string(&mut printed).expect("read");

    assert_eq!(
        build.wait().expect("it ends").code(),
        Some(130),
        "{printed}"
    );
    block_on(async {
        let engine = engine().await;
        assert_eq!(
            engine.inspect_image(&variant).await.expect("inspected"),
            None
        );
        assert_eq!(build_leftovers(&engine).await, [""; 0], "{printed}");
    });
    assert_cache_has_only_locks(dir.path());
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_variant_whose_kubeadm_has_another_version_gives_the_files_for_an_upgrade() {
    const IMAGE: &str = "real-variant-kubeadm:1";
    // The other test looks for the leftovers of builds.
    let _room = capacity::reserve_all();
    let directory = tempfile::tempdir().expect("a directory");
    let (base, kubeadm) = block_on(read_release("real-variant-kubeadm"));
    let branch = replace_text(&kubeadm, KUBERNETES, "v1.36.9");
    std::fs::write(directory.path().join("branch"), branch).expect("written");
    let run = |line: String| {
        let arguments: Vec<&str> = line.split(' ').collect();
        let output = joinder(&arguments).current_dir(&directory).output();
        output.expect("joinder starts")
    };

    let built = run(format!(
        "build node-image-variant --base-image {base} --with-kubeadm ./branch --image {IMAGE}"
    ));
    assert_exit_code(&built, 0);
    let taken = run(format!("get build-artifacts image:{IMAGE} ."));
    block_on(async { engine().await.remove_image(IMAGE).await }).expect("removed");

    assert_exit_code(&taken, 0);
    assert!(directory.path().join("kube-apiserver.tar").is_file());
}

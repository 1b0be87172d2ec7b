//! A variant of a node image, made for real.

use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Command, Stdio};

use crate::{binary, block_on, engine};
use joinder::engine::docker::DockerEngine;
use joinder::engine::{ContainerEngine, ContainerSpec, label};
use joinder::image::default_versions::KUBERNETES;
use joinder::image::lookup::local_images;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use sha2::{Digest, Sha256};

/// A node image to take an upgrade out of, of another version than the default one where there is one, and its version.
async fn source(engine: &DockerEngine) -> (String, String) {
    let all = local_images::list_built_node_images(engine)
        .await
        .expect("listed");
    let version = |image: &joinder::engine::Image| {
        image
            .labels
            .get(label::KUBERNETES)
            .cloned()
            .unwrap_or_default()
    };
    let image = all
        .iter()
        .find(|image| version(image) != KUBERNETES)
        .or(all.first())
        .expect("a node image");
    (
        local_images::image_reference(image).to_owned(),
        version(image),
    )
}

/// What builds have left in the engine.
async fn leftovers(engine: &DockerEngine) -> Vec<String> {
    let build = [format!("{}=build", label::ROLE)];
    let containers = engine
        .list_containers(&build)
        .await
        .expect("listed")
        .into_iter()
        .map(|c| c.name);
    let mut images = engine
        .list_images(&[label::VARIANT.to_owned()])
        .await
        .expect("listed");
    images.retain(|image| image.tags.is_empty());
    containers
        .chain(images.into_iter().map(|image| image.id))
        .collect()
}

fn command(image: &str, source: &str, files: &Path, home: &Path) -> Command {
    let mut command = Command::new(binary());
    command
        .args([
            "build",
            "node-image-variant",
            "--image",
            image,
            "--with-upgrade-artifacts",
        ])
        .arg(format!("image:{source}"));
    command
        .arg("--with-path")
        .arg(format!("{}:/kinder/files", files.display()))
        .env("XDG_CACHE_HOME", home);
    command
}

/// Paths below `path` of a container, with kind, mode and size.
async fn listing(engine: &DockerEngine, container: &str, path: &str) -> Vec<(String, u32, u64)> {
    let mut tar = Vec::new();
    engine
        .download_archive(container, path, &mut tar)
        .await
        .expect("read");
    let mut archive = tar::Archive::new(&tar[..]);
    let entries = archive.entries().expect("a tar").map(|entry| {
        let entry = entry.expect("one");
        let mode = entry.header().mode().expect("a mode") & 0o777;
        (
            entry.path().expect("a path").display().to_string(),
            mode,
            entry.size(),
        )
    });
    entries.collect()
}

/// An archive with a small image, in the form of `docker save`; returns the digest of its configuration.
fn small_image(path: &Path) -> String {
    let digest = |bytes: &[u8]| format!("{:x}", Sha256::digest(bytes));
    let tar = |files: &[(&str, &[u8])]| {
        let mut tar = tar::Builder::new(Vec::new());
        for (name, bytes) in files {
            let mut header = tar::Header::new_gnu();
            header.set_size(bytes.len() as u64);
            tar.append_data(&mut header, name, *bytes).expect("added");
        }
        tar.into_inner().expect("finished")
    };
    let layer = tar(&[("hello", b"hello")]);
    let rootfs = format!(
        r#"{{"type":"layers","diff_ids":["sha256:{}"]}}"#,
        digest(&layer)
    );
    let config =
        format!(r#"{{"architecture":"amd64","os":"linux","config":{{}},"rootfs":{rootfs}}}"#);
    let manifest =
        br#"[{"Config":"config.json","RepoTags":["example.com/small:1"],"Layers":["layer.tar"]}]"#;
    std::fs::write(
        path,
        tar(&[
            ("config.json", config.as_bytes()),
            ("layer.tar", &layer),
            ("manifest.json", manifest),
        ]),
    )
    .expect("written");
    digest(config.as_bytes())
}

async fn read_file(engine: &DockerEngine, container: &str, path: &str) -> String {
    let mut tar = Vec::new();
    engine
        .download_archive(container, path, &mut tar)
        .await
        .expect("read");
    String::from_utf8(joinder::engine::api::read_single_file(&tar).expect("a file")).expect("UTF-8")
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_variant_has_its_upgrade_at_kinders_paths_and_all_else_of_its_base() {
    let (dir, name) = (
        tempfile::tempdir().expect("a folder"),
        format!("joinder/node:variant-test-{}", std::process::id()),
    );
    let files = dir.path().join("files");
    std::fs::create_dir(&files).expect("made");
    std::fs::write(files.join("note"), "hello").expect("written");
    let (source, version) = block_on(async { source(&engine().await).await });
    let archive = dir.path().join("small.tar");
    let digest = small_image(&archive);
    let output = command(&name, &source, &files, dir.path())
        .arg("--with-images")
        .arg(&archive)
        .output()
        .expect("it starts");
    let printed = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(0), "{printed}");
    block_on(async {
        let engine = engine().await;
        let image = engine
            .inspect_image(&name)
            .await
            .expect("asked")
            .expect("there");
        assert_eq!(
            image.labels[label::KUBERNETES],
            KUBERNETES,
            "what runs is the base's"
        );
        let all = local_images::list_built_node_images(&engine)
            .await
            .expect("listed");
        assert!(
            !all.iter().any(|known| known.id == image.id),
            "no variant is chosen by its version"
        );
        let container = format!("joinder-variant-test-{}", std::process::id());
        engine
            .create_container(&ContainerSpec {
                name: container.clone(),
                image: name.clone(),
                ..ContainerSpec::default()
            })
            .await
            .expect("made");
        let version_file = read_file(&engine, &container, "/kinder/upgrade/version").await;
        let base = read_file(&engine, &container, "/kind/version").await;
        let note = read_file(&engine, &container, "/kinder/files/note").await;
        let stored = read_file(
            &engine,
            &container,
            &format!("/kind/store/io.containerd.content.v1.content/blobs/sha256/{digest}"),
        )
        .await;
        let there = listing(&engine, &container, &format!("/kinder/upgrade/{version}")).await;
        engine.remove_container(&container).await.expect("removed");
        engine.remove_image(&name).await.expect("removed");
        assert!(
            stored.contains("diff_ids"),
            "the image is in the store: {stored}"
        );
        assert_eq!(
            (version_file, base, note.as_str()),
            (format!("{version}\n"), format!("{KUBERNETES}\n"), "hello")
        );
        for (file, mode) in [
            ("kubeadm", 0o755),
            ("kubelet", 0o755),
            ("kubectl", 0o755),
            ("kube-apiserver.tar", 0o644),
            ("coredns.tar", 0o644),
        ] {
            let found = there
                .iter()
                .find(|(path, ..)| *path == format!("{version}/{file}"));
            assert!(
                found.is_some_and(|(_, found, size)| *found == mode && *size > 1 << 20),
                "{file}: {found:?}"
            );
        }
        assert_eq!(leftovers(&engine).await, [""; 0]);
    });
    assert_eq!(
        std::fs::read_dir(dir.path().join("joinder/image"))
            .expect("a cache")
            .count(),
        1,
        "only the locks"
    );
}

#[test]
#[ignore = "needs an engine and joinder's images"]
fn a_signal_ends_a_build_and_leaves_nothing() {
    let (dir, name) = (
        tempfile::tempdir().expect("a folder"),
        format!("joinder/node:variant-stop-{}", std::process::id()),
    );
    let (source, _) = block_on(async { source(&engine().await).await });
    let mut command = command(&name, &source, dir.path(), dir.path());
    let mut child = command.stderr(Stdio::piped()).spawn().expect("it starts");
    let mut lines = BufReader::new(child.stderr.take().expect("piped"));
    let mut printed = String::new();
    while !printed.contains("taking files out of it") {
        assert!(
            lines.read_line(&mut printed).expect("read") > 0,
            "{printed}"
        );
    }
    kill(
        Pid::from_raw(i32::try_from(child.id()).expect("an id")),
        Signal::SIGINT,
    )
    .expect("sent");
    lines.read_to_string(&mut printed).expect("read");
    assert_eq!(
        child.wait().expect("it ends").code(),
        Some(130),
        "{printed}"
    );
    block_on(async {
        let engine = engine().await;
        assert_eq!(engine.inspect_image(&name).await.expect("asked"), None);
        assert_eq!(leftovers(&engine).await, [""; 0], "{printed}");
    });
    assert_eq!(
        std::fs::read_dir(dir.path().join("joinder/image"))
            .expect("a cache")
            .count(),
        1,
        "only the locks"
    );
}

use std::sync::{Arc, Mutex};

use tempfile::TempDir;

use super::*;
use crate::engine::fake::{FailingCalls, FailureMode, FakeEngine, FixedOutput};
use crate::engine::{EngineErrorKind, label};
use crate::image::remove_unpacked_copies;

const LIST: &str = "kindest/node:v1.36.4@sha256:00\nmirror/etcd";
const NODE_IMAGE: &str = "kindest/node:v1.36.4@sha256:00";

/// An engine without images. The kubeadm of its registry's node image installs etcd 3.6.8.
struct NewMachine {
    engine: FakeEngine,
    cache: TempDir,
    stop: Stop,
}

impl NewMachine {
    fn with_registry(names: &[&str]) -> Self {
        let engine = FakeEngine::new(Arc::new(FixedOutput("r.example/etcd:3.6.8-0\n")));
        for name in names {
            engine.add_to_registry(name, [version_file("v1.36.4")]);
        }
        Self {
            engine,
            cache: tempfile::tempdir().unwrap(),
            stop: Stop::new(),
        }
    }

    fn provider(&self) -> ImageProvider<'_> {
        ImageProvider {
            engine: &self.engine,
            published: PublishedImages::parse(LIST, "list").unwrap(),
            cache_dir: self.cache.path().to_owned(),
            stop: &self.stop,
            on_progress: &|_| {},
        }
    }

    fn pulls_and_builds(&self) -> Vec<String> {
        self.engine
            .calls()
            .into_iter()
            .filter(|call| matches!(call.action, "pull image" | "build image"))
            .map(|call| format!("{} {}", call.action, call.target))
            .collect()
    }
}

fn version_file(version: &str) -> (String, Vec<u8>) {
    ("/kind/version".to_owned(), version.into())
}

#[tokio::test]
async fn without_a_registry_the_error_names_the_alternatives() {
    let machine = NewMachine::with_registry(&[]);
    let version = default_versions::KUBERNETES;
    let minor = default_versions::kubernetes_minor();
    let image = format!("kindest/node:{minor}.99@sha256:00");
    let provider = ImageProvider {
        published: PublishedImages::parse(&LIST.replace(NODE_IMAGE, &image), "list").unwrap(),
        ..machine.provider()
    };

    let result = provider.node_image(None, None).await;
    let error = result.unwrap_err().to_string();
    let start = format!(
        "no node image with Kubernetes {minor} in the container engine, and it cannot pull {image}: "
    );
    let end = format!(
        "a mirror in JOINDER_IMAGES, or build an image: joinder build node-image --kubernetes {version}"
    );
    assert!(error.starts_with(&start), "{error}");
    assert!(error.ends_with(&end), "{error}");

    let result = provider.etcd_image(Some("3.5.16")).await;
    let error = result.unwrap_err().to_string();
    assert!(error.contains("cannot pull mirror/etcd:v3.5.16"), "{error}");
    assert!(
        error.ends_with("build etcd-image --etcd-version 3.5.16"),
        "{error}"
    );
}

#[tokio::test]
async fn etcd_of_no_particular_version_comes_out_of_the_node_image() {
    let machine = NewMachine::with_registry(&[NODE_IMAGE]);

    for version in [None, None, Some("3.6.8")] {
        let image = machine.provider().etcd_image(version).await.unwrap();
        assert_eq!(image_reference(&image), "joinder/release-etcd:v3.6.8");
    }

    let expected = [
        &format!("pull image {NODE_IMAGE}"),
        "build image joinder/release-etcd:v3.6.8",
    ];
    assert_eq!(machine.pulls_and_builds(), expected);
}

#[tokio::test]
async fn a_node_image_with_another_etcd_is_made_once() {
    let machine = NewMachine::with_registry(&[NODE_IMAGE, "mirror/etcd:v3.7.4"]);

    for _ in 0..2 {
        let provider = machine.provider();
        let image = provider.node_image(Some("v1.36"), Some("3.7.4")).await;
        assert_eq!(
            image_reference(&image.unwrap()),
            "joinder/release:v1.36.4-etcd3.7.4"
        );
    }

    let expected = [
        &format!("pull image {NODE_IMAGE}"),
        "pull image mirror/etcd:v3.7.4",
        "build image joinder/release-etcd:v3.7.4",
        "build image joinder/release:v1.36.4-etcd3.7.4",
    ];
    assert_eq!(machine.pulls_and_builds(), expected);
    assert!(machine.engine.objects_with_labels(&[]).is_empty());
}

#[tokio::test]
async fn a_published_image_that_has_the_requested_etcd_is_used_as_it_is() {
    let machine = NewMachine::with_registry(&[NODE_IMAGE]);
    let provider = machine.provider();

    let pulled = provider.node_image(None, Some("3.6.8")).await.unwrap();
    assert_eq!(image_reference(&pulled), NODE_IMAGE);

    let release = provider.release_image("v1.36.4").await.unwrap();
    assert_eq!(image_reference(&release), NODE_IMAGE);
    assert_eq!(machine.pulls_and_builds().len(), 1);
}

#[tokio::test]
async fn the_image_of_a_release_gets_the_etcd_of_its_kubeadm() {
    let machine = NewMachine::with_registry(&["mirror/etcd:v3.6.8"]);
    let labels = label::from_pairs([
        (label::IMAGE, "node"),
        (label::KUBERNETES, "v1.36.3"),
        (label::ETCD, "3.6.16"),
        (label::CREATED, "1970-01-01T00:00:00Z"),
    ]);
    let files = [version_file("v1.36.3")];
    machine
        .engine
        .add_image("joinder/node:v1.36.3-etcd3.6.16", labels, files);

    let image = machine.provider().release_image("v1.36.3").await.unwrap();

    assert_eq!(image_reference(&image), "joinder/release:v1.36.3-etcd3.6.8");
}

#[tokio::test]
async fn an_image_like_kinds_is_unpacked_once() {
    let machine = NewMachine::with_registry(&[]);
    let unpacked_layers = ("/var/unpacked".to_owned(), Vec::new());
    let engine = &machine.engine;
    engine.add_image("packed", label::Labels::new(), [unpacked_layers]);
    engine.add_image("built", label::from_pairs([(label::IMAGE, "node")]), []);
    let provider = machine.provider();

    let first = provider.unpacked_node_image("packed").await.unwrap();
    let second = provider.unpacked_node_image("packed").await.unwrap();

    assert_eq!(first, second);
    assert_eq!(provider.unpacked_node_image("built").await.unwrap(), None);
    let name = first.expect("a copy");
    assert_eq!(machine.pulls_and_builds(), [format!("build image {name}")]);
    assert_eq!(engine.list_containers(&[]).await.unwrap().len(), 0);
}

#[tokio::test]
async fn an_image_that_cannot_be_unpacked_is_used_as_it_is_after_a_warning() {
    let machine = NewMachine::with_registry(&[]);
    machine.engine.add_image("packed", label::Labels::new(), []);
    let messages = Mutex::new(String::new());
    let provider = ImageProvider {
        on_progress: &|line| messages.lock().unwrap().push_str(line),
        ..machine.provider()
    };

    let copy = provider.unpacked_node_image("packed").await.unwrap();

    assert_eq!(copy, None);
    let messages = messages.lock().unwrap().clone();
    assert!(
        messages.contains("warning: each node unpacks"),
        "{messages}"
    );
    assert_eq!(machine.engine.list_containers(&[]).await.unwrap().len(), 0);
}

#[tokio::test]
async fn an_image_is_unpacked_for_its_second_cluster() {
    let machine = NewMachine::with_registry(&[]);
    let unpacked_layers = ("/var/unpacked".to_owned(), Vec::new());
    machine
        .engine
        .add_image("packed", label::Labels::new(), [unpacked_layers]);

    for build_count in [0, 1, 1] {
        let copy = machine
            .provider()
            .unpacked_node_image_if_reused("packed")
            .await
            .unwrap();

        assert_eq!(copy.is_some(), build_count == 1);
        assert_eq!(machine.pulls_and_builds().len(), build_count);
    }
}

#[tokio::test]
async fn a_failure_to_unpack_is_not_repeated_for_each_cluster() {
    let machine = NewMachine::with_registry(&[]);
    machine.engine.add_image("packed", label::Labels::new(), []);
    let messages = Mutex::new(String::new());
    let provider = ImageProvider {
        on_progress: &|line| messages.lock().unwrap().push_str(line),
        ..machine.provider()
    };

    for _ in 0..4 {
        provider
            .unpacked_node_image_if_reused("packed")
            .await
            .unwrap();
    }

    assert_eq!(messages.lock().unwrap().matches("warning").count(), 1);
}

#[tokio::test]
async fn only_the_copies_themselves_are_removed() {
    let NewMachine { engine, cache, .. } = NewMachine::with_registry(&[]);
    for name in ["joinder/unpacked:1", "built-from-a-copy:1"] {
        engine.add_image(name, label::from_pairs([(label::UNPACKED_FROM, "id")]), []);
    }

    let removal = remove_unpacked_copies(&engine, cache.path()).await.unwrap();

    assert_eq!(removal.removed, ["joinder/unpacked:1"]);
    assert_eq!(engine.list_images(&[]).await.unwrap().len(), 1);
}

/// Gets a base image for Kubernetes 1.36 from an engine that cannot be reached after it has pulled, or failed to pull.
async fn base_image_if_engine_fails_after_pull(registry: &[&str]) -> Result<Image, ImageError> {
    let kubernetes = Version::parse_kubernetes("v1.36.9").unwrap();

    // A healthy engine shows how many calls it takes to get that far.
    let healthy = NewMachine::with_registry(registry);
    let _ = healthy.provider().node_image(Some("v1.36"), None).await;
    let call_count = healthy.engine.calls().len();

    let machine = NewMachine::with_registry(registry);
    machine.engine.fail_calls(
        FailingCalls::FromNth(call_count + 1),
        FailureMode::Refuse(EngineErrorKind::Unreachable),
    );
    machine.provider().nearest_node_image(&kubernetes).await
}

#[tokio::test]
async fn a_base_image_that_was_pulled_needs_no_fallback() {
    let result = base_image_if_engine_fails_after_pull(&[NODE_IMAGE]).await;

    assert_eq!(image_reference(&result.unwrap()), NODE_IMAGE);
}

#[tokio::test]
async fn a_failed_search_for_a_fallback_does_not_hide_the_failed_pull() {
    let result = base_image_if_engine_fails_after_pull(&[]).await;

    let error = result.unwrap_err().to_string();
    assert!(error.contains("it cannot pull"), "{error}");
}

#[tokio::test]
async fn a_name_of_joinders_own_images_is_never_pulled() {
    for (name, is_pulled) in [
        ("joinder/node:mine", false),
        ("docker.io/joinder/release:v1.37.3", false),
        ("index.docker.io/joinder/variant@sha256:00", false),
        ("mirror.example/joinder/node:mine", true),
        ("joinder-fan/node:mine", true),
    ] {
        let machine = NewMachine::with_registry(&[name]);

        let result = machine.provider().named_image(name).await;

        assert_eq!(result.is_ok(), is_pulled, "{name}");
        assert_eq!(machine.pulls_and_builds().len(), usize::from(is_pulled));
    }
}

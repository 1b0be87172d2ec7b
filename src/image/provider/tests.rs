use std::sync::Arc;

use tempfile::TempDir;

use super::*;
use crate::engine::fake::{FakeEngine, Prints};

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
        let engine = FakeEngine::new(Arc::new(Prints("r.example/etcd:3.6.8-0\n")));
        for name in names {
            engine.publish(name, [("/kind/version".to_owned(), b"v1.36.4".to_vec())]);
        }
        Self {
            engine,
            cache: tempfile::tempdir().expect("a folder"),
            stop: Stop::new(),
        }
    }

    fn provider(&self) -> ImageProvider<'_> {
        let published = Published::parse(LIST, "list").expect("valid");
        ImageProvider {
            runtime: &self.engine,
            published,
            cache: self.cache.path().to_owned(),
            stop: &self.stop,
            say: &|_| {},
        }
    }

    fn pulls_and_builds(&self) -> Vec<String> {
        let calls = self
            .engine
            .calls()
            .into_iter()
            .filter(|call| ["pull image", "build image"].contains(&call.op));
        calls
            .map(|call| format!("{} {}", call.op, call.target))
            .collect()
    }
}

#[tokio::test]
async fn without_a_registry_the_error_names_each_way() {
    let machine = NewMachine::with_registry(&[]);

    let error = machine
        .provider()
        .node_image(None, None)
        .await
        .expect_err("nowhere")
        .to_string();
    let want = format!(
        "no node image with Kubernetes v1.36 in the container engine, and it cannot pull {NODE_IMAGE}: "
    );
    assert!(error.starts_with(&want), "{error}");
    assert!(error.ends_with("a mirror in JOINDER_IMAGES, or build an image: joinder build node-image --kubernetes v1.36.3"), "{error}");

    let error = machine
        .provider()
        .etcd_image(Some("3.5.16"))
        .await
        .expect_err("nowhere")
        .to_string();
    assert!(
        error.contains("cannot pull mirror/etcd:v3.5.16")
            && error.ends_with("build etcd-image --etcd-version 3.5.16"),
        "{error}"
    );
}

#[tokio::test]
async fn etcd_of_no_particular_version_comes_out_of_the_node_image() {
    let machine = NewMachine::with_registry(&[NODE_IMAGE]);

    for version in [None, None, Some("3.6.8")] {
        let image = machine
            .provider()
            .etcd_image(version)
            .await
            .expect("derived");
        assert_eq!(reference(&image), "joinder/release-etcd:v3.6.8");
    }
    assert_eq!(
        machine.pulls_and_builds(),
        [
            &format!("pull image {NODE_IMAGE}"),
            "build image joinder/release-etcd:v3.6.8"
        ]
    );
}

#[tokio::test]
async fn a_node_image_with_another_etcd_is_made_once() {
    let machine = NewMachine::with_registry(&[NODE_IMAGE, "mirror/etcd:v3.7.4"]);

    for _ in 0..2 {
        let image = machine
            .provider()
            .node_image(Some("v1.36"), Some("3.7.4"))
            .await
            .expect("derived");
        assert_eq!(reference(&image), "joinder/release:v1.36.4-etcd3.7.4");
    }
    let want = [
        &format!("pull image {NODE_IMAGE}"),
        "pull image mirror/etcd:v3.7.4",
        "build image joinder/release-etcd:v3.7.4",
        "build image joinder/release:v1.36.4-etcd3.7.4",
    ];
    assert_eq!(machine.pulls_and_builds(), want);
    assert!(machine.engine.holds(&[]).is_empty());
}

#[tokio::test]
async fn a_published_image_that_has_the_wanted_etcd_is_used_as_it_is() {
    let machine = NewMachine::with_registry(&[NODE_IMAGE]);

    let image = machine
        .provider()
        .node_image(None, Some("3.6.8"))
        .await
        .expect("pulled");
    assert_eq!(reference(&image), NODE_IMAGE);
    assert_eq!(
        reference(
            &machine
                .provider()
                .release_image("v1.36.4")
                .await
                .expect("there")
        ),
        NODE_IMAGE
    );
    assert_eq!(machine.pulls_and_builds().len(), 1);
}

#[tokio::test]
async fn the_image_of_a_release_gets_the_etcd_of_its_kubeadm() {
    use crate::engine::label::{self, CREATED, ETCD, IMAGE, KUBERNETES};

    let machine = NewMachine::with_registry(&["mirror/etcd:v3.6.8"]);
    let labels = label::of([
        (IMAGE, "node"),
        (KUBERNETES, "v1.36.3"),
        (ETCD, "3.6.16"),
        (CREATED, "1970-01-01T00:00:00Z"),
    ]);
    machine.engine.add_image(
        "joinder/node:v1.36.3-etcd3.6.16",
        labels,
        [("/kind/version".to_owned(), b"v1.36.3".to_vec())],
    );

    let image = machine
        .provider()
        .release_image("v1.36.3")
        .await
        .expect("derived");
    assert_eq!(reference(&image), "joinder/release:v1.36.3-etcd3.6.8");
}

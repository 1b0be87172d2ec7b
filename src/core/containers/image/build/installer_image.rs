//! A copy of a node image that behaves like a machine, for installers: `images/installer`.

use std::path::Path;

use super::cache::cache_key;
use crate::engine::{Image, TarBuilder};
use crate::image::container::dockerfile::DockerfileBuild;
use crate::image::error::{ImageError, PathContext};
use crate::image::lookup::local_images::image_reference;
use crate::image::session::Session;

macro_rules! embed_scripts {
    ($($path:literal),* $(,)?) => {
        &[$(($path, include_str!(concat!("../../../../../images/installer", $path)))),*]
    };
}

const DOCKERFILE: &str = include_str!("../../../../../images/installer/Dockerfile");
/// Paths and contents.
const SCRIPTS: &[(&str, &str)] = embed_scripts![
    "/guards/install",
    "/guards/skip",
    "/guards/sysctl",
    "/machine/before-kubelet",
    "/machine/boot",
    "/machine/install",
    "/machine/kubeadm",
    "/machine/pod-network",
    "/machine/runc",
];
/// The Dockerfile sets it.
const LABEL: &str = "io.joinder.installer";
const REPOSITORY: &str = "joinder/installer";
const TAG_LENGTH: usize = 12;

pub(crate) fn is_installer_image(image: &Image) -> bool {
    image.labels.contains_key(LABEL)
}

pub(crate) fn installer_image_name(base: &Image) -> String {
    let mut inputs = vec![base.id.as_str(), DOCKERFILE];
    inputs.extend(SCRIPTS.iter().map(|(_, text)| text));
    format!("{REPOSITORY}:{}", &cache_key(&inputs)[..TAG_LENGTH])
}

pub(crate) async fn build_installer_image(
    session: Session<'_>,
    base: &Image,
    name: &str,
) -> Result<(), ImageError> {
    let mut files = TarBuilder::default();
    for (path, text) in SCRIPTS {
        files
            .add_file(path, 0o755, text.as_bytes())
            .path_context("pack", Path::new(path))?;
    }

    let build = DockerfileBuild::new(session)?;
    let first_lines = format!("FROM {}\nLABEL {}", image_reference(base), build.label());
    let dockerfile = DOCKERFILE.replace("FROM $BASE", &first_lines);
    match build.run(name, &dockerfile, files).await {
        Err(ImageError::Engine { source, .. }) => Err(ImageError::Unusable {
            reason: format!("cannot add Python and SSH to {}: {source}", image_reference(base)),
            hint: "containers must reach the image's apt repositories. Behind a proxy, build images/installer yourself, and pass it with --image".to_owned(),
        }),
        result => result,
    }
}

//! The node images of the two sides.

use super::candidate::{Candidate, Side, own_build_id};
use super::comparison::Comparison;
use super::error::QualifyError;
use joinder_containers::engine::Image;
use joinder_containers::image::lookup::local_images::image_reference;
use joinder_containers::image::version::VersionRequest;
use joinder_containers::image::{ImageError, ImageProvider};
use joinder_model::event::UsedImage;
use joinder_run::runner::describe_node_image;

/// The images with which the tests run.
pub(crate) struct ImagePair {
    pub(super) new: UsedImage,
    pub(super) old: UsedImage,
}

impl ImagePair {
    /// Pulls or builds the node images of both versions. It is an error if they have the same contents, since there is
    /// nothing to compare then.
    pub(crate) async fn provide(
        comparison: &Comparison,
        provider: &ImageProvider<'_>,
    ) -> Result<Self, QualifyError> {
        let new = provide_image(comparison, Side::New, provider).await?;
        let old = provide_image(comparison, Side::Old, provider).await?;

        if new.kubernetes == old.kubernetes
            && new.etcd == old.etcd
            && new.custom_id == old.custom_id
            && comparison.candidate(Side::New).ledger_key
                == comparison.candidate(Side::Old).ledger_key
        {
            return Err(QualifyError::SameContents {
                new: new.name,
                old: old.name,
            });
        }
        Ok(Self { new, old })
    }

    pub(crate) fn get(&self, side: Side) -> &UsedImage {
        match side {
            Side::New => &self.new,
            Side::Old => &self.old,
        }
    }
}

/// Pulls or builds the node image for one side of the comparison, the new or the old version, and checks that it is
/// what the user has asked for.
async fn provide_image(
    comparison: &Comparison,
    side: Side,
    provider: &ImageProvider<'_>,
) -> Result<UsedImage, QualifyError> {
    let candidate = comparison.candidate(side);
    let used_image = if let Some(name) = &candidate.cluster.image {
        let image = provider.named_image(name).await?;
        // The user's own name for the image is passed on, because it decides whether this counts as a custom build.
        describe_node_image(&image, name, provider).await?
    } else {
        let image = provide_release_image(comparison, side, provider).await?;
        describe_node_image(&image, image_reference(&image), provider).await?
    };
    check_image(used_image, candidate)
}

/// Pulls or builds the node image of a release of Kubernetes.
async fn provide_release_image(
    comparison: &Comparison,
    side: Side,
    provider: &ImageProvider<'_>,
) -> Result<Image, ImageError> {
    let version = &comparison.candidate(side).version;

    // `--quick` is about kubeadm, so another etcd is not worth a build.
    if comparison.is_quick
        && let Some(image) = provider
            .present_image(&VersionRequest::parse(version)?)
            .await?
    {
        return Ok(image);
    }
    match comparison.etcd_to_continue_with(side) {
        Some(etcd) => {
            (provider.on_progress)(&format!(
                "{version} continues with etcd {etcd}, as in the results file"
            ));
            provider.node_image(Some(version), Some(etcd)).await
        }
        None => provider.release_image(version).await,
    }
}

/// Returns the image if it fits what the user wants to test. It is refused if it has another version of Kubernetes, or
/// if it is a custom build although the user has asked for the release.
fn check_image(image: UsedImage, wanted: &Candidate) -> Result<UsedImage, QualifyError> {
    if image.kubernetes != wanted.version {
        return Err(QualifyError::WrongVersion {
            image: image.name,
            actual: image.kubernetes,
            expected: wanted.version.clone(),
        });
    }

    let wants_release = wanted.cluster.image.is_none();
    let is_custom_build = own_build_id(&image).is_some();
    if wants_release && is_custom_build {
        return Err(QualifyError::NotTheRelease {
            version: wanted.version.clone(),
            image: image.name,
        });
    }
    Ok(image)
}

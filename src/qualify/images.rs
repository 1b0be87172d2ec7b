//! The node images of the two sides.

use super::candidate::Side;
use super::comparison::Comparison;
use super::error::QualifyError;
use crate::event::UsedImage;
use crate::image::ImageProvider;
use crate::image::lookup::local_images::image_reference;
use crate::runner::describe_node_image;

/// The images with which the tests run.
pub(crate) struct ImagePair {
    new: UsedImage,
    old: UsedImage,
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

/// Gets the node image for one side of the comparison: the one that the user has named, or else that of the release. If
/// earlier rounds of the release are recorded, it gets their version of etcd, so that they still count.
///
/// Fails if the image does not have the expected version, or if a custom build stands in for a release.
async fn provide_image(
    comparison: &Comparison,
    side: Side,
    provider: &ImageProvider<'_>,
) -> Result<UsedImage, QualifyError> {
    let candidate = comparison.candidate(side);
    let version = &candidate.version;
    let image = match (&candidate.image, comparison.etcd_version(side)) {
        (Some(name), _) => provider.named_image(name).await?,
        (None, Some(etcd)) => {
            (provider.on_progress)(&format!(
                "{version} continues with etcd {etcd}, as in the ledger"
            ));
            provider.node_image(Some(version), Some(etcd)).await?
        }
        (None, None) => provider.release_image(version).await?,
    };

    // Whether an image counts as a custom build depends on the name by which the tests get it, so keep the user's name.
    let name = candidate
        .image
        .as_deref()
        .unwrap_or_else(|| image_reference(&image));
    let used_image = describe_node_image(&image, name, provider).await?;

    if used_image.kubernetes != *version {
        return Err(QualifyError::WrongVersion {
            image: used_image.name,
            actual: used_image.kubernetes,
            expected: version.clone(),
        });
    }
    if candidate.image.is_none() && used_image.custom_id.is_some() {
        return Err(QualifyError::NotTheRelease {
            version: version.clone(),
            image: used_image.name,
        });
    }
    Ok(used_image)
}

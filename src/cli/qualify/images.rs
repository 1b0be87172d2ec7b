//! The node images of the two sides.

use anyhow::bail;

use crate::cli::images::describe_node_image;
use crate::cli::{UsageError, stderr};
use crate::event::UsedImage;
use crate::image::ImageProvider;
use crate::image::lookup::local_images::reference;
use crate::qualify::{Candidate, Comparison, Side};

/// The images with which the tests run.
pub(super) struct ImagePair {
    new: UsedImage,
    old: UsedImage,
}

impl ImagePair {
    /// Gets both images. A release keeps the etcd of the rounds that the comparison has.
    pub(super) async fn provide(
        comparison: &Comparison,
        provider: &ImageProvider<'_>,
    ) -> anyhow::Result<Self> {
        let new = provide(
            comparison.candidate(Side::New),
            comparison.etcd(Side::New),
            provider,
        )
        .await?;
        let old = provide(
            comparison.candidate(Side::Old),
            comparison.etcd(Side::Old),
            provider,
        )
        .await?;

        if (&new.kubernetes, &new.etcd, &new.own_id) == (&old.kubernetes, &old.etcd, &old.own_id) {
            bail!(UsageError(format!(
                "{} and {} have the same contents; name another image or version",
                new.name, old.name
            )));
        }
        Ok(Self { new, old })
    }

    pub(super) fn get(&self, side: Side) -> &UsedImage {
        match side {
            Side::New => &self.new,
            Side::Old => &self.old,
        }
    }
}

async fn provide(
    candidate: &Candidate,
    recorded_etcd: Option<&str>,
    provider: &ImageProvider<'_>,
) -> anyhow::Result<UsedImage> {
    let Candidate {
        version,
        image: name,
    } = candidate;
    let image = match (name, recorded_etcd) {
        (Some(name), _) => provider.named(name).await?,
        (None, Some(etcd)) => {
            stderr::say(&format!(
                "{version} continues with etcd {etcd}, as in the ledger"
            ));
            provider.node_image(Some(version), Some(etcd)).await?
        }
        (None, None) => provider.release_image(version).await?,
    };

    // the tests get the image by its name, and judge by that whether it is an own build
    let used_name = name.as_deref().unwrap_or_else(|| reference(&image));
    let used = describe_node_image(&image, used_name, provider).await?;
    if used.kubernetes != *version {
        bail!(UsageError(format!(
            "{} has Kubernetes {}; write that in place of {version}",
            used.name, used.kubernetes
        )));
    }
    if name.is_none() && used.own_id.is_some() {
        let hint = "name it with --image or --against-image, or remove it from the engine";
        bail!(UsageError(format!(
            "the engine's image of {version}, {}, is not that of the release; {hint}",
            used.name
        )));
    }
    Ok(used)
}

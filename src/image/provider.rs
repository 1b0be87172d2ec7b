//! Provides the image for the versions that a workflow names. It is taken from the engine, pulled, or derived from a published image; what
//! was derived stays in the engine under a name of its own.

use std::path::{Path, PathBuf};

use super::build::containers::Say;
use super::build::derive::{EtcdSource, NodeRecipe};
use super::build::from_plan::Cache;
use super::build::host::Need;
use super::build::plan::{ImagePlan, Source, key};
use super::build::variant::Sources;
use super::build::{containers, derive, from_plan, host, variant};
use super::default_versions::{self, RELEASE_ETCD_NAME};
use super::error::ImageError;
use super::lookup::local_images::{NodeImage, reference, release_name};
use super::lookup::own_build::is_own_build;
use super::lookup::probe::node_versions;
use super::lookup::published::Published;
use super::lookup::pull::existing;
use super::lookup::{local_images, probe, published, pull};
use super::release::download::{Fetch, Keep};
use super::release::source::{Origin, version_of_minor};
use super::version::{Version, VersionRequest};
use crate::engine::{Image, Runtime};
use crate::sys::env;
use crate::sys::stop::Stop;

/// Gets images for versions.
pub struct ImageProvider<'a> {
    /// The engine.
    pub runtime: &'a dyn Runtime,
    /// What may be pulled.
    pub published: Published,
    /// The folder for downloads and locks.
    pub cache: PathBuf,
    /// Ends a pull or a build.
    pub stop: &'a Stop,
    /// Receives the progress.
    pub say: &'a Say<'a>,
}

impl<'a> ImageProvider<'a> {
    /// With the user's list of published images and cache folder.
    pub fn new(
        runtime: &'a dyn Runtime,
        stop: &'a Stop,
        say: &'a Say<'a>,
    ) -> Result<Self, ImageError> {
        Ok(Self {
            runtime,
            published: Published::load()?,
            cache: env::cache_dir(),
            stop,
            say,
        })
    }

    /// An image by name or id. The engine pulls it if it is missing.
    pub async fn named(&self, name: &str) -> Result<Image, ImageError> {
        local_images::named(self.runtime, name, self.stop, self.say).await
    }

    /// A node image. `kubernetes` is an exact or a minor version. Default for `etcd`: whichever the image has.
    pub async fn node_image(
        &self,
        kubernetes: Option<&str>,
        etcd: Option<&str>,
    ) -> Result<Image, ImageError> {
        let wanted = kubernetes.map(VersionRequest::parse).transpose()?;
        let Some(etcd) = etcd.map(Version::etcd).transpose()? else {
            return self.with_kubernetes(wanted.as_ref()).await;
        };

        if let Some(image) = local_images::built_node_image(
            self.runtime,
            &wanted.clone().unwrap_or_default(),
            Some(&etcd),
        )
        .await?
        {
            return Ok(image);
        }
        let base = self.with_kubernetes(wanted.as_ref()).await?;
        self.with_etcd(base, &etcd).await
    }

    /// The node image of a release, with the etcd that its kubeadm installs. What cannot be downloaded is compiled, which needs root and Go.
    pub async fn release_image(&self, version: &str) -> Result<Image, ImageError> {
        let etcd = match self.node_image(Some(version), None).await {
            Ok(image) => probe::kubeadms_versions(self.runtime, &image).await?.etcd,
            Err(error @ ImageError::Missing { .. }) => {
                self.announce_compiling(&error);
                let etcd =
                    from_plan::kubeadms_etcd(version, &self.cache, self.stop, self.say).await?;
                return self
                    .compile(version, &etcd.ok_or_else(|| names_no_etcd(version))?)
                    .await;
            }
            Err(error) => return Err(error),
        };
        let etcd = etcd.ok_or_else(|| names_no_etcd(version))?;

        match self
            .node_image(Some(version), Some(&etcd.to_string()))
            .await
        {
            Err(error @ ImageError::Missing { .. }) => {
                self.announce_compiling(&error);
                self.compile(version, &etcd).await
            }
            provided => provided,
        }
    }

    /// An image of etcd without Kubernetes. Default: the default version if it was built, else the etcd of the default node image.
    pub async fn etcd_image(&self, version: Option<&str>) -> Result<Image, ImageError> {
        if let Some(version) = version {
            return self.exact_etcd_image(&Version::etcd(version)?).await;
        }
        if let Some(image) =
            local_images::built_etcd_image(self.runtime, &Version::etcd(default_versions::ETCD)?)
                .await?
        {
            return Ok(image);
        }
        self.etcd_image_of(self.node_image(None, None).await?).await
    }

    /// An image of the etcd that a node image has.
    pub async fn etcd_image_of(&self, node_image: Image) -> Result<Image, ImageError> {
        let versions = node_versions(self.runtime, &node_image).await?;
        let etcd = versions
            .etcd
            .ok_or_else(|| names_no_etcd(&versions.kubernetes))?;
        if let Some(image) = self.present_etcd_image(&etcd).await? {
            return Ok(image);
        }

        match self
            .derive_etcd_image(&etcd, &EtcdSource::NodeImage(node_image))
            .await
        {
            // a variant may have left etcd to be pulled by its nodes
            Err(ImageError::Engine { .. }) => self.exact_etcd_image(&etcd).await,
            derived => derived,
        }
    }

    async fn with_kubernetes(&self, wanted: Option<&VersionRequest>) -> Result<Image, ImageError> {
        let Some(wanted) = wanted else {
            let chosen = local_images::default_node_image(self.runtime, &self.published).await?;
            return self.take(chosen, &VersionRequest::default()).await;
        };
        if let Some(chosen) = local_images::choose(self.runtime, &self.published, wanted).await? {
            return self.take(chosen, wanted).await;
        }
        if let Some(image) = local_images::made_node_image(self.runtime, wanted).await? {
            return Ok(image);
        }

        self.derive_release(wanted).await
    }

    /// The image that was chosen; it is pulled if the engine does not have it.
    async fn take(&self, chosen: NodeImage, wanted: &VersionRequest) -> Result<Image, ImageError> {
        match chosen {
            NodeImage::Here(image) => Ok(image),
            NodeImage::Tagged(image) => {
                (self.say)(&format!(
                    "using {}, which the engine has by that name",
                    reference(&image)
                ));
                Ok(image)
            }
            NodeImage::Published(name) => pull::get(self.runtime, &name, self.stop, self.say)
                .await
                .map_err(|error| match error {
                    ImageError::Source { why, .. } => ImageError::Missing {
                        what: format!("node image with Kubernetes {wanted}"),
                        why: Some(format!("it cannot pull {name}: {why}")),
                        hint: format!(
                            "{}, or build an image: {}",
                            registry_advice(&why),
                            build_command(wanted)
                        ),
                    },
                    other => other,
                }),
        }
    }

    /// Puts the files of a release into the published image that is nearest to it.
    async fn derive_release(&self, wanted: &VersionRequest) -> Result<Image, ImageError> {
        let kubernetes = match wanted {
            VersionRequest::Exact(version) => version.clone(),
            VersionRequest::Minor(minor) => version_of_minor(*minor)
                .await
                .map_err(|error| without_release(wanted, error))?,
        };
        let name = release_name(&kubernetes, None);

        self.derive_once(&name, async |dir| {
            (self.say)(&format!("no published node image has Kubernetes {wanted}: making {name} from the release's files"));
            let fetch = Fetch { dir, keep: Keep::Copies, engine: None, stop: self.stop, say: self.say };
            let release = Sources::of_release(&Origin::of_version(&kubernetes), &fetch).await;
            let release = release.map_err(|error| without_release(wanted, error))?;
            let etcd = release.kubeadms_etcd(self.stop).await?.ok_or_else(|| names_no_etcd(&kubernetes.tagged()))?;

            let base = self.nearest_node_image(&kubernetes).await?;
            let has_etcd = node_versions(self.runtime, &base).await?.etcd.as_ref() == Some(&etcd);
            let etcd_image = if has_etcd { None } else { Some(self.exact_etcd_image(&etcd).await?) };

            let recipe =
                NodeRecipe { base: &base, kubernetes: &kubernetes, release: Some(&release), etcd: &etcd, etcd_image: etcd_image.as_ref() };
            (self.say)(&format!("{name}: building it from {}", reference(&base)));
            derive::node_image(&name, &recipe, self.runtime, self.stop, self.say).await
        })
        .await
    }

    /// A node image of the same minor version has the right etcd and CoreDNS. Any other one serves as well, if it saves a pull.
    async fn nearest_node_image(&self, kubernetes: &Version) -> Result<Image, ImageError> {
        let same_minor = VersionRequest::minor_of(kubernetes);
        let of_same_minor =
            match local_images::choose(self.runtime, &self.published, &same_minor).await? {
                Some(chosen) => Some(self.take(chosen, &same_minor).await),
                None => None,
            };
        let present = local_images::present_node_images(self.runtime, &self.published).await?;
        let nearest_present = present
            .iter()
            .min_by_key(|(version, _)| version.minors_from(kubernetes));

        match (of_same_minor, nearest_present) {
            (Some(Err(ImageError::Missing { .. })) | None, Some((_, name))) => {
                self.named(name).await
            }
            (Some(taken), _) => taken,
            (None, None) => {
                self.take(
                    local_images::default_node_image(self.runtime, &self.published).await?,
                    &VersionRequest::default(),
                )
                .await
            }
        }
    }

    /// The node image itself if it has this etcd, else an image in which it is replaced.
    async fn with_etcd(&self, base: Image, etcd: &Version) -> Result<Image, ImageError> {
        let versions = node_versions(self.runtime, &base).await?;
        if versions.etcd.as_ref() == Some(etcd) {
            return Ok(base);
        }

        let kubernetes = Version::kubernetes(&versions.kubernetes)?;
        let name = if is_own_build(&base, None) {
            format!(
                "joinder/variant:{}-etcd{}",
                &key(&[&base.id])[..12],
                etcd.in_image_tag()
            )
        } else {
            release_name(&kubernetes, Some(etcd))
        };
        self.derive_once(&name, async |_| {
            let etcd_image = self.exact_etcd_image(etcd).await?;
            let recipe = NodeRecipe {
                base: &base,
                kubernetes: &kubernetes,
                release: None,
                etcd,
                etcd_image: Some(&etcd_image),
            };
            (self.say)(&format!(
                "{name}: building it from {} and etcd {etcd}",
                reference(&base)
            ));
            derive::node_image(&name, &recipe, self.runtime, self.stop, self.say).await
        })
        .await
    }

    async fn exact_etcd_image(&self, version: &Version) -> Result<Image, ImageError> {
        if let Some(image) = self.present_etcd_image(version).await? {
            return Ok(image);
        }
        let source = self.etcd_source(version).await?;
        self.derive_etcd_image(version, &source).await
    }

    async fn present_etcd_image(&self, version: &Version) -> Result<Option<Image>, ImageError> {
        match local_images::built_etcd_image(self.runtime, version).await? {
            Some(image) => Ok(Some(image)),
            None => existing(self.runtime, &release_etcd_name(version)).await,
        }
    }

    /// A node image in the engine that has this version, else etcd's own image.
    async fn etcd_source(&self, version: &Version) -> Result<EtcdSource, ImageError> {
        for (_, name) in local_images::present_node_images(self.runtime, &self.published).await? {
            // an image that cannot be used is no reason to do without etcd's own
            if let Ok(Some(image)) = existing(self.runtime, &name).await
                && node_versions(self.runtime, &image)
                    .await
                    .is_ok_and(|found| found.etcd.as_ref() == Some(version))
            {
                return Ok(EtcdSource::NodeImage(image));
            }
        }

        let name = self.published.etcd_image(version);
        match pull::get(self.runtime, &name, self.stop, self.say).await {
            Err(ImageError::Source { why, .. }) => Err(ImageError::Missing {
                what: format!("image with etcd {version}"),
                why: Some(format!("it cannot pull {name}: {why}")),
                hint: format!(
                    "{}, or build an image: joinder build etcd-image --etcd-version {version}",
                    registry_advice(&why)
                ),
            }),
            pulled => pulled.map(EtcdSource::Published),
        }
    }

    async fn derive_etcd_image(
        &self,
        version: &Version,
        source: &EtcdSource,
    ) -> Result<Image, ImageError> {
        let name = release_etcd_name(version);
        let (EtcdSource::NodeImage(image) | EtcdSource::Published(image)) = source;
        self.derive_once(&name, async |_| {
            (self.say)(&format!("{name}: building it from {}", reference(image)));
            derive::etcd_image(&name, version, source, self.runtime, self.stop, self.say).await
        })
        .await
    }

    /// The image of this name. Unless it exists or another process makes it, `derive` is called with a folder for downloads.
    async fn derive_once(
        &self,
        name: &str,
        derive: impl AsyncFnOnce(&Path) -> Result<(), ImageError>,
    ) -> Result<Image, ImageError> {
        if let Some(image) = existing(self.runtime, name).await? {
            return Ok(image);
        }

        let cache = Cache::open(&self.cache.join("image"))?;
        host::check(
            Need {
                bytes: variant::ROOM,
                ..Need::default()
            },
            &cache.root,
            None,
        )?;
        containers::sweep(self.runtime).await?;
        let derive_if_missing = async |dir: &Path| {
            if existing(self.runtime, name).await?.is_none() {
                derive(dir).await
            } else {
                Ok(())
            }
        };
        let ((), left) = cache
            .scratch(
                "variant",
                &key(&["variant", name]),
                self.stop,
                self.say,
                derive_if_missing,
            )
            .await?;

        for folder in left {
            (self.say)(&format!("warning: cannot remove {folder}"));
        }
        self.named(name).await
    }

    fn announce_compiling(&self, error: &ImageError) {
        (self.say)(&format!(
            "{}; compiling it instead",
            error.to_string().lines().next().unwrap_or_default()
        ));
    }

    async fn compile(&self, kubernetes: &str, etcd: &Version) -> Result<Image, ImageError> {
        let plan = ImagePlan::new(
            &Source::Go(kubernetes.to_owned()),
            &Source::Go(etcd.to_string()),
            None,
            None,
        )?;
        let built = from_plan::build(&plan, self.runtime, &self.cache, self.stop, self.say).await?;
        self.named(&built.name).await
    }
}

fn release_etcd_name(version: &Version) -> String {
    format!("{RELEASE_ETCD_NAME}:v{}", version.in_image_tag())
}

/// Explains an error of the release server as the reason for a missing image.
fn without_release(wanted: &VersionRequest, error: ImageError) -> ImageError {
    let ImageError::Source { what, why } = error else {
        return error;
    };
    ImageError::Missing {
        what: format!("node image with Kubernetes {wanted}"),
        why: Some(format!(
            "none is published, nor can one be made of the release's files: {what}: {why}"
        )),
        hint: format!(
            "check the version, name a mirror of the releases in JOINDER_RELEASES, or compile it: {}",
            build_command(wanted)
        ),
    }
}

fn names_no_etcd(kubernetes: &str) -> ImageError {
    ImageError::Unusable {
        why: format!("`kubeadm config images list` of {kubernetes} names no version of etcd"),
        hint: format!(
            "choose one: joinder build node-image --kubernetes {kubernetes} --etcd-version VERSION"
        ),
    }
}

/// What to do about a registry's refusal.
fn registry_advice(answer: &str) -> String {
    if ["unauthorized", "no basic auth", "toomanyrequests"]
        .iter()
        .any(|text| answer.contains(text))
    {
        return "run `docker login`".to_owned();
    }
    format!(
        "let the engine reach the registry, name a mirror in {}",
        published::SETTING
    )
}

/// The command that compiles a node image.
fn build_command(wanted: &VersionRequest) -> String {
    let version = if *wanted == VersionRequest::default() {
        default_versions::KUBERNETES.to_owned()
    } else {
        wanted.oldest()
    };
    format!("joinder build node-image --kubernetes {version}")
}

#[cfg(test)]
mod tests;

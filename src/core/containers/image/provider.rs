//! Provides the image for the versions that a workflow names. It is taken from the engine, pulled, or derived from a published image; what
//! was derived stays in the engine under a separate name.

use std::path::{Path, PathBuf};

use super::build::cache::cache_key;
use super::build::derived_images::{EtcdSource, NodeRecipe};
use super::build::installer_image::{
    build_installer_image, installer_image_name, is_installer_image,
};
use super::build::unpacked_image::{build_unpacked_image, has_packed_images, unpacked_image_name};
use super::build::variant::prepare_work_dir;
use super::build::variant_files::VariantFiles;
use super::build::{BinarySource, NodeImagePlan, from_plan};
use super::default_versions;
use super::error::ImageError;
use super::lookup::custom_build::is_custom_build;
use super::lookup::local_images::{self, NodeImageChoice, image_reference};
use super::lookup::probe::{node_versions, probe_versions};
use super::lookup::published::{LIST_VARIABLE, PublishedImages};
use super::lookup::pull::{find_image, pull_if_missing};
use super::name::{derived_etcd_image_name, derived_node_image_name};
use super::release::ReleaseSource;
use super::release::fetch::{Fetcher, LocalFiles};
use super::release::version_label::newest_release;
use super::session::{OnProgress, Session};
use super::unpacked_copies::UsageHistory;
use super::version::{Version, VersionRequest};
use crate::engine::{ContainerEngine, Image};
use joinder_system::env;
use joinder_system::stop::Stop;

/// Parts of a registry's answer if a login would help.
const LOGIN_REFUSALS: [&str; 3] = ["unauthorized", "no basic auth", "toomanyrequests"];

/// Gets images for versions.
pub struct ImageProvider<'a> {
    pub engine: &'a dyn ContainerEngine,
    /// What may be pulled.
    pub published: PublishedImages,
    /// The folder for downloads and locks.
    pub cache_dir: PathBuf,
    /// Ends a pull or a build.
    pub stop: &'a Stop,
    pub on_progress: &'a OnProgress<'a>,
}

impl<'a> ImageProvider<'a> {
    /// Creates a provider with the list of published images and the cache folder that the environment names.
    pub fn new(
        engine: &'a dyn ContainerEngine,
        stop: &'a Stop,
        on_progress: &'a OnProgress<'a>,
    ) -> Result<Self, ImageError> {
        Ok(Self {
            engine,
            published: PublishedImages::load()?,
            cache_dir: env::cache_dir(),
            stop,
            on_progress,
        })
    }

    /// Returns the image with this name or id. The engine pulls it if it is missing.
    pub async fn named_image(&self, name: &str) -> Result<Image, ImageError> {
        local_images::get_named_image(self.session(), name).await
    }

    /// Returns a node image with these versions. If the engine has no such image, it is pulled, or made by replacing
    /// Kubernetes or etcd in another node image.
    ///
    /// `kubernetes` is an exact version such as `1.36.3` or a minor one such as `1.36`; `None` means the default.
    /// Without `etcd`, the image keeps whichever version of etcd it has.
    pub async fn node_image(
        &self,
        kubernetes: Option<&str>,
        etcd: Option<&str>,
    ) -> Result<Image, ImageError> {
        let kubernetes_request = kubernetes.map(VersionRequest::parse).transpose()?;
        let Some(etcd) = etcd else {
            return self
                .node_image_with_any_etcd(kubernetes_request.as_ref())
                .await;
        };
        let etcd = Version::parse_etcd(etcd)?;

        // The user may have built an image with exactly this pair of versions.
        let request_or_default = kubernetes_request.clone().unwrap_or_default();
        let built =
            local_images::find_built_node_image(self.engine, &request_or_default, Some(&etcd))
                .await?;
        if let Some(image) = built {
            return Ok(image);
        }

        let base = self
            .node_image_with_any_etcd(kubernetes_request.as_ref())
            .await?;
        self.replace_etcd_if_needed(base, &etcd).await
    }

    /// Returns a node image with the requested version of Kubernetes, or the default node image if there is no request.
    async fn node_image_with_any_etcd(
        &self,
        kubernetes: Option<&VersionRequest>,
    ) -> Result<Image, ImageError> {
        match kubernetes {
            Some(request) => self.requested_node_image(request).await,
            None => self.default_node_image().await,
        }
    }

    /// Returns the version of Kubernetes for a cluster that does not name one, without pulling anything. It is
    /// joinder's default minor version if an image has that, and otherwise the newest published version.
    pub async fn default_kubernetes(&self) -> Result<VersionRequest, ImageError> {
        let default_minor = VersionRequest::default();
        if self.choose_node_image(&default_minor).await?.is_some() {
            return Ok(default_minor);
        }
        Ok(VersionRequest::Exact(
            self.published.newest_node_image().kubernetes.clone(),
        ))
    }

    /// The image that [`Self::node_image`] would take from the engine; `None` if it would pull or build one.
    pub async fn present_image(
        &self,
        request: &VersionRequest,
    ) -> Result<Option<Image>, ImageError> {
        match self.choose_node_image(request).await? {
            Some(NodeImageChoice::Present(image) | NodeImageChoice::PresentByName(image)) => {
                Ok(Some(image))
            }
            Some(NodeImageChoice::ToPull(_)) => Ok(None),
            None => local_images::find_derived_node_image(self.engine, request).await,
        }
    }

    /// Returns the node image of a release of Kubernetes, with the version of etcd that its kubeadm installs by
    /// default. If no such image can be pulled or put together, it is compiled, which needs root and Go.
    pub async fn release_image(&self, version: &str) -> Result<Image, ImageError> {
        // Only the release's kubeadm knows its version of etcd, so first get any image that has this kubeadm.
        let any_etcd = None;
        let image_with_any_etcd = match self.node_image(Some(version), any_etcd).await {
            Err(error @ ImageError::Missing { .. }) => {
                self.announce_compiling(&error);
                return self.compile_with_default_etcd(version).await;
            }
            result => result?,
        };

        // The probe asks the image's kubeadm, so it finds the default etcd and not the one in the image.
        let probed = probe_versions(self.engine, &image_with_any_etcd).await?;
        let Some(default_etcd) = probed.etcd else {
            return Err(no_default_etcd_error(version));
        };

        // Then get the image with the right etcd.
        let etcd_text = default_etcd.to_string();
        match self.node_image(Some(version), Some(&etcd_text)).await {
            Err(error @ ImageError::Missing { .. }) => {
                self.announce_compiling(&error);
                self.compile_node_image(version, &default_etcd).await
            }
            result => result,
        }
    }

    /// Returns an image that contains only etcd, in the given version.
    ///
    /// Without a `version`, the image of joinder's default version is used if the user has built it. Otherwise etcd
    /// is taken from the default node image.
    pub async fn etcd_image(&self, version: Option<&str>) -> Result<Image, ImageError> {
        if let Some(version) = version {
            return self
                .etcd_image_from_any_source(&Version::parse_etcd(version)?)
                .await;
        }

        let default_version = Version::parse_etcd(default_versions::ETCD)?;
        let built = local_images::find_built_etcd_image(self.engine, &default_version).await?;
        if let Some(image) = built {
            return Ok(image);
        }

        let node_image = self.default_node_image().await?;
        self.etcd_image_from_node_image(node_image).await
    }

    /// Returns an image that contains only etcd, in the same version as this node image. If the engine has no such
    /// image yet, one is built from the programs in the node image.
    pub async fn etcd_image_from_node_image(&self, node_image: Image) -> Result<Image, ImageError> {
        let versions = node_versions(self.engine, &node_image).await?;
        let etcd_version = versions
            .etcd
            .ok_or_else(|| no_default_etcd_error(&versions.kubernetes))?;
        if let Some(image) = self.find_present_etcd_image(&etcd_version).await? {
            return Ok(image);
        }

        let source = EtcdSource::NodeImage(node_image);
        match self.derive_etcd_image(&etcd_version, &source).await {
            // Some node images do not contain etcd, because their nodes pull it. The build fails for them, so get
            // etcd from another source.
            Err(ImageError::Engine { .. }) => self.etcd_image_from_any_source(&etcd_version).await,
            result => result,
        }
    }

    /// Returns the name of a copy of `node_image` for installers, which is built if the engine does not have it yet.
    pub async fn installer_image(&self, node_image: &str) -> Result<String, ImageError> {
        let base = self.named_image(node_image).await?;
        if is_installer_image(&base) {
            return Ok(node_image.to_owned());
        }

        let name = installer_image_name(&base);
        self.find_or_build_image(&name, async |_work_dir| {
            self.report(&format!(
                "{name}: building it from {node_image}, with Python and SSH"
            ));
            build_installer_image(self.session(), &base, &name).await
        })
        .await?;
        Ok(name)
    }

    pub async fn has_image(&self, name: &str) -> Result<bool, ImageError> {
        Ok(find_image(self.engine, name).await?.is_some())
    }

    /// Like [`Self::unpacked_node_image`], but builds no copy for the first cluster of an image, or soon after that has
    /// failed.
    pub async fn unpacked_node_image_if_reused(
        &self,
        node_image: &str,
    ) -> Result<Option<String>, ImageError> {
        let Some(base) = find_image(self.engine, node_image)
            .await?
            .filter(has_packed_images)
        else {
            return Ok(None);
        };
        let name = unpacked_image_name(&base);
        if find_image(self.engine, &name).await?.is_some() {
            return Ok(Some(name));
        }

        let history = UsageHistory::new(&self.cache_dir, &name);
        if !history.is_copy_worth_building() {
            history.record_use();
            return Ok(None);
        }
        let copy = self.unpacked_node_image(node_image).await?;
        if copy.is_none() {
            history.record_failure();
        }
        Ok(copy)
    }

    /// Returns the name of a copy of `node_image` in which the component images are already unpacked, so that its
    /// nodes start faster. The copy is built if the engine does not have it yet.
    ///
    /// Returns `None` if the engine does not have `node_image`, or if it needs no unpacking. If the copy cannot be
    /// built, this warns and also returns `None`, because nodes work without the copy.
    pub async fn unpacked_node_image(
        &self,
        node_image: &str,
    ) -> Result<Option<String>, ImageError> {
        let Some(base) = find_image(self.engine, node_image).await? else {
            return Ok(None);
        };
        if !has_packed_images(&base) {
            return Ok(None);
        }

        let name = unpacked_image_name(&base);
        let result = self
            .find_or_build_image(&name, async |work_dir| {
                self.report(&format!(
                    "{name}: unpacking the images in {node_image} once, so that nodes start faster"
                ));
                build_unpacked_image(self.session(), &base, &name, work_dir).await
            })
            .await;

        match result {
            Ok(_image) => Ok(Some(name)),
            Err(error) if self.stop.soft.is_cancelled() => Err(error),
            Err(error) => {
                self.report(&format!(
                    "warning: each node unpacks its own images: {error}"
                ));
                Ok(None)
            }
        }
    }

    fn session(&self) -> Session<'a> {
        Session {
            engine: self.engine,
            stop: self.stop,
            on_progress: self.on_progress,
        }
    }

    fn report(&self, message: &str) {
        (self.on_progress)(message);
    }

    /// Returns the node image for a cluster that names no version, and pulls it if necessary.
    pub(super) async fn default_node_image(&self) -> Result<Image, ImageError> {
        let choice = local_images::choose_default_node_image(self.engine, &self.published).await?;
        self.get_chosen_image(choice, &VersionRequest::default())
            .await
    }

    /// Returns a node image with the requested version of Kubernetes. In the order of preference, it is a built or
    /// published image, an image that was derived earlier, or one that is derived now from the files of the release.
    async fn requested_node_image(&self, request: &VersionRequest) -> Result<Image, ImageError> {
        if let Some(choice) = self.choose_node_image(request).await? {
            return self.get_chosen_image(choice, request).await;
        }
        if let Some(image) = local_images::find_derived_node_image(self.engine, request).await? {
            return Ok(image);
        }
        self.derive_release_image(request).await
    }

    async fn choose_node_image(
        &self,
        request: &VersionRequest,
    ) -> Result<Option<NodeImageChoice>, ImageError> {
        local_images::choose_node_image(self.engine, &self.published, request).await
    }

    /// Returns the chosen image, and pulls it if the engine does not have it. `request` is only used to describe the
    /// image in an error.
    async fn get_chosen_image(
        &self,
        choice: NodeImageChoice,
        request: &VersionRequest,
    ) -> Result<Image, ImageError> {
        match choice {
            NodeImageChoice::Present(image) => Ok(image),
            // The image has the right name but not the published digest, so tell the user.
            NodeImageChoice::PresentByName(image) => {
                let name = image_reference(&image);
                self.report(&format!("using {name}, which the engine has by that name"));
                Ok(image)
            }
            NodeImageChoice::ToPull(name) => {
                let description = describe_node_image(request);
                // If the pull fails, the error suggests this command.
                let build_command = node_build_command(request);
                self.pull_published_image(&name, description, &build_command)
                    .await
            }
        }
    }

    /// Returns the image `name`, and pulls it if the engine does not have it.
    ///
    /// A failed pull becomes an [`ImageError::Missing`], which calls the image by its `description` and suggests
    /// running `build_command`.
    async fn pull_published_image(
        &self,
        name: &str,
        description: String,
        build_command: &str,
    ) -> Result<Image, ImageError> {
        match pull_if_missing(self.session(), name).await {
            Err(ImageError::Pull { reason, .. }) => Err(ImageError::Missing {
                description,
                reason: Some(format!("it cannot pull {name}: {reason}")),
                hint: format!(
                    "{}, or build an image: {build_command}",
                    registry_advice(&reason)
                ),
            }),
            result => result,
        }
    }

    /// Builds a node image for a version of Kubernetes that has no published image. It downloads the programs and
    /// images of that release, and puts them into another node image. If the request is for a minor version, its
    /// newest release is used.
    async fn derive_release_image(&self, request: &VersionRequest) -> Result<Image, ImageError> {
        let kubernetes = resolve_exact_version(request).await?;
        let name = derived_node_image_name(&kubernetes);

        self.find_or_build_image(&name, async |work_dir| {
            self.report(&format!(
                "no published node image has Kubernetes {request}: making {name} from the release's files"
            ));
            let release = self
                .download_release(&kubernetes, work_dir)
                .await
                .map_err(|error| explain_missing_release(request, error))?;
            self.build_release_image(&name, &kubernetes, &release).await
        })
        .await
    }

    /// Downloads the programs and image archives of a release into `dir`.
    async fn download_release(
        &self,
        kubernetes: &Version,
        dir: &Path,
    ) -> Result<VariantFiles, ImageError> {
        let fetcher = Fetcher {
            dir,
            local_files: LocalFiles::Copy,
            engine: None,
            stop: self.stop,
            on_progress: self.on_progress,
        };
        VariantFiles::fetch_main_release(&ReleaseSource::for_version(kubernetes), &fetcher).await
    }

    /// Builds the image `name`: a node image of a similar version, plus the files of the `release`, plus the etcd that
    /// the release's kubeadm installs if the base image has another one.
    async fn build_release_image(
        &self,
        name: &str,
        kubernetes: &Version,
        release: &VariantFiles,
    ) -> Result<(), ImageError> {
        let Some(etcd) = release.ask_kubeadm_for_etcd(self.stop).await? else {
            return Err(no_default_etcd_error(&kubernetes.tagged()));
        };

        let base = self.nearest_node_image(kubernetes).await?;
        let base_versions = node_versions(self.engine, &base).await?;
        let etcd_image = if base_versions.etcd.as_ref() == Some(&etcd) {
            None
        } else {
            Some(self.etcd_image_from_any_source(&etcd).await?)
        };

        self.report(&format!(
            "{name}: building it from {}",
            image_reference(&base)
        ));
        let recipe = NodeRecipe {
            base: &base,
            kubernetes,
            release: Some(release),
            etcd: &etcd,
            etcd_image: etcd_image.as_ref(),
        };
        recipe.build(self.session(), name).await
    }

    /// Returns the best base image to which the programs and images of this version of Kubernetes can be added.
    ///
    /// An image of the same minor version is preferred, because it has the right etcd and CoreDNS. If there is no
    /// such image, or it cannot be pulled, the nearest version that the engine already has is used.
    async fn nearest_node_image(&self, kubernetes: &Version) -> Result<Image, ImageError> {
        let same_minor = VersionRequest::same_minor_as(kubernetes);
        let Some(choice) = self.choose_node_image(&same_minor).await? else {
            return self.nearest_present_or_default_image(kubernetes).await;
        };

        let result = self.get_chosen_image(choice, &same_minor).await;
        let Err(pull_error @ ImageError::Missing { .. }) = result else {
            return result;
        };

        match self.name_of_nearest_present_image(kubernetes).await {
            Ok(Some(fallback_name)) => self.named_image(&fallback_name).await,
            Ok(None) | Err(_) => Err(pull_error),
        }
    }

    async fn nearest_present_or_default_image(
        &self,
        kubernetes: &Version,
    ) -> Result<Image, ImageError> {
        match self.name_of_nearest_present_image(kubernetes).await? {
            Some(name) => self.named_image(&name).await,
            None => self.default_node_image().await,
        }
    }

    /// Of the node images that the engine has, names the one whose minor version is nearest to that of `kubernetes`.
    pub async fn name_of_nearest_present_image(
        &self,
        kubernetes: &Version,
    ) -> Result<Option<String>, ImageError> {
        let present = local_images::list_present_node_images(self.engine, &self.published).await?;
        let nearest = present
            .into_iter()
            .min_by_key(|image| image.kubernetes.minor_distance(kubernetes));
        Ok(nearest.map(|image| image.name))
    }

    /// Returns the node image `base` itself if it has this version of etcd. Otherwise returns an image that is derived
    /// from it by replacing etcd.
    pub async fn replace_etcd_if_needed(
        &self,
        base: Image,
        etcd: &Version,
    ) -> Result<Image, ImageError> {
        let versions = node_versions(self.engine, &base).await?;
        if versions.etcd.as_ref() == Some(etcd) {
            return Ok(base);
        }

        let kubernetes = Version::parse_kubernetes(&versions.kubernetes)?;
        let name = name_with_replaced_etcd(&base, &kubernetes, etcd);

        self.find_or_build_image(&name, async |_work_dir| {
            let etcd_image = self.etcd_image_from_any_source(etcd).await?;

            self.report(&format!(
                "{name}: building it from {} and etcd {etcd}",
                image_reference(&base)
            ));
            let recipe = NodeRecipe {
                base: &base,
                kubernetes: &kubernetes,
                release: None,
                etcd,
                etcd_image: Some(&etcd_image),
            };
            recipe.build(self.session(), &name).await
        })
        .await
    }

    /// Returns an image that contains only etcd, in exactly this version. If the engine has no such image yet, it is
    /// derived from another image.
    async fn etcd_image_from_any_source(&self, version: &Version) -> Result<Image, ImageError> {
        if let Some(image) = self.find_present_etcd_image(version).await? {
            return Ok(image);
        }
        let source = self.get_etcd_source(version).await?;
        self.derive_etcd_image(version, &source).await
    }

    /// Looks in the engine for an image of this version of etcd that joinder has built or derived earlier.
    async fn find_present_etcd_image(
        &self,
        version: &Version,
    ) -> Result<Option<Image>, ImageError> {
        match local_images::find_built_etcd_image(self.engine, version).await? {
            Some(image) => Ok(Some(image)),
            None => find_image(self.engine, &derived_etcd_image_name(version)).await,
        }
    }

    /// Returns an image from which the programs of this version of etcd can be taken: a node image that the engine
    /// already has, or else etcd's official image, which is pulled.
    async fn get_etcd_source(&self, version: &Version) -> Result<EtcdSource, ImageError> {
        if let Some(image) = self.find_node_image_with_etcd(version).await? {
            return Ok(EtcdSource::NodeImage(image));
        }

        let name = self.published.etcd_image_name(version);
        let description = format!("image with etcd {version}");
        let build_command = format!("joinder build etcd-image --etcd-version {version}");
        let pulled = self
            .pull_published_image(&name, description, &build_command)
            .await;

        if matches!(pulled, Err(ImageError::Missing { .. }))
            && let Some(fallback) = self.published.fallback_etcd_image_name(version)
        {
            match pull_if_missing(self.session(), &fallback).await {
                // The first error has the advice.
                Err(ImageError::Pull { .. }) => {}
                result => return result.map(EtcdSource::OfficialImage),
            }
        }
        pulled.map(EtcdSource::OfficialImage)
    }

    /// Looks in the engine for a node image that has this version of etcd. Images that cannot be inspected are skipped.
    async fn find_node_image_with_etcd(&self, etcd: &Version) -> Result<Option<Image>, ImageError> {
        let present = local_images::list_present_node_images(self.engine, &self.published).await?;
        for candidate in present {
            let Ok(Some(image)) = find_image(self.engine, &candidate.name).await else {
                continue;
            };
            let Ok(versions) = node_versions(self.engine, &image).await else {
                continue;
            };
            if versions.etcd.as_ref() == Some(etcd) {
                return Ok(Some(image));
            }
        }
        Ok(None)
    }

    /// Builds an image of etcd without Kubernetes from the programs in `source`, unless that image exists.
    async fn derive_etcd_image(
        &self,
        version: &Version,
        source: &EtcdSource,
    ) -> Result<Image, ImageError> {
        let name = derived_etcd_image_name(version);
        self.find_or_build_image(&name, async |_work_dir| {
            self.report(&format!(
                "{name}: building it from {}",
                image_reference(source.image())
            ));
            source
                .build_etcd_image(self.session(), &name, version)
                .await
        })
        .await
    }

    /// Returns the image `name`. If the engine does not have it, `build` is called to make it, with a temporary
    /// folder for downloads.
    ///
    /// That folder comes with a lock, so of several processes that need the image only one builds it.
    async fn find_or_build_image(
        &self,
        name: &str,
        build: impl AsyncFnOnce(&Path) -> Result<(), ImageError>,
    ) -> Result<Image, ImageError> {
        if let Some(image) = find_image(self.engine, name).await? {
            return Ok(image);
        }

        let work_dir =
            prepare_work_dir(self.session(), &self.cache_dir, name, self.on_progress).await?;
        // Look again: another process may have built the image while this one waited for the lock.
        let result = match find_image(self.engine, name).await {
            Ok(None) => build(work_dir.path()).await,
            Ok(Some(_built_meanwhile)) => Ok(()),
            Err(error) => Err(error),
        };

        // Remove the folder and release its lock, before an error of the build is returned.
        let leftovers = work_dir.remove();
        drop(work_dir);
        self.session()
            .pass_on_and_report_leftovers(result, &leftovers)?;

        self.named_image(name).await
    }

    /// Tells the user why an image has to be compiled. Only the first line of the error is shown, without its hint.
    fn announce_compiling(&self, error: &ImageError) {
        let message = error.to_string();
        let first_line = message.lines().next().unwrap_or_default();
        self.report(&format!("{first_line}; compiling it instead"));
    }

    /// Compiles a node image with the version of etcd that its own kubeadm installs by default.
    async fn compile_with_default_etcd(&self, kubernetes: &str) -> Result<Image, ImageError> {
        // Compile Kubernetes first, to ask its kubeadm. The node image then takes those programs from the cache.
        let etcd_version = from_plan::compile_and_ask_for_etcd(
            kubernetes,
            &self.cache_dir,
            self.stop,
            self.on_progress,
        )
        .await?;
        match etcd_version {
            Some(etcd_version) => self.compile_node_image(kubernetes, &etcd_version).await,
            None => Err(no_default_etcd_error(kubernetes)),
        }
    }

    /// Compiles a node image, as `joinder build node-image` does.
    async fn compile_node_image(
        &self,
        kubernetes: &str,
        etcd: &Version,
    ) -> Result<Image, ImageError> {
        let kubernetes_source = BinarySource::Version(kubernetes.to_owned());
        let etcd_source = BinarySource::Version(etcd.to_string());
        let default_name = None;
        let default_mirror = None;
        let plan = NodeImagePlan::new(
            &kubernetes_source,
            &etcd_source,
            default_name,
            default_mirror,
        )?;

        let built = from_plan::build_node_image(
            &plan,
            self.engine,
            &self.cache_dir,
            self.stop,
            self.on_progress,
        )
        .await?;
        self.named_image(&built.name).await
    }
}

/// Chooses the name for a copy of the node image `base` in which etcd is replaced. `kubernetes` is the version in
/// `base`.
///
/// A copy of an official release is named after its version: `joinder/release:v1.36.3-etcd3.7.4`. Two custom builds may
/// have the same version, so a copy of one is named after a hash: `joinder/variant:HASH-etcd3.7.4`.
fn name_with_replaced_etcd(base: &Image, kubernetes: &Version, etcd: &Version) -> String {
    const HASH_DIGITS: usize = 12;

    let no_requested_name = None;
    let name_without_etcd = if is_custom_build(base, no_requested_name) {
        let hash = cache_key(&[&base.id]);
        format!("joinder/variant:{}", &hash[..HASH_DIGITS])
    } else {
        derived_node_image_name(kubernetes)
    };
    format!("{name_without_etcd}-etcd{}", etcd.in_image_tag())
}

/// The version of Kubernetes for a request. For a minor version, the release server is asked for its newest release.
pub async fn resolve_exact_version(request: &VersionRequest) -> Result<Version, ImageError> {
    match request {
        VersionRequest::Exact(version) => Ok(version.clone()),
        VersionRequest::Minor(minor) => newest_release(*minor)
            .await
            .map_err(|error| explain_missing_release(request, error)),
    }
}

fn describe_node_image(request: &VersionRequest) -> String {
    format!("node image with Kubernetes {request}")
}

/// Turns a failure to get the files of a release into an [`ImageError::Missing`] for the requested node image, with
/// advice. Other errors stay as they are.
fn explain_missing_release(request: &VersionRequest, error: ImageError) -> ImageError {
    let ImageError::Release { subject, source } = error else {
        return error;
    };

    ImageError::Missing {
        description: describe_node_image(request),
        reason: Some(format!(
            "none is published, nor can one be made of the release's files: {subject}: {source}"
        )),
        hint: format!(
            "check the version, name a mirror of the releases in JOINDER_RELEASES, or compile it: {}",
            node_build_command(request)
        ),
    }
}

fn no_default_etcd_error(kubernetes: &str) -> ImageError {
    ImageError::Unusable {
        reason: format!("`kubeadm config images list` of {kubernetes} names no version of etcd"),
        hint: format!(
            "choose one: joinder build node-image --kubernetes {kubernetes} --etcd-version VERSION"
        ),
    }
}

/// What the user can do about a failed pull, depending on the registry's `answer`.
fn registry_advice(answer: &str) -> String {
    if LOGIN_REFUSALS.iter().any(|phrase| answer.contains(phrase)) {
        "run `docker login`".to_owned()
    } else {
        format!("let the engine reach the registry, name a mirror in {LIST_VARIABLE}")
    }
}

/// Returns the command with which the user can compile a node image that satisfies the request.
fn node_build_command(request: &VersionRequest) -> String {
    let version = if *request == VersionRequest::default() {
        default_versions::KUBERNETES.to_owned()
    } else {
        request.oldest_release()
    };
    format!("joinder build node-image --kubernetes {version}")
}

#[cfg(test)]
mod tests;

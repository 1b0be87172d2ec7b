//! Provides the image for the versions that a workflow names. It is taken from the engine, pulled, or derived from a published image; what
//! was derived stays in the engine under a separate name.

use std::path::{Path, PathBuf};

use super::build::cache::cache_key;
use super::build::derive::{EtcdSource, NodeRecipe};
use super::build::variant::prepare_work_dir;
use super::build::variant_files::VariantFiles;
use super::build::{BinarySource, NodeImagePlan, from_plan};
use super::default_versions;
use super::error::ImageError;
use super::lookup::local_images::{self, NodeImageChoice, image_reference};
use super::lookup::own_build::is_custom_build;
use super::lookup::probe::{node_versions, probe_versions};
use super::lookup::published::{LIST_VARIABLE, PublishedImages};
use super::lookup::pull::{find_image, pull_if_missing};
use super::name::{derived_etcd_image_name, derived_node_image_name};
use super::release::ReleaseSource;
use super::release::fetch::{Fetcher, LocalFiles};
use super::release::label::newest_release;
use super::session::{OnProgress, Session};
use super::version::{Version, VersionRequest};
use crate::engine::{ContainerEngine, Image};
use crate::sys::env;
use crate::sys::stop::Stop;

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
    /// With the user's list of published images and cache folder.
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

    /// An image by name or id. The engine pulls it if it is missing.
    pub async fn named_image(&self, name: &str) -> Result<Image, ImageError> {
        local_images::get_named_image(self.session(), name).await
    }

    /// `kubernetes` is an exact or a minor version. Default for `etcd`: whichever the image has.
    pub async fn node_image(
        &self,
        kubernetes: Option<&str>,
        etcd: Option<&str>,
    ) -> Result<Image, ImageError> {
        let request = kubernetes.map(VersionRequest::parse).transpose()?;
        let etcd = etcd.map(Version::parse_etcd).transpose()?;

        if let Some(etcd) = &etcd {
            let request = request.clone().unwrap_or_default();
            let built =
                local_images::find_built_node_image(self.engine, &request, Some(etcd)).await?;
            if let Some(image) = built {
                return Ok(image);
            }
        }

        let image = match &request {
            Some(request) => self.requested_node_image(request).await?,
            None => self.default_node_image().await?,
        };
        match &etcd {
            Some(etcd) => self.replace_etcd_if_needed(image, etcd).await,
            None => Ok(image),
        }
    }

    /// The node image of a release, with the etcd that its kubeadm installs. What cannot be downloaded is compiled, which needs root and Go.
    pub async fn release_image(&self, version: &str) -> Result<Image, ImageError> {
        let image_with_any_etcd = match self.node_image(Some(version), None).await {
            Err(error @ ImageError::Missing { .. }) => {
                self.announce_compiling(&error);
                return self.compile_with_default_etcd(version).await;
            }
            result => result?,
        };

        let versions = probe_versions(self.engine, &image_with_any_etcd).await?;
        let etcd = versions
            .etcd
            .ok_or_else(|| no_default_etcd_error(version))?;

        match self
            .node_image(Some(version), Some(&etcd.to_string()))
            .await
        {
            Err(error @ ImageError::Missing { .. }) => {
                self.announce_compiling(&error);
                self.compile_node_image(version, &etcd).await
            }
            result => result,
        }
    }

    /// An image of etcd without Kubernetes. Default: the default version if it was built, else the etcd of the default node image.
    pub async fn etcd_image(&self, version: Option<&str>) -> Result<Image, ImageError> {
        if let Some(version) = version {
            return self.exact_etcd_image(&Version::parse_etcd(version)?).await;
        }

        let default_version = Version::parse_etcd(default_versions::ETCD)?;
        let built = local_images::find_built_etcd_image(self.engine, &default_version).await?;
        if let Some(image) = built {
            return Ok(image);
        }

        let node_image = self.default_node_image().await?;
        self.etcd_image_from_node_image(node_image).await
    }

    /// An image of the etcd that a node image has.
    pub async fn etcd_image_from_node_image(&self, node_image: Image) -> Result<Image, ImageError> {
        let versions = node_versions(self.engine, &node_image).await?;
        let etcd = versions
            .etcd
            .ok_or_else(|| no_default_etcd_error(&versions.kubernetes))?;
        if let Some(image) = self.find_etcd_image(&etcd).await? {
            return Ok(image);
        }

        let source = EtcdSource::NodeImage(node_image);
        match self.derive_etcd_image(&etcd, &source).await {
            // a variant may have left etcd to be pulled by its nodes
            Err(ImageError::Engine { .. }) => self.exact_etcd_image(&etcd).await,
            result => result,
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

    async fn default_node_image(&self) -> Result<Image, ImageError> {
        let choice = local_images::choose_default_node_image(self.engine, &self.published).await?;
        self.get_chosen_image(choice, &VersionRequest::default())
            .await
    }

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

    /// Pulls the image if the engine does not have it. `request` is for the error.
    async fn get_chosen_image(
        &self,
        choice: NodeImageChoice,
        request: &VersionRequest,
    ) -> Result<Image, ImageError> {
        match choice {
            NodeImageChoice::Present(image) => Ok(image),
            NodeImageChoice::PresentByName(image) => {
                let name = image_reference(&image);
                self.report(&format!("using {name}, which the engine has by that name"));
                Ok(image)
            }
            NodeImageChoice::ToPull(name) => {
                let description = describe_node_image(request);
                self.pull_published_image(&name, description, &node_build_command(request))
                    .await
            }
        }
    }

    /// If the registry does not give the image, the error has its description, and the command that builds it instead.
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

    /// Puts the files of a release into the published image that is nearest to it.
    async fn derive_release_image(&self, request: &VersionRequest) -> Result<Image, ImageError> {
        let kubernetes = match request {
            VersionRequest::Exact(version) => version.clone(),
            VersionRequest::Minor(minor) => newest_release(*minor)
                .await
                .map_err(|error| explain_missing_release(request, error))?,
        };
        let name = derived_node_image_name(&kubernetes, None);

        self.derive_once(&name, async |work_dir| {
            self.report(&format!("no published node image has Kubernetes {request}: making {name} from the release's files"));
            let result = self.download_release(&kubernetes, work_dir).await;
            let release = result.map_err(|error| explain_missing_release(request, error))?;
            self.build_release_image(&name, &kubernetes, &release).await
        })
        .await
    }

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
        VariantFiles::fetch_init_release(&ReleaseSource::for_version(kubernetes), &fetcher).await
    }

    async fn build_release_image(
        &self,
        name: &str,
        kubernetes: &Version,
        release: &VariantFiles,
    ) -> Result<(), ImageError> {
        let Some(etcd) = release.default_etcd_version(self.stop).await? else {
            return Err(no_default_etcd_error(&kubernetes.tagged()));
        };

        let base = self.nearest_node_image(kubernetes).await?;
        let base_versions = node_versions(self.engine, &base).await?;
        let etcd_image = if base_versions.etcd.as_ref() == Some(&etcd) {
            None
        } else {
            Some(self.exact_etcd_image(&etcd).await?)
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

    /// A node image of the same minor version has the right etcd and CoreDNS. Any other one serves as well, if it saves a pull.
    async fn nearest_node_image(&self, kubernetes: &Version) -> Result<Image, ImageError> {
        let request = VersionRequest::same_minor_as(kubernetes);
        let same_minor = match self.choose_node_image(&request).await? {
            Some(choice) => Some(self.get_chosen_image(choice, &request).await),
            None => None,
        };

        let present = local_images::list_present_node_images(self.engine, &self.published).await?;
        let nearest_present = present
            .iter()
            .min_by_key(|image| image.kubernetes.minor_distance(kubernetes));

        match (same_minor, nearest_present) {
            (Some(Err(ImageError::Missing { .. })) | None, Some(nearest)) => {
                self.named_image(&nearest.name).await
            }
            (Some(result), _) => result,
            (None, None) => self.default_node_image().await,
        }
    }

    /// The node image itself if it has this etcd, else an image in which it is replaced.
    async fn replace_etcd_if_needed(
        &self,
        base: Image,
        etcd: &Version,
    ) -> Result<Image, ImageError> {
        let versions = node_versions(self.engine, &base).await?;
        if versions.etcd.as_ref() == Some(etcd) {
            return Ok(base);
        }

        let kubernetes = Version::parse_kubernetes(&versions.kubernetes)?;
        let name = if is_custom_build(&base, None) {
            let base_key = cache_key(&[&base.id]);
            format!(
                "joinder/variant:{}-etcd{}",
                &base_key[..12],
                etcd.in_image_tag()
            )
        } else {
            derived_node_image_name(&kubernetes, Some(etcd))
        };

        self.derive_once(&name, async |_| {
            let etcd_image = self.exact_etcd_image(etcd).await?;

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

    async fn exact_etcd_image(&self, version: &Version) -> Result<Image, ImageError> {
        if let Some(image) = self.find_etcd_image(version).await? {
            return Ok(image);
        }
        let source = self.get_etcd_source(version).await?;
        self.derive_etcd_image(version, &source).await
    }

    /// An image in the engine that joinder has built or derived.
    async fn find_etcd_image(&self, version: &Version) -> Result<Option<Image>, ImageError> {
        match local_images::find_built_etcd_image(self.engine, version).await? {
            Some(image) => Ok(Some(image)),
            None => find_image(self.engine, &derived_etcd_image_name(version)).await,
        }
    }

    /// A node image in the engine that has this version, else etcd's official image.
    async fn get_etcd_source(&self, version: &Version) -> Result<EtcdSource, ImageError> {
        let present = local_images::list_present_node_images(self.engine, &self.published).await?;
        for candidate in present {
            // errors are ignored: an image that cannot be used is no reason to do without the official one
            if let Ok(Some(image)) = find_image(self.engine, &candidate.name).await
                && let Ok(versions) = node_versions(self.engine, &image).await
                && versions.etcd.as_ref() == Some(version)
            {
                return Ok(EtcdSource::NodeImage(image));
            }
        }

        let name = self.published.etcd_image_name(version);
        let description = format!("image with etcd {version}");
        let build_command = format!("joinder build etcd-image --etcd-version {version}");
        let image = self
            .pull_published_image(&name, description, &build_command)
            .await?;
        Ok(EtcdSource::OfficialImage(image))
    }

    async fn derive_etcd_image(
        &self,
        version: &Version,
        source: &EtcdSource,
    ) -> Result<Image, ImageError> {
        let name = derived_etcd_image_name(version);
        self.derive_once(&name, async |_| {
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

    /// The image of this name. Unless it exists or another process makes it, `derive` is called with a folder for downloads.
    async fn derive_once(
        &self,
        name: &str,
        derive: impl AsyncFnOnce(&Path) -> Result<(), ImageError>,
    ) -> Result<Image, ImageError> {
        if let Some(image) = find_image(self.engine, name).await? {
            return Ok(image);
        }

        let work_dir =
            prepare_work_dir(self.session(), &self.cache_dir, name, self.on_progress).await?;
        // the process that held the lock may have made it
        let result = match find_image(self.engine, name).await {
            Ok(None) => derive(work_dir.path()).await,
            Ok(Some(_)) => Ok(()),
            Err(error) => Err(error),
        };

        let leftovers = work_dir.remove();
        drop(work_dir);
        result.map_err(|error| error.with_leftovers(&leftovers))?;
        for folder in leftovers {
            self.report(&format!("warning: cannot remove {folder}"));
        }

        self.named_image(name).await
    }

    fn announce_compiling(&self, error: &ImageError) {
        let message = error.to_string();
        let first_line = message.lines().next().unwrap_or_default();
        self.report(&format!("{first_line}; compiling it instead"));
    }

    async fn compile_with_default_etcd(&self, kubernetes: &str) -> Result<Image, ImageError> {
        let etcd = from_plan::compile_and_ask_for_etcd(
            kubernetes,
            &self.cache_dir,
            self.stop,
            self.on_progress,
        )
        .await?;
        match etcd {
            Some(etcd) => self.compile_node_image(kubernetes, &etcd).await,
            None => Err(no_default_etcd_error(kubernetes)),
        }
    }

    async fn compile_node_image(
        &self,
        kubernetes: &str,
        etcd: &Version,
    ) -> Result<Image, ImageError> {
        let kubernetes = BinarySource::Version(kubernetes.to_owned());
        let etcd = BinarySource::Version(etcd.to_string());
        let plan = NodeImagePlan::new(&kubernetes, &etcd, None, None)?;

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

fn describe_node_image(request: &VersionRequest) -> String {
    format!("node image with Kubernetes {request}")
}

/// Explains an error of the release server as the reason for a missing image. Other errors stay as they are.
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

/// What to do about a registry's refusal.
fn registry_advice(answer: &str) -> String {
    if LOGIN_REFUSALS.iter().any(|phrase| answer.contains(phrase)) {
        "run `docker login`".to_owned()
    } else {
        format!("let the engine reach the registry, name a mirror in {LIST_VARIABLE}")
    }
}

/// The command that compiles a node image.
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

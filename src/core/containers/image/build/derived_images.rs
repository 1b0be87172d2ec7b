//! Derives the images that nobody publishes from those that are published: a node image with another release or another etcd, and an image
//! of etcd without Kubernetes. The engine's builder does it, so it needs neither root nor Go.

use std::io;
use std::path::Path;

use super::plan::ETCD_IMAGE_PASSWD;
use super::variant_files::VariantFiles;
use super::variant_request::VariantRequest;
use crate::engine::{Image, TarBuilder, label};
use crate::image::container::dockerfile::DockerfileBuild;
use crate::image::container::dockerfile_writer::{
    CHANGED_FILES_DIR, DockerfileWriter, EXPORT_DIR, SCRIPT_DIR, ScriptCommand, format_label,
};
use crate::image::error::{ImageError, PathContext};
use crate::image::lookup::local_images::image_reference;
use crate::image::session::Session;
use crate::image::version::Version;

/// The contents of a node image that is derived.
pub(crate) struct NodeRecipe<'a> {
    pub(crate) base: &'a Image,
    pub(crate) kubernetes: &'a Version,
    /// The files of that Kubernetes version. `None` if the base image already has the version.
    pub(crate) release: Option<&'a VariantFiles>,
    pub(crate) etcd: &'a Version,
    /// An image that contains only that version of etcd. `None` if the base image already has the version.
    pub(crate) etcd_image: Option<&'a Image>,
}

impl NodeRecipe<'_> {
    /// Lets the engine build the node image under this name.
    pub(crate) async fn build(&self, session: Session<'_>, name: &str) -> Result<(), ImageError> {
        let build = DockerfileBuild::new(session)?;
        let files = self
            .pack_files()
            .path_context("read the files for", Path::new(name))?;
        let dockerfile = self.dockerfile(&build.label());
        build.run(name, &dockerfile, files).await
    }

    /// Packs the files from which the engine builds the image: those of the Kubernetes release, if it is replaced, and
    /// a file with the version of etcd.
    fn pack_files(&self) -> io::Result<TarBuilder> {
        // Have the build also pull the images that kubeadm needs besides those of the release, such as CoreDNS.
        let pack_options = VariantRequest {
            pulls_additional_images: true,
            ..VariantRequest::default()
        };
        let no_files = VariantFiles::default();
        let release_files = self.release.unwrap_or(&no_files);
        let mut archive = release_files.pack(&pack_options)?;

        let etcd_version = self.etcd.to_string();
        // The build's script reads this file, and installs it in the image as `/kind/etcd-version`.
        archive.add_file("/work/etcd-version", 0o644, etcd_version.as_bytes())?;
        Ok(archive)
    }

    /// Writes the Dockerfile of a node image that is the base image with another Kubernetes release or another etcd.
    /// `build_label` is the `KEY="VALUE"` by which the clean-up finds the images of this build.
    fn dockerfile(&self, build_label: &str) -> String {
        const ETCD_STAGE: &str = "etcd";
        const FILES_STAGE: &str = "files";
        const WORK_STAGE: &str = "work";

        let mut dockerfile = DockerfileWriter::default();
        if let Some(image) = self.etcd_image {
            // This stage has no steps. It only lets a later stage copy etcd's files.
            dockerfile.begin_stage(ETCD_STAGE, image_reference(image));
        }

        // Add the programs of the release to the base image.
        let kubernetes_label = format_label(label::KUBERNETES, &self.kubernetes.tagged());
        let etcd_label = format_label(label::ETCD, &self.etcd.to_string());
        dockerfile.begin_stage(FILES_STAGE, image_reference(self.base));
        dockerfile.set_labels(&[build_label, &kubernetes_label, &etcd_label]);
        if self.release.is_some() {
            dockerfile.copy_context_files_to_root();
        }

        // Let a script import etcd and the release's images into containerd's store.
        dockerfile.begin_stage(WORK_STAGE, FILES_STAGE);
        dockerfile.copy_helper_script();
        if self.etcd_image.is_some() {
            dockerfile.copy_from_stage(ETCD_STAGE, "/", &format!("{SCRIPT_DIR}/etcd"));
        }
        dockerfile.run_helper_script(ScriptCommand::ApplyChanges);

        // Keep the files that the script has changed, but not the script and its input.
        dockerfile.begin_final_stage_from(FILES_STAGE);
        dockerfile.copy_from_stage(WORK_STAGE, CHANGED_FILES_DIR, "/");
        dockerfile.finish()
    }
}

/// Where etcd's programs come from.
pub(crate) enum EtcdSource {
    NodeImage(Image),
    OfficialImage(Image),
}

impl EtcdSource {
    pub(crate) fn image(&self) -> &Image {
        match self {
            Self::NodeImage(image) | Self::OfficialImage(image) => image,
        }
    }

    /// Builds an image that contains only etcd, with the programs from this source. The image has the same layout as
    /// one from `joinder build etcd-image`.
    pub(crate) async fn build_etcd_image(
        &self,
        session: Session<'_>,
        name: &str,
        version: &Version,
    ) -> Result<(), ImageError> {
        let build = DockerfileBuild::new(session)?;
        let dockerfile = self.dockerfile(&build.label(), version);
        let files =
            pack_etcd_base_files().path_context("pack the build context of", Path::new(name))?;
        build.run(name, &dockerfile, files).await
    }

    /// Writes the Dockerfile that copies etcd's programs from the source image into an empty image. `build_label` is the
    /// `KEY="VALUE"` by which the clean-up finds the images of this build.
    fn dockerfile(&self, build_label: &str, version: &Version) -> String {
        const SOURCE_STAGE: &str = "source";

        let mut dockerfile = DockerfileWriter::default();
        dockerfile.begin_stage(SOURCE_STAGE, image_reference(self.image()));
        let programs_dir = match self {
            Self::OfficialImage(_) => "/usr/local/bin",
            // A node image has etcd only inside containerd's store, from which a script has to export it first.
            Self::NodeImage(_) => {
                // Only this source adds steps to the stage, and so creates images that the clean-up has to find.
                dockerfile.set_labels(&[build_label]);
                dockerfile.copy_helper_script();
                dockerfile.run_helper_script(ScriptCommand::ExportEtcd(version));
                EXPORT_DIR
            }
        };

        let etcd_label = format_label(label::ETCD, &version.to_string());
        dockerfile.begin_final_stage_from("scratch");
        dockerfile.set_labels(&[build_label, &etcd_label]);
        dockerfile.copy_context_files_to_root();
        dockerfile.copy_from_stage(SOURCE_STAGE, &format!("{programs_dir}/"), "/usr/local/bin/");
        dockerfile.set_entrypoint("/usr/local/bin/etcd");
        dockerfile.finish()
    }
}

/// Packs what an image of etcd needs besides the programs: `/etc/passwd`, and some empty folders.
fn pack_etcd_base_files() -> io::Result<TarBuilder> {
    let mut archive = TarBuilder::default();
    archive.add_file("/files/etc/passwd", 0o644, ETCD_IMAGE_PASSWD.as_bytes())?;

    // The archive only contains folders that have a file in them, so an empty `.keep` file is added to each.
    for folder in ["var/lib", "var/log", "tmp", "root"] {
        archive.add_file(&format!("/files/{folder}/.keep"), 0o644, b"")?;
    }
    Ok(archive)
}

//! Derives the images that nobody publishes from those that are published: a node image with another release or another etcd, and an image
//! of etcd without Kubernetes. The engine's builder does it, so it needs neither root nor Go.

use std::io;
use std::path::Path;

use super::plan::ETCD_IMAGE_PASSWD;
use super::variant_files::VariantFiles;
use super::variant_request::VariantRequest;
use crate::engine::label::{ETCD, KUBERNETES};
use crate::engine::{Image, TarBuilder};
use crate::image::container::dockerfile::{DockerfileBuild, SCRIPT_DIR};
use crate::image::error::{ImageError, PathContext};
use crate::image::lookup::local_images::image_reference;
use crate::image::session::Session;
use crate::image::version::Version;

/// The contents of a node image that is derived.
pub(crate) struct NodeRecipe<'a> {
    pub(crate) base: &'a Image,
    pub(crate) kubernetes: &'a Version,
    /// The files of that version, unless the base has it.
    pub(crate) release: Option<&'a VariantFiles>,
    pub(crate) etcd: &'a Version,
    /// An image of that version of etcd alone, unless the base has it.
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

    /// Packs what the Dockerfile copies: the files of the release, if there is one, and the version of etcd that the
    /// script `images/variant` records in the image.
    fn pack_files(&self) -> io::Result<TarBuilder> {
        let request = VariantRequest {
            pulls_additional_images: true,
            ..VariantRequest::default()
        };
        let mut archive = match self.release {
            Some(release) => release.pack(&request)?,
            None => VariantFiles::default().pack(&request)?,
        };

        let etcd_version = self.etcd.to_string();
        archive.add_file("/work/etcd-version", 0o644, etcd_version.as_bytes())?;
        Ok(archive)
    }

    /// The Dockerfile of the node image. Its stage `files` is the base image plus the programs of the release. In the
    /// stage `work`, the script `images/variant` imports the release's images and etcd into containerd's store, and
    /// collects what has changed in the folder `new`. The result is `files` plus that folder, without the script.
    fn dockerfile(&self, build_label: &str) -> String {
        let mut lines = Vec::new();
        if let Some(image) = self.etcd_image {
            lines.push(format!("FROM {} AS etcd", image_reference(image)));
        }

        let kubernetes = self.kubernetes.tagged();
        let etcd = self.etcd;
        lines.push(format!("FROM {} AS files", image_reference(self.base)));
        lines.push(format!(
            r#"LABEL {build_label} {KUBERNETES}="{kubernetes}" {ETCD}="{etcd}""#
        ));
        if self.release.is_some() {
            lines.push("COPY files /".to_owned());
        }

        lines.push("FROM files AS work".to_owned());
        lines.push(format!("COPY work {SCRIPT_DIR}"));
        if self.etcd_image.is_some() {
            lines.push(format!("COPY --from=etcd / {SCRIPT_DIR}/etcd"));
        }
        lines.push(format!("RUN {SCRIPT_DIR}/run new"));

        lines.push("FROM files".to_owned());
        lines.push(format!("COPY --from=work {SCRIPT_DIR}/new /"));
        lines.join("\n") + "\n"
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

    /// Builds an image of etcd without Kubernetes from this source. It has the same layout as one of `joinder build
    /// etcd-image`.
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

    /// The Dockerfile that copies etcd's programs from the source image into an empty one. A node image has them only
    /// inside containerd's store, so the script `images/variant` first extracts them into its folder `out`.
    fn dockerfile(&self, build_label: &str, version: &Version) -> String {
        let mut lines = vec![format!("FROM {} AS source", image_reference(self.image()))];
        let programs_dir = match self {
            Self::OfficialImage(_) => "/usr/local/bin".to_owned(),
            Self::NodeImage(_) => {
                lines.push(format!("LABEL {build_label}"));
                lines.push(format!("COPY work {SCRIPT_DIR}"));
                lines.push(format!("RUN {SCRIPT_DIR}/run take_etcd {version}"));
                format!("{SCRIPT_DIR}/out")
            }
        };

        lines.push("FROM scratch".to_owned());
        lines.push(format!(r#"LABEL {build_label} {ETCD}="{version}""#));
        lines.push("COPY files /".to_owned());
        lines.push(format!(
            "COPY --from=source {programs_dir}/ /usr/local/bin/"
        ));
        lines.push(r#"ENTRYPOINT ["/usr/local/bin/etcd"]"#.to_owned());
        lines.join("\n") + "\n"
    }
}

/// Packs what an image of etcd needs besides the programs: `/etc/passwd`, and some empty folders.
fn pack_etcd_base_files() -> io::Result<TarBuilder> {
    let mut archive = TarBuilder::default();
    archive.add_file("/files/etc/passwd", 0o644, ETCD_IMAGE_PASSWD.as_bytes())?;

    // The archive only gets the folders that have a file, so each gets an empty one.
    for folder in ["var/lib", "var/log", "tmp", "root"] {
        archive.add_file(&format!("/files/{folder}/.keep"), 0o644, b"")?;
    }
    Ok(archive)
}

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
    pub(crate) async fn build(&self, session: Session<'_>, name: &str) -> Result<(), ImageError> {
        let build = DockerfileBuild::new(session)?;
        let context = self
            .build_context()
            .path_context("read the files for", Path::new(name))?;
        let dockerfile = self.dockerfile(&build.label());
        build.run(name, &dockerfile, context).await
    }

    fn build_context(&self) -> io::Result<TarBuilder> {
        let request = VariantRequest {
            pulls_additional_images: true,
            ..VariantRequest::default()
        };
        let mut context = match self.release {
            Some(release) => release.build_context(&request)?,
            None => VariantFiles::default().build_context(&request)?,
        };

        context.add_file(
            "/work/etcd-version",
            0o644,
            self.etcd.to_string().as_bytes(),
        )?;
        Ok(context)
    }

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

    /// Makes an image with the layout that `joinder build etcd-image` gives.
    pub(crate) async fn build_etcd_image(
        &self,
        session: Session<'_>,
        name: &str,
        version: &Version,
    ) -> Result<(), ImageError> {
        let build = DockerfileBuild::new(session)?;
        let dockerfile = self.dockerfile(&build.label(), version);
        let context =
            etcd_build_context().path_context("pack the build context of", Path::new(name))?;
        build.run(name, &dockerfile, context).await
    }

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

fn etcd_build_context() -> io::Result<TarBuilder> {
    let mut context = TarBuilder::default();
    context.add_file("/files/etc/passwd", 0o644, ETCD_IMAGE_PASSWD.as_bytes())?;

    // an archive creates the folders of its files
    for folder in ["var/lib", "var/log", "tmp", "root"] {
        context.add_file(&format!("/files/{folder}/.keep"), 0o644, b"")?;
    }
    Ok(context)
}

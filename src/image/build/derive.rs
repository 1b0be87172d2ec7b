//! Derives the images that nobody publishes from those that are published: a node image with another release or another etcd, and an image
//! of etcd without Kubernetes. The engine's builder does it, so it needs neither root nor Go.

use std::io;
use std::path::Path;

use super::containers::{Build, Say, WORK};
use super::etcd::PASSWD;
use super::variant::{Sources, VariantRequest};
use crate::engine::label::{ETCD, KUBERNETES};
use crate::engine::{Archive, Image, Runtime};
use crate::image::error::{ImageError, OnPath};
use crate::image::lookup::local_images::reference;
use crate::image::version::Version;
use crate::sys::stop::Stop;

/// The contents of a node image that is derived.
pub(crate) struct NodeRecipe<'a> {
    pub(crate) base: &'a Image,
    pub(crate) kubernetes: &'a Version,
    /// The files of that version, unless the base has it.
    pub(crate) release: Option<&'a Sources>,
    pub(crate) etcd: &'a Version,
    /// An image of that version of etcd alone, unless the base has it.
    pub(crate) etcd_image: Option<&'a Image>,
}

/// Where etcd's programs come from.
pub(crate) enum EtcdSource {
    NodeImage(Image),
    /// etcd's own image.
    Published(Image),
}

pub(crate) async fn node_image(
    name: &str,
    recipe: &NodeRecipe<'_>,
    runtime: &dyn Runtime,
    stop: &Stop,
    say: &Say<'_>,
) -> Result<(), ImageError> {
    let build = Build::new(runtime, stop)?;
    let context = node_context(recipe).on("read the files for", Path::new(name))?;
    build
        .run(name, &node_dockerfile(recipe, &build.label()), context, say)
        .await
}

fn node_context(recipe: &NodeRecipe<'_>) -> io::Result<Archive> {
    let request = VariantRequest {
        additional: true,
        ..VariantRequest::default()
    };
    let mut context = recipe
        .release
        .unwrap_or(&Sources::default())
        .context(&request)?;
    context.file(
        "/work/etcd-version",
        0o644,
        recipe.etcd.to_string().as_bytes(),
    )?;
    Ok(context)
}

fn node_dockerfile(recipe: &NodeRecipe<'_>, build_label: &str) -> String {
    let mut lines = Vec::new();
    lines.extend(
        recipe
            .etcd_image
            .map(|image| format!("FROM {} AS etcd", reference(image))),
    );

    lines.push(format!("FROM {} AS files", reference(recipe.base)));
    lines.push(format!(
        r#"LABEL {build_label} {KUBERNETES}="{}" {ETCD}="{}""#,
        recipe.kubernetes.tagged(),
        recipe.etcd
    ));
    lines.extend(recipe.release.map(|_| "COPY files /".to_owned()));

    lines.push(format!("FROM files AS work\nCOPY work {WORK}"));
    lines.extend(
        recipe
            .etcd_image
            .map(|_| format!("COPY --from=etcd / {WORK}/etcd")),
    );
    lines.push(format!("RUN {WORK}/run new"));

    lines.push(format!("FROM files\nCOPY --from=work {WORK}/new /\n"));
    lines.join("\n")
}

/// Makes an image with the layout that `joinder build etcd-image` gives.
pub(crate) async fn etcd_image(
    name: &str,
    version: &Version,
    source: &EtcdSource,
    runtime: &dyn Runtime,
    stop: &Stop,
    say: &Say<'_>,
) -> Result<(), ImageError> {
    let build = Build::new(runtime, stop)?;
    let label = build.label();
    let (first_stage, programs) = match source {
        EtcdSource::Published(image) => (
            format!("FROM {} AS source", reference(image)),
            "/usr/local/bin".to_owned(),
        ),
        EtcdSource::NodeImage(image) => (
            format!(
                "FROM {} AS source\nLABEL {label}\nCOPY work {WORK}\nRUN {WORK}/run take_etcd {version}",
                reference(image)
            ),
            format!("{WORK}/out"),
        ),
    };
    let dockerfile = format!(
        "{first_stage}\n\
         FROM scratch\nLABEL {label} {ETCD}=\"{version}\"\nCOPY files /\nCOPY --from=source {programs}/ /usr/local/bin/\n\
         ENTRYPOINT [\"/usr/local/bin/etcd\"]\n"
    );

    build
        .run(
            name,
            &dockerfile,
            etcd_context().on("pack the build context of", Path::new(name))?,
            say,
        )
        .await
}

fn etcd_context() -> io::Result<Archive> {
    let mut context = Archive::default();
    context.file("/files/etc/passwd", 0o644, PASSWD.as_bytes())?;
    // an archive creates the folders of its files
    for folder in ["var/lib", "var/log", "tmp", "root"] {
        context.file(&format!("/files/{folder}/.keep"), 0o644, b"")?;
    }
    Ok(context)
}

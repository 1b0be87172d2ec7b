//! Node images with Cluster API's managers, for a management cluster of one node.

use std::path::{Path, PathBuf};

use super::containers::Say;
use super::from_plan::{Built, Cache};
use super::go_modules::{fetch, go};
use super::host::{self, Need, run};
use super::plan::{Source, full_name, key};
use super::variant::{CopiedPath, VariantRequest, build_variant};
use crate::engine::Runtime;
use crate::image::default_versions::{CLUSTER_API, CLUSTER_API_NAME};
use crate::image::error::{ImageError, OnPath};
use crate::image::lookup::local_images;
use crate::image::provider::ImageProvider;
use crate::image::version::Version;
use crate::sys::stop::Stop;

/// The folder in the image.
pub const CLUSTER_API_HOME: &str = "/cluster-api";

const MODULE: &str = "sigs.k8s.io/cluster-api";
/// The managers, and the folder of each in the source. Before 1.14 the core manager was in the root folder.
pub const CLUSTER_API_MANAGERS: [(&str, &str); 3] = [
    ("core", "core"),
    ("bootstrap", "bootstrap/kubeadm"),
    ("control-plane", "controlplane/kubeadm"),
];
const FILES: [(&str, &str); 2] = [
    ("start", include_str!("../../../images/cluster-api/start")),
    (
        "crds.yaml",
        include_str!("../../../images/cluster-api/crds.yaml"),
    ),
];
/// Disk space in bytes for Go's cache and three programs.
const ROOM: u64 = 2 << 30;

/// Compiles the managers, and adds them to the default node image. The tag is the version, or `dev` for a folder.
///
/// # Errors
/// Any [`ImageError`].
pub async fn build_cluster_api(
    source: &Source,
    runtime: &dyn Runtime,
    cache: &Path,
    stop: &Stop,
    say: &Say<'_>,
) -> Result<Built, ImageError> {
    let (version, folder) = match source {
        Source::Go(text) => (
            Some(Version::parse("Cluster API version", text, CLUSTER_API)?),
            Path::new(""),
        ),
        Source::Dir(folder) => (None, folder.as_path()),
    };
    let tag = version
        .as_ref()
        .map_or_else(|| "dev".to_owned(), Version::tagged);
    let name = full_name(&format!("{CLUSTER_API_NAME}:{tag}"))?;
    if version.is_some()
        && runtime
            .image(&name)
            .await
            .is_ok_and(|image| image.is_some())
    {
        return Ok(Built {
            name,
            reused: true,
            left: Vec::new(),
        });
    }
    let base = ImageProvider::new(runtime, stop, say)?
        .node_image(None, None)
        .await?;
    let (root, key) = (
        Cache::open(&cache.join("image"))?,
        key(&["cluster-api", &tag]),
    );
    host::check(
        Need {
            go: true,
            bytes: ROOM,
            ..Need::default()
        },
        &root.root,
        None,
    )?;
    let made = root.scratch("cluster-api", &key, stop, say, async |dir| {
        let from = match &version {
            Some(version) => fetch(MODULE, version, dir, stop).await?.dir,
            None => folder.canonicalize().on("read", folder)?,
        };
        say(&format!(
            "{name}: compiling the managers in {}",
            from.display()
        ));
        let paths = compile(&from, version.as_ref(), dir, stop).await?;
        let request = VariantRequest {
            image: name.clone(),
            base: local_images::reference(&base).to_owned(),
            paths,
            ..VariantRequest::default()
        };
        build_variant(&request, runtime, cache, stop, say).await
    });
    let (mut built, left) = made.await?;
    built.left.extend(left);
    Ok(built)
}

/// Compiles the managers into `dir`; returns what the image needs.
async fn compile(
    from: &Path,
    version: Option<&Version>,
    dir: &Path,
    stop: &Stop,
) -> Result<Vec<CopiedPath>, ImageError> {
    let version_flag =
        version.map(|version| format!(" -X {MODULE}/version.gitVersion={}", version.tagged()));
    let flags = format!("-s -w{}", version_flag.unwrap_or_default());
    let mut argv = vec!["go", "build"];
    let (go_mod, modfile) = (
        dir.join("go.mod"),
        format!("-modfile={}", dir.join("go.mod").display()),
    );
    if let Some(version) = version {
        // a released module lacks the folder of its second module
        let text = std::fs::read_to_string(from.join("go.mod")).on("read", from)?;
        let api = format!("{MODULE}/api => {MODULE}/api {}", version.tagged());
        std::fs::write(
            &go_mod,
            text.replace(&format!("{MODULE}/api => ./api"), &api),
        )
        .on("write", &go_mod)?;
        let sums = dir.join("go.sum");
        std::fs::read(from.join("go.sum"))
            .and_then(|text| std::fs::write(&sums, text))
            .on("write", &sums)?;
        argv.push(&modfile);
    }
    let copied = |from: PathBuf, to: &str| CopiedPath {
        from,
        to: format!("{CLUSTER_API_HOME}/{to}"),
    };
    let mut paths = Vec::new();
    for (name, folder) in CLUSTER_API_MANAGERS {
        let folder = Some(from.join(folder))
            .filter(|folder| folder.join("main.go").exists())
            .unwrap_or_else(|| from.to_owned());
        if !folder.join("config/crd").is_dir() {
            let why = "it has no manager and no config/crd";
            return Err(ImageError::Other(format!(
                "{} is not the source of Cluster API: {why}",
                folder.display()
            )));
        }
        let program = dir.join(name);
        let (output, package) = (program.display().to_string(), folder.display().to_string());
        let build = [&argv[..], &["-ldflags", &flags, "-o", &output, &package]].concat();
        run(
            &go(
                format!("build Cluster API's manager {name}"),
                from,
                if version.is_some() { "mod" } else { "readonly" },
                &build,
            ),
            stop,
        )
        .await?;
        paths.push(copied(program, &format!("bin/{name}")));
        paths.push(copied(folder.join("config"), name));
    }
    for (name, text) in FILES {
        let path = dir.join(name);
        std::fs::write(&path, text).on("write", &path)?;
        paths.push(copied(path, name));
    }
    Ok(paths)
}

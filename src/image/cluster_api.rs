//! Builds node images with Cluster API's managers, for a management cluster of one node.

use std::fs;
use std::path::{Path, PathBuf};

use super::build::cache::{Cache, CacheEntry, cache_key};
use super::build::go_modules::{GoModAccess, download_module, go_command};
use super::build::{BinarySource, BuiltImage, CopiedPath, VariantRequest, build_variant};
use super::default_versions::{CLUSTER_API, CLUSTER_API_REPOSITORY};
use super::error::{ImageError, PathContext};
use super::host::files::write_text;
use super::host::requirements::Requirements;
use super::lookup::local_images::image_reference;
use super::name::full_name;
use super::provider::ImageProvider;
use super::session::{OnProgress, Session};
use super::version::Version;
use crate::engine::ContainerEngine;
use crate::sys::stop::Stop;

/// The folder in the image.
pub const CLUSTER_API_HOME: &str = "/cluster-api";

/// The managers, and the folder of each in the source. Before 1.14 the core manager is in the root folder.
pub const CLUSTER_API_MANAGERS: [(&str, &str); 3] = [
    ("core", "core"),
    ("bootstrap", "bootstrap/kubeadm"),
    ("control-plane", "controlplane/kubeadm"),
];

const MODULE: &str = "sigs.k8s.io/cluster-api";
/// Names and contents.
const EMBEDDED_FILES: [(&str, &str); 2] = [
    ("start", include_str!("../../images/cluster-api/start")),
    (
        "crds.yaml",
        include_str!("../../images/cluster-api/crds.yaml"),
    ),
];
/// For Go's cache and three programs.
const REQUIRED_DISK_BYTES: u64 = 2 << 30;

/// Compiles the managers, and adds them to the default node image. The tag is the version, or `dev` for a folder.
pub async fn build_cluster_api_image(
    source: &BinarySource,
    engine: &dyn ContainerEngine,
    cache_dir: &Path,
    stop: &Stop,
    on_progress: &OnProgress<'_>,
) -> Result<BuiltImage, ImageError> {
    let source = ManagerSource::resolve(source)?;
    let tag = source.image_tag();
    let name = full_name(&format!("{CLUSTER_API_REPOSITORY}:{tag}"))?;

    // a folder may have changed since the last build
    if let ManagerSource::Release(_) = source
        && let Ok(Some(_)) = engine.inspect_image(&name).await
    {
        return Ok(BuiltImage::existing(name));
    }

    let provider = ImageProvider::new(engine, stop, on_progress)?;
    let base = provider.node_image(None, None).await?;

    let cache = Cache::open(cache_dir)?;
    let requirements = Requirements {
        compiles_go: true,
        disk_bytes: REQUIRED_DISK_BYTES,
        ..Requirements::default()
    };
    requirements.check(cache.root())?;

    let entry = CacheEntry {
        name: "cluster-api",
        key: &cache_key(&["cluster-api", &tag]),
    };
    let lock = cache.lock(entry, stop, on_progress).await?;
    let work_dir = lock.create_work_dir()?;

    let build = ManagerBuild {
        session: Session {
            engine,
            stop,
            on_progress,
        },
        source,
        work_dir: work_dir.path(),
    };
    let result = build
        .build_image(name, image_reference(&base), cache_dir)
        .await;

    let leftovers = work_dir.remove();
    let mut built = result.map_err(|error| error.with_leftovers(&leftovers))?;
    built.leftovers.extend(leftovers);
    Ok(built)
}

enum ManagerSource {
    Release(Version),
    Checkout(PathBuf),
}

impl ManagerSource {
    fn resolve(source: &BinarySource) -> Result<Self, ImageError> {
        match source {
            BinarySource::Version(text) => {
                Version::parse("Cluster API version", text, CLUSTER_API).map(Self::Release)
            }
            BinarySource::Dir(folder) => Ok(Self::Checkout(folder.clone())),
        }
    }

    fn image_tag(&self) -> String {
        match self {
            Self::Release(version) => version.tagged(),
            Self::Checkout(_) => "dev".to_owned(),
        }
    }
}

struct ManagerBuild<'a> {
    session: Session<'a>,
    source: ManagerSource,
    work_dir: &'a Path,
}

impl ManagerBuild<'_> {
    async fn build_image(
        &self,
        name: String,
        base: &str,
        cache_dir: &Path,
    ) -> Result<BuiltImage, ImageError> {
        let Session {
            engine,
            stop,
            on_progress,
        } = self.session;
        let source_dir = match &self.source {
            ManagerSource::Release(version) => {
                download_module(MODULE, version, self.work_dir, stop)
                    .await?
                    .dir
            }
            ManagerSource::Checkout(folder) => {
                folder.canonicalize().path_context("read", folder)?
            }
        };

        on_progress(&format!(
            "{name}: compiling the managers in {}",
            source_dir.display()
        ));
        let paths = self.prepare_files(&source_dir).await?;

        let request = VariantRequest {
            name,
            base_image: base.to_owned(),
            copied_paths: paths,
            ..VariantRequest::default()
        };
        build_variant(&request, engine, cache_dir, stop, on_progress).await
    }

    /// Compiles the managers; returns everything that the image needs.
    async fn prepare_files(&self, source_dir: &Path) -> Result<Vec<CopiedPath>, ImageError> {
        if let ManagerSource::Release(version) = &self.source {
            self.write_module_files(source_dir, version)?;
        }

        let mut paths = Vec::new();
        for (manager, subfolder) in CLUSTER_API_MANAGERS {
            let package_dir = find_manager_package(source_dir, subfolder)?;
            let program = self
                .compile_manager(manager, source_dir, &package_dir)
                .await?;
            paths.push(copy_to_home(program, &format!("bin/{manager}")));
            paths.push(copy_to_home(package_dir.join("config"), manager));
        }

        for (name, text) in EMBEDDED_FILES {
            let path = self.work_dir.join(name);
            write_text(&path, text)?;
            paths.push(copy_to_home(path, name));
        }
        Ok(paths)
    }

    /// A released module lacks the folder of its second module, so it needs a `go.mod` that names that module's release.
    fn write_module_files(&self, source_dir: &Path, version: &Version) -> Result<(), ImageError> {
        let original =
            fs::read_to_string(source_dir.join("go.mod")).path_context("read", source_dir)?;
        let local_api = format!("{MODULE}/api => ./api");
        let released_api = format!("{MODULE}/api => {MODULE}/api {}", version.tagged());
        write_text(
            &self.work_dir.join("go.mod"),
            &original.replace(&local_api, &released_api),
        )?;

        let go_sum = self.work_dir.join("go.sum");
        fs::read(source_dir.join("go.sum"))
            .and_then(|sums| fs::write(&go_sum, sums))
            .path_context("write", &go_sum)
    }

    /// Returns the path of the program.
    async fn compile_manager(
        &self,
        manager: &str,
        source_dir: &Path,
        package_dir: &Path,
    ) -> Result<PathBuf, ImageError> {
        let action = format!("build Cluster API's manager {manager}");
        let go_build = match &self.source {
            ManagerSource::Release(version) => {
                let modfile = format!("-modfile={}", self.work_dir.join("go.mod").display());
                let linker_flags =
                    format!("-s -w -X {MODULE}/version.gitVersion={}", version.tagged());
                let argv = ["go", "build", &modfile, "-ldflags", &linker_flags];
                go_command(action, source_dir, GoModAccess::Update, &argv)
            }
            ManagerSource::Checkout(_) => {
                let argv = ["go", "build", "-ldflags", "-s -w"];
                go_command(action, source_dir, GoModAccess::ReadOnly, &argv)
            }
        };

        let program = self.work_dir.join(manager);
        let output = program.display().to_string();
        let package = package_dir.display().to_string();
        go_build
            .args(&["-o", &output, &package])
            .run(self.session.stop)
            .await?;
        Ok(program)
    }
}

fn find_manager_package(source_dir: &Path, subfolder: &str) -> Result<PathBuf, ImageError> {
    let mut folder = source_dir.join(subfolder);
    if !folder.join("main.go").exists() {
        source_dir.clone_into(&mut folder);
    }

    if !folder.join("config/crd").is_dir() {
        return Err(ImageError::NotClusterApi { folder });
    }
    Ok(folder)
}

fn copy_to_home(source: PathBuf, relative_destination: &str) -> CopiedPath {
    CopiedPath {
        source,
        destination: format!("{CLUSTER_API_HOME}/{relative_destination}"),
    }
}

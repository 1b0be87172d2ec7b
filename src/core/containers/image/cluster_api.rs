//! Builds node images with Cluster API's managers, for a management cluster of one node.

use std::fs;
use std::path::{Path, PathBuf};

use super::build::cache::{Cache, CacheEntry, WorkDir, cache_key};
use super::build::go_modules::{GoModAccess, download_module, go_command};
use super::build::{
    BinarySource, BuiltImage, CopiedPath, STRIP_SYMBOLS, VariantRequest, build_variant,
};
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
use joinder_system::stop::Stop;

/// The folder in the image that has the managers and their manifests.
pub const CLUSTER_API_HOME: &str = "/cluster-api";

/// The name of the manager that reconciles a `KubeadmControlPlane`.
pub const CONTROL_PLANE_MANAGER: &str = "control-plane";

/// One of Cluster API's controller programs.
#[derive(Clone, Copy, Debug)]
pub struct ClusterApiManager {
    /// The name of its program, and of the folder with its manifests, in the image.
    pub name: &'static str,
    /// Its Go package in Cluster API's source. Before 1.14 the core manager is in the root folder instead.
    source_subfolder: &'static str,
}

pub const CLUSTER_API_MANAGERS: [ClusterApiManager; 3] = [
    ClusterApiManager {
        name: "core",
        source_subfolder: "core",
    },
    ClusterApiManager {
        name: "bootstrap",
        source_subfolder: "bootstrap/kubeadm",
    },
    ClusterApiManager {
        name: CONTROL_PLANE_MANAGER,
        source_subfolder: "controlplane/kubeadm",
    },
];

const MODULE: &str = "sigs.k8s.io/cluster-api";
/// The kinds of joinder's own infrastructure provider.
const PROVIDER_CRDS: &str = include_str!("../../../../images/cluster-api/crds.yaml");
/// For Go's cache and three programs.
const REQUIRED_DISK_BYTES: u64 = 2 << 30;

/// Compiles Cluster API's managers (its controller programs), and builds an image that is the default node image plus
/// those programs.
///
/// The image's tag is the version of Cluster API, or `dev` if the source is a local checkout.
pub async fn build_cluster_api_image(
    source: &BinarySource,
    engine: &dyn ContainerEngine,
    cache_dir: &Path,
    stop: &Stop,
    on_progress: &OnProgress<'_>,
) -> Result<BuiltImage, ImageError> {
    let manager_source = ManagerSource::resolve(source)?;
    let tag = manager_source.image_tag();
    let name = full_name(&format!("{CLUSTER_API_REPOSITORY}:{tag}"))?;

    // The image of a release is built only once. A checkout is always built, because it may have changed.
    let is_release = matches!(manager_source, ManagerSource::Release(_));
    if is_release && is_known_to_exist(engine, &name).await {
        return Ok(BuiltImage::existing(name));
    }

    let provider = ImageProvider::new(engine, stop, on_progress)?;
    let base = provider.default_node_image().await?;

    let work_dir = prepare_compile_dir(cache_dir, &tag, stop, on_progress).await?;
    let build = ManagerBuild {
        session: Session {
            engine,
            stop,
            on_progress,
        },
        source: manager_source,
        work_dir: work_dir.path(),
    };
    let result = build
        .build_image(name, image_reference(&base), cache_dir)
        .await;

    // Remove the folder also after a failure. If it cannot be removed, the error or the result says so.
    let leftovers = work_dir.remove();
    let mut built = result.map_err(|error| error.with_leftovers(&leftovers))?;
    built.leftovers.extend(leftovers);
    Ok(built)
}

async fn is_known_to_exist(engine: &dyn ContainerEngine, image: &str) -> bool {
    matches!(engine.inspect_image(image).await, Ok(Some(_)))
}

/// Checks that this machine has Go and enough disk space, and returns an empty folder in which to compile Cluster API.
/// The folder comes with a lock, so this waits while another process builds the image with the same `tag`.
async fn prepare_compile_dir(
    cache_dir: &Path,
    tag: &str,
    stop: &Stop,
    on_progress: &OnProgress<'_>,
) -> Result<WorkDir, ImageError> {
    let cache = Cache::open(cache_dir)?;
    let requirements = Requirements {
        compiles_go: true,
        disk_bytes: REQUIRED_DISK_BYTES,
        ..Requirements::default()
    };
    requirements.check(cache.root())?;

    let entry = CacheEntry {
        name: "cluster-api",
        key: &cache_key(&["cluster-api", tag]),
    };
    let lock = cache.lock(entry, stop, on_progress).await?;
    lock.create_work_dir()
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
    /// Gets the source code of Cluster API, compiles its managers (the controller programs), and builds the image
    /// `name` by adding them to the node image `base`.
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
        let source_dir = self.get_source_dir().await?;

        on_progress(&format!(
            "{name}: compiling the managers in {}",
            source_dir.display()
        ));
        let copied_paths = self.compile_and_list_files(&source_dir).await?;

        let request = VariantRequest {
            name,
            base_image: base.to_owned(),
            copied_paths,
            ..VariantRequest::default()
        };
        build_variant(&request, engine, cache_dir, stop, on_progress).await
    }

    /// The folder with Cluster API's source code. A release is downloaded first.
    async fn get_source_dir(&self) -> Result<PathBuf, ImageError> {
        match &self.source {
            ManagerSource::Release(version) => {
                let module =
                    download_module(MODULE, version, self.work_dir, self.session.stop).await?;
                Ok(module.dir)
            }
            ManagerSource::Checkout(folder) => folder.canonicalize().path_context("read", folder),
        }
    }

    /// Compiles Cluster API's managers (the controller programs), and returns everything that has to be copied into
    /// the image: the programs, their manifests, and the start script and CRDs that are embedded in joinder.
    async fn compile_and_list_files(
        &self,
        source_dir: &Path,
    ) -> Result<Vec<CopiedPath>, ImageError> {
        // A release's `go.mod` refers to a subfolder that its download lacks. A checkout has that folder.
        if let ManagerSource::Release(version) = &self.source {
            self.write_adapted_go_mod(source_dir, version)?;
        }

        let mut paths = Vec::new();
        for manager in CLUSTER_API_MANAGERS {
            let package_dir = find_manager_package(source_dir, manager.source_subfolder)?;
            let program = self
                .compile_manager(manager.name, source_dir, &package_dir)
                .await?;
            let manifests_dir = package_dir.join("config");
            paths.push(copy_to_cluster_api_home(
                program,
                &format!("bin/{}", manager.name),
            ));
            paths.push(copy_to_cluster_api_home(manifests_dir, manager.name));
        }

        paths.push(self.write_provider_crds()?);
        Ok(paths)
    }

    /// Writes the CRDs into the work folder, and returns the request to copy them into the image.
    fn write_provider_crds(&self) -> Result<CopiedPath, ImageError> {
        let name = "crds.yaml";
        let path = self.work_dir.join(name);
        write_text(&path, PROVIDER_CRDS)?;
        Ok(copy_to_cluster_api_home(path, name))
    }

    /// Copies the `go.mod` and `go.sum` of a downloaded release into the work folder, adapted so that the release
    /// compiles.
    ///
    /// The original `go.mod` takes the module `api` from the subfolder `./api`, which a download does not contain.
    /// The copy uses the released version of that module instead.
    fn write_adapted_go_mod(&self, source_dir: &Path, version: &Version) -> Result<(), ImageError> {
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

    /// Compiles one of Cluster API's managers (its controller programs), and returns the path of the program, which is
    /// in the work folder.
    async fn compile_manager(
        &self,
        manager: &str,
        source_dir: &Path,
        package_dir: &Path,
    ) -> Result<PathBuf, ImageError> {
        let action = format!("build Cluster API's manager {manager}");
        let go_build = match &self.source {
            ManagerSource::Release(version) => {
                // Use the adapted `go.mod` from `write_adapted_go_mod` instead of the release's own.
                let modfile = format!("-modfile={}", self.work_dir.join("go.mod").display());
                // `-X` sets the variable from which the program reports its version. A checkout has no version to set.
                let linker_flags = format!(
                    "{STRIP_SYMBOLS} -X {MODULE}/version.gitVersion={}",
                    version.tagged()
                );
                let argv = ["go", "build", &modfile, "-ldflags", &linker_flags];
                go_command(action, source_dir, GoModAccess::Update, &argv)
            }
            ManagerSource::Checkout(_) => {
                let argv = ["go", "build", "-ldflags", STRIP_SYMBOLS];
                go_command(action, source_dir, GoModAccess::ReadOnly, &argv)
            }
        };

        let program = self.work_dir.join(manager);
        let program_arg = program.display().to_string();
        let package_arg = package_dir.display().to_string();
        go_build
            .args(&["-o", &program_arg, &package_arg])
            .run(self.session.stop)
            .await?;
        Ok(program)
    }
}

/// Finds the folder with the `main.go` and the manifests of one of Cluster API's managers (its controller programs).
/// That is `subfolder`, except that before Cluster API 1.14 the core manager is in the root of the source.
fn find_manager_package(source_dir: &Path, subfolder: &str) -> Result<PathBuf, ImageError> {
    let usual_folder = source_dir.join(subfolder);
    let folder = if usual_folder.join("main.go").exists() {
        usual_folder
    } else {
        source_dir.to_owned()
    };

    if !folder.join("config/crd").is_dir() {
        return Err(ImageError::NotClusterApi { folder });
    }
    Ok(folder)
}

/// Returns a request to copy a local file or folder into the image, to `relative_destination` below
/// [`CLUSTER_API_HOME`].
fn copy_to_cluster_api_home(source: PathBuf, relative_destination: &str) -> CopiedPath {
    CopiedPath {
        source,
        destination: format!("{CLUSTER_API_HOME}/{relative_destination}"),
    }
}

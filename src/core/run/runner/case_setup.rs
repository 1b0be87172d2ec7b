//! From a planned case to the context that its steps run in.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::Mutex;

use super::cluster_options::ClusterOptions;
use super::frontend::Frontend;
use super::images::provide_images;
use super::schedule::ScheduledCase;
use super::setup_error::SetupError;
use joinder_checks::plan::{Plan, Task};
use joinder_cluster::kubeadm::overrides::KubeadmOverrides;
use joinder_cluster::node::{FileOverrides, find_netem_problem};
use joinder_cluster::{ClusterImages, CreateError, ExistingCluster};
use joinder_containers::engine::label::{self, Lifetime};
use joinder_containers::engine::timeouts::TimeoutEngine;
use joinder_containers::engine::{Container, ContainerEngine, EngineInfo};
use joinder_containers::image::ImageProvider;
use joinder_model::event::upstream::kubeadm::warn_of_untested_version;
use joinder_model::state::Bus;
use joinder_steps::fault::FaultManager;
use joinder_steps::step::CaseContext;
use joinder_system::stop::Stop;
use joinder_system::wait::timeout;

/// Time limit for removing a cluster.
pub const REMOVAL_TIMEOUT: Duration = Duration::from_mins(2);

const NEIGHBOUR_COUNT_TIMEOUT: Duration = Duration::from_secs(2);
const ELF_MAGIC: &[u8] = b"\x7fELF";

/// A container engine that has answered, and what the cases that use it at the same time have to share.
pub struct ConnectedEngine {
    pub runtime: Arc<dyn ContainerEngine>,
    pub info: EngineInfo,
    /// Held while a case gets its images, so that each is pulled or built once.
    image_lock: Mutex<()>,
    /// The number of cases that this process is running.
    running_cases: AtomicUsize,
    /// Those that a case has shown already.
    version_warnings: Mutex<BTreeSet<String>>,
}

impl ConnectedEngine {
    pub fn new(runtime: Arc<dyn ContainerEngine>, info: EngineInfo) -> Self {
        Self {
            runtime,
            info,
            image_lock: Mutex::new(()),
            running_cases: AtomicUsize::new(0),
            version_warnings: Mutex::default(),
        }
    }

    /// For cases that create no nodes, whose commands may start the engine.
    pub(super) fn not_running_yet() -> Self {
        Self::new(Arc::new(TimeoutEngine::default()), EngineInfo::default())
    }

    /// Runs the `work` of a case, and counts the other clusters that use the engine before and after it. The higher
    /// count is returned.
    pub(super) async fn count_neighbours_during<T>(
        &self,
        own_cluster: &str,
        work: impl Future<Output = T>,
    ) -> WithNeighbours<T> {
        // While this guard lives, other cases of this process count this one as their neighbour.
        let _running = RunningCaseGuard::new(&self.running_cases);

        let at_start = self.count_neighbours(own_cluster).await;
        let result = work.await;
        let at_end = self.count_neighbours(own_cluster).await;
        WithNeighbours {
            result,
            neighbours: at_start.max(at_end),
        }
    }

    /// Counts the clusters that share the engine with `own_cluster`, which belongs to a running case.
    async fn count_neighbours(&self, own_cluster: &str) -> usize {
        let other_clusters = self.count_other_running_clusters(own_cluster).await;
        // A case of another job counts too, even if its nodes do not exist at this moment.
        let other_cases = self.running_cases.load(Ordering::Relaxed).saturating_sub(1);
        other_clusters.max(other_cases)
    }

    /// Counts the clusters besides `own_cluster` that have a running node. Returns 0 if the engine fails or hangs,
    /// because the count is only informative and must not delay the case.
    async fn count_other_running_clusters(&self, own_cluster: &str) -> usize {
        let listing = joinder_cluster::list_clusters(self.runtime.as_ref());
        let Ok(Ok(clusters)) = timeout(NEIGHBOUR_COUNT_TIMEOUT, listing).await else {
            return 0;
        };

        clusters
            .iter()
            .filter(|cluster| cluster.name != own_cluster && has_running_node(cluster))
            .count()
    }
}

/// Counts a case as running until it is dropped.
struct RunningCaseGuard<'a> {
    running_cases: &'a AtomicUsize,
}

impl<'a> RunningCaseGuard<'a> {
    fn new(running_cases: &'a AtomicUsize) -> Self {
        running_cases.fetch_add(1, Ordering::Relaxed);
        Self { running_cases }
    }
}

impl Drop for RunningCaseGuard<'_> {
    fn drop(&mut self) {
        self.running_cases.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The result of a case, and the number of other clusters that have shared the engine with it.
pub(super) struct WithNeighbours<T> {
    pub(crate) result: T,
    pub(super) neighbours: usize,
}

fn has_running_node(cluster: &ExistingCluster) -> bool {
    cluster.nodes.iter().any(Container::is_running)
}

/// Where a case writes its files; `None` for those that it does not write.
#[derive(Clone, Debug)]
pub struct CasePaths {
    /// The folder for the nodes' logs after a failure.
    pub logs: Option<PathBuf>,
    pub kubeconfig: Option<PathBuf>,
}

impl CasePaths {
    pub fn in_folder(folder: &Path) -> Self {
        Self {
            logs: Some(folder.join("nodes")),
            kubeconfig: Some(folder.join("kubeconfig")),
        }
    }
}

/// What the contexts of all cases of a run have in common.
pub struct ContextBuilder<'a> {
    pub run_id: &'a str,
    pub cluster_options: &'a ClusterOptions,
    pub lifetime: Lifetime,
    pub engine: &'a ConnectedEngine,
    pub events: &'a Bus,
    pub stop: &'a Stop,
    pub frontend: &'a dyn Frontend,
}

impl ContextBuilder<'_> {
    /// Builds the context in which a case's steps run. This gets the images if the case creates
    /// nodes, and checks the programs that the user supplies. It creates no node yet.
    pub async fn build(
        &self,
        case: &ScheduledCase,
        paths: CasePaths,
    ) -> Result<CaseContext, SetupError> {
        let plan = &*case.plan;
        let images = if plan.creates_nodes() {
            // Boxed, so that the nesting of futures stays below the compiler's limit.
            Box::pin(self.prepare_for_nodes(plan)).await?
        } else {
            ClusterImages::default()
        };
        check_replaced_programs(plan, self.cluster_options)?;
        let kubeadm_config_overrides =
            KubeadmOverrides::from_documents(plan.cluster.kubeadm.as_deref())
                .map_err(|reason| SetupError::KubeadmDocuments { reason })?;

        Ok(CaseContext {
            topology: plan.topology.clone(),
            images,
            overrides: FileOverrides {
                kubeadm: self.cluster_options.kubeadm.clone(),
                kubelet: self.cluster_options.kubelet.clone(),
                etcd: self.cluster_options.etcd.clone(),
                ..FileOverrides::default()
            },
            run_id: self.run_id.to_owned(),
            seed: case.seed,
            lifetime: self.lifetime,
            removal_timeout: REMOVAL_TIMEOUT,
            node_logs_dir: paths.logs,
            kubeconfig: paths.kubeconfig,
            env: plan.env.clone(),
            load: if plan.load.off { None } else { Some(plan.load) },
            engine: self.engine.runtime.clone(),
            events: self.events.clone(),
            cluster: None,
            management: None,
            observer: None,
            inspects_nodes: plan.invariants.need_inspections(),
            first_attempt: None,
            faults: FaultManager::default(),
            kubeadm_overrides: kubeadm_config_overrides,
        })
    }

    /// Warns if this machine may be too small for the nodes of a case.
    pub fn warn_of_low_capacity(&self, context: &CaseContext) {
        if !context.creates_nodes() || context.topology.is_etcd_only() {
            return;
        }

        let node_count = context.topology.nodes.len();
        if let Some(warning) = self
            .frontend
            .capacity_warning(&self.engine.info, node_count)
        {
            self.events.warn(warning);
        }
    }

    /// Checks that the cluster can be created on this machine, gets its images, and checks that the
    /// workflow can run with the versions in them.
    async fn prepare_for_nodes(&self, plan: &Plan) -> Result<ClusterImages, SetupError> {
        let runtime = self.engine.runtime.as_ref();
        joinder_cluster::check_names_are_free(&plan.topology, runtime).await?;
        self.frontend
            .preflight(runtime, &plan.topology)
            .await
            .map_err(SetupError::Preflight)?;

        // Cases take turns to get their images, so that each image is pulled or built only once.
        let _image_lock = self.engine.image_lock.lock().await;
        let show_progress = |text: &str| self.frontend.show_message(text);
        let provider = ImageProvider::new(runtime, self.stop, &show_progress)?;
        let mut images = provide_images(plan, self.cluster_options, &provider).await?;
        check_images_support_plan(&images, plan)?;
        self.warn_once_of_untested_versions(&images).await;
        if plan.tasks.iter().any(Task::needs_netem) {
            self.check_netem(plan, &images).await?;
        }

        // Nodes start faster from an unpacked copy of their image. Clusters with kind's labels are created for the
        // workflows of the tool kinder, which build a new image each time, so their copy would never be used again.
        let is_image_used_once = plan.topology.kinder.add_kind_labels;
        let skips_unpacking = plan.topology.is_etcd_only() || is_image_used_once;
        if !skips_unpacking
            && let Some(copy) = provider
                .unpacked_node_image_if_reused(images.for_nodes())
                .await?
        {
            images.node_copy = Some(copy);
        }
        Ok(images)
    }

    async fn warn_once_of_untested_versions(&self, images: &ClusterImages) {
        let later_images = images
            .upgrades
            .values()
            .chain(images.skewed_node_images.values());
        let warnings = std::iter::once(images)
            .chain(later_images)
            .filter_map(|images| warn_of_untested_version(images.kubernetes.as_ref()?));

        let mut shown = self.engine.version_warnings.lock().await;
        for warning in warnings {
            if shown.insert(warning.clone()) {
                self.events.warn(warning);
            }
        }
    }

    async fn check_netem(&self, plan: &Plan, images: &ClusterImages) -> Result<(), SetupError> {
        let labels = label::for_cluster(self.run_id, &plan.topology.name, self.lifetime);
        let problem = find_netem_problem(
            self.engine.runtime.as_ref(),
            &images.node,
            labels,
            &self.stop.soft,
        )
        .await;
        match problem.map_err(CreateError::from)? {
            Some(reason) => Err(SetupError::NoNetem {
                file: plan.file.clone(),
                reason: reason.trim().to_owned(),
            }),
            None => Ok(()),
        }
    }
}

/// Checks that the workflow can run with the versions of Kubernetes and etcd that the node image contains.
fn check_images_support_plan(images: &ClusterImages, plan: &Plan) -> Result<(), SetupError> {
    let Some(kubernetes) = &images.kubernetes else {
        return Ok(());
    };
    plan.check_supported_by(kubernetes, images.etcd.as_deref())
        .map_err(|reason| SetupError::UnsupportedImage {
            file: plan.file.clone(),
            image: images.node.clone(),
            reason: Box::new(reason),
        })
}

/// Checks the programs of `--kubeadm`, `--kubelet` and `--etcd`: the cluster must have a use for
/// them, and they must be able to run in a Linux container.
pub fn check_replaced_programs(plan: &Plan, options: &ClusterOptions) -> Result<(), SetupError> {
    let replaces_kubernetes_program = options.kubeadm.is_some() || options.kubelet.is_some();
    if plan.topology.is_etcd_only() && replaces_kubernetes_program {
        return Err(SetupError::KubernetesProgramForEtcd {
            file: plan.file.clone(),
        });
    }
    check_program_files(options)
}

pub fn check_program_files(options: &ClusterOptions) -> Result<(), SetupError> {
    for (program, path) in options.replaced_programs() {
        check_linux_program(program, path.to_owned())?;
    }
    Ok(())
}

fn check_linux_program(program: &'static str, path: PathBuf) -> Result<(), SetupError> {
    match std::fs::read(&path) {
        Ok(contents) if contents.starts_with(ELF_MAGIC) => Ok(()),
        Ok(_) => Err(SetupError::NotLinuxProgram { path, program }),
        Err(_) if path.is_dir() => Err(SetupError::DirectoryAsProgram { path, program }),
        Err(source) => Err(SetupError::UnreadableProgram { path, source }),
    }
}

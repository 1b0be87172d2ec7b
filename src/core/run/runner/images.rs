//! The images that a planned workflow runs with.

use std::collections::BTreeSet;

use super::cluster_options::ClusterOptions;
use super::setup_error::SetupError;
use super::step_images::{self, PlannedUpgrade};
use super::substitutions::refuse_substitutions;
use joinder_checks::plan::{Plan, Task};
use joinder_cluster::ClusterImages;
use joinder_cluster::kubeadm::version_rules::VersionRules;
use joinder_containers::engine::{Image, label};
use joinder_containers::image::lookup::local_images::{self, image_reference};
use joinder_containers::image::version::{Version, VersionRequest};
use joinder_containers::image::{
    ImageError, ImageProvider, PublishedImages, is_custom_build, node_versions,
};
use joinder_model::event::{Product, Substitution, UsedImage};
use joinder_steps::step::{UpgradeTarget, version_begins_with};

/// As `docker images` prints an ID.
const SHORT_ID_LENGTH: usize = 12;
/// Unless the user has built an image with this name, it stands for `forInstaller`.
const INSTALLER_ALIAS: &str = "joinder/node:installer";

/// Finds or pulls all images that a plan needs, so that a missing one is noticed before the first
/// node starts.
pub async fn provide_images(
    plan: &Plan,
    options: &ClusterOptions,
    provider: &ImageProvider<'_>,
) -> Result<ClusterImages, SetupError> {
    let initial_image = async {
        check_kubeadm_can_start_etcd(plan, options, provider).await?;
        Ok(provide_initial_image(plan, options, provider).await?)
    };
    let mut images = match initial_image.await {
        Ok(images) => images,
        Err(error) => return Err(name_version_of_config_file(error, plan, provider).await),
    };
    refuse_substitutions(plan, options, images.used.as_ref())?;
    images.is_upgrade_image_named = options.upgrade_image.is_some();

    add_skewed_images(
        plan,
        options.upgrade_image.as_deref(),
        &mut images,
        provider,
    )
    .await?;
    if !plan.topology.is_etcd_only()
        && (plan.cluster.for_installer || uses_installer_alias(plan, options, provider).await?)
    {
        add_installer_images(&mut images, provider).await?;
    }
    // Steps may start etcd members of other versions.
    for version in step_images::etcd_versions(plan) {
        let image = provider.etcd_image(Some(version)).await?;
        images
            .etcd_images
            .insert(version.to_owned(), image_reference(&image).to_owned());
    }
    add_upgrade_images(
        plan,
        options.upgrade_image.as_deref(),
        &mut images,
        provider,
    )
    .await?;
    // Cluster API's controllers run in a separate management cluster.
    if let Some(version) = step_images::cluster_api_version(plan) {
        let image = local_images::find_cluster_api_image(provider.engine, version).await?;
        images.management = Some(Box::new(inspect_node_image(&image, provider).await?));
    }
    Ok(images)
}

/// If the error is about a version that the configuration file has chosen, says so, and how to choose another.
async fn name_version_of_config_file(
    error: SetupError,
    plan: &Plan,
    provider: &ImageProvider<'_>,
) -> SetupError {
    let kubernetes = plan.cluster.kubernetes.as_deref();
    let product = match &error {
        SetupError::UnsupportedImage { .. } => Product::Etcd,
        // The image with Kubernetes is provided first, and then gets its etcd.
        SetupError::Image(
            ImageError::Missing { .. } | ImageError::Pull { .. } | ImageError::Release { .. },
        ) => {
            let request = kubernetes.and_then(|version| VersionRequest::parse(version).ok());
            match provider.present_image(&request.unwrap_or_default()).await {
                Ok(Some(_)) => Product::Etcd,
                _ => Product::Kubernetes,
            }
        }
        _ => return error,
    };
    let version = match product {
        Product::Kubernetes => kubernetes,
        Product::Etcd => plan.cluster.etcd.version.as_deref(),
    };

    match (&plan.config, version) {
        (Some(config), Some(version)) if config.chosen_versions.contains(&product) => {
            let substitution = Substitution::UnavailableVersion {
                file: config.file.display().to_string(),
                product,
                version: version.to_owned(),
                reason: error.to_string(),
            };
            SetupError::Substitution(substitution.into())
        }
        _ => error,
    }
}

async fn uses_installer_alias(
    plan: &Plan,
    options: &ClusterOptions,
    provider: &ImageProvider<'_>,
) -> Result<bool, ImageError> {
    let is_requested = requested_image_name(plan, options) == Some(INSTALLER_ALIAS);
    Ok(is_requested && !provider.has_image(INSTALLER_ALIAS).await?)
}

async fn add_installer_images(
    images: &mut ClusterImages,
    provider: &ImageProvider<'_>,
) -> Result<(), ImageError> {
    images.node_copy = Some(provider.installer_image(&images.node).await?);
    for skewed in images.skewed_node_images.values_mut() {
        skewed.node_copy = Some(provider.installer_image(&skewed.node).await?);
    }
    Ok(())
}

/// The reference of the image for an external etcd of this `version`. Without a version, the etcd
/// that is bundled in the plan's node image is used, as in kinder.
pub async fn external_etcd_image(
    plan: &Plan,
    options: &ClusterOptions,
    version: Option<&str>,
    provider: &ImageProvider<'_>,
) -> Result<String, ImageError> {
    let image = if version.is_some() {
        provider.etcd_image(version).await?
    } else {
        let node_image = find_cluster_image(plan, options, provider).await?;
        provider.etcd_image_from_node_image(node_image).await?
    };
    Ok(image_reference(&image).to_owned())
}

/// Lists for the user what these plans need besides kind's published node images: releases to
/// download, images that workflows name, and build commands to run. Sorted, and without repeats.
pub fn unpublished_needs<'a>(
    plans: impl IntoIterator<Item = &'a Plan>,
    published: &PublishedImages,
) -> Vec<String> {
    let needs: BTreeSet<String> = plans
        .into_iter()
        .flat_map(|plan| unpublished_needs_of_plan(plan, published))
        .collect();
    needs.into_iter().collect()
}

/// Lists what a plan needs besides kind's published node images, as in `etcd 3.6.5` or `image my-node:dev`.
fn unpublished_needs_of_plan(plan: &Plan, published: &PublishedImages) -> Vec<String> {
    let mut needs = Vec::new();
    for version in all_kubernetes_versions(plan) {
        if let Ok(request) = VersionRequest::parse(version)
            && !published.has_node_image(&request)
        {
            needs.push(format!("release {request}"));
        }
    }
    for version in all_etcd_versions(plan) {
        needs.push(format!("etcd {}", version.trim_start_matches('v')));
    }
    if let Some(name) = &plan.cluster.image {
        needs.push(format!("image {name}"));
    }
    if let Some(version) = step_images::cluster_api_version(plan) {
        // The user has to build this image, so the entry is the command that does it.
        needs.push(local_images::cluster_api_build_command(version));
    }
    needs
}

/// Reads the versions in a node image, and describes it for a run's record. `name` is the name by
/// which the image was requested.
pub async fn describe_node_image(
    image: &Image,
    name: &str,
    provider: &ImageProvider<'_>,
) -> Result<UsedImage, ImageError> {
    let contents = inspect_node_image(image, provider).await?;
    Ok(describe_image(image, Some(name), &contents))
}

/// Refuses a workflow that asks for a version of etcd which its version of kubeadm cannot start,
/// before an image is pulled or built for the two.
///
/// Nothing is checked if the cluster has no kubeadm, uses kubeadm's default etcd, or starts from an
/// image that the user names, whose versions are not known yet.
async fn check_kubeadm_can_start_etcd(
    plan: &Plan,
    options: &ClusterOptions,
    provider: &ImageProvider<'_>,
) -> Result<(), SetupError> {
    if requested_image_name(plan, options).is_some() || plan.topology.is_etcd_only() {
        return Ok(());
    }
    let Some(etcd) = &plan.cluster.etcd.version else {
        return Ok(());
    };

    let etcd = Version::parse_etcd(etcd)?;
    let kubernetes = match &plan.cluster.kubernetes {
        Some(version) => VersionRequest::parse(version)?,
        None => provider.default_kubernetes().await?,
    };

    // A request such as `v1.36` can mean several releases; the oldest of them is checked.
    VersionRules::for_version(&kubernetes.oldest_release())
        .and_then(|rules| rules.check_can_start_etcd(&etcd.to_string()))
        .map_err(|reason| SetupError::UnsupportedImage {
            file: plan.file.clone(),
            image: format!("for Kubernetes {kubernetes}"),
            reason: Box::new(reason.into()),
        })
}

/// Gets the image that the cluster is created from, and returns it with the versions that it
/// contains. The images that later steps need are not filled in yet.
async fn provide_initial_image(
    plan: &Plan,
    options: &ClusterOptions,
    provider: &ImageProvider<'_>,
) -> Result<ClusterImages, ImageError> {
    let requested_name = requested_image_name(plan, options);
    let image = find_cluster_image(plan, options, provider).await?;

    let mut cluster_images = if plan.topology.is_etcd_only() {
        inspect_etcd_image(&image)
    } else {
        inspect_node_image(&image, provider).await?
    };
    cluster_images.is_custom_build = is_custom_build(&image, requested_name);

    // Unless the image is labelled with its own version of etcd, the nodes pull the one that the workflow asks for.
    let has_own_etcd = image.labels.contains_key(label::ETCD);
    if !has_own_etcd && let Some(version) = &plan.cluster.etcd.version {
        cluster_images.etcd = Some(version.clone());
    }

    let description_for_record = describe_image(&image, requested_name, &cluster_images);
    cluster_images.used = Some(description_for_record);
    Ok(cluster_images)
}

/// The image that the command line names, else the one that the workflow names.
fn requested_image_name<'a>(plan: &'a Plan, options: &'a ClusterOptions) -> Option<&'a str> {
    options.image.as_deref().or(plan.cluster.image.as_deref())
}

/// Gets the image for the cluster's first nodes: by name if one is requested, else by the versions
/// in the workflow.
async fn find_cluster_image(
    plan: &Plan,
    options: &ClusterOptions,
    provider: &ImageProvider<'_>,
) -> Result<Image, ImageError> {
    let etcd = plan.cluster.etcd.version.as_deref();
    if let Some(name) = requested_image_name(plan, options)
        && !uses_installer_alias(plan, options, provider).await?
    {
        let image = provider.named_image(name).await?;
        // A workflow or a file of kind can name both. Nodes would pull that etcd, which offline ones cannot.
        let is_own_choice = options.image.is_none() && !plan.topology.is_etcd_only();
        return match etcd.filter(|_| is_own_choice) {
            Some(etcd) => {
                provider
                    .replace_etcd_if_needed(image, &Version::parse_etcd(etcd)?)
                    .await
            }
            None => Ok(image),
        };
    }

    if plan.topology.is_etcd_only() {
        return provider.etcd_image(etcd).await;
    }
    provider
        .node_image(plan.cluster.kubernetes.as_deref(), etcd)
        .await
}

fn inspect_etcd_image(image: &Image) -> ClusterImages {
    ClusterImages {
        node: image_reference(image).to_owned(),
        etcd: image.labels.get(label::ETCD).cloned(),
        ..ClusterImages::default()
    }
}

/// Reads which versions of Kubernetes and etcd a node image contains.
async fn inspect_node_image(
    image: &Image,
    provider: &ImageProvider<'_>,
) -> Result<ClusterImages, ImageError> {
    let versions = node_versions(provider.engine, image).await?;
    Ok(ClusterImages {
        node: image_reference(image).to_owned(),
        kubernetes: Some(versions.kubernetes),
        etcd: versions.etcd.map(|version| version.to_string()),
        ..ClusterImages::default()
    })
}

/// Describes an image for a run's record. `contents` has the versions that were found in it.
fn describe_image(
    image: &Image,
    requested_name: Option<&str>,
    contents: &ClusterImages,
) -> UsedImage {
    // Name and versions do not identify a user's own build, so its ID is recorded too.
    let custom_id = if is_custom_build(image, requested_name) {
        let id = image.id.trim_start_matches("sha256:");
        Some(id.chars().take(SHORT_ID_LENGTH).collect())
    } else {
        None
    };

    UsedImage {
        name: requested_name.unwrap_or(&contents.node).to_owned(),
        kubernetes: contents.kubernetes.clone().unwrap_or_default(),
        etcd: contents.etcd.clone().unwrap_or_default(),
        custom_id,
    }
}

/// Gets the node images for nodes that have another version than the cluster. The image of `--upgrade-image` serves those that
/// have its version.
async fn add_skewed_images(
    plan: &Plan,
    upgrade_image_flag: Option<&str>,
    images: &mut ClusterImages,
    provider: &ImageProvider<'_>,
) -> Result<(), ImageError> {
    for version in skewed_kubernetes_versions(plan) {
        let mut named_image = None;
        if let Some(name) = upgrade_image_flag {
            let image = provider.named_image(name).await?;
            let for_record = describe_node_image(&image, name, provider).await?;
            if version_begins_with(&for_record.kubernetes, version) {
                images.is_custom_build |= for_record.custom_id.is_some();
                images.last_upgrade = Some(for_record);
                named_image = Some(image);
            }
        }

        let image = match named_image {
            Some(image) => image,
            None => provider.node_image(Some(version), None).await?,
        };
        let entry = inspect_node_image(&image, provider).await?;
        images.skewed_node_images.insert(version.to_owned(), entry);
    }
    Ok(())
}

/// Gets the node image for each upgrade of Kubernetes that the plan will run, and adds it to
/// `images`.
///
/// `upgrade_image_flag`, the value of `--upgrade-image`, is the image for the final versions. Several tasks may
/// upgrade to those, each with some of the nodes.
async fn add_upgrade_images(
    plan: &Plan,
    upgrade_image_flag: Option<&str>,
    images: &mut ClusterImages,
    provider: &ImageProvider<'_>,
) -> Result<(), SetupError> {
    let upgrades = step_images::upgrades(plan);
    let final_target = upgrades.last().map(|upgrade| upgrade.target);
    // Only the versions in this copy are used. They are those that the cluster will run when it gets to the next
    // upgrade.
    let mut versions_before = images.clone();

    for upgrade in &upgrades {
        if will_be_skipped(upgrade.task, &versions_before) {
            continue;
        }
        check_upgrade_is_possible(upgrade, &versions_before)?;

        let requested_name = if final_target == Some(upgrade.target) {
            upgrade_image_flag
        } else {
            None
        };
        versions_before = add_upgrade_image(upgrade, requested_name, images, provider).await?;
    }
    Ok(())
}

/// Checks that a cluster with `versions_before` can be upgraded to the target in one step.
fn check_upgrade_is_possible(
    upgrade: &PlannedUpgrade<'_>,
    versions_before: &ClusterImages,
) -> Result<(), SetupError> {
    let kubernetes = versions_before.kubernetes.as_deref().unwrap_or_default();
    upgrade
        .target
        .check_reachable_from(kubernetes)
        .map_err(|reason| SetupError::UnsupportedUpgrade {
            task: upgrade.task.name.clone(),
            reason,
        })
}

/// Gets the node image for one upgrade, and adds it to `all_images`. Returns the image's own entry, which has its
/// versions of Kubernetes and etcd. If the user has named the image (`requested_name`), fails unless those are the
/// upgrade's target.
async fn add_upgrade_image(
    upgrade: &PlannedUpgrade<'_>,
    requested_name: Option<&str>,
    all_images: &mut ClusterImages,
    provider: &ImageProvider<'_>,
) -> Result<ClusterImages, SetupError> {
    let image = find_upgrade_image(upgrade.target, requested_name, provider)
        .await
        .map_err(|source| SetupError::MissingUpgradeImage {
            task: upgrade.task.name.clone(),
            source: Box::new(source),
        })?;
    let entry = inspect_node_image(&image, provider).await?;

    let for_record = describe_image(&image, requested_name, &entry);
    if requested_name.is_some() {
        check_upgrade_image(&for_record, upgrade.target, &upgrade.task.name)?;
        all_images.is_custom_build |= is_custom_build(&image, requested_name);
    }
    all_images.last_upgrade = Some(for_record);
    all_images
        .upgrades
        .insert(upgrade.target.key(), entry.clone());
    Ok(entry)
}

/// Whether the task's `when` condition excludes a cluster that runs these versions.
fn will_be_skipped(task: &Task, running: &ClusterImages) -> bool {
    let Some(condition) = &task.when else {
        return false;
    };
    condition
        .describe_mismatch(running.kubernetes.as_deref(), running.etcd.as_deref())
        .is_some()
}

/// Gets the image with the requested name, else a node image with the target's versions.
async fn find_upgrade_image(
    target: UpgradeTarget<'_>,
    requested_name: Option<&str>,
    provider: &ImageProvider<'_>,
) -> Result<Image, ImageError> {
    match requested_name {
        Some(name) => provider.named_image(name).await,
        None => {
            provider
                .node_image(Some(target.kubernetes), target.etcd)
                .await
        }
    }
}

/// Checks that an image that the user has named contains the versions that the task upgrades to.
/// The plan was only validated for those.
fn check_upgrade_image(
    image: &UsedImage,
    target: UpgradeTarget<'_>,
    task_name: &str,
) -> Result<(), SetupError> {
    let kubernetes_matches = version_begins_with(&image.kubernetes, target.kubernetes);
    let etcd_matches = target
        .etcd
        .is_none_or(|etcd| etcd.trim_start_matches('v') == image.etcd);
    if kubernetes_matches && etcd_matches {
        return Ok(());
    }

    let target_versions = match target.etcd {
        Some(etcd) => format!("{} and etcd {etcd}", target.kubernetes),
        None => target.kubernetes.to_owned(),
    };
    Err(SetupError::WrongUpgradeImage {
        image: Box::new(image.clone()),
        task: task_name.to_owned(),
        target: target_versions,
    })
}

/// The Kubernetes versions that single nodes are given in place of the cluster's.
fn skewed_kubernetes_versions(plan: &Plan) -> BTreeSet<&str> {
    plan.topology
        .nodes
        .iter()
        .filter_map(|node| node.version.as_deref())
        .collect()
}

fn all_kubernetes_versions(plan: &Plan) -> BTreeSet<&str> {
    let mut versions = skewed_kubernetes_versions(plan);
    if let Some(version) = &plan.cluster.kubernetes {
        versions.insert(version);
    }
    for upgrade in step_images::upgrades(plan) {
        versions.insert(upgrade.target.kubernetes);
    }
    versions
}

fn all_etcd_versions(plan: &Plan) -> BTreeSet<&str> {
    let mut versions = step_images::etcd_versions(plan);
    if let Some(version) = &plan.cluster.etcd.version {
        versions.insert(version);
    }
    for upgrade in step_images::upgrades(plan) {
        if let Some(version) = upgrade.target.etcd {
            versions.insert(version);
        }
    }
    versions
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;
    use std::sync::Arc;

    use super::*;
    use crate::runner::{base_plan_options, list_examples, load_workflows};
    use joinder_containers::engine::fake::{FakeEngine, FixedOutput};
    use joinder_system::stop::Stop;

    /// An engine without images, whose registry has kind's.
    fn new_engine() -> FakeEngine {
        let engine = FakeEngine::new(Arc::new(FixedOutput("r.example/etcd:3.6.8-0\n")));
        for name in include_str!("../../../../images/kindest-node")
            .lines()
            .filter(|line| !line.starts_with('#'))
        {
            let version = name.split([':', '@']).nth(1).expect("a tag");
            engine.add_to_registry(name, [("/kind/version".to_owned(), version.into())]);
        }
        engine
    }

    fn load_plans(workflow: impl Into<PathBuf>) -> Vec<Plan> {
        let files = load_workflows(&[workflow.into()], &base_plan_options(&[])).expect("valid");
        files
            .into_iter()
            .flat_map(|file| file.contents.plans)
            .collect()
    }

    async fn provide_from(
        engine: &FakeEngine,
        plan: &Plan,
        options: &ClusterOptions,
    ) -> Result<ClusterImages, SetupError> {
        let cache = tempfile::tempdir().expect("a folder");
        let stop = Stop::new();
        let provider = ImageProvider {
            engine,
            published: PublishedImages::built_in(),
            cache_dir: cache.path().to_owned(),
            stop: &stop,
            on_progress: &|_| {},
        };
        provide_images(plan, options, &provider).await
    }

    #[tokio::test(start_paused = true)]
    async fn each_shipped_workflow_finds_its_images_on_an_empty_machine_or_says_what_it_needs() {
        let mut workflows: Vec<PathBuf> = list_examples()
            .into_iter()
            .map(|example| example.name.into())
            .collect();
        workflows.push(PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../../workflows/breaks"));
        let mut provided = 0;

        for plan in workflows.into_iter().flat_map(load_plans) {
            let needs = unpublished_needs([&plan], &PublishedImages::built_in());
            if needs.is_empty() {
                provide_from(&new_engine(), &plan, &ClusterOptions::default())
                    .await
                    .unwrap_or_else(|error| panic!("{}: {error:?}", plan.file));
                provided += 1;
            }

            let needs_compiler = needs
                .iter()
                .any(|need| need.starts_with("joinder build") || need.starts_with("image "));
            assert_eq!(
                needs_compiler,
                step_images::cluster_api_version(&plan).is_some(),
                "{}: {needs:?}",
                plan.file
            );
        }
        assert!(
            provided > 20,
            "only {provided} cases run with kind's images alone"
        );
    }

    /// Provides the images of `lifecycle/upgrade`, which goes from v1.36 to v1.37, with a custom
    /// image of this version as `--upgrade-image`.
    async fn with_upgrade_image(version: &str) -> Result<ClusterImages, SetupError> {
        let engine = new_engine();
        engine.add_to_registry(
            "my/node:fix",
            [("/kind/version".to_owned(), version.into())],
        );

        let options = ClusterOptions {
            upgrade_image: Some("my/node:fix".into()),
            ..ClusterOptions::default()
        };
        provide_from(&engine, &load_plans("lifecycle/upgrade")[0], &options).await
    }

    #[tokio::test(start_paused = true)]
    async fn an_upgrade_goes_to_the_image_that_is_named_for_it() {
        let images = with_upgrade_image("v1.37.0").await.expect("it fits");

        let targets: Vec<&str> = images
            .upgrades
            .values()
            .map(|target| target.node.as_str())
            .collect();
        assert_eq!(targets, ["my/node:fix"]);
        assert!(
            images.is_custom_build
                && images
                    .last_upgrade
                    .is_some_and(|image| image.custom_id.is_some())
        );
        assert_eq!(images.used.expect("described").custom_id, None);

        let error = with_upgrade_image("v1.36.4")
            .await
            .expect_err("another version")
            .to_string();
        assert!(
            error.contains("has Kubernetes v1.36.4") && error.contains("upgrades to v1.37;"),
            "{error}"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_version_of_a_configuration_file_is_not_replaced_by_an_available_one() {
        for (setting, flag) in [
            ("kubernetesVersion: v1.36.999", "add --kubernetes VERSION"),
            (
                "etcd: {local: {imageTag: 3.6.999-0}}",
                "add --etcd-version VERSION",
            ),
            (
                "etcd: {local: {imageTag: 3.5.16-0}}",
                "add --etcd-version VERSION",
            ),
        ] {
            let dir = tempfile::tempdir().expect("a folder");
            let config = format!(
                "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n{setting}\n"
            );
            let workflow =
                "{version: 2, cluster: {kubeadm: mine.yaml}, tasks: [{name: a, init: {}}]}";
            std::fs::write(dir.path().join("mine.yaml"), config).expect("written");
            std::fs::write(dir.path().join("w.yaml"), workflow).expect("written");
            let plan = &load_plans(dir.path().join("w.yaml"))[0];

            let result = provide_from(&new_engine(), plan, &ClusterOptions::default()).await;

            let error = result.expect_err(setting).to_string();
            assert!(error.contains(flag), "{error}");
        }
    }

    #[test]
    fn versions_that_kind_has_not_published_are_needs() {
        let dir = tempfile::tempdir().expect("a folder");
        let file = dir.path().join("old.yaml");
        let text = "version: 2\ncluster: {kubernetes: v1.36.1}\ntasks:\n- {name: a, init: {}}\n- {name: b, upgrade: {to: v1.37, etcd: 3.7.4}}\n";
        std::fs::write(&file, text).expect("written");

        assert_eq!(
            unpublished_needs(&load_plans(file), &PublishedImages::built_in()),
            ["etcd 3.7.4", "release v1.36.1"]
        );
    }

    #[tokio::test(start_paused = true)]
    async fn an_etcd_that_kubeadm_cannot_start_is_refused_before_any_pull() {
        for (kubernetes, is_refused) in
            [(Some("v1.36"), true), (None, true), (Some("v1.35"), false)]
        {
            let mut plan = Plan::default();
            plan.cluster.kubernetes = kubernetes.map(str::to_owned);
            plan.cluster.etcd.version = Some("v3.5.35".to_owned());
            let engine = new_engine();

            let result = provide_from(&engine, &plan, &ClusterOptions::default()).await;

            let was_refused = matches!(result, Err(SetupError::UnsupportedImage { .. }));
            let has_pulled = engine
                .calls()
                .iter()
                .any(|call| call.action == "pull image");
            assert_eq!(was_refused, is_refused, "{kubernetes:?}");
            assert_eq!(has_pulled, !is_refused, "{kubernetes:?}");
        }
    }
}

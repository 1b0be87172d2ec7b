//! The images that a planned workflow runs with.

use std::collections::BTreeSet;

use super::options::NodeOptions;
use super::setup_error::SetupError;
use super::step_images::{self, PlannedUpgrade};
use crate::cluster::ClusterImages;
use crate::engine::{Image, label};
use crate::event::UsedImage;
use crate::image::lookup::local_images::{self, image_reference};
use crate::image::version::VersionRequest;
use crate::image::{ImageError, ImageProvider, PublishedImages, is_custom_build, node_versions};
use crate::plan::{Plan, Task};
use crate::step::Upgrade;

/// As `docker images` prints an ID.
const SHORT_ID_LENGTH: usize = 12;

/// Gets all images of a plan before its first node starts.
pub(super) async fn provide_images(
    plan: &Plan,
    options: &NodeOptions,
    provider: &ImageProvider<'_>,
) -> Result<ClusterImages, SetupError> {
    let mut images = provide_initial_image(plan, options, provider).await?;

    for version in node_kubernetes_versions(plan) {
        let image = provider.node_image(Some(version), None).await?;
        images
            .skewed_node_images
            .insert(version.to_owned(), image_reference(&image).to_owned());
    }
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
    if let Some(version) = step_images::cluster_api_version(plan) {
        let image = local_images::find_cluster_api_image(provider.engine, version).await?;
        images.management = Some(Box::new(inspect_node_image(&image, provider).await?));
    }
    Ok(images)
}

/// The image of an external etcd. Default for `version`: the one in the node image, as with kinder.
pub(crate) async fn external_etcd_image(
    plan: &Plan,
    options: &NodeOptions,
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

/// What these plans need in addition to the published node images: downloads, and commands that the user has to run.
pub(crate) fn unpublished_needs<'a>(
    plans: impl IntoIterator<Item = &'a Plan>,
    published: &PublishedImages,
) -> Vec<String> {
    let mut needs = BTreeSet::new();
    for plan in plans {
        for version in all_kubernetes_versions(plan) {
            if let Ok(request) = VersionRequest::parse(version)
                && !published.has_node_image(&request)
            {
                needs.insert(format!("release {request}"));
            }
        }
        for version in all_etcd_versions(plan) {
            needs.insert(format!("etcd {}", version.trim_start_matches('v')));
        }
        if let Some(name) = &plan.cluster.image {
            needs.insert(format!("image {name}"));
        }
        if let Some(version) = step_images::cluster_api_version(plan) {
            needs.insert(local_images::cluster_api_build_command(version));
        }
    }
    needs.into_iter().collect()
}

/// What a record says of a node image that is asked for by this name.
pub(crate) async fn describe_node_image(
    image: &Image,
    name: &str,
    provider: &ImageProvider<'_>,
) -> Result<UsedImage, ImageError> {
    let contents = inspect_node_image(image, provider).await?;
    Ok(describe_image(image, Some(name), &contents))
}

/// Gets the image that the cluster is created from.
async fn provide_initial_image(
    plan: &Plan,
    options: &NodeOptions,
    provider: &ImageProvider<'_>,
) -> Result<ClusterImages, ImageError> {
    let name = requested_image_name(plan, options);
    let image = find_cluster_image(plan, options, provider).await?;

    let mut images = if plan.topology.etcd_only.is_some() {
        inspect_etcd_image(&image)
    } else {
        inspect_node_image(&image, provider).await?
    };
    images.is_custom_build = is_custom_build(&image, name);
    // nodes of an image that does not fix its etcd pull the version that the workflow names
    if !image.labels.contains_key(label::ETCD) && plan.cluster.etcd.version.is_some() {
        images.etcd.clone_from(&plan.cluster.etcd.version);
    }
    images.used = Some(describe_image(&image, name, &images));
    Ok(images)
}

fn requested_image_name<'a>(plan: &'a Plan, options: &'a NodeOptions) -> Option<&'a str> {
    options.image.as_deref().or(plan.cluster.image.as_deref())
}

/// The image with the requested name, else one with the requested versions.
async fn find_cluster_image(
    plan: &Plan,
    options: &NodeOptions,
    provider: &ImageProvider<'_>,
) -> Result<Image, ImageError> {
    let kubernetes = plan.cluster.kubernetes.as_deref();
    let etcd = plan.cluster.etcd.version.as_deref();
    match requested_image_name(plan, options) {
        Some(name) => provider.named_image(name).await,
        None if plan.topology.etcd_only.is_some() => provider.etcd_image(etcd).await,
        None => provider.node_image(kubernetes, etcd).await,
    }
}

fn inspect_etcd_image(image: &Image) -> ClusterImages {
    ClusterImages {
        node: image_reference(image).to_owned(),
        etcd: image.labels.get(label::ETCD).cloned(),
        ..ClusterImages::default()
    }
}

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

fn describe_image(
    image: &Image,
    requested_name: Option<&str>,
    contents: &ClusterImages,
) -> UsedImage {
    let id = image.id.trim_start_matches("sha256:");
    let short_id = id.chars().take(SHORT_ID_LENGTH).collect();
    UsedImage {
        name: requested_name.unwrap_or(&contents.node).to_owned(),
        kubernetes: contents.kubernetes.clone().unwrap_or_default(),
        etcd: contents.etcd.clone().unwrap_or_default(),
        custom_id: is_custom_build(image, requested_name).then_some(short_id),
    }
}

/// Gets the images of the upgrades that will run. `final_image` is the user's choice for the last one.
async fn add_upgrade_images(
    plan: &Plan,
    final_image: Option<&str>,
    images: &mut ClusterImages,
    provider: &ImageProvider<'_>,
) -> Result<(), SetupError> {
    let upgrades = step_images::upgrades(plan);
    let final_versions = upgrades.last().map(|upgrade| upgrade.step.versions());
    let mut running = images.clone();

    for PlannedUpgrade { task, step } in upgrades {
        if is_skipped_with(task, &running) {
            continue;
        }
        if let Err(reason) =
            step.check_reachable_from(running.kubernetes.as_deref().unwrap_or_default())
        {
            return Err(SetupError::UnsupportedUpgrade {
                task: task.name.clone(),
                reason,
            });
        }

        // a workflow may upgrade its nodes in several steps, which all go to the final versions
        let name = if final_versions == Some(step.versions()) {
            final_image
        } else {
            None
        };
        let image = find_upgrade_image(step, name, provider)
            .await
            .map_err(|source| SetupError::MissingUpgradeImage {
                task: task.name.clone(),
                source: Box::new(source),
            })?;
        running = inspect_node_image(&image, provider).await?;

        let description = describe_image(&image, name, &running);
        if name.is_some() {
            check_upgrade_image(&description, step, &task.name)?;
            images.is_custom_build |= description.custom_id.is_some();
        }
        images.last_upgrade = Some(description);
        images.upgrades.insert(step.versions(), running.clone());
    }
    Ok(())
}

fn is_skipped_with(task: &Task, running: &ClusterImages) -> bool {
    let Some(condition) = &task.when else {
        return false;
    };
    condition
        .describe_mismatch(running.kubernetes.as_deref(), running.etcd.as_deref())
        .is_some()
}

async fn find_upgrade_image(
    upgrade: &Upgrade,
    name: Option<&str>,
    provider: &ImageProvider<'_>,
) -> Result<Image, ImageError> {
    match name {
        Some(name) => provider.named_image(name).await,
        None => {
            provider
                .node_image(Some(&upgrade.to), upgrade.etcd.as_deref())
                .await
        }
    }
}

/// The plan was checked with the versions that the step names, so the image must have them.
fn check_upgrade_image(image: &UsedImage, upgrade: &Upgrade, task: &str) -> Result<(), SetupError> {
    let has_kubernetes = version_begins_with(&image.kubernetes, &upgrade.to);
    let has_etcd = upgrade
        .etcd
        .as_ref()
        .is_none_or(|etcd| etcd.trim_start_matches('v') == image.etcd);
    if has_kubernetes && has_etcd {
        return Ok(());
    }

    let target = match &upgrade.etcd {
        Some(etcd) => format!("{} and etcd {etcd}", upgrade.to),
        None => upgrade.to.clone(),
    };
    Err(SetupError::WrongUpgradeImage {
        image: Box::new(image.clone()),
        task: task.to_owned(),
        target,
    })
}

/// Compares whole parts: `v1.37.2` begins with `v1.37`, but not with `v1.3`.
fn version_begins_with(version: &str, prefix: &str) -> bool {
    let rest = version
        .trim_start_matches('v')
        .strip_prefix(prefix.trim_start_matches('v'));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '-', '+']))
}

/// The versions of nodes that differ from the cluster's.
fn node_kubernetes_versions(plan: &Plan) -> BTreeSet<&str> {
    plan.topology
        .nodes
        .iter()
        .filter_map(|node| node.version.as_deref())
        .collect()
}

fn all_kubernetes_versions(plan: &Plan) -> BTreeSet<&str> {
    let mut versions = node_kubernetes_versions(plan);
    if let Some(version) = &plan.cluster.kubernetes {
        versions.insert(version);
    }
    for upgrade in step_images::upgrades(plan) {
        versions.insert(&upgrade.step.to);
    }
    versions
}

fn all_etcd_versions(plan: &Plan) -> BTreeSet<&str> {
    let mut versions = step_images::etcd_versions(plan);
    if let Some(version) = &plan.cluster.etcd.version {
        versions.insert(version);
    }
    for upgrade in step_images::upgrades(plan) {
        if let Some(version) = &upgrade.step.etcd {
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
    use crate::engine::fake::{FakeEngine, FixedOutput};
    use crate::runner::{base_request, load_workflows};
    use crate::sys::stop::Stop;
    use crate::workflow::list_examples;

    /// An engine without images, whose registry has kind's.
    fn new_engine() -> FakeEngine {
        let engine = FakeEngine::new(Arc::new(FixedOutput("r.example/etcd:3.6.8-0\n")));
        for name in include_str!("../../images/kindest-node")
            .lines()
            .filter(|line| !line.starts_with('#'))
        {
            let version = name.split([':', '@']).nth(1).expect("a tag");
            engine.add_to_registry(name, [("/kind/version".to_owned(), version.into())]);
        }
        engine
    }

    fn load_plans(workflow: impl Into<PathBuf>) -> Vec<Plan> {
        let files = load_workflows(&[workflow.into()], &base_request(&[])).expect("valid");
        files
            .into_iter()
            .flat_map(|file| file.contents.plans)
            .collect()
    }

    async fn provide_from(
        engine: &FakeEngine,
        plan: &Plan,
        options: &NodeOptions,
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
            .map(|(name, _)| name.into())
            .collect();
        workflows.push(PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("workflows/breaks"));
        let mut provided = 0;

        for plan in workflows.into_iter().flat_map(load_plans) {
            let needs = unpublished_needs([&plan], &PublishedImages::built_in());
            if needs.is_empty() {
                provide_from(&new_engine(), &plan, &NodeOptions::default())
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

    /// The images of `lifecycle/upgrade`, from v1.36 to v1.37, with an own build of this version as its target.
    async fn with_upgrade_image(version: &str) -> Result<ClusterImages, SetupError> {
        let engine = new_engine();
        engine.add_to_registry(
            "my/node:fix",
            [("/kind/version".to_owned(), version.into())],
        );

        let options = NodeOptions {
            upgrade_image: Some("my/node:fix".into()),
            ..NodeOptions::default()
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
}

//! The images that a planned workflow runs with.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context;

use super::EnvironmentError;
use super::args::NodeArgs;
use crate::cluster::Images;
use crate::engine::image::find::{self, reference};
use crate::engine::image::version::VersionRequest;
use crate::engine::image::{ImageError, ImageProvider, Published, is_own_build, node_versions};
use crate::engine::{Image, label};
use crate::runner::{Plan, Step};
use crate::step::Upgrade;

/// Gets all images of a plan before its first node starts.
pub(super) async fn provide(plan: &Plan, args: &NodeArgs, provider: &ImageProvider<'_>) -> anyhow::Result<Images> {
    let image = cluster_image(plan, args, provider).await?;
    let mut images = if plan.topology.etcd.is_some() { etcd_alone(&image) } else { with_versions(&image, provider).await? };
    images.is_own = is_own_build(&image, image_name(plan, args));
    // nodes of an image that does not fix its etcd pull the version that the workflow names
    if !image.labels.contains_key(label::ETCD) && plan.cluster.etcd.version.is_some() {
        images.etcd.clone_from(&plan.cluster.etcd.version);
    }

    for version in node_kubernetes_versions(plan) {
        let image = provider.node_image(Some(version), None).await?;
        images.others.insert(version.to_owned(), reference(&image).to_owned());
    }
    for version in later_etcd_versions(plan) {
        let image = provider.etcd_image(Some(version)).await?;
        images.more_etcd.insert(version.to_owned(), reference(&image).to_owned());
    }
    images.upgrades = upgrade_images(plan, &images, provider).await?;
    if let Some(version) = cluster_api_version(plan) {
        let image = find::cluster_api(provider.runtime, version).await?;
        images.management = Some(Box::new(with_versions(&image, provider).await?));
    }
    Ok(images)
}

/// The image of an external etcd. Default for `version`: the one in the node image, as with kinder.
pub(super) async fn external_etcd(
    plan: &Plan,
    args: &NodeArgs,
    version: Option<&str>,
    provider: &ImageProvider<'_>,
) -> Result<String, ImageError> {
    let image = match version {
        Some(_) => provider.etcd_image(version).await?,
        None => provider.etcd_image_of(cluster_image(plan, args, provider).await?).await?,
    };
    Ok(reference(&image).to_owned())
}

/// What these plans need in addition to the published node images: downloads, and commands that the user has to run.
pub(super) fn needs<'a>(plans: impl IntoIterator<Item = &'a Plan>, published: &Published) -> Vec<String> {
    let mut needs = BTreeSet::new();
    for plan in plans {
        let upgrades: Vec<_> = plan.tasks.iter().filter_map(|task| as_upgrade(&task.step)).collect();

        let mut kubernetes = node_kubernetes_versions(plan);
        kubernetes.extend(plan.cluster.kubernetes.as_deref());
        kubernetes.extend(upgrades.iter().map(|upgrade| upgrade.to.as_str()));
        let requests = kubernetes.into_iter().filter_map(|version| VersionRequest::parse(version).ok());
        needs.extend(requests.filter(|request| !published.has_node_image(request)).map(|request| format!("release {request}")));

        let mut etcd = later_etcd_versions(plan);
        etcd.extend(plan.cluster.etcd.version.as_deref());
        etcd.extend(upgrades.iter().filter_map(|upgrade| upgrade.etcd.as_deref()));
        needs.extend(etcd.into_iter().map(|version| format!("etcd {}", version.trim_start_matches('v'))));

        needs.extend(plan.cluster.image.as_ref().map(|name| format!("image {name}")));
        needs.extend(cluster_api_version(plan).map(find::cluster_api_command));
    }
    needs.into_iter().collect()
}

fn image_name<'a>(plan: &'a Plan, args: &'a NodeArgs) -> Option<&'a str> {
    args.image.as_deref().or(plan.cluster.image.as_deref())
}

/// The image with the given name, else one with the requested versions.
async fn cluster_image(plan: &Plan, args: &NodeArgs, provider: &ImageProvider<'_>) -> Result<Image, ImageError> {
    let etcd = plan.cluster.etcd.version.as_deref();
    match image_name(plan, args) {
        Some(name) => provider.named(name).await,
        None if plan.topology.etcd.is_some() => provider.etcd_image(etcd).await,
        None => provider.node_image(plan.cluster.kubernetes.as_deref(), etcd).await,
    }
}

fn etcd_alone(image: &Image) -> Images {
    Images { node: reference(image).to_owned(), etcd: image.labels.get(label::ETCD).cloned(), ..Images::default() }
}

async fn with_versions(node_image: &Image, provider: &ImageProvider<'_>) -> Result<Images, ImageError> {
    let versions = node_versions(provider.runtime, node_image).await?;
    Ok(Images {
        node: reference(node_image).to_owned(),
        kubernetes: Some(versions.kubernetes),
        etcd: versions.etcd.map(|version| version.to_string()),
        ..Images::default()
    })
}

/// The images of the upgrades that will run, by the versions that their steps name.
async fn upgrade_images(
    plan: &Plan,
    first: &Images,
    provider: &ImageProvider<'_>,
) -> anyhow::Result<BTreeMap<(String, Option<String>), Images>> {
    let mut upgrades = BTreeMap::new();
    let mut running = first.clone();

    for task in &plan.tasks {
        let Some(upgrade) = as_upgrade(&task.step) else { continue };
        let kubernetes = running.kubernetes.as_deref();
        if task.when.as_ref().is_some_and(|when| when.unmet(kubernetes, running.etcd.as_deref()).is_some()) {
            continue;
        }
        upgrade.follows(kubernetes.unwrap_or_default()).map_err(|why| EnvironmentError(format!("task {:?}: {why}", task.name)))?;

        let image = provider.node_image(Some(&upgrade.to), upgrade.etcd.as_deref()).await;
        let image = image.with_context(|| format!("task {:?} needs another node image", task.name))?;
        running = with_versions(&image, provider).await?;
        upgrades.insert(upgrade.versions(), running.clone());
    }
    Ok(upgrades)
}

/// The versions of nodes that differ from the cluster's.
fn node_kubernetes_versions(plan: &Plan) -> BTreeSet<&str> {
    plan.topology.nodes.iter().filter_map(|node| node.version.as_deref()).collect()
}

/// The versions with which later steps start members of etcd alone.
fn later_etcd_versions(plan: &Plan) -> BTreeSet<&str> {
    let versions = plan.all_tasks().filter_map(|task| match &task.step {
        Step::Member(member) => member.etcd_version(),
        Step::Downgrade(downgrade) if plan.topology.etcd.is_some() => Some(downgrade.version()),
        _ => None,
    });
    versions.collect()
}

fn as_upgrade(step: &Step) -> Option<&Upgrade> {
    if let Step::Upgrade(upgrade) = step { Some(upgrade) } else { None }
}

fn cluster_api_version(plan: &Plan) -> Option<&str> {
    plan.tasks.iter().find_map(|task| match &task.step {
        Step::Capi(capi) => Some(capi.version()),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;
    use std::sync::Arc;

    use super::*;
    use crate::cli::args::VarArgs;
    use crate::cli::files;
    use crate::engine::fake::{FakeEngine, Prints};
    use crate::sys::stop::Stop;
    use crate::workflow::examples;

    /// An engine without images, whose registry has kind's.
    fn new_engine() -> FakeEngine {
        let engine = FakeEngine::new(Arc::new(Prints("r.example/etcd:3.6.8-0\n")));
        for name in include_str!("../../images/kindest-node").lines().filter(|line| !line.starts_with('#')) {
            let version = name.split([':', '@']).nth(1).expect("a tag");
            engine.publish(name, [("/kind/version".to_owned(), version.into())]);
        }
        engine
    }

    fn plans(workflow: impl Into<PathBuf>) -> Vec<Plan> {
        let loaded = files::load(&[workflow.into()], &files::request(&VarArgs::default())).expect("valid");
        loaded.into_iter().flat_map(|(_, loaded)| loaded.plans).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn each_shipped_workflow_finds_its_images_on_an_empty_machine_or_says_what_it_needs() {
        let (cache, stop) = (tempfile::tempdir().expect("a folder"), Stop::new());
        let mut workflows: Vec<PathBuf> = examples().into_iter().map(|(name, _)| name.into()).collect();
        workflows.push(PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("workflows/breaks"));
        let mut provided = 0;

        for plan in workflows.into_iter().flat_map(plans) {
            let needs = needs([&plan], &Published::built_in());
            if needs.is_empty() {
                let engine = new_engine();
                let cache = cache.path().to_owned();
                let provider = ImageProvider { runtime: &engine, published: Published::built_in(), cache, stop: &stop, say: &|_| {} };
                provide(&plan, &NodeArgs::default(), &provider).await.unwrap_or_else(|error| panic!("{}: {error:#}", plan.file));
                provided += 1;
            }

            let needs_compiler = needs.iter().any(|need| need.starts_with("joinder build") || need.starts_with("image "));
            assert_eq!(needs_compiler, cluster_api_version(&plan).is_some(), "{}: {needs:?}", plan.file);
        }
        assert!(provided > 20, "only {provided} cases run with kind's images alone");
    }

    #[test]
    fn versions_that_kind_has_not_published_are_needs() {
        let dir = tempfile::tempdir().expect("a folder");
        let file = dir.path().join("old.yaml");
        let text = "version: 2\ncluster: {kubernetes: v1.36.1}\ntasks:\n- init: {}\n- upgrade: {to: v1.37, etcd: 3.7.4}\n";
        std::fs::write(&file, text).expect("written");

        assert_eq!(needs(&plans(file), &Published::built_in()), ["etcd 3.7.4", "release v1.36.1"]);
    }
}

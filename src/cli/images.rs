//! The images that a planned workflow runs with.

use std::collections::BTreeSet;

use anyhow::{Context, bail};

use super::args::NodeArgs;
use super::{EnvironmentError, UsageError};
use crate::cluster::Images;
use crate::engine::{Image, label};
use crate::event::UsedImage;
use crate::image::lookup::local_images;
use crate::image::lookup::local_images::reference;
use crate::image::version::VersionRequest;
use crate::image::{ImageError, ImageProvider, Published, is_own_build, node_versions};
use crate::plan::{Plan, Step};
use crate::step::Upgrade;

/// As `docker images` prints an ID.
const SHORT_ID_LENGTH: usize = 12;

/// Gets all images of a plan before its first node starts.
pub(super) async fn provide(
    plan: &Plan,
    args: &NodeArgs,
    provider: &ImageProvider<'_>,
) -> anyhow::Result<Images> {
    let image = cluster_image(plan, args, provider).await?;
    let mut images = if plan.topology.etcd.is_some() {
        etcd_alone(&image)
    } else {
        with_versions(&image, provider).await?
    };
    images.is_own = is_own_build(&image, image_name(plan, args));
    // nodes of an image that does not fix its etcd pull the version that the workflow names
    if !image.labels.contains_key(label::ETCD) && plan.cluster.etcd.version.is_some() {
        images.etcd.clone_from(&plan.cluster.etcd.version);
    }

    images.used = Some(describe(&image, image_name(plan, args), &images));

    for version in node_kubernetes_versions(plan) {
        let image = provider.node_image(Some(version), None).await?;
        images
            .others
            .insert(version.to_owned(), reference(&image).to_owned());
    }
    for version in later_etcd_versions(plan) {
        let image = provider.etcd_image(Some(version)).await?;
        images
            .more_etcd
            .insert(version.to_owned(), reference(&image).to_owned());
    }
    add_upgrade_images(plan, args.upgrade_image.as_deref(), &mut images, provider).await?;
    if let Some(version) = cluster_api_version(plan) {
        let image = local_images::cluster_api(provider.runtime, version).await?;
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
        None => {
            provider
                .etcd_image_of(cluster_image(plan, args, provider).await?)
                .await?
        }
    };
    Ok(reference(&image).to_owned())
}

/// What these plans need in addition to the published node images: downloads, and commands that the user has to run.
pub(super) fn needs<'a>(
    plans: impl IntoIterator<Item = &'a Plan>,
    published: &Published,
) -> Vec<String> {
    let mut needs = BTreeSet::new();
    for plan in plans {
        let upgrades: Vec<_> = plan
            .tasks
            .iter()
            .filter_map(|task| as_upgrade(&task.step))
            .collect();

        let mut kubernetes = node_kubernetes_versions(plan);
        kubernetes.extend(plan.cluster.kubernetes.as_deref());
        kubernetes.extend(upgrades.iter().map(|upgrade| upgrade.to.as_str()));
        let requests = kubernetes
            .into_iter()
            .filter_map(|version| VersionRequest::parse(version).ok());
        needs.extend(
            requests
                .filter(|request| !published.has_node_image(request))
                .map(|request| format!("release {request}")),
        );

        let mut etcd = later_etcd_versions(plan);
        etcd.extend(plan.cluster.etcd.version.as_deref());
        etcd.extend(
            upgrades
                .iter()
                .filter_map(|upgrade| upgrade.etcd.as_deref()),
        );
        needs.extend(
            etcd.into_iter()
                .map(|version| format!("etcd {}", version.trim_start_matches('v'))),
        );

        needs.extend(
            plan.cluster
                .image
                .as_ref()
                .map(|name| format!("image {name}")),
        );
        needs.extend(cluster_api_version(plan).map(local_images::cluster_api_command));
    }
    needs.into_iter().collect()
}

fn image_name<'a>(plan: &'a Plan, args: &'a NodeArgs) -> Option<&'a str> {
    args.image.as_deref().or(plan.cluster.image.as_deref())
}

/// The image with the given name, else one with the requested versions.
async fn cluster_image(
    plan: &Plan,
    args: &NodeArgs,
    provider: &ImageProvider<'_>,
) -> Result<Image, ImageError> {
    let etcd = plan.cluster.etcd.version.as_deref();
    match image_name(plan, args) {
        Some(name) => provider.named(name).await,
        None if plan.topology.etcd.is_some() => provider.etcd_image(etcd).await,
        None => {
            provider
                .node_image(plan.cluster.kubernetes.as_deref(), etcd)
                .await
        }
    }
}

fn etcd_alone(image: &Image) -> Images {
    Images {
        node: reference(image).to_owned(),
        etcd: image.labels.get(label::ETCD).cloned(),
        ..Images::default()
    }
}

async fn with_versions(
    node_image: &Image,
    provider: &ImageProvider<'_>,
) -> Result<Images, ImageError> {
    let versions = node_versions(provider.runtime, node_image).await?;
    Ok(Images {
        node: reference(node_image).to_owned(),
        kubernetes: Some(versions.kubernetes),
        etcd: versions.etcd.map(|version| version.to_string()),
        ..Images::default()
    })
}

/// What a record says of a node image that is asked for by this name.
pub(super) async fn describe_node_image(
    image: &Image,
    name: &str,
    provider: &ImageProvider<'_>,
) -> Result<UsedImage, ImageError> {
    Ok(describe(
        image,
        Some(name),
        &with_versions(image, provider).await?,
    ))
}

fn describe(image: &Image, name: Option<&str>, versions: &Images) -> UsedImage {
    let short_id = image
        .id
        .trim_start_matches("sha256:")
        .chars()
        .take(SHORT_ID_LENGTH)
        .collect();
    UsedImage {
        name: name.unwrap_or(&versions.node).to_owned(),
        kubernetes: versions.kubernetes.clone().unwrap_or_default(),
        etcd: versions.etcd.clone().unwrap_or_default(),
        own_id: is_own_build(image, name).then_some(short_id),
    }
}

/// Gets the images of the upgrades that will run. `name` is the image of the last one.
async fn add_upgrade_images(
    plan: &Plan,
    name: Option<&str>,
    images: &mut Images,
    provider: &ImageProvider<'_>,
) -> anyhow::Result<()> {
    let last_versions = plan
        .tasks
        .iter()
        .rev()
        .find_map(|task| as_upgrade(&task.step))
        .map(Upgrade::versions);
    let mut running = images.clone();

    for task in &plan.tasks {
        let Some(upgrade) = as_upgrade(&task.step) else {
            continue;
        };
        let kubernetes = running.kubernetes.as_deref();
        if task
            .when
            .as_ref()
            .is_some_and(|when| when.unmet(kubernetes, running.etcd.as_deref()).is_some())
        {
            continue;
        }
        upgrade
            .follows(kubernetes.unwrap_or_default())
            .map_err(|why| EnvironmentError(format!("task {:?}: {why}", task.name)))?;

        // a workflow may upgrade its nodes in several steps
        let name = name.filter(|_| last_versions == Some(upgrade.versions()));
        let image = match name {
            Some(name) => provider.named(name).await,
            None => {
                provider
                    .node_image(Some(&upgrade.to), upgrade.etcd.as_deref())
                    .await
            }
        };
        let image =
            image.with_context(|| format!("task {:?} needs another node image", task.name))?;
        running = with_versions(&image, provider).await?;

        let used = describe(&image, name, &running);
        if name.is_some() {
            check_upgrade_image(&used, upgrade, &task.name)?;
            images.is_own |= used.own_id.is_some();
        }
        images.last_upgrade = Some(used);
        images.upgrades.insert(upgrade.versions(), running.clone());
    }
    Ok(())
}

/// The plan was checked with the versions that the step names, so the image must have them.
fn check_upgrade_image(image: &UsedImage, upgrade: &Upgrade, task: &str) -> anyhow::Result<()> {
    let (has, wanted) = (
        image.kubernetes.trim_start_matches('v'),
        upgrade.to.trim_start_matches('v'),
    );
    let has_kubernetes = has
        .strip_prefix(wanted)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '-', '+']));
    let has_etcd = upgrade
        .etcd
        .as_ref()
        .is_none_or(|etcd| etcd.trim_start_matches('v') == image.etcd);

    if !has_kubernetes || !has_etcd {
        let etcd = upgrade
            .etcd
            .as_ref()
            .map(|etcd| format!(" and etcd {etcd}"))
            .unwrap_or_default();
        bail!(UsageError(format!(
            "--upgrade-image {} has Kubernetes {} and etcd {}, but task {task:?} upgrades to {}{etcd}; name another image, or change the step",
            image.name, image.kubernetes, image.etcd, upgrade.to
        )));
    }
    Ok(())
}

/// The versions of nodes that differ from the cluster's.
fn node_kubernetes_versions(plan: &Plan) -> BTreeSet<&str> {
    plan.topology
        .nodes
        .iter()
        .filter_map(|node| node.version.as_deref())
        .collect()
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
    if let Step::Upgrade(upgrade) = step {
        Some(upgrade)
    } else {
        None
    }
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
    use crate::cli::load_workflows;
    use crate::engine::fake::{FakeEngine, Prints};
    use crate::sys::stop::Stop;
    use crate::workflow::examples;

    /// An engine without images, whose registry has kind's.
    fn new_engine() -> FakeEngine {
        let engine = FakeEngine::new(Arc::new(Prints("r.example/etcd:3.6.8-0\n")));
        for name in include_str!("../../images/kindest-node")
            .lines()
            .filter(|line| !line.starts_with('#'))
        {
            let version = name.split([':', '@']).nth(1).expect("a tag");
            engine.publish(name, [("/kind/version".to_owned(), version.into())]);
        }
        engine
    }

    fn plans(workflow: impl Into<PathBuf>) -> Vec<Plan> {
        let loaded = load_workflows::load(
            &[workflow.into()],
            &load_workflows::request(&VarArgs::default()),
        )
        .expect("valid");
        loaded
            .into_iter()
            .flat_map(|(_, loaded)| loaded.plans)
            .collect()
    }

    #[tokio::test(start_paused = true)]
    async fn each_shipped_workflow_finds_its_images_on_an_empty_machine_or_says_what_it_needs() {
        let (cache, stop) = (tempfile::tempdir().expect("a folder"), Stop::new());
        let mut workflows: Vec<PathBuf> = examples()
            .into_iter()
            .map(|(name, _)| name.into())
            .collect();
        workflows.push(PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("workflows/breaks"));
        let mut provided = 0;

        for plan in workflows.into_iter().flat_map(plans) {
            let needs = needs([&plan], &Published::built_in());
            if needs.is_empty() {
                let engine = new_engine();
                let cache = cache.path().to_owned();
                let provider = ImageProvider {
                    runtime: &engine,
                    published: Published::built_in(),
                    cache,
                    stop: &stop,
                    say: &|_| {},
                };
                provide(&plan, &NodeArgs::default(), &provider)
                    .await
                    .unwrap_or_else(|error| panic!("{}: {error:#}", plan.file));
                provided += 1;
            }

            let needs_compiler = needs
                .iter()
                .any(|need| need.starts_with("joinder build") || need.starts_with("image "));
            assert_eq!(
                needs_compiler,
                cluster_api_version(&plan).is_some(),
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
    async fn with_upgrade_image(version: &str) -> anyhow::Result<Images> {
        let (engine, cache, stop) = (
            new_engine(),
            tempfile::tempdir().expect("a folder"),
            Stop::new(),
        );
        engine.publish(
            "my/node:fix",
            [("/kind/version".to_owned(), version.into())],
        );
        let cache = cache.path().to_owned();
        let provider = ImageProvider {
            runtime: &engine,
            published: Published::built_in(),
            cache,
            stop: &stop,
            say: &|_| {},
        };

        let args = NodeArgs {
            upgrade_image: Some("my/node:fix".into()),
            ..NodeArgs::default()
        };
        provide(&plans("lifecycle/upgrade")[0], &args, &provider).await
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
            images.is_own
                && images
                    .last_upgrade
                    .is_some_and(|image| image.own_id.is_some())
        );
        assert_eq!(images.used.expect("described").own_id, None);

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
            needs(&plans(file), &Published::built_in()),
            ["etcd 3.7.4", "release v1.36.1"]
        );
    }
}

//! Refuses a case that would not test what the user has named. What only shows while it runs is left to the judge.

use super::cluster_options::ClusterOptions;
use super::step_images;
use joinder_checks::plan::{Plan, Step};
use joinder_model::event::{Product, Substitution, UsedImage};
use joinder_steps::step::{kubernetes_minor, version_begins_with};

/// One or more substitutions that are known before a run starts.
#[derive(Debug, thiserror::Error)]
#[error("{}", .0.iter().map(|it| format!("{it}\nhint: {}", it.remedy())).collect::<Vec<_>>().join("\nerror: "))]
pub struct SubstitutionError(pub Vec<Substitution>);

impl SubstitutionError {
    /// Fails unless there are no `substitutions`.
    pub fn check(substitutions: Vec<Substitution>) -> Result<(), Self> {
        if substitutions.is_empty() {
            return Ok(());
        }
        Err(Self(substitutions))
    }
}

impl From<Substitution> for SubstitutionError {
    fn from(substitution: Substitution) -> Self {
        Self(vec![substitution])
    }
}

/// Is called before anything starts, and again with the cluster's `image`, whose contents decide the versions.
pub fn refuse_substitutions(
    plan: &Plan,
    options: &ClusterOptions,
    image: Option<&UsedImage>,
) -> Result<(), SubstitutionError> {
    if !plan.creates_nodes() {
        return Ok(());
    }

    let mut substitutions = plan.config_substitutions().to_vec();
    substitutions.extend(find_replaced_binaries(plan, options));
    substitutions.extend(find_lost_upgrade(plan, options, image));
    if let Some(image) = image {
        substitutions.extend(find_versions_of_image(plan, options, image));
    }
    SubstitutionError::check(substitutions)
}

/// Whether the user's kubeadm stays depends on its version, which only the step can find out.
fn find_replaced_binaries(plan: &Plan, options: &ClusterOptions) -> Vec<Substitution> {
    let version = plan.all_tasks().find_map(|task| match &task.step {
        Step::Upgrade(upgrade) if upgrade.installs_release() => Some(&upgrade.to),
        _ => None,
    });
    let (Some(version), None) = (version, &options.upgrade_image) else {
        return Vec::new();
    };

    options
        .replaced_programs()
        .filter(|(program, _path)| *program != "kubeadm")
        .map(|(program, _path)| Substitution::ReplacedBinary {
            program: program.to_owned(),
            version: version.clone(),
        })
        .collect()
}

/// A flag can start the cluster with the very version that the workflow upgrades to, or with a later one.
fn find_lost_upgrade(
    plan: &Plan,
    options: &ClusterOptions,
    image: Option<&UsedImage>,
) -> Option<Substitution> {
    let written = plan.written_upgrade.as_ref()?;
    if is_same_version(&written.from, &written.to) || options.upgrade_image.is_some() {
        return None;
    }
    let start = match (image, &options.image) {
        (Some(image), _) => &image.kubernetes,
        (None, Some(_not_inspected)) => return None,
        (None, None) => plan.cluster.kubernetes.as_ref()?,
    };
    let upgrade = step_images::upgrades(plan).into_iter().next()?;
    let target = upgrade.target.kubernetes;

    let is_overtaken = kubernetes_minor(&written.from) < kubernetes_minor(&written.to)
        && kubernetes_minor(target) < kubernetes_minor(start);
    (is_same_version(start, target) || is_overtaken).then(|| Substitution::LostUpgrade {
        task: upgrade.task.name.clone(),
        from: written.from.clone(),
        to: target.to_owned(),
        start: start.clone(),
    })
}

/// A minor version such as `v1.37` stands for any of its releases.
fn is_same_version(first: &str, second: &str) -> bool {
    version_begins_with(first, second) || version_begins_with(second, first)
}

/// An image takes precedence over a workflow's versions, but not over a flag's, or over one in the name of the case.
fn find_versions_of_image(
    plan: &Plan,
    options: &ClusterOptions,
    image: &UsedImage,
) -> Vec<Substitution> {
    let mut substitutions = Vec::new();
    for (product, named, actual) in list_differing_versions(plan, image) {
        let mut matrix = plan.matrix_values.iter();
        let is_in_name = matrix.any(|(_axis, value)| version_begins_with(value, named));
        let flag = match product {
            Product::Kubernetes => options
                .kubernetes
                .as_ref()
                .filter(|_| options.image.is_none()),
            Product::Etcd => options.etcd_version.as_ref(),
        };

        if is_in_name || flag.is_some() {
            substitutions.push(Substitution::VersionOfImage {
                image: image.name.clone(),
                product,
                named: named.to_owned(),
                actual: actual.to_owned(),
            });
        }
    }
    substitutions
}

/// Each product of which the plan names another version than the image has, with those two.
pub(super) fn list_differing_versions<'a>(
    plan: &'a Plan,
    image: &'a UsedImage,
) -> Vec<(Product, &'a str, &'a str)> {
    let versions = [
        (
            Product::Kubernetes,
            &plan.cluster.kubernetes,
            &image.kubernetes,
        ),
        (Product::Etcd, &plan.cluster.etcd.version, &image.etcd),
    ];
    versions
        .into_iter()
        .filter_map(|(product, named, actual)| Some((product, named.as_deref()?, actual.as_str())))
        .filter(|(_, named, actual)| !version_begins_with(actual, named))
        .collect()
}

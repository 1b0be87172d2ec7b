//! The plan for a build: everything is resolved, but nothing is built yet.

use std::fmt;

use super::cache::cache_key;
use super::component::Component;
use super::debian_etcd::find_apt_candidate;
use super::embedded::{CONTAINERD_CONFIG, NODE_FILES};
use super::node_contents;
use super::pod_images::KUBERNETES_COMPONENTS;
use super::stage::{BinarySource, ETCD_RECIPE_VERSION, NodeStages, Stage, VersionedStage};
use crate::engine::label::{self, Labels};
use crate::image::container::dockerfile::CONTAINERD_IMPORT_CONFIG;
use crate::image::default_versions::{
    CONTAINERD, COREDNS, CRICTL, ETCD_IMAGE_KIND, ETCD_REPOSITORY, NODE_IMAGE_KIND, NODE_REPOSITORY,
};
use crate::image::error::ImageError;
use crate::image::host::{self, apt::find_debian_mirror};
use crate::image::kubernetes_releases::find_release;
use crate::image::name::full_name;
use crate::image::version::Version;

/// `/etc/passwd` in an image of etcd, which needs one because Go programs look up the current user.
pub(super) const ETCD_IMAGE_PASSWD: &str = "root:x:0:0:root:/root:/sbin/nologin\n";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeImagePlan {
    /// With its tag.
    pub(super) name: String,
    pub(super) kubernetes: Version,
    pub(super) etcd: Version,
    coredns: Version,
    pub(super) stages: NodeStages<Stage>,
    /// SHA-256 over everything in the image; its label [`label::PLAN`].
    pub(super) digest: String,
    pub(super) labels: Labels,
}

impl NodeImagePlan {
    /// Plans a node image that has Kubernetes and etcd from these sources. The plan has a stage for each part that is
    /// built and cached separately: the root file system, and each group of programs. Source folders are read, but
    /// nothing is built yet.
    ///
    /// If `name` is `None`, the image is named after its versions. If `debian_mirror` is `None`, the mirror is taken
    /// from this machine's apt sources.
    ///
    /// # Errors
    /// If a version or the name is malformed, or the programs in a source folder cannot be used.
    pub fn new(
        kubernetes_source: &BinarySource,
        etcd_source: &BinarySource,
        name: Option<&str>,
        debian_mirror: Option<String>,
    ) -> Result<Self, ImageError> {
        let crictl_version = parse_default_version("crictl version", CRICTL)?;
        let containerd_version = parse_default_version("containerd version", CONTAINERD)?;
        let kubernetes = VersionedStage::for_kubernetes(kubernetes_source)?;
        let etcd = VersionedStage::for_etcd(etcd_source)?;
        let coredns_version = coredns_version_for(&kubernetes.version)?;
        let debian_mirror = debian_mirror.unwrap_or_else(find_debian_mirror);

        let stages = NodeStages {
            rootfs: Stage::rootfs(debian_mirror),
            kubernetes: kubernetes.stage,
            etcd: etcd.stage,
            coredns: Stage::go_modules(Component::CoreDns, &coredns_version)?,
            crictl: Stage::go_modules(Component::Crictl, &crictl_version)?,
            containerd: Stage::go_modules(Component::Containerd, &containerd_version)?,
            pause: Stage::pause(),
        };

        let name = match name {
            Some(name) => full_name(name)?,
            None => default_node_image_name(&kubernetes.version, &etcd.version),
        };
        let digest = node_image_digest(&stages, &kubernetes.version, &etcd.version);
        let labels = node_image_labels(&kubernetes.version, &etcd.version, &digest);

        Ok(Self {
            name,
            kubernetes: kubernetes.version,
            etcd: etcd.version,
            coredns: coredns_version,
            stages,
            digest,
            labels,
        })
    }
}

/// Parses a version that is a constant of joinder. `subject` names it in an error.
fn parse_default_version(
    subject: &'static str,
    version: &'static str,
) -> Result<Version, ImageError> {
    let example_in_error = version;
    Version::parse(subject, version, example_in_error)
}

fn default_node_image_name(kubernetes: &Version, etcd: &Version) -> String {
    format!(
        "{NODE_REPOSITORY}:v{}-etcd{}",
        kubernetes.in_image_tag(),
        etcd.in_image_tag()
    )
}

/// The labels by which joinder finds a node image that it has built. `digest` is a hash of all that went into it.
fn node_image_labels(kubernetes: &Version, etcd: &Version, digest: &str) -> Labels {
    label::from_pairs([
        (label::IMAGE, NODE_IMAGE_KIND),
        (label::KUBERNETES, &kubernetes.tagged()),
        (label::ETCD, &etcd.to_string()),
        (label::PLAN, digest),
    ])
}

/// The version of CoreDNS that this version of kubeadm uses, if known; otherwise the default.
fn coredns_version_for(kubernetes: &Version) -> Result<Version, ImageError> {
    let version = kubernetes.minor_version();
    let release = find_release(version.major, version.minor);
    let coredns = release.map_or(COREDNS, |release| release.coredns);
    parse_default_version("CoreDNS version", coredns)
}

/// Hashes everything that goes into a node image: the versions, the configuration and files that are embedded in
/// joinder, and the inputs of each build stage. An existing image with the same digest in its label need not be built
/// again.
fn node_image_digest(stages: &NodeStages<Stage>, kubernetes: &Version, etcd: &Version) -> String {
    let mut parts = vec![
        NODE_IMAGE_KIND.to_owned(),
        node_contents::digest_input(),
        CONTAINERD_CONFIG.to_owned(),
        CONTAINERD_IMPORT_CONFIG.to_owned(),
        kubernetes.tagged(),
        etcd.to_string(),
    ];
    for stage in stages.in_order() {
        // A stage's key is itself a hash of that stage's inputs.
        parts.extend([stage.name.to_owned(), stage.key.clone()]);
    }
    for file in NODE_FILES {
        parts.extend([
            file.path.to_owned(),
            file.mode.to_string(),
            file.text.to_owned(),
        ]);
    }
    cache_key(&parts)
}

impl fmt::Display for NodeImagePlan {
    /// Shows the user what would be built: the image's name, its build stages, the images that it has preloaded for
    /// pods, and its labels.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "node image       {} ({})", self.name, host::host_arch())?;
        write_stages(f, &self.stages.in_order())?;

        writeln!(
            f,
            "component images, named as `kubeadm config images list` says"
        )?;
        for component in KUBERNETES_COMPONENTS {
            write_component(f, component, &self.kubernetes.tagged())?;
        }
        // kubeadm's tags for etcd end with the revision `-0`.
        write_component(f, "etcd", &format!("{}-0", self.etcd))?;
        // These two get whichever tag kubeadm asks for, whatever their own version is.
        write_component(
            f,
            "coredns",
            &format!("{} under kubeadm's tag", self.coredns.tagged()),
        )?;
        // joinder has its own program for this image, which runs the minimal init process catatonit.
        write_component(
            f,
            "pause",
            "joinder's, with Debian's catatonit, under kubeadm's tag",
        )?;

        write_labels(f, &self.labels)
    }
}

/// The plan for an image of etcd without Kubernetes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EtcdImagePlan {
    /// With its tag.
    pub(super) name: String,
    pub(super) stage: Stage,
    /// SHA-256 over everything in the image; its label [`label::PLAN`].
    pub(super) digest: String,
    pub(super) labels: Labels,
}

impl EtcdImagePlan {
    /// Plans an image of etcd whose programs come from `source`. A source folder is read, but nothing is built yet.
    /// If `name` is `None`, the image is named after the version.
    ///
    /// # Errors
    /// If the version or the name is malformed, or the programs in a source folder cannot be used.
    pub fn new(source: &BinarySource, name: Option<&str>) -> Result<Self, ImageError> {
        let VersionedStage { version, stage } = VersionedStage::for_etcd(source)?;
        let name = match name {
            Some(name) => full_name(name)?,
            None => format!("{ETCD_REPOSITORY}:v{}", version.in_image_tag()),
        };
        Ok(Self::from_stage(name, &version, stage))
    }

    /// Plans an image of etcd whose programs come from Debian's packages, in the version that apt would install on
    /// this machine.
    ///
    /// # Errors
    /// If apt has no such package, or the name is invalid.
    pub fn from_debian(name: Option<&str>) -> Result<Self, ImageError> {
        let candidate = find_apt_candidate()?;
        let version = &candidate.etcd_version;
        let stage = Stage::debian_etcd(&candidate.package_version);
        let name = match name {
            Some(name) => full_name(name)?,
            None => format!("{ETCD_REPOSITORY}:v{}-debian", version.in_image_tag()),
        };
        Ok(Self::from_stage(name, version, stage))
    }

    /// Plans the image `name` with this version of etcd. `stage` is the build step that provides etcd's programs.
    ///
    /// The image gets a hash of all its inputs as a label, so that it is not built again while they stay the same.
    fn from_stage(name: String, version: &Version, stage: Stage) -> Self {
        let version = version.to_string();
        let digest = cache_key(&[
            ETCD_IMAGE_KIND,
            ETCD_RECIPE_VERSION,
            ETCD_IMAGE_PASSWD,
            &version,
            &stage.key,
        ]);
        let labels = label::from_pairs([
            (label::IMAGE, ETCD_IMAGE_KIND),
            (label::ETCD, &version),
            (label::PLAN, &digest),
        ]);
        Self {
            name,
            stage,
            digest,
            labels,
        }
    }
}

impl fmt::Display for EtcdImagePlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "etcd image       {} ({})", self.name, host::host_arch())?;
        write_stages(f, &[&self.stage])?;
        write_labels(f, &self.labels)
    }
}

fn write_stages(f: &mut fmt::Formatter<'_>, stages: &[&Stage]) -> fmt::Result {
    writeln!(f, "stages")?;
    for stage in stages {
        writeln!(f, "  {stage}")?;
    }
    Ok(())
}

fn write_component(f: &mut fmt::Formatter<'_>, name: &str, description: &str) -> fmt::Result {
    writeln!(f, "  {name:<24} {description}")
}

fn write_labels(f: &mut fmt::Formatter<'_>, labels: &Labels) -> fmt::Result {
    writeln!(f, "labels")?;
    for (key, value) in labels {
        writeln!(f, "  {key}={value}")?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::image::default_versions::{ETCD, KUBERNETES};

    fn node_plan(kubernetes: &str, etcd: &str) -> NodeImagePlan {
        let kubernetes = BinarySource::Version(kubernetes.into());
        let etcd = BinarySource::Version(etcd.into());
        NodeImagePlan::new(&kubernetes, &etcd, None, None).unwrap()
    }

    fn default_plan_named(name: &str) -> Result<NodeImagePlan, ImageError> {
        let kubernetes = BinarySource::Version(KUBERNETES.into());
        let etcd = BinarySource::Version(ETCD.into());
        NodeImagePlan::new(&kubernetes, &etcd, Some(name), None)
    }

    fn etcd_plan(version: &str) -> EtcdImagePlan {
        EtcdImagePlan::new(&BinarySource::Version(version.into()), None).unwrap()
    }

    fn changed_stages(old: &NodeImagePlan, new: &NodeImagePlan) -> Vec<&'static str> {
        std::iter::zip(old.stages.in_order(), new.stages.in_order())
            .filter(|(old, new)| old.key != new.key)
            .map(|(old, _)| old.name)
            .collect()
    }

    #[test]
    fn keys_change_exactly_where_the_input_does() {
        let base = node_plan("v1.36.3", "3.6.16");
        let other_minor = node_plan("v1.37.2", "3.6.16");
        let other_patch = node_plan("v1.36.1", "3.6.16");
        let other_etcd = node_plan("v1.36.3", "3.7.3");

        assert_eq!(
            base,
            node_plan("1.36.3", "v3.6.16"),
            "the leading v makes no difference"
        );
        assert_eq!(
            changed_stages(&base, &other_minor),
            ["kubernetes", "coredns"],
            "kubeadm 1.37 uses another CoreDNS"
        );
        assert_eq!(changed_stages(&base, &other_patch), ["kubernetes"]);
        assert_eq!(changed_stages(&base, &other_etcd), ["etcd"]);

        assert_ne!(base.digest, other_minor.digest);
        assert_ne!(base.digest, other_etcd.digest);
        assert_ne!(other_minor.digest, other_etcd.digest);
    }

    #[test]
    fn the_name_and_the_labels_say_what_is_inside() {
        let plan = node_plan(KUBERNETES, "3.6.16");
        assert_eq!(plan.name, format!("joinder/node:{KUBERNETES}-etcd3.6.16"));
        assert_eq!(plan.labels[label::KUBERNETES], KUBERNETES);
        assert_eq!(plan.labels[label::ETCD], "3.6.16");
        assert_eq!(plan.labels[label::PLAN], plan.digest);

        let text = plan.to_string();
        for stage in plan.stages.in_order() {
            assert!(text.contains(&stage.key[..12]), "{text}");
        }
        for part in [
            &format!(
                "k8s.io/kubernetes {KUBERNETES} from the release server, else from Go modules, sums pinned"
            ),
            "3.6.16-0",
        ] {
            assert!(text.contains(part), "{text}");
        }
    }

    #[test]
    fn another_name_does_not_change_what_is_inside() {
        let plan = default_plan_named("host:5000/my/node").unwrap();
        assert_eq!(plan.name, "host:5000/my/node:latest");
        assert_eq!(plan.digest, node_plan(KUBERNETES, ETCD).digest);

        for invalid in ["Upper/node:1", "a b", "x:", "x:-1", "/x", "x/:1", ""] {
            assert!(default_plan_named(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn name_labels_and_digest_of_an_etcd_image_follow_the_version() {
        let old = etcd_plan("3.6.16");
        let new = etcd_plan("v3.7.3");

        assert_eq!(old.name, "joinder/etcd:v3.6.16");
        assert_eq!(new.name, "joinder/etcd:v3.7.3");
        assert_eq!(old.labels[label::IMAGE], "etcd");
        assert_eq!(old.labels[label::ETCD], "3.6.16");
        assert_ne!(old.digest, new.digest);
        assert_eq!(old, etcd_plan("v3.6.16"));
    }
}

//! The component images in a node's store: those of the control plane, kube-proxy, etcd, CoreDNS and pause.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use super::component::ETCD_PROGRAMS;
use super::image_archive::{ImageArchive, ImageConfig};
use super::layer::{Layer, LayerWriter, Packing};
use super::rootfs::{C_LIBRARY_DIR, CATATONIT_FILE, KUBE_PROXY_TOOLS_DIR};
use super::stage::StageDirs;
use crate::image::error::ImageError;
use crate::image::host::binaries::is_dynamic;
use crate::image::name::last_path_part;
use crate::image::version::Version;

/// Each has an image with the program of the same name.
pub(super) const KUBERNETES_COMPONENTS: [&str; 4] = [
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
    "kube-proxy",
];
const OTHER_COMPONENTS: [&str; 3] = ["coredns", "pause", "etcd"];

/// The names under which kubeadm expects the images, by component.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PodImageNames(BTreeMap<&'static str, String>);

impl PodImageNames {
    /// Finds the name of each component's image in `list`, the output of `kubeadm config images list`.
    pub(super) fn parse(list: &str, etcd_version: &Version) -> Result<Self, ImageError> {
        let mut names = BTreeMap::new();
        for component in KUBERNETES_COMPONENTS.into_iter().chain(OTHER_COMPONENTS) {
            let Some((repository, tag)) = find_repository_and_tag(list, component) else {
                return Err(ImageError::IncompleteImageList {
                    component,
                    output: list.to_owned(),
                });
            };

            let name = match component {
                // The node may get another etcd than kubeadm's default. kubeadm's tags for etcd end with `-0`.
                "etcd" => format!("{repository}:{}-0", etcd_version.in_image_tag()),
                _ => format!("{repository}:{tag}"),
            };
            names.insert(component, name);
        }
        Ok(Self(names))
    }

    /// Returns the name of a component's image. Panics unless the component is in [`KUBERNETES_COMPONENTS`] or
    /// [`OTHER_COMPONENTS`].
    pub(super) fn get(&self, component: &str) -> &str {
        &self.0[component]
    }
}

/// Finds a component's line in the output of `kubeadm config images list`, such as `registry.k8s.io/pause:3.10` for
/// `pause`, and splits it at the colon.
fn find_repository_and_tag<'a>(list: &'a str, component: &str) -> Option<(&'a str, &'a str)> {
    for line in list.lines().map(str::trim) {
        let is_warning = line.contains(' ');
        if is_warning {
            continue;
        }
        if let Some((repository, tag)) = line.rsplit_once(':')
            && last_path_part(repository) == component
        {
            return Some((repository, tag));
        }
    }
    None
}

/// A component image to build.
#[derive(Clone, Debug, Default)]
pub(super) struct PodImage {
    pub(super) name: String,
    /// A folder with the initial contents.
    base_tree: Option<PathBuf>,
    programs: Vec<Program>,
    entrypoint: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Program {
    path_in_image: String,
    source: PathBuf,
}

impl Program {
    fn in_usr_local_bin(bin_dir: &Path, name: &str) -> Self {
        Self {
            path_in_image: format!("usr/local/bin/{name}"),
            source: bin_dir.join(name),
        }
    }

    fn in_root(name: &str, source: PathBuf) -> Self {
        Self {
            path_in_image: name.to_owned(),
            source,
        }
    }
}

/// Lists the images that a node has preloaded for its pods, each with the programs that go into it. `dirs` has the
/// folders with the built programs, and `names` the image names that kubeadm expects.
pub(super) fn plan_pod_images(dirs: &StageDirs, names: &PodImageNames) -> Vec<PodImage> {
    let mut images = Vec::new();
    for component in KUBERNETES_COMPONENTS {
        images.push(PodImage::kubernetes(component, dirs, names));
    }
    images.push(PodImage::etcd(dirs, names));
    images.push(PodImage::coredns(dirs, names));
    images.push(PodImage::pause(dirs, names));
    images
}

impl PodImage {
    /// The image of a control plane component or of kube-proxy. It has only that program, except that kube-proxy also
    /// needs iptables and other tools, and a distribution's build may need the C library.
    fn kubernetes(component: &str, dirs: &StageDirs, names: &PodImageNames) -> Self {
        let base_tree = match component {
            "kube-proxy" => Some(dirs.rootfs.join(KUBE_PROXY_TOOLS_DIR)),
            _ if is_dynamic(&dirs.kubernetes.join(component)) => {
                Some(dirs.rootfs.join(C_LIBRARY_DIR))
            }
            _ => None,
        };
        Self {
            name: names.get(component).to_owned(),
            base_tree,
            programs: vec![Program::in_usr_local_bin(&dirs.kubernetes, component)],
            ..Self::default()
        }
    }

    /// Describes the image for etcd's static pod. Programs that do not exist in `dirs.etcd` are left out, because not
    /// every source of etcd provides `etcdutl`.
    fn etcd(dirs: &StageDirs, names: &PodImageNames) -> Self {
        let programs = ETCD_PROGRAMS
            .into_iter()
            .map(|name| Program::in_usr_local_bin(&dirs.etcd, name))
            .filter(|program| program.source.exists());
        Self {
            name: names.get("etcd").to_owned(),
            programs: programs.collect(),
            ..Self::default()
        }
    }

    fn coredns(dirs: &StageDirs, names: &PodImageNames) -> Self {
        Self {
            name: names.get("coredns").to_owned(),
            programs: vec![Program::in_root("coredns", dirs.coredns.join("coredns"))],
            entrypoint: vec!["/coredns".into()],
            ..Self::default()
        }
    }

    /// The image that keeps each pod's namespaces alive. `catatonit`, a minimal init process, does that. A small
    /// program of joinder starts it, and translates the option `-v`, which kubeadm passes before an upgrade, to
    /// `--version`.
    fn pause(dirs: &StageDirs, names: &PodImageNames) -> Self {
        Self {
            name: names.get("pause").to_owned(),
            programs: vec![
                Program::in_root("pause", dirs.pause.join("pause")),
                Program::in_root("catatonit", dirs.rootfs.join(CATATONIT_FILE)),
            ],
            entrypoint: vec!["/pause".into()],
            ..Self::default()
        }
    }

    /// Writes the image to `path` in the format of `docker save`, with `created` as its creation time.
    pub(super) fn write_archive(&self, created: &str, path: &Path) -> io::Result<()> {
        let layer_path = path.with_extension("layer");
        let archive = ImageArchive {
            name: self.name.clone(),
            config: ImageConfig {
                created: created.to_owned(),
                entrypoint: self.entrypoint.clone(),
                ..ImageConfig::default()
            },
            layers: vec![self.write_layer(&layer_path)?],
        };

        archive.write(path)?;
        fs::remove_file(layer_path)
    }

    /// Writes the image's only layer to `path`. It is compressed, because a node keeps the layer in addition to the
    /// unpacked files.
    fn write_layer(&self, path: &Path) -> io::Result<Layer> {
        let mut layer = LayerWriter::create(path, Packing::Gzip)?;
        if let Some(tree) = &self.base_tree {
            layer.add_whole_tree(tree)?;
        }

        for program in &self.programs {
            layer.add_parent_dirs(&program.path_in_image)?;
            layer.add_program(&program.path_in_image, &program.source)?;
        }
        layer.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const IMAGE_LIST: &str = "\
example.com/kube-apiserver:v1.36.3
example.com/kube-controller-manager:v1.36.3
example.com/kube-scheduler:v1.36.3
example.com/kube-proxy:v1.36.3
example.com/coredns/coredns:v1.14.2
example.com/pause:3.10.2
example.com/etcd:3.6.8-0
";

    fn parse_names(list: &str) -> Result<PodImageNames, ImageError> {
        PodImageNames::parse(list, &Version::parse_etcd("3.6.16").unwrap())
    }

    #[test]
    fn names_are_kubeadms_and_etcds_tag_is_what_is_inside() {
        let names = parse_names(IMAGE_LIST).unwrap();

        assert_eq!(names.get("etcd"), "example.com/etcd:3.6.16-0");
        assert_eq!(names.get("coredns"), "example.com/coredns/coredns:v1.14.2");
        assert_eq!(names.get("kube-proxy"), "example.com/kube-proxy:v1.36.3");
    }

    #[test]
    fn pause_gets_its_arguments_itself() {
        let dirs = StageDirs {
            rootfs: "r".into(),
            kubernetes: "k".into(),
            etcd: "e".into(),
            coredns: "c".into(),
            crictl: "t".into(),
            containerd: "d".into(),
            pause: "p".into(),
        };

        let images = plan_pod_images(&dirs, &parse_names(IMAGE_LIST).unwrap());

        let pause = images
            .iter()
            .find(|image| image.name.contains("pause"))
            .unwrap();
        // an option in the entry point would come before `-v`
        assert_eq!(pause.entrypoint, ["/pause"]);
        assert_eq!(
            pause.programs,
            [
                Program::in_root("pause", "p/pause".into()),
                Program::in_root("catatonit", "r/pause".into())
            ]
        );
    }

    #[test]
    fn a_list_without_an_image_is_an_error_that_names_it() {
        let list = "W1 some warning: x\nexample.com/kube-apiserver:v1\n";

        let error = parse_names(list).unwrap_err().to_string();

        assert!(error.contains("kube-controller-manager"), "{error}");
    }
}

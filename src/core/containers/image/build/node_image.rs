//! Assembles a node image from its four layers: the root file system, common files, the binaries of its versions, and the image store.

use std::io;
use std::path::Path;

use super::component::Component;
use super::embedded::{CONTAINERD_CONFIG, NODE_FILES};
use super::go_modules::saved_release_date;
use super::image_archive::{ImageArchive, ImageConfig};
use super::image_store::StoreContainer;
use super::layer::{Layer, LayerWriter, write_layer_in_thread};
use super::node_contents::{
    ENABLED_UNITS, ENTRYPOINT, ETCD_TOOLS, KUBERNETES_TOOLS, MASKED_UNITS, STOP_SIGNAL,
    WANTED_UNITS_DIR,
};
use super::plan::NodeImagePlan;
use super::pod_images::{PodImageNames, plan_pod_images};
use super::rootfs;
use super::stage::StageDirs;
use crate::image::container::temporary::{TemporaryObjects, temporary_labels};
use crate::image::error::{ImageError, check_not_stopped};
use crate::image::host::kubeadm::list_images;
use crate::image::name::last_path_part;
use crate::image::session::Session;

/// The folders for a node's configuration. Their parent folders already exist in the root file system.
const CONFIG_DIRS: [&str; 7] = [
    "etc/systemd/system/kubelet.service.d",
    "etc/systemd/journald.conf.d",
    "etc/cni",
    "etc/cni/net.d",
    "etc/containerd",
    "etc/kubernetes",
    "etc/kubernetes/manifests",
];
/// How much of the plan's digest is in the names of the temporary container and of its image.
const CONTAINER_NAME_DIGITS: usize = 8;
const IMAGE_TAG_DIGITS: usize = 12;

const KIND_AND_KINDER_DIRS: [&str; 6] = [
    "kind/bin",
    "kind/images",
    "kind/manifests",
    "kind/systemd",
    "kinder/patches",
    "kinder/upgrade",
];

/// Writes the four layers of a node image, and loads the image into the engine. `dirs` has the folders with the root
/// file system and the programs, which are already built.
///
/// The container and the image that are only needed meanwhile are added to `temporary`, for the caller to remove.
pub(super) async fn assemble_node_image(
    session: Session<'_>,
    plan: &NodeImagePlan,
    dirs: &StageDirs,
    work_dir: &Path,
    temporary: &mut TemporaryObjects,
) -> Result<(), ImageError> {
    let image_names = ask_kubeadm_for_image_names(session, plan, dirs).await?;
    // A fixed date makes the build reproducible.
    let created = saved_release_date(&dirs.kubernetes);

    let rootfs_layer = rootfs::finished_layer(&dirs.rootfs)?;
    let files_layer = write_common_files_layer(dirs, work_dir).await?;

    // One layer preloads the images of the pods. Only containerd can write it, so prepare a temporary container that
    // runs containerd from the first two layers.
    let containerd = new_store_container(session, &plan.digest, work_dir);
    let base_layers = vec![rootfs_layer.clone(), files_layer.clone()];
    temporary.images.push(containerd.image.clone());
    create_temporary_image(&containerd, base_layers, &created).await?;

    // Let it unpack the images of the pods.
    let pod_images = plan_pod_images(dirs, &image_names);
    temporary.containers.push(containerd.name.clone());
    let pod_images_layer = containerd.build_store_layer(pod_images, &created).await?;

    check_not_stopped(session.stop, "put the node image together")?;
    let binaries_layer = write_binaries_layer(plan, dirs, &image_names, work_dir).await?;

    let node_image = ImageArchive {
        name: plan.name.clone(),
        config: node_config(plan),
        // The layers that differ between versions come last, so that versions share the others.
        layers: vec![rootfs_layer, files_layer, binaries_layer, pod_images_layer],
    };
    node_image.load_into_engine(session, work_dir).await
}

/// Runs the kubeadm that goes into the node image, to learn under which names it looks for the images of its pods.
async fn ask_kubeadm_for_image_names(
    session: Session<'_>,
    plan: &NodeImagePlan,
    dirs: &StageDirs,
) -> Result<PodImageNames, ImageError> {
    let kubeadm = dirs.kubernetes.join("kubeadm");
    let image_list = list_images(&kubeadm, &plan.kubernetes.tagged(), session.stop).await?;
    PodImageNames::parse(&image_list, &plan.etcd)
}

/// Chooses names for the temporary container that runs containerd, and for its image; neither is created yet. The names
/// have the start of the node image's `digest` and the id of this process, so that concurrent builds do not collide.
fn new_store_container<'a>(
    session: Session<'a>,
    digest: &str,
    work_dir: &'a Path,
) -> StoreContainer<'a> {
    let pid = std::process::id();
    StoreContainer {
        session,
        name: format!("joinder-build-{}-{pid}", &digest[..CONTAINER_NAME_DIGITS]),
        image: format!("joinder/build:{}-{pid}", &digest[..IMAGE_TAG_DIGITS]),
        work_dir,
    }
}

/// Makes an image of these `layers` and loads it into the engine, so that the temporary `container` can be started
/// from it.
async fn create_temporary_image(
    container: &StoreContainer<'_>,
    layers: Vec<Layer>,
    creation_time: &str,
) -> Result<(), ImageError> {
    let image = ImageArchive {
        name: container.image.clone(),
        config: ImageConfig {
            created: creation_time.to_owned(),
            labels: temporary_labels(),
            ..ImageConfig::default()
        },
        layers,
    };
    image
        .load_into_engine(container.session, container.work_dir)
        .await
}

fn node_config(plan: &NodeImagePlan) -> ImageConfig {
    ImageConfig {
        entrypoint: ENTRYPOINT.map(str::to_owned).into(),
        env: vec!["container=docker".into()],
        stop_signal: Some(STOP_SIGNAL.into()),
        ..ImageConfig::created_now(&plan.labels)
    }
}

/// Writes the layer with the files that are the same in every node image: configuration, systemd's units, containerd
/// and crictl.
async fn write_common_files_layer(dirs: &StageDirs, work_dir: &Path) -> Result<Layer, ImageError> {
    let dirs = dirs.clone();
    let path = work_dir.join("files.tar");
    let action_in_error = "write the node's files in";
    write_layer_in_thread(action_in_error, path, move |layer| {
        add_embedded_files(layer)?;
        add_systemd_links(layer)?;
        add_container_runtime(layer, &dirs)
    })
    .await
}

/// Adds the folders that a node needs for its configuration, those that the tools kind and kinder expect, and the
/// scripts and configuration files that are embedded in joinder's program.
fn add_embedded_files(layer: &mut LayerWriter) -> io::Result<()> {
    for dir in CONFIG_DIRS {
        layer.add_dir(dir)?;
    }
    for dir in KIND_AND_KINDER_DIRS {
        layer.add_dir_with_parents(dir)?;
    }
    for file in NODE_FILES {
        layer.add_file(file.path, file.mode, file.text.as_bytes())?;
    }
    Ok(())
}

/// Adds the links that `systemctl enable`, `mask` and `set-default` would create.
fn add_systemd_links(layer: &mut LayerWriter) -> io::Result<()> {
    for unit_path in ENABLED_UNITS {
        let unit = last_path_part(unit_path);
        let link = format!("etc/systemd/system/{WANTED_UNITS_DIR}/{unit}");
        layer.add_symlink(&link, unit_path)?;
    }
    for unit in MASKED_UNITS {
        layer.add_symlink(&format!("etc/systemd/system/{unit}"), "/dev/null")?;
    }
    layer.add_symlink(
        "etc/systemd/system/default.target",
        "/usr/lib/systemd/system/multi-user.target",
    )
}

fn add_container_runtime(layer: &mut LayerWriter, dirs: &StageDirs) -> io::Result<()> {
    for name in Component::Containerd.binaries() {
        install_program(layer, &dirs.containerd, name)?;
    }
    install_program(layer, &dirs.crictl, "crictl")
}

/// Writes the layer with the files that depend on the versions of Kubernetes and etcd: their tools, the version file,
/// and containerd's configuration.
async fn write_binaries_layer(
    plan: &NodeImagePlan,
    dirs: &StageDirs,
    image_names: &PodImageNames,
    work_dir: &Path,
) -> Result<Layer, ImageError> {
    let dirs = dirs.clone();
    let version_file = format!("{}\n", plan.kubernetes.tagged());
    // containerd starts each pod with the image `pause`, whose tag depends on the version of Kubernetes.
    let containerd_config = CONTAINERD_CONFIG.replace("@PAUSE@", image_names.get("pause"));

    let path = work_dir.join("binaries.tar");
    // An error reads "cannot write the node's binaries in PATH".
    let action_in_error = "write the node's binaries in";
    write_layer_in_thread(action_in_error, path, move |layer| {
        layer.add_file("kind/version", 0o644, version_file.as_bytes())?;
        add_kubernetes_and_etcd_tools(layer, &dirs)?;
        layer.add_file(
            "etc/containerd/config.toml",
            0o644,
            containerd_config.as_bytes(),
        )
    })
    .await
}

/// Adds kubeadm, kubelet and kubectl to the layer, with links to them in `/kind/bin`, as in kind's images. Also adds
/// etcd's command-line tools, skipping any that the source of etcd does not provide.
fn add_kubernetes_and_etcd_tools(layer: &mut LayerWriter, dirs: &StageDirs) -> io::Result<()> {
    for name in KUBERNETES_TOOLS {
        install_program(layer, &dirs.kubernetes, name)?;
        layer.add_symlink(&format!("kind/bin/{name}"), &format!("/usr/bin/{name}"))?;
    }
    for name in ETCD_TOOLS {
        if dirs.etcd.join(name).exists() {
            install_program(layer, &dirs.etcd, name)?;
        }
    }
    Ok(())
}

fn install_program(layer: &mut LayerWriter, bin_dir: &Path, name: &str) -> io::Result<()> {
    layer.add_program(&format!("usr/bin/{name}"), &bin_dir.join(name))
}

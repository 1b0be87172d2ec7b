//! The root file system, made by debootstrap, and the parts of it that other images use.

use std::collections::BTreeSet;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::{fs, io};

use super::layer::{Layer, LayerWriter, Packing};
use super::libraries::{copy_between_roots, libraries_in_ldd_output};
use crate::image::default_versions::DEBIAN_RELEASE;
use crate::image::error::{ImageError, PathContext};
use crate::image::host;
use crate::image::host::binaries::C_LIBRARIES;
use crate::image::host::command::HostCommand;
use crate::image::host::files::{list_names, read_text, run_blocking};
use joinder_system::stop::Stop;

// The contents of the finished stage.
const LAYER_FILE: &str = "base.tar";
const DIFF_ID_FILE: &str = "base.diff";
pub(super) const KUBE_PROXY_TOOLS_DIR: &str = "kube-proxy";
pub(super) const C_LIBRARY_DIR: &str = "libc";
pub(super) const CATATONIT_FILE: &str = "pause";

/// Increased when this file changes what is built, so that older stages are not reused.
const RECIPE_VERSION: &str = "3";

/// The packages that a node needs in addition to Debian's minimum.
pub(super) const PACKAGES: &[&str] = &[
    "systemd",
    "systemd-sysv",
    "dbus",
    "runc",
    "containernetworking-plugins",
    // called by kubelet and kube-proxy
    "iproute2",
    "iptables",
    "nftables",
    "conntrack",
    "ethtool",
    "socat",
    "kmod",
    "util-linux",
    "mount",
    // the pause image
    "catatonit",
    // expected in node images by kind and kinder, and useful for people
    "bash",
    "ca-certificates",
    "curl",
    "jq",
    "openssl",
    "procps",
];

/// Programs that kube-proxy calls. The iptables commands are links to the first one.
const KUBE_PROXY_TOOLS: &[&str] = &[
    "/usr/sbin/xtables-nft-multi",
    "/usr/sbin/nft",
    "/usr/sbin/conntrack",
];
/// kube-proxy calls those with `nft` since 1.38.
const IPTABLES_COMMANDS: &[&str] = &["iptables", "ip6tables", "iptables-nft", "ip6tables-nft"];
const IPTABLES_SUFFIXES: &[&str] = &["", "-save", "-restore"];
/// Folders whose contents are left out: caches, and files that are created at boot.
const EMPTIED_DIRS: &[&str] = &[
    "dev",
    "proc",
    "sys",
    "run",
    "tmp",
    "var/cache",
    "var/log",
    "var/tmp",
    "var/lib/apt/lists",
    "var/backups",
];
/// Documentation and translations, which nobody reads in a node.
const DOCUMENTATION_DIRS: &[&str] = &[
    "usr/share/man",
    "usr/share/info",
    "usr/share/locale",
    "usr/share/lintian",
    "usr/share/bash-completion",
    "usr/share/zsh",
];

/// Joins all constants of this file that affect the root file system into one text. It goes into the cache key, so that
/// a change to any of them causes a new build.
pub(super) fn key_input() -> String {
    let lists = [
        &[RECIPE_VERSION],
        PACKAGES,
        KUBE_PROXY_TOOLS,
        IPTABLES_COMMANDS,
        IPTABLES_SUFFIXES,
        C_LIBRARIES,
        EMPTIED_DIRS,
        DOCUMENTATION_DIRS,
    ];
    lists.map(|list| list.join(",")).join(";")
}

/// Builds a node's root file system from a Debian mirror, and packs it as an image layer in `stage_dir`.
///
/// Also copies what pod images need from Debian into `stage_dir`: the network tools for kube-proxy, the C library for
/// components that are linked with it, and `catatonit`, a minimal init process, for the pause image.
pub(super) async fn build_stage(
    mirror: &str,
    stage_dir: &Path,
    stop: &Stop,
) -> Result<(), ImageError> {
    let root = stage_dir.join("root");
    run_debootstrap(mirror, &root, stop).await?;

    copy_kube_proxy_tools(&root, &stage_dir.join(KUBE_PROXY_TOOLS_DIR), stop).await?;
    for dir in [KUBE_PROXY_TOOLS_DIR, C_LIBRARY_DIR] {
        copy_c_library(&root, &stage_dir.join(dir), stop).await?;
    }
    let catatonit = root.join("usr/bin/catatonit");
    fs::copy(&catatonit, stage_dir.join(CATATONIT_FILE)).path_context("copy", &catatonit)?;

    let stage_dir = stage_dir.to_owned();
    run_blocking(move || {
        adapt_for_nodes(&root).path_context("trim the root file system", &root)?;
        pack_and_remove(&root, &stage_dir).path_context("pack the root file system", &root)
    })
    .await
}

/// Returns the layer with the root file system that [`build_stage`] has left in `stage_dir`.
pub(super) fn finished_layer(stage_dir: &Path) -> Result<Layer, ImageError> {
    Ok(Layer {
        file: stage_dir.join(LAYER_FILE),
        diff_id: read_text(&stage_dir.join(DIFF_ID_FILE))?,
    })
}

/// Installs a minimal Debian with the [`PACKAGES`] into the folder `root`.
async fn run_debootstrap(mirror: &str, root: &Path, stop: &Stop) -> Result<(), ImageError> {
    let action = format!("make a root file system of Debian {DEBIAN_RELEASE} from {mirror}");
    let argv = [
        "debootstrap",
        "--variant=minbase",
        &format!("--arch={}", host::host_arch()),
        &format!("--include={}", PACKAGES.join(",")),
        DEBIAN_RELEASE,
        &root.display().to_string(),
        mirror,
    ];

    HostCommand::new(action, &argv)
        .isolated()
        .env("LC_ALL", "C")
        .env("DEBIAN_FRONTEND", "noninteractive")
        .run(stop)
        .await?;
    Ok(())
}

/// Copies the programs that kube-proxy calls (iptables, nft, conntrack) and their libraries from the root file system
/// to `destination`, which becomes the base of kube-proxy's image.
async fn copy_kube_proxy_tools(
    root: &Path,
    destination: &Path,
    stop: &Stop,
) -> Result<(), ImageError> {
    let action_in_error = "prepare kube-proxy's tools in";
    copy_with_libraries(KUBE_PROXY_TOOLS, root, destination, stop).await?;
    create_kube_proxy_links_and_dirs(destination).path_context(action_in_error, destination)?;

    // iptables loads its extensions at run time, so `ldd` lists neither them nor their libraries. For example,
    // Services with two endpoints need the extension `statistic`, which needs libm.
    let extension_paths = list_iptables_extensions(root).path_context(action_in_error, root)?;
    let extensions: Vec<&str> = extension_paths.iter().map(String::as_str).collect();
    copy_with_libraries(&extensions, root, destination, stop).await
}

async fn copy_c_library(root: &Path, destination: &Path, stop: &Stop) -> Result<(), ImageError> {
    let dir = format!("/lib/{}-linux-gnu", std::env::consts::ARCH);
    let paths: Vec<String> = C_LIBRARIES
        .iter()
        .map(|name| format!("{dir}/{name}"))
        .collect();
    let paths: Vec<&str> = paths.iter().map(String::as_str).collect();
    copy_with_libraries(&paths, root, destination, stop).await
}

fn create_kube_proxy_links_and_dirs(root: &Path) -> io::Result<()> {
    for command in IPTABLES_COMMANDS {
        for suffix in IPTABLES_SUFFIXES {
            symlink(
                "xtables-nft-multi",
                root.join(format!("usr/sbin/{command}{suffix}")),
            )?;
        }
    }
    for dir in ["run", "tmp", "etc"] {
        fs::create_dir_all(root.join(dir))?;
    }
    Ok(())
}

/// Lists the extensions of iptables in a root file system, by their absolute paths within it. They are in
/// `/usr/lib/TARGET/xtables`, where TARGET depends on the architecture, so every folder in `/usr/lib` is tried.
fn list_iptables_extensions(root: &Path) -> io::Result<Vec<String>> {
    let lib_dir = root.join("usr/lib");
    let mut extensions = Vec::new();
    for target in list_names(&lib_dir)? {
        let Ok(names) = list_names(&lib_dir.join(&target).join("xtables")) else {
            continue;
        };
        for name in names {
            extensions.push(format!("/usr/lib/{target}/xtables/{name}"));
        }
    }

    extensions.sort();
    Ok(extensions)
}

/// Copies programs or shared objects from the root file system `root` to the same paths below `destination`, together
/// with the libraries that they need. The libraries are found by running `ldd` inside `root`.
async fn copy_with_libraries(
    programs: &[&str],
    root: &Path,
    destination: &Path,
    stop: &Stop,
) -> Result<(), ImageError> {
    let first_program = programs.first().copied().unwrap_or_default();
    let action = format!("find the libraries of {first_program}");
    let ldd_output = HostCommand::new(action, &["chroot", &root.display().to_string(), "ldd"])
        .args(programs)
        .isolated()
        .env("LC_ALL", "C")
        .env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin")
        .run(stop)
        .await?;

    let mut paths: BTreeSet<&str> = programs.iter().copied().collect();
    paths.extend(libraries_in_ldd_output(&ldd_output));
    for path in paths {
        copy_between_roots(path, root, destination)?;
    }
    Ok(())
}

/// Changes a fresh Debian in the folder `root` into the root file system of a node.
fn adapt_for_nodes(root: &Path) -> io::Result<()> {
    remove_documentation(root)?;

    // the kubelet expects CNI plugins in another folder than Debian's
    fs::create_dir_all(root.join("opt/cni"))?;
    fs::rename(root.join("usr/lib/cni"), root.join("opt/cni/bin"))?;
    symlink("/opt/cni/bin", root.join("usr/lib/cni"))?;

    // the engine copies the image's /var to each node's volume, so keep the package database out of it
    fs::rename(root.join("var/lib/dpkg"), root.join("usr/lib/dpkg-db"))?;
    symlink("../../usr/lib/dpkg-db", root.join("var/lib/dpkg"))?;

    clear_machine_identity(root)
}

/// Removes manuals and translations from a root file system. Of each package's documentation, only the licence stays.
fn remove_documentation(root: &Path) -> io::Result<()> {
    for dir in DOCUMENTATION_DIRS {
        // Errors are ignored, because not all of these folders exist.
        let _ = fs::remove_dir_all(root.join(dir));
    }

    let doc_dir = root.join("usr/share/doc");
    for package in list_names(&doc_dir)? {
        remove_all_but_licence(&doc_dir.join(package))?;
    }
    Ok(())
}

fn remove_all_but_licence(package_doc_dir: &Path) -> io::Result<()> {
    for name in list_names(package_doc_dir).unwrap_or_default() {
        if name != "copyright" {
            remove_file_or_dir(&package_doc_dir.join(name))?;
        }
    }
    Ok(())
}

fn remove_file_or_dir(path: &Path) -> io::Result<()> {
    if path.is_dir() && !path.is_symlink() {
        fs::remove_dir_all(path)
    } else {
        fs::remove_file(path)
    }
}

/// Resets the machine id, the DNS settings and the host name in a root file system, so that those of the build
/// machine do not end up in the image. Each node creates its own id when it first starts.
fn clear_machine_identity(root: &Path) -> io::Result<()> {
    let dbus_machine_id = root.join("var/lib/dbus/machine-id");
    if dbus_machine_id.exists() {
        fs::remove_file(&dbus_machine_id)?;
        symlink("/etc/machine-id", &dbus_machine_id)?;
    }

    fs::write(root.join("etc/machine-id"), "")?;
    fs::write(root.join("etc/resolv.conf"), "")?;
    fs::write(root.join("etc/hostname"), "node\n")
}

/// Packs the folder `root` as a layer into `stage_dir`, writes the layer's digest next to it, and removes the folder.
fn pack_and_remove(root: &Path, stage_dir: &Path) -> io::Result<()> {
    let mut writer = LayerWriter::create(&stage_dir.join(LAYER_FILE), Packing::Plain)?;
    writer.add_tree(root, EMPTIED_DIRS)?;
    let layer = writer.finish()?;

    fs::write(stage_dir.join(DIFF_ID_FILE), layer.diff_id)?;
    fs::remove_dir_all(root)
}

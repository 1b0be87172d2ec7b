//! The root file system, made by debootstrap, and the parts of it that other images use.
//!
//! The finished stage contains `base.tar` (the node image's lowest layer) with its digest in `base.diff`, the folder
//! `kube-proxy/`, and catatonit as `pause`.

use std::collections::BTreeSet;
use std::io;
use std::os::unix::fs::symlink;
use std::path::Path;

use super::host::{self, Task, run};
use super::layer::{Layer, LayerWriter, Packing};
use crate::image::default_versions::DEBIAN;
use crate::image::error::{ImageError, OnPath};
use crate::sys::stop::Stop;

/// Increased when this file changes what is built, so that older stages are not reused.
const RECIPE: &str = "3";

/// The packages that a node needs in addition to Debian's minimum.
pub(crate) const PACKAGES: &[&str] = &[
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
const PROXY_TOOLS: &[&str] = &[
    "/usr/sbin/xtables-nft-multi",
    "/usr/sbin/nft",
    "/usr/sbin/conntrack",
];
const XTABLES_NAMES: &[&str] = &[
    "iptables",
    "iptables-save",
    "iptables-restore",
    "ip6tables",
    "ip6tables-save",
    "ip6tables-restore",
];
/// Folders whose contents are left out: caches, and files that are created at boot.
const HOLLOW: &[&str] = &[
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
const UNREAD: &[&str] = &[
    "usr/share/man",
    "usr/share/info",
    "usr/share/locale",
    "usr/share/lintian",
    "usr/share/bash-completion",
    "usr/share/zsh",
];

/// Everything in this file that affects the result, for the stage's key.
pub(crate) fn inputs() -> String {
    [
        &[RECIPE],
        PACKAGES,
        PROXY_TOOLS,
        XTABLES_NAMES,
        HOLLOW,
        UNREAD,
    ]
    .map(|list| list.join(","))
    .join(";")
}

/// Builds the stage in `dir`.
pub(crate) async fn make(mirror: &str, dir: &Path, stop: &Stop) -> Result<(), ImageError> {
    let root = dir.join("root");
    let include = format!("--include={}", PACKAGES.join(","));
    let arch = format!("--arch={}", host::arch());
    let at = root.display().to_string();
    let argv = [
        "debootstrap",
        "--variant=minbase",
        &arch,
        &include,
        DEBIAN,
        &at,
        mirror,
    ];
    let mut task = Task::new(
        format!("make a root file system of Debian {DEBIAN} from {mirror}"),
        &argv,
    );
    task.isolated = true;
    task.env = vec![
        ("LC_ALL", "C".into()),
        ("DEBIAN_FRONTEND", "noninteractive".into()),
    ];
    run(&task, stop).await?;

    proxy_tools(&root, &dir.join("kube-proxy"), stop).await?;
    let pause = root.join("usr/bin/catatonit");
    std::fs::copy(&pause, dir.join("pause")).on("copy", &pause)?;

    let dir = dir.to_owned();
    blocking(move || {
        trim(&root).on("trim the root file system", &root)?;
        let pack = || {
            let mut layer = LayerWriter::create(&dir.join("base.tar"), Packing::Plain)?;
            layer.tree(&root, HOLLOW)?;
            let layer = layer.finish()?;
            std::fs::write(dir.join("base.diff"), layer.diff)?;
            std::fs::remove_dir_all(&root)
        };
        pack().on("pack the root file system", &root)
    })
    .await
}

/// The lowest layer of node images, from a finished stage.
pub(crate) fn base(stage: &Path) -> Result<Layer, ImageError> {
    let path = stage.join("base.diff");
    let diff = std::fs::read_to_string(&path).on("read", &path)?;
    Ok(Layer {
        file: stage.join("base.tar"),
        diff,
    })
}

async fn proxy_tools(root: &Path, to: &Path, stop: &Stop) -> Result<(), ImageError> {
    copy_programs(root, PROXY_TOOLS, to, stop).await?;
    let op = "prepare kube-proxy's tools in";
    let links = || -> io::Result<()> {
        for name in XTABLES_NAMES {
            symlink("xtables-nft-multi", to.join("usr/sbin").join(name))?;
        }
        for dir in ["run", "tmp", "etc"] {
            std::fs::create_dir_all(to.join(dir))?;
        }
        Ok(())
    };
    links().on(op, to)?;
    // iptables loads its extensions by name at run time, so ldd does not list them. Some need further libraries: without libm,
    // `statistic` does not load, and Services with two endpoints do not work
    let mut extensions = Vec::new();
    for lib in entries(&root.join("usr/lib")).on(op, root)? {
        let names = entries(&root.join("usr/lib").join(&lib).join("xtables")).unwrap_or_default();
        extensions.extend(
            names
                .into_iter()
                .map(|name| format!("/usr/lib/{lib}/xtables/{name}")),
        );
    }
    extensions.sort();
    copy_programs(
        root,
        &extensions.iter().map(String::as_str).collect::<Vec<_>>(),
        to,
        stop,
    )
    .await
}

/// The names of everything in a folder.
pub(crate) fn entries(dir: &Path) -> io::Result<Vec<String>> {
    std::fs::read_dir(dir)?
        .map(|e| Ok(e?.file_name().to_string_lossy().into_owned()))
        .collect()
}

/// Removes what a node does not need, and what belongs to the machine that built it.
fn trim(root: &Path) -> io::Result<()> {
    for path in UNREAD {
        // some packages have none of them
        let _ = std::fs::remove_dir_all(root.join(path));
    }
    let doc = root.join("usr/share/doc");
    for package in entries(&doc)? {
        for name in entries(&doc.join(&package)).unwrap_or_default() {
            // keep licences
            if name != "copyright" {
                let path = doc.join(&package).join(name);
                if path.is_dir() && !path.is_symlink() {
                    std::fs::remove_dir_all(path)?
                } else {
                    std::fs::remove_file(path)?
                }
            }
        }
    }
    // the kubelet expects CNI plugins in another folder than Debian's
    std::fs::create_dir_all(root.join("opt/cni"))?;
    std::fs::rename(root.join("usr/lib/cni"), root.join("opt/cni/bin"))?;
    symlink("/opt/cni/bin", root.join("usr/lib/cni"))?;
    // the engine copies the image's /var to each node's volume, so keep the package database out of it
    std::fs::rename(root.join("var/lib/dpkg"), root.join("usr/lib/dpkg-db"))?;
    symlink("../../usr/lib/dpkg-db", root.join("var/lib/dpkg"))?;
    // each node creates its own id when it first starts
    let dbus = root.join("var/lib/dbus/machine-id");
    if dbus.exists() {
        std::fs::remove_file(&dbus)?;
        symlink("/etc/machine-id", &dbus)?;
    }
    for (path, text) in [
        ("etc/machine-id", ""),
        ("etc/resolv.conf", ""),
        ("etc/hostname", "node\n"),
    ] {
        std::fs::write(root.join(path), text)?;
    }
    Ok(())
}

/// Runs blocking work in a separate thread.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ImageError> + Send + 'static,
) -> Result<T, ImageError> {
    tokio::task::spawn_blocking(work)
        .await
        .map_err(|e| ImageError::Other(format!("a part of the build was given up: {e}")))?
}

/// Copies programs and loadable objects, and the libraries that the loader finds for them, from the root file system `root`
/// into `to`.
async fn copy_programs(
    root: &Path,
    programs: &[&str],
    to: &Path,
    stop: &Stop,
) -> Result<(), ImageError> {
    let mut paths: BTreeSet<String> = programs.iter().map(|p| (*p).to_owned()).collect();
    let op = format!(
        "find the libraries of {}",
        programs.first().copied().unwrap_or_default()
    );
    let mut task = Task::new(
        op,
        &[&["chroot", &root.display().to_string(), "ldd"], programs].concat(),
    );
    task.env = vec![
        ("LC_ALL", "C".into()),
        ("PATH", "/usr/sbin:/usr/bin:/sbin:/bin".into()),
    ];
    task.isolated = true;
    paths.extend(libraries(&run(&task, stop).await?));
    for path in paths {
        copy_file(root, &path, to)?;
    }
    Ok(())
}

/// Copies one file to the same place under another root.
pub(crate) fn copy_file(root: &Path, path: &str, to: &Path) -> Result<(), ImageError> {
    let path = path.trim_start_matches('/');
    let (from, target) = (root.join(path), to.join(path));
    if let Some(dir) = target.parent() {
        std::fs::create_dir_all(dir).on("make the folder", dir)?;
    }
    std::fs::copy(&from, &target).on("copy", &from)?;
    Ok(())
}

/// The absolute paths in the output of `ldd`. The kernel's own library has none. With several programs, the lines that name
/// them end with a colon.
pub(crate) fn libraries(said: &str) -> Vec<String> {
    let lines = said.lines().filter(|line| !line.ends_with(':'));
    lines
        .filter_map(|line| line.split_whitespace().find(|word| word.starts_with('/')))
        .map(ToOwned::to_owned)
        .collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn libraries_and_the_loader_are_read_from_ldd() {
        let said = "/usr/sbin/nft:\n\tlinux-vdso.so.1 (0x00007ffd)\n\tlibmnl.so.0 => /lib/x86_64-linux-gnu/libmnl.so.0 (0x00007f)\n\t/lib64/ld-linux-x86-64.so.2 (0x00007f)\n";
        assert_eq!(
            super::libraries(said),
            [
                "/lib/x86_64-linux-gnu/libmnl.so.0",
                "/lib64/ld-linux-x86-64.so.2"
            ]
        );
        assert!(super::libraries("\tnot a dynamic executable\n").is_empty());
    }
}

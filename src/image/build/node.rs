//! Builds the node image from its layers. Component images are unpacked into containerd's store at build time, using containerd itself.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::containers;
use super::containers::Leftovers;
use super::contents::{ENABLED, ENTRYPOINT, ETCD_BINARIES, MASKED, NODE_BINARIES, STOP_SIGNAL};
use super::embedded::{CONTAINERD_CONFIG, IMPORT, NODE_FILES};
use super::go_modules::{Component, commit_date};
use super::host::{Task, run};
use super::layer::{Config, Layer, LayerWriter, Packing, write_archive};
use super::plan::ImagePlan;
use super::rootfs::{self, blocking};
use crate::engine::label::{CREATED, Labels};
use crate::engine::{Archive, ContainerSpec, Runtime, Tar};
use crate::image::error::{Doing, ImageError, OnPath};
use crate::image::version::Version;
use crate::sys::clock::Stamp;
use crate::sys::stop::Stop;
use crate::sys::wait::{Attempt, Patience, wait};

/// The store's path in a node image: outside `/var`, which is a separate volume on each node.
const STORE: &str = "kind/store";
/// The parts of containerd's folder that are copied to the image.
const KEPT: &[&str] = &[
    "io.containerd.metadata.v1.bolt",
    "io.containerd.snapshotter.v1.overlayfs/metadata.db",
    "io.containerd.snapshotter.v1.overlayfs/snapshots",
    "io.containerd.content.v1.content/blobs",
];
/// The path of containerd's configuration while it only imports images.
const IMPORT_CONFIG: &str = "/kind/import.toml";
const STARTS: Duration = Duration::from_mins(1);
const ENDS: Duration = Duration::from_secs(30);
const EVERY: Duration = Duration::from_millis(100);

/// The context shared by all parts of a build.
pub(crate) struct Job<'a> {
    /// The plan.
    pub(crate) plan: &'a ImagePlan,
    /// The engine.
    pub(crate) runtime: &'a dyn Runtime,
    /// The stop for the build.
    pub(crate) stop: &'a Stop,
}

/// Folders of the finished stages.
#[derive(Clone, Debug)]
pub(crate) struct Parts {
    /// The root file system stage.
    pub(crate) rootfs: PathBuf,
    /// Folder with Kubernetes' binaries.
    pub(crate) kubernetes: PathBuf,
    /// Folder with etcd's binaries.
    pub(crate) etcd: PathBuf,
    /// Folder with `coredns`.
    pub(crate) coredns: PathBuf,
    /// Folder with `crictl`.
    pub(crate) crictl: PathBuf,
    /// Folder with containerd's binaries.
    pub(crate) containerd: PathBuf,
    /// Folder with `pause`.
    pub(crate) pause: PathBuf,
}

/// Builds the node image into the engine. Temporary objects in the engine are added to `litter`.
pub(crate) async fn make(
    job: &Job<'_>,
    parts: &Parts,
    dir: &Path,
    litter: &mut Leftovers,
) -> Result<(), ImageError> {
    let names = names(job, parts).await?;
    let created = commit_date(&parts.kubernetes);
    let base = rootfs::base(&parts.rootfs)?;
    let files = layer("write the node's files in", dir, "files.tar", {
        let parts = parts.clone();
        move |layer| files(layer, &parts)
    })
    .await?;

    let only_base = format!(
        "joinder/build:{}-{}",
        &job.plan.digest[..12],
        std::process::id()
    );
    let config = Config {
        created: created.clone(),
        labels: containers::labels(),
        ..Config::default()
    };
    litter.images.push(only_base.clone());
    containers::load(
        job.runtime,
        job.stop,
        dir,
        (&only_base, config, vec![base.clone(), files.clone()]),
    )
    .await?;
    let store = store(
        job,
        &only_base,
        pod_images(parts, &names),
        &created,
        dir,
        litter,
    )
    .await?;
    containers::stop_before("put the node image together", job.stop)?;

    let binaries = layer("write the node's binaries in", dir, "binaries.tar", {
        let (parts, names, version) = (parts.clone(), names.clone(), job.plan.kubernetes.tagged());
        move |layer| binaries(layer, &parts, &names, &version)
    })
    .await?;
    let now = Stamp::now().wall.to_string();
    let labels: Labels = job
        .plan
        .labels
        .clone()
        .into_iter()
        .chain([(CREATED.to_owned(), now.clone())])
        .collect();
    let config = Config {
        created: now,
        entrypoint: ENTRYPOINT.map(ToOwned::to_owned).into(),
        env: vec!["container=docker".into()],
        labels,
        stop_signal: Some(STOP_SIGNAL.into()),
    };
    // layers that differ between versions come last, so that versions share the others
    containers::load(
        job.runtime,
        job.stop,
        dir,
        (&job.plan.tag, config, vec![base, files, binaries, store]),
    )
    .await
}

async fn names(job: &Job<'_>, parts: &Parts) -> Result<Names, ImageError> {
    let kubeadm = parts.kubernetes.join("kubeadm").display().to_string();
    let version = job.plan.kubernetes.tagged();
    let argv = [
        kubeadm.as_str(),
        "config",
        "images",
        "list",
        "--kubernetes-version",
        &version,
    ];
    let list = run(&Task::new("ask kubeadm for its images", &argv), job.stop).await?;
    Names::read(&list, &job.plan.etcd)
}

async fn layer(
    op: &'static str,
    dir: &Path,
    name: &str,
    fill: impl FnOnce(&mut LayerWriter) -> io::Result<()> + Send + 'static,
) -> Result<Layer, ImageError> {
    let path = dir.join(name);
    blocking(move || {
        let work = || {
            let mut layer = LayerWriter::create(&path, Packing::Plain)?;
            fill(&mut layer)?;
            layer.finish()
        };
        work().on(op, &path)
    })
    .await
}

/// Files that are the same in every node image.
fn files(layer: &mut LayerWriter, parts: &Parts) -> io::Result<()> {
    // their parent folders belong to the root file system
    for dir in [
        "etc/systemd/system/kubelet.service.d",
        "etc/systemd/journald.conf.d",
        "etc/cni",
        "etc/cni/net.d",
        "etc/containerd",
        "etc/kubernetes",
        "etc/kubernetes/manifests",
    ] {
        layer.only_dir(dir)?;
    }
    for dir in [
        "kind/bin",
        "kind/images",
        "kind/manifests",
        "kind/systemd",
        "kinder/patches",
        "kinder/upgrade",
    ] {
        layer.dir(dir)?;
    }
    for (path, mode, text) in NODE_FILES {
        layer.bytes(path, *mode, text.as_bytes())?;
    }
    for (target, unit) in ENABLED {
        let name = unit.rsplit('/').next().unwrap_or(unit);
        layer.link(&format!("etc/systemd/system/{target}/{name}"), unit)?;
    }
    for unit in MASKED {
        layer.link(&format!("etc/systemd/system/{unit}"), "/dev/null")?;
    }
    layer.link(
        "etc/systemd/system/default.target",
        "/usr/lib/systemd/system/multi-user.target",
    )?;
    for (name, folder) in Component::Containerd
        .binaries()
        .map(|name| (name, &parts.containerd))
        .chain([("crictl", &parts.crictl)])
    {
        layer.copy(&format!("usr/bin/{name}"), 0o755, &folder.join(name))?;
    }
    Ok(())
}

/// Files that depend on the versions of Kubernetes and etcd.
fn binaries(
    layer: &mut LayerWriter,
    parts: &Parts,
    names: &Names,
    version: &str,
) -> io::Result<()> {
    layer.bytes("kind/version", 0o644, format!("{version}\n").as_bytes())?;
    for name in NODE_BINARIES {
        layer.copy(
            &format!("usr/bin/{name}"),
            0o755,
            &parts.kubernetes.join(name),
        )?;
        layer.link(&format!("kind/bin/{name}"), &format!("/usr/bin/{name}"))?;
    }
    for name in ETCD_BINARIES {
        let file = parts.etcd.join(name);
        if file.exists() {
            layer.copy(&format!("usr/bin/{name}"), 0o755, &file)?;
        }
    }
    layer.bytes(
        "etc/containerd/config.toml",
        0o644,
        CONTAINERD_CONFIG
            .replace("@PAUSE@", names.of("pause"))
            .as_bytes(),
    )
}

/// Unpacks images in a container of the image `bare` and creates the store's layer in `dir`.
async fn store(
    job: &Job<'_>,
    bare: &str,
    images: Vec<PodImage>,
    created: &str,
    dir: &Path,
    litter: &mut Leftovers,
) -> Result<Layer, ImageError> {
    let name = format!(
        "joinder-build-{}-{}",
        &job.plan.digest[..8],
        std::process::id()
    );
    let op = "unpack component images";
    start(job, &name, bare, litter).await?;
    for (i, image) in images.into_iter().enumerate() {
        containers::stop_before(op, job.stop)?;
        import(job, &name, image, created, &dir.join(format!("{i}.tar"))).await?;
    }
    // ended gracefully, containerd leaves complete databases
    let op = "end containerd in the build container";
    job.runtime.stop(&name, ENDS).await.doing(op)?;
    match job.runtime.container(&name).await.doing(op)?.exit_code {
        Some(0) | None => carry(job, &name, dir).await,
        Some(code) => Err(ImageError::Other(format!(
            "cannot {op}: it ended with exit code {code}"
        ))),
    }
}

/// Starts a container of `image` that runs containerd, and waits until containerd answers.
async fn start(
    &Job { runtime, stop, .. }: &Job<'_>,
    name: &str,
    image: &str,
    litter: &mut Leftovers,
) -> Result<(), ImageError> {
    let spec = ContainerSpec {
        name: name.to_owned(),
        image: image.to_owned(),
        entrypoint: ["containerd", "--config", IMPORT_CONFIG]
            .map(str::to_owned)
            .into(),
        labels: containers::labels(),
        // containerd mounts each layer to unpack it, which the engine does not allow by default
        capabilities: vec!["SYS_ADMIN".into()],
        unconfined: true,
        tmpfs: vec!["/run".into(), "/tmp".into()],
        volumes: vec!["/var".into()],
        stop_signal: Some("SIGTERM".into()),
        ..ContainerSpec::default()
    };
    let op = "start containerd in a build container";
    litter.containers.push(name.to_owned());
    runtime.create(&spec).await.doing(op)?;
    let config = Tar::of_file(IMPORT_CONFIG, 0o644, IMPORT.as_bytes())
        .on("pack files for", Path::new(IMPORT_CONFIG))?;
    runtime.put(name, config).await.doing(op)?;
    runtime.start(name).await.doing(op)?;
    let patience = Patience {
        limit: STARTS,
        every: EVERY,
        stop: stop.soft.clone(),
    };
    let look = || async {
        match containers::exec(runtime, name, &["ctr", "version"]).await {
            Ok((0, _)) => Attempt::Done(()),
            Ok((_, said)) => Attempt::NotYet(said.trim().to_owned()),
            Err(e) => match runtime.container(name).await {
                Ok(c) if c.state == "exited" => Attempt::Never(
                    runtime
                        .logs(name, 10)
                        .await
                        .unwrap_or_else(|_| e.to_string()),
                ),
                _ => Attempt::NotYet(e.to_string()),
            },
        }
    };
    wait("containerd answers in the build container", &patience, look)
        .await
        .map_err(|source| ImageError::Wait { op, source })
}

async fn import(
    job: &Job<'_>,
    container: &str,
    image: PodImage,
    created: &str,
    path: &Path,
) -> Result<(), ImageError> {
    let op = "unpack component images";
    let (file, created, what) = (path.to_owned(), created.to_owned(), image.name.clone());
    let files = blocking(move || {
        write_pod_image(&image, &created, &file)?;
        let pack = || -> io::Result<Tar> {
            let mut files = Archive::default();
            files.copy("/var/lib/image.tar", 0o600, &file)?;
            std::fs::remove_file(&file)?;
            files.finish()
        };
        pack().on("read", &file)
    })
    .await?;
    job.runtime.put(container, files).await.doing(op)?;
    let argv = [
        "ctr",
        "--namespace",
        "k8s.io",
        "images",
        "import",
        "--local",
        "/var/lib/image.tar",
    ];
    let (code, said) = containers::exec(job.runtime, container, &argv)
        .await
        .doing(op)?;
    if code == 0 {
        return Ok(());
    }
    Err(ImageError::Command {
        op: format!("unpack {what} in the build container"),
        command: argv.join(" "),
        status: format!("exit code {code}"),
        said: said.trim().to_owned(),
    })
}

/// Copies the store out of the container and makes a layer of it.
async fn carry(job: &Job<'_>, name: &str, dir: &Path) -> Result<Layer, ImageError> {
    let op = "read the unpacked images from the build container";
    let path = dir.join("containerd.tar");
    let mut file = BufWriter::with_capacity(1 << 20, File::create(&path).on(op, &path)?);
    job.runtime
        .get(name, "/var/lib/containerd", &mut file)
        .await
        .doing(op)?;
    file.flush().on(op, &path)?;
    let to = dir.join("store.tar");
    blocking(move || repack(&path, &to).on(op, &path)).await
}

fn repack(from: &Path, to: &Path) -> io::Result<Layer> {
    let mut layer = LayerWriter::create(to, Packing::Plain)?;
    layer.dir(STORE)?;
    for part in KEPT
        .iter()
        .filter_map(|k| k.rsplit_once('/'))
        .map(|(dir, _)| dir)
    {
        layer.dir(&format!("{STORE}/{part}"))?;
    }
    let mut archive = tar::Archive::new(BufReader::with_capacity(1 << 20, File::open(from)?));
    for entry in archive.entries()? {
        let mut entry = entry?;
        let path = entry.path()?.into_owned();
        let inside: PathBuf = path.components().skip(1).collect();
        if KEPT.iter().any(|kept| inside.starts_with(kept)) {
            layer.entry(&Path::new(STORE).join(inside), &mut entry)?;
        }
    }
    let layer = layer.finish()?;
    std::fs::remove_file(from)?;
    Ok(layer)
}

/// The image names that kubeadm expects, from `kubeadm config images list`.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Names(Vec<String>);

impl Names {
    /// Parses kubeadm's list; etcd's tag is replaced with the version that is really in the image.
    fn read(list: &str, etcd: &Version) -> Result<Self, ImageError> {
        let lines = list
            .lines()
            .map(str::trim)
            .filter(|line| !line.contains(' '))
            .filter_map(|line| line.rsplit_once(':'));
        let name = |(repository, tag): (&str, &str)| match repository.rsplit('/').next() {
            Some("etcd") => format!("{repository}:{}-0", etcd.in_image_tag()),
            _ => format!("{repository}:{tag}"),
        };
        let this = Self(lines.map(name).collect());
        for component in [
            "kube-apiserver",
            "kube-controller-manager",
            "kube-scheduler",
            "kube-proxy",
            "coredns",
            "pause",
            "etcd",
        ] {
            if this.of(component).is_empty() {
                let why = format!("it names no image for {component}; it said {list:?}");
                return Err(ImageError::Other(format!(
                    "cannot read `kubeadm config images list`: {why}"
                )));
            }
        }
        Ok(this)
    }

    /// The name of a component's image; empty if the list has none.
    fn of(&self, component: &str) -> &str {
        let is_it = |name: &&String| {
            name.rsplit_once(':')
                .and_then(|(repository, _)| repository.rsplit('/').next())
                == Some(component)
        };
        self.0.iter().find(is_it).map_or("", String::as_str)
    }
}

/// A component image to build.
#[derive(Clone, Debug)]
struct PodImage {
    /// Its full name.
    name: String,
    /// A folder with the initial contents.
    tree: Option<PathBuf>,
    /// Paths in the image, each with the file to copy.
    files: Vec<(String, PathBuf)>,
    entrypoint: Vec<String>,
}

/// All component images.
fn pod_images(parts: &Parts, names: &Names) -> Vec<PodImage> {
    let binary = |dir: &Path, name: &str| (format!("usr/local/bin/{name}"), dir.join(name));
    let plain = |component: &str, files| PodImage {
        name: names.of(component).to_owned(),
        tree: None,
        files,
        entrypoint: Vec::new(),
    };
    let mut list: Vec<PodImage> = [
        "kube-apiserver",
        "kube-controller-manager",
        "kube-scheduler",
        "kube-proxy",
    ]
    .into_iter()
    .map(|name| plain(name, vec![binary(&parts.kubernetes, name)]))
    .collect();
    if let Some(proxy) = list.last_mut() {
        proxy.tree = Some(parts.rootfs.join("kube-proxy"));
    }
    let etcd = ["etcd", "etcdctl", "etcdutl"]
        .into_iter()
        .filter(|name| parts.etcd.join(name).exists());
    list.push(plain(
        "etcd",
        etcd.map(|name| binary(&parts.etcd, name)).collect(),
    ));
    let coredns = plain(
        "coredns",
        vec![("coredns".into(), parts.coredns.join("coredns"))],
    );
    list.push(PodImage {
        entrypoint: vec!["/coredns".into()],
        ..coredns
    });
    // arguments are added after the entry point: `-v` has to reach the program that supports it
    let pause = plain(
        "pause",
        vec![
            ("pause".into(), parts.pause.join("pause")),
            ("catatonit".into(), parts.rootfs.join("pause")),
        ],
    );
    list.push(PodImage {
        entrypoint: vec!["/pause".into()],
        ..pause
    });
    list
}

/// Writes a component image's archive. Its layer is compressed, since nodes keep it in addition to the unpacked files.
fn write_pod_image(component: &PodImage, created: &str, path: &Path) -> Result<(), ImageError> {
    let work = || -> io::Result<()> {
        let layer_path = path.with_extension("layer");
        let mut layer = LayerWriter::create(&layer_path, Packing::Gzip)?;
        if let Some(tree) = &component.tree {
            layer.tree(tree, &[])?;
        }
        for (inside, file) in &component.files {
            if let Some((dir, _)) = inside.rsplit_once('/') {
                layer.dir(dir)?;
            }
            layer.copy(inside, 0o755, file)?;
        }
        let config = Config {
            created: created.to_owned(),
            entrypoint: component.entrypoint.clone(),
            ..Config::default()
        };
        write_archive(path, &component.name, &config, &[layer.finish()?])?;
        std::fs::remove_file(layer_path)
    };
    work().on("write the component image", path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_a_node_needs_of_the_store_is_carried_over() {
        let dir = tempfile::tempdir().expect("a folder");
        let mut from = Archive::default();
        for path in [
            "/containerd/io.containerd.metadata.v1.bolt/meta.db",
            "/containerd/io.containerd.snapshotter.v1.overlayfs/metadata.db",
            "/containerd/io.containerd.snapshotter.v1.overlayfs/snapshots/1/fs/pause",
            "/containerd/io.containerd.content.v1.content/blobs/sha256/ab",
            "/containerd/io.containerd.content.v1.content/ingest/half",
            "/containerd/tmpmounts/x",
        ] {
            from.file(path, 0o755, path.as_bytes()).expect("added");
        }
        let tar = dir.path().join("from.tar");
        std::fs::write(&tar, from.finish().and_then(Tar::read).expect("finished"))
            .expect("written");
        let layer = repack(&tar, &dir.path().join("store.tar")).expect("repacked");
        let mut archive = tar::Archive::new(File::open(layer.file).expect("there"));
        let paths: Vec<String> = archive
            .entries()
            .expect("a tar")
            .map(|e| {
                e.expect("an entry")
                    .path()
                    .expect("a path")
                    .display()
                    .to_string()
            })
            .collect();
        let has = |part: &str| paths.iter().any(|p| p.contains(part));
        assert!(
            has("kind/store/io.containerd.metadata.v1.bolt/meta.db")
                && has("snapshots/1/fs/pause")
                && has("blobs/sha256/ab"),
            "{paths:?}"
        );
        assert!(
            has("overlayfs/metadata.db") && !has("ingest") && !has("tmpmounts"),
            "{paths:?}"
        );
        assert!(!tar.exists());
    }

    const LIST: &str = "example.com/kube-apiserver:v1.36.3\nexample.com/kube-controller-manager:v1.36.3\nexample.com/kube-scheduler:v1.36.3\nexample.com/kube-proxy:v1.36.3\nexample.com/coredns/coredns:v1.14.2\nexample.com/pause:3.10.2\nexample.com/etcd:3.6.8-0\n";

    fn etcd(version: &str) -> Version {
        Version::parse("etcd version", version, "3.6.16").expect(version)
    }

    #[test]
    fn names_are_kubeadms_and_etcds_tag_is_what_is_inside() {
        let names = Names::read(LIST, &etcd("3.6.16")).expect("all there");
        assert_eq!(names.of("etcd"), "example.com/etcd:3.6.16-0");
        assert_eq!(names.of("coredns"), "example.com/coredns/coredns:v1.14.2");
        assert_eq!(names.of("kube-proxy"), "example.com/kube-proxy:v1.36.3");
    }

    #[test]
    fn pause_gets_its_arguments_itself() {
        let [
            rootfs,
            kubernetes,
            etcd_dir,
            coredns,
            crictl,
            containerd,
            pause,
        ] = ["r", "k", "e", "c", "t", "d", "p"].map(PathBuf::from);
        let parts = Parts {
            rootfs,
            kubernetes,
            etcd: etcd_dir,
            coredns,
            crictl,
            containerd,
            pause,
        };
        let all = pod_images(
            &parts,
            &Names::read(LIST, &etcd("3.6.16")).expect("all there"),
        );
        let pause = all
            .iter()
            .find(|component| component.name.contains("pause"))
            .expect("there");
        // an option in the entry point would come before `-v`
        assert_eq!(pause.entrypoint, ["/pause"]);
        assert_eq!(
            pause.files,
            [
                ("pause".into(), PathBuf::from("p/pause")),
                ("catatonit".into(), PathBuf::from("r/pause"))
            ]
        );
    }

    #[test]
    fn a_list_without_an_image_is_an_error_that_names_it() {
        let error = Names::read(
            "W1 some warning: x\nexample.com/kube-apiserver:v1\n",
            &etcd("3.6.16"),
        )
        .expect_err("too short");
        assert!(
            error.to_string().contains("kube-controller-manager"),
            "{error}"
        );
    }
}

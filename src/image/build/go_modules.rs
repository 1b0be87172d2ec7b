//! Binaries from Go modules. The module that is built here only has the commands as tools.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::embedded::{GO_MOD, PAUSE, pinned};
use super::host::{Task, run};
use crate::image::error::{ImageError, OnPath};
use crate::image::version::Version;
use crate::sys::stop::Stop;

/// Maximum number of available versions in an error.
const SHOWN_VERSIONS: usize = 12;
/// The file in a finished stage with the date of its version.
const DATE_FILE: &str = "date";
const NO_DATE: &str = "1970-01-01T00:00:01Z";

/// The output of `go mod download -json`.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct Download {
    error: String,
    pub(crate) dir: PathBuf,
    info: PathBuf,
    go_mod: PathBuf,
}

/// The module proxy's information about a version.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Info {
    time: String,
}

/// Builds a component into `dir/bin`, with its module in `dir`.
pub(crate) async fn make(
    component: Component,
    version: &Version,
    dir: &Path,
    stop: &Stop,
) -> Result<(), ImageError> {
    let download = fetch(component.modules()[0], version, dir, stop).await?;
    let toolchain = toolchain(&download.dir, dir, stop).await?;
    if let Some((go_mod, go_sum)) = pinned(component.name(), &version.tagged())? {
        write(dir, "go.mod", &go_mod)?;
        write(dir, "go.sum", &go_sum)?;
    } else {
        write(
            dir,
            "go.mod",
            &module_text(
                component,
                version,
                &Upstream::read(&read(&download.go_mod)?),
            ),
        )?;
        let op = format!("find the modules that {} {version} needs", component.name());
        let mut tidy = go(op, dir, "mod", &["go", "mod", "tidy"]);
        tidy.env.extend(toolchain.clone());
        run(&tidy, stop).await?;
    }
    let info: Info = serde_json::from_str(&read(&download.info)?).unwrap_or_default();
    write(dir, DATE_FILE, &info.time)?;
    let flags = component.linker_flags(version, &info.time);
    build(
        format!("build {} {version}", component.name()),
        dir,
        &flags,
        component.packages(),
        toolchain,
        stop,
    )
    .await?;
    if component == Component::Etcd {
        // Go names a binary after its package
        let from = dir.join("bin/server");
        std::fs::rename(&from, dir.join("bin/etcd")).on("rename", &from)?;
    }
    Ok(())
}

/// Builds the program of the pause image into `dir/bin`, from joinder's own source without any modules.
pub(crate) async fn pause(dir: &Path, stop: &Stop) -> Result<(), ImageError> {
    for (name, text) in PAUSE {
        write(dir, name, text)?;
    }
    build("build pause".into(), dir, "-s -w", &["."], None, stop).await
}

async fn build(
    op: String,
    dir: &Path,
    flags: &str,
    packages: &[&str],
    toolchain: Option<Toolchain>,
    stop: &Stop,
) -> Result<(), ImageError> {
    // if Go is killed, its temporary files are removed with the unfinished stage
    let scratch = dir.join("tmp");
    std::fs::create_dir(&scratch).on("make the folder", &scratch)?;
    let mut task = go(
        op,
        dir,
        "readonly",
        &[&["go", "build", "-o", "bin/", "-ldflags", flags], packages].concat(),
    );
    task.env.push(("GOTMPDIR", scratch.display().to_string()));
    task.env.extend(toolchain);
    run(&task, stop).await?;
    std::fs::remove_dir_all(&scratch).on("remove", &scratch)
}

fn write(dir: &Path, name: &str, text: &str) -> Result<(), ImageError> {
    let path = dir.join(name);
    std::fs::write(&path, text).on("write", &path)
}

/// The variable that selects another Go version than the machine's.
type Toolchain = (&'static str, String);

/// The Go version in a release's `.go-version`, if the machine has another minor version: since Go 1.26, `net/url` refuses an IPv4
/// address in brackets, and kubeadm 1.34.0 then fails in preflight on every cluster (`HTTPProxyCIDR`).
async fn toolchain(
    source: &Path,
    dir: &Path,
    stop: &Stop,
) -> Result<Option<Toolchain>, ImageError> {
    let Ok(named) = std::fs::read_to_string(source.join(".go-version")) else {
        return Ok(None);
    };
    let ours = run(
        &go(
            "ask Go for its version".into(),
            dir,
            "mod",
            &["go", "env", "GOVERSION"],
        ),
        stop,
    )
    .await?;
    Ok(other_minor(named.trim(), ours.trim())
        .then(|| ("GOTOOLCHAIN", format!("go{}", named.trim()))))
}

/// Whether versions such as `1.24.6` and `go1.26.8` differ in the minor version.
fn other_minor(named: &str, ours: &str) -> bool {
    let minor = |version: &str| {
        version
            .trim_start_matches("go")
            .split('.')
            .take(2)
            .collect::<Vec<_>>()
            .join(".")
    };
    !named.is_empty() && minor(named) != minor(ours)
}

/// The date of the version in a finished stage's `bin`; a fixed time for other folders.
pub(crate) fn commit_date(bin: &Path) -> String {
    let date = bin
        .parent()
        .and_then(|stage| std::fs::read_to_string(stage.join(DATE_FILE)).ok());
    date.filter(|d| !d.is_empty())
        .unwrap_or_else(|| NO_DATE.to_owned())
}

/// Downloads the module; for an unknown version, the error lists the known ones.
pub(crate) async fn fetch(
    module: &str,
    version: &Version,
    dir: &Path,
    stop: &Stop,
) -> Result<Download, ImageError> {
    let at = format!("{module}@{}", version.tagged());
    // for an unknown version, `go mod download -json` reports the error on its standard output and fails
    let script = r#"go mod download -json "$1" || true"#;
    let said = run(
        &go(
            format!("download {at}"),
            dir,
            "mod",
            &["sh", "-c", script, "sh", &at],
        ),
        stop,
    )
    .await?;
    let download: Download = serde_json::from_str(&said).map_err(|e| {
        ImageError::Other(format!(
            "cannot download a Go module: `go mod download -json {at}` said {said:?}: {e}"
        ))
    })?;
    if download.error.is_empty() {
        return Ok(download);
    }
    let listed = run(
        &go(
            format!("list the versions of {module}"),
            dir,
            "mod",
            &["go", "list", "-m", "-versions", module],
        ),
        stop,
    )
    .await;
    let listed = listed.unwrap_or_default();
    let versions: Vec<&str> = listed.split_whitespace().skip(1).collect();
    if versions.is_empty() {
        // not even the list is available: the cause is the network, not the version
        return Err(ImageError::Command {
            op: format!("download {at}"),
            command: format!("go mod download {at}"),
            status: "an error".into(),
            said: download.error,
        });
    }
    let served = versions[versions.len().saturating_sub(SHOWN_VERSIONS)..].join(", ");
    let said = download.error.lines().next().unwrap_or_default();
    let version = version.tagged();
    Err(ImageError::Other(format!(
        "{module} {version} is not available as a Go module: {said}\nhint: available versions are {served}"
    )))
}

pub(crate) fn go(op: String, dir: &Path, mode: &str, argv: &[&str]) -> Task {
    let mut task = Task::new(op, argv);
    task.dir = Some(dir.to_owned());
    task.env = vec![
        ("CGO_ENABLED", "0".into()),
        // without debug information, which the linker removes anyway, and with fewer garbage collections, compiling takes a third less
        (
            "GOFLAGS",
            format!("-mod={mode} -buildvcs=false -gcflags=all=-dwarf=false"),
        ),
        ("GOGC", "400".into()),
        ("GOMEMLIMIT", "2GiB".into()),
        ("GOWORK", "off".into()),
        ("GO111MODULE", "on".into()),
        // a newer module may need a newer Go even to be downloaded; `local`, the default in Go's container images, refuses that
        ("GOTOOLCHAIN", "auto".into()),
    ];
    task
}

fn read(path: &Path) -> Result<String, ImageError> {
    std::fs::read_to_string(path).on("read", path)
}

/// A component that is built from Go modules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Component {
    /// `kubeadm`, `kubelet`, `kubectl` and the control plane's programs.
    Kubernetes,
    /// `etcd`, `etcdctl`, `etcdutl`.
    Etcd,
    /// `coredns`.
    CoreDns,
    /// `crictl`.
    Crictl,
    /// `containerd`, its shim for runc, and `ctr`.
    Containerd,
}

impl Component {
    /// Its name in paths and messages.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Kubernetes => "kubernetes",
            Self::Etcd => "etcd",
            Self::CoreDns => "coredns",
            Self::Crictl => "crictl",
            Self::Containerd => "containerd",
        }
    }

    /// The required modules, all with the same version; the first one determines whether the version is available.
    pub(crate) fn modules(self) -> &'static [&'static str] {
        match self {
            Self::Kubernetes => &["k8s.io/kubernetes"],
            Self::Etcd => &[
                "go.etcd.io/etcd/server/v3",
                "go.etcd.io/etcd/etcdctl/v3",
                "go.etcd.io/etcd/etcdutl/v3",
            ],
            Self::CoreDns => &["github.com/coredns/coredns"],
            Self::Crictl => &["sigs.k8s.io/cri-tools"],
            Self::Containerd => &["github.com/containerd/containerd/v2"],
        }
    }

    /// The package of each binary.
    pub(crate) fn packages(self) -> &'static [&'static str] {
        match self {
            Self::Kubernetes => &[
                "k8s.io/kubernetes/cmd/kube-apiserver",
                "k8s.io/kubernetes/cmd/kube-controller-manager",
                "k8s.io/kubernetes/cmd/kube-proxy",
                "k8s.io/kubernetes/cmd/kube-scheduler",
                "k8s.io/kubernetes/cmd/kubeadm",
                "k8s.io/kubernetes/cmd/kubectl",
                "k8s.io/kubernetes/cmd/kubelet",
            ],
            Self::Etcd => &[
                "go.etcd.io/etcd/etcdctl/v3",
                "go.etcd.io/etcd/etcdutl/v3",
                "go.etcd.io/etcd/server/v3",
            ],
            Self::CoreDns => self.modules(),
            Self::Crictl => &["sigs.k8s.io/cri-tools/cmd/crictl"],
            Self::Containerd => &[
                "github.com/containerd/containerd/v2/cmd/containerd",
                "github.com/containerd/containerd/v2/cmd/containerd-shim-runc-v2",
                "github.com/containerd/containerd/v2/cmd/ctr",
            ],
        }
    }

    /// The names of its binaries, in the order of [`Self::packages`].
    pub(crate) fn binaries(self) -> impl Iterator<Item = &'static str> {
        self.packages().iter().map(|package| {
            match package.trim_end_matches("/v3").rsplit('/').next() {
                Some("server") => "etcd",
                name => name.unwrap_or_default(),
            }
        })
    }

    /// The linker's flags: no symbols, and the version information that kubeadm and the API check.
    ///
    /// `date` is the date of the module's version, so that builds are reproducible.
    pub(crate) fn linker_flags(self, version: &Version, date: &str) -> String {
        let mut flags = "-s -w".to_owned();
        match self {
            Self::Kubernetes => {
                for package in [
                    "k8s.io/component-base/version",
                    "k8s.io/client-go/pkg/version",
                ] {
                    for (name, value) in [
                        ("gitVersion", version.tagged().as_str()),
                        ("gitMajor", &version.minor_version().major.to_string()),
                        ("gitMinor", &version.minor_version().minor.to_string()),
                        ("gitTreeState", "clean"),
                        // a module archive does not contain its commit
                        ("gitCommit", "unknown"),
                        ("buildDate", date),
                    ] {
                        let _ = write!(flags, " -X {package}.{name}={value}");
                    }
                }
            }
            Self::Crictl => {
                let _ = write!(
                    flags,
                    " -X sigs.k8s.io/cri-tools/pkg/version.Version={}",
                    version.tagged()
                );
            }
            Self::Containerd => {
                let _ = write!(
                    flags,
                    " -X github.com/containerd/containerd/v2/version.Version={}",
                    version.tagged()
                );
            }
            Self::Etcd | Self::CoreDns => {}
        }
        flags
    }
}

/// The parts of the built module's `go.mod` that are needed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Upstream {
    go: String,
    godebug: Vec<String>,
    staging: Vec<String>,
}

impl Upstream {
    /// Parses `go.mod`. Kubernetes' staging modules are those replaced by local folders; they differ between minor versions.
    fn read(go_mod: &str) -> Self {
        let mut this = Self::default();
        let mut in_godebug = false;
        for line in go_mod.lines().map(str::trim) {
            match line.split_whitespace().collect::<Vec<_>>()[..] {
                ["go", version] => version.clone_into(&mut this.go),
                ["godebug", "("] => in_godebug = true,
                [")"] => in_godebug = false,
                ["godebug", setting] => this.godebug.push(setting.to_owned()),
                [setting] if in_godebug => this.godebug.push(setting.to_owned()),
                [module, "=>", to] | ["replace", module, "=>", to]
                    if to.starts_with("./staging/src/") =>
                {
                    this.staging.push(module.to_owned());
                }
                _ => {}
            }
        }
        this
    }
}

/// The text of `go.mod`, before `go mod tidy` adds the indirect requirements.
fn module_text(component: Component, version: &Version, upstream: &Upstream) -> String {
    let lines = |lines: &mut dyn Iterator<Item = String>| {
        lines.fold(String::new(), |text, line| text + "\t" + &line + "\n")
    };
    // in the format of `go mod tidy`
    let tools = match component.packages() {
        [package] => format!("tool {package}"),
        packages => format!(
            "tool (\n{})",
            lines(&mut packages.iter().map(|package| (*package).to_owned()))
        ),
    };
    let require = lines(
        &mut component
            .modules()
            .iter()
            .map(|module| format!("{module} {}", version.tagged())),
    );
    let replace = lines(
        &mut upstream
            .staging
            .iter()
            .map(|module| format!("{module} => {module} {}", version.staging())),
    );
    let replace = if replace.is_empty() {
        String::new()
    } else {
        format!("\nreplace (\n{replace})")
    };
    let godebug = upstream
        .godebug
        .iter()
        .fold(String::new(), |text, setting| {
            text + "\ngodebug " + setting + "\n"
        });
    let text = GO_MOD
        .replace(
            "@WHAT@",
            &format!(
                "What joinder builds of {} {}",
                component.name(),
                version.tagged()
            ),
        )
        .replace("@NAME@", component.name())
        .replace("@GO@", &upstream.go)
        .replace("@GODEBUG@", &godebug)
        .replace("@TOOLS@", &tools)
        .replace("@REQUIRE@", &require)
        .replace("@REPLACE@", &replace);
    text.trim_end().to_owned() + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_gets_the_go_that_it_was_made_with() {
        for (named, ours, other) in [
            ("1.24.6", "go1.26.8", true),
            ("1.26.5", "go1.26.8", false),
            ("1.26.5", "go1.27-rc1", true),
            ("", "go1.26.8", false),
        ] {
            assert_eq!(other_minor(named, ours), other, "{named} {ours}");
        }
    }

    fn version(text: &str) -> Version {
        Version::parse("version", text, "v1.36.3").expect(text)
    }

    const OF_1_37: &str = "module k8s.io/kubernetes\n\ngo 1.26.0\n\ngodebug default=go1.26\n\nrequire (\n\tk8s.io/api v0.0.0\n)\n\nreplace (\n\tk8s.io/api => ./staging/src/k8s.io/api\n\tk8s.io/newcomer => ./staging/src/k8s.io/newcomer\n\texample.com/other => ../other\n)\n";

    #[test]
    fn staging_modules_come_from_kubernetes_own_file() {
        let text = module_text(
            Component::Kubernetes,
            &version("v1.37.2"),
            &Upstream::read(OF_1_37),
        );
        insta::assert_snapshot!(text, @r"
        // What joinder builds of kubernetes v1.37.2. Made by joinder: do not edit.
        module joinder/images/kubernetes

        go 1.26.0

        godebug default=go1.26

        tool (
        	k8s.io/kubernetes/cmd/kube-apiserver
        	k8s.io/kubernetes/cmd/kube-controller-manager
        	k8s.io/kubernetes/cmd/kube-proxy
        	k8s.io/kubernetes/cmd/kube-scheduler
        	k8s.io/kubernetes/cmd/kubeadm
        	k8s.io/kubernetes/cmd/kubectl
        	k8s.io/kubernetes/cmd/kubelet
        )

        require (
        	k8s.io/kubernetes v1.37.2
        )

        replace (
        	k8s.io/api => k8s.io/api v0.37.2
        	k8s.io/newcomer => k8s.io/newcomer v0.37.2
        )
        ");
    }

    #[test]
    fn etcd_needs_three_modules_and_no_replacements() {
        let text = module_text(
            Component::Etcd,
            &version("3.7.3"),
            &Upstream::read("module x\ngo 1.26.0\ntoolchain go1.26.10\n"),
        );
        assert!(text.contains("require (\n\tgo.etcd.io/etcd/server/v3 v3.7.3\n\tgo.etcd.io/etcd/etcdctl/v3 v3.7.3\n"), "{text}");
        assert!(
            !text.contains("replace") && !text.contains('@') && !text.contains("toolchain"),
            "{text}"
        );
    }

    #[test]
    fn the_pinned_modules_are_of_the_versions_in_their_folders() {
        for (component, at) in [
            (
                Component::Kubernetes,
                crate::image::default_versions::KUBERNETES,
            ),
            (Component::Etcd, crate::image::default_versions::ETCD),
            (Component::CoreDns, crate::image::default_versions::COREDNS),
            (Component::Crictl, crate::image::default_versions::CRICTL),
            (
                Component::Containerd,
                crate::image::default_versions::CONTAINERD,
            ),
        ] {
            let version = version(at);
            let pinned = super::super::embedded::pinned(component.name(), &version.tagged())
                .expect("unpacked");
            let (go_mod, go_sum) = pinned.expect("the default is pinned");
            for module in component.modules() {
                assert!(
                    go_mod.contains(&format!("{module} {}", version.tagged())),
                    "{module} in {go_mod}"
                );
                assert!(
                    go_sum.contains(&format!("{module} {} h1:", version.tagged())),
                    "{module}"
                );
            }
            for package in component.packages() {
                assert!(go_mod.contains(package), "{package}");
            }
        }
    }

    #[test]
    fn the_pinned_modules_are_what_is_generated_plus_indirect_requirements() {
        for (component, at) in [
            (Component::Kubernetes, "v1.36.3"),
            (Component::Etcd, "v3.6.16"),
            (Component::CoreDns, "v1.14.2"),
            (Component::Crictl, "v1.37.0"),
            (Component::Containerd, "v2.3.7"),
        ] {
            let (pinned, _) = super::super::embedded::pinned(component.name(), at)
                .expect("unpacked")
                .expect("pinned");
            // in a pinned file, the staging modules have their released versions
            let released = format!(" {}\n", version(at).staging());
            let staging = pinned
                .lines()
                .filter(|l| l.contains(" => "))
                .filter_map(|l| l.split_whitespace().next())
                .map(ToOwned::to_owned);
            let upstream = Upstream {
                staging: staging.collect(),
                ..Upstream::read(&pinned)
            };
            let generated = module_text(component, &version(at), &upstream);
            let (head, rest) = generated
                .split_once("require (")
                .expect("it requires something");
            assert!(pinned.starts_with(head), "{head}");
            let replace = rest.find("replace (").map_or("", |at| &rest[at..]);
            assert!(pinned.ends_with(replace), "{replace}");
            assert_eq!(replace.matches(&released).count(), upstream.staging.len());
        }
    }

    #[test]
    fn stamps_say_the_version_and_the_minor() {
        let flags = Component::Kubernetes.linker_flags(&version("v1.36.3"), "2026-07-22T18:07:38Z");
        for part in [
            "component-base/version.gitVersion=v1.36.3",
            "client-go/pkg/version.gitMinor=36",
            "buildDate=2026-07-22T18:07:38Z",
        ] {
            assert!(flags.contains(part), "{flags}");
        }
    }
}

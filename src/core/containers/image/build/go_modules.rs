//! Compiles binaries from Go modules. The module that is built here only has the commands as tools.
//!
//! Each Kubernetes release is compiled with the Go version it names, but at least 1.24. Since Go 1.26 `net/url` rejects an IPv4 address in
//! brackets, so kubeadm 1.34.0 fails in preflight if it is compiled with it.

use std::fs;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::component::{Component, STRIP_SYMBOLS};
use super::coredns;
use super::embedded::{PAUSE_SOURCES, pinned_module};
use super::go_mod_file::{UpstreamGoMod, generate_go_mod};
use crate::image::error::{ImageError, PathContext};
use crate::image::host::command::HostCommand;
use crate::image::host::files::{read_text, write_text};
use crate::image::version::Version;
use joinder_system::stop::Stop;

/// How many of the available versions an error shows.
const MAX_LISTED_VERSIONS: usize = 12;
/// An older Go does not know the directive `tool` in the generated `go.mod`.
const OLDEST_TOOLCHAIN: &str = "1.24.6";
/// The file in a finished stage with the date of its version.
const DATE_FILE: &str = "date";
const FALLBACK_DATE: &str = "1970-01-01T00:00:01Z";

/// The output of `go mod download -json`.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct DownloadedModule {
    /// Empty after a success.
    error: String,
    /// The folder with its source.
    pub(crate) dir: PathBuf,
    /// The file with its [`VersionInfo`].
    info: PathBuf,
    go_mod: PathBuf,
}

impl DownloadedModule {
    /// The time at which this version was released; empty if the module proxy's information is malformed.
    fn read_release_date(&self) -> Result<String, ImageError> {
        let info: VersionInfo = serde_json::from_str(&read_text(&self.info)?).unwrap_or_default();
        Ok(info.time)
    }
}

/// The module proxy's information about a version.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct VersionInfo {
    time: String,
}

/// Whether Go may change `go.mod`: its flag `-mod`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum GoModAccess {
    Update,
    ReadOnly,
}

/// A command that runs in `dir` with joinder's environment variables for Go. `action` says in errors what it was for.
pub(crate) fn go_command(
    action: String,
    dir: &Path,
    access: GoModAccess,
    argv: &[&str],
) -> HostCommand {
    let mode = match access {
        GoModAccess::Update => "mod",
        GoModAccess::ReadOnly => "readonly",
    };
    // Debug information (DWARF) takes time to generate, and the linker would remove it anyway.
    let flags = format!("-mod={mode} -buildvcs=false -gcflags=all=-dwarf=false");

    HostCommand::new(action, argv)
        .working_dir(dir)
        .env("CGO_ENABLED", "0")
        .env("GOFLAGS", &flags)
        // The compiler is faster with fewer garbage collections.
        .env("GOGC", "400")
        .env("GOMEMLIMIT", "2GiB")
        .env("GOWORK", "off")
        .env("GO111MODULE", "on")
        // Let Go fetch a newer Go if a module needs it. Go's container images forbid that by default.
        .env("GOTOOLCHAIN", "auto")
}

/// Compiles the programs of a component into `dir/bin`. To do so, it turns `dir` into a Go module that depends on
/// this version of the component.
pub(super) async fn build_component(
    component: Component,
    version: &Version,
    dir: &Path,
    stop: &Stop,
) -> Result<(), ImageError> {
    let upstream = download_module(component.main_module(), version, dir, stop).await?;
    let toolchain = required_toolchain(&upstream.dir, dir, stop).await?;
    let module = BuildModule {
        dir,
        toolchain,
        stop,
    };
    module
        .write_go_mod_and_sum(component, version, &upstream)
        .await?;

    // The release date of the version is used as the build date, so that builds are reproducible. It is also saved to
    // a file, because the images that are built later use it as their creation time.
    let release_date = upstream.read_release_date()?;
    write_text(&dir.join(DATE_FILE), &release_date)?;

    let action = format!("build {} {version}", component.name());
    let linker_flags = component.linker_flags(version, &release_date);
    let packages = if component == Component::CoreDns {
        coredns::write_main_package(&upstream.dir, dir)?;
        &[coredns::MAIN_PACKAGE]
    } else {
        component.packages()
    };
    module.compile(action, &linker_flags, packages).await?;

    if component == Component::Etcd {
        // Go names a binary after its package, and etcd's main package is called `server`.
        let server = dir.join("bin/server");
        fs::rename(&server, dir.join("bin/etcd")).path_context("rename", &server)?;
    }
    Ok(())
}

/// Compiles `pause`, the idle program that keeps a pod's namespaces alive, into `dir/bin`. It needs no other modules.
pub(super) async fn build_pause(dir: &Path, stop: &Stop) -> Result<(), ImageError> {
    for (name, text) in PAUSE_SOURCES {
        write_text(&dir.join(name), text)?;
    }

    let module = BuildModule {
        dir,
        toolchain: None,
        stop,
    };
    let packages = ["."];
    module
        .compile("build pause".into(), STRIP_SYMBOLS, &packages)
        .await
}

/// The module in a stage's folder, in which the programs are compiled.
struct BuildModule<'a> {
    dir: &'a Path,
    /// Another version of Go than the machine's, as in `go1.24.6`.
    toolchain: Option<String>,
    stop: &'a Stop,
}

impl BuildModule<'_> {
    /// Writes `go.mod` and `go.sum` for the small Go module whose only purpose is to compile this version of a
    /// component, such as Kubernetes or etcd.
    ///
    /// For the default versions, both files are embedded in joinder. For any other version, `go.mod` is generated from
    /// that of `upstream`, the component's downloaded source, and `go mod tidy` adds the rest.
    async fn write_go_mod_and_sum(
        &self,
        component: Component,
        version: &Version,
        upstream: &DownloadedModule,
    ) -> Result<(), ImageError> {
        if let Some(pinned) = pinned_module(component.name(), &version.tagged())? {
            write_text(&self.dir.join("go.mod"), &pinned.go_mod)?;
            return write_text(&self.dir.join("go.sum"), &pinned.go_sum);
        }

        let upstream_go_mod = UpstreamGoMod::parse(&read_text(&upstream.go_mod)?);
        let go_mod = generate_go_mod(component, version, &upstream_go_mod);
        write_text(&self.dir.join("go.mod"), &go_mod)?;

        let action = format!("find the modules that {} {version} needs", component.name());
        let tidy = go_command(
            action,
            self.dir,
            GoModAccess::Update,
            &["go", "mod", "tidy"],
        );
        self.run_with_toolchain(tidy).await
    }

    /// Runs `go build` for these packages, which puts their programs into the module's folder `bin`. `action` says in
    /// errors what was built.
    async fn compile(
        &self,
        action: String,
        linker_flags: &str,
        packages: &[&str],
    ) -> Result<(), ImageError> {
        // Go's temporary files go into the module's folder, so that they are removed with it if Go is killed.
        let temp_dir = self.dir.join("tmp");
        fs::create_dir(&temp_dir).path_context("create the directory", &temp_dir)?;

        let argv = ["go", "build", "-o", "bin/", "-ldflags", linker_flags];
        let build = go_command(action, self.dir, GoModAccess::ReadOnly, &argv)
            .args(packages)
            .env("GOTMPDIR", &temp_dir.display().to_string());
        self.run_with_toolchain(build).await?;

        fs::remove_dir_all(&temp_dir).path_context("remove", &temp_dir)
    }

    async fn run_with_toolchain(&self, mut command: HostCommand) -> Result<(), ImageError> {
        if let Some(toolchain) = &self.toolchain {
            command = command.env("GOTOOLCHAIN", toolchain);
        }
        command.run(self.stop).await?;
        Ok(())
    }
}

/// Decides which Go toolchain must compile the source in `source_dir`, according to the file `.go-version` there.
///
/// Returns a name such as `go1.24.6` if that file asks for another minor version than this machine's Go has. Returns
/// `None` if the machine's Go can be used, because the minor versions match or the file does not exist.
///
/// The minor version matters. For example, since Go 1.26 `net/url` refuses an IPv4 address in brackets, which makes
/// the preflight check `HTTPProxyCIDR` of kubeadm 1.34.0 fail on every cluster.
async fn required_toolchain(
    source_dir: &Path,
    working_dir: &Path,
    stop: &Stop,
) -> Result<Option<String>, ImageError> {
    let Ok(required) = fs::read_to_string(source_dir.join(".go-version")) else {
        return Ok(None);
    };

    let installed = installed_go_version(working_dir, stop).await?;
    Ok(choose_toolchain(required.trim(), &installed))
}

/// The version of this machine's Go, such as `go1.26.8`.
async fn installed_go_version(working_dir: &Path, stop: &Stop) -> Result<String, ImageError> {
    let action = "ask Go for its version".to_owned();
    let argv = ["go", "env", "GOVERSION"];
    let output = go_command(action, working_dir, GoModAccess::Update, &argv)
        .run(stop)
        .await?;
    Ok(output.trim().to_owned())
}

fn choose_toolchain(required: &str, installed: &str) -> Option<String> {
    let required_minor = parse_minor(required)?;
    let chosen = if Some(required_minor) < parse_minor(OLDEST_TOOLCHAIN) {
        OLDEST_TOOLCHAIN
    } else {
        required
    };
    (parse_minor(chosen) != parse_minor(installed)).then(|| format!("go{chosen}"))
}

/// The second number of a Go version such as `1.24.6` or `go1.27rc1`.
fn parse_minor(go_version: &str) -> Option<u32> {
    let (_major, rest) = go_version.split_once('.')?;
    rest.split(|c: char| !c.is_ascii_digit())
        .next()?
        .parse()
        .ok()
}

/// Returns the release date of the programs in `bin_dir`, which [`build_component`] has saved in a file next to that
/// folder. Returns a fixed date if there is no such file, as for programs that were not compiled here.
pub(super) fn saved_release_date(bin_dir: &Path) -> String {
    let Some(stage_dir) = bin_dir.parent() else {
        return FALLBACK_DATE.to_owned();
    };
    match fs::read_to_string(stage_dir.join(DATE_FILE)) {
        Ok(date) if !date.is_empty() => date,
        _ => FALLBACK_DATE.to_owned(),
    }
}

/// Downloads a version of a Go module into Go's cache. If that version does not exist, the error lists the newest ones
/// that do.
pub(crate) async fn download_module(
    module: &'static str,
    version: &Version,
    working_dir: &Path,
    stop: &Stop,
) -> Result<DownloadedModule, ImageError> {
    let version = version.tagged();
    let query = format!("{module}@{version}");
    let download = run_go_mod_download(&query, working_dir, stop).await?;
    if download.error.is_empty() {
        return Ok(download);
    }

    let available = list_newest_versions(module, working_dir, stop).await;
    if available.is_empty() {
        // Go cannot list any versions either, so the cause is the network rather than the version.
        return Err(ImageError::Command {
            action: format!("download {query}"),
            command: format!("go mod download {query}"),
            status: "an error".into(),
            output: download.error,
        });
    }

    let reason = download.error.lines().next().unwrap_or_default();
    Err(ImageError::UnknownModuleVersion {
        module,
        version,
        reason: reason.to_owned(),
        available,
    })
}

/// Runs `go mod download -json` for `MODULE@VERSION`. A failed download is not an `Err`: Go describes it in the
/// result's field `error`.
async fn run_go_mod_download(
    query: &str,
    dir: &Path,
    stop: &Stop,
) -> Result<DownloadedModule, ImageError> {
    // Go's exit code is ignored, because its JSON output is needed after a failure too.
    let script = r#"go mod download -json "$1" || true"#;
    // The second `sh` becomes the script's `$0`, and `query` its `$1`.
    let argv = ["sh", "-c", script, "sh", query];
    let command = go_command(format!("download {query}"), dir, GoModAccess::Update, &argv);
    let output = command.run(stop).await?;

    serde_json::from_str(&output).map_err(|source| ImageError::InvalidGoOutput {
        query: query.to_owned(),
        output,
        source,
    })
}

/// The newest versions of a module that the module proxy has, oldest first. The list is empty if Go cannot get it.
async fn list_newest_versions(module: &str, dir: &Path, stop: &Stop) -> Vec<String> {
    let action = format!("list the versions of {module}");
    let argv = ["go", "list", "-m", "-versions", module];
    let command = go_command(action, dir, GoModAccess::Update, &argv);
    let output = command.run(stop).await.unwrap_or_default();

    // The output is the module's name, followed by its versions in ascending order.
    let mut versions: Vec<String> = output
        .split_whitespace()
        .skip(1)
        .map(str::to_owned)
        .collect();
    let first_listed = versions.len().saturating_sub(MAX_LISTED_VERSIONS);
    versions.split_off(first_listed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_gets_the_go_that_it_was_made_with() {
        for (required, installed, expected) in [
            ("1.24.6", "go1.26.8", Some("go1.24.6")),
            ("1.26.5", "go1.26.8", None),
            ("1.26.5", "go1.27-rc1", Some("go1.26.5")),
            ("1.23.3", "go1.26.8", Some("go1.24.6")),
            ("1.21", "go1.24.1", None),
            ("", "go1.26.8", None),
        ] {
            assert_eq!(
                choose_toolchain(required, installed).as_deref(),
                expected,
                "{required} {installed}"
            );
        }
    }
}

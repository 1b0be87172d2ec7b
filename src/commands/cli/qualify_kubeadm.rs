//! The first stage of `joinder qualify`, which compares kubeadm without a cluster, and the flags of `--quick`.

use std::io;
use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use joinder_containers::engine::ContainerEngine;
use joinder_containers::image::ImageProvider;
use joinder_system::file::write_atomic;
use joinder_system::{input, random};

use super::signals::open_engine_client;
use super::{Exit, Failure, Signals, UsageError, stderr, stdout};
use crate::pods::Outbox;
use crate::qualify::{
    self, Comparison, ComparisonFolder, DiffReport, DiffRunner, ImagePair, KubeadmBuild, Side,
    Test, VersionPair,
};
use crate::runner::ClusterOptions;
use crate::split::Durations;

/// The scenarios need v1beta4, and dry runs of join and upgrade.
const OLDEST_MINOR: u64 = 32;
const MAX_ACCEPTED_FILE_SIZE: u64 = 64 << 20;

#[derive(Debug, Args)]
#[group(conflicts_with_all = ["merge", "partition", "part", "on", "parts", "pod_image", "pod_template", "pod_timeout", "send"])]
pub(super) struct QuickArgs {
    /// Compare kubeadm without a cluster, and run one small cluster; within a minor version, a change fails until it is accepted
    #[arg(long)]
    pub(super) quick: bool,
    /// With --quick, leave out the cluster
    #[arg(long, requires = "quick", conflicts_with_all = ["etcd", "kubelet"])]
    no_cluster: bool,
    /// With --quick, accept all changes by writing them to the file of --accepted
    #[arg(long, requires = "quick")]
    accept: bool,
    /// The file of accepted changes
    #[arg(
        long,
        value_name = "FILE",
        default_value = "kubeadm-changes.diff",
        requires = "quick"
    )]
    accepted: PathBuf,
}

impl QuickArgs {
    /// Finds what would otherwise only fail after minutes.
    pub(super) fn check(&self, versions: VersionPair<'_>) -> Result<(), Failure> {
        if !self.quick {
            return Ok(());
        }
        if is_too_old(versions) {
            let message = format!("--quick needs Kubernetes 1.{OLDEST_MINOR} or newer");
            return Err(UsageError(message).into());
        }
        if self.accept && !versions.have_same_minor() {
            let message = "between minor versions, changes only inform; leave out --accept";
            return Err(UsageError(message.to_owned()).into());
        }

        let directory = self.accepted.with_file_name(".");
        if !directory.is_dir() {
            let message = format!(
                "--accepted {}: its directory does not exist",
                self.accepted.display()
            );
            return Err(UsageError(message).into());
        }
        self.read_accepted_file()
            .map(drop)
            .map_err(|error| Exit::BadEnvironment.because(error))
    }

    pub(super) fn load_tests(
        &self,
        cluster: &ClusterOptions,
        durations: &Durations,
    ) -> Result<Vec<Test>, Failure> {
        // Planning also checks the file of `--config`.
        let tests = qualify::load_quick_tests(cluster, durations)?;
        Ok(if self.no_cluster { Vec::new() } else { tests })
    }

    /// Adds what the builds have written in real clusters to the comparison of kubeadm.
    pub(super) fn compare_steps(
        &self,
        comparison: &mut Comparison,
        folder: &ComparisonFolder,
        versions: VersionPair<'_>,
    ) -> Result<(), Failure> {
        let findings = comparison.compare_steps(&[folder.path()]);
        if let Some(report) = &mut comparison.kubeadm_diff
            && self.quick
            && !self.no_cluster
        {
            self.require_acceptance(report, versions)?;
            stdout::print_document(&findings)?;
            print_summary(report);
        }
        Ok(())
    }

    fn require_acceptance(
        &self,
        report: &mut DiffReport,
        versions: VersionPair<'_>,
    ) -> Result<(), Failure> {
        if !versions.have_same_minor() {
            return Ok(());
        }
        self.apply_accepted_file(report)
            .map_err(|error| Exit::BadEnvironment.because(error))
    }

    fn apply_accepted_file(&self, report: &mut DiffReport) -> anyhow::Result<()> {
        let path = self.accepted.display();
        if self.accept {
            write_atomic(&self.accepted, report.to_accepted_file().as_bytes(), 0o644)
                .with_context(|| format!("cannot write {path}"))?;
            stderr::print(&format!("the accepted changes are in {path}"));
        }

        report.require_acceptance(&self.read_accepted_file()?);
        Ok(())
    }

    fn read_accepted_file(&self) -> anyhow::Result<String> {
        match input::read_to_string(&self.accepted, MAX_ACCEPTED_FILE_SIZE) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
            result => result.with_context(|| format!("cannot read {}", self.accepted.display())),
        }
    }
}

fn is_too_old(versions: VersionPair<'_>) -> bool {
    versions.new.min(versions.old).minor < OLDEST_MINOR
}

pub(super) struct KubeadmComparison<'a> {
    pub(super) args: &'a QuickArgs,
    pub(super) versions: VersionPair<'a>,
    pub(super) images: &'a ImagePair,
    pub(super) folder: &'a ComparisonFolder,
    pub(super) signals: &'a Signals,
    pub(super) outbox: Option<&'a Outbox>,
}

impl KubeadmComparison<'_> {
    /// Compares the two builds, then stores and prints the result. Returns `None` if they cannot be compared, unless with `--quick`.
    pub(super) async fn run(&self, comparison: &Comparison) -> Result<Option<DiffReport>, Failure> {
        let Some(mut report) = self.compare(comparison).await? else {
            return Ok(None);
        };
        let path = self.folder.write_kubeadm_diff(comparison, &report)?;
        if let Some(outbox) = self.outbox {
            outbox.send(&random::run_id()?, Vec::new(), &[path])?;
        }

        if self.args.quick {
            self.args.require_acceptance(&mut report, self.versions)?;
            stdout::print_document(&report.findings())?;
        }
        print_summary(&report);
        Ok(Some(report))
    }

    async fn compare(&self, comparison: &Comparison) -> Result<Option<DiffReport>, Failure> {
        let signals = self.signals;
        let engine = open_engine_client(signals).await?;
        let runner = DiffRunner {
            engine: engine.as_ref(),
            stop: &signals.stop,
            directory: self.folder.path(),
            own_config: comparison.candidate(Side::New).cluster.config.as_deref(),
        };
        let new = self
            .describe_build(runner.engine, comparison, Side::New)
            .await?;
        let old = self
            .describe_build(runner.engine, comparison, Side::Old)
            .await?;
        signals.set_exit_code_on_error(runner.check_binary(&new, self.versions.new).await)?;
        signals.set_exit_code_on_error(runner.check_binary(&old, self.versions.old).await)?;

        if is_too_old(self.versions) {
            return Ok(None);
        }
        if old.id == new.id {
            stderr::print(
                "both sides have the same kubeadm, so only a cluster can show a difference",
            );
        }

        stderr::print("comparing kubeadm without a cluster");
        match runner.compare(&old, &new).await {
            Err(error) if !self.args.quick => {
                stderr::warn_each(&[format!(
                    "kubeadm was not compared: {:#}",
                    anyhow::Error::from(error)
                )]);
                Ok(None)
            }
            result => signals.set_exit_code_on_error(result).map(Some),
        }
    }

    async fn describe_build(
        &self,
        engine: &dyn ContainerEngine,
        comparison: &Comparison,
        side: Side,
    ) -> Result<KubeadmBuild, Failure> {
        // Scenarios run the binaries of etcd and the API server, which are packed in an image like kind's.
        let name = &self.images.get(side).name;
        let provider = ImageProvider::new(engine, &self.signals.stop, &stderr::print)?;
        let unpacked = self
            .signals
            .set_exit_code_on_error(provider.unpacked_node_image(name).await)?;
        let image = unpacked.unwrap_or_else(|| name.clone());

        let image_id = engine.inspect_image(&image).await?.map(|image| image.id);
        let options = ClusterOptions {
            kubeadm: comparison.candidate(side).cluster.kubeadm.clone(),
            ..ClusterOptions::default()
        };
        Ok(KubeadmBuild {
            id: options.fingerprint(&image, image_id.as_deref())?,
            image,
            kubeadm: options.kubeadm,
        })
    }
}

fn print_summary(report: &DiffReport) {
    stderr::print(&format!("kubeadm: {}", report.summary()));
    if report.has_unaccepted_changes() {
        stderr::print("if the changes are intended, repeat the command with --accept");
    }
}

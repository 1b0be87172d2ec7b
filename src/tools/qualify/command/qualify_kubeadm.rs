//! The first stage of `joinder qualify`, which compares kubeadm without a cluster, and the flags of `--quick`.

use std::path::{Path, PathBuf};

use clap::Args;
use joinder_cluster::config_file::Format;
use joinder_containers::engine::ContainerEngine;
use joinder_containers::image::ImageProvider;
use joinder_system::{input, random};

use crate::{
    AcceptedChanges, BinaryCheck, ChangedLines, Comparison, ComparisonFolder, DiffReport,
    DiffRunner, Gap, Gate, GateScope, ImagePair, KubeadmBuild, KubeadmResult,
    OLDEST_COMPARED_MINOR, ScenarioId, Side, Test, VersionPair, load_quick_tests,
};
use joinder_checks::judge::Conclusion;
use joinder_frontend::signals::open_engine_client;
use joinder_frontend::{Exit, Failure, Signals, UsageError, stderr, stdout};
use joinder_pods::Outbox;
use joinder_run::runner::ClusterOptions;
use joinder_run::split::Durations;

const DEFAULT_ACCEPTED_FILE: &str = "kubeadm-changes.diff";
/// The flags that divide a qualification.
const SHARING_FLAGS: [&str; 8] = [
    "merge",
    "part",
    "on",
    "parts",
    "pod_image",
    "pod_template",
    "pod_timeout",
    "send",
];

#[derive(Debug, Args)]
pub(super) struct QuickArgs {
    /// Compare kubeadm without a cluster, and run one small cluster; within a minor version, a change fails until it is accepted
    #[arg(long, conflicts_with_all = SHARING_FLAGS)]
    pub(super) quick: bool,
    /// With --quick, leave out the cluster
    #[arg(long, requires = "quick", conflicts_with_all = ["etcd", "kubelet"], conflicts_with_all = SHARING_FLAGS)]
    no_cluster: bool,
    /// With --quick, accept all changes by writing them to the file of --accepted
    #[arg(long, requires = "quick", conflicts_with_all = SHARING_FLAGS)]
    accept: bool,
    /// The file of accepted changes [default: kubeadm-changes.diff]
    #[arg(long, value_name = "FILE")]
    accepted: Option<PathBuf>,
    /// With --quick, list the lines of this `git diff` that no scenario executes; needs Go, and a kubeadm built with -cover
    #[arg(long, value_name = "FILE", requires = "quick", conflicts_with_all = SHARING_FLAGS)]
    diff: Option<PathBuf>,
    /// With --quick, run only this scenario of the page, and print the output of both builds
    #[arg(long, value_name = "ID", requires = "quick", conflicts_with_all = ["accept", "diff", "dry_run", "list"], conflicts_with_all = SHARING_FLAGS)]
    pub(super) scenario: Option<ScenarioId>,
}

impl QuickArgs {
    /// Finds what would otherwise only fail after minutes.
    pub(super) fn check(&self, versions: VersionPair<'_>) -> Result<(), UsageError> {
        let path = self.accepted_path();
        let mistake = if !self.quick {
            return Ok(());
        } else if !versions.can_compare_kubeadm() {
            format!(
                "--quick needs Kubernetes 1.{OLDEST_COMPARED_MINOR} or newer; without it and its options, older versions are compared in clusters"
            )
        } else if self.accept && !versions.have_same_minor() {
            "between minor versions, changes do not fail the run; leave out --accept".to_owned()
        } else if self.accept && input::is_pipe(path) {
            "--accept cannot write to a pipe; name a file with --accepted".to_owned()
        } else if !path.with_file_name(".").is_dir() {
            format!(
                "--accepted {}: its directory does not exist",
                path.display()
            )
        } else {
            return Ok(());
        };
        Err(UsageError(mistake))
    }

    /// Reads the accepted changes. Call it only once, because they may come from a pipe.
    pub(super) fn read_gate(&self, versions: VersionPair<'_>) -> Result<Gate, Failure> {
        let path = self.accepted_path();
        let stored =
            AcceptedChanges::read(path).map_err(|error| Exit::BadEnvironment.because(error))?;
        if stored.is_none() && self.accepted.is_some() && !self.accept {
            stderr::warn(format!(
                "{} does not exist, so no change is accepted",
                path.display()
            ));
        }

        let accepted = stored.unwrap_or_default();
        if self.accept {
            accepted
                .check_may_be_written(path)
                .map_err(|error| Exit::BadCommandLine.because(error))?;
        }
        Ok(Gate {
            scope: GateScope::choose(versions.have_same_minor(), self.quick),
            accepted,
        })
    }

    pub(super) fn read_changed_lines(&self) -> Result<Option<ChangedLines>, Failure> {
        let lines = self.diff.as_deref().map(ChangedLines::read).transpose();
        lines.map_err(|error| Exit::BadCommandLine.because(error))
    }

    /// Checks the user's binaries in any node image that is present, because getting the right ones may take minutes.
    pub(super) async fn check_binaries_early(
        &self,
        comparison: &Comparison,
        versions: VersionPair<'_>,
        provider: &ImageProvider<'_>,
        signals: &Signals,
    ) -> Result<(), Failure> {
        for (side, kubernetes) in [(Side::New, versions.new), (Side::Old, versions.old)] {
            let cluster = &comparison.candidate(side).cluster;
            let kubeadm = cluster.kubeadm.clone();
            // A binary may need the libraries of the user's image.
            if kubeadm.is_some()
                && cluster.image.is_none()
                && let Some(image) = provider
                    .name_of_nearest_present_image(&kubernetes.clone().into())
                    .await?
            {
                let build = KubeadmBuild {
                    image,
                    kubeadm,
                    ..KubeadmBuild::default()
                };
                let check = self.binary_check(provider.engine, signals);
                signals.set_exit_code_on_error(check.run(&build, kubernetes).await)?;
            }
        }
        Ok(())
    }

    fn binary_check<'a>(
        &self,
        engine: &'a dyn ContainerEngine,
        signals: &'a Signals,
    ) -> BinaryCheck<'a> {
        BinaryCheck {
            engine,
            stop: &signals.stop,
            has_cluster: !self.no_cluster && self.scenario.is_none(),
        }
    }

    fn accepted_path(&self) -> &Path {
        self.accepted
            .as_deref()
            .unwrap_or(Path::new(DEFAULT_ACCEPTED_FILE))
    }

    pub(super) fn load_tests(
        &self,
        cluster: &ClusterOptions,
        durations: &Durations,
    ) -> Result<Vec<Test>, Failure> {
        // Planning also checks the file of `--config`.
        let tests = load_quick_tests(cluster, durations)?;
        Ok(if self.no_cluster { Vec::new() } else { tests })
    }

    /// Adds what the builds have written in real clusters to the comparison of kubeadm.
    pub(super) fn compare_steps(
        &self,
        comparison: &mut Comparison,
        folder: &ComparisonFolder,
    ) -> Result<(), Failure> {
        let findings = comparison.compare_steps(&[folder.path()]);
        if let KubeadmResult::Compared(report) = &mut comparison.kubeadm
            && self.quick
            && !self.no_cluster
        {
            self.accept_if_asked(report)?;
            stdout::print_document(&findings)?;
            print_summary(comparison);
        }
        Ok(())
    }

    fn accept_if_asked(&self, report: &mut DiffReport) -> Result<(), Failure> {
        if !self.accept {
            return Ok(());
        }
        let path = self.accepted_path();
        let (accepted, removed) = report.accept_all();
        accepted
            .write(path)
            .map_err(|error| Exit::BadEnvironment.because(error))?;

        stderr::print(&format!("the accepted changes are in {}", path.display()));
        if !removed.is_empty() {
            stderr::print(&format!(
                "removed the blocks of changes that are gone: {}",
                removed.join(", ")
            ));
        }
        Ok(())
    }
}

pub(super) struct KubeadmComparison<'a> {
    pub args: &'a QuickArgs,
    pub versions: VersionPair<'a>,
    pub images: &'a ImagePair,
    pub folder: &'a ComparisonFolder,
    pub signals: &'a Signals,
    pub outbox: Option<&'a Outbox>,
    pub(super) changed_lines: Option<&'a ChangedLines>,
}

impl KubeadmComparison<'_> {
    /// Compares the two builds, then stores and prints the result. Only `--quick` ends if they cannot be compared.
    pub(super) async fn run(&self, comparison: &mut Comparison) -> Result<(), Failure> {
        let signals = self.signals;
        let engine = open_engine_client(signals).await?;
        let own_config = self.choose_config(comparison);
        let runner = self.new_runner(engine.as_ref(), own_config.as_deref());
        let (old, new) = self.check_builds(&runner, comparison).await?;

        if !self.versions.can_compare_kubeadm() {
            return Ok(());
        }
        if old.id == new.id {
            stderr::print(
                "both sides have the same kubeadm, so only a cluster can show a difference",
            );
        }

        stderr::print("comparing kubeadm without a cluster");
        match runner.compare(&old, &new).await {
            Err(error) if !self.args.quick => {
                let error = format!("{:#}", anyhow::Error::from(error));
                stderr::warn(format!("kubeadm was not compared: {error}"));
                comparison.record_kubeadm_gap(Gap::Error(error));
                Ok(())
            }
            result => {
                let mut report = signals.set_exit_code_on_error(result)?;
                report.binary_versions = [new.binary_version, old.binary_version];
                comparison.set_kubeadm_report(report);
                self.store_and_print(comparison)
            }
        }
    }

    /// Prints what both builds do in one scenario, and stores nothing.
    pub(super) async fn repeat(
        &self,
        id: &ScenarioId,
        comparison: &Comparison,
    ) -> Result<Conclusion, Failure> {
        let engine = open_engine_client(self.signals).await?;
        let own_config = &comparison.candidate(Side::New).cluster.config;
        let runner = self.new_runner(engine.as_ref(), own_config.as_deref());
        let (old, new) = self.check_builds(&runner, comparison).await?;

        stderr::print(&format!("running scenario {id} with both builds"));
        let repetition = self
            .signals
            .set_exit_code_on_error(runner.repeat(id, &old, &new).await)?;
        stdout::print_text(&repetition.text)?;
        Ok(repetition.conclusion)
    }

    fn new_runner<'a>(
        &'a self,
        engine: &'a dyn ContainerEngine,
        own_config: Option<&'a Path>,
    ) -> DiffRunner<'a> {
        DiffRunner {
            engine,
            stop: &self.signals.stop,
            directory: self.folder.path(),
            other_directories: ComparisonFolder::list_defaults()
                .iter()
                .map(|folder| folder.path().to_owned())
                .collect(),
            own_config,
            changed_lines: self.changed_lines,
            show_message: &stderr::print,
        }
    }

    /// Returns the old and the new build.
    async fn check_builds(
        &self,
        runner: &DiffRunner<'_>,
        comparison: &Comparison,
    ) -> Result<(KubeadmBuild, KubeadmBuild), Failure> {
        let signals = self.signals;
        let mut new = self
            .describe_build(runner.engine, comparison, Side::New)
            .await?;
        let mut old = self
            .describe_build(runner.engine, comparison, Side::Old)
            .await?;
        let check = self.args.binary_check(runner.engine, signals);
        for (build, kubernetes) in [(&mut new, self.versions.new), (&mut old, self.versions.old)] {
            let version = signals.set_exit_code_on_error(check.run(build, kubernetes).await)?;
            build.binary_version = version.map(|version| format!("v{version}"));
        }
        signals.set_exit_code_on_error(runner.check_coverage(&new).await)?;
        Ok((old, new))
    }

    /// Only a cluster can use a file of kind or Cluster API. Without a cluster, the failed dry runs show that nothing has used it.
    fn choose_config(&self, comparison: &Comparison) -> Option<PathBuf> {
        let path = comparison.candidate(Side::New).cluster.config.clone()?;
        (self.args.no_cluster || Format::detect_in_file(&path) == Some(Format::Kubeadm))
            .then_some(path)
    }

    fn store_and_print(&self, comparison: &mut Comparison) -> Result<(), Failure> {
        let path = self.folder.write_kubeadm_diff(comparison)?;
        if let Some(outbox) = self.outbox {
            outbox.send(&random::run_id()?, Vec::new(), &[path])?;
        }

        if let KubeadmResult::Compared(report) = &mut comparison.kubeadm
            && self.args.quick
        {
            self.args.accept_if_asked(report)?;
            stdout::print_document(&report.findings())?;
        }
        print_summary(comparison);
        Ok(())
    }

    async fn describe_build(
        &self,
        engine: &dyn ContainerEngine,
        comparison: &Comparison,
        side: Side,
    ) -> Result<KubeadmBuild, Failure> {
        // In an image like kind's, each container would have to unpack etcd and the API server.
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
            binary_version: None,
            kubernetes: self.images.get(side).kubernetes.clone(),
            etcd: self.images.get(side).etcd.clone(),
        })
    }
}

fn print_summary(comparison: &Comparison) {
    stderr::print(&format!("kubeadm: {}", comparison.kubeadm));
    if comparison.is_quick
        && comparison
            .kubeadm
            .report()
            .is_some_and(DiffReport::has_unaccepted_changes)
    {
        stderr::print("if the changes are intended, repeat the command with --accept");
    }
}

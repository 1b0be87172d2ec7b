//! The flags of `joinder qualify`, and what follows from them alone.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use semver::Version;

use super::qualify_kubeadm::QuickArgs;
use crate::{
    Candidate, ComparisonFolder, TestList, VersionPair, limit_timed_rounds, load_tests, select_part,
};
use joinder_checks::judge::{Conclusion, decide_exit_code};
use joinder_frontend::arg_parsers::{parse_duration, parse_version};
use joinder_frontend::args::{CountAs, inconclusive_policy};
use joinder_frontend::{Exit, Failure, OutputFormat, UsageError};
use joinder_model::workflow::DurationSpec;
use joinder_pods::placement::{Placement, PlacementArgs, is_stream};
use joinder_run::runner::{ClusterOptions, check_program_files};

const IMAGE_HELP: &str =
    "Test this node image, which has the version in question [default: the release]";

const AFTER_HELP: &str = "\
Compares what the two builds of kubeadm write and send. Then runs the most valuable tests first: joins, unusual clusters, upgrades, known bugs, faults, recovery. Each release gets the etcd that its \
kubeadm installs. If you call it again, it continues where it stopped. docs/guides/qualify.md explains the page.

--image, --kubeadm, --kubelet and --etcd name the build in question. The other options for clusters apply to both sides.

Exit codes: 0 no new problem, 100 a new problem, damage, or a change that is not accepted, 102 the budget has ended first, a test is inconclusive, a failure \
is unexplained in both versions or not compared yet, a results file is damaged, the comparison of kubeadm is missing or incomplete, or with --merge a shard is missing.

Examples:
  joinder qualify v1.37 --against v1.36
  joinder qualify v1.37 --kubeadm ./kubeadm --against v1.37 --quick
  joinder qualify v1.37 --image my/node:fix --against v1.37
  joinder qualify v1.37 --against v1.36 --on kubernetes --parts 20
  joinder qualify v1.37 --against v1.36 --part 1/4 --artifacts part-1
  joinder qualify v1.37 --against v1.36 --merge part-*/rounds.jsonl
  joinder qualify --list";

#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
#[command(mut_arg("image", |arg| arg.help(IMAGE_HELP).value_parser(NonEmptyStringValueParser::new())))]
pub struct QualifyArgs {
    /// The version of Kubernetes in question, as in v1.37.0, ci/latest, or v1.37 for its newest patch release
    #[arg(value_name = "VERSION", value_parser = parse_version, required_unless_present = "list", requires = "against")]
    pub new: Option<String>,
    /// The version that it is compared with
    #[arg(long, value_name = "VERSION", value_parser = parse_version, required_unless_present = "list", requires = "new")]
    pub against: Option<String>,
    #[command(flatten)]
    pub cluster: ClusterOptions,
    /// Compare with this node image, which has the version of --against [default: the release]
    #[arg(long, value_name = "IMAGE", value_parser = NonEmptyStringValueParser::new())]
    pub(super) against_image: Option<String>,
    /// Compare with this kubeadm [default: that of the image]
    #[arg(long, value_name = "PATH")]
    against_kubeadm: Option<PathBuf>,
    #[command(flatten)]
    pub(super) quick: QuickArgs,
    /// Start no more tests after this time, which includes pulling and building images [default: run all tests]
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    pub(super) budget: Option<DurationSpec>,
    /// Directory for the page, the results file and the logs [default: ./_artifacts/qualify-VERSION, or qualify-VERSION-custom with your own build]
    #[arg(long, value_name = "DIR")]
    pub artifacts: Option<PathBuf>,
    /// Run nothing, and print the page of these results files, which other machines have written
    #[arg(long, value_name = "FILE", num_args = 1.., conflicts_with_all = ["part", "on", "artifacts", "dry_run", "list"])]
    pub(super) merge: Vec<PathBuf>,
    /// What an inconclusive or incomplete comparison counts as [default: exit code 102]
    #[arg(long, value_name = "RESULT")]
    inconclusive: Option<CountAs>,
    /// Print what would be compared and which tests have a result, and touch nothing
    #[arg(long)]
    pub dry_run: bool,
    /// List the tests, the most valuable first, and touch nothing
    #[arg(long, conflicts_with = "dry_run")]
    pub list: bool,
    /// Output format of the list [default: a table on a terminal, else names]
    #[arg(long, short, requires = "list")]
    output: Option<OutputFormat>,
    #[command(flatten)]
    pub placement: PlacementArgs,
}

impl QualifyArgs {
    /// The new and the old side.
    pub(super) fn candidates(&self, versions: VersionPair<'_>) -> [Candidate; 2] {
        [
            Candidate::new(format!("v{}", versions.new), self.cluster.clone()),
            Candidate::new(format!("v{}", versions.old), self.old_cluster()),
        ]
    }

    pub(super) fn has_own_build(&self) -> bool {
        self.cluster.has_own_build() || self.old_cluster().has_own_build()
    }

    pub(super) fn names_an_image(&self) -> bool {
        self.cluster.image.is_some() || self.against_image.is_some()
    }

    pub(super) fn check_images_are_pinned(&self) -> Result<(), UsageError> {
        self.placement
            .check_image_is_pinned(self.cluster.image.as_deref())?;
        self.placement
            .check_image_is_pinned(self.against_image.as_deref())
    }

    fn old_cluster(&self) -> ClusterOptions {
        ClusterOptions {
            image: self.against_image.clone(),
            kubeadm: self.against_kubeadm.clone(),
            ..self.cluster.without_own_build()
        }
    }

    pub fn input_files(&self) -> impl Iterator<Item = &Path> {
        self.cluster
            .input_files()
            .chain(self.against_kubeadm.as_deref())
    }

    /// Each test reads these files again, in a process of its own.
    pub(super) fn check_input_files(&self) -> Result<(), Failure> {
        if let Some(path) = self.input_files().find(|path| is_stream(path)) {
            let message = format!(
                "{} can be read only once, but each test reads it; save it as a file",
                path.display()
            );
            return Err(UsageError(message).into());
        }
        check_program_files(&self.old_cluster())?;
        Ok(check_program_files(&self.cluster)?)
    }

    pub(super) fn time_limit(&self) -> Duration {
        self.budget.map_or(Duration::MAX, DurationSpec::duration)
    }

    pub fn exit_code(&self, conclusions: Vec<Conclusion>) -> Exit {
        decide_exit_code(conclusions, inconclusive_policy(self.inconclusive)).into()
    }

    pub(super) fn list_format(&self) -> OutputFormat {
        self.output.unwrap_or_else(OutputFormat::default_for_stdout)
    }

    /// The tests that this process is responsible for. `role` says whether it runs all of them, or shares them with
    /// other processes.
    pub(super) fn load_tests(
        &self,
        versions: Option<VersionPair<'_>>,
        role: &Placement,
    ) -> Result<TestList, Failure> {
        let durations = self.placement.load_durations_of_qualification()?;
        if self.quick.quick {
            let tests = self.quick.load_tests(&self.cluster, &durations)?;
            return Ok(TestList {
                tests,
                ..TestList::default()
            });
        }

        let TestList {
            mut tests,
            left_out,
        } = load_tests(versions, &self.cluster, &durations)?;

        let is_work_divided = !matches!(role, Placement::Here) || self.placement.asks_for_jobs();
        if is_work_divided {
            // A test that compares durations needs a machine to itself. It is repeated less often, so that the others
            // wait less.
            limit_timed_rounds(&mut tests);
        }
        // `--part` and pods select tests by their durations, so that all shares take about equally long.
        if let Some(part) = role.part() {
            tests = select_part(&tests, part);
        }
        Ok(TestList { tests, left_out })
    }

    pub fn folder(&self, new_version: &Version) -> ComparisonFolder {
        match &self.artifacts {
            Some(path) => ComparisonFolder::new(path.clone()),
            None => ComparisonFolder::by_default(new_version, self.has_own_build()),
        }
    }
}

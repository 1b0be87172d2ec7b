//! The flags of `joinder run`.

use std::path::PathBuf;

use clap::{Arg, ArgGroup, Args};

use joinder_frontend::arg_parsers::{parse_etcd_version, parse_version};
use joinder_frontend::args::{
    ClusterArgs, CountAs, DisplayArgs, OutputFormat, RoundArgs, SelectArgs, VarArgs,
};
use joinder_pods::placement::PlacementArgs;
use joinder_run::runner::{ClusterOptions, Enforcement};

/// A wrapped command runs once, here, and creates its nodes itself.
const FLAGS_FOR_WORKFLOWS: [&str; 22] = [
    "files",
    "vars",
    "cases",
    "skip",
    "list",
    "repeat",
    "until_fail",
    "seed",
    "rerun_failed",
    "jobs",
    "on",
    "part",
    "retain",
    "pause_on_failure",
    "kubernetes",
    "etcd_version",
    "endpoint",
    "ip_family",
    "etcd_on",
    "volume",
    "fast",
    "drill",
];

#[derive(Debug, Default, Args)]
#[command(
    args = refused_flags(),
    group = ArgGroup::new("preview").args(["list", "dry_run"]),
    after_help = "Examples:\n  joinder run -- ./hack/e2e.sh\n  joinder run join/first\n  joinder run join/untimed --kubeadm ./kubeadm\n  joinder run join/untimed --config kubeadm.yaml --drill\n  joinder run join/matrix --case order=parallel,controlPlanes=3 --kubernetes v1.37.2\n  joinder run faults/ --list\n\nProgress and results go to standard error; the output of --list and --dry-run goes to standard output."
)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(crate) struct RunArgs {
    /// Workflow files, directories, examples from `joinder get workflows`, or groups of examples such as join/
    #[arg(required_unless_present_any = ["rerun_failed", "command"], value_name = "FILE|DIR")]
    pub(crate) files: Vec<PathBuf>,
    /// In place of a workflow, a command that creates a cluster with kind or kinder, or uses the cluster named by --name; joinder checks its etcd
    #[arg(last = true, conflicts_with_all = FLAGS_FOR_WORKFLOWS)]
    pub(crate) command: Vec<String>,
    #[command(flatten)]
    pub(crate) vars: VarArgs,
    #[command(flatten)]
    pub(crate) select: SelectArgs,
    #[command(flatten)]
    pub(crate) rounds: RoundArgs,
    /// Kubernetes version; sets the variable `kubernetes` if the workflow has one
    #[arg(long, value_name = "VERSION", value_parser = parse_version)]
    pub(crate) kubernetes: Option<String>,
    /// etcd version; sets the variable `etcd` if the workflow has one
    #[arg(long, value_name = "VERSION", value_parser = parse_etcd_version, conflicts_with = "image")]
    pub(crate) etcd_version: Option<String>,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
    /// Check that the cluster survives the loss of each control-plane node
    #[arg(long)]
    pub(crate) drill: bool,
    /// At a failure, wait while you repair the nodes, and then retry, go on, keep the cluster or clean up; needs a terminal
    #[arg(long, conflicts_with_all = ["jobs", "on", "retain"])]
    pub(crate) pause_on_failure: bool,
    /// Node image that the last `upgrade` of a workflow goes to [default: by version]
    #[arg(long, value_name = "IMAGE")]
    pub(crate) upgrade_image: Option<String>,
    /// Of what --fast does, only shorten the waits of upgrades
    #[arg(long)]
    pub(crate) fast_upgrades: bool,
    #[command(flatten)]
    pub(crate) enforcement: Enforcement,
    /// Directory for events and logs [default: $ARTIFACTS, for a command $ARTIFACTS/joinder, else ./_artifacts/RUN]
    #[arg(long, value_name = "DIR")]
    pub(crate) artifacts: Option<PathBuf>,
    /// Print the plan of each case without running anything
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// List the cases without running anything
    #[arg(long)]
    pub(crate) list: bool,
    /// Output format of --list and --dry-run; json and yaml also print the results of a run [default: text; only names if a list is piped]
    #[arg(long, short)]
    pub(crate) output: Option<OutputFormat>,
    /// What an inconclusive result counts as, for machines that are often too busy to judge times [default: exit code 102]
    #[arg(long, value_name = "RESULT")]
    pub(crate) inconclusive: Option<CountAs>,
    #[command(flatten)]
    pub(crate) display: DisplayArgs,
    #[command(flatten)]
    pub(crate) placement: PlacementArgs,
}

impl RunArgs {
    pub(crate) fn cluster_options(&self) -> ClusterOptions {
        ClusterOptions {
            upgrade_image: self.upgrade_image.clone(),
            fast_upgrades: self.fast_upgrades,
            drill: self.drill,
            enforcement: self.enforcement,
            etcd_version: self.etcd_version.clone(),
            kubernetes: self.kubernetes.clone(),
            ..self.cluster.options()
        }
    }
}

/// Flags that people know from other test runners. Their errors say what to use instead.
const ADVICE_BY_FLAG: [(&str, &str); 11] = [
    (
        "retries",
        "joinder does not retry, because a flaky join is a finding; use --repeat N to measure how often it fails, \
         or --rerun-failed DIR to run the failed cases again",
    ),
    (
        "fail-fast",
        "use --until-fail --repeat 1 to stop at the first case that fails",
    ),
    (
        "junit",
        "each case writes junit_runner.xml; --artifacts DIR says where",
    ),
    (
        "timeout",
        "each task has its own `timeout`; --patience N multiplies all of them",
    ),
    ("count", "use --repeat N"),
    ("parallel", "use --jobs N"),
    ("keep", "use --retain"),
    ("set", "use --var NAME=VALUE"),
    ("shard", "use --part, as in --part 2/5"),
    (
        "control-plane-nodes",
        "the workflow decides that, with `cluster: {controlPlanes: N}`",
    ),
    (
        "worker-nodes",
        "the workflow decides that, with `cluster: {workers: N}`",
    ),
];

fn refused_flags() -> impl Iterator<Item = Arg> {
    ADVICE_BY_FLAG.into_iter().map(|(name, advice)| {
        Arg::new(name)
            .long(name)
            .value_name("VALUE")
            .hide(true)
            .num_args(0..=1)
            // Otherwise the error would call the next argument an invalid value.
            .require_equals(true)
            .default_missing_value("true")
            .value_parser(move |_: &str| Err::<String, _>(advice))
    })
}

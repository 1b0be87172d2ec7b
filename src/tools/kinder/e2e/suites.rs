//! From the flags to a run of ginkgo. `--dry-run` is joinder's own flag, the others are kinder's.

use std::path::PathBuf;

use anyhow::{Context, bail};
use clap::{ArgAction, Args};

use super::flags::Flags;
use super::programs::{KubeRoot, find_kubernetes_sources};
use joinder_containers::engine::label;
use joinder_frontend::arg_parsers::parse_go_bool;
use joinder_frontend::args::NameArgs;
use joinder_frontend::signals::connect_engine_unless_stopped;
use joinder_frontend::{CommandResult, EnvironmentError, Exit, Failure, Signals, invocation};

const SEARCH_HELP: &str = "ginkgo and the test suite are searched for below --kube-root: in _output/bin, _output/dockerized/bin, _output/dockerized/go/bin,\n_output/local/bin, _output/local/bin/go, platforms/linux/ARCH, test/bin and the directory itself.\nThe newest one is used. If none is found, `make` builds it.";

/// ginkgo's own default depends on the machine and is too slow for CI jobs.
const DEFAULT_PARALLEL_TESTS: &str = "16";
const CONFORMANCE_FOCUS: &str = r"\[Conformance\]";
const CONFORMANCE_SKIP: &str = r"Aggregator|Alpha|Kubectl|\[(Disruptive|Feature:[^\]]+|Flaky)\]";
const GINKGO_MAKE_TARGET: &str = "github.com/onsi/ginkgo/v2/ginkgo";

/// The flags of both commands.
#[derive(Debug, Args)]
struct SuiteArgs {
    #[command(flatten)]
    cluster: NameArgs,
    /// Directory with Kubernetes' sources or its unpacked test archive [default: $GOPATH/src/k8s.io/kubernetes]
    // Strings because clap rejects empty paths
    #[arg(long, value_name = "DIR")]
    kube_root: Option<String>,
    /// Flags for ginkgo, separated by spaces, as in '--focus=x --v=true'
    #[arg(
        long,
        value_name = "FLAGS",
        allow_hyphen_values = true,
        default_value = "",
        hide_default_value = true
    )]
    ginkgo_flags: String,
    /// Flags for the test suite, separated by spaces, as in '--report-dir=a --report-prefix=b'
    #[arg(
        long,
        value_name = "FLAGS",
        allow_hyphen_values = true,
        default_value = "",
        hide_default_value = true
    )]
    test_flags: String,
    /// The kubeconfig for the test suite [default: the cluster's]
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<String>,
    /// Print the command without running anything
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Args)]
#[command(
    after_help = format!("{SEARCH_HELP}\n\nExamples:\n  joinder test e2e --kube-root ~/kubernetes --test-flags=--report-dir=$ARTIFACTS\n  joinder test e2e --conformance=false --parallel --ginkgo-flags='--focus=\\[sig-node\\] --nodes=4'")
)]
pub struct E2eArgs {
    #[command(flatten)]
    suite: SuiteArgs,
    /// Run only conformance tests
    #[arg(
        long,
        value_name = "BOOL",
        action = ArgAction::Set,
        num_args = 0..=1,
        require_equals = true,
        default_value = "true",
        default_missing_value = "true",
        value_parser = parse_go_bool
    )]
    conformance: bool,
    /// Run 16 tests in parallel, or as many as --nodes or --procs in --ginkgo-flags says; skips [Serial] tests
    #[arg(long)]
    parallel: bool,
}

#[derive(Debug, Args)]
#[command(
    after_help = format!("{SEARCH_HELP}\n\nExamples:\n  joinder test e2e-kubeadm --test-flags='--report-dir=out --report-prefix=e2e-kubeadm'\n  joinder test e2e-kubeadm --single-node --dry-run")
)]
pub struct E2eKubeadmArgs {
    #[command(flatten)]
    suite: SuiteArgs,
    /// Skip tests that need several nodes
    #[arg(long)]
    single_node: bool,
    /// Also run the tests of uploaded certificates (`kubeadm join` with a certificate key)
    #[arg(long)]
    automatic_copy_certs: bool,
}

/// Runs `joinder test e2e`: Kubernetes' end-to-end tests. Their runner, ginkgo, selects tests by the patterns `focus`
/// and `skip`.
pub async fn run_kubernetes_suite(args: &E2eArgs) -> CommandResult {
    let mut suite = Suite::new(&args.suite, "test/e2e/e2e.test")?;
    if args.conformance {
        suite.ginkgo_flags.add_pattern("focus", CONFORMANCE_FOCUS);
        suite.ginkgo_flags.add_pattern("skip", CONFORMANCE_SKIP);
    }
    if args.parallel {
        // `procs` and `nodes` are two names for the number of parallel tests. A value of the user for either is kept.
        if !suite.ginkgo_flags.contains("procs") {
            suite
                .ginkgo_flags
                .set_default("nodes", DEFAULT_PARALLEL_TESTS);
        }
        // Tests with this tag must not run at the same time as others.
        suite.ginkgo_flags.add_pattern("skip", r"\[Serial\]");
    }
    // Without this flag, the suite tries to fetch logs from the nodes by ssh.
    suite.test_flags.set_default("disable-log-dump", "true");

    suite.run().await
}

/// Runs `joinder test e2e-kubeadm`: kubeadm's e2e suite, without the tests that the cluster cannot pass.
pub async fn run_kubeadm_suite(args: &E2eKubeadmArgs) -> CommandResult {
    let mut suite = Suite::new(&args.suite, "test/e2e_kubeadm/e2e_kubeadm.test")?;
    if args.single_node {
        suite.ginkgo_flags.add_pattern("skip", r"\[multi-node\]");
    }
    if !args.automatic_copy_certs {
        suite.ginkgo_flags.add_pattern("skip", r"\[copy-certs\]");
    }

    suite.run().await
}

struct Suite<'a> {
    args: &'a SuiteArgs,
    /// The suite in Kubernetes' Makefile.
    make_target: &'static str,
    ginkgo_flags: Flags,
    test_flags: Flags,
}

impl<'a> Suite<'a> {
    /// Parses the user's flags for ginkgo and for the suite. `make_target` is the suite's target in Kubernetes' Makefile.
    fn new(args: &'a SuiteArgs, make_target: &'static str) -> Result<Self, Failure> {
        let mut ginkgo_flags = parse_flags("--ginkgo-flags", &args.ginkgo_flags)?;
        let test_flags = parse_flags("--test-flags", &args.test_flags)?;
        // ginkgo does not write to a terminal, but to a pipe that joinder reads.
        ginkgo_flags.set("no-color", "true");

        Ok(Self {
            args,
            make_target,
            ginkgo_flags,
            test_flags,
        })
    }

    async fn run(self) -> CommandResult {
        let signals = Signals::listen();
        signals.finish_command(self.run_ginkgo(&signals).await.map(|()| Exit::Passed))
    }

    /// Runs one of Kubernetes' e2e suites against the cluster, as `ginkgo FLAGS SUITE -- TEST_FLAGS`. ginkgo and the suite's binary
    /// are taken from Kubernetes' sources, and built there if they are missing.
    async fn run_ginkgo(mut self, signals: &Signals) -> Result<(), Failure> {
        if !self.test_flags.contains("kubeconfig") {
            let file = self.kubeconfig_file(signals).await?;
            self.test_flags
                .set("kubeconfig", &file.display().to_string());
        }

        let root = KubeRoot {
            path: self.kubernetes_folder(signals).await?,
            dry_run: self.args.dry_run,
            stop: &signals.stop,
        };
        let ginkgo = root.provide_program(GINKGO_MAKE_TARGET).await?;
        let suite = root.provide_program(self.make_target).await?;

        let mut argv = vec![ginkgo];
        argv.extend(self.ginkgo_flags.arguments());
        argv.extend([suite, "--".to_owned()]);
        argv.extend(self.test_flags.arguments());
        root.run(&argv).await
    }

    /// The file of `--kubeconfig`, or else the cluster's own. As in kinder, an empty flag counts as not set.
    async fn kubeconfig_file(&self, signals: &Signals) -> anyhow::Result<PathBuf> {
        match self.args.kubeconfig.as_deref() {
            None | Some("") => find_kubeconfig(&self.args.cluster.name, signals).await,
            Some(file) => Ok(PathBuf::from(file)),
        }
    }

    /// The folder of `--kube-root`, or else Kubernetes' sources below `GOPATH`. As in kinder, an empty flag counts as not set.
    async fn kubernetes_folder(&self, signals: &Signals) -> Result<PathBuf, EnvironmentError> {
        match self.args.kube_root.as_deref() {
            None | Some("") => find_kubernetes_sources(&signals.stop).await,
            Some(path) => Ok(PathBuf::from(path)),
        }
    }
}

fn parse_flags(option: &'static str, value: &str) -> Result<Flags, Failure> {
    Flags::parse(value)
        .context(option)
        .map_err(|error| Exit::BadCommandLine.because(error))
}

/// The path of the cluster's kubeconfig file: the one in the label of its first node, or else the one where kinder keeps it.
/// Fails if the file does not exist.
async fn find_kubeconfig(cluster_name: &str, signals: &Signals) -> anyhow::Result<PathBuf> {
    let engine = connect_engine_unless_stopped(signals).await?;
    let cluster = joinder_cluster::find_cluster(engine.runtime.as_ref(), cluster_name).await?;

    let path_in_label = cluster
        .nodes
        .first()
        .and_then(|node| node.labels.get(label::KUBECONFIG));
    let file = match path_in_label {
        Some(path) => PathBuf::from(path),
        None => invocation::kubeconfig_file(cluster_name)
            .context(EnvironmentError(invocation::NO_HOME_MESSAGE.into()))?,
    };
    if !file.is_file() {
        bail!(EnvironmentError(format!(
            "cluster {cluster_name:?} has no kubeconfig {}; run kubeadm init first, or set --kubeconfig",
            file.display()
        )));
    }
    Ok(file)
}

//! The commands of the command line.

use std::path::PathBuf;

use clap::{Parser, Subcommand};

use crate::agent::AgentArgs;
use crate::build_images::{BaseImageArgs, CapiManagersArgs, EtcdImageArgs, NodeImageArgs};
use crate::clusters::create::CreateArgs;
use crate::clusters::exec_args::ExecArgs;
use crate::clusters::load_images::LoadArgs;
use crate::clusters::save_and_fork::{ForkArgs, SaveArgs};
use crate::clusters::scale::ScaleArgs;
use crate::clusters::watch::WatchArgs;
use crate::explain::ExplainArgs;
use crate::run::run_args::RunArgs;
use crate::run::test_workflow::WorkflowArgs;
use joinder_explore::ExploreArgs;
use joinder_frontend::args::{CountAs, JsonOutput, NameArgs, OutputArgs, OutputFormat, VarArgs};
use joinder_kinder::action::Do;
use joinder_kinder::e2e::{E2eArgs, E2eKubeadmArgs};
use joinder_kinder::migrate::MigrateArgs;
use joinder_kinder::variant::{ArtifactsArgs, VariantArgs};
use joinder_pods::PodCommand;
use joinder_qualify::QualifyArgs;
use joinder_run::runner::parse_path;

/// Joins control-plane nodes with the real kubeadm in containers, and checks etcd's members, the promotion of learners, and resource use.
#[derive(Debug, Parser)]
#[command(name = "joinder", version)]
#[command(
    after_help = "Examples:\n  joinder doctor\n  joinder run join/first\n  joinder create cluster --control-plane-nodes 3\n\nTo write your own test:\n  joinder get workflow join/tutorial > my.yaml\n  joinder run my.yaml\n\nUnder the name `kinder`, joinder takes kinder's commands. Its workflows run unchanged:\n  joinder run regular.yaml\n\nExit codes: 0 passed, 100 failed, 102 inconclusive, 2 to 4 not started, 130 and 143 stopped"
)]
pub(crate) struct Cli {
    /// kinder's log level; joinder's own flag is `--verbose`
    #[arg(long, global = true, hide = true, value_name = "LEVEL")]
    pub(crate) loglevel: Option<String>,
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run workflows and check their expectations
    Run(RunArgs),
    /// Search for bugs by injecting a fault at each API call and phase of kubeadm
    Explore(ExploreArgs),
    /// Compare two versions or builds of Kubernetes, and report regressions
    Qualify(QualifyArgs),
    /// Run kinder's tests
    #[command(subcommand, hide = true)]
    Test(Test),
    /// Check workflows and kubeadm configurations for errors without running them
    #[command(
        after_help = "Examples:\n  joinder lint workflows/\n  joinder lint my.yaml --var kubernetes=v1.36.3\n  joinder lint kubeadm.yaml"
    )]
    Lint {
        /// Workflows, configuration files of kubeadm or kind, or directories that are searched for workflows in *.yaml and *.yml files
        #[arg(required = true, value_name = "FILE|DIR")]
        files: Vec<PathBuf>,
        #[command(flatten)]
        vars: VarArgs,
    },
    /// Convert a workflow from kinder's format (version 1) to joinder's (version 2)
    Migrate(MigrateArgs),
    /// Print the JSON Schema of workflows, or describe one of their keys
    #[command(
        after_help = "Examples:\n  joinder schema > workflow.json\n  joinder schema faults.kill\n  joinder schema expect.members\n  joinder schema selectors"
    )]
    Schema {
        /// A key, or a path of keys separated by dots; levels can be left out
        key: Option<String>,
    },
    /// Build node and etcd images
    #[command(subcommand)]
    Build(Build),
    /// Create a cluster and keep it
    #[command(subcommand)]
    Create(Create),
    /// Change the number of control-plane nodes and workers of a running cluster
    Scale(ScaleArgs),
    /// Load images of the container engine into the nodes of a cluster
    Load(LoadArgs),
    /// Save a running cluster to a directory
    Save(SaveArgs),
    /// Start a copy of a saved cluster, without running kubeadm again
    Fork(ForkArgs),
    /// Delete clusters
    #[command(subcommand)]
    Delete(Delete),
    /// List clusters, nodes, runs and example workflows, or print a kubeconfig
    #[command(subcommand)]
    Get(Get),
    /// Run one of kinder's actions on a cluster, such as `kubeadm-init` or `kubeadm-join`
    #[command(subcommand, hide = true)]
    Do(Do),
    /// Run a command in nodes
    Exec(ExecArgs),
    /// Copy files into nodes, or out of one node
    #[command(
        after_help = "Examples:\n  joinder cp ./script.sh '@cp*:/kinder/script.sh'\n  joinder cp --name b cp1:/etc/kubernetes/admin.conf ./admin.conf"
    )]
    Cp {
        #[command(flatten)]
        cluster: NameArgs,
        /// A local file or directory, or `NODE:/PATH` in one node
        #[arg(value_name = "SRC")]
        from: String,
        /// A local path, or `NODES:/PATH`; nodes are named as in `joinder exec`
        #[arg(value_name = "DEST")]
        to: String,
    },
    /// Export logs to a directory, or merge a cluster's kubeconfig into yours
    #[command(subcommand)]
    Export(Export),
    /// Find the cause of a failed join or upgrade from logs, a configuration or the node
    Explain(ExplainArgs),
    /// Watch a running cluster: members, leader, learner, resource use
    Watch(WatchArgs),
    /// Check whether another control-plane node can join one of joinder's clusters
    #[command(
        after_help = "Applies the rules of the running kubeadm and etcd versions; docs/reference/watch.md lists them. Takes up to 8 s, because etcd requires connections between voters to be 5 s old. For a cluster that joinder has not created, use `joinder explain --live`.\n\nExit codes: 0 yes, 100 no, 102 inconclusive.\n\nExamples:\n  joinder advise\n  joinder advise --name b -o json"
    )]
    Advise {
        #[command(flatten)]
        cluster: NameArgs,
        /// Output format [default: text]
        #[arg(long, short)]
        output: Option<JsonOutput>,
    },
    /// Show a run's result and regenerate its report, draft an issue, or merge repeated runs
    #[command(
        after_help = "Recreates all files from events.jsonl and prints the path of the report page. The results do not change.\n\nExit codes of --rounds: 0 all have passed, 100 a round has failed, 102 a round is inconclusive or missing.\n\nExamples:\n  joinder report _artifacts/latest -v\n  joinder report _artifacts/latest --issue\n  joinder report --rounds _artifacts/rounds.jsonl"
    )]
    Report {
        /// Artifacts directory of a run, with events.jsonl in it
        #[arg(required_unless_present = "rounds")]
        dir: Option<PathBuf>,
        /// Print the first failed case as a GitHub issue, in the format of Kubernetes' template
        #[arg(long, requires = "dir")]
        issue: bool,
        /// Merge the results files of `joinder run --repeat`, and print Markdown tables of their failures and measurements
        #[arg(long, visible_alias = "merge", value_name = "FILE", num_args = 1.., conflicts_with_all = ["dir", "issue"])]
        rounds: Vec<PathBuf>,
        /// What an inconclusive round of --rounds counts as [default: exit code 102]
        #[arg(long, value_name = "RESULT", conflicts_with = "dir")]
        inconclusive: Option<CountAs>,
        /// Print the measurements of --rounds for scripts [default: Markdown]
        #[arg(long, short, conflicts_with = "dir")]
        output: Option<JsonOutput>,
        /// List every check in the summary
        #[arg(long, short, conflicts_with_all = ["issue", "rounds"])]
        verbose: bool,
    },
    /// Remove containers and files that crashed joinder processes left behind
    #[command(after_help = "Examples:\n  joinder gc\n  joinder gc --unpacked-images")]
    Gc {
        /// Also remove the unpacked copies of node images, which joinder rebuilds when it needs them
        #[arg(long)]
        unpacked_images: bool,
    },
    /// Check the container engine, kernel and machine, and suggest fixes
    #[command(after_help = "Examples:\n  joinder doctor\n  joinder doctor --nodes 7 -o json")]
    Doctor {
        /// Number of nodes that the cluster will have
        #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
        nodes: u8,
        /// Output format [default: text]
        #[arg(long, short)]
        output: Option<OutputFormat>,
    },
    /// Print the versions of joinder, its defaults and the container engine
    #[command(after_help = "Examples:\n  joinder version\n  joinder version -o json")]
    Version {
        /// Output format [default: text]
        #[arg(long, short)]
        output: Option<OutputFormat>,
    },
    /// Print a shell completion script
    #[command(
        after_help = "Examples:\n  joinder completion bash > /etc/bash_completion.d/joinder\n  joinder completion zsh > \"${fpath[1]}/_joinder\"\n  joinder completion fish > ~/.config/fish/completions/joinder.fish"
    )]
    Completion {
        /// The shell
        shell: clap_complete::Shell,
    },
    /// Write man pages to a directory, one for each command
    #[command(after_help = "Examples:\n  joinder man /usr/local/share/man/man1")]
    Man {
        /// The directory, created if missing
        #[arg(default_value = "man")]
        dir: PathBuf,
    },
    /// Serve requests inside a node (internal)
    #[command(hide = true)]
    Agent(AgentArgs),
    /// Run a part of a command inside a pod (internal)
    #[command(hide = true, subcommand)]
    Pod(PodCommand),
}

#[derive(Debug, Subcommand)]
pub(crate) enum Test {
    /// Run a workflow as kinder does; any failure gives exit code 1
    Workflow(WorkflowArgs),
    /// Run Kubernetes' e2e tests against a cluster, with your own ginkgo and test suite
    #[command(name = "e2e")]
    E2e(E2eArgs),
    /// Run kubeadm's e2e tests against a cluster, with your own ginkgo and test suite
    #[command(name = "e2e-kubeadm")]
    E2eKubeadm(E2eKubeadmArgs),
}

#[derive(Debug, Subcommand)]
pub(crate) enum Build {
    /// Build a node image from Debian packages and Go modules
    NodeImage(NodeImageArgs),
    /// Build an image that contains only etcd
    EtcdImage(EtcdImageArgs),
    /// Build the managers of Cluster API, for the step `capi`
    CapiManagers(CapiManagersArgs),
    /// Exists in kinder only: explains what to use instead
    #[command(name = "base-image", hide = true)]
    Base(BaseImageArgs),
    /// Build a variant of a node image: with another release, upgrade files, more images or files
    #[command(hide = true, visible_aliases = ["node-variant", "variant", "nv"])]
    NodeImageVariant(VariantArgs),
}

#[derive(Debug, Subcommand)]
pub(crate) enum Create {
    /// Create the nodes, run kubeadm init, and join the other nodes
    Cluster(CreateArgs),
}

#[derive(Debug, Subcommand)]
pub(crate) enum Delete {
    /// Delete a cluster and remove it from the kubeconfig
    #[command(
        after_help = "Examples:\n  joinder delete cluster\n  joinder delete cluster --name b"
    )]
    Cluster {
        #[command(flatten)]
        cluster: NameArgs,
        /// The kubeconfig file [default: $KUBECONFIG, else ~/.kube/config]
        #[arg(long, value_name = "FILE", value_parser = parse_path)]
        kubeconfig: Option<PathBuf>,
    },
    /// Delete several clusters
    #[command(
        after_help = "Examples:\n  joinder delete clusters a b\n  joinder delete clusters --all"
    )]
    Clusters {
        /// Names of the clusters
        #[arg(value_name = "NAME", required_unless_present = "all")]
        names: Vec<String>,
        /// Delete all clusters
        #[arg(long, short = 'A', conflicts_with = "names")]
        all: bool,
        /// The kubeconfig file [default: $KUBECONFIG, else ~/.kube/config]
        #[arg(long, value_name = "FILE", value_parser = parse_path)]
        kubeconfig: Option<PathBuf>,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum Get {
    /// List clusters
    #[command(after_help = "Examples:\n  joinder get clusters\n  joinder get clusters -o json")]
    Clusters(OutputArgs),
    /// List the nodes of a cluster
    #[command(after_help = "Examples:\n  joinder get nodes --name b\n  joinder get nodes -o json")]
    Nodes {
        #[command(flatten)]
        cluster: NameArgs,
        /// List the nodes of all clusters
        #[arg(long, short = 'A', conflicts_with = "name")]
        all_clusters: bool,
        #[command(flatten)]
        output: OutputArgs,
    },
    /// List the example workflows with their durations, or print one
    #[command(
        visible_alias = "workflow",
        after_help = "Examples:\n  joinder get workflows\n  joinder get workflows bugs/\n  joinder get workflow join/tutorial > my.yaml\n  joinder run my.yaml"
    )]
    Workflows {
        /// Print this example, or list this group of examples
        name: Option<PathBuf>,
        #[command(flatten)]
        output: OutputArgs,
    },
    /// List the runs whose artifacts are in a directory, oldest first
    #[command(
        after_help = "Examples:\n  joinder get runs\n  joinder get runs /ci/artifacts -o json"
    )]
    Runs {
        /// The directory to search
        #[arg(default_value = "_artifacts")]
        dir: PathBuf,
        #[command(flatten)]
        output: OutputArgs,
    },
    /// Download kubeadm, kubelet, kubectl and images: from a release, a CI build or a node image
    #[command(hide = true, visible_aliases = ["artifacts", "release-artifacts", "ci-artifacts"])]
    BuildArtifacts(ArtifactsArgs),
    /// Print the path where kinder keeps a cluster's kubeconfig, whether or not the file exists
    #[command(
        hide = true,
        after_help = "Examples:\n  joinder get kubeconfig-path --name b"
    )]
    KubeconfigPath {
        #[command(flatten)]
        cluster: NameArgs,
    },
    /// Print the administrator's kubeconfig
    #[command(
        after_help = "Examples:\n  joinder get kubeconfig > kubeconfig\n  joinder get kubeconfig --name b --internal"
    )]
    Kubeconfig {
        #[command(flatten)]
        cluster: NameArgs,
        /// Use the address inside the cluster's network
        #[arg(long)]
        internal: bool,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum Export {
    /// Write the nodes' journals, pod logs and manifests to a directory, with secrets removed
    #[command(
        after_help = "Examples:\n  joinder export logs\n  joinder export logs --name b ./logs"
    )]
    Logs {
        #[command(flatten)]
        cluster: NameArgs,
        /// The directory [default: ./_artifacts/logs-NAME]
        dir: Option<PathBuf>,
    },
    /// Merge the administrator's kubeconfig into yours and make it the current context
    #[command(
        after_help = "Cluster, user and context are called joinder-NAME. The rest of the file is not changed.\n\nExamples:\n  joinder export kubeconfig\n  joinder export kubeconfig --name b --kubeconfig ./kubeconfig"
    )]
    Kubeconfig {
        #[command(flatten)]
        cluster: NameArgs,
        /// The kubeconfig file [default: $KUBECONFIG, else ~/.kube/config]
        #[arg(long, value_name = "FILE", value_parser = parse_path)]
        kubeconfig: Option<PathBuf>,
        /// Use the address inside the cluster's network
        #[arg(long)]
        internal: bool,
    },
}

//! Groups of flags that several commands have.

use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::num::NonZeroU32;
use std::path::PathBuf;

use clap::{Args, ColorChoice, ValueEnum};

use super::arg_parsers::{parse_assignment, parse_rounds, parse_seed};
use super::exit::UsageError;
use joinder_checks::judge::InconclusivePolicy;
use joinder_model::workflow::CaseFilter;
use joinder_report::{DisplayOptions, Verbosity};
use joinder_run::planner::VERSION_VAR;
use joinder_run::runner::ClusterOptions;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum JsonOutput {
    /// JSON
    Json,
}

#[derive(Clone, Debug, Args)]
pub struct NameArgs {
    /// Name of the cluster
    #[arg(long, short, default_value = joinder_cluster::DEFAULT_CLUSTER_NAME)]
    pub name: String,
}

#[derive(Clone, Copy, Debug, Args)]
pub struct OutputArgs {
    /// Output format [default: a table on a terminal, else names]
    #[arg(long, short)]
    pub output: Option<OutputFormat>,
}

impl OutputArgs {
    /// Returns the format that `--output` asks for. Without that flag, the default is only names if the program is
    /// called as `kinder`, and otherwise depends on whether standard output is a terminal.
    pub fn format(self, is_kinder: bool) -> OutputFormat {
        if is_kinder {
            self.output.unwrap_or(OutputFormat::Name)
        } else {
            self.output.unwrap_or_else(OutputFormat::default_for_stdout)
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum OutputFormat {
    /// Names only
    Name,
    /// A table
    Table,
    /// JSON
    Json,
    /// YAML
    Yaml,
}

impl OutputFormat {
    /// A table for people at a terminal, and only names for other programs.
    pub fn default_for_stdout() -> Self {
        if std::io::stdout().is_terminal() {
            Self::Table
        } else {
            Self::Name
        }
    }

    /// Whether the format is plain text. Unlike JSON and YAML, text cannot show that a list is empty.
    pub fn is_text(self) -> bool {
        matches!(self, Self::Name | Self::Table)
    }
}

/// How a run is shown.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct DisplayArgs {
    /// Also show every check, kubeadm's phases and the output of commands
    #[arg(long, short)]
    pub verbose: bool,
    /// Show only warnings and results
    #[arg(long, short, conflicts_with = "verbose")]
    pub quiet: bool,
    /// When to use colors
    #[arg(long, value_name = "WHEN", default_value = "auto")]
    pub color: ColorChoice,
}

impl DisplayArgs {
    pub fn options(self) -> DisplayOptions {
        let verbosity = if self.verbose {
            Verbosity::Verbose
        } else if self.quiet {
            Verbosity::Quiet
        } else {
            Verbosity::Normal
        };
        let use_colour = match self.color {
            ColorChoice::Auto => None,
            ColorChoice::Always => Some(true),
            ColorChoice::Never => Some(false),
        };
        DisplayOptions {
            verbosity,
            use_colour,
        }
    }
}

/// What an inconclusive result counts as.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum CountAs {
    /// Exit code 0
    Pass,
    /// Exit code 100
    Fail,
}

pub fn inconclusive_policy(flag: Option<CountAs>) -> InconclusivePolicy {
    match flag {
        None => InconclusivePolicy::Report,
        Some(CountAs::Pass) => InconclusivePolicy::CountAsPassed,
        Some(CountAs::Fail) => InconclusivePolicy::CountAsFailed,
    }
}

/// Values for `vars`.
#[derive(Clone, Debug, Default, Args)]
pub struct VarArgs {
    /// Set a variable; overrides the matrix and the file
    #[arg(long = "var", value_name = "NAME=VALUE", value_parser = parse_assignment)]
    pub vars: Vec<(String, String)>,
}

impl VarArgs {
    /// Whoever gives two values expects two cases, and would take the result of one for that of both.
    pub fn refuse_repeated_names(&self) -> Result<(), UsageError> {
        let mut names = BTreeSet::new();
        match self.vars.iter().find(|(name, _)| !names.insert(name)) {
            Some((name, _)) => Err(UsageError(format!(
                "--var {name} is given twice, but a variable has one value; for a case with each value, write `matrix: {{{name}: [A, B]}}` in the workflow"
            ))),
            None => Ok(()),
        }
    }

    /// Refuses the variable for the version of Kubernetes, for a command on which `argument` sets that version.
    pub fn refuse_version_variable(&self, argument: &str) -> Result<(), UsageError> {
        if self.vars.iter().any(|(name, _value)| name == VERSION_VAR) {
            return Err(UsageError(format!(
                "{argument} and --var {VERSION_VAR} both set the version; remove one"
            )));
        }
        Ok(())
    }
}

/// Which cases to run.
#[derive(Clone, Debug, Default, Args)]
pub struct SelectArgs {
    /// Run only the cases with these matrix values, as in 'order=parallel,n=3'; can be repeated
    #[arg(long = "case", value_name = "NAME=VALUE,…")]
    pub cases: Vec<CaseFilter>,
    /// Leave out the cases whose file or name contains this text, as in 'join/parallel'; can be repeated
    #[arg(long, value_name = "TEXT", conflicts_with = "rerun_failed")]
    pub skip: Vec<String>,
}

/// How many rounds, and from which seed.
#[derive(Clone, Debug, Default, Args)]
pub struct RoundArgs {
    /// Run all cases N times, and report the pass rate with its confidence interval
    #[arg(long, value_name = "N", value_parser = parse_rounds, conflicts_with = "retain")]
    pub repeat: Option<NonZeroU32>,
    /// Stop after the first case that fails; without --repeat, after at most 1000 rounds
    #[arg(long, conflicts_with = "retain")]
    pub until_fail: bool,
    /// Append one line per round and case to this file, for `joinder report --rounds` [default: with --repeat or --until-fail,
    /// rounds.jsonl in the directory of --artifacts, else in ./_artifacts]
    #[arg(long, value_name = "FILE")]
    pub ledger: Option<PathBuf>,
    /// Seed for random choices; round R uses SEED + R - 1 [default: random, printed with the command that repeats the run]
    #[arg(long, allow_negative_numbers = true, value_parser = parse_seed)]
    pub seed: Option<u64>,
    /// Run the failed, inconclusive and stopped cases of an earlier run again, with the same seeds and cluster options; DIR has that run's artifacts
    #[arg(long, value_name = "DIR", conflicts_with_all = ["files", "cases", "seed", "on"])]
    pub rerun_failed: Option<PathBuf>,
}

/// The options for a cluster, with those that only `run` and `create cluster` leave to the user.
#[derive(Clone, Debug, Default, Args)]
pub struct ClusterArgs {
    /// Name of the cluster [default: joinder]
    #[arg(long, short)]
    pub name: Option<String>,
    #[command(flatten)]
    pub shared: ClusterOptions,
    /// Shorten the waits around joins and upgrades; leaves RSA keys, graceful shutdowns and the kubelet's own retries untested
    #[arg(long)]
    pub fast: bool,
    /// Keep the cluster until `joinder delete cluster`, even after a failure
    #[arg(long)]
    pub retain: bool,
}

impl ClusterArgs {
    pub fn options(&self) -> ClusterOptions {
        ClusterOptions {
            name: self.name.clone(),
            fast: self.fast,
            ..self.shared.clone()
        }
    }
}

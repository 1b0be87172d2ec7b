//! Commands and flags that a release accepted, and that the help, the completions and the man pages do not show.
//!
//! Today's meaning of a command line always wins: an old one applies only to what would otherwise be refused.
//! `docs/reference/stability.md` lists them for users.

use std::any::TypeId;
use std::ffi::OsString;
use std::path::PathBuf;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Arg, ArgAction, ArgMatches, Args, FromArgMatches, ValueEnum, value_parser};

use super::args::OutputFormat;
use super::build::NodeImageArgs;
use super::commands::{Build, Cli, Command, Get};
use super::migrate::MigrateArgs;
use super::pflag::{is_help_or_version, parse_matches};
use super::{InvokedAs, help, runs};
use crate::image::{BinarySource, ReleaseSource};

const MIGRATE: &str = "migrate";
const COMPARE: &str = "compare";
const CLUSTER_NAME: &str = "cluster_name";

/// Applies the old spellings to `words`. `current` is what today's grammar has made of them.
pub(super) fn fall_back(
    current: Result<Cli, clap::Error>,
    words: &[OsString],
    invoked_as: InvokedAs,
) -> Result<Cli, clap::Error> {
    if current.as_ref().is_err_and(is_help_or_version) {
        return current;
    }

    // in kinder, `get artifacts` has always meant the files of a release
    if !invoked_as.is_kinder()
        && let Some(cli) = parse_as_get_runs(words)
        && (current.is_err() || names_folder_of_runs(&cli))
    {
        return Ok(cli);
    }

    let mut cli = current.or_else(|_| parse_old(words, invoked_as))?;
    if let Command::Build(Build::NodeImage(args)) = &mut cli.command {
        read_etcd_as_source(args);
    }
    Ok(cli)
}

fn add_old_spellings(grammar: clap::Command) -> clap::Command {
    let migrate = MigrateArgs::augment_args(clap::Command::new(MIGRATE)).hide(true);

    grammar
        .subcommand(help::with_compact_help(migrate))
        .mut_subcommand("report", add_compare)
        .mut_subcommand("watch", add_cluster_name)
        .mut_subcommand("advise", add_cluster_name)
        .mut_subcommand("build", add_build_aliases)
        .mut_subcommands(add_wide_output)
}

/// `report DIR --compare OTHER`.
fn add_compare(report: clap::Command) -> clap::Command {
    let compare = Arg::new(COMPARE)
        .long(COMPARE)
        .value_name("DIR")
        .value_parser(value_parser!(PathBuf))
        .requires("dir")
        .conflicts_with_all(["issue", "rounds"])
        .hide(true);
    report.arg(compare)
}

/// `watch NAME` and `advise NAME`.
fn add_cluster_name(command: clap::Command) -> clap::Command {
    command.arg(
        Arg::new(CLUSTER_NAME)
            .value_name("NAME")
            .conflicts_with("name")
            .hide(true),
    )
}

fn add_build_aliases(build: clap::Command) -> clap::Command {
    build
        .mut_subcommand("node-image", add_image_aliases)
        .mut_subcommand("etcd-image", add_image_aliases)
        .mut_subcommand("etcd-image", |etcd| {
            etcd.mut_arg("etcd_version", |arg| arg.alias("version"))
        })
}

fn add_image_aliases(command: clap::Command) -> clap::Command {
    command
        .mut_arg("dry_run", |arg| arg.alias("print-plan"))
        .mut_arg("image", |arg| arg.alias("tag"))
}

/// `-o wide` for `-o table`, in a command and all below it.
fn add_wide_output(command: clap::Command) -> clap::Command {
    command
        .mut_args(accept_wide)
        .mut_subcommands(add_wide_output)
}

fn accept_wide(arg: Arg) -> Arg {
    if arg.get_value_parser().type_id() != TypeId::of::<OutputFormat>() {
        return arg;
    }

    let values = OutputFormat::value_variants()
        .iter()
        .filter_map(ValueEnum::to_possible_value)
        .map(add_wide_alias);
    let parser = PossibleValuesParser::new(values)
        .map(|name| OutputFormat::from_str(&name, false).unwrap_or(OutputFormat::Table));
    arg.value_parser(parser)
}

fn add_wide_alias(value: PossibleValue) -> PossibleValue {
    if value.get_name() == "table" {
        value.alias("wide")
    } else {
        value
    }
}

/// `--version` after a command, and after all below it.
fn add_version_flag(command: clap::Command) -> clap::Command {
    // there it is meant for etcd, or for the program in the node
    if ["etcd-image", "exec"].contains(&command.get_name()) {
        return command;
    }
    let flag = Arg::new("version")
        .short('V')
        .long("version")
        .action(ArgAction::Version)
        .hide(true);

    command
        .version(env!("CARGO_PKG_VERSION"))
        .disable_version_flag(true)
        .arg(flag)
        .mut_subcommands(add_version_flag)
}

/// Parses by a grammar that has the old spellings.
fn parse_old(words: &[OsString], invoked_as: InvokedAs) -> Result<Cli, clap::Error> {
    let mut grammar = add_old_spellings(help::grammar(invoked_as));
    // only at the end: `create cluster --version v1.36` must not succeed without creating anything
    if words
        .last()
        .is_some_and(|word| word == "--version" || word == "-V")
    {
        grammar = grammar.mut_subcommands(add_version_flag);
    }

    let matches = parse_matches(grammar, words)?;
    if let Some(migrate) = matches.subcommand_matches(MIGRATE) {
        let command = Command::Migrate(MigrateArgs::from_arg_matches(migrate)?);
        return Ok(Cli {
            loglevel: matches.get_one("loglevel").cloned(),
            command,
        });
    }

    let mut cli = Cli::from_arg_matches(&matches)?;
    if let Some((_, arguments)) = matches.subcommand() {
        apply_old_arguments(&mut cli.command, arguments);
    }
    Ok(cli)
}

fn apply_old_arguments(command: &mut Command, arguments: &ArgMatches) {
    let cluster = match command {
        Command::Report { compare, .. } => {
            *compare = arguments.get_one(COMPARE).cloned();
            return;
        }
        Command::Watch(args) => &mut args.cluster,
        Command::Advise { cluster, .. } => cluster,
        _ => return,
    };
    if let Some(name) = arguments.get_one::<String>(CLUSTER_NAME) {
        cluster.name.clone_from(name);
    }
}

/// `get artifacts …` as `get runs …`, if its arguments fit.
fn parse_as_get_runs(words: &[OsString]) -> Option<Cli> {
    let index = words
        .windows(2)
        .position(|pair| pair == ["get", "artifacts"])?;
    let mut renamed = words.to_vec();
    renamed[index + 1] = "runs".into();

    let cli = parse_old(&renamed, InvokedAs::Joinder).ok()?;
    matches!(cli.command, Command::Get(Get::Runs { .. })).then_some(cli)
}

/// Does `get runs` name a folder that has runs, and that cannot be the source of a release's files?
fn names_folder_of_runs(cli: &Cli) -> bool {
    let Command::Get(Get::Runs { dir, .. }) = &cli.command else {
        return false;
    };
    let is_local = matches!(dir.to_string_lossy().parse(), Ok(ReleaseSource::Local(_)));

    is_local && !dir.join("kubeadm").is_file() && runs::has_runs(dir)
}

/// `--etcd 3.7.3`, `--etcd go:3.7.3` and `--etcd path:bin`, unless there is a file or folder of that name.
fn read_etcd_as_source(args: &mut NodeImageArgs) {
    let Some(path) = &args.etcd else { return };
    if path.exists() {
        return;
    }
    let Some(text) = path.to_str() else { return };
    let Ok(source) = text.parse::<BinarySource>();

    match source {
        BinarySource::Dir(path) => args.etcd = Some(path),
        BinarySource::Version(version) if begins_like_a_version(&version) => {
            args.etcd = None;
            args.etcd_version = version;
        }
        // a misspelt path keeps its error
        BinarySource::Version(_) => {}
    }
}

fn begins_like_a_version(text: &str) -> bool {
    text.trim_start_matches('v')
        .starts_with(|first: char| first.is_ascii_digit())
}

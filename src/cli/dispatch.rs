//! From the command line to the command's function.

use std::ffi::OsString;
use std::{io, panic};

use anyhow::Context;
use tokio::runtime::{self, Runtime};

use super::build_images::{
    build_capi_managers, build_etcd_image, build_node_image, refuse_base_image,
};
use super::clusters::{
    advise, cp, create, delete, exec, export, gc, get, kubeconfig, load_images, save_and_fork,
    scale, watch,
};
use super::grammar::commands::{Build, Cli, Command, Create, Delete, Export, Get, Test};
use super::grammar::help;
use super::grammar::parse::parse;
use super::grammar::pflag::is_help_or_version;
use super::grammar::version_labels::resolve_labels;
use super::run::run_command::{OutputStyle, run};
use super::run::test_workflow;
use super::workflows::get_workflows::get_workflows;
use super::workflows::{lint, schema};
use super::{agent, explain, list_runs, report, version};
use joinder_agent::kubeadm_watch::SHIM_SUBCOMMAND;
use joinder_cluster::ServerAddress;
use joinder_explore::{classify_explore_error, explore};
use joinder_frontend::args::inconclusive_policy;
use joinder_frontend::{CommandResult, Exit, Failure, InvokedAs, doctor, invocation, stderr};
use joinder_kinder::migrate::migrate;
use joinder_kinder::{action, e2e, variant};
use joinder_pods::{classify_pods_error, run_in_pod};
use joinder_qualify::{classify_diff_error, classify_qualify_error, qualify};
use joinder_report::sanitize_for_output;
use joinder_run::build_info;
use joinder_system::{process, secret};

/// The threads of the async runtime. joinder mostly waits for other programs, which need the cores more.
const WORKER_THREADS: usize = 2;

/// logrus' names.
const LOG_LEVELS: [&str; 8] = [
    "panic", "fatal", "error", "warn", "warning", "info", "debug", "trace",
];

/// Parses the command line and runs the command.
pub fn main() -> Exit {
    exit_on_panic();
    if let Some(commit) = option_env!("JOINDER_COMMIT") {
        build_info::set_commit(commit);
    }
    let invoked_as = InvokedAs::detect();
    let words: Vec<OsString> = std::env::args_os().collect();
    if words == [process::WITNESS_NAME] {
        return process::serve_as_witness().map_or(Exit::Unexpected, |()| Exit::Passed);
    }
    // Building the parser would delay each watched kubeadm.
    if let [_, subcommand, real_kubeadm, args @ ..] = words.as_slice()
        && subcommand == SHIM_SUBCOMMAND
    {
        return stderr::report_result(agent::run_kubeadm_shim(real_kubeadm, args));
    }
    // Secrets on the command line must be known before anything is printed, so that they are masked.
    let texts: Vec<_> = words.iter().map(|word| word.to_string_lossy()).collect();
    secret::remember_from(&texts);

    let exit = match parse(&words) {
        Ok(cli) => stderr::report_result(run_to_completion(cli, invoked_as)),
        Err(error) => report_parse_error(&error),
    };
    invoked_as.adapt_exit(exit)
}

/// Starts the async runtime, and runs the command on it.
fn run_to_completion(cli: Cli, invoked_as: InvokedAs) -> CommandResult {
    if let Some(level) = &cli.loglevel {
        warn_of_invalid_log_level(level);
    }
    let runtime = build_runtime(&cli.command)
        .context("cannot start")
        .map_err(|error| Exit::Unexpected.because(error))?;

    let result = runtime.block_on(dispatch(cli.command, invoked_as));
    // A blocked read of standard input must not keep the process alive.
    runtime.shutdown_background();
    result.map_err(classify_errors_of_tools)
}

fn classify_errors_of_tools(failure: Failure) -> Failure {
    failure
        .classified_by(classify_pods_error)
        .classified_by(classify_diff_error)
        .classified_by(classify_qualify_error)
        .classified_by(classify_explore_error)
}

/// Builds the async runtime for a command. `joinder agent` gets a single thread, because its tasks are so short that
/// waking a second thread would cost more than running them.
fn build_runtime(command: &Command) -> io::Result<Runtime> {
    if matches!(command, Command::Agent(_)) {
        return runtime::Builder::new_current_thread().enable_all().build();
    }
    runtime::Builder::new_multi_thread()
        .worker_threads(WORKER_THREADS)
        .enable_all()
        .build()
}

/// Prints what clap has returned in place of a command, which is the help, the version or an error, and returns the exit code.
fn report_parse_error(error: &clap::Error) -> Exit {
    let text = error.to_string();
    // An error quotes the user's words. If they contain a secret or control characters, print it sanitized, without clap's colours.
    if error.use_stderr() && sanitize_for_output(&text) != text {
        stderr::print(text.trim_end());
        return Exit::BadCommandLine;
    }

    let was_printed = error.print().is_ok();
    if was_printed && is_help_or_version(error) {
        Exit::Passed
    } else {
        Exit::BadCommandLine
    }
}

/// Warns if the value of `--loglevel` is invalid, as kinder does. The flag has no other effect.
fn warn_of_invalid_log_level(level: &str) {
    if !LOG_LEVELS.contains(&level.to_ascii_lowercase().as_str()) {
        stderr::warn(format!(
            "invalid log level {level:?}; valid: {}",
            LOG_LEVELS.join(", ")
        ));
    }
}

/// Makes a panic in any thread end the whole program with joinder's exit code for a bug, because its data can no longer be
/// trusted. Rust's usual code 101 means "could not clean up" in joinder.
fn exit_on_panic() {
    let default_hook = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        default_hook(panic);
        stderr::print(
            "error: this is a bug in joinder; please report the lines above. `joinder gc` removes what this run left behind",
        );
        #[expect(
            clippy::disallowed_methods,
            clippy::exit,
            reason = "main does not get its turn any more"
        )]
        std::process::exit(i32::from(Exit::Unexpected.code()));
    }));
}

/// Calls the function that implements the command.
async fn dispatch(mut command: Command, invoked_as: InvokedAs) -> CommandResult {
    resolve_labels(&mut command)?;
    match command {
        Command::Run(args) => run(&args, OutputStyle::Joinder).await,
        Command::Explore(args) => explore(&args).await,
        Command::Qualify(args) => qualify(&args).await,
        Command::Lint { files, vars } => lint::lint(&files, &vars),
        Command::Migrate(args) => migrate(&args),
        Command::Schema { key: None } => schema::print_schema(),
        Command::Schema { key: Some(key) } => schema::print_key(&key),
        Command::Report {
            dir,
            issue,
            rounds,
            inconclusive,
            output,
            verbose,
        } => match dir {
            Some(dir) if issue => report::print_issue(&dir),
            Some(dir) => report::rebuild_report(&dir, verbose),
            // Without a run's folder, clap requires `--rounds`.
            None => report::print_ledger_table(&rounds, inconclusive_policy(inconclusive), output),
        },
        Command::Explain(args) => explain::explain(&args).await,
        Command::Watch(args) => watch::watch(&args).await,
        Command::Advise { cluster, output } => advise::advise(&cluster.name, output).await,
        Command::Test(command) => dispatch_test(command).await,

        Command::Create(Create::Cluster(args)) => create::create_cluster(args, invoked_as).await,
        Command::Scale(args) => scale::scale(&args).await,
        Command::Load(args) => load_images::load_images(&args).await,
        Command::Save(args) => save_and_fork::save(&args).await,
        Command::Fork(args) => save_and_fork::fork(&args, invoked_as).await,
        Command::Get(command) => dispatch_get(command, invoked_as).await,
        Command::Exec(args) => exec::exec(&args, invoked_as).await,
        Command::Cp { cluster, from, to } => cp::copy(&cluster.name, &from, &to).await,
        Command::Export(command) => dispatch_export(command, invoked_as).await,
        Command::Delete(command) => dispatch_delete(command, invoked_as).await,
        Command::Do(command) => action::run_do(command).await,

        Command::Build(command) => dispatch_build(command, invoked_as).await,
        Command::Doctor { nodes, output } => doctor::doctor(nodes, output).await,
        Command::Gc { unpacked_images } => gc::collect_garbage(unpacked_images).await,

        Command::Version { .. } if invoked_as.is_kinder() => invocation::print_version(),
        Command::Version { output } => version::print_version(output).await,
        Command::Completion { shell } => help::print_completion(shell),
        Command::Man { dir } => help::write_man_pages(&dir),
        Command::Agent(args) => agent::run_agent(&args).await,
        Command::Pod(command) => run_in_pod(&command).await,
    }
}

async fn dispatch_test(command: Test) -> CommandResult {
    match command {
        Test::Workflow(args) => test_workflow::run_workflow(args).await,
        Test::E2e(args) => e2e::run_kubernetes_suite(&args).await,
        Test::E2eKubeadm(args) => e2e::run_kubeadm_suite(&args).await,
    }
}

async fn dispatch_get(command: Get, invoked_as: InvokedAs) -> CommandResult {
    // If the program is called as `kinder`, the tool that it can replace, lists have only names by default.
    let is_kinder = invoked_as.is_kinder();
    match command {
        Get::Clusters(output) => get::list_clusters(output.format(is_kinder)).await,
        Get::Nodes {
            cluster,
            all_clusters,
            output,
        } => {
            let name = (!all_clusters).then_some(cluster.name.as_str());
            get::list_nodes(name, output.format(is_kinder), invoked_as).await
        }
        Get::Workflows { name, output } => get_workflows(name.as_deref(), output.format(is_kinder)),
        Get::Runs { dir, output } => list_runs::list_runs(&dir, output.format(is_kinder)),
        Get::BuildArtifacts(args) => variant::get_artifacts(&args).await,
        Get::KubeconfigPath { cluster } => invocation::print_kubeconfig_path(&cluster.name),
        Get::Kubeconfig { cluster, internal } => {
            get::print_kubeconfig(&cluster.name, server_address(internal)).await
        }
    }
}

/// The address that the flag `--internal`, or its absence, asks for.
fn server_address(internal: bool) -> ServerAddress {
    if internal {
        ServerAddress::Internal
    } else {
        ServerAddress::OnHost
    }
}

async fn dispatch_export(command: Export, invoked_as: InvokedAs) -> CommandResult {
    match command {
        Export::Logs { cluster, dir } => export::export_logs(&cluster.name, dir).await,
        Export::Kubeconfig {
            cluster,
            kubeconfig: file,
            internal,
        } => {
            let server = server_address(internal);
            kubeconfig::export(&cluster.name, file.as_deref(), server, invoked_as).await?;
            Ok(Exit::Passed)
        }
    }
}

async fn dispatch_delete(command: Delete, invoked_as: InvokedAs) -> CommandResult {
    match command {
        Delete::Cluster {
            cluster,
            kubeconfig,
        } => delete::delete_cluster(&cluster.name, kubeconfig.as_deref(), invoked_as).await,
        Delete::Clusters {
            names,
            all,
            kubeconfig,
        } => {
            let names = if all {
                delete::all_cluster_names().await?
            } else {
                names
            };
            Ok(delete::delete_clusters(&names, kubeconfig.as_deref(), invoked_as).await)
        }
    }
}

async fn dispatch_build(command: Build, invoked_as: InvokedAs) -> CommandResult {
    match command {
        Build::NodeImage(args) => build_node_image(args).await,
        Build::EtcdImage(args) => build_etcd_image(args).await,
        Build::CapiManagers(args) => build_capi_managers(&args).await,
        Build::Base(_) => refuse_base_image(),
        Build::NodeImageVariant(args) => variant::build_variant(args, invoked_as).await,
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn a_panic_in_a_thread_is_an_unexpected_error() {
        let test_program = std::env::current_exe().expect("this test");

        let output = Command::new(test_program)
            .args(["--exact", "dispatch::tests::panics", "--ignored"])
            .output()
            .expect("it starts");

        assert_eq!(output.status.code(), Some(1));
        assert!(String::from_utf8_lossy(&output.stderr).contains("please report the lines above"));
    }

    #[test]
    #[ignore = "ends the program that it runs in; the other test runs it"]
    fn panics() {
        exit_on_panic();
        let _ = std::thread::spawn(|| panic!("a test's")).join();
    }
}

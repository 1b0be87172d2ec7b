//! From the command line to the command's function.

use std::{io, panic};

use clap::error::ErrorKind;

use super::commands::{Build, Cli, Command, Create, Delete, Export, Get, Test};
use super::kinder::{action, e2e, test, variant};
use super::run::OutputStyle;
use super::{
    Ended, Exit, Failure, advise, build, cp, create, delete, doctor, exec, export, fork, gc, get,
    help, kinder, kubeconfig, lint, migrate, parse, qualify, report, run, runs, schema, stderr,
    version, watch,
};
use crate::agent;
use crate::report::printable;
use crate::sys::secret;
use crate::sys::wait::multiply_limits;

/// logrus' names.
const LEVELS: [&str; 8] = [
    "panic", "fatal", "error", "warn", "warning", "info", "debug", "trace",
];

/// Parses the command line and runs the command.
pub fn main() -> Exit {
    end_on_panic();
    let called = kinder::InvokedAs::look();
    let words: Vec<_> = std::env::args_os().collect();
    secret::remember_from(
        &words
            .iter()
            .map(|word| word.to_string_lossy())
            .collect::<Vec<_>>(),
    );
    let cli = match parse(&words) {
        Ok(cli) => cli,
        Err(e) => {
            let shown = print_parse_error(&e);
            let asked = matches!(e.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayVersion);
            return called.exit(if asked && shown.is_ok() {
                Exit::Passed
            } else {
                Exit::BadCommandLine
            });
        }
    };
    check_level(cli.loglevel.as_deref());
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build();
    called.exit(stderr::exit(unexpected("cannot start", runtime).and_then(
        |runtime| {
            let ended = runtime.block_on(dispatch(cli, called));
            // A blocked read of standard input must not keep the process alive.
            runtime.shutdown_background();
            ended
        },
    )))
}

/// Prints the help, or an error of the command line. That quotes the user's words, and loses its colours if they are not safe to show.
fn print_parse_error(error: &clap::Error) -> io::Result<()> {
    let text = error.to_string();
    if error.use_stderr() && printable(&text) != text {
        stderr::say(text.trim_end());
        return Ok(());
    }
    error.print()
}

/// kinder's warning for an invalid level. The level has no other effect.
fn check_level(level: Option<&str>) {
    if let Some(level) =
        level.filter(|level| !LEVELS.contains(&level.to_ascii_lowercase().as_str()))
    {
        stderr::say(&format!(
            "warning: invalid log level {level:?}; valid: {}",
            LEVELS.join(", ")
        ));
    }
}

/// A panic in any task ends the program, because its data can no longer be trusted. Rust's exit code 101 has another meaning here,
/// and the release build does not unwind, which makes the program smaller.
fn end_on_panic() {
    let usual = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        usual(panic);
        stderr::say(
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

async fn dispatch(cli: Cli, called: kinder::InvokedAs) -> Ended {
    match cli.command {
        Command::Run(args) => run::run(args, OutputStyle::Joinder).await,
        Command::Test(Test::Workflow(args)) => test::workflow(args).await,
        Command::Test(Test::E2e(args)) => e2e::kubernetes(&args).await,
        Command::Test(Test::E2eKubeadm(args)) => e2e::kubeadm(&args).await,
        Command::Qualify(args) => qualify::qualify(args).await,
        Command::Lint { files, vars } => lint::lint(&files, &vars),
        Command::Migrate(args) => migrate::migrate(&args),
        Command::Schema => schema::schema(),
        Command::Build(Build::NodeImage(args)) => build::node_image(args).await,
        Command::Build(Build::EtcdImage(args)) => build::etcd_image(args).await,
        Command::Build(Build::CapiManagers(args)) => build::capi_managers(args).await,
        Command::Build(Build::Base(_)) => build::base_image(),
        Command::Build(Build::NodeImageVariant(args)) => variant::build(args, called).await,
        Command::Create(Create::Cluster(args)) => create::cluster(args, called).await,
        Command::Save(args) => fork::save(args).await,
        Command::Fork(args) => fork::fork(args, called).await,
        Command::Delete(Delete::Cluster {
            cluster,
            kubeconfig,
        }) => delete::cluster(&cluster.name, kubeconfig.as_deref(), called).await,
        Command::Delete(Delete::Clusters {
            names,
            all,
            kubeconfig,
        }) => delete::clusters(names, all, kubeconfig.as_deref(), called).await,
        Command::Get(Get::Clusters(args)) => get::clusters(args.format(called.is_kinder())).await,
        Command::Get(Get::Nodes { cluster, output }) => {
            get::nodes(&cluster.name, output.format(called.is_kinder()), called).await
        }
        Command::Get(Get::Kubeconfig { cluster, internal }) => {
            get::kubeconfig(&cluster.name, internal).await
        }
        Command::Get(Get::Runs { dir, output }) => {
            runs::runs(&dir, output.format(called.is_kinder()))
        }
        Command::Get(Get::Workflows { name, output }) => {
            get::workflows(name.as_deref(), output.format(called.is_kinder()))
        }
        Command::Get(Get::BuildArtifacts(args)) => variant::artifacts(args).await,
        Command::Do(what) => action::act(what).await,
        Command::Exec(args) => exec::exec(&args, called).await,
        Command::Cp { cluster, from, to } => cp::cp(&cluster.name, &from, &to).await,
        Command::Get(Get::KubeconfigPath { cluster }) => kinder::kubeconfig_path(&cluster.name),
        Command::Version { .. } if called.is_kinder() => kinder::version(),
        Command::Export(Export::Logs { cluster, dir }) => export::logs(&cluster.name, dir).await,
        Command::Export(Export::Kubeconfig {
            cluster,
            kubeconfig,
            internal,
        }) => kubeconfig::export(&cluster.name, kubeconfig.as_deref(), internal, called).await,
        Command::Watch(args) => watch::watch(&args).await,
        Command::Advise { cluster, output } => advise::advise(&cluster.name, output).await,
        Command::Report {
            dir,
            issue,
            rounds,
            compare,
        } => report::report(dir.as_deref(), issue, &rounds, compare.as_deref()),
        Command::Gc => gc::collect().await,
        Command::Doctor { nodes, output } => doctor::doctor(nodes, output).await,
        Command::Version { output } => version::version(output).await,
        Command::Completion { shell } => help::completion(shell),
        Command::Man { dir } => help::man(&dir),
        Command::Agent {
            idle,
            balance,
            patience,
        } => {
            multiply_limits(patience);
            let ended = match balance {
                Some(port) => agent::balance(port).await,
                None if idle => agent::idle().await,
                None => agent::serve(tokio::io::stdin(), tokio::io::stdout()).await,
            };
            unexpected("the agent failed", ended).map(|()| Exit::Passed)
        }
    }
}

fn unexpected<T>(what: &'static str, result: io::Result<T>) -> Result<T, Failure> {
    result.map_err(|e| Exit::Unexpected.because(anyhow::Error::new(e).context(what)))
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn a_panic_in_a_thread_is_an_unexpected_error() {
        let this = std::env::current_exe().expect("this test");
        let name = "cli::dispatch::tests::panics";
        let ended = Command::new(this)
            .args(["--exact", name, "--ignored"])
            .output()
            .expect("it starts");
        assert_eq!(ended.status.code(), Some(1));
        assert!(String::from_utf8_lossy(&ended.stderr).contains("please report the lines above"));
    }

    #[test]
    #[ignore = "ends the program that it runs in; the other test runs it"]
    fn panics() {
        end_on_panic();
        let _ = std::thread::spawn(|| panic!("a test's")).join();
    }
}

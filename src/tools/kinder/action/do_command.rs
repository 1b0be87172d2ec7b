//! Runs `joinder do ACTION`.

use std::sync::Arc;

use tokio::task::JoinSet;

use super::args::Do;
use super::context::ActionOptions;
use super::dispatch;
use super::dispatch::KinderAction;
use super::printer::ActionPrinter;
use joinder_containers::engine::ContainerEngine;
use joinder_frontend::signals::open_engine_client;
use joinder_frontend::{CommandResult, Exit, Failure, Signals, stderr};
use joinder_model::state::Bus;
use joinder_steps::step::Order;
use joinder_system::stop::Stop;
use joinder_system::wait::set_patience_factor;

/// Runs `joinder do ACTION`: one of kinder's actions, such as `kubeadm-init`, on an existing cluster.
pub async fn run_do(command: Do) -> CommandResult {
    let (action, args) = command.into_parts();
    // `--patience` multiplies all time limits.
    set_patience_factor(args.patience);
    for flag in args.flags_ignored_by(action) {
        stderr::warn(format!("this action ignores --{flag}"));
    }
    let options = args
        .options()
        .map_err(|error| Exit::BadCommandLine.because(error))?;

    let signals = Signals::listen();
    let engine = open_engine_client(&signals).await?;
    let result = run_and_print_events(action, options, &engine, &signals.stop).await;
    signals.finish_command(result.map(|()| Exit::Passed))
}

/// Runs an action while a background task prints its events, and returns once they are all printed.
async fn run_and_print_events(
    action: KinderAction,
    options: ActionOptions,
    engine: &Arc<dyn ContainerEngine>,
    stop: &Stop,
) -> Result<(), Failure> {
    let joins_nodes_in_parallel =
        action == KinderAction::KubeadmJoin && options.order != Order::Serial;
    let printer = ActionPrinter {
        prefixes_node_name: joins_nodes_in_parallel,
        dry_run: options.dry_run,
    };
    let events = Bus::new();
    let mut printer_task = JoinSet::new();
    printer_task.spawn(printer.print_events(events.subscribe()));

    let result = dispatch::run_action(action, options, engine, &events, stop).await;
    events.close();
    printer_task.join_all().await;

    match result {
        Ok(()) => Ok(()),
        // Nothing was tried, because the cluster is missing or does not suit the action.
        Err(error) if error.is_bad_request() => Err(Exit::BadEnvironment.because(error)),
        Err(error) => Err(Exit::Failed.because(error)),
    }
}

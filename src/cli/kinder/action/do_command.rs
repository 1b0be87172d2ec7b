//! Runs `joinder do ACTION`.

use tokio::task::JoinSet;

use super::args::Do;
use super::printer::ActionPrinter;
use crate::cli::{CommandResult, Exit, Signals, stderr};
use crate::kinder::action::{self, KinderAction};
use crate::state::Bus;
use crate::step::Order;
use crate::sys::wait::set_patience_factor;

/// Runs one of kinder's actions on an existing cluster, while a background task prints its events.
pub(crate) async fn run_action(command: Do) -> CommandResult {
    let (action, args) = command.into_parts();
    set_patience_factor(args.patience);
    for flag in args.flags_ignored_by(action) {
        stderr::warn(format!("this action ignores --{flag}"));
    }
    let options = args
        .options()
        .map_err(|error| Exit::BadCommandLine.because(error))?;

    let signals = Signals::listen();
    let runtime = signals.connect_runtime().await?;
    let events = Bus::new();
    let printer = ActionPrinter {
        prefixes_node_name: action == KinderAction::KubeadmJoin && options.order != Order::Serial,
        dry_run: options.dry_run,
    };
    let mut printer_task = JoinSet::new();
    printer_task.spawn(printer.print_events(events.subscribe()));

    let action_result = action::run_action(action, options, &runtime, &events, &signals.stop).await;
    events.close();
    printer_task.join_all().await;

    let result = action_result.map_err(|error| {
        let exit = if error.is_bad_request() {
            Exit::BadEnvironment
        } else {
            Exit::Failed
        };
        exit.because(error)
    });
    signals.apply_to_result(result)?;
    Ok(signals.apply_to_exit(Exit::Passed))
}

//! What `joinder run -- COMMAND` does differently from a run of workflows.

use std::path::PathBuf;
use std::time::Duration;

use tokio::time::sleep;

use joinder_checks::plan::Plan;
use joinder_frontend::signals::Signals;
use joinder_frontend::{Exit, Failure, UsageError};
use joinder_model::event::{Event, WatchNotice};
use joinder_model::state::{Bus, RunState};
use joinder_run::planner::{PlanOptions, plan_wrapped_command};
use joinder_run::runner::{ClusterOptions, LoadError, pass_offline_to_commands};
use joinder_steps::step::Cmd;
use joinder_system::shell::quoted;
use joinder_system::{env, process};

/// Counts from a signal.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) fn plan(program: &str, args: &[String], options: &PlanOptions) -> Result<Plan, Failure> {
    if program.contains(char::is_whitespace) && !program.contains('/') {
        let message = format!(
            "there is no program {program:?}; to run a line of shell: joinder run -- sh -c {}",
            quoted(program)
        );
        return Err(UsageError(message).into());
    }

    let command = Cmd {
        program: program.to_owned(),
        args: args.to_vec(),
        ..Cmd::default()
    };
    let mut plan = plan_wrapped_command(&command, options).map_err(LoadError::from)?;
    pass_offline_to_commands(options, &mut plan);
    Ok(plan)
}

/// The job keeps its `$ARTIFACTS` to itself.
pub(crate) fn find_folder_in_job_artifacts() -> Option<PathBuf> {
    Some(PathBuf::from(env::var("ARTIFACTS")?).join("joinder"))
}

/// While the command runs, signals are meant for it, and it may well go on after one. Never returns.
pub(crate) async fn listen_for_signals_after_command(events: &Bus, signals: &Signals) -> ! {
    let mut records = events.subscribe();
    while let Some(record) = records.recv().await {
        if let Event::Watched {
            notice: WatchNotice::CommandEnded { .. },
        } = record.event
        {
            break;
        }
    }
    drop(records);
    signals.start_listening();
    std::future::pending().await
}

/// The summary goes where the job's output went, whose reader may have stalled. A signal must still end joinder then.
pub(crate) async fn wait_for_report_timeout(signals: &Signals) {
    signals.stop.soft.cancelled().await;
    sleep(REPORT_TIMEOUT).await;
}

/// The exit code of the wrapped command, if it has failed.
pub(crate) fn find_failure(run: &RunState) -> Option<Exit> {
    let code = run
        .cases()
        .find_map(|case| case.watch.as_ref()?.exit_code)?;
    (code != 0).then_some(Exit::Remote(code))
}

/// Does not return if Ctrl-C has killed the command, so that a script which calls joinder ends as it would without it.
pub(crate) fn pass_on_interrupt(run: &RunState) {
    let mut watches = run.cases().filter_map(|case| case.watch.as_ref());
    if watches.any(|watch| watch.was_interrupted) {
        process::end_by_interrupt();
    }
}

pub(crate) fn format_repeat_command(command: &[String], options: &ClusterOptions) -> String {
    let flags = options.flags().into_iter().flat_map(|flag| flag.words);
    let words = flags
        .chain(["--".to_owned()])
        .chain(command.iter().cloned());
    let words: Vec<String> = words.map(|word| quoted(&word)).collect();
    format!("joinder run {}", words.join(" "))
}

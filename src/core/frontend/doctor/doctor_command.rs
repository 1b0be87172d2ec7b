//! Runs `joinder doctor`: gathers the facts, checks them, and prints the result.

use std::fmt::Write as _;

use serde_json::json;

use super::checks::run_all_checks;
use super::diagnosis::{Check, Verdict};
use super::gather::gather_facts;
use crate::args::OutputFormat;
use crate::exit::{CommandResult, Exit};
use crate::signals::Signals;
use crate::stdout::Printout;
use joinder_model::text::make_printable;

/// The widths of the first two columns of the output.
const VERDICT_WIDTH: usize = 9;
const NAME_WIDTH: usize = 24;

/// Checks whether this machine can run a cluster of `nodes` nodes, and prints the result. With `-o name`, only the names of the
/// checks that are not ok are printed.
pub async fn doctor(nodes: u8, format: Option<OutputFormat>) -> CommandResult {
    let signals = Signals::listen();
    let facts = tokio::select! {
        biased;
        () = signals.stop.soft.cancelled() => return Ok(signals.exit_code_or(Exit::Passed)),
        facts = gather_facts(nodes.into()) => facts,
    };
    let checks = run_all_checks(&facts);
    let has_failure = checks.iter().any(|check| check.verdict == Verdict::Fail);

    let not_ok = checks.iter().filter(|check| check.verdict != Verdict::Ok);
    let printout = Printout {
        names: not_ok.map(|check| check.name.to_owned()).collect(),
        text: make_printable(&describe_checks(&checks)),
        data: json!({"nodes": nodes, "ok": !has_failure, "checks": checks}),
    };
    printout.print(format.unwrap_or(OutputFormat::Table))?;

    if has_failure {
        Ok(Exit::BadEnvironment)
    } else {
        Ok(Exit::Passed)
    }
}

/// Formats the checks as a table, with the fix of a check, if it has one, on a line below its name.
fn describe_checks(checks: &[Check]) -> String {
    let mut text = String::new();
    for check in checks {
        let _ = writeln!(
            text,
            "{:<VERDICT_WIDTH$}  {:<NAME_WIDTH$}  {}",
            check.verdict.as_str(),
            check.name,
            check.detail
        );
        if let Some(fix) = &check.fix {
            let _ = writeln!(text, "{:VERDICT_WIDTH$}  fix: {fix}", "");
        }
    }
    text
}

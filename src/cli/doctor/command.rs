//! Gathers, checks and prints.

use serde_json::json;

use super::checks::{Check, Verdict, all};
use super::gather::gather;
use crate::cli::{Ended, Exit, Output, Signals, stdout};
use crate::text::plain;

pub(crate) async fn doctor(nodes: u8, output: Option<Output>) -> Ended {
    let signals = Signals::listen();
    let facts = tokio::select! {
        biased;
        () = signals.stop.soft.cancelled() => return Ok(signals.or(Exit::Passed)),
        facts = gather(nodes.into()) => facts,
    };
    let checks = all(&facts);
    let failed = checks.iter().any(|c| c.verdict == Verdict::Fail);
    let unwell = checks.iter().filter(|c| c.verdict != Verdict::Ok);
    let names = unwell
        .map(|c| format!("{}\n", c.name))
        .collect::<Vec<_>>()
        .concat();
    let text = plain(&checks.iter().map(line).collect::<String>());
    stdout::data(
        output.unwrap_or(Output::Table),
        &names,
        &text,
        &json!({"nodes": nodes, "ok": !failed, "checks": checks}),
    )?;
    Ok(if failed {
        Exit::BadEnvironment
    } else {
        Exit::Passed
    })
}

fn line(check: &Check) -> String {
    let fix = check
        .fix
        .as_ref()
        .map(|fix| format!("{:11}fix: {fix}\n", ""))
        .unwrap_or_default();
    format!(
        "{:<9}  {:<24}  {}\n{fix}",
        check.verdict.word(),
        check.name,
        check.saw
    )
}

//! `joinder gc`: removes what crashed joinder processes left behind.

use super::case_setup::REMOVAL;
use super::{Ended, Signals, stderr};
use crate::cluster::{self, GarbageReport, UncertainRun};
use crate::sys::shell::quoted;

pub(super) async fn collect() -> Ended {
    let signals = Signals::listen();
    let runtime = signals.runtime().await?;
    let report = signals
        .end(cluster::collect_garbage(runtime.as_ref(), REMOVAL, &signals.stop.hard).await)?;

    stderr::say(&describe(&report));
    Ok(stderr::after_removal(&report.left))
}

fn describe(report: &GarbageReport) -> String {
    let result = if !report.removed.is_empty() {
        format!("removed {}", report.removed.join(", "))
    } else if report.left.is_empty() && report.uncertain.is_empty() {
        "nothing was left behind".to_owned()
    } else {
        "nothing was removed".to_owned()
    };

    let mut paragraphs = vec![result];
    paragraphs.extend(report.uncertain.iter().map(describe_uncertain));
    paragraphs.join("\n")
}

fn describe_uncertain(
    UncertainRun {
        run,
        cluster,
        labels,
        reason,
    }: &UncertainRun,
) -> String {
    let (objects, commands) = if let Some(name) = cluster {
        (
            format!("cluster {name}"),
            format!("joinder delete cluster --name {}", quoted(name)),
        )
    } else {
        let filters = labels
            .each_ref()
            .map(|label| format!("--filter {}", quoted(&format!("label={label}"))))
            .join(" ");
        let containers = format!("docker ps -aq {filters} | xargs -r docker rm -f -v");
        let volumes = format!("docker volume ls -q {filters} | xargs -r docker volume rm");
        (
            "the objects".to_owned(),
            format!("{containers}\n    {volumes}"),
        )
    };
    format!(
        "left alone: {objects} of run {run}, which may still be going: {reason}\n  if you know that it has ended:\n    {commands}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sys::owner::Uncertainty;

    #[test]
    fn what_is_left_alone_is_named_with_the_command_that_removes_it() {
        let uncertain = |cluster: Option<&str>| UncertainRun {
            run: "r1".into(),
            cluster: cluster.map(str::to_owned),
            labels: ["run=r1".into(), "owner=a b".into()],
            reason: Uncertainty::OtherKernel,
        };

        let text = describe(&GarbageReport {
            uncertain: vec![uncertain(Some("a;b")), uncertain(None)],
            ..GarbageReport::default()
        });

        for part in [
            "nothing was removed\n",
            "on another machine",
            "cluster --name 'a;b'\n",
            "--filter 'label=owner=a b' | xargs",
        ] {
            assert!(text.contains(part), "{part:?} in {text}");
        }
    }
}

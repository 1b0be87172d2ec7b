//! `joinder gc`: removes what crashed joinder processes left behind.

use joinder_cluster::{GarbageReport, UncertainRun};
use joinder_containers::image::{KeptCopy, remove_unpacked_copies};
use joinder_frontend::signals::open_engine_client;
use joinder_frontend::{CommandResult, Signals, stderr};
use joinder_run::runner::REMOVAL_TIMEOUT;
use joinder_system::env;
use joinder_system::shell::quoted;

/// Runs `joinder gc`: removes the containers and other objects of crashed runs.
pub(crate) async fn collect_garbage(removes_unpacked_images: bool) -> CommandResult {
    let signals = Signals::listen();
    let engine = open_engine_client(&signals).await?;
    // The removal goes on after the first Ctrl-C. Only the second one (`stop.hard`) ends it.
    let result =
        joinder_cluster::collect_garbage(engine.as_ref(), REMOVAL_TIMEOUT, &signals.stop.hard)
            .await;
    let mut report = signals.set_exit_code_on_error(result)?;

    let mut kept_copies = Vec::new();
    if removes_unpacked_images {
        let result = remove_unpacked_copies(engine.as_ref(), &env::cache_dir()).await;
        let copies = signals.set_exit_code_on_error(result)?;
        report
            .removed
            .extend(copies.removed.iter().map(|name| format!("image {name}")));
        report.left.extend(
            copies
                .refusals
                .iter()
                .map(|error| format!("an unpacked image: {error}")),
        );
        kept_copies = copies.kept;
    }

    stderr::print(&describe_report(&report));
    for copy in &kept_copies {
        stderr::print(&describe_kept_copy(copy));
    }
    Ok(stderr::report_leftovers(&report.left))
}

/// Says what `joinder gc` has removed, and which runs it has left alone because they may still be going.
fn describe_report(report: &GarbageReport) -> String {
    // The caller reports the objects whose removal has failed.
    let has_failed_removals = !report.left.is_empty();
    let may_have_live_runs = !report.uncertain.is_empty();

    let result = if !report.removed.is_empty() {
        format!("removed {}", report.removed.join(", "))
    } else if has_failed_removals || may_have_live_runs {
        "nothing was removed".to_owned()
    } else {
        "nothing was left behind".to_owned()
    };

    let mut paragraphs = vec![result];
    paragraphs.extend(report.uncertain.iter().map(describe_uncertain));
    paragraphs.join("\n")
}

fn describe_kept_copy(copy: &KeptCopy) -> String {
    format!(
        "left alone: image {}, which a saved cluster needs\n  if you will not fork it again:\n    docker rmi {} && joinder gc --unpacked-images",
        copy.name,
        copy.saved_names.join(" ")
    )
}

fn describe_uncertain(uncertain: &UncertainRun) -> String {
    let objects = match &uncertain.cluster {
        Some(name) => format!("cluster {name}"),
        None => "the objects".to_owned(),
    };
    format!(
        "left alone: {objects} of run {}, which may still be going: {}\n  if you know that it has ended:\n    {}",
        uncertain.run_id,
        uncertain.reason,
        removal_commands(uncertain).join("\n    ")
    )
}

/// The commands with which the user can remove the objects of a run that `joinder gc` has left alone.
fn removal_commands(uncertain: &UncertainRun) -> Vec<String> {
    if let Some(name) = &uncertain.cluster {
        return vec![format!("joinder delete cluster --name {}", quoted(name))];
    }

    let filters: Vec<String> = uncertain
        .labels
        .iter()
        .map(|label| format!("--filter {}", quoted(&format!("label={label}"))))
        .collect();
    let filters = filters.join(" ");
    vec![
        format!("docker ps -aq {filters} | xargs -r docker rm -f -v"),
        format!("docker volume ls -q {filters} | xargs -r docker volume rm"),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_system::owner::Uncertainty;

    fn uncertain_run(cluster: Option<&str>) -> UncertainRun {
        UncertainRun {
            run_id: "r1".into(),
            cluster: cluster.map(str::to_owned),
            labels: ["run=r1".into(), "owner=a b".into()],
            reason: Uncertainty::OtherKernel,
        }
    }

    #[test]
    fn what_is_left_alone_is_named_with_the_command_that_removes_it() {
        let text = describe_report(&GarbageReport {
            uncertain: vec![uncertain_run(Some("a;b")), uncertain_run(None)],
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

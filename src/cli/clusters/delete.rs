//! `joinder delete cluster` and `joinder delete clusters`.

use std::path::Path;

use anyhow::Context;

use super::kubeconfig;
use joinder_cluster::RemovalReport;
use joinder_containers::engine::label;
use joinder_frontend::connect::connect_runtime;
use joinder_frontend::signals::open_engine_client;
use joinder_frontend::{CommandResult, Exit, InvokedAs, Signals, stderr};
use joinder_run::runner::REMOVAL_TIMEOUT;

/// Runs `joinder delete cluster`.
pub(crate) async fn delete_cluster(
    name: &str,
    kubeconfig_file: Option<&Path>,
    invoked_as: InvokedAs,
) -> CommandResult {
    remove_cluster(name, kubeconfig_file, invoked_as, &Signals::listen()).await
}

/// Removes all objects with the cluster's label from the engine, and then the cluster's entries from the user's kubeconfig. As in
/// kind, a cluster that does not exist is not an error.
async fn remove_cluster(
    name: &str,
    kubeconfig_file: Option<&Path>,
    invoked_as: InvokedAs,
    signals: &Signals,
) -> CommandResult {
    let engine = open_engine_client(signals).await?;

    let labels = [format!("{}={name}", label::CLUSTER)];
    // The removal goes on after the first Ctrl-C. Only the second one (`stop.hard`) ends it.
    let removal = joinder_cluster::remove_by_labels(
        engine.as_ref(),
        &labels,
        REMOVAL_TIMEOUT,
        &signals.stop.hard,
    )
    .await;
    stderr::print(&describe_removal(name, &removal));
    if !removal.left.is_empty() {
        let exit = stderr::report_leftovers(&removal.left);
        stderr::print("hint: try again, or remove it by hand with the engine's own command");
        return Ok(exit);
    }

    let result = kubeconfig::remove_entries(&invoked_as.context_name(name), kubeconfig_file)
        .await
        .context("the cluster was deleted, but not its entries in the kubeconfig")
        .map_err(|error| Exit::Leftovers.because(error));
    signals.finish_command(result.map(|()| Exit::Passed))
}

fn describe_removal(cluster_name: &str, removal: &RemovalReport) -> String {
    if !removal.removed.is_empty() {
        format!("removed {}", removal.removed.join(", "))
    } else if removal.left.is_empty() {
        format!("no cluster {cluster_name:?}")
    } else {
        "nothing was removed".to_owned()
    }
}

/// Deletes one cluster after the other, also after a failure. The exit code is that of the first failure. After a signal, no
/// further cluster is deleted.
pub(crate) async fn delete_clusters(
    names: &[String],
    kubeconfig_file: Option<&Path>,
    invoked_as: InvokedAs,
) -> Exit {
    let signals = Signals::listen();

    let mut overall_exit = Exit::Passed;
    for (index, name) in names.iter().enumerate() {
        if signals.stop.soft.is_cancelled() {
            let remaining = names[index..].join(", ");
            stderr::print(&format!("stopped before deleting {remaining}"));
            return signals.exit_code_or(overall_exit);
        }

        let result = remove_cluster(name, kubeconfig_file, invoked_as, &signals).await;
        let exit = stderr::report_result(result);
        if overall_exit == Exit::Passed {
            overall_exit = exit;
        }
    }
    overall_exit
}

pub(crate) async fn all_cluster_names() -> anyhow::Result<Vec<String>> {
    let engine = connect_runtime().await?;
    let clusters = joinder_cluster::list_clusters(engine.as_ref()).await?;
    Ok(clusters.into_iter().map(|cluster| cluster.name).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn says_what_was_removed_if_anything() {
        let network = || vec!["network one".to_owned()];

        for (removed, left, expected) in [
            (network(), vec![], "removed network one"),
            (vec![], network(), "nothing was removed"),
            (vec![], vec![], "no cluster \"one\""),
        ] {
            let removal = RemovalReport { removed, left };
            assert_eq!(describe_removal("one", &removal), expected);
        }
    }
}

//! Tries what a user tries first, once all nodes are Ready.

use super::{
    Invariant, Prober, ReadyCluster, dns, leases, no_crash_loop, pod_logs, probe_api_servers,
    services, static_pods,
};
use joinder_model::event::{ProbeFailure, ProbeResult};
use joinder_model::workflow::Bounds;

/// Runs the probes after a task that has found this many nodes Ready, or all for `None`. They only apply if those are all nodes.
pub async fn probe_ready_cluster(prober: Prober<'_>, expected_ready: Option<Bounds<usize>>) {
    let cluster = tokio::select! {
        () = prober.stop.soft.cancelled() => return,
        cluster = ReadyCluster::find(prober.case, expected_ready) => cluster,
    };

    tokio::join!(
        prober.run(Invariant::Services, if_found(&cluster, services::probe)),
        prober.run(Invariant::Dns, if_found(&cluster, dns::probe)),
        prober.run(Invariant::PodLogs, if_found(&cluster, pod_logs::probe)),
        prober.run(Invariant::Leases, if_found(&cluster, leases::probe)),
        prober.run(
            Invariant::StaticPods,
            if_found(&cluster, async |it| static_pods::probe(
                it,
                &prober.case.events
            )
            .await)
        ),
        async {
            if let Ok(ready) = &cluster {
                Box::pin(probe_api_servers(prober, &ready.cluster, None)).await;
            }
        },
    );
    // This comes last, so that new containers have had time to crash.
    prober
        .run(
            Invariant::NoCrashLoop,
            if_found(&cluster, no_crash_loop::probe),
        )
        .await;
}

async fn if_found(
    cluster: &Result<ReadyCluster, ProbeFailure>,
    probe: impl AsyncFnOnce(&ReadyCluster) -> ProbeResult,
) -> ProbeResult {
    match cluster {
        Ok(cluster) => Box::pin(probe(cluster)).await,
        Err(failure) => Err(failure.clone()),
    }
}

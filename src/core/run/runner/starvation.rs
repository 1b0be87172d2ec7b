//! Records when the machine is overloaded or a quota throttles the nodes.

use super::throttling::{ThrottlingMonitor, list_container_ids, read_node_usage};
use joinder_containers::engine::ContainerEngine;
use joinder_model::event::Event;
use joinder_model::state::Bus;
use joinder_system::clock::Stamp;
use joinder_system::cpu_quota::CpuCgroups;
use joinder_system::run_queue::RunQueue;

pub(super) async fn record_starvation_during<T>(
    events: &Bus,
    engine: &dyn ContainerEngine,
    work: impl Future<Output = T>,
) -> T {
    let mut throttling = ThrottlingMonitor::start(CpuCgroups::of_machine(), Stamp::now());
    let record = async {
        while let Some(queue) = RunQueue::measure().await {
            let usage = events.read_state(read_node_usage);
            let cluster_name =
                events.read_state(|state| state.current_case.as_ref()?.cluster_name.clone());
            let container_ids =
                list_container_ids(engine, cluster_name.as_deref().unwrap_or_default());
            let quota = throttling.measure(Stamp::now(), usage, container_ids).await;
            if queue.shows_starvation() || quota.is_some() {
                events.publish(Event::MachineStarved {
                    began: queue.began,
                    runnable: queue.runnable,
                    cpus: queue.cpus,
                    quota,
                });
            }
        }
    };

    tokio::pin!(work);
    tokio::select! {
        result = &mut work => result,
        () = record => work.await,
    }
}

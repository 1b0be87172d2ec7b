//! Follows all supervisors at once.

use std::time::Duration;

use tokio::time::sleep;

use super::{Exit, container, own_child, service};
use crate::protocol::Responder;
use joinder_model::event::{EndedContainer, Notice};

/// The runtime may be missing until an installer has set it up, and may be restarted.
const RECONNECT_DELAY: Duration = Duration::from_millis(500);

/// Never returns.
pub(crate) async fn follow_etcd_exits(responder: &Responder) {
    let report = |exit: Exit| {
        let notice = Notice::EtcdEnded {
            end: exit.classify(),
        };
        responder.send_notice(exit.time, notice);
    };
    let report_container = |name: String, exit: Exit| {
        let is_etcd = name == "etcd";
        let container = EndedContainer {
            name,
            end: exit.classify(),
            last_lines: exit.log.last_lines(),
        };
        responder.send_notice(exit.time, Notice::ContainerEnded { container });
        if is_etcd {
            report(exit);
        }
    };
    let follow_containers = async {
        loop {
            // Without a runtime there is no container. A restart that is missed makes the verdict inconclusive.
            let _ = container::follow(&report_container).await;
            sleep(RECONNECT_DELAY).await;
        }
    };
    tokio::join!(
        follow_containers,
        service::follow(&report),
        own_child::follow(&report)
    );
}

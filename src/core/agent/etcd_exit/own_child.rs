//! The ends of an etcd that this agent has started.

use std::os::unix::process::ExitStatusExt;
use std::sync::LazyLock;

use tokio::process::Child;
use tokio::sync::{Mutex, mpsc};

use super::{Exit, LogTail, SIGNAL_BASE};
use crate::cgroup::CgroupFs;
use joinder_system::clock::Stamp;

struct StartedEtcd {
    child: Child,
    log: String,
    earlier_oom_kills: u64,
}

struct Queue {
    sender: mpsc::UnboundedSender<StartedEtcd>,
    receiver: Mutex<mpsc::UnboundedReceiver<StartedEtcd>>,
}

/// One call of the host starts etcd, and another one reports its end.
static STARTED: LazyLock<Queue> = LazyLock::new(|| {
    let (sender, receiver) = mpsc::unbounded_channel();
    let receiver = Mutex::new(receiver);
    Queue { sender, receiver }
});

/// Has the end of a process reported that writes to the file `log`.
pub(crate) fn supervise(child: Child, log: String) {
    // The receiver is never dropped.
    let _ = STARTED.sender.send(StartedEtcd {
        child,
        log,
        earlier_oom_kills: CgroupFs::of_node().count_oom_kills(),
    });
}

pub(super) async fn follow(report: &impl Fn(Exit)) {
    let mut started = STARTED.receiver.lock().await;
    while let Some(mut etcd) = started.recv().await {
        let Ok(status) = etcd.child.wait().await else {
            continue;
        };
        let by_signal = status.signal().map(|signal| SIGNAL_BASE + signal);
        report(Exit {
            time: Stamp::now(),
            code: status.code().or(by_signal).unwrap_or_default(),
            is_out_of_memory: CgroupFs::of_node().count_oom_kills() > etcd.earlier_oom_kills,
            log: LogTail::read(&etcd.log),
        });
    }
}

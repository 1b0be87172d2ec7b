//! Lets tests run in parallel as long as their clusters fit on this machine. A cluster mostly waits, but too many would judge each
//! other's load. Room is counted in control-plane nodes; several workers, or a cluster of only etcd, count as one.

use std::num::NonZero;
use std::sync::{Condvar, LazyLock, Mutex};
use std::thread::available_parallelism;

use procfs::{Current, Meminfo};

const NODES_PER_CPU: usize = 2;
const MEMORY_PER_NODE: u64 = 1536 << 20;

static CAPACITY: LazyLock<usize> = LazyLock::new(count_nodes_that_fit);
static FREE: LazyLock<Mutex<usize>> = LazyLock::new(|| Mutex::new(*CAPACITY));
static RELEASED: Condvar = Condvar::new();

fn count_nodes_that_fit() -> usize {
    let cpus = available_parallelism().map_or(1, NonZero::get);
    let memory = Meminfo::current().expect("/proc/meminfo");
    let free_bytes = memory.mem_available.unwrap_or(memory.mem_total);
    let nodes_in_memory = usize::try_from(free_bytes / MEMORY_PER_NODE).expect("a small number");

    (cpus * NODES_PER_CPU).min(nodes_in_memory).max(1)
}

/// Room for a test's clusters, until it is dropped.
#[must_use]
pub(crate) struct Reservation {
    nodes: usize,
}

/// Waits until there is room for this many control-plane nodes. A test that needs more than the machine has runs alone.
pub(crate) fn reserve(nodes: usize) -> Reservation {
    let nodes = nodes.min(*CAPACITY);

    let free = FREE.lock().expect("not poisoned");
    let mut free = RELEASED
        .wait_while(free, |free| *free < nodes)
        .expect("not poisoned");
    *free -= nodes;
    Reservation { nodes }
}

/// For a test that checks times, or looks at everything in the engine.
pub(crate) fn reserve_all() -> Reservation {
    reserve(*CAPACITY)
}

impl Drop for Reservation {
    fn drop(&mut self) {
        *FREE.lock().expect("not poisoned") += self.nodes;
        RELEASED.notify_all();
    }
}

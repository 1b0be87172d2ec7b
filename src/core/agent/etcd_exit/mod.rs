//! Reports each end of etcd's process, as its supervisor has seen it: the container runtime, systemd, or this agent. The runtime also tells
//! the ends of the other static pods.
//!
//! Only a parent learns how a process has ended. Asking afterwards would be too late, because a container can be removed at once.

mod container;
mod exit;
mod log_tail;
mod own_child;
mod reporter;
mod service;

pub(crate) use own_child::supervise;
pub(crate) use reporter::follow_etcd_exits;

use exit::{Exit, SIGNAL_BASE};
use log_tail::LogTail;

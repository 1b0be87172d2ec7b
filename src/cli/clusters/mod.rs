//! The commands that create, change and inspect a cluster that is kept.

pub(crate) mod advise;
pub(crate) mod cp;
pub(crate) mod create;
pub(crate) mod delete;
pub(crate) mod exec;
pub(crate) mod exec_args;
pub(crate) mod exec_interactive;
pub(crate) mod export;
pub(crate) mod gc;
pub(crate) mod get;
pub(crate) mod kept_cluster;
pub(crate) mod kubeconfig;
pub(crate) mod load_images;
pub(crate) mod save_and_fork;
pub(crate) mod scale;
pub(crate) mod select_nodes;
pub(crate) mod watch;

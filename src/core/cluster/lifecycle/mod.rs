//! Creates, resizes, saves, forks and removes clusters. Start at `create.rs`.

pub(crate) mod cluster_images;
pub(crate) mod create;
pub(crate) mod create_error;
pub(crate) mod create_options;
pub(crate) mod fork_readiness;
pub(crate) mod garbage;
pub(crate) mod name_clash;
pub(crate) mod provision;
pub(crate) mod remove;
pub(crate) mod resize;
pub(crate) mod save_and_fork;
pub(crate) mod unfreeze;
pub(crate) mod version_skew;

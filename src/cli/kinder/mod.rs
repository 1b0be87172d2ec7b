//! Only for users of kinder: its name, exit codes and output, `do`, `test`, and image variants.

pub(super) mod action;
mod called;
pub(super) mod e2e;
pub(super) mod output;
pub(super) mod test;
pub(super) mod variant;

pub(super) use called::{
    DEFAULT_NAME, InvokedAs, NO_HOME, kubeconfig_file, kubeconfig_path, version,
};

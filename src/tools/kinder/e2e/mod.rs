//! `joinder test e2e` and `test e2e-kubeadm`: run the user's test suites with the user's ginkgo.

mod flags;
mod programs;
mod suites;

pub use suites::{E2eArgs, E2eKubeadmArgs, run_kubeadm_suite, run_kubernetes_suite};

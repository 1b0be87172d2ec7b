//! `joinder test e2e` and `test e2e-kubeadm`: run the user's test suites with the user's ginkgo.

mod command;
mod flags;
mod programs;

pub(crate) use command::{E2eArgs, E2eKubeadmArgs, run_kubeadm_suite, run_kubernetes_suite};

//! Reads what people paste: logs, and the output of kubeadm, etcdctl and Ansible.

pub(crate) mod ansible;
pub(crate) mod attempt;
pub(crate) mod error_quote;
pub(crate) mod etcdctl;
pub(crate) mod line_origin;
pub(crate) mod log_entries;
pub(crate) mod node_rows;
pub(crate) mod playbook_failure;
pub(crate) mod search;
pub(crate) mod section;

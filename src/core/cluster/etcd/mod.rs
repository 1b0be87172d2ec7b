//! Members of etcd that kubeadm does not manage.

pub(crate) mod etcd_only;
pub(crate) mod etcd_services;
pub(crate) mod external_etcd;

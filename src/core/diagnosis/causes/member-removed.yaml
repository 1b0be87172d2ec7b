title: Something has removed the new member during the join
about: A clean-up job, or [Cluster API](guides/cluster-api.md#why-it-removes-a-member-that-is-joining) with Kubernetes 1.30 or older.
frequency: rare
explains: [old-etcd-data, outdated-initial-cluster]
signs:
- kubeadm: ["status: member {removed} not found", "manifest file: etcdserver: member not found"]
repair:
- change that job to wait some minutes before it removes a member that has no name yet
then: reset
reproduce: {run: bugs/janitor}

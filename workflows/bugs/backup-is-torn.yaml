# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.37.3
#
# kubeadm's backup of etcd is a plain copy of the database file, while etcd writes to it. etcd reuses pages that the beginning of the copy
# still refers to, so the copy is damaged. kubeadm does not check it, and its rollback puts it in the place of the good data:
# docs/findings/kubeadm-torn-backup.md.
#
# It depends on how much is written during the copy. Here kubeadm is stopped for ten seconds in it, and makes up to five backups.
version: 2
summary: Clients write while kubeadm upgrade backs up etcd, and the backup is damaged
vars: {kubernetes: v1.37}
cluster:
  name: backup-torn
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 1
load: {preload: 100MiB, rate: 100}
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: the backup is intact, error: the backup is damaged}
tasks:
- name: init
  timeout: 6m
  init: {}
- name: the backup is intact
  timeout: 10m
  exec:
    nodes: first
    script: |
      # a copy of member/snap/db, or a snapshot
      shopt -s globstar
      for try in {1..5}; do
        rm -rf /etc/kubernetes/tmp/kubeadm-backup-etcd*
        kubeadm upgrade node phase control-plane >/tmp/upgrade.log 2>&1 &
        while [ -e /proc/$! ]; do
          if [ -s /etc/kubernetes/tmp/kubeadm-backup-etcd*/**/*db* ]; then
            kill -STOP $!
            echo "try $try: kubeadm is stopped in its backup"
            sleep 10
            kill -CONT $!
            break
          fi
        done
        wait $! || { tail /tmp/upgrade.log; exit 2; }

        backup=$(find /etc/kubernetes/tmp/kubeadm-backup-etcd* -name '*db')
        etcdutl snapshot status "$backup" >/tmp/status.log 2>&1 && continue
        grep -m 2 -E 'integrity check failed|^panic|^fatal error' /tmp/status.log
        echo "try $try: the backup is damaged"
        break
      done
    output: {lacks: [the backup is damaged], contains: [kubeadm is stopped in its backup]}
  # the copy and etcd share a disk
  breaks: {nodes: cp1, harm: [lag]}
- name: delete
  force: true
  delete: {}

title: The reset cannot remove the containers or unmount their volumes
about: The runtime hangs, the network plugin needs an API server that is gone, or a process uses a volume.
frequency: occasional
commands: [reset]
explains: [runtime-down]
signs:
- kubeadm: ["error execution phase cleanup-node … unmount … device or resource busy", "[reset] <Failed|failed> to unmount … device or resource busy"]
  says: The reset cannot unmount a volume that is in use
  repair:
  - |
    find the process with `fuser -vm DIRECTORY`, and stop it. An older kubeadm empties volumes that are still mounted: check their data, and go on only when this shows / and no volume:
    findmnt -lo TARGET | grep -e '^/$' -e /var/lib/kubelet
- kubeadm: ["[reset] <Failed|failed> to <remove containers|unmount mounted directory|unmount mounted directories>", "error execution phase cleanup-node … unmount"]
repair:
- |
  restart the runtime or the machine. An older kubeadm empties volumes that are still mounted: check their data, and go on only when this shows / and no volume:
  findmnt -lo TARGET | grep -e '^/$' -e /var/lib/kubelet
then: join

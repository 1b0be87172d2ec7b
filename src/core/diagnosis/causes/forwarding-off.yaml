title: The kernel does not forward packets, or does not filter bridged ones
about: These settings are lost at a reboot unless they are in `/etc/sysctl.d`.
frequency: common
signs:
- kubeadm:
  - "[ERROR FileContent--proc-sys-net … ]: {sysctl} <contents are not set to 1|contents are not set to|does not exist>"
  - "Some fatal errors occurred: {sysctl} contents are not set to 1"
  says: "{sysctl} is not 1 on {node}"
repair:
- |
  set it to 1, and put the setting into `/etc/sysctl.d`. If the file is missing, `modprobe br_netfilter` first:
  echo 1 > {sysctl}
then: join
reproduce: {run: mistakes/forwarding-off}

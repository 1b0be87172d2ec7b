# Even a broken guard changes nothing here: /proc/sys is read-only, and the swap device and the module do not exist.
version: 2
summary: swapoff, sysctl and modprobe succeed, but do not reach the kernel
tasks:
- {name: create, create: {}}
- {name: copy, copy: {from: images/installer/guards, to: "cp1:/kind/"}}
- name: try them
  exec:
    nodes: cp1
    script: |
      mount --bind -o ro /proc/sys /proc/sys
      test ! -w /proc/sys/vm/swappiness
      /kind/guards/install

      /sbin/swapoff /no/such/device
      modprobe no_such_module

      before=$(cat /proc/sys/vm/swappiness)
      sysctl -w vm.swappiness=$((before + 1))
      test "$(sysctl -n vm.swappiness)" = $((before + 1))
      echo "vm/swappiness = $((before + 2))" | sysctl --load -
      test "$(sysctl -n vm.swappiness)" = $((before + 2))
      test "$(cat /proc/sys/vm/swappiness)" = "$before"

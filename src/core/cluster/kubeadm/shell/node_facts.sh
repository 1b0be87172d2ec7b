# shellcheck shell=sh
# Prints etcd's command line, one word a line, whether kubeadm runs, and kubeadm's version.
for process in /proc/[0-9]*; do
  read -r name < "$process/comm" || continue
  case $name in
    etcd) tr '\0' '\n' < "$process/cmdline" | sed 's/^/etcd /' ;;
    kubeadm) echo kubeadm ;;
  esac
done 2>/dev/null
echo "version $(kubeadm version -o short)"

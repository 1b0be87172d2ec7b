#!/bin/sh
# Installed as `systemctl` and `kubelet`. kubeadm calls them thousands of times in all, so only a kubelet that starts needs bash.
case ${0##*/}:$1 in
kubelet:*) echo "Kubernetes ${KUBELET_VERSION:-$VERSION}" ;;
systemctl:status) echo 'Loaded: loaded' ;;
systemctl:is-enabled) [ "$2" != "${DISABLED_SERVICE-}" ] ;;
systemctl:is-active)
  case " ${ACTIVE_SERVICES-kubelet} " in
  *" $2 "*) echo active ;;
  *) false ;;
  esac
  ;;
*)
  echo "$*" >>"$RECORD/services"
  case ${KUBELET_STARTS-}:$* in
  1:*'start kubelet') exec bash -c '. /compare/session.sh && start_kubelet' >>"$RECORD/setup" 2>&1 ;;
  esac
  ;;
esac

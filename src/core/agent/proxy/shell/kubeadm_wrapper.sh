#!/bin/bash
# Runs the real kubeadm in its control group. kubeadm_cgroup.rs fills in the two paths.
echo $$ >@GROUP@/cgroup.procs
own_entry=@SCRIPT_DIR@:
PATH=${PATH//$own_entry/}
exec kubeadm "$@"

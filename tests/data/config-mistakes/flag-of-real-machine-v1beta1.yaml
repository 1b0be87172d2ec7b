apiVersion: controlplane.cluster.x-k8s.io/v1beta1
kind: KubeadmControlPlane
metadata: {name: sample}
spec:
  kubeadmConfigSpec:
    joinConfiguration:
      nodeRegistration:
        name: "{{ ds.meta_data.local_hostname }}"
        kubeletExtraArgs:
          register-with-taints: "zone={{ v1.availability_zone }}:NoSchedule"

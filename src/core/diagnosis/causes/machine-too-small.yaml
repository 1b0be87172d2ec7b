title: The machine has too few CPUs or too little memory for a control-plane node
about: kubeadm requires 2 CPUs and 1,700 MB.
frequency: occasional
signs:
- kubeadm: ["[ERROR <NumCPU|Mem>]"]
repair:
- give {node} 2 CPUs and 2 GB of memory
then: join
reproduce: {run: mistakes/machine-too-small}

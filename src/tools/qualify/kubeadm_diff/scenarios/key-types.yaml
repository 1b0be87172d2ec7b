# Commands that need no API server meet other keys than ECDSA: kubeadm's default, RSA, and ML-DSA, which it has since 1.38.
- config: plain
  run: [init --config=$CONFIG --dry-run --upload-certs --skip-phases=preflight]
  with:
  - set: {Cluster.encryptionAlgorithm: null}
  - &ml-dsa {set: {Cluster.encryptionAlgorithm: ML-DSA-44}}
- config: plain
  run: [init phase certs ca --config=$CONFIG]
  with:
  - set: {Cluster.encryptionAlgorithm: ML-DSA-65}
  - set: {Cluster.encryptionAlgorithm: ML-DSA-87}
- config: with-endpoint
  given: the node has the certificates and kubeconfigs of kubeadm.yaml, if kubeadm can create them
  then: kubeadm init phase certs all --config=$CONFIG && kubeadm init phase kubeconfig all --config=$CONFIG || true
  run:
  - certs renew all --config=$CONFIG --kubeconfig=/srv/missing.conf
  - kubeconfig user --client-name=own --config=$CONFIG
  - certs generate-csr --config=$CONFIG --cert-dir=/srv/pki --kubeconfig-dir=/srv
  with: [*ml-dsa]
  output: true

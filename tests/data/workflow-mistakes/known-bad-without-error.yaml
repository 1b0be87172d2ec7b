version: 2
knownBad:
- {kubeadm: {"1.36": ">=1.36.0"}, issue: x/y#1, fails: {step: init}}
- {kubeadm: {"1.36": ">=1.36.0"}, issue: x/y#2, fails: {step: init, error: " "}}
tasks:
- {name: init, init: {}}

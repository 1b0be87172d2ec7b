# The file of `--config`, as it is.
- run:
  - init --config=/compare/own-config.yaml --dry-run --upload-certs --skip-phases=preflight
  - join --config=/compare/own-config.yaml --dry-run --skip-phases=preflight
  - config validate --config=/compare/own-config.yaml
- run: [config migrate --old-config=/compare/own-config.yaml, config images list --config=/compare/own-config.yaml]
  output: true

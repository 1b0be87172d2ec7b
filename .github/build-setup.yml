# `dist generate` copies these steps into release.yml
- name: Install protoc
  run: sudo apt-get update && sudo apt-get install --yes protobuf-compiler libprotobuf-dev
- name: Set the compiler's flags, and write man pages and completions
  run: |
    . scripts/release/before-dist
    echo "RUSTFLAGS=$RUSTFLAGS" >>"$GITHUB_ENV"

# The checks that need no engine, and the README's commands with kind's published node images.
name: Test
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true
jobs:
  quick:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    # the scripts install Debian's packages
    container:
      image: rust:1.95-bookworm
      options: --init
    steps:
    - uses: actions/checkout@v7
      with:
        persist-credentials: false
    # for actionlint
    - uses: actions/setup-go@v6
      with:
        go-version: stable
        cache: false
    - run: rustup component add rustfmt clippy
    - run: git config --global --add safe.directory "$PWD"
    - run: scripts/test --quick

  readme:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
    - uses: actions/checkout@v7
      with:
        persist-credentials: false
    - name: Install joinder
      run: |
        sudo apt-get update
        sudo apt-get install --yes protobuf-compiler libprotobuf-dev
        rustup toolchain install --profile minimal 1.95
        cargo +1.95 install --locked --path .
    - name: Run the README's commands outside of the checkout
      run: |
        mkdir "$RUNNER_TEMP/readme"
        # except those that need a log or a configuration of the reader's own
        # shellcheck disable=SC2016
        sed -n '/^```sh/,/^```/{/^joinder /p}' README.md | grep -vE '\.(log|yaml)$' >"$RUNNER_TEMP/readme/commands"
        cd "$RUNNER_TEMP/readme"
        joinder doctor
        bash -ex -o pipefail commands
    - uses: actions/upload-artifact@v7
      if: always()
      with:
        name: readme-${{ matrix.runner }}
        path: ${{ runner.temp }}/readme/_artifacts

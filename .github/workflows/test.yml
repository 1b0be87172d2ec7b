# scripts/test, and the README's commands with kind's published node images. Every night, scripts/test runs all real tests.
name: Test
on:
  pull_request:
  push:
    branches: [main]
  schedule:
  - cron: 43 0 * * *
  workflow_dispatch:
permissions:
  contents: read
concurrency:
  group: test-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true
jobs:
  # As an ordinary user on Ubuntu.
  newcomer:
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
    - run: sudo sysctl -w fs.inotify.max_user_instances=8192
    - run: scripts/quickstart --docker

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
    - run: rustup component add rustfmt clippy
    - run: git config --global --add safe.directory "$PWD"
    - run: scripts/test --quick

  real:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    env:
      MODE: ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && '--all' || '--ci' }}
    steps:
    - uses: actions/checkout@v7
      with:
        persist-credentials: false
    - uses: actions/setup-go@v6
      with:
        go-version: stable
        cache: false
    - name: Make room for images and builds
      run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet
    # compiled crates, Go's build cache, tools, and the finished parts of the images
    - uses: actions/cache@v5
      with:
        path: |
          target
          ~/test-cache
        key: test${{ env.MODE }}-${{ hashFiles('Cargo.lock', 'images/**', 'src/core/containers/image/default_versions.rs') }}
        restore-keys: test${{ env.MODE }}-
    - name: Test
      run: |
        # The script needs root on Debian, and starts an engine there. Engines and image builds cannot mount on the container's overlay.
        docker run --rm --init --privileged --cgroupns host --env CI --env MODE \
          --volume "$PWD:/joinder" --workdir /joinder --volume "$(go env GOROOT):/usr/local/go:ro" --volume /lib/modules:/lib/modules:ro \
          --volume /var/lib/docker --volume /tmp --volume "$HOME/test-cache:/root/.cache" rust:1.95-bookworm sh -ec '
            git config --global --add safe.directory "*"
            rustup component add rustfmt clippy
            export CARGO_HOME=/root/.cache/cargo CARGO_INCREMENTAL=0 PATH=$PATH:/root/.cache/cargo/bin
            scripts/test "$MODE"'
    - if: always()
      run: sudo chown -R "$USER" . ~/test-cache
    - uses: actions/upload-artifact@v7
      if: failure()
      with:
        name: logs
        path: _artifacts/logs

  # What the action's users get: the newest Ubuntu and Docker, without any preparation.
  action:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
    - uses: actions/checkout@v7
      with:
        persist-credentials: false
    - uses: ./
      with:
        workflow: join/first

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
        scripts/support/readme-commands >"$RUNNER_TEMP/readme/commands"
        cd "$RUNNER_TEMP/readme"
        joinder doctor
        bash -ex -o pipefail commands
    - uses: actions/upload-artifact@v7
      if: always()
      with:
        name: readme-${{ matrix.runner }}
        path: ${{ runner.temp }}/readme/_artifacts

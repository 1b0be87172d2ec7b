# The long checks of scripts/verify, each on a machine of its own. A job that is re-run continues where it stopped.
name: Verify
on:
  schedule:
  - cron: 17 2 * * 6
  workflow_dispatch:
permissions:
  contents: read
concurrency:
  group: verify
jobs:
  verify:
    strategy:
      fail-fast: false
      matrix:
        # tests/docs/verifiers.rs checks that nothing is missing
        check:
        - bugs
        - causes
        - compatibility
        - dependencies
        - distributed
        - examples breaks
        - examples bugs
        - examples capi
        - examples cluster
        - examples etcd
        - examples explore
        - examples faults
        - examples install
        - examples join
        - examples kinder
        - examples legacy
        - examples lifecycle
        - examples mistakes
        - examples oracle
        - examples repairs
        - fuzz
        - install
        - internet
        - kind
        - kinder
        - kindest
        - watch
        - kubespray
        - long-tests
        - machines
        - pod
        - release
        - setups
    runs-on: ubuntu-24.04
    env:
      CHECK: ${{ matrix.check }}
      PROGRESS_KEY: verify-${{ github.run_id }}-${{ strategy.job-index }}
    steps:
    - uses: actions/checkout@v7
      with:
        persist-credentials: false
        # `compatibility` builds the released commits
        fetch-depth: 0
    - name: Get kinder's workflows
      if: matrix.check == 'kinder'
      run: |
        git clone https://github.com/kubernetes/kubeadm target/kubeadm
        git -C target/kubeadm checkout 1ee96035
    - name: Get Kubespray
      if: matrix.check == 'kubespray'
      run: |
        git clone https://github.com/kubernetes-sigs/kubespray target/kubespray
        git -C target/kubespray checkout 46dbdd39
    - uses: actions/setup-go@v6
      with:
        go-version: stable
        cache: false
    - uses: actions/cache/restore@v5
      with:
        path: _artifacts/verify
        key: ${{ env.PROGRESS_KEY }}-${{ github.run_attempt }}
        restore-keys: ${{ env.PROGRESS_KEY }}-
    - name: Make room for images and builds
      run: sudo rm -rf /usr/local/lib/android /usr/share/dotnet
    - name: Verify
      # leaves time to save the progress within a job's six hours
      timeout-minutes: 340
      run: |
        # The scripts need root on Debian, and start an engine there. Engines and image builds cannot mount on the container's overlay.
        docker run --rm --init --privileged --cgroupns host --env CHECK --env ROUNDS=1 --env KUBEADM_CHECKOUT=target/kubeadm \
          --env KUBESPRAY_CHECKOUT=target/kubespray --tmpfs /dev/shm:exec,size=12g \
          --volume "$PWD:/joinder" --workdir /joinder --volume "$(go env GOROOT):/usr/local/go:ro" --volume /lib/modules:/lib/modules:ro \
          --volume /var/lib/docker --volume /tmp --volume /root/.cache rust:1.95-bookworm sh -ec '
            git config --global --add safe.directory "*"
            rustup component add rustfmt clippy
            scripts/prepare
            scripts/verify $CHECK'
    - if: failure()
      run: sudo chown -R "$USER" _artifacts
    - uses: actions/cache/save@v5
      if: failure()
      with:
        path: _artifacts/verify
        key: ${{ env.PROGRESS_KEY }}-${{ github.run_attempt }}
    - uses: actions/upload-artifact@v7
      if: failure()
      with:
        name: ${{ matrix.check }} ${{ github.run_attempt }}
        path: |
          _artifacts
          !_artifacts/guest

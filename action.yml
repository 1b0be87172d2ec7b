name: joinder
description: Installs joinder, and checks etcd while a command or a workflow lets kubeadm control planes join
inputs:
  command:
    description: Shell commands that create a cluster with kind or kinder, such as ./hack/e2e.sh, or that use the one of `cluster`. They run as in a `run` step with bash.
  cluster:
    description: The name of a cluster that an earlier step has created, such as chart-testing after helm/kind-action
  workflow:
    description: In place of a command, a workflow file, or the name of an example such as join/parallel. With neither, joinder is only installed.
  arguments:
    description: More arguments for `joinder run`, such as --inconclusive pass
  artifact:
    description: The name under which the results are uploaded. It must differ between the jobs of a matrix.
    default: joinder
runs:
  using: composite
  steps:
  - name: Install joinder
    shell: bash
    # the version that this action belongs to
    run: |
      value() { sed -n "s/^$1 = \"\(.*\)\"$/\1/p" "$GITHUB_ACTION_PATH/Cargo.toml" | sed -n 1p; }
      repository=$(value repository) version=$(value version)

      # Anyone could publish under the placeholder address, and a version between releases has no download.
      if [[ $repository = */OWNER/* || $version = *-dev ]]; then
        echo "joinder $version is not published, so it is built from the action's source"
        if ! command -v protoc >/dev/null; then
          sudo apt-get update
          sudo apt-get install --yes protobuf-compiler libprotobuf-dev
        fi
        cd "$GITHUB_ACTION_PATH"
        cargo install --locked --path . --root "$HOME/.local"
      else
        curl -LsSf -o "$RUNNER_TEMP/joinder-installer.sh" "$repository/releases/download/v$version/joinder-installer.sh"
        sh "$RUNNER_TEMP/joinder-installer.sh"
      fi
      echo "$HOME/.local/bin" >>"$GITHUB_PATH"
  - name: Raise the inotify limit
    shell: bash
    # The usual 128 instances are too few for three nodes. If sudo is not allowed, joinder reports a limit that is too low.
    run: |
      if [ "$(cat /proc/sys/fs/inotify/max_user_instances)" -lt 8192 ]; then
        sudo --non-interactive sysctl -w fs.inotify.max_user_instances=8192 || true
      fi
  - name: Run joinder
    if: inputs.workflow || inputs.command
    shell: bash
    # The command inherits these variables, so their names must not be ones that a job may use.
    env:
      JOINDER_ACTION_WORKFLOW: ${{ inputs.workflow }}
      JOINDER_ACTION_COMMAND: ${{ inputs.command }}
      JOINDER_ACTION_CLUSTER: ${{ inputs.cluster }}
      JOINDER_ACTION_ARGUMENTS: ${{ inputs.arguments }}
    # shellcheck disable=SC2086
    run: >-
      joinder run ${JOINDER_ACTION_WORKFLOW:+"$JOINDER_ACTION_WORKFLOW"} --artifacts "$RUNNER_TEMP/joinder" $JOINDER_ACTION_ARGUMENTS
      ${JOINDER_ACTION_CLUSTER:+--name "$JOINDER_ACTION_CLUSTER"}
      ${JOINDER_ACTION_COMMAND:+-- bash --noprofile --norc -eo pipefail -c "$JOINDER_ACTION_COMMAND"}
  - name: Upload the results
    if: always() && (inputs.workflow || inputs.command)
    uses: actions/upload-artifact@v7
    with:
      name: ${{ inputs.artifact }}
      path: ${{ runner.temp }}/joinder

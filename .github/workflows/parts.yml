# A reusable workflow that runs `joinder run` or `joinder qualify` on several machines, and merges their results into the job's summary.
# docs/guides/many-clusters.md shows how to call it.
name: joinder in parts
on:
  workflow_call:
    inputs:
      command:
        description: The words after `joinder`, such as `run join/parallel --repeat 100`. They are split at spaces.
        required: true
        type: string
      parts:
        description: The number of machines
        default: 5
        type: number
      joinder-url:
        description: Where the program can be downloaded
        required: true
        type: string
      build:
        description: Versions of Kubernetes without a published node image, separated by spaces. Each is built once, and cached.
        default: ""
        type: string
      runs-on:
        default: ubuntu-24.04
        type: string
      artifact:
        description: Begins the names under which the results are uploaded. It must differ between calls in one workflow.
        default: joinder
        type: string
permissions:
  contents: read
defaults:
  run:
    shell: bash
env:
  COMMAND: ${{ inputs.command }}
  PARTS: ${{ inputs.parts }}
  BUILD: ${{ inputs.build }}
jobs:
  prepare:
    runs-on: ${{ inputs.runs-on }}
    outputs:
      parts: ${{ steps.plan.outputs.parts }}
    steps:
    - name: Download joinder
      id: plan
      env:
        URL: ${{ inputs.joinder-url }}
      run: |
        mkdir tools && curl -fsSLo tools/joinder "$URL" && chmod +x tools/joinder
        echo "parts=[$(seq -s, "$PARTS")]" >>"$GITHUB_OUTPUT"
        echo "key=$(cat tools/joinder <(echo "$BUILD") | sha256sum | cut -c1-16)" >>"$GITHUB_OUTPUT"
    - uses: actions/cache@v5
      id: cache
      if: inputs.build
      with:
        path: tools/images.tar
        key: joinder-images-${{ runner.arch }}-${{ steps.plan.outputs.key }}
    - name: Build the missing images
      if: inputs.build && steps.cache.outputs.cache-hit != 'true'
      run: |
        # A build needs a recent Go, and Debian's mirror and keyring, which Ubuntu lacks. It mounts file systems, also in its cache.
        docker run --rm --privileged --env BUILD --workdir /work --volume "$PWD/tools:/work/tools:ro" \
          --volume /var/run/docker.sock:/var/run/docker.sock --volume /root/.cache golang:1.26-trixie sh -ec '
            apt-get update
            apt-get install --yes --no-install-recommends debootstrap
            for version in $BUILD; do tools/joinder build node-image --kubernetes "$version"; done'
        docker save --output tools/images.tar joinder/node
    - uses: actions/upload-artifact@v7
      with:
        name: ${{ inputs.artifact }}-tools
        path: tools
        retention-days: 1

  part:
    needs: prepare
    runs-on: ${{ inputs.runs-on }}
    strategy:
      # a failed test is a result, and the other parts still count
      fail-fast: false
      matrix:
        part: ${{ fromJson(needs.prepare.outputs.parts) }}
    steps:
    - uses: actions/checkout@v7
      with:
        persist-credentials: false
    - uses: actions/download-artifact@v8
      with:
        name: ${{ inputs.artifact }}-tools
        path: ${{ runner.temp }}/tools
    - name: Install joinder and the images
      working-directory: ${{ runner.temp }}/tools
      run: |
        sudo install joinder /usr/local/bin/
        [ ! -e images.tar ] || { docker load --input images.tar && rm images.tar; }
        sudo sysctl -w fs.inotify.max_user_instances=8192
    - name: Run the part
      env:
        PART: ${{ matrix.part }}
      run: |
        read -ra words <<<"$COMMAND"
        joinder "${words[@]}" --part "$PART/$PARTS" --artifacts "$RUNNER_TEMP/results/part-$PART"
    - uses: actions/upload-artifact@v7
      if: always()
      with:
        name: ${{ inputs.artifact }}-part-${{ matrix.part }}
        path: ${{ runner.temp }}/results
        if-no-files-found: ignore

  merge:
    needs: [prepare, part]
    if: always() && needs.prepare.result == 'success'
    runs-on: ${{ inputs.runs-on }}
    steps:
    - uses: actions/download-artifact@v8
      with:
        name: ${{ inputs.artifact }}-tools
    - uses: actions/download-artifact@v8
      with:
        pattern: ${{ inputs.artifact }}-part-*
        merge-multiple: true
    - name: Merge the parts
      env:
        RESULT_OF_PARTS: ${{ needs.part.result }}
      run: |
        chmod +x joinder
        read -ra words <<<"$COMMAND"
        if [ "${words[0]}" = qualify ]; then
          ./joinder "${words[@]}" --merge part-*/rounds.jsonl >>"$GITHUB_STEP_SUMMARY"
        else
          policy=()
          if [[ $COMMAND =~ --inconclusive[=\ ]+(pass|fail) ]]; then policy=(--inconclusive "${BASH_REMATCH[1]}"); fi
          ./joinder report --rounds part-*/rounds.jsonl "${policy[@]}" >>"$GITHUB_STEP_SUMMARY"
        fi
        if [ "$RESULT_OF_PARTS" != success ]; then
          printf '\n**Not all parts have passed.** One that has not finished is missing above.\n' >>"$GITHUB_STEP_SUMMARY"
          exit 1
        fi

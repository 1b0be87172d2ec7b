# release.yml calls this after it has published a release: Debian packages and the launcher are added to it, and the container image is pushed.
name: Packages
on:
  workflow_call:
    inputs:
      plan:
        required: true
        type: string
jobs:
  packages:
    runs-on: ubuntu-24.04
    env:
      GH_TOKEN: ${{ github.token }}
      TAG: ${{ fromJson(inputs.plan).announcement_tag }}
    steps:
    - uses: actions/checkout@v7
      with:
        persist-credentials: false
    - name: Make the packages from the release's archives
      run: |
        gh release download "$TAG" --pattern 'joinder-*-linux-gnu.tar.xz' --dir target/packages
        # the image is made of Debian's packages
        docker run --rm --volume "$PWD:/joinder" --workdir /joinder debian:trixie \
          sh -c 'apt-get update && apt-get install --yes xz-utils && scripts/release/package target/packages'
    - uses: actions/attest-build-provenance@v4
      with:
        subject-path: |
          target/packages/*.deb
          target/packages/joinder-in-docker
    - run: gh release upload --clobber "$TAG" target/packages/*.deb target/packages/*.deb.sha256 target/packages/joinder-in-docker
    - uses: docker/setup-buildx-action@v4
    - name: Push the container image
      run: |
        image=ghcr.io/${GITHUB_REPOSITORY,,}
        docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
        tags=(--tag "$image:${TAG#v}")
        [[ $TAG = *-* ]] || tags+=(--tag "$image:latest") # not for pre-releases
        docker buildx build --platform linux/amd64,linux/arm64 "${tags[@]}" --push target/packages/image

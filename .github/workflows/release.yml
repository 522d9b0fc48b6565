# Builds and tests the archive of a tagged version, and attaches it to a draft release.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: rust:1.100-bookworm
      # The tests create namespaces and mounts.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
      - run: bash .ci/prepare-runner
      - run: bash .ci/release
      - run: bash .ci/check-release
      - run: bash .ci/publish "$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}

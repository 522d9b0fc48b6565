# Runs the checks that take too long for a pull request.
name: nightly
on:
  schedule:
    - cron: "43 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v7
      - id: list
        run: echo "parts=$(bash .ci/nightly --list | jq --null-input --raw-input --compact-output '[inputs]')" >>"$GITHUB_OUTPUT"
  part:
    needs: list
    name: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: rust:1.100-bookworm
      # The tests create namespaces and mounts.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          # The rolling upgrade builds the last release.
          fetch-depth: 0
      # The scripts install Compose and other tools from conda-forge.
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-version: 2.9.0-0
          init-shell: none
      - run: bash .ci/prepare-runner
      - run: bash .ci/nightly "$PART"
        env:
          PART: ${{ matrix.part }}

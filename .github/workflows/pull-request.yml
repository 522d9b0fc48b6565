# Runs every check that a change must pass.
name: pull-request
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
jobs:
  pull-request:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: rust:1.100-bookworm
      # The tests create namespaces and mounts.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
      # The scripts install Compose and other tools from conda-forge.
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-version: 2.9.0-0
          init-shell: none
      - run: bash .ci/prepare-runner
      - run: bash .ci/run

# Runs a nightly batch on three machines and merges the results into one report.
#
# Copy this file to .github/workflows/nightly.yml in your repository. Then replace
# `./.github/actions/hearsay` with the location of the action, such as
# OWNER/hearsay/.github/actions/hearsay@main.
name: nightly
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  shard:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    strategy:
      # If a shard finds a violation, let the other shards finish.
      fail-fast: false
      matrix:
        shard: [1, 2, 3]
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/hearsay
        with:
          # The run ID gives every night a new seed that all shards share. Remove --sim and lower
          # --at-least to test real processes.
          arguments: >-
            run quickstart stale-reads --sim --seed ${{ github.run_id }} --seeds 3000 --for 1h --at-least 100
            --jobs auto --shard ${{ matrix.shard }}/3 --require-faults --results results
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: results-${{ matrix.shard }}
          path: results
          overwrite: true
      - uses: actions/upload-artifact@v7
        if: failure() || cancelled()
        with:
          name: evidence-${{ matrix.shard }}
          path: |
            store
            !store/latest
          overwrite: true
  report:
    needs: shard
    # The report matters most when a shard has failed.
    if: always()
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          pattern: results-*
          path: results
      # The batch report links to the report pages of these runs.
      - uses: actions/download-artifact@v8
        with:
          pattern: evidence-*
          path: store
          merge-multiple: true
      - uses: ./.github/actions/hearsay
        with:
          arguments: merge results --shards 3 --junit junit.xml --html nightly.html
          # The summary lists new findings before known ones.
          known: known.json
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: nightly-report
          path: |
            junit.xml
            nightly.html
            store/**/report.html
          overwrite: true
